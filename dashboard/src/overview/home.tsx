// The home page: what needs attention, and then the newest graphs.

import type { ComponentChildren, JSX } from "preact";
import { api, ApiError, call } from "../api/client";
import { overview, status } from "../api/connection";
import { usePoll, type Polled } from "../api/poll";
import type { Schemas } from "../api/types";
import { Alarms, NoForager } from "../cluster/cluster";
import { RestoreNotice } from "../cluster/restore";
import { Loaded } from "../components/feedback";
import { GraphTable, NoGraphs } from "../graphs/list";
import { PendingTable, totals } from "../pending";
import { link } from "../router";
import { UnhealthySchedules } from "../schedules";
import { FailedGraphs, loadFailures } from "./failures";

const MAX_ROWS = 10;
const POLL_MS = 5_000;

export function Home(): JSX.Element {
  const limit = MAX_ROWS;
  const failures = usePoll("failures", loadFailures, POLL_MS);
  const pending = usePoll("pending", () => call(api.GET("/v1/pending", { params: { query: { limit } } })), POLL_MS);
  const unhealthy = usePoll("unhealthy", loadUnhealthy, POLL_MS);
  const newest = usePoll(
    "newest",
    () => call(api.GET("/v1/graphs", { params: { query: { limit, order: "newest" } } })),
    POLL_MS,
  );
  const { alarms = [], ready_foragers } = overview.value ?? {};
  const lists = [alarms, failures.data?.groups, pending.data?.pending, unhealthy.data?.schedules];
  const isCalm = lists.every((list) => list?.length === 0) && ready_foragers !== 0 && status.value === "live";
  return (
    <div class="home">
      <h1>Needs attention</h1>
      <Alarms alarms={alarms} />
      <NoForager />
      <RestoreNotice />
      {isCalm && (
        <p class="callout good">
          No failed graph{failures.data?.isPartial && " among the newest 10,000"}, no pending approval or decision,{" "}
          {unhealthy.data?.isKnown && "no failing or late schedule, "}and no alarm.
        </p>
      )}
      <Card title="Waiting for an answer" from={pending} isEmpty={(page) => page.pending.length === 0}>
        {(page) => (
          <>
            <PendingTable pending={page.pending} />
            {page.next != null && <More to={link(["pending"])}>All {totals(page)}</More>}
          </>
        )}
      </Card>
      <Card title="Failing or late schedules" from={unhealthy} isEmpty={(page) => page.schedules.length === 0}>
        {({ schedules, next }) => (
          <>
            <UnhealthySchedules schedules={schedules} />
            {next != null && <More to={link(["schedules"], { state: "unhealthy" })}>All unhealthy schedules</More>}
          </>
        )}
      </Card>
      <Card title="Failed graphs" from={failures} isEmpty={({ groups }) => groups.length === 0}>
        {({ groups, states }) => (
          <>
            <FailedGraphs groups={groups.slice(0, MAX_ROWS)} />
            <p class="pager">
              {groups.length > MAX_ROWS && <span class="muted">There are more.</span>}
              {states.map((state) => (
                <a key={state} href={link(["graphs"], { state })}>
                  All that {state}
                </a>
              ))}
            </p>
          </>
        )}
      </Card>
      <section class="card" aria-label="Newest graphs">
        <h2>Newest graphs</h2>
        <Loaded from={newest}>
          {({ graphs }) => (graphs.length > 0 ? <GraphTable graphs={graphs} /> : <NoGraphs />)}
        </Loaded>
      </section>
    </div>
  );
}

/** Appears only if it has something to say. A list that cannot be read must not look like an empty one. */
function Card<T>({
  title,
  from,
  isEmpty,
  children,
}: {
  title: string;
  from: Polled<T>;
  isEmpty: (data: T) => boolean;
  children: (data: T) => ComponentChildren;
}): JSX.Element | null {
  if (from.data === undefined ? !from.error || status.value !== "live" : isEmpty(from.data)) return null;
  return (
    <section class="card" aria-label={title}>
      <h2>{title}</h2>
      <Loaded from={from}>{children}</Loaded>
    </section>
  );
}

function More({ to, children }: { to: string; children: ComponentChildren }): JSX.Element {
  return (
    <p class="pager">
      <a href={to}>{children}</a>
    </p>
  );
}

/** Older queens do not know a schedule's health, and refuse the filter. */
async function loadUnhealthy(): Promise<Schemas["SchedulePage"] & { isKnown: boolean }> {
  const params = { query: { state: "unhealthy", limit: MAX_ROWS } } as const;
  try {
    return { ...(await call(api.GET("/v1/schedules", { params }))), isKnown: true };
  } catch (error) {
    if (error instanceof ApiError && error.is("bad-request")) return { schedules: [], isKnown: false };
    throw error;
  }
}
