// A graph's attempts as a Gantt chart, one row per forager.

import type { JSX } from "preact";
import { api, call } from "../api/client";
import { epoch } from "../api/connection";
import { useItems } from "../api/items";
import { usePoll } from "../api/poll";
import type { Schemas } from "../api/types";
import { Empty, Loaded } from "../components/feedback";
import { tone } from "../components/state";
import { count, duration, instanceName, plural, shortName, time, words } from "../format";
import { link, linkWith, nodeLink, route } from "../router";

type Timeline = Schemas["Timeline"];
type Attempt = Schemas["TimelineAttempt"];
type ItemOf = (id: string) => string | undefined;

const [MIN_LANE, MAX_LANE, ROW_HEIGHT, LOAD_HEIGHT] = [2, 18, 120, 56];
const TICKS_S = [0.001, 0.005, 0.02, 0.1, 0.5, 1, 2, 5, 10, 30, 60, 120, 300, 600, 1800, 3600, 10800, 21600, 86400];
/** A bar has a label from this height in pixels, and this width in percent. */
const [LABEL_HEIGHT, LABEL_WIDTH] = [13, 4];
const MAX_TICKS = 8;

export function Gantt({
  id,
  run,
  everyMs,
  revision,
}: {
  id: string;
  run?: number;
  everyMs: number;
  revision: string;
}): JSX.Element {
  const [from_ms, to_ms] = [route.value.query.from, route.value.query.to].map((ms) =>
    ms && /^\d{1,15}$/.test(ms) ? Number(ms) : undefined,
  );
  const params = { path: { id }, query: { from_ms, to_ms } };
  const timeline = usePoll(
    id,
    () => call(api.GET("/v1/graphs/{id}/timeline", { params })),
    everyMs,
    [revision, from_ms, to_ms].join(),
  );
  const history = usePoll(String(epoch.value), () => call(api.GET("/v1/cluster/history")), 30_000);
  const attempts = timeline.data?.foragers.flatMap((forager) => forager.attempts) ?? [];
  const unusualFirst = attempts.toSorted((a, b) => Number(isUsual(a)) - Number(isUsual(b)));
  const itemOf = useItems(unusualFirst.map((attempt) => ({ graph: id, run, id: attempt.id })));
  return (
    <>
      {from_ms !== undefined && <a href={linkWith({ from: undefined, to: undefined })}>Show the whole timeline</a>}
      <Loaded from={timeline}>
        {(data) =>
          data.total_attempts > 0 ? (
            <Chart
              timeline={data}
              leaders={history.data?.leaders ?? []}
              itemOf={(one) => itemOf({ graph: id, run, id: one })}
            />
          ) : (
            <Empty>No attempt ran in this time. A node's panel explains why it waits.</Empty>
          )
        }
      </Loaded>
    </>
  );
}

function Chart({
  timeline,
  leaders,
  itemOf,
}: {
  timeline: Timeline;
  leaders: Schemas["LeaderRecord"][];
  itemOf: ItemOf;
}): JSX.Element {
  const { start_ms, end_ms, foragers, summarized, total_attempts, total_foragers } = timeline;
  const length = end_ms - start_ms;
  const percent = (at: number): number => Math.min(Math.max((at - start_ms) / length, 0), 1) * 100;
  const step = 1_000 * (TICKS_S.find((s) => length / s <= MAX_TICKS * 1_000) ?? Math.ceil(length / MAX_TICKS / 1_000));
  const ticks = Array.from({ length: Math.ceil(length / step) }, (_, number) => number * step);
  const peak = Math.max(...foragers.map(({ load }) => Math.max(...load)), 1);
  return (
    <>
      <div class="gantt">
        <div class="rules">
          {ticks.map((ms) => (
            <span
              key={ms}
              style={{ left: `${percent(start_ms + ms)}%`, right: `${100 - percent(start_ms + ms + step)}%` }}
            >
              <a href={linkWith({ from: String(start_ms + ms), to: String(start_ms + ms + step) })} title="Zoom in">
                {ms ? `+${duration(ms)}` : time(start_ms)}
              </a>
            </span>
          ))}
          {failovers(timeline, leaders).map(([epoch, at]) => (
            <span
              key={`epoch ${epoch}`}
              class={percent(at) > 90 ? "failover late" : "failover"}
              style={percent(at) > 90 ? { right: `${100 - percent(at)}%` } : { left: `${percent(at)}%` }}
              role="img"
              aria-label={`Failover to epoch ${epoch} at ${time(at)}`}
            >
              epoch {epoch}
            </span>
          ))}
        </div>
        {foragers.map((forager) => (
          <Row key={forager.name} forager={forager} percent={percent} peak={peak} itemOf={itemOf} />
        ))}
      </div>
      <p class="legend">
        {["succeeded", "running", "failed", "cancelled"].map((state) => (
          <span key={state}>
            <i data-state={state} /> {state}
          </span>
        ))}
        <span>
          <i data-state="needs_decision" /> interrupted or rejected
        </span>
        <span>
          <i class="retry" /> retry
        </span>
        <span>
          <i class="failover" /> failover
        </span>
      </p>
      <p class="muted">
        {summarized
          ? `${plural(total_attempts, "attempt")} are drawn as each forager's mean open attempts (peak ${count(peak)}). Only retries and failures have bars.`
          : "A bar runs from an attempt's assignment to its recorded end."}{" "}
        Click a label of the axis to zoom in.
        {total_foragers > foragers.length &&
          ` These are the ${foragers.length} busiest of ${count(total_foragers)} foragers.`}
      </p>
    </>
  );
}

