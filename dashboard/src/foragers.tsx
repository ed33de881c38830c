// The list of foragers, and one forager with its open attempts.

import type { JSX } from "preact";
import { api, call } from "./api/client";
import { overview } from "./api/connection";
import { useItems } from "./api/items";
import { usePoll } from "./api/poll";
import type { Schemas } from "./api/types";
import { Action } from "./components/action";
import { Empty, Loaded } from "./components/feedback";
import { Facts, Pager, StateFilter, Table, Tags } from "./components/layout";
import { Badge, Meter } from "./components/state";
import { count, duration, instanceName, plural, words } from "./format";
import { Allocation, ENFORCEMENT, ToolUsage } from "./resources";
import { link, route } from "./router";

type Held = Pick<Schemas["HeldView"], "graph" | "node" | "index">;
type Details = Schemas["Forager"];

const STATES: Schemas["ForagerState"][] = ["ready", "draining", "suspect", "lost", "quarantined", "stopped", "revoked"];
const MAX_LISTED_TOOLS = 5;

export function Foragers(): JSX.Element {
  const { after, state } = route.value.query;
  const page = usePoll(
    [after, state].join(),
    () => call(api.GET("/v1/foragers", { params: { query: { after, state } } })),
    1_000,
  );
  return (
    <>
      <div class="title">
        <h1>Foragers</h1>
        <StateFilter states={STATES} />
      </div>
      <section class="card">
        <Loaded from={page}>
          {({ foragers, next }) => (
            <>
              {foragers.length > 0 ? (
                <Table
                  label="Foragers"
                  headings={[
                    "Forager",
                    "State",
                    "Slots in use",
                    "Allocated",
                    "Lease",
                    "Version",
                    "Tools",
                    "Labels",
                    ">Actions",
                  ]}
                >
                  {foragers
                    .toSorted((a, b) => a.name.localeCompare(b.name, "en", { numeric: true }))
                    .map((forager) => (
                      <Row key={forager.name} forager={forager} />
                    ))}
                </Table>
              ) : state ? (
                <Empty>No forager is {state}.</Empty>
              ) : (
                <Empty>
                  No forager has registered, so nothing can run. Start one with <code>antfarm forager run</code>.
                </Empty>
              )}
              <Pager next={next} />
            </>
          )}
        </Loaded>
      </section>
      <ToolUsage />
    </>
  );
}

function Row({ forager }: { forager: Details }): JSX.Element {
  const { name, tools } = forager;
  return (
    <tr>
      <th scope="row">
        <a href={link(["foragers", name])}>{name}</a>
      </th>
      <td>
        <State forager={forager} />
      </td>
      <td>
        <Load forager={forager} />
      </td>
      <td>{forager.resources ? <Allocation of={forager.resources} /> : "–"}</td>
      <td>
        <Lease forager={forager} />
      </td>
      <td>{forager.version ?? "–"}</td>
      <td>
        {/* Built-in tools come first, and say least about a forager. */}
        <Tags of={tools.toReversed().slice(0, MAX_LISTED_TOOLS)} />{" "}
        {tools.length > MAX_LISTED_TOOLS && (
          <a href={link(["foragers", name])}>{tools.length - MAX_LISTED_TOOLS}&nbsp;more</a>
        )}
      </td>
      <td>
        <Tags of={labels(forager)} />
      </td>
      <td class="number">
        <Drain forager={forager} />
      </td>
    </tr>
  );
}

export function Forager({ name }: { name: string }): JSX.Element {
  const polled = usePoll(name, () => call(api.GET("/v1/foragers/{name}", { params: { path: { name } } })), 1_000);
  return (
    <>
      <div class="title">
        <h1>Forager {name}</h1>
        {polled.data && <Drain forager={polled.data} />}
      </div>
      <Loaded from={polled}>
        {(forager) => (
          <>
            <section class="card">
              <Facts
                of={{
                  State: <State forager={forager} />,
                  "Slots in use": <Load forager={forager} />,
                  Allocated: forager.resources && <Allocation of={forager.resources} />,
                  Enforcement:
                    forager.resources && (ENFORCEMENT[forager.resources.enforcement] ?? forager.resources.enforcement),
                  Workers:
                    forager.workers &&
                    `${count(forager.workers.busy)} busy, ${count(forager.workers.idle)} idle, ${count(forager.workers.starting)} starting`,
                  "Worker starts":
                    forager.workers && `${count(forager.workers.started)} (${count(forager.workers.crashed)} crashed)`,
                  Lease: <Lease forager={forager} />,
                  Version: forager.version,
                  Prefetch: count(forager.prefetch ?? 0),
                  Incarnation: String(forager.incarnation),
                  Labels: labels(forager).length > 0 && <Tags of={labels(forager)} />,
                  Secrets: forager.secrets && <Tags of={forager.secrets} />,
                  Tools: <Tags of={forager.tools} />,
                }}
              />
            </section>
            <section class="card">
              <h2>Open attempts</h2>
              <Attempts attempts={forager.attempts ?? []} />
            </section>
          </>
        )}
      </Loaded>
    </>
  );
}

