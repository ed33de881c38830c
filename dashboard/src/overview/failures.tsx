// The graphs that have failed or expired, each with its cause.

import type { JSX } from "preact";
import { api, call } from "../api/client";
import { usePoll } from "../api/poll";
import type { Schemas } from "../api/types";
import { Badge } from "../components/state";
import { count, plural, time } from "../format";
import { ownFailures } from "../graphs/counts";
import { Trouble } from "../graphs/trouble";
import { link } from "../router";

const STATES = ["failed", "expired"] as const;
/** For each state. A queen looks for them among its newest 10,000 graphs. */
const MAX_GRAPHS = 100;
/** The id of a schedule's run, with the schedule's id as the first group. */
const RUN_ID = /^(.+?)-(manual-)?\d{8}T\d{6}[\d.]*Z$/;

/** A graph, or the latest of a schedule's runs, so that one schedule cannot fill the list. */
interface Group {
  graph: Schemas["Graph"];
  schedule?: string;
  earlier: number;
}

interface Failures {
  /** The latest to finish comes first. */
  groups: Group[];
  /** The states that have graphs. */
  states: string[];
  /** Whether there are graphs that were not looked at. */
  isPartial: boolean;
}

export async function loadFailures(): Promise<Failures> {
  const pages = await Promise.all(
    STATES.map((state) =>
      call(api.GET("/v1/graphs", { params: { query: { state, order: "newest", limit: MAX_GRAPHS } } })),
    ),
  );
  const end = ({ finished_at, submitted_at }: Schemas["Graph"]): number => Date.parse(finished_at ?? submitted_at);
  const groups = new Map<string, Group>();
  for (const graph of pages.flatMap(({ graphs }) => graphs).sort((a, b) => end(b) - end(a))) {
    const schedule = RUN_ID.exec(graph.id)?.[1];
    const key = schedule ? `${schedule}/runs` : graph.id;
    const group = groups.get(key);
    if (group) group.earlier += 1;
    else groups.set(key, { graph, schedule, earlier: 0 });
  }
  return {
    groups: [...groups.values()],
    states: STATES.filter((_, position) => pages[position]?.graphs.length),
    isPartial: pages.some(({ next }) => next != null),
  };
}

export function FailedGraphs({ groups }: { groups: Group[] }): JSX.Element {
  return (
    <ul class="failures">
      {groups.map((group) => (
        <Row key={group.graph.number} {...group} />
      ))}
    </ul>
  );
}

function Row({ graph, schedule, earlier }: Group): JSX.Element {
  const { id, state, finished_at, nodes } = graph;
  // Lists omit the causes. They change only with the counts or the end, so each is read once.
  const version = JSON.stringify([finished_at, nodes]);
  const { data, error } = usePoll(
    version,
    () => call(api.GET("/v1/graphs/{id}", { params: { path: { id } } })),
    Infinity,
  );
  const first = data?.troubles?.[0];
  const failures = ownFailures(graph);
  return (
    <li>
      <div>
        <a href={link(["graphs", id])}>{id}</a> <Badge state={state} />
        <small>
          {finished_at && time(finished_at)}
          {failures > 1 && ` · the first of ${count(failures)} failures`}
          {earlier > 0 && (
            <>
              {" · "}
              <a href={link(["graphs"], { search: `${schedule ?? ""}-` })}>{plural(earlier, "earlier run")} too</a>
            </>
          )}
        </small>
      </div>
      {first ? (
        <Trouble of={first} href={link(["graphs", id], { node: first.id })} />
      ) : (
        <p class="muted">
          {!data
            ? (error?.message ?? "Loading…")
            : state === "expired"
              ? "Its deadline passed."
              : "No node has failed any more. A retry continues the graph."}
        </p>
      )}
    </li>
  );
}
