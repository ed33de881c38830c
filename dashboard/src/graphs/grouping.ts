// Reduces a graph to few enough boxes and edges to be readable.

import type { Schemas } from "../api/types";
import { isFailure, refine, type ShownCounts, type ShownState } from "../components/state";

type Node = Schemas["StructureNode"];

const MAX_BOXES = 80;
const MAX_EDGES = 200;
/** Above this number, edges that other edges imply are left out. */
const MAX_IMPLIED_EDGES = 30;
/** The number of boxes for a graph that only its depth can group. */
const BANDS = 12;

/** One node, or a group of nodes. */
export interface Box {
  label: string;
  /** Positions in the graph's structure. */
  members: number[];
  /** Whether it is one node with `graph`. */
  isParent?: boolean;
}

export interface Grouping {
  boxes: Box[];
  /** Pairs of positions in `boxes`. */
  edges: [number, number][];
  hidesImpliedEdges: boolean;
}

/** A node's state, with its instances if it is an array. */
export type NodeProgress = Omit<Schemas["StateRange"], "nodes">;

/** Returns the finest grouping that fits: none, then by name and depth, by name, by tool and depth, and by depth. */
export function group(nodes: Node[]): Grouping {
  const depths = depthsOf(nodes);
  const stems = nodes.map(({ id }) => id.replace(/[0-9a-f]{8,}(-[0-9a-f]{4,})*|\d+/g, "*"));
  const step = (position: number): string => `step ${(depths[position] ?? 0) + 1}`;
  const stem = (position: number): string => stems[position] ?? "";
  const width = Math.ceil((depths.reduce((a, b) => Math.max(a, b), 0) + 1) / BANDS);
  const band = (position: number): string => {
    const first = Math.floor((depths[position] ?? 0) / width) * width;
    return width === 1 ? step(position) : `steps ${first + 1}–${first + width}`;
  };
  const candidates: ((position: number) => [key: string, label: string])[] = [
    (position) => [String(position), ""],
    (position) => [`${stem(position)} ${step(position)}`, stem(position)],
    (position) => [stem(position), stem(position)],
    (position) => [
      `${nodes[position]?.tool ?? ""} ${step(position)}`,
      `${nodes[position]?.tool ?? ""}, ${step(position)}`,
    ],
  ];
  for (const keyOf of candidates) {
    const grouping = groupBy(nodes, keyOf);
    const hidesShape = grouping?.boxes.length === 1 && depths.some((depth) => depth > 0);
    if (grouping && grouping.edges.length <= MAX_EDGES && !hidesShape) return grouping;
  }
  return (
    groupBy(nodes, (position) => [band(position), band(position)]) ?? { boxes: [], edges: [], hidesImpliedEdges: false }
  );
}

function groupBy(nodes: Node[], keyOf: (position: number) => [key: string, label: string]): Grouping | undefined {
  const boxes = new Map<string, Box & { number: number }>();
  const boxOf: number[] = [];
  for (const position of nodes.keys()) {
    const [key, label] = keyOf(position);
    const box = boxes.get(key) ?? { label, members: [], number: boxes.size };
    if (boxes.set(key, box).size > MAX_BOXES) return undefined;
    box.members.push(position);
    boxOf.push(box.number);
  }
  const edges = new Set<number>();
  nodes.forEach(({ needs }, position) => {
    const to = boxOf[position] ?? 0;
    for (const need of needs) if (boxOf[need] !== to) edges.add((boxOf[need] ?? 0) * MAX_BOXES + to);
  });
  const all = edges.size;
  if (all > MAX_IMPLIED_EDGES && all <= 2 * MAX_EDGES) removeImplied(edges);
  return {
    boxes: [...boxes.values()].map(({ label, members }) => ({
      members,
      isParent: members.length === 1 && nodes[members[0] ?? 0]?.tool === "antfarm.graph",
      label: members.length === 1 ? (nodes[members[0] ?? 0]?.id ?? "") : label,
    })),
    edges: [...edges].map((edge) => [Math.floor(edge / MAX_BOXES), edge % MAX_BOXES]),
    hidesImpliedEdges: edges.size < all,
  };
}

/** Removes each edge whose target can be reached without it. Groups can form cycles, so it goes one edge at a time. */
function removeImplied(edges: Set<number>): void {
  for (const edge of [...edges]) {
    edges.delete(edge);
    const reached = new Set([Math.floor(edge / MAX_BOXES)]);
    for (const from of reached) {
      for (let to = 0; to < MAX_BOXES; to++) if (edges.has(from * MAX_BOXES + to)) reached.add(to);
    }
    if (!reached.has(edge % MAX_BOXES)) edges.add(edge);
  }
}

/** The length of the longest path to each node (Kahn's algorithm). */
function depthsOf(nodes: Node[]): number[] {
  const entries = nodes.map(({ needs }) => ({ depth: 0, unmet: needs.length, successors: [] as number[] }));
  nodes.forEach(({ needs }, position) => needs.forEach((need) => entries[need]?.successors.push(position)));
  const queue = entries.filter(({ unmet }) => unmet === 0);
  for (const { depth, successors } of queue) {
    for (const position of successors) {
      const next = entries[position];
      if (!next) continue;
      next.depth = Math.max(next.depth, depth + 1);
      if (--next.unmet === 0) queue.push(next);
    }
  }
  return entries.map(({ depth }) => depth);
}

/** One entry per node. */
export function expand({ ranges }: Schemas["Progress"]): NodeProgress[] {
  return ranges.flatMap((range) => Array<NodeProgress>(range.nodes).fill(range));
}

/** States by how much they need attention. */
export const URGENCY: ShownState[] = [
  "failed",
  "expired",
  "needs_decision",
  "needs_approval",
  "running",
  "assigned",
  "ready",
  "waiting",
  "cancelled",
  "tolerated",
  "succeeded",
  "skipped",
];

/** The state that stands for a whole node. */
export function stateOf({ state, tolerated, approvals }: NodeProgress = { state: "waiting" }): ShownState {
  return approvals ? "needs_approval" : tolerated && isFailure(state) ? "tolerated" : state;
}

/** The instances of these nodes by state. */
export function countsOf(members: number[], progress: NodeProgress[]): ShownCounts {
  const counts = Object.fromEntries([...URGENCY, "total"].map((key) => [key, 0])) as ShownCounts;
  for (const position of members) {
    const node = progress[position];
    const instances = node?.instances && refine(node.instances, node);
    if (instances) for (const key of URGENCY) counts[key] += instances[key];
    else counts[stateOf(node)] += 1;
    counts.total += instances?.total ?? 1;
  }
  return counts;
}
