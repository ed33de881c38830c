// The object store, as the leader and the foragers see it.

import type { JSX } from "preact";
import { api, ApiError, call } from "../api/client";
import { usePoll } from "../api/poll";
import type { Schemas } from "../api/types";
import { Loaded, Message } from "../components/feedback";
import { Facts, Table } from "../components/layout";
import { Badge } from "../components/state";
import { bytes, count } from "../format";

const MAX_LISTED = 20;

export function Store(): JSX.Element | null {
  const polled = usePoll("store", () => call(api.GET("/v1/store")), 5_000);
  // Older queens do not have the route.
  if (polled.error instanceof ApiError && polled.error.is("not-found")) return null;
  return (
    <section class="card" aria-label="Object store">
      <h2>Object store</h2>
      <Loaded from={polled}>{(store) => <Details store={store} />}</Loaded>
    </section>
  );
}

function Details({ store }: { store: Schemas["Store"] }): JSX.Element {
  const { url, status, detail, foragers } = store;
  const others = url == null ? [] : foragers.filter((forager) => forager.status !== "same");
  return (
    <>
      <Facts
        of={{
          Status: <Status of={status} />,
          URL: url && <code>{url}</code>,
          "Foragers that use it": url && `${count(foragers.length - others.length)} of ${count(foragers.length)}`,
          Bundles: `${count(store.bundles)}, ${bytes(store.bundle_bytes)}`,
          "Largest bundle allowed": bytes(store.bundle_limit_bytes),
        }}
      />
      {status !== "same" && (
        <p class="muted">
          <Message text={url == null ? "Graphs with outputs need `store.url` on every queen and forager." : detail} />
        </p>
      )}
      {others.length > 0 && (
        <Table label="Foragers that cannot use the store" headings={["Forager", "Status", "Detail"]}>
          {others.slice(0, MAX_LISTED).map((forager) => (
            <tr key={forager.name}>
              <th scope="row">{forager.name}</th>
              <td>
                <Status of={forager.status} />
              </td>
              <td>{forager.detail}</td>
            </tr>
          ))}
        </Table>
      )}
      {others.length > MAX_LISTED && (
        <p class="muted">
          The first {MAX_LISTED} of {count(others.length)}.
        </p>
      )}
    </>
  );
}

function Status({ of: status }: { of: Schemas["StoreStatus"] }): JSX.Element {
  if (status === "same") return <Badge state="reachable" as="good" />;
  return status === "different" ? <Badge state="different_store" as="bad" /> : <Badge state={status} />;
}
