// Shows JSON without rounding its numbers.

import type { JSX } from "preact";
import { useMemo } from "preact/hooks";
import { count } from "../format";

const MAX_CHARACTERS = 20_000;

const { rawJSON } = JSON as { rawJSON?: (text: string) => unknown };

/** Like `JSON.parse`, but a number that would change is kept as its text, for `JSON.stringify`. */
export function parseExact(text: string): unknown {
  return JSON.parse(text, (_key, value: unknown, context?: { source?: string }) => {
    const source = context?.source;
    return typeof value === "number" && source && rawJSON && String(value) !== source ? rawJSON(source) : value;
  });
}

/** Serializes a request with one more field, unless `json` is empty. Parsing `json` would round large numbers. */
export function withJson(body: object, name: string, json: string): string {
  if (!json) return JSON.stringify(body);
  try {
    JSON.parse(json);
  } catch (error) {
    throw new Error(`The ${name} is not valid JSON: ${(error as Error).message}`, { cause: error });
  }
  return `${JSON.stringify(body).slice(0, -1)},"${name}":${json}}`;
}

export function Json({ value, label }: { value: unknown; label: string }): JSX.Element {
  const text = useMemo(
    () => (typeof value === "string" && value.includes("\n") ? value : JSON.stringify(value ?? null, null, 2)),
    [value],
  );
  return (
    <>
      <pre role="group" aria-label={label} tabIndex={0}>
        {text.slice(0, MAX_CHARACTERS)}
      </pre>
      {text.length > MAX_CHARACTERS && (
        <p class="muted">
          The first {count(MAX_CHARACTERS)} of {count(text.length)} characters. The command line shows all of them.
        </p>
      )}
    </>
  );
}
