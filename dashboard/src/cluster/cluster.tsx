// The cluster view: leader, queens, alarms, history and load.

import type { JSX } from "preact";
import { api, call } from "../api/client";
import { overview, status } from "../api/connection";
import { usePoll } from "../api/poll";
import type { Overview, Schemas } from "../api/types";
import { Action } from "../components/action";
import { Empty, Loaded, Message } from "../components/feedback";
import { Table } from "../components/layout";
import { Badge } from "../components/state";
import { bytes, count, duration } from "../format";
import { PendingNotice } from "../pending";
import { link } from "../router";
import { Backups } from "./backups";
import { Charts, recentRate } from "./charts";
import { Drills } from "./drills";
import { Health } from "./health";
import { Leaders } from "./leaders";
import { RestoreNotice } from "./restore";
import { Store } from "./store";

export function Cluster(): JSX.Element {
  const history = usePoll("history", () => call(api.GET("/v1/cluster/history")), 2_000);
  const cluster = overview.value;
  if (!cluster) return <Empty>Connecting…</Empty>;
  const { leader, epoch, ready, members } = cluster;
  const tiles = {
    Leader: leader == null || status.value !== "live" ? "none" : `Queen ${leader}`,
    Epoch: String(epoch),
    ...(cluster.redundancy && { "Failure tolerance": String(cluster.redundancy.failure_tolerance ?? "–") }),
    "Foragers ready": `${count(cluster.ready_foragers)} of ${count(cluster.foragers)}`,
    "Finished per s": history.data ? count(recentRate(history.data.samples, cluster.wall_ms)) : "–",
    "Open attempts": count(cluster.open_attempts),
    "Ready: cpu": count(ready.cpu),
    "Ready: io": count(ready.io),
    "Ready: model": count(ready.model),
  };
  return (
    <>
      <h1>Cluster {cluster.cluster_id}</h1>
      <dl class="tiles">
        {Object.entries(tiles).map(([name, value]) => (
          <div key={name} class="card">
            <dt>{name}</dt>
            <dd>{value}</dd>
          </div>
        ))}
      </dl>
      <Alarms alarms={cluster.alarms} />
      <RestoreNotice />
      <PendingNotice />
      <NoForager />
      <div class="columns">
        <section class="card">
          <h2>Queens</h2>
          <Table label="Queens" headings={["Queen", "Role", ">Lag (entries)", ">Disk free", "Version", ">Actions"]}>
            {members.map((member) => (
              <Queen key={member.id} member={member} cluster={cluster} />
            ))}
          </Table>
          <p class="muted">
            {cluster.redundancy && `${survives(cluster.redundancy)} `}As seen by queen {cluster.member}
            {cluster.silence_limit_ms != null &&
              `, which reports a silent leader after ${duration(cluster.silence_limit_ms)}`}
            . {cluster.alarms.length === 0 && "No alarms."}
          </p>
        </section>
        <section class="card">
          <h2>Leaders and drills</h2>
          <Loaded from={history}>{(data) => <Leaders history={data} cluster={cluster} />}</Loaded>
        </section>
      </div>
      {history.data && <Charts samples={history.data.samples} nowMs={cluster.wall_ms - (cluster.wall_ms % 1_000)} />}
      <Health />
      <Drills />
      <Store />
      <Backups />
    </>
  );
}

function survives({ failure_tolerance: left, spares, self_repair }: Schemas["Redundancy"]): string {
  const failures =
    left == null ? "No majority responds" : `Survives ${left} more ${left === 1 ? "failure" : "failures"}`;
  return `${failures}. Spares: ${spares}. Self-repair is ${self_repair ? "on" : "off"}.`;
}

export function NoForager(): JSX.Element | null {
  if (overview.value?.ready_foragers !== 0) return null;
  return (
    <p class="callout warn">
      No <a href={link(["foragers"])}>forager</a> is ready, so no node can start.
    </p>
  );
}

export function Alarms({ alarms }: { alarms: Schemas["Alarm"][] }): JSX.Element | null {
  if (alarms.length === 0) return null;
  return (
    <section aria-label="Alarms">
      {alarms
        .toSorted((a, b) => Number(b.critical) - Number(a.critical))
        .map(({ name, member, critical, message }) => (
          <p key={`${name}/${member ?? ""}`} class={`callout ${critical ? "bad" : "warn"}`}>
            <strong>
              {critical ? "Critical" : "Warning"} · {name}
              {member != null && ` (queen ${member})`}:
            </strong>{" "}
            <Message text={message} />
          </p>
        ))}
    </section>
  );
}

function Queen({ member, cluster }: { member: Schemas["MemberOverview"]; cluster: Overview }): JSX.Element {
  const { id, url, role, reachable, lag_entries, disk_free_bytes, version } = member;
  const repair = cluster.redundancy?.members.find((one) => one.id === id);
  const shown = repair?.replaces != null ? "repairing" : repair?.spare ? "spare" : role;
  const transfer = async (): Promise<string> => {
    const { leader } = await call(api.POST("/v1/cluster/transfer", { body: { to: id } }));
    return `Queen ${leader} leads.`;
  };
  return (
    <tr>
      <th scope="row">
        Queen {id}
        <small class="unbroken">{url.replace(/^https?:\/\//, "")}</small>
      </th>
      <td>
        <Badge state={reachable ? shown : "unreachable"} />
      </td>
      <td class="number">{lag_entries == null ? "–" : count(lag_entries)}</td>
      <td class="number">{disk_free_bytes == null ? "–" : bytes(disk_free_bytes)}</td>
      <td>{version ?? "–"}</td>
      <td class="number">
        {role === "follower" && reachable && cluster.leader != null && (
          <Action label="Make leader" needs="operate" question={`Transfer leadership to queen ${id}?`} run={transfer}>
            <p>A new epoch starts. Assignments pause briefly, and running attempts continue.</p>
          </Action>
        )}
      </td>
    </tr>
  );
}
