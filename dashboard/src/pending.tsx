// The approvals and decisions that wait for a person, in all graphs.

import type { JSX } from "preact";
import { api, call } from "./api/client";
import { useItems } from "./api/items";
import { usePoll } from "./api/poll";
import type { Schemas } from "./api/types";
import { Empty, Loaded } from "./components/feedback";
import { Pager, Table } from "./components/layout";
import { Badge } from "./components/state";
import { count, instanceName, plural, time } from "./format";
import { Answer } from "./node/approval";
import { link, linkWith, route } from "./router";

type Page = Schemas["PendingPage"];

const KINDS: Schemas["PendingKind"][] = ["approval", "decision"];
const PAGE_SIZE = 50;
/** The queen visits every graph to count, so the totals that each open page shows are read less often. */
const [LIST_MS, TOTALS_MS] = [2_000, 5_000];

export function Pending(): JSX.Element {
  const { graph, state, after } = route.value.query;
  const query = { graph, state: KINDS.find((kind) => kind === state), after, limit: PAGE_SIZE };
  const polled = usePoll(JSON.stringify(query), () => call(api.GET("/v1/pending", { params: { query } })), LIST_MS);
  return (
    <>
      <div class="title">
        <h1>Pending{graph && ` in ${graph}`}</h1>
        {graph && <a href={link(["pending"], { state })}>All graphs</a>}
        <select
          aria-label="Kind"
          value={query.state ?? ""}
          onChange={(event) => location.replace(linkWith({ state: event.currentTarget.value, after: undefined }))}
        >
          <option value="">Approvals and decisions</option>
          <option value="approval">Approvals</option>
          <option value="decision">Decisions</option>
        </select>
      </div>
      <section class="card">
        <Loaded from={polled}>
          {(page) => (
            <>
              {page.pending.length > 0 ? (
                <PendingTable pending={page.pending} />
              ) : (
                <Empty>
                  No {after && "further "}
                  {query.state ?? "approval or decision"} is pending.
                </Empty>
              )}
              {page.approvals + page.decisions > page.pending.length && <p class="muted">In total: {totals(page)}.</p>}
              <Pager next={page.next} />
            </>
          )}
        </Loaded>
      </section>
    </>
  );
}

export function PendingTable({ pending }: { pending: Schemas["Pending"][] }): JSX.Element {
  const itemOf = useItems(pending);
  return (
    <Table label="Pending" headings={["Node", "Needs", "Question or cause", ">Deadline", ">Actions"]} stacks>
      {pending.map((one) => (
        <Row key={[one.graph, one.id, one.run].join()} of={one} item={itemOf(one)} />
      ))}
    </Table>
  );
}

function Row({ of, item }: { of: Schemas["Pending"]; item?: string }): JSX.Element {
  const { kind, graph, id, prompt, deadline } = of;
  const panel = link(["graphs", graph], { node: id });
  return (
    <tr>
      <th scope="row">
        <a href={panel} title={id}>
          {graph}/{instanceName({ id, item })}
        </a>
      </th>
      <td>
        <Badge state={kind} as="warn" />
      </td>
      <td class="prose">{prompt}</td>
      <td class={deadline ? "number" : "number blank"}>{deadline ? `until ${time(deadline)}` : "–"}</td>
      <td class="number">
        {kind === "approval" ? <Answer to={{ ...of, item }} /> : <a href={panel}>Review the attempt</a>}
      </td>
    </tr>
  );
}

/** The number beside the link in the header. */
export function PendingCount(): JSX.Element | null {
  const page = useTotals();
  return (
    page && (
      <span class="badge warn" title={totals(page)}>
        {count(page.approvals + page.decisions)}
      </span>
    )
  );
}

export function PendingNotice(): JSX.Element | null {
  const page = useTotals();
  return (
    page && (
      <p class="callout warn pending">
        Graphs are waiting for <a href={link(["pending"])}>{totals(page)}</a>.
      </p>
    )
  );
}

/** Null if nothing is pending. */
function useTotals(): Page | null {
  const { data } = usePoll(
    "totals",
    () => call(api.GET("/v1/pending", { params: { query: { limit: 1 } } })),
    TOTALS_MS,
  );
  return data && data.approvals + data.decisions > 0 ? data : null;
}

export function totals({ approvals, decisions }: Page): string {
  const parts = [approvals > 0 && plural(approvals, "approval"), decisions > 0 && plural(decisions, "decision")];
  return parts.filter(Boolean).join(" and ");
}
