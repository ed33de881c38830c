// Formats numbers and times for display. Times are in the browser's time zone.

/** Where a queen cuts a `for_each` item. */
const MAX_ITEM_CHARACTERS = 100;

const numbers = new Intl.NumberFormat("en");
const clock = new Intl.DateTimeFormat("en-GB", { timeStyle: "medium" });
const calendar = new Intl.DateTimeFormat("sv", { dateStyle: "short" }); // year-month-day

export function count(number: number): string {
  return numbers.format(number);
}

export function plural(number: number, noun: string): string {
  return `${count(number)} ${noun}${number === 1 ? "" : "s"}`;
}

export function bytes(number: number): string {
  const power = Math.min(Math.floor(Math.log2(Math.max(number, 1)) / 10), 4);
  return `${(number / 1024 ** power).toFixed(power ? 1 : 0)} ${["B", "KiB", "MiB", "GiB", "TiB"][power] ?? ""}`;
}

export function duration(signedMs: number): string {
  const ms = Math.max(signedMs, 0);
  if (ms < 1_000) return `${Math.round(ms)} ms`;
  if (ms < 60_000) return `${Math.floor(ms / 100) / 10} s`;
  const pair = (large: number, small: number, [first, second]: [string, string]): string => {
    const rest = Math.floor((ms % large) / small);
    return `${Math.floor(ms / large)} ${first}${rest ? ` ${rest} ${second}` : ""}`;
  };
  if (ms < 3_600_000) return pair(60_000, 1_000, ["min", "s"]);
  return ms < 86_400_000 ? pair(3_600_000, 60_000, ["h", "min"]) : pair(86_400_000, 3_600_000, ["d", "h"]);
}

/** The time of day, with the date unless it is today. */
export function time(moment: number | string): string {
  const date = new Date(moment);
  if (Number.isNaN(date.getTime())) return String(moment);
  const day = calendar.format(date);
  return day === calendar.format(new Date()) ? clock.format(date) : `${day} ${clock.format(date)}`;
}

/** `needs_decision` becomes `needs decision`. */
export function words(code: string): string {
  return code.replaceAll("_", " ");
}

/** A long node id without the namespaces before its last dot. */
export function shortName(id: string): string {
  return id.length > 20 ? id.replace(/^.*\.(?=[A-Za-z].{3})/, "") : id;
}

/** A name that a program chose, with control characters and changes of text direction made visible. */
export function visible(name: string): string {
  return name.replace(/[\p{Cc}\p{Bidi_Control}]/gu, (character) => `\\u{${character.charCodeAt(0).toString(16)}}`);
}

/**
 * An instance by its `for_each` item: `each[1]` becomes `each (orders)`, and `each.1.load` becomes `each (orders) › load`.
 * An id with several indexes stays whole, because the item may belong to any of them.
 */
export function instanceName({ id, item }: { id: string; item?: string | null }): string {
  if (item == null) return id;
  // The item is JSON text, which may be cut short. A string needs no quotes unless it has escapes.
  const value = visible(/^"([^"\\]+)"?$/.exec(item)?.[1] ?? item) + (item.length >= MAX_ITEM_CHARACTERS ? "…" : "");
  const [node, inner, ...deeper] = id.split(/\[\d+]$|\.\d+\./);
  if (inner === undefined || deeper.length > 0) return `${id} (${value})`;
  return `${node ?? ""} (${value})${inner && ` › ${inner}`}`;
}
