// The review after a restore: what foragers ran since the backup, and what is left to decide and resume.

import type { ComponentChildren, JSX } from "preact";
import { api, call } from "../api/client";
import { epoch } from "../api/connection";
import { useItems } from "../api/items";
import { usePoll } from "../api/poll";
import type { Schemas } from "../api/types";
import { Action, field } from "../components/action";
import { Empty, Loaded } from "../components/feedback";
import { Facts, Table } from "../components/layout";
import { Badge } from "../components/state";
import { count, duration, instanceName, plural, time } from "../format";
import { link } from "../router";

type Review = Schemas["RestoreReview"];

const MAX_ROWS = 200;
const POLL_MS = 5_000;

function review(foragers: boolean): Promise<Review> {
  return call(api.GET("/v1/cluster/restore", { params: { query: { foragers } } }));
}

/** Links to the review if the cluster was restored. A restore starts a new epoch, so one check per epoch is enough. */
export function RestoreNotice(): JSX.Element | null {
  const { data } = usePoll(`cluster/${epoch.value}`, () => call(api.GET("/v1/cluster")), Infinity);
  return data && "restore_base" in data && data.restore_base != null ? <Pending /> : null;
}

function Pending(): JSX.Element | null {
  const { data } = usePoll("restore", () => review(false), POLL_MS);
  if (!data) return null;
  const [paused, undecided] = [data.paused_graphs.filter((one) => one.paused_by_restore).length, data.undecided.length];
  return (
    <p class={paused + undecided > 0 ? "callout warn" : "muted"}>
      This cluster was restored.{" "}
      {paused + undecided > 0 &&
        `Left to do: resume ${plural(paused, "graph")}, decide ${plural(undecided, "instance")}. `}
      <a href={link(["cluster", "restore"])}>Review the restore</a>
    </p>
  );
}

export function Restore(): JSX.Element {
  const polled = usePoll("restore", () => review(true), POLL_MS);
  const itemOf = useItems(
    polled.data?.undecided.slice(0, MAX_ROWS).map(({ graph, node }) => ({ graph, id: node })) ?? [],
  );
  return (
    <>
      <h1>Restore review</h1>
      <Loaded from={polled}>
        {(data) => (
          <>
            <Summary review={data} />
            <List
              title="Instances to decide"
              headings={["Node", "Graph", "Reported", ">Fencing token"]}
              of={data.undecided}
            >
              {({ graph, node, reported, fence }) => (
                <>
                  <th scope="row">
                    <a href={link(["graphs", graph], { node })} title={node}>
                      {instanceName({ id: node, item: itemOf({ graph, id: node }) })}
                    </a>
                  </th>
                  <td>{graph}</td>
                  <td>
                    <Badge state={reported} />
                  </td>
                  <td class="number">{fence}</td>
                </>
              )}
            </List>
            <List
              title="Paused graphs"
              headings={["Graph", "Paused by", "Passed deadline", ">Actions"]}
              of={data.paused_graphs}
            >
              {(graph) => <PausedGraph graph={graph} />}
            </List>
            <List
              title="Attempts that the backup lacks"
              headings={["Node", "Graph", "Outcome", "Effects", "Forager", "Started", "Arguments", ">Fencing token"]}
              of={data.attempts}
            >
              {(attempt) => <Attempt attempt={attempt} />}
            </List>
            <List
              title="Foragers' records"
              headings={["Forager", "Record", "Irrevocable since", "Others since"]}
              of={data.foragers}
            >
              {(record) => <ForagerRecord record={record} />}
            </List>
          </>
        )}
      </Loaded>
    </>
  );
}

