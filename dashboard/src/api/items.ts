// Finds the `for_each` items of instances that a response names only by id.
//
// It reads pages of an array's instances. A single node would come with its arguments, which can have megabytes.

import { useRef } from "preact/hooks";
import { instanceName } from "../format";
import { api, ApiError, call } from "./client";
import { usePoll } from "./poll";
import type { Schemas } from "./types";

const PAGE_SIZE = 100;
/** What one list reads at most, so that each row of the pending list can have its own page. */
const MAX_PAGES = 50;
/** A page is read again after this time, because another graph can take over the id. */
const MAX_AGE_MS = 30_000;

interface Instance {
  graph: string;
  id: string;
  /** The graph's run, if known. A retry can change the items. */
  run?: number;
}

/** The instance of an array that has the item, and the page that lists it. */
interface Place {
  key: string;
  graph: string;
  array: string;
  index: number;
}

interface Page {
  readAt: number;
  items: Map<string, string>;
}

/**
 * Returns a function that gives the item of one of these instances, for `instanceName`. It gives nothing while the item
 * loads, if there is none, or beyond `MAX_PAGES`, so the instances that matter most should come first.
 */
export function useItems(instances: Instance[]): (instance: Instance) => string | undefined {
  const wanted = new Map<string, Place>();
  for (const instance of instances) {
    const place = placeOf(instance);
    if (place) wanted.set(place.key, place);
    if (wanted.size === MAX_PAGES) break;
  }
  const { current: pages } = useRef(new Map<string, Page>());
  const turn = useRef(0);
  // One request at a time leaves the browser's other connections to the polls.
  const load = async (): Promise<void> => {
    const own = ++turn.current;
    for (const key of pages.keys()) if (!wanted.has(key)) pages.delete(key);
    for (const [key, place] of wanted) {
      if (own !== turn.current || document.hidden) return;
      if (Date.now() - (pages.get(key)?.readAt ?? 0) >= MAX_AGE_MS) pages.set(key, await readPage(place));
    }
  };
  usePoll("items", load, MAX_AGE_MS, [...wanted.keys()].join());
  return (instance) => {
    const place = placeOf(instance);
    return place && pages.get(place.key)?.items.get(`${place.array}[${place.index}]`);
  };
}

/** Like `useItems` for ids of one graph, but the function gives the name to show. */
export function useNames({ id: graph, run }: Schemas["Graph"], ids: string[]): (id: string) => string {
  const itemOf = useItems(ids.map((id) => ({ graph, run, id })));
  return (id) => instanceName({ id, item: itemOf({ graph, run, id }) });
}

/** The last index in an id decides: `each.3.load` has the item of `each[3]`. */
function placeOf({ graph, id, run }: Instance): Place | undefined {
  const [, array, digits] = /^(.+)\[(\d+)]$/.exec(id) ?? /^(.+)\.(\d+)\./.exec(id) ?? [];
  if (array === undefined) return undefined;
  const index = Number(digits);
  return { key: [graph, run, array, Math.floor(index / PAGE_SIZE)].join(" "), graph, array, index };
}

async function readPage({ graph, array, index }: Place): Promise<Page> {
  const first = index - (index % PAGE_SIZE);
  const query = { parent: array, after: first > 0 ? `${array}[${first - 1}]` : undefined, limit: PAGE_SIZE };
  const items = new Map<string, string>();
  try {
    const { nodes } = await call(api.GET("/v1/graphs/{id}/nodes", { params: { path: { id: graph }, query } }));
    for (const { id, item } of nodes) if (item != null) items.set(id, item);
  } catch (error) {
    // The graph may be gone, an id such as `v.1.load` may have no array, and older queens refuse `parent`.
    if (!(error instanceof ApiError && (error.is("not-found") || error.is("bad-request")))) throw error;
  }
  return { readAt: Date.now(), items };
}
