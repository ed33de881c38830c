// A schedule's recent runs by node, with the state and duration of each.

import type { JSX } from "preact";
import { useRef } from "preact/hooks";
import { api, ApiError, call } from "../api/client";
import { usePoll } from "../api/poll";
import type { Schemas } from "../api/types";
import { Loaded } from "../components/feedback";
import { tone } from "../components/state";
import { count, duration, time, words } from "../format";
import { link } from "../router";
import { stateOf } from "./grouping";

const MAX_RUNS = 30;
/** Leaves some of the browser's six connections to the other polls. */
const CONCURRENT_RUNS = 3;

type Run = Schemas["Run"] & { graph: string };

interface Column {
  run: Run;
  nodes: Map<string, Schemas["NodeDuration"]>;
  total: number;
  /** Why the run's graph cannot be shown. */
  problem?: "removed" | "unavailable";
}

/** A finished run changes only with a retry, which changes its end. */
const version = ({ graph, started_at, finished_at }: Run): string => [graph, started_at, finished_at].join();

async function read(run: Run): Promise<Column> {
  try {
    const params = { path: { id: run.graph } };
    const { nodes, total_nodes } = await call(api.GET("/v1/graphs/{id}/durations", { params }));
    return { run, nodes: new Map(nodes.map((node) => [node.id, node])), total: total_nodes };
  } catch (error) {
    const isGone = error instanceof ApiError && error.is("not-found");
    return { run, nodes: new Map(), total: 0, problem: isGone ? "removed" : "unavailable" };
  }
}

export function RunGrid({ history }: { history: Schemas["Run"][] }): JSX.Element | null {
  const runs = history.filter((run): run is Run => run.graph != null && run.started_at != null).slice(0, MAX_RUNS);
  const settled = useRef<Column[]>([]);
  const load = async (): Promise<Column[]> => {
    const known = new Map(settled.current.map((column) => [version(column.run), column]));
    const columns: Column[] = [];
    for (let first = 0; first < runs.length; first += CONCURRENT_RUNS) {
      const some = runs.slice(first, first + CONCURRENT_RUNS);
      columns.push(...(await Promise.all(some.map(async (run) => known.get(version(run)) ?? read(run)))));
    }
    settled.current = columns.filter(({ run, problem }) => run.finished_at != null && problem !== "unavailable");
    return columns;
  };
  const polled = usePoll(`grid ${String(runs.length > 0)}`, load, 1_000);
  if (runs.length === 0) return null;
  return (
    <section class="card">
      <h2>Runs by node</h2>
      <Loaded from={polled}>{(columns) => <Grid columns={columns} />}</Loaded>
    </section>
  );
}

function Grid({ columns }: { columns: Column[] }): JSX.Element {
  const ids = [...new Set(columns.flatMap(({ nodes }) => [...nodes.keys()]))];
  const cut = columns.find(({ nodes, total }) => total > nodes.size);
  return (
    <>
      <div class="scroll" role="group" aria-label="Runs by node" tabIndex={0}>
        <table class="runs" aria-label="Runs by node">
          <thead>
            <tr>
              <th scope="col">Node</th>
              {columns.map(({ run, problem }) => (
                <th key={version(run)} scope="col">
                  <a href={link(["graphs", run.graph])}>{time(run.time)}</a>
                  <small>{problem ?? words(run.state)}</small>
                </th>
              ))}
            </tr>
          </thead>
          <tbody>
            {ids.map((id) => (
              <tr key={id}>
                <th scope="row">{id}</th>
                {columns.map(({ run, nodes }) => (
                  <Cell key={version(run)} graph={run.graph} node={nodes.get(id)} />
                ))}
              </tr>
            ))}
          </tbody>
        </table>
      </div>
      <p class="muted">
        The newest run is first. A duration covers the last attempts of all of a node's instances.
        {cut && ` Only the first ${count(cut.nodes.size)} of ${count(cut.total)} nodes are shown.`}
      </p>
    </>
  );
}

function Cell({ graph, node }: { graph: string; node?: Schemas["NodeDuration"] }): JSX.Element {
  if (!node) return <td />;
  const { id, duration_ms } = node;
  const state = stateOf(node);
  const took = duration_ms == null ? "" : duration(duration_ms);
  return (
    <td>
      <a class={`badge ${tone(state)}`} href={link(["graphs", graph], { node: id })} title={words(state)}>
        {state === "succeeded" && took ? took : `${words(state)} ${took}`}
      </a>
    </td>
  );
}
