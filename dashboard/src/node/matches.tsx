// The lines of a log that contain a text, like `grep -n -i -F -C`.

import type { JSX } from "preact";
import { useMemo, useState } from "preact/hooks";
import { count, plural } from "../format";

const MAX_MATCHES = 500;
const CONTEXT_LINES = 3;
/** A longer line is cut around its first match. */
const MAX_LINE_CHARACTERS = 1_000;
/** The most matches that are marked in one line. */
const MAX_MARKS = 10;

export function Matches({ text, search }: { text: string; search: string }): JSX.Element {
  const [hasContext, setContext] = useState(false);
  const lines = useMemo(() => text.replace(/\n$/, "").split("\n"), [text]);
  const pattern = useMemo(() => new RegExp(`(${search.replace(/[\\^$.*+?()[\]{}|]/g, "\\$&")})`, "i"), [search]);
  const found = useMemo(() => lines.flatMap((line, number) => (pattern.test(line) ? number : [])), [lines, pattern]);
  const reach = hasContext ? CONTEXT_LINES : 0;
  const around = (match: number): number[] => Array.from({ length: 2 * reach + 1 }, (_, step) => match - reach + step);
  const shown = new Set(found.slice(0, MAX_MATCHES).flatMap(around));
  return (
    <>
      <div class="title">
        <span role="status">
          {plural(found.length, "matching line")} of {count(lines.length)}.
          {found.length > MAX_MATCHES && ` The first ${count(MAX_MATCHES)} are shown.`}
        </span>
        <label class="choice">
          <input type="checkbox" checked={hasContext} onChange={() => setContext(!hasContext)} /> Show {CONTEXT_LINES}{" "}
          lines around each
        </label>
      </div>
      {found.length > 0 && (
        <pre class="matches" role="group" aria-label="Matching lines" tabIndex={0}>
          {[...shown]
            .filter((number) => number >= 0 && number < lines.length)
            .map((number, position) => (
              <span key={number} class={hasContext && position > 0 && !shown.has(number - 1) ? "gap" : undefined}>
                <span class="muted">{number + 1} </span>
                <span>{marked(lines[number] ?? "", pattern)}</span>
              </span>
            ))}
        </pre>
      )}
    </>
  );
}

function marked(line: string, pattern: RegExp): (string | JSX.Element)[] {
  const start = line.length > MAX_LINE_CHARACTERS ? Math.max(line.search(pattern) - MAX_LINE_CHARACTERS / 2, 0) : 0;
  const end = start + MAX_LINE_CHARACTERS;
  const parts = `${start > 0 ? "…" : ""}${line.slice(start, end)}${end < line.length ? "…" : ""}`.split(pattern);
  const first = parts.slice(0, 2 * MAX_MARKS);
  return [
    ...first.map((part, position) => (position % 2 ? <mark key={position}>{part}</mark> : part)),
    parts.slice(first.length).join(""),
  ];
}
