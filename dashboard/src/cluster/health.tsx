// Which queen reaches which, and what makes any unfit to lead.

import type { JSX } from "preact";
import { api, ApiError, call } from "../api/client";
import { usePoll } from "../api/poll";
import type { Schemas } from "../api/types";
import { Loaded } from "../components/feedback";
import { Table } from "../components/layout";
import { count } from "../format";

const HEADINGS = ["From", "Raft to", "HTTP to", ">Foragers", ">Relayed", "Flaws"];

export function Health(): JSX.Element | null {
  const polled = usePoll("health", () => call(api.GET("/v1/cluster/health")), 2_000);
  // Older queens do not have the route.
  if (polled.error instanceof ApiError && polled.error.is("not-found")) return null;
  return (
    <section class="card" aria-label="Health">
      <h2>Health</h2>
      <Loaded from={polled}>{(health) => <Details health={health} />}</Loaded>
    </section>
  );
}

function Details({ health }: { health: Schemas["ClusterHealth"] }): JSX.Element {
  return (
    <>
      <Table label="Who reaches whom" headings={HEADINGS}>
        {health.members.map((member) => (
          <tr key={member.id}>
            <th scope="row">Queen {member.id}</th>
            <td>{member.reaches_raft.join(", ") || "–"}</td>
            <td>{member.reaches_http.join(", ") || "–"}</td>
            <td class="number">{count(member.foragers)}</td>
            <td class="number">{count(member.relayed_foragers)}</td>
            <td>{member.flaws.length === 0 ? "none" : <strong>{member.flaws.join(", ")}</strong>}</td>
          </tr>
        ))}
      </Table>
      {health.leader_change && <p class="muted">Cause of the last election: {health.leader_change}.</p>}
    </>
  );
}