function Summary({ review: { backup_at, previous_lease, lease_wait_ms, foragers } }: { review: Review }): JSX.Element {
  const gaps = foragers.filter((one) => !one.covers_backup).length;
  return (
    <>
      {gaps > 0 && (
        <p class="callout warn">
          Irrevocable attempts may be missing: {plural(gaps, "forager")} reported no record that reaches back to the
          backup.
        </p>
      )}
      <section class="card">
        <Facts
          of={{
            Backup: backup_at == null ? "unknown" : time(backup_at),
            "Previous lease": previous_lease,
            "Guarded work waits": lease_wait_ms > 0 && `at most ${duration(lease_wait_ms)}, plus disconnect graces`,
            "Decisions in bulk": <code>antfarm cluster decide</code>,
          }}
        />
      </section>
    </>
  );
}

interface ListProps<T> {
  title: string;
  headings: string[];
  of: T[];
  /** Renders the cells of one row. */
  children: (item: T) => ComponentChildren;
}

function List<T>({ title, headings, of, children }: ListProps<T>): JSX.Element {
  return (
    <section class="card">
      <h2>{title}</h2>
      {of.length === 0 ? (
        <Empty>None.</Empty>
      ) : (
        <Table label={title} headings={headings}>
          {of.slice(0, MAX_ROWS).map((item) => (
            <tr key={JSON.stringify(item)}>{children(item)}</tr>
          ))}
        </Table>
      )}
      {of.length > MAX_ROWS && (
        <p class="muted">
          The first {MAX_ROWS} of {count(of.length)}. <code>antfarm cluster review --json</code> lists more.
        </p>
      )}
    </section>
  );
}

function PausedGraph({
  graph: { id, paused_by_restore, passed_deadline },
}: {
  graph: Schemas["RestoredGraph"];
}): JSX.Element {
  const resume = async (form: FormData): Promise<string> => {
    const deadlines = (["waive", "expire"] as const).find((one) => one === field(form, "deadlines"));
    await call(api.POST("/v1/graphs/{id}/resume", { params: { path: { id }, query: { deadlines } } }));
    return `Resumed ${id}.`;
  };
  return (
    <>
      <th scope="row">
        <a href={link(["graphs", id])}>{id}</a>
      </th>
      <td>{paused_by_restore ? "the restore" : "an operator"}</td>
      <td>{passed_deadline == null ? "–" : time(passed_deadline)}</td>
      <td class="number">
        <Action label="Resume" needs="submit" question={`Resume ${id}?`} run={resume}>
          <p>Unfinished nodes that are not irrevocable run again, even if the old cluster ran them.</p>
          {passed_deadline != null && (
            <>
              <label class="choice">
                <input type="radio" name="deadlines" value="waive" required /> Waive the deadlines that have passed
              </label>
              <label class="choice">
                <input type="radio" name="deadlines" value="expire" /> Expire the overdue nodes, and run the failure
                handlers
              </label>
            </>
          )}
        </Action>
      </td>
    </>
  );
}

function Attempt({ attempt }: { attempt: Schemas["LostAttempt"] }): JSX.Element {
  const { graph, node, graph_known, outcome, effects, forager, started_at, args, fence } = attempt;
  return (
    <>
      <th scope="row">{node}</th>
      <td>{graph_known ? <a href={link(["graphs", graph])}>{graph}</a> : `${graph} (lost)`}</td>
      <td>
        <Badge state={outcome} />
      </td>
      <td>{effects ?? "–"}</td>
      <td>{forager}</td>
      <td>{started_at == null ? "–" : time(started_at)}</td>
      <td>{args == null ? "–" : <code>{args}</code>}</td>
      <td class="number">{fence}</td>
    </>
  );
}

function ForagerRecord({ record: one }: { record: Schemas["ForagerRecord"] }): JSX.Element {
  const reach = one.covers_backup ? "reaches the backup" : "may start after the backup";
  const state = { reported: reach, only_running: "only running attempts", not_reported: "has not reported" }[
    one.record
  ];
  return (
    <>
      <th scope="row">{one.name}</th>
      <td>
        <Badge state={state} as={one.covers_backup ? "good" : "warn"} />
      </td>
      <td>{one.irrevocable_since == null ? "–" : time(one.irrevocable_since)}</td>
      <td>{one.others_since == null ? "–" : time(one.others_since)}</td>
    </>
  );
}
