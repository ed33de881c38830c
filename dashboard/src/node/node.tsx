// The panel of one node or instance: explanation, attempts, log, arguments and result.

import type { JSX } from "preact";
import { useLayoutEffect, useState } from "preact/hooks";
import { api, call } from "../api/client";
import { status } from "../api/connection";
import { useNames } from "../api/items";
import { usePoll } from "../api/poll";
import type { Schemas } from "../api/types";
import { Loaded, Message } from "../components/feedback";
import { Json, parseExact } from "../components/json";
import { Facts, Table, Tags } from "../components/layout";
import { Badge, shownState, tone } from "../components/state";
import { bytes, count, duration, instanceName, time, words } from "../format";
import { Retry } from "../graphs/actions";
import { SubGraph } from "../graphs/sub-graph";
import { AttemptUsage, NodeResources } from "../resources";
import { linkWith, nodeLink, route } from "../router";
import { Approval } from "./approval";
import { Condition } from "./condition";
import { Decide, MarkDone } from "./decide";
import { Files } from "./files";
import { Log } from "./log";
import { Instances } from "./members";
import { Panel } from "./panel";

type Node = Schemas["Node"];
type Graph = Schemas["Graph"];

const MAX_NEEDS = 10;
const FINAL = ["succeeded", "failed", "expired", "cancelled", "skipped"];

export function NodePanel({
  graph,
  name,
  nodes,
  isBesidePicture,
}: {
  graph: Graph;
  name: string;
  nodes: Schemas["StructureNode"][];
  isBesidePicture: boolean;
}): JSX.Element {
  const params = { path: { id: graph.id, node: name } };
  // Arguments can have megabytes, so a node that has ended is read rarely.
  const [isFinal, setFinal] = useState(false);
  const load = async (): Promise<Node> => {
    const node = parseExact(await call(api.GET("/v1/graphs/{id}/nodes/{node}", { params, parseAs: "text" }))) as Node;
    setFinal(FINAL.includes(node.state));
    return node;
  };
  const polled = usePoll(name, load, isFinal ? 30_000 : 1_000, [graph.run, graph.state].join());
  // The picture follows the node into or out of a sub-graph, so a link needs only the node's id.
  const parent = polled.data?.flow?.parent ?? undefined;
  const isElsewhere = isBesidePicture && polled.data !== undefined && parent !== route.value.query.parent;
  useLayoutEffect(() => {
    if (isElsewhere) location.replace(linkWith({ parent }));
  }, [isElsewhere, parent]);
  const related = [parent, polled.data?.node, ...(polled.data?.needs?.slice(0, MAX_NEEDS) ?? [])];
  const nameOf = useNames(
    graph,
    related.filter((id) => id !== undefined),
  );
  return (
    <Panel title={polled.data ? instanceName(polled.data) : name} state={polled.data && shownState(polled.data)}>
      <Loaded from={polled}>
        {(node) => (
          <>
            {node.flow?.parent && (
              <p class="muted">
                In the sub-graph of <a href={nodeLink(node.flow.parent)}>{nameOf(node.flow.parent)}</a>
              </p>
            )}
            {node.flow?.description && <p class="prose">{node.flow.description}</p>}
            {node.instances && <Flow graph={graph} node={node} />}
            {node.instances ? (
              <Instances
                graph={graph.id}
                node={node.node}
                counts={node.instances}
                flow={node.flow}
                previous={nodes[nodes.findIndex(({ id }) => id === node.node) - 1]?.id}
              />
            ) : (
              <Instance graph={graph} node={node} everyMs={isFinal ? 30_000 : 1_000} />
            )}
            {node.outputs && !graph.archived && (
              <Files key={graph.run} graph={graph.id} node={node.id} outputs={node.outputs} />
            )}
            {node.state === "succeeded" && !node.instances && (
              <>
                <h3>Result</h3>
                <Json value={node.result} label="Result" />
              </>
            )}
            {node.command != null && (
              <>
                <h3>Command for {node.shell}</h3>
                <pre role="group" aria-label="Command" tabIndex={0}>
                  {node.command}
                </pre>
              </>
            )}
            {!node.flow?.approval && <Arguments node={node} />}
            {node.resources && <NodeResources of={node.resources} />}
            <Definition node={node} nameOf={nameOf} />
            {graph.finished_at != null && !graph.archived && (node.state === "succeeded" || node.flow?.tolerated) && (
              <Retry key={graph.run} graph={graph} from={node.node} name={nameOf(node.node)} />
            )}
          </>
        )}
      </Loaded>
    </Panel>
  );
}

