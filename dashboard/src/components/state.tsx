// The colours of states, as badges and as bars.

import type { JSX } from "preact";
import type { Counts, InstanceState, Schemas } from "../api/types";
import { count, words } from "../format";

type Tone = "good" | "busy" | "warn" | "bad" | "mild" | "idle";

/** The API reports these as `failed` or `expired`, and as `waiting`. */
type Refinement = "tolerated" | "needs_approval";
export type ShownState = InstanceState | Refinement;
export type ShownCounts = Counts & Record<Refinement, number>;

const TONES: Record<Tone, string[]> = {
  good: ["succeeded", "passed", "leader", "active", "ok"],
  busy: ["running", "assigned", "open"],
  warn: [
    "needs_approval",
    "needs_decision",
    "paused",
    "draining",
    "suspect",
    "quarantined",
    "interrupted",
    "rejected",
    "aborted",
    "late",
  ],
  bad: ["failed", "failing", "expired", "lost", "timed_out", "refused", "revoked", "unreachable"],
  mild: ["tolerated"],
  idle: [],
};

/** The order of a progress bar. */
const SHOWN_STATES: ShownState[] = [
  "succeeded",
  "tolerated",
  "failed",
  "expired",
  "needs_decision",
  "needs_approval",
  "cancelled",
  "skipped",
  "running",
  "assigned",
  "ready",
  "waiting",
];

export const STATES = SHOWN_STATES.filter((state) => state !== "tolerated" && state !== "needs_approval");

export function isFailure(state: string): boolean {
  return state === "failed" || state === "expired";
}

/** Counts the approvals apart from other waiting instances, and all failures as tolerated if they are. */
export function refine(
  counts: Counts,
  { tolerated = false, approvals = 0 }: { tolerated?: boolean; approvals?: number },
): ShownCounts {
  const shown = { ...counts, tolerated: 0, needs_approval: approvals, waiting: counts.waiting - approvals };
  return tolerated ? { ...shown, tolerated: counts.failed + counts.expired, failed: 0, expired: 0 } : shown;
}

export function shownState({ state, flow }: { state: InstanceState; flow?: Schemas["NodeFlow"] }): ShownState {
  return flow?.tolerated ? "tolerated" : flow?.approval?.pending ? "needs_approval" : state;
}

export function tone(state: string): Tone {
  return (Object.keys(TONES) as Tone[]).find((name) => TONES[name].includes(state)) ?? "idle";
}

export function Badge({ state, as }: { state: string; as?: Tone }): JSX.Element {
  return <span class={`badge ${as ?? tone(state)}`}>{words(state)}</span>;
}

/** The states that have instances, with their numbers. */
export function present(counts: Partial<ShownCounts>): [ShownState, number][] {
  return SHOWN_STATES.flatMap((state) => (counts[state] ? [[state, counts[state]]] : []));
}

export function describe(counts: Counts): string {
  return present(counts)
    .map(([state, number]) => `${count(number)} ${words(state)}`)
    .join(", ");
}

export function ProgressBar({ counts }: { counts: Counts }): JSX.Element {
  return (
    <span class="bar" role="img" aria-label={describe(counts)} title={describe(counts)}>
      {present(counts).map(([state, number]) => (
        <span key={state} data-state={state} style={{ flexGrow: number }} />
      ))}
    </span>
  );
}

/** A bar that shows `value` out of `max`. */
export function Meter({ value, max, label }: { value: number; max: number; label: string }): JSX.Element {
  return (
    <span class="meter">
      <span class="bar" aria-hidden="true">
        {value > 0 && (
          <span data-state="running" style={{ width: `${Math.min(value / Math.max(max, 1), 1) * 100}%` }} />
        )}
      </span>
      {label}
    </span>
  );
}
