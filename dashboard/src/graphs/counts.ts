// A graph's counts, by the same rules as `antfarm graph show` and `antfarm graph list`.

import type { InstanceState, Schemas } from "../api/types";
import { present, refine, type ShownCounts, type ShownState } from "../components/state";
import { count, plural, words } from "../format";

type Graph = Schemas["Graph"];

export interface Share {
  text: string;
  colour: ShownState;
  /** The filter that lists these instances. */
  state: InstanceState;
}

/** The counts of `graph show`, which add up to the total. A parent whose sub-graph has failed is no second failure. */
export function shares(graph: Graph): Share[] {
  const { nodes } = graph;
  const { tolerated = 0, failed_parents = 0 } = graph.flow ?? {};
  const excused = tolerated + failed_parents;
  const failure = nodes.failed > 0 ? "failed" : "expired";
  const share = (number: number, text: string, state: InstanceState, colour: ShownState = state): Share[] =>
    number > 0 ? [{ text, state, colour }] : [];
  const plain = (number: number, state: InstanceState, name = words(state)): Share[] =>
    share(number, `${count(number)} ${name}`, state);
  const failures =
    excused > 0 && nodes.failed > 0 && nodes.expired > 0
      ? plain(ownFailures(graph), "failed", "failed or expired")
      : [...plain(nodes.failed - excused, "failed"), ...plain(nodes.expired - excused, "expired")];
  const others = present({ ...nodes, succeeded: 0, failed: 0, expired: 0 }) as [InstanceState, number][];
  return [
    ...plain(nodes.succeeded, "succeeded"),
    ...share(tolerated, plural(tolerated, "tolerated failure"), failure, "tolerated"),
    ...failures,
    ...share(
      failed_parents,
      plural(failed_parents, "unsuccessful sub-graph"),
      failure,
      toleratesAll(graph) ? "tolerated" : failure,
    ),
    ...others.flatMap(([state, number]) =>
      plain(number, state, state === "skipped" && graph.state === "succeeded" ? "skipped (not needed)" : undefined),
    ),
  ];
}

/** The columns of `graph list`. A tolerated failure is done, and so is a node that a successful graph did not need. */
export function doneAndFailed(graph: Graph): { done: number; failed: number } {
  const { nodes } = graph;
  const { tolerated = 0, failed_parents = 0 } = graph.flow ?? {};
  // An archived row has no `flow`, but every failure of a graph that succeeded was tolerated.
  return graph.state === "succeeded"
    ? { done: nodes.succeeded + nodes.skipped + Math.max(tolerated + failed_parents, nodes.failed), failed: 0 }
    : { done: nodes.succeeded + tolerated, failed: Math.min(nodes.failed, ownFailures(graph)) };
}

/** The instances that failed or expired, without tolerated ones and without parents of others. */
export function ownFailures({ nodes, flow: { tolerated = 0, failed_parents = 0 } = {} }: Graph): number {
  return Math.max(nodes.failed + nodes.expired - tolerated - failed_parents, 0);
}

/** The parts of a graph's progress bar. */
export function barCounts(graph: Graph): ShownCounts {
  const { tolerated = 0, approvals } = graph.flow ?? {};
  if (toleratesAll(graph)) return refine(graph.nodes, { tolerated: true, approvals });
  const counts = refine(graph.nodes, { approvals });
  const failed = Math.max(counts.failed - tolerated, 0);
  return { ...counts, tolerated, failed, expired: counts.failed + counts.expired - tolerated - failed };
}

function toleratesAll(graph: Graph): boolean {
  return graph.state === "succeeded" || ((graph.flow?.tolerated ?? 0) > 0 && ownFailures(graph) === 0);
}