function Attempts({ attempts }: { attempts: Schemas["HeldView"][] }): JSX.Element {
  // The index 0 also stands for a node that is no array, so both of its possible ids are looked up.
  const ids = ({ node, index }: Held): string[] => [`${node}[${index}]`, ...(index ? [] : [node])];
  const itemOf = useItems(attempts.flatMap((one) => ids(one).map((id) => ({ graph: one.graph, id }))));
  const instanceLink = (attempt: Held): JSX.Element => {
    const { graph, node, index } = attempt;
    const id = ids(attempt).find((id) => itemOf({ graph, id }) !== undefined) ?? (index ? `${node}[${index}]` : node);
    return (
      <a href={link(["graphs", graph], { node: id })} title={id}>
        {instanceName({ id, item: itemOf({ graph, id }) })}
      </a>
    );
  };
  if (attempts.length === 0) return <Empty>This forager has no open attempts.</Empty>;
  return (
    <Table label="Open attempts" headings={["Node", "Graph", "State", ">Index", ">Fencing token"]}>
      {attempts.map(({ graph, node, index, fence, started, cancelled }) => (
        <tr key={[graph, node, index, fence].join()}>
          <th scope="row">{instanceLink({ graph, node, index })}</th>
          <td>{graph}</td>
          <td>
            <Badge state={cancelled ? "stopping" : started ? "running" : "assigned"} />
          </td>
          <td class="number">{index}</td>
          <td class="number">{fence}</td>
        </tr>
      ))}
    </Table>
  );
}

function labels(forager: Details): string[] {
  return Object.entries(forager.labels ?? {}).map(([name, value]) => `${name}=${value}`);
}

function State({ forager }: { forager: Details }): JSX.Element {
  const { state, quarantine, tool_quarantines = [], command_quarantines = [] } = forager;
  return (
    <>
      <Badge state={state} as={state === "ready" ? "good" : undefined} />
      {forager.disk_full && <small>its disk is full</small>}
      {quarantine && (
        <small>
          for {duration(quarantine.left_ms)}
          {quarantine.reason && `, after rejecting work: ${words(quarantine.reason)}`}
        </small>
      )}
      {tool_quarantines.map(({ tool, left_ms, failures }) => (
        <small key={tool}>
          {tool} is quarantined for {duration(left_ms)} after {plural(failures, "failure")}
        </small>
      ))}
      {command_quarantines.map(({ node, left_ms }, at) => (
        <small key={at}>
          the command of {node ?? "a removed node"} is quarantined for {duration(left_ms)}
        </small>
      ))}
    </>
  );
}

function Load({ forager: { open_attempts, slots, class_slots } }: { forager: Details }): JSX.Element {
  const open = open_attempts.cpu + open_attempts.io + open_attempts.model;
  const byClass = (["cpu", "io", "model"] as const).flatMap((name) => {
    const limit = class_slots[name];
    return limit == null
      ? open_attempts[name]
        ? [`${name} ${open_attempts[name]}`]
        : []
      : [`${name} ${open_attempts[name]} of ${limit}`];
  });
  return (
    <>
      <Meter value={open} max={slots} label={`${count(Math.min(open, slots))} of ${count(slots)}`} />
      <small>{[...byClass, ...(open > slots ? [`${open - slots} prefetched`] : [])].join(", ")}</small>
    </>
  );
}

/** Each heartbeat renews the lease, so the last one bounds what is left of it. */
function Lease({ forager: { heard_ms_ago, state } }: { forager: Details }): JSX.Element {
  if (["lost", "stopped"].includes(state)) return <>none</>;
  if (heard_ms_ago == null) return <>unknown</>;
  const leftMs = (overview.value?.lease_ttl_ms ?? 0) - heard_ms_ago;
  return (
    <>
      {leftMs > 0 ? `valid, up to ${duration(leftMs)}` : "expired"}
      <small>last message {duration(heard_ms_ago)} ago</small>
    </>
  );
}

function Drain({ forager }: { forager: Details }): JSX.Element | null {
  const { name, state, draining, quarantine, tool_quarantines, command_quarantines } = forager;
  if (["lost", "stopped", "revoked"].includes(state)) return null;
  const params = { path: { name } };
  const undrain = (): Promise<string> =>
    call(api.POST("/v1/foragers/{name}/undrain", { params })).then(() => `${name} takes work again.`);
  const drain = (): Promise<string> =>
    call(api.POST("/v1/foragers/{name}/drain", { params })).then(() => `${name} is draining.`);
  return (
    <span class="actions">
      {(draining || quarantine || tool_quarantines?.length || command_quarantines?.length) && (
        <Action label={draining ? "Undrain" : "End quarantine"} needs="operate" run={undrain} />
      )}
      {!draining && (
        <Action label="Drain" needs="operate" question={`Drain ${name}?`} run={drain}>
          <p>It finishes its open attempts and gets no new ones until you undrain it.</p>
        </Action>
      )}
    </span>
  );
}