/** The epochs that began in this time. One that the history has lost begins at its first assignment. */
function failovers({ epochs, start_ms, end_ms }: Timeline, leaders: Schemas["LeaderRecord"][]): [number, number][] {
  const times = new Map(epochs.slice(1).map(({ epoch, first_assigned_ms }) => [epoch, first_assigned_ms]));
  for (const { epoch, since_ms } of leaders.slice(1)) {
    if (since_ms > start_ms && since_ms < end_ms) times.set(epoch, Math.min(since_ms, times.get(epoch) ?? Infinity));
  }
  return [...times].filter(([, at]) => at > start_ms);
}

function Row({
  forager,
  percent,
  peak,
  itemOf,
}: {
  forager: Schemas["TimelineForager"];
  percent: (at: number) => number;
  peak: number;
  itemOf: ItemOf;
}): JSX.Element {
  const { name, attempts, load, total_attempts } = forager;
  const lanes = assignLanes(attempts);
  const laneCount = Math.max(...lanes, -1) + 1;
  const laneHeight = Math.min(Math.max(ROW_HEIGHT / laneCount, MIN_LANE), MAX_LANE);
  const top = load.length > 0 ? LOAD_HEIGHT + 2 : 0;
  return (
    <div class="row">
      <div>
        <a href={link(["foragers", name])}>{name}</a>
        <small>{plural(total_attempts, "attempt")}</small>
      </div>
      <svg
        role="group"
        aria-label={`Attempts on ${name}`}
        width="100%"
        height={Math.max(top + laneCount * laneHeight, 1)}
      >
        {load.map((mean, interval) => (
          <rect
            key={interval}
            class="load"
            x={`${(interval / load.length) * 100}%`}
            width={`${100 / load.length}%`}
            y={LOAD_HEIGHT * (1 - mean / peak)}
            height={(LOAD_HEIGHT * mean) / peak}
          />
        ))}
        {attempts.map(({ id, number, state, epoch, assigned_ms, closed_ms }, position) => {
          const [x, y] = [percent(assigned_ms), top + (lanes[position] ?? 0) * laneHeight];
          const outcome = closed_ms == null ? "running" : `${words(state)} after ${duration(closed_ms - assigned_ms)}`;
          const item = itemOf(id);
          const label = `${instanceName({ id, item })}, attempt ${number}: ${outcome}, assigned in epoch ${epoch}`;
          // The node list leads to every attempt, so only unusual ones are tab stops.
          const tabIndex = isUsual({ number, state }) ? -1 : 0;
          const width = Math.max(percent(closed_ms ?? Infinity) - x, 0.3);
          return (
            <a key={`${id}/${number}`} href={nodeLink(id)} tabindex={tabIndex} class={tone(state)}>
              <svg
                role="img"
                aria-label={label}
                x={`${Math.min(x, 99.7)}%`}
                y={y}
                width={`${width}%`}
                height={laneHeight}
              >
                <title>{label}</title>
                <rect width="100%" height="100%" />
                {laneHeight >= LABEL_HEIGHT && width >= LABEL_WIDTH && (
                  <text x={7} y="50%">
                    {instanceName({ id: shortName(id), item })}
                  </text>
                )}
              </svg>
              {number > 1 && <circle class="retry" cx={`${x}%`} cy={y + laneHeight / 2} r={4} />}
            </a>
          );
        })}
      </svg>
    </div>
  );
}

function isUsual({ number, state }: Pick<Attempt, "number" | "state">): boolean {
  return number === 1 && ["succeeded", "open"].includes(state);
}

/** Puts each attempt into the first lane that is free at its assignment. */
function assignLanes(attempts: Attempt[]): number[] {
  const freeAt: number[] = [];
  return attempts.map(({ assigned_ms, closed_ms }) => {
    const free = freeAt.findIndex((at) => at <= assigned_ms);
    const lane = free < 0 ? freeAt.length : free;
    freeAt[lane] = closed_ms ?? Infinity;
    return lane;
  });
}
