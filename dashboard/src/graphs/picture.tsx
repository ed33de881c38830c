// Draws a graph as boxes and arrows.

import { Graph, layout, type EdgeLabel, type GraphLabel, type NodeLabel, type Point } from "@dagrejs/dagre";
import type { JSX } from "preact";
import { useLayoutEffect, useMemo, useRef, useState } from "preact/hooks";
import { describe, present, tone } from "../components/state";
import { count, plural, shortName, words } from "../format";
import { linkWith, nodeLink, route } from "../router";
import { countsOf, URGENCY, type Box, type Grouping, type NodeProgress } from "./grouping";

const [WIDTH, HEIGHT, PADDING] = [168, 54, 10];
/** The picture shrinks to fit down to this scale, and then scrolls. */
const MIN_FIT = 0.7;
/** A picture that would shrink further is drawn from top to bottom, if that is narrower. */
const MIN_ACROSS = 0.85;

interface Placed {
  left: number;
  top: number;
  width: number;
  height: number;
  centres: Point[];
  paths: string[];
}

/** The labels leave out `prefix`, which all nodes of a sub-graph share. */
export function Picture({
  grouping,
  progress,
  prefix,
}: {
  grouping: Grouping;
  prefix: string;
  progress: NodeProgress[];
}): JSX.Element {
  const frame = useRef<HTMLDivElement>(null);
  const [available, setAvailable] = useState(innerWidth);
  const across = useMemo(() => place(grouping, "LR"), [grouping]);
  const isTooWide = across.width * MIN_ACROSS > available;
  const down = useMemo(() => (isTooWide ? place(grouping, "TB") : undefined), [grouping, isTooWide]);
  const placed = down && down.width < across.width ? down : across;
  const [zoom, setZoom] = useState<number>();
  useLayoutEffect(() => {
    const observer = new ResizeObserver(([entry]) => entry && setAvailable(entry.contentRect.width));
    if (frame.current) observer.observe(frame.current);
    return () => observer.disconnect();
  }, []);
  useLayoutEffect(() => {
    // Start at the selected box, or at the first one.
    const element = frame.current;
    const box = (element?.querySelector("[aria-current]") ?? element?.querySelector("a"))?.getBoundingClientRect();
    if (!element || !box) return;
    const view = element.getBoundingClientRect();
    element.scrollBy(
      box.x + box.width / 2 - view.x - view.width / 2,
      box.y + box.height / 2 - view.y - view.height / 2,
    );
  }, [placed, available]);
  const scale = zoom ?? Math.min(Math.max(available / placed.width, MIN_FIT), 1);
  return (
    <div class="picture">
      <div class="actions">
        <button aria-label="Zoom out" onClick={() => setZoom(Math.max(scale / 1.25, 0.1))}>
          −
        </button>
        <button aria-label="Zoom in" onClick={() => setZoom(Math.min(scale * 1.25, 2))}>
          +
        </button>
        <button onClick={() => setZoom(Math.min(available / placed.width, (innerHeight * 0.7) / placed.height, 1))}>
          Fit
        </button>
      </div>
      <div ref={frame} class="scroll">
        <svg
          role="group"
          aria-label="Graph"
          width={Math.floor(placed.width * scale)}
          viewBox={[placed.left, placed.top, placed.width, placed.height].join(" ")}
        >
          <marker id="arrow" viewBox="0 0 8 8" refX="7" refY="4" markerWidth="6" markerHeight="6" orient="auto">
            <path d="M0 0 8 4 0 8z" />
          </marker>
          {placed.paths.map((path, position) => (
            <path key={position} class="edge" d={path} marker-end="url(#arrow)" />
          ))}
          {grouping.boxes.map((box, number) => (
            <Tile
              key={number}
              box={box}
              number={number}
              centre={placed.centres[number] ?? { x: 0, y: 0 }}
              progress={progress}
              prefix={prefix}
            />
          ))}
        </svg>
      </div>
    </div>
  );
}

