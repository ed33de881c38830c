// Chooses the queen that the page talks to, and tracks whether its data is current.

import { batch, computed, signal } from "@preact/signals";
import type { Overview, Problem, TokenRole } from "./types";

const POLL_MS = 750;
/** The interval while no queen with a leader responds. */
const SEARCH_MS = 200;
/** A queen may take this long, plus three times its last response time, before the page leaves it. */
const PATIENCE_MS = 500;
const TIMEOUT_MS = 5_000;
/** The time limit of requests other than the poll. */
const REQUEST_TIMEOUT_MS = 30_000;
/** Shorter interruptions are failovers, and do not mark the data as stale. */
const STALE_AFTER_MS = 2_000;
const MAX_LAG_ENTRIES = 100;
const TOKEN_KEY = "antfarm-token";
const ROLES: TokenRole[] = ["read", "submit", "operate"];

/** The base URL that served the page. Behind a proxy, it may have a path. */
export const home = location.origin + location.pathname.replace(/\/+$/, "");
/** The base URL of the queen in use. */
export const server = signal(home);
export const overview = signal<Overview | undefined>(undefined);
export const token = signal(sessionStorage.getItem(TOKEN_KEY) ?? "");
/** Why a login is needed: the empty string if no token was sent. */
export const denial = signal<string | undefined>(undefined);
export const status = signal<"live" | "no-quorum" | "offline">("live");
/** When a queen with a leader last responded, by the browser's clock. */
export const liveAt = signal<number | undefined>(undefined);
export const epoch = computed(() => overview.value?.epoch);

const role = computed(() => overview.value?.role);
/** When each request that is still open was sent. */
const pending = new Map<string, number>();
let current = { healthy: true, responseMs: 0, left: new AbortController() };
let troubleSince: number | undefined;
let respondedAt = -Infinity;
/** Whether `home` is a member's own address. If not, the page uses no other, and any queen may get each request. */
let isDirect = false;

/** Whether the token allows what needs this role. */
export function may(needed: TokenRole): boolean {
  return role.value !== undefined && ROLES.indexOf(role.value) >= ROLES.indexOf(needed);
}

/** Whether the next request goes to a queen that has applied nearly everything that is committed. */
export function isCaughtUp(): boolean {
  const own = overview.peek()?.members.find(({ id }) => id === overview.peek()?.member);
  return isDirect && (own?.lag_entries ?? Infinity) <= MAX_LAG_ENTRIES;
}

export function authorization(): Record<string, string> {
  return token.value ? { authorization: `Bearer ${token.value}` } : {};
}

/** Aborts a request when the page moves to another queen, or when it takes too long. */
export function deadline(): AbortSignal {
  return AbortSignal.any([current.left.signal, AbortSignal.timeout(REQUEST_TIMEOUT_MS)]);
}

/** Logs in, or out with the empty string. */
export function setToken(secret: string): void {
  if (secret) sessionStorage.setItem(TOKEN_KEY, secret);
  else sessionStorage.removeItem(TOKEN_KEY);
  batch(() => {
    token.value = secret;
    denial.value = secret ? undefined : "";
  });
}

/** Polls until the page closes. A hidden page sends nothing. */
export function connect(): void {
  const paused = document.hidden || denial.value !== undefined;
  if (paused) troubleSince = undefined;
  else poll();
  setTimeout(connect, paused || (troubleSince !== undefined && status.value === "live") ? SEARCH_MS : POLL_MS);
}

function poll(): void {
  const now = performance.now();
  if (now - (pending.get(server.value) ?? now) > PATIENCE_MS + 3 * current.responseMs) markUnhealthy();
  if (troubleSince !== undefined && now - troubleSince > STALE_AFTER_MS) {
    status.value = now - respondedAt < TIMEOUT_MS / 2 ? "no-quorum" : "offline";
  }
  if (current.healthy) void ask(server.value);
  else askAll();
}

function askAll(): void {
  const members = isDirect ? (overview.value?.members.map((member) => member.url) ?? []) : [];
  for (const url of new Set([server.value, home, ...members])) void ask(url);
}

function markUnhealthy(): void {
  troubleSince ??= performance.now();
  if (!current.healthy) return;
  current.healthy = false;
  askAll();
}

async function ask(url: string): Promise<void> {
  if (pending.has(url)) return;
  const [began, secret] = [performance.now(), token.value];
  pending.set(url, began);
  try {
    const options = { headers: authorization(), signal: AbortSignal.timeout(TIMEOUT_MS) };
    const response = await fetch(`${url}/v1/cluster/overview`, options);
    const body: unknown = await response.json();
    if (secret !== token.value) return;
    if (response.ok) accept(url, body as Overview, performance.now() - began);
    else if (response.status === 401) deny(secret ? (body as Problem).detail : "");
    else throw new Error((body as Problem).detail);
  } catch {
    if (url === server.value) markUnhealthy();
  } finally {
    pending.delete(url);
  }
}

function deny(detail: string): void {
  batch(() => {
    setToken("");
    overview.value = undefined;
    // The rest of the message is advice for the command line.
    denial.value = detail.split(": ")[0];
  });
}

function accept(url: string, answer: Overview, responseMs: number): void {
  const hasLeader = answer.leader != null;
  const wasSilent = performance.now() - respondedAt > STALE_AFTER_MS;
  isDirect ||= answer.members.some((member) => canonical(member.url) === canonical(home));
  if (url !== server.value) {
    // A queen without a leader is better only than one that does not respond.
    if (current.healthy || !(hasLeader || wasSilent)) return;
    current.left.abort();
    current = { healthy: false, responseMs, left: new AbortController() };
  }
  respondedAt = performance.now();
  batch(() => {
    server.value = url;
    // A load balancer may alternate between an isolated queen and the others.
    if (isDirect || hasLeader || status.value !== "live" || !overview.value) overview.value = answer;
    if (!hasLeader) return;
    status.value = "live";
    liveAt.value = Date.now();
  });
  current.responseMs = responseMs;
  if (hasLeader) [current.healthy, troubleSince] = [true, undefined];
  else markUnhealthy();
}

/** Removes the differences between two URLs of the same queen that its check of `Origin` also ignores. */
function canonical(url: string): string {
  const address = url.toLowerCase().replace(/:(80|443)$/, "");
  return address.replace(/\/\/(127\.[\d.]+|\[::1\])(?=:|$)/, "//localhost");
}
