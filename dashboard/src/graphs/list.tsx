// The list of current or archived graphs, newest first.

import { computed } from "@preact/signals";
import type { JSX } from "preact";
import { api, call } from "../api/client";
import { may, overview } from "../api/connection";
import { usePoll } from "../api/poll";
import type { Schemas } from "../api/types";
import { Empty, Loaded } from "../components/feedback";
import { Pager, StateFilter, Table } from "../components/layout";
import { Search } from "../components/search";
import { Badge, ProgressBar } from "../components/state";
import { count, duration, time } from "../format";
import { link, route } from "../router";
import { barCounts, doneAndFailed } from "./counts";

const FINAL_STATES: Schemas["GraphState"][] = ["succeeded", "failed", "cancelled", "expired"];
const STATES: Schemas["GraphState"][] = ["running", "paused", ...FINAL_STATES];
const PAGE_SIZE = 50;
/** A queen searches 10,000 graphs per request. After this many requests, the user continues with the next page. */
const MAX_REQUESTS = 10;
/** Each poll of the archive makes requests to the object store. */
export const ARCHIVE_MS = 10_000;

const second = computed(() => Math.floor((overview.value?.wall_ms ?? Date.now()) / 1_000));

/** The time from a graph's submission to its end, or to now. */
export function Elapsed({ graph: { submitted_at, finished_at } }: { graph: Schemas["Graph"] }): JSX.Element {
  const start = Date.parse(submitted_at);
  return (
    <>{duration(finished_at ? Date.parse(finished_at) - start : (second.value - Math.floor(start / 1_000)) * 1_000)}</>
  );
}

export function Graphs({ archived = false }: { archived?: boolean }): JSX.Element {
  const { search, state, after } = route.value.query;
  const load = async (): Promise<Schemas["GraphPage"]> => {
    const page: Schemas["GraphPage"] = { graphs: [], next: after };
    for (let requests = 0; requests < MAX_REQUESTS; requests++) {
      const limit = PAGE_SIZE - page.graphs.length;
      const query = {
        search,
        state: STATES.find((one) => one === state),
        after: page.next ?? undefined,
        limit,
      };
      const { graphs, next } = await call(
        archived
          ? api.GET("/v1/archive/graphs", { params: { query } })
          : api.GET("/v1/graphs", { params: { query: { ...query, order: "newest" } } }),
      );
      page.graphs.push(...graphs);
      page.next = next;
      if (next == null || graphs.length === limit) break;
    }
    return page;
  };
  const page = usePoll("graphs", load, archived ? ARCHIVE_MS : 1_000, JSON.stringify([search, state, after]));
  return (
    <>
      <div class="title">
        <h1>{archived ? "Archived graphs" : "Graphs"}</h1>
        <Search label="Search by id" />
        <StateFilter states={archived ? FINAL_STATES : STATES} />
        {!archived && may("submit") && (
          <a class="button primary" href={link(["submit"])}>
            Submit a graph
          </a>
        )}
      </div>
      <section class="card">
        <Loaded from={page}>
          {({ graphs, next }) => (
            <>
              {graphs.length > 0 ? (
                <GraphTable graphs={graphs} archived={archived} />
              ) : archived || search || state || after ? (
                <Empty>
                  No graph {next == null ? "matches" : "on this page matches"}. Finished graphs are removed after the
                  retention period, or move to the <a href={link(["archive"], { search })}>archive</a> if the cluster
                  has a store.
                </Empty>
              ) : (
                <NoGraphs />
              )}
              <Pager next={next} />
            </>
          )}
        </Loaded>
      </section>
    </>
  );
}

export function NoGraphs(): JSX.Element {
  return (
    <Empty>
      There are no graphs yet. Submit one with <code>antfarm submit FILE</code>.
    </Empty>
  );
}

export function GraphTable({
  graphs,
  archived = false,
}: {
  graphs: Schemas["Graph"][];
  archived?: boolean;
}): JSX.Element {
  return (
    <Table
      label="Graphs"
      headings={["Graph", "State", "Progress", ">Done", ">Running", ">Failed", ">Submitted", ">Duration"]}
      stacks
    >
      {graphs.map((graph) => (
        <Row key={graph.number} graph={graph} archived={archived} />
      ))}
    </Table>
  );
}

function Row({ graph, archived }: { graph: Schemas["Graph"]; archived: boolean }): JSX.Element {
  const { id, state } = graph;
  const nodes = barCounts(graph);
  const { done, failed } = doneAndFailed(graph);
  return (
    <tr>
      <th scope="row">
        <a href={link(["graphs", archived ? `${id}@${graph.number}` : id])}>{id}</a>
      </th>
      <td>
        <Badge state={state} /> {nodes.needs_decision > 0 && <Badge state="needs_decision" />}{" "}
        {nodes.needs_approval > 0 && <Badge state="needs_approval" />}
      </td>
      <td class="wide">
        <ProgressBar counts={nodes} />
      </td>
      <td class="number">
        {count(done)} of {count(nodes.total)}
      </td>
      <td class="number">{count(nodes.running)}</td>
      <td class="number">{count(failed)}</td>
      <td class="number">{time(graph.submitted_at)}</td>
      <td class="number">
        <Elapsed graph={graph} />
      </td>
    </tr>
  );
}
