// The list of schedules, and one schedule with its runs.

import type { JSX } from "preact";
import { api, call } from "./api/client";
import { overview } from "./api/connection";
import { usePoll } from "./api/poll";
import type { Schemas } from "./api/types";
import { Action } from "./components/action";
import { Bundle } from "./components/download";
import { Empty, Loaded, Message } from "./components/feedback";
import { Json } from "./components/json";
import { Facts, Pager, StateFilter, Table, Tags } from "./components/layout";
import { ParamFields, paramValues } from "./components/params";
import { Badge, tone } from "./components/state";
import { count, duration, plural, time, words } from "./format";
import { RunGrid } from "./graphs/grid";
import { loadSchedule, scheduleParams } from "./graphs/source";
import { link, route } from "./router";

type Summary = Schemas["Schedule"];

/** Each row loads its own history, so pages are short. */
const PAGE_SIZE = 25;
const MAX_OUTCOMES = 12;
const STATES = ["active", "paused", "unhealthy"] as const;

export function Schedules(): JSX.Element {
  const { after, state } = route.value.query;
  const query = { after, state: STATES.find((one) => one === state), limit: PAGE_SIZE };
  const page = usePoll(JSON.stringify(query), () => call(api.GET("/v1/schedules", { params: { query } })), 2_000);
  return (
    <>
      <div class="title">
        <h1>Schedules</h1>
        <StateFilter states={[...STATES]} />
      </div>
      <section class="card">
        <Loaded from={page}>
          {({ schedules, next }) => (
            <>
              {schedules.length > 0 ? (
                <Table
                  label="Schedules"
                  headings={["Schedule", "Health", "Times", "Next run", "Last run", "Recent outcomes", ">Actions"]}
                  stacks
                >
                  {schedules.map((schedule) => (
                    <Row key={schedule.id} schedule={schedule} />
                  ))}
                </Table>
              ) : query.state ? (
                <Empty>No schedule is {query.state}.</Empty>
              ) : (
                <Empty>
                  There are no schedules. Create one with <code>antfarm schedule apply FILE</code>.
                </Empty>
              )}
              <Pager next={next} />
            </>
          )}
        </Loaded>
      </section>
    </>
  );
}

export function UnhealthySchedules({ schedules }: { schedules: Summary[] }): JSX.Element {
  return (
    <ul class="failures">
      {schedules.map(
        ({ id, health, last }) =>
          health && (
            <li key={id}>
              <div>
                <a href={link(["schedules", id])}>{id}</a> <Badge state={health.status} />
                <small>{record(health)}</small>
              </div>
              <p class={`callout clipped ${tone(health.status)}`}>
                <Message text={health.detail ?? `Its last run: ${last?.state ?? "none"}.`} />
              </p>
            </li>
          ),
      )}
    </ul>
  );
}

function Health({ of: { health } }: { of: Summary }): JSX.Element {
  if (!health) return <>–</>;
  return (
    <>
      <span title={health.detail ?? undefined}>
        <Badge state={health.status} />
      </span>
      <small>{record(health)}</small>
    </>
  );
}

function record({ last_success, failures_in_a_row: failures }: NonNullable<Summary["health"]>): string {
  const success = last_success ? `last success ${time(last_success)}` : "no success yet";
  return failures > 0 ? `${plural(failures, "failure")} in a row, ${success}` : success;
}

function Row({ schedule }: { schedule: Summary }): JSX.Element {
  const { id, last, running, totals } = schedule;
  const { data } = usePoll(
    id,
    () => loadSchedule(id),
    60_000,
    JSON.stringify([last, running, totals, schedule.updated_at]),
  );
  const recent = data?.history?.slice(0, MAX_OUTCOMES).reverse() ?? [];
  return (
    <tr>
      <th scope="row">
        <a href={link(["schedules", id])}>{id}</a>
      </th>
      <td>
        <Health of={schedule} />
      </td>
      <td>
        <Times schedule={schedule} />
      </td>
      <td>
        <NextRun schedule={schedule} />
      </td>
      <td>
        {last ? <Badge state={last.state} /> : "none yet"}
        {last && <small>{time(last.time)}</small>}
      </td>
      <td>
        <span
          class="outcomes"
          role="img"
          aria-label={`Oldest first: ${recent.map((run) => run.state).join(", ") || "none"}`}
        >
          {recent.map((run, position) => (
            <span key={position} class={tone(run.state)} title={`${time(run.time)}: ${run.state}`} />
          ))}
        </span>
      </td>
      <td class="number">
        <Actions schedule={{ ...data, ...schedule }} />
      </td>
    </tr>
  );
}