function Instance({ graph, node, everyMs }: { graph: Graph; node: Node; everyMs: number }): JSX.Element {
  const params = { path: { id: graph.id, node: node.id } };
  const revision = [shownState(node), node.attempts].join();
  const explanation = usePoll(
    node.id,
    () => call(api.GET("/v1/graphs/{id}/nodes/{node}/explain", { params })),
    everyMs,
    revision,
  );
  const page = usePoll(
    node.id,
    () => call(api.GET("/v1/graphs/{id}/nodes/{node}/attempts", { params })),
    everyMs,
    revision,
  );
  const [chosen, setChosen] = useState<number>();
  const attempts = page.data?.attempts ?? [];
  const last = attempts.at(-1);
  const shown = attempts.find(({ fence }) => fence === chosen) ?? last;
  const older = page.data?.older?.reduce((sum, one) => sum + one.count, 0) ?? 0;
  return (
    <>
      {status.value === "live" && !node.flow?.approval?.pending && (
        <Loaded from={explanation}>{(data) => <Explanation of={data} node={node} />}</Loaded>
      )}
      {graph.finished_at != null &&
        !graph.archived &&
        graph.state !== "succeeded" &&
        node.state !== "succeeded" &&
        !node.flow?.tolerated && (
          <div class="actions">
            <Retry key={graph.run} graph={graph} />
            {node.state === "failed" && last && <MarkDone key={`done-${last.fence}`} node={node} fence={last.fence} />}
          </div>
        )}
      {node.state === "needs_decision" && last && last.state !== "open" && (
        <Decide key={last.fence} node={node} attempt={last} isStopped={!["running", "paused"].includes(graph.state)} />
      )}
      <Flow graph={graph} node={node} />
      {shown && (
        <>
          <h3>Attempts</h3>
          <Table label="Attempts" headings={["#", "Outcome", "Forager", ">Epoch", ">Fencing token"]}>
            {attempts.map((attempt, position) => (
              <tr key={attempt.fence}>
                <th scope="row">
                  <label class="choice">
                    <input
                      type="radio"
                      name="attempt"
                      checked={attempt === shown}
                      onChange={() => setChosen(attempt.fence)}
                      aria-label={`Show attempt ${older + position + 1}`}
                    />
                    {older + position + 1}
                  </label>
                </th>
                <td>
                  <Badge
                    state={attempt.state !== "open" ? attempt.state : attempt.started_at ? "running" : "assigned"}
                  />{" "}
                  {attempt.manner === "masked" && <Badge state="result_masked" as="warn" />}
                  <small>
                    {time(attempt.assigned_at)}
                    {attempt.closed_at &&
                      `, ${duration(Date.parse(attempt.closed_at) - Date.parse(attempt.assigned_at))}`}
                    {attempt.revision && `, revision ${attempt.revision.number} by ${attempt.revision.by}`}
                  </small>
                  <AttemptUsage of={node.resources?.attempts?.find(({ fence }) => fence === attempt.fence)} />
                </td>
                <td>{attempt.forager}</td>
                <td class="number">{attempt.epoch}</td>
                <td class="number">{attempt.fence}</td>
              </tr>
            ))}
          </Table>
          {older > 0 && <p class="muted">Earlier attempts that are no longer kept: {count(older)}.</p>}
          {shown.decided && (
            <p class="callout">
              Decision: {shown.decided.verdict}, by {shown.decided.by} at {time(shown.decided.at)}. Reason:{" "}
              {shown.decided.why}
            </p>
          )}
          {shown.kept && !graph.archived && (
            <Files
              key={`kept-${shown.fence}`}
              title={`Files that attempt ${older + attempts.indexOf(shown) + 1} kept`}
              graph={graph.id}
              node={node.id}
              fence={shown.fence}
              outputs={shown.kept}
            />
          )}
          {shown.details?.moved_input_bytes != null && (
            <p class="muted">The attempt got {bytes(shown.details.moved_input_bytes)} of inputs without a copy.</p>
          )}
          {shown.details?.warning && <p class="callout warn">The attempt warns: {shown.details.warning}</p>}
          {shown.details?.keep_error && <p class="muted">The attempt kept no files: {shown.details.keep_error}</p>}
          <div class="subtitle">
            <h3>Log of attempt {older + attempts.indexOf(shown) + 1}</h3>
            <a href={linkWith({ view: "log", attempt: shown === last ? undefined : String(shown.fence) })}>
              Full width and search
            </a>
          </div>
          <Log key={shown.fence} path={{ ...params.path, fence: shown.fence }} fallback={shown.message} />
        </>
      )}
    </>
  );
}

