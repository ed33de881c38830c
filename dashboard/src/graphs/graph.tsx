// One graph: its summary, its views and the panel of the selected node.

import type { JSX } from "preact";
import { useMemo, useState } from "preact/hooks";
import { api, call } from "../api/client";
import { may } from "../api/connection";
import { usePoll } from "../api/poll";
import type { Schemas } from "../api/types";
import { Loaded } from "../components/feedback";
import { Badge } from "../components/state";
import { count } from "../format";
import { LogView } from "../node/log-view";
import { GroupPanel } from "../node/members";
import { NodePanel } from "../node/node";
import { route, viewLink } from "../router";
import { GraphActions } from "./actions";
import { RunAgain } from "./again";
import { Definition } from "./definition";
import { Gantt } from "./gantt";
import { expand, group } from "./grouping";
import { ARCHIVE_MS } from "./list";
import { Nodes } from "./nodes";
import { Picture } from "./picture";
import { Breadcrumbs, prefixOf } from "./sub-graph";
import { Summary } from "./summary";

const VIEWS = { picture: "Picture", timeline: "Timeline", nodes: "Nodes", definition: "Definition" };
/** A finished graph changes only with its run, which the summary shows. */
const [RUNNING_MS, FINISHED_MS] = [1_000, 60_000];

export function Graph({ id }: { id: string }): JSX.Element {
  const [isArchived, setArchived] = useState(false);
  const load = async (): Promise<Schemas["Graph"]> => {
    const graph = await call(api.GET("/v1/graphs/{id}", { params: { path: { id } } }));
    setArchived(graph.archived === true);
    // The views must request this graph, even if a later one has the same id. Its bundle is gone.
    return graph.archived ? { ...graph, id: `${graph.id}@${graph.number}`, bundle: undefined } : graph;
  };
  const polled = usePoll(id, load, isArchived ? ARCHIVE_MS : RUNNING_MS);
  return (
    <>
      <div class="title">
        <h1>
          {id} {polled.data && <Badge state={polled.data.state} />}{" "}
          {polled.data?.flow?.cleaning_up && <Badge state="cleaning_up" as="warn" />}
          {isArchived && <Badge state="archived" />}
        </h1>
        {polled.data && !isArchived && <GraphActions graph={polled.data} />}
      </div>
      <Loaded from={polled}>
        {(graph) => (
          <>
            <Summary graph={graph} />
            <Views key={[graph.number, graph.revisions?.length].join()} graph={graph} />
          </>
        )}
      </Loaded>
    </>
  );
}

function Views({ graph }: { graph: Schemas["Graph"] }): JSX.Element {
  const { id } = graph;
  const { node, parent, group: selected, view: wanted = "" } = route.value.query;
  const canRunAgain = graph.finished_at != null && !graph.archived && may("submit");
  const views = { ...VIEWS, ...(node !== undefined && { log: "Log" }), ...(canRunAgain && { again: "Run again" }) };
  const view = Object.hasOwn(views, wanted) ? wanted : "picture";
  const polling = {
    id,
    everyMs: graph.finished_at ? FINISHED_MS : RUNNING_MS,
    revision: [graph.run, graph.state].join(),
  };
  const params = { path: { id }, query: { parent } };
  // A retry can replace a sub-graph. Only a revision replaces the other nodes, and it mounts this component anew.
  const level = parent ? [id, parent, graph.run].join() : id;
  const structure = usePoll(level, () => call(api.GET("/v1/graphs/{id}/structure", { params })), Infinity);
  const needsProgress = view === "picture" || selected !== undefined;
  const loadProgress = async (): Promise<ReturnType<typeof expand>> =>
    needsProgress ? expand(await call(api.GET("/v1/graphs/{id}/progress", { params }))) : [];
  const progress = usePoll(`${level} ${String(needsProgress)}`, loadProgress, polling.everyMs, polling.revision);
  const nodes = structure.data?.nodes;
  const prefix = prefixOf(parent);
  const grouping = useMemo(
    () => group(nodes?.map((one) => ({ ...one, id: one.id.slice(prefix.length) })) ?? []),
    [nodes, prefix],
  );
  const box = selected === undefined ? undefined : grouping.boxes[Number(selected)];
  return (
    <div class="split">
      <section class="card views" aria-label="Graph">
        <nav class="tabs" aria-label="Views">
          {Object.entries(views).map(([name, title]) => (
            <a key={name} href={viewLink(name)} aria-current={name === view ? "page" : undefined}>
              {title}
            </a>
          ))}
        </nav>
        {parent && ["picture", "nodes"].includes(view) && <Breadcrumbs graph={id} parent={parent} />}
        {view === "timeline" && <Gantt {...polling} run={graph.run} everyMs={2 * polling.everyMs} />}
        {view === "log" && node !== undefined && <LogView key={node} {...polling} node={node} />}
        {view === "definition" && <Definition graph={graph} />}
        {view === "again" && <RunAgain graph={graph} />}
        {view === "nodes" && <Nodes {...polling} />}
        {view === "picture" && (
          <Loaded from={structure}>
            {({ nodes, total_nodes, omits_edges }) => (
              <>
                <Loaded from={progress}>
                  {(data) => <Picture grouping={grouping} progress={data} prefix={prefix} />}
                </Loaded>
                <p class="muted">
                  {total_nodes > nodes.length &&
                    `Only the first ${count(nodes.length)} of ${count(total_nodes)} nodes are drawn. `}
                  {grouping.hidesImpliedEdges && "Edges that other edges imply are hidden. "}
                  {omits_edges && "Some edges are not drawn. "}
                  {grouping.boxes.length < nodes.length &&
                    `${count(nodes.length)} nodes are grouped into ${grouping.boxes.length} boxes. `}
                  {grouping.boxes.some(({ isParent }) => isParent) && "A double border marks a sub-graph. "}
                  Select a box for details.
                </p>
              </>
            )}
          </Loaded>
        )}
      </section>
      {node !== undefined
        ? !["log", "again"].includes(view) && (
            <NodePanel key={node} graph={graph} name={node} isBesidePicture={view === "picture"} nodes={nodes ?? []} />
          )
        : box && (
            <GroupPanel key={selected} graph={graph} box={box} nodes={nodes ?? []} progress={progress.data ?? []} />
          )}
    </div>
  );
}
