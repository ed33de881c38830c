// A graph's nodes as a table.

import type { JSX } from "preact";
import { api, call } from "../api/client";
import { usePoll } from "../api/poll";
import type { Schemas } from "../api/types";
import { Empty, Loaded } from "../components/feedback";
import { Pager, StateFilter, Table } from "../components/layout";
import { Badge, describe, refine, shownState, STATES } from "../components/state";
import { instanceName, words } from "../format";
import { nodeLink, route } from "../router";

export function Nodes({ id, everyMs, revision }: { id: string; everyMs: number; revision: string }): JSX.Element {
  const { after, state, parent } = route.value.query;
  const params = { path: { id }, query: { after, parent, state: STATES.find((one) => one === state) } };
  const page = usePoll(
    [after, state, parent].join(),
    () => call(api.GET("/v1/graphs/{id}/nodes", { params })),
    everyMs,
    revision,
  );
  return (
    <>
      <StateFilter states={STATES} />
      <Loaded from={page}>
        {({ nodes, next }) => (
          <>
            {nodes.length > 0 ? (
              <Table label="Nodes" headings={["Node", "State", "Tool", ">Attempts", "Details"]}>
                {nodes.map((node) => (
                  <tr key={node.id}>
                    <th scope="row">
                      <a href={nodeLink(node.id)} title={node.id}>
                        {instanceName(node)}
                      </a>
                    </th>
                    <td>
                      <Badge state={shownState(node)} />
                    </td>
                    <td>{node.tool}</td>
                    <td class="number">{node.instances ? "" : node.attempts}</td>
                    <td class="clipped">{details(node)}</td>
                  </tr>
                ))}
              </Table>
            ) : (
              <Empty>{state ? `No instance is in the state ${words(state)}.` : "There are no nodes to list."}</Empty>
            )}
            <Pager next={next} />
          </>
        )}
      </Loaded>
    </>
  );
}

function details({ instances, reason, cause = reason, forager, flow = {} }: Schemas["Node"]): string {
  const { approval, condition, description, optional, tolerated } = flow;
  if (instances) return describe(refine(instances, { tolerated: tolerated ?? optional }));
  if (cause) return cause;
  if (condition?.verdict === false) return `its condition is false: ${condition.expression}`;
  if (approval?.answer) return `${approval.answer.approved ? "approved" : "rejected"} by ${approval.answer.by}`;
  return forager ? `on ${forager}` : (approval?.prompt ?? description ?? "");
}