function Flow({ graph, node }: { graph: Graph; node: Node }): JSX.Element {
  const { approval, sub_graph, condition } = node.flow ?? {};
  return (
    <>
      {approval && <Approval graph={graph} node={node} approval={approval} />}
      {sub_graph && <SubGraph node={node} of={sub_graph} />}
      {condition && <Condition of={condition} />}
    </>
  );
}

function Explanation({
  of: { state, explanation, change, foragers = [] },
  node: { flow, cause },
}: {
  of: Schemas["ExplanationView"];
  node: Node;
}): JSX.Element {
  return (
    <div
      class={`callout explanation ${tone(shownState({ state, flow }))}`}
      role="group"
      aria-label="Explanation"
      tabIndex={0}
    >
      {/* A long explanation is the end of a log, whose telling line would be out of sight. */}
      {cause && explanation.includes("\n") && <strong>{cause}</strong>}
      <p>
        <Message text={explanation} />
      </p>
      {change && (
        <p>
          <Message text={change} />
        </p>
      )}
      {foragers.length > 0 && <p>{foragers.map(({ name, obstacle }) => `${name}: ${words(obstacle)}`).join("; ")}</p>}
    </div>
  );
}

function Arguments({ node }: { node: Node }): JSX.Element {
  return (
    <>
      <h3>Arguments</h3>
      {node.args == null ? (
        <p class="muted">None, or not resolved yet.</p>
      ) : (
        <Json value={node.args} label="Arguments" />
      )}
      {node.args != null && (node.instances || node.state === "waiting") && (
        <p class="muted">A value that differs by instance, or is not known yet, is shown as null.</p>
      )}
    </>
  );
}

function Definition({ node, nameOf }: { node: Node; nameOf: (id: string) => string }): JSX.Element {
  const needs = node.needs?.slice(0, MAX_NEEDS) ?? [];
  const more = (node.needs_count ?? 0) - needs.length;
  const requires = Object.entries(node.requires ?? {}).map((pair) => pair.join("="));
  const { approval, sub_graph, when, optional } = node.flow ?? {};
  return (
    <>
      <h3>Definition</h3>
      <Facts
        of={{
          Id: node.item != null && <code>{node.id}</code>,
          Tool: node.tool,
          ...(!approval &&
            !sub_graph && {
              "Cost class": node.class,
              Effects: node.effects,
              ...(node.flow?.persistent && { "Runs in": "a persistent worker" }),
              Timeout: node.timeout,
              Retries: String(node.retries),
            }),
          When: when,
          Optional: optional && "yes",
          "May answer": approval?.tokens && <Tags of={approval.tokens} />,
          Deadline: node.deadline && time(node.deadline),
          "Not before": node.not_before && time(node.not_before),
          "Pinned to": node.pin,
          Requires: requires.length > 0 && <Tags of={requires} />,
          Secrets: node.secrets && <Tags of={node.secrets} />,
          Array: node.index != null && <a href={nodeLink(node.node)}>{nameOf(node.node)}</a>,
          "Depends on": needs.length > 0 && (
            <span class="tags">
              {needs.map((need) => (
                <a key={need} href={nodeLink(need)}>
                  {nameOf(need)}
                </a>
              ))}
              {more > 0 && `and ${count(more)} more`}
            </span>
          ),
        }}
      />
    </>
  );
}
