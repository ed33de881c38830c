// Leads into and out of sub-graphs. The route's `parent` is the instance whose sub-graph is shown.

import type { JSX } from "preact";
import { api, call } from "../api/client";
import { usePoll } from "../api/poll";
import type { Schemas } from "../api/types";
import { count, instanceName } from "../format";
import { linkWith } from "../router";
import { Trouble } from "./trouble";

/** The part of a parent's panel that leads down. */
export function SubGraph({
  node,
  of: { started, failure },
}: {
  node: Schemas["Node"];
  of: Schemas["SubGraphView"];
}): JSX.Element {
  return (
    <section aria-label="Sub-graph">
      <h3>Sub-graph</h3>
      {failure && <Trouble of={failure} isTolerated={node.flow?.tolerated ?? node.flow?.optional} />}
      {started === 0 ? (
        <p class="muted">It has not started.</p>
      ) : node.instances ? (
        <p class="muted">
          Started for {count(started)} of {count(node.instances.total)} instances. Select one to open its sub-graph.
        </p>
      ) : (
        <p class="actions">
          <a class="button" href={pictureLink(node.id)}>
            Open sub-graph
          </a>
        </p>
      )}
    </section>
  );
}

/** The path from the graph to a sub-graph. Each link selects the instance that leads back down. */
export function Breadcrumbs({ graph, parent }: { graph: string; parent: string }): JSX.Element {
  const { data: parents = [{ id: parent, name: parent }] } = usePoll(parent, () => ancestry(graph, parent), Infinity);
  return (
    <nav class="breadcrumbs" aria-label="Parents">
      {parents.map(({ id }, depth) => (
        <span key={id}>
          <a href={pictureLink(parents[depth - 1]?.id, id)}>{parents[depth - 1]?.name ?? graph}</a> ›{" "}
        </span>
      ))}
      <strong>{parents.at(-1)?.name}</strong>
    </nav>
  );
}

/** What the ids in a sub-graph start with: `each.3.` for `each[3]`. */
export function prefixOf(parent?: string): string {
  return parent ? `${parent.replace(/\[(\d+)]$/, ".$1")}.` : "";
}

function pictureLink(parent?: string, node?: string): string {
  return linkWith({ parent, node, view: undefined, group: undefined, state: undefined, after: undefined });
}

/** An instance and its parents, outermost first, each named within its own parent. Ids may contain dots too, so the queen is asked. */
async function ancestry(graph: string, id: string): Promise<{ id: string; name: string; item?: string | null }[]> {
  const params = { path: { id: graph, node: id } };
  const { flow, index, item } = await call(api.GET("/v1/graphs/{id}/nodes/{node}", { params }));
  const parent = flow?.parent ?? undefined;
  const [local, parents] = [id.slice(prefixOf(parent).length), parent ? await ancestry(graph, parent) : []];
  // A node without `for_each` has its parent's item.
  const isOwn = index != null && item !== parents.at(-1)?.item;
  return [...parents, { id, item, name: isOwn ? instanceName({ id: local, item }) : local }];
}
