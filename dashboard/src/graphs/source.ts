// Finds the document that a graph came from, and its parameters.

import { api, ApiError, call } from "../api/client";
import type { Schemas } from "../api/types";
import { parseExact } from "../components/json";
import type { Param } from "../components/params";

export interface Source {
  /** The text of the current revision, if the cluster has kept it. */
  document?: string;
  /** The schedule that the graph is a run of, as it is now. */
  schedule?: Schemas["Schedule"];
}

export async function loadSource(graph: Schemas["Graph"]): Promise<Source> {
  const [kept, schedule] = await Promise.all([
    // Older queens do not have this route.
    call(api.GET("/v1/graphs/{id}/document", { params: { path: { id: graph.id } } })).catch(unlessMissing),
    graph.schedule ? loadSchedule(graph.schedule.id).catch(unlessMissing) : undefined,
  ]);
  if (kept && kept.revision !== (graph.revisions?.at(-1)?.number ?? 1)) throw new Error("The graph has been revised.");
  return { document: kept?.document ?? undefined, schedule };
}

export async function loadSchedule(id: string): Promise<Schemas["Schedule"]> {
  const text = await call(api.GET("/v1/schedules/{id}", { params: { path: { id } }, parseAs: "text" }));
  const { graph } = parseExact(text) as Schemas["Schedule"];
  return { ...(JSON.parse(text) as Schemas["Schedule"]), graph };
}

/** Whether the client filled in the parameters before it sent this document, so that no other values can be given. */
export function isFilledIn(document: string): boolean {
  return document.startsWith('{"x-antfarm-params":') && !Object.hasOwn(JSON.parse(document) as object, "params");
}

/** JSON that a program has sent as one line gets indented. */
export function readable(document: string): string {
  try {
    return document.trim().includes("\n") ? document : JSON.stringify(parseExact(document), null, 2);
  } catch {
    return document;
  }
}

export function graphParams({ params = {} }: Schemas["Graph"]): Param[] {
  return Object.entries(params).map(([name, value]) => ({ name, value: typeof value === "string" ? value : null }));
}

/** The parameters that a trigger can set. The values of `run`, if any, replace the schedule's. */
export function scheduleParams({ graph, params = {} }: Schemas["Schedule"], run?: Schemas["Graph"]): Param[] {
  const ofRun = run ? graphParams(run).filter(({ value }) => value !== null) : [];
  const values = new Map([...Object.entries(params), ...ofRun.map(({ name, value }) => [name, value] as const)]);
  return Object.keys(graph?.params ?? {})
    .filter((name) => !/^scheduled_(time|date|local_time)$/.test(name))
    .map((name) => ({ name, value: values.get(name) ?? null }));
}

function unlessMissing(error: unknown): undefined {
  if (!(error instanceof ApiError && error.is("not-found"))) throw error;
}
