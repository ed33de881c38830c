// Lists the nodes of a group, or the instances of an array.

import type { JSX } from "preact";
import { useState } from "preact/hooks";
import { api, call } from "../api/client";
import { useItems } from "../api/items";
import { usePoll } from "../api/poll";
import type { Counts, InstanceState, Schemas } from "../api/types";
import { field } from "../components/action";
import { Empty, Loaded } from "../components/feedback";
import { Badge, describe, present, ProgressBar, refine, shownState, STATES } from "../components/state";
import { count, instanceName, words } from "../format";
import { countsOf, stateOf, URGENCY, type Box, type NodeProgress } from "../graphs/grouping";
import { nodeLink } from "../router";
import { Panel } from "./panel";

const MAX_LISTED = 100;

export function GroupPanel({
  graph: { id: graph, run },
  box,
  nodes,
  progress,
}: {
  graph: Schemas["Graph"];
  box: Box;
  nodes: Schemas["StructureNode"][];
  progress: NodeProgress[];
}): JSX.Element {
  const [search, setSearch] = useState("");
  const counts = countsOf(box.members, progress);
  const members = box.members
    .map((position) => ({ id: nodes[position]?.id ?? "", state: stateOf(progress[position]) }))
    .filter(({ id }) => id.toLowerCase().includes(search.toLowerCase()))
    .sort((a, b) => URGENCY.indexOf(a.state) - URGENCY.indexOf(b.state));
  const listed = members.slice(0, MAX_LISTED).map((member) => ({ ...member, graph, run }));
  const itemOf = useItems(listed);
  return (
    <Panel title={box.label}>
      <ProgressBar counts={counts} />
      <p>{describe(counts)}</p>
      <input
        type="search"
        aria-label="Search this group"
        placeholder="Search this group"
        onInput={(event) => setSearch(event.currentTarget.value.trim())}
      />
      <Members members={listed.map((one) => ({ ...one, item: itemOf(one) }))} total={members.length} />
    </Panel>
  );
}

/** `previous` is the node before the array, where the list of instances starts. */
export function Instances({
  graph,
  node,
  previous,
  counts,
  flow,
}: {
  graph: string;
  node: string;
  previous?: string;
  counts: Counts;
  flow?: Schemas["NodeFlow"];
}): JSX.Element {
  const [chosen, setChosen] = useState<InstanceState>();
  const byUrgency = STATES.toSorted((a, b) => URGENCY.indexOf(a) - URGENCY.indexOf(b));
  const state = [chosen, ...byUrgency].find((one) => one && counts[one] > 0) ?? "waiting";
  // Older queens refuse `parent`. A node with `flow` may be outside the picture, where `previous` is unknown.
  const start = flow ? { parent: node } : { after: previous };
  const params = { path: { id: graph }, query: { state, ...start, limit: MAX_LISTED } };
  const page = usePoll(JSON.stringify(params.query), () => call(api.GET("/v1/graphs/{id}/nodes", { params })), 2_000);
  return (
    <>
      <h3>Instances</h3>
      <ProgressBar counts={refine(counts, { tolerated: flow?.tolerated ?? flow?.optional })} />
      <form
        class="actions"
        onSubmit={(event) => {
          event.preventDefault();
          location.assign(nodeLink(`${node}[${field(new FormData(event.currentTarget), "index")}]`));
        }}
      >
        <select
          aria-label="State of the listed instances"
          value={state}
          onChange={(event) => setChosen(event.currentTarget.value as InstanceState)}
        >
          {present(counts).map(([one, number]) => (
            <option key={one} value={one}>
              {count(number)} {words(one)}
            </option>
          ))}
        </select>
        <input
          name="index"
          type="number"
          min={0}
          max={counts.total - 1}
          required
          aria-label="Index"
          placeholder="Index"
        />
        <button>Open</button>
      </form>
      <Loaded from={page}>
        {({ nodes }) => (
          <Members
            members={nodes.filter((one) => one.node === node).map((one) => ({ ...one, state: shownState(one) }))}
            total={counts[state]}
          />
        )}
      </Loaded>
    </>
  );
}

function Members({
  members,
  total,
}: {
  members: { id: string; item?: string | null; state: string }[];
  total: number;
}): JSX.Element {
  if (members.length === 0) return <Empty>Nothing matches.</Empty>;
  return (
    <>
      <ul class="members">
        {members.map(({ id, item, state }) => (
          <li key={id}>
            <a href={nodeLink(id)} title={id}>
              {instanceName({ id, item })}
            </a>{" "}
            <Badge state={state} />
          </li>
        ))}
      </ul>
      {total > members.length && (
        <p class="muted">
          The first {count(members.length)} of {count(total)}.
        </p>
      )}
    </>
  );
}
