// What a graph was asked to do: its parameters, its revisions and its document.

import type { JSX } from "preact";
import { api, call } from "../api/client";
import { usePoll } from "../api/poll";
import type { Schemas } from "../api/types";
import { Loaded } from "../components/feedback";
import { Json } from "../components/json";
import { Table } from "../components/layout";
import { count, time } from "../format";
import { link, nodeLink } from "../router";
import { graphParams, loadSource, readable, type Source } from "./source";

type Graph = Schemas["Graph"];

const MAX_OUTLINED = 200;
const MAX_NEEDS = 10;

export function Definition({ graph }: { graph: Graph }): JSX.Element {
  const source = usePoll(graph.schedule?.id ?? "", () => loadSource(graph), Infinity);
  return (
    <div class="definition">
      <div class="columns">
        <Parameters graph={graph} />
        <Revisions graph={graph} />
      </div>
      <Loaded from={source}>
        {(data) => (data.document !== undefined || data.schedule ? <Document of={data} /> : <Outline id={graph.id} />)}
      </Loaded>
    </div>
  );
}

export function Document({ of: { document, schedule } }: { of: Source }): JSX.Element {
  return (
    <>
      <h3>Document</h3>
      {document === undefined && schedule ? (
        <>
          <p class="muted">
            This is the graph of the schedule <a href={link(["schedules", schedule.id])}>{schedule.id}</a>, which was
            last changed at {time(schedule.updated_at)}. A run from before that may have had another.
          </p>
          <Json value={schedule.graph} label="Document" />
        </>
      ) : (
        <pre role="group" aria-label="Document" tabIndex={0}>
          {readable(document ?? "")}
        </pre>
      )}
    </>
  );
}

function Parameters({ graph }: { graph: Graph }): JSX.Element {
  const params = graphParams(graph);
  return (
    <div>
      <h3>Parameters</h3>
      {params.length > 0 && (
        <Table label="Parameters" headings={["Name", "Value"]}>
          {params.map(({ name, value }) => (
            <tr key={name}>
              <th scope="row">{name}</th>
              <td class="prose">
                {value === null ? <span class="muted">its default</span> : <code>{value || '""'}</code>}
              </td>
            </tr>
          ))}
        </Table>
      )}
      {graph.schedule ? (
        <p class="muted">
          This is the run for {time(graph.schedule.time)}. Its {params.length > 0 && "other "}values came from{" "}
          <a href={link(["schedules", graph.schedule.id])}>the schedule</a>.
        </p>
      ) : (
        params.length === 0 && <p class="muted">None are recorded.</p>
      )}
    </div>
  );
}

function Revisions({ graph: { submitted_at, submitted_by, revisions = [] } }: { graph: Graph }): JSX.Element {
  const submission = { number: 1, run: 1, at: submitted_at, by: submitted_by ?? "–", token: null };
  return (
    <div>
      <h3>Revisions</h3>
      <Table label="Revisions" headings={["Revision", "By", ">Made", ">First run"]}>
        {[submission, ...revisions].reverse().map(({ number, run, at, by, token }, position) => (
          <tr key={number}>
            <th scope="row" class="unbroken">
              {number}
              {position === 0 && " (current)"}
            </th>
            <td class="prose">
              <bdi>{by}</bdi>
              {token != null && token !== by && <small>with the token {token}</small>}
            </td>
            <td class="number">{time(at)}</td>
            <td class="number">{run}</td>
          </tr>
        ))}
      </Table>
    </div>
  );
}

function Outline({ id }: { id: string }): JSX.Element {
  const structure = usePoll(
    id,
    () => call(api.GET("/v1/graphs/{id}/structure", { params: { path: { id } } })),
    Infinity,
  );
  return (
    <>
      <h3>Outline</h3>
      <p class="muted">The cluster has not kept this graph's document. Select a node for its arguments and options.</p>
      <Loaded from={structure}>
        {({ nodes, total_nodes, omits_edges }) => (
          <>
            <Table label="Outline" headings={["Node", "Tool", "Depends on"]}>
              {nodes.slice(0, MAX_OUTLINED).map(({ id, tool, needs }) => (
                <tr key={id}>
                  <th scope="row">
                    <a href={nodeLink(id)}>{id}</a>
                  </th>
                  <td>{tool}</td>
                  <td>
                    {needs
                      .slice(0, MAX_NEEDS)
                      .map((need) => nodes[need]?.id)
                      .join(", ")}
                    {needs.length > MAX_NEEDS && ` and ${count(needs.length - MAX_NEEDS)} more`}
                  </td>
                </tr>
              ))}
            </Table>
            <p class="muted">
              {total_nodes > MAX_OUTLINED && `The first ${MAX_OUTLINED} of ${count(total_nodes)} nodes. `}
              {omits_edges && "Some dependencies are not listed."}
            </p>
          </>
        )}
      </Loaded>
    </>
  );
}