function Tile({
  box,
  number,
  centre,
  progress,
  prefix,
}: {
  box: Box;
  number: number;
  centre: Point;
  prefix: string;
  progress: NodeProgress[];
}): JSX.Element {
  const { label, members, isParent } = box;
  const fitted = useMemo(() => fit(label), [label]);
  const counts = countsOf(members, progress);
  const state = URGENCY.find((one) => counts[one] > 0) ?? "waiting";
  const isGroup = members.length > 1;
  const { node, group } = route.value.query;
  const isSelected = isGroup ? group === String(number) : node?.split("[")[0] === prefix + label;
  const summary = `${label}${isGroup ? ` (${plural(members.length, "node")})` : isParent ? " (sub-graph)" : ""}: ${describe(counts)}`;
  const barWidth = WIDTH - 2 * PADDING;
  const widths = present(counts).map(([, instances]) => Math.max(instances / counts.total, 0.02));
  const unit = barWidth / widths.reduce((a, b) => a + b, 0);
  const detail =
    counts.total === 1 || state === "skipped"
      ? words(state)
      : ["bad", "warn", "mild"].includes(tone(state))
        ? `${count(counts[state])} of ${count(counts.total)} ${words(state)}`
        : state === "succeeded" && counts.skipped > 0
          ? `${count(counts.succeeded)} done, ${count(counts.skipped)} skipped`
          : `${count(counts.succeeded)} of ${count(counts.total)} done`;
  return (
    <a
      href={isGroup ? linkWith({ group: String(number), node: undefined }) : nodeLink(prefix + label)}
      aria-current={isSelected || undefined}
    >
      <g
        class={`tile ${tone(state)}`}
        transform={`translate(${centre.x - WIDTH / 2} ${centre.y - HEIGHT / 2})`}
        role="img"
        aria-label={summary}
      >
        <title>{summary}</title>
        {counts.total > 1 && <rect class="frame" x={4} y={4} width={WIDTH} height={HEIGHT} rx={6} />}
        <rect class="frame" width={WIDTH} height={HEIGHT} rx={6} />
        {isParent && <rect class="inner" x={3} y={3} width={WIDTH - 6} height={HEIGHT - 6} rx={4} />}
        <text class="name" x={PADDING} y={19}>
          {fitted}
        </text>
        <text x={PADDING} y={35}>
          {detail}
        </text>
        {present(counts).map(([one], position) => (
          <rect
            key={one}
            data-state={one}
            x={PADDING + unit * widths.slice(0, position).reduce((a, b) => a + b, 0)}
            y={42}
            width={unit * (widths[position] ?? 0)}
            height={5}
          />
        ))}
      </g>
    </a>
  );
}

const ruler = new OffscreenCanvas(1, 1).getContext("2d");

/** Shortens a label in the middle until it fits its box. */
function fit(label: string): string {
  if (ruler) ruler.font = `600 13px ${getComputedStyle(document.body).fontFamily}`;
  const name = shortName(label);
  let text = name;
  for (let kept = Math.min(name.length, 40); (ruler?.measureText(text).width ?? 0) > WIDTH - 2 * PADDING; kept--) {
    text = `${name.slice(0, Math.ceil(kept / 2))}…${name.slice(name.length - Math.floor(kept / 2))}`;
  }
  return text;
}

function place({ boxes, edges }: Grouping, rankdir: "LR" | "TB"): Placed {
  const graph = new Graph<GraphLabel, NodeLabel, EdgeLabel>();
  graph.setGraph({ rankdir, nodesep: 20, edgesep: 10, ranksep: rankdir === "LR" ? 48 : 30 });
  for (const number of boxes.keys()) graph.setNode(`box${number}`, { width: WIDTH, height: HEIGHT });
  for (const [from, to] of edges) graph.setEdge(`box${from}`, `box${to}`, {});
  layout(graph);
  const centres = boxes.map((_, number) => graph.node(`box${number}`)).map(({ x = 0, y = 0 }) => ({ x, y }));
  // Edges leave and enter at the middle of the facing side, so that they do not pass behind a box's neighbours.
  const side = (box: string, towards?: Point): Point => {
    const { x = 0, y = 0 } = graph.node(box);
    return rankdir === "LR"
      ? { x: x + (Math.sign((towards?.x ?? x) - x) * WIDTH) / 2, y }
      : { x, y: y + (Math.sign((towards?.y ?? y) - y) * HEIGHT) / 2 };
  };
  const lines = graph.edges().map((edge) => {
    const inner = graph.edge(edge).points?.slice(1, -1) ?? [];
    return [side(edge.v, inner[0]), ...inner, side(edge.w, inner.at(-1))];
  });
  // The size that dagre reports leaves out some edges.
  const extent = (axis: "x" | "y", size: number): [number, number] => {
    const values = [
      ...lines.flat().map((point) => point[axis]),
      ...centres.flatMap((point) => [point[axis] - size / 2, point[axis] + size / 2]),
    ];
    return [Math.min(...values) - PADDING, Math.max(...values) - Math.min(...values) + 2 * PADDING];
  };
  const [[left, width], [top, height]] = [extent("x", WIDTH), extent("y", HEIGHT)];
  return { left, top, width, height, centres, paths: lines.map(curve) };
}

/** A path that rounds the corners of a polyline. */
function curve(points: Point[]): string {
  const segments = points.map(({ x, y }, position) => {
    const next = points[position + 1];
    if (position === 0 || !next) return `${position === 0 ? "M" : "L"}${x} ${y}`;
    return `Q${x} ${y} ${(x + next.x) / 2} ${(y + next.y) / 2}`;
  });
  return segments.join("");
}