export function Schedule({ id }: { id: string }): JSX.Element {
  const polled = usePoll(id, () => loadSchedule(id), 1_000);
  return (
    <>
      <div class="title">
        <h1>Schedule {id}</h1>
        {polled.data && <Actions schedule={polled.data} />}
      </div>
      <Loaded from={polled}>
        {(schedule) => {
          const { totals, params = {}, history = [], blocked_by: blockers = [] } = schedule;
          return (
            <>
              <section class="card">
                {schedule.health?.detail && (
                  <p class={`callout verdict ${tone(schedule.health.status)}`}>
                    <Message text={schedule.health.detail} />
                  </p>
                )}
                <Facts
                  of={{
                    Health: schedule.health && <Health of={schedule} />,
                    "Expects a success within": schedule.expect_within,
                    Times: <Times schedule={schedule} />,
                    "Next run": <NextRun schedule={schedule} />,
                    Overlap: schedule.overlap,
                    "Catch-up": schedule.catch_up,
                    Now: `${count(schedule.running)} running, ${count(schedule.queued)} queued`,
                    "Blocked by":
                      blockers.length > 0 &&
                      blockers.map(({ graph, detail }) => (
                        <div key={graph}>
                          <a href={link(["graphs", graph])}>{detail}</a>
                        </div>
                      )),
                    Total: `${count(totals.started)} started, ${count(totals.skipped)} skipped, ${count(totals.refused)} refused`,
                    Bundle: schedule.bundle && <Bundle digest={schedule.bundle} />,
                    Parameters: Object.keys(params).length > 0 && (
                      <Tags of={Object.entries(params).map((pair) => pair.join("="))} />
                    ),
                  }}
                />
              </section>
              <RunGrid history={history} />
              <section class="card">
                <h2>Recent runs</h2>
                <Runs runs={history} />
              </section>
              <details class="card">
                <summary>Graph document</summary>
                <Json value={schedule.graph} label="Graph document" />
              </details>
            </>
          );
        }}
      </Loaded>
    </>
  );
}

function Runs({ runs }: { runs: Schemas["Run"][] }): JSX.Element {
  if (runs.length === 0) return <Empty>This schedule has not run yet.</Empty>;
  return (
    <Table label="Recent runs" headings={["Time", "Outcome", "Graph", "Kind", ">Duration"]}>
      {runs.map((run, position) => (
        <tr key={position}>
          <th scope="row">
            {time(run.time)}
            {run.until && ` to ${time(run.until)} (${run.count_is_exact ? "" : "at least "}${count(run.count)} runs)`}
          </th>
          <td>
            <Badge state={run.state} /> {run.reason && (run.state === "skipped" ? words(run.reason) : run.reason)}
          </td>
          <td>{run.graph && <a href={link(["graphs", run.graph])}>{run.graph}</a>}</td>
          <td>{run.kind}</td>
          <td class="number">
            {run.started_at && run.finished_at && duration(Date.parse(run.finished_at) - Date.parse(run.started_at))}
          </td>
        </tr>
      ))}
    </Table>
  );
}

function Times({ schedule: { cron, every, timezone } }: { schedule: Summary }): JSX.Element {
  return (
    <>
      {cron ? <code>{cron}</code> : `every ${every ?? ""}`}
      <small>{timezone}</small>
    </>
  );
}

function NextRun({ schedule: { paused, paused_by_restore, next } }: { schedule: Summary }): JSX.Element {
  if (paused) return <Badge state={paused_by_restore ? "paused_by_restore" : "paused"} as="warn" />;
  if (!next[0]) return <>never</>;
  const waitMs = Date.parse(next[0]) - (overview.value?.wall_ms ?? Date.now());
  return (
    <>
      in {duration(Math.max(Math.ceil(waitMs / 1_000), 1) * 1_000)}
      <small>{time(next[0])}, your time</small>
    </>
  );
}

/** Starts a run with these values, and returns the text to announce. */
export async function trigger(schedule: Summary, values: Record<string, string>): Promise<string> {
  const { id, params: usual = {} } = schedule;
  // A trigger with parameters needs feature level 4, so only the changed ones are sent.
  const changed = Object.entries(values).filter(([name, value]) => usual[name] !== value);
  const body = {
    request_id: Math.floor(Math.random() * Number.MAX_SAFE_INTEGER),
    params: changed.length > 0 ? Object.fromEntries(changed) : undefined,
  };
  const { state, reason } = await call(api.POST("/v1/schedules/{id}/trigger", { params: { path: { id } }, body }));
  return `Run of ${id}: ${state}${reason ? ` (${reason})` : ""}.`;
}

function Actions({ schedule }: { schedule: Summary }): JSX.Element {
  const { id, paused } = schedule;
  const params = { path: { id } };
  const fields = scheduleParams(schedule);
  const resume = (): Promise<string> =>
    call(api.POST("/v1/schedules/{id}/resume", { params })).then(() => `Resumed ${id}.`);
  const pause = (): Promise<string> =>
    call(api.POST("/v1/schedules/{id}/pause", { params })).then(() => `Paused ${id}.`);
  return (
    <span class="actions">
      <Action
        label="Run now"
        needs="submit"
        question={`Run ${id} now?`}
        run={(form) => trigger(schedule, paramValues(form, fields))}
      >
        <p>This submits its graph once, in addition to the scheduled runs.</p>
        <ParamFields params={fields} />
      </Action>
      {paused ? (
        <Action key="resume" label="Resume" needs="submit" run={resume} />
      ) : (
        <Action key="pause" label="Pause" needs="submit" question={`Pause ${id}?`} run={pause}>
          <p>Queued runs are skipped, and so are the times that pass until you resume it.</p>
        </Action>
      )}
    </span>
  );
}
