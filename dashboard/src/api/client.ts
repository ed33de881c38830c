// A typed client for the HTTP API. Requests follow the page to another queen.

import createClient from "openapi-fetch";
import { authorization, deadline, isCaughtUp, server, status } from "./connection";
import type { paths } from "./schema";
import type { Problem } from "./types";
import { write } from "./write";

/** For this long after a write, reads go to the leader, so that they show it. */
const READ_OWN_WRITES_MS = 2_000;
/** Routes with data that only the leader has. */
const LEADER_ONLY = /^\/v1\/(foragers|store|cluster\/restore)|\/(explain|log|log\/chunk)$/;

let wroteAt = -Infinity;

export class ApiError extends Error {
  constructor(readonly problem: Problem) {
    super(problem.detail);
  }

  is(kind: string): boolean {
    return this.problem.type === `urn:antfarm:problem:${kind}`;
  }
}

export const api = createClient<paths>({ baseUrl: location.origin, fetch: send });

/** The body of a successful response. Throws an `ApiError` for a problem document. */
export async function call<T>(
  request: Promise<{ data?: T; error?: Problem | string; response: Response }>,
): Promise<T> {
  const { data, error, response } = await request;
  if (response.ok) return data as T;
  throw typeof error === "object" ? new ApiError(error) : new Error(`The server returned HTTP ${response.status}.`);
}

async function send(request: Request): Promise<Response> {
  if (request.method !== "GET") return write(request).finally(() => (wroteAt = performance.now()));
  const url = new URL(request.url);
  const headers = { ...Object.fromEntries(request.headers), ...authorization() };
  // Reading the queen's own state costs the leader nothing.
  const isLocal = isCaughtUp() && !LEADER_ONLY.test(url.pathname) && performance.now() - wroteAt > READ_OWN_WRITES_MS;
  if (isLocal || status.value !== "live") url.searchParams.set("consistency", "stale");
  return fetch(server.value + url.pathname + url.search, { headers, signal: deadline() }).catch(() => {
    throw new Error("The queen did not respond. Trying again.");
  });
}
