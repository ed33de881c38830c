// Routes live in the URL's fragment, such as `#/graphs/etl?node=load`, so every view has a link.

import { signal } from "@preact/signals";

export type Query = Record<string, string | undefined>;

export interface Route {
  path: string[];
  query: Query;
}

export const route = signal(parse());

addEventListener("hashchange", () => (route.value = parse()));

function parse(): Route {
  const [path = "", ...query] = location.hash.slice(1).split("?");
  return {
    path: path.split("/").filter(Boolean).map(decode),
    query: Object.fromEntries(new URLSearchParams(query.join("?"))),
  };
}

function decode(segment: string): string {
  try {
    return decodeURIComponent(segment);
  } catch {
    return segment;
  }
}

export function link(path: string[], query: Query = {}): string {
  const search = new URLSearchParams(Object.entries(query).flatMap(([key, value]) => (value ? [[key, value]] : [])));
  return `#/${path.map(encodeURIComponent).join("/")}${search.size ? `?${search.toString()}` : ""}`;
}

/** The current route with some parameters changed. */
export function linkWith(changes: Query): string {
  return link(route.value.path, { ...route.value.query, ...changes });
}

export function nodeLink(node: string): string {
  return linkWith({ node, group: undefined });
}

/** Another view of the open graph, without the filters of this one. */
export function viewLink(view: string): string {
  const { node, group, parent } = route.value.query;
  return link(route.value.path, { node, group, parent, view });
}
