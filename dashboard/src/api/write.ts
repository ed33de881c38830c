// Sends a write so that it takes effect at most once.
//
// From feature level 3, all copies of a write carry one Idempotency-Key. Below it, a write that may have arrived is not sent again.

import { authorization, deadline, server } from "./connection";
import type { Problem } from "./types";

/** How long a write is retried while the cluster has no leader. */
const RETRY_MS = 8_000;
const RETRY_AFTER_MS = 250;
/** Problems that guarantee that this copy was not applied, and that a failover resolves. */
const NOT_APPLIED = ["no-leader", "not-ready", "no-quorum"];
/** The detail of a `no-quorum` problem contains this if the queen had already forwarded the write. */
const FORWARDED = "may or may not take effect";
/** Refusals of one copy, which the cluster does not remember with the key. So are all with a status from 500. */
const INCONCLUSIVE = [
  "unauthorized",
  "forbidden",
  "overloaded",
  "change-under-way",
  "not-caught-up",
  "attempts-stopping",
];

const NOT_SENT = "No leader responded, so the request was not sent.";
const UNKNOWN = "The outcome is unknown: the request may or may not take effect. Check before you repeat it.";

/** Returns a success or a definite refusal. Throws if the outcome is unknown, or if the request was not sent. */
export async function write(request: Request): Promise<Response> {
  const [url, body, giveUpAt] = [new URL(request.url), await request.arrayBuffer(), performance.now() + RETRY_MS];
  const key = await newKey(giveUpAt);
  const headers = {
    ...Object.fromEntries(request.headers),
    ...authorization(),
    ...(key && { "idempotency-key": key }),
  };
  let mayHaveArrived = false;
  for (;;) {
    const options = { method: request.method, headers, body, signal: deadline() };
    const response = await fetch(server.value + url.pathname + url.search, options)
      .then(complete)
      .catch(() => undefined);
    if (response?.ok) return response;
    const { kind, detail } = await problem(response);
    const isForwarded = kind === "no-quorum" && detail.includes(FORWARDED);
    if (!response || (response.status >= 500 && !kind) || kind === "outcome-unknown" || isForwarded) {
      if (!key) throw new Error(UNKNOWN);
      mayHaveArrived = true;
    } else if (!NOT_APPLIED.includes(kind)) {
      const isConclusive = kind !== "" && response.status < 500 && !INCONCLUSIVE.includes(kind);
      if (kind === "request-expired" || (mayHaveArrived && !isConclusive)) throw new Error(UNKNOWN);
      return response;
    }
    if (performance.now() > giveUpAt) {
      if (mayHaveArrived || !response) throw new Error(UNKNOWN);
      return response;
    }
    await pause();
  }
}

/** A key at the cluster's current position. There is none below feature level 3. */
async function newKey(giveUpAt: number): Promise<string | undefined> {
  while (performance.now() < giveUpAt) {
    const options = { headers: authorization(), signal: deadline() };
    const response = await fetch(`${server.value}/v1/cluster/position`, options)
      .then(complete)
      .catch(() => undefined);
    if (!response || response.status >= 500 || response.status === 429) {
      await pause();
      continue;
    }
    // Older queens do not have the route. After any other refusal, the write gets its own.
    const position = response.ok ? ((await response.json()) as { position: string | null }).position : null;
    const random = Array.from(crypto.getRandomValues(new Uint8Array(16)), (byte) => byte.toString(16).padStart(2, "0"));
    return position === null ? undefined : `antfarm.${position}.${random.join("")}`;
  }
  throw new Error(NOT_SENT);
}

/** Waits for the whole body, so that a connection that breaks halfway counts as no response. */
async function complete(response: Response): Promise<Response> {
  await response.clone().arrayBuffer();
  return response;
}

/** The kind is empty unless a queen sent the response: a proxy's error leaves open what became of the request. */
async function problem(response: Response | undefined): Promise<{ kind: string; detail: string }> {
  const document = (await response
    ?.clone()
    .json()
    .catch(() => undefined)) as Partial<Problem> | null | undefined;
  return { kind: /^urn:antfarm:problem:(.+)/.exec(document?.type ?? "")?.[1] ?? "", detail: document?.detail ?? "" };
}

function pause(): Promise<void> {
  return new Promise((resolve) => setTimeout(resolve, RETRY_AFTER_MS));
}
