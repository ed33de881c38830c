// The automatic backups of this cluster.

import type { JSX } from "preact";
import { api, ApiError, call } from "../api/client";
import { usePoll } from "../api/poll";
import type { Schemas } from "../api/types";
import { Loaded, Message } from "../components/feedback";
import { Facts } from "../components/layout";
import { bytes, count, duration, time } from "../format";

export function Backups(): JSX.Element | null {
  // Each request lists the store, so ask rarely.
  const polled = usePoll("backups", () => call(api.GET("/v1/cluster/backups")), 30_000);
  // Older queens do not have the route.
  if (polled.error instanceof ApiError && polled.error.is("not-found")) return null;
  return (
    <section class="card" aria-label="Backups">
      <h2>Backups</h2>
      <Loaded from={polled}>{(list) => <Details list={list} />}</Loaded>
    </section>
  );
}

function Details({ list }: { list: Schemas["BackupList"] }): JSX.Element {
  const own = list.backups.filter((backup) => backup.cluster_uid === list.cluster_uid);
  const [newest] = own;
  const note = list.every_ms == null ? "Automatic backups need `backup.every` on every queen." : list.error;
  return (
    <>
      <Facts
        of={{
          Automatic: list.every_ms == null ? "off" : `every ${duration(list.every_ms)}`,
          Kept: `${count(own.length)}, at most ${count(list.keep)}`,
          Newest: newest?.taken_at && time(newest.taken_at),
          "Confirmed by a second queen": newest && (newest.confirmed ? "yes" : "no"),
          Size: newest && bytes(newest.bytes),
          URL: newest && <code>{newest.url}</code>,
        }}
      />
      {note && (
        <p class={list.every_ms == null ? "muted" : "callout warn"}>
          <Message text={note} />
        </p>
      )}
    </>
  );
}
