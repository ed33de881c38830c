// Tables, fact lists and paging.

import type { ComponentChildren, JSX } from "preact";
import { linkWith, route } from "../router";

/** A heading that starts with `>` is right-aligned. The table scrolls sideways on a narrow screen, unless it `stacks` its cells. */
export function Table({
  label,
  headings,
  stacks = false,
  children,
}: {
  label: string;
  headings: string[];
  stacks?: boolean;
  children: ComponentChildren;
}): JSX.Element {
  return (
    <div class="scroll" role="group" aria-label={label} tabIndex={0}>
      <table aria-label={label} class={stacks ? "stacks" : undefined}>
        <thead>
          <tr>
            {headings.map((heading) => (
              <th key={heading} scope="col" class={heading.startsWith(">") ? "number" : undefined}>
                {heading.replace(/^>/, "")}
              </th>
            ))}
          </tr>
        </thead>
        <tbody>{children}</tbody>
      </table>
    </div>
  );
}

/** Names and values. A fact without a value is left out. */
export function Facts({ of }: { of: Record<string, ComponentChildren> }): JSX.Element {
  const known = Object.entries(of).filter(([, value]) => value != null && value !== false && value !== "");
  return (
    <dl class="facts">
      {known.map(([name, value]) => (
        <div key={name}>
          <dt>{name}</dt>
          <dd>{value}</dd>
        </div>
      ))}
    </dl>
  );
}

export function Tags({ of }: { of: string[] }): JSX.Element {
  return (
    <span class="tags">
      {of.map((text) => (
        <code key={text}>{text}</code>
      ))}
    </span>
  );
}

/** Links to the first and next page of a list whose position is in the route's `after`. */
export function Pager({ next }: { next?: string | null }): JSX.Element | null {
  if (next == null && !route.value.query.after) return null;
  return (
    <nav class="pager" aria-label="Pages">
      {route.value.query.after && <a href={linkWith({ after: undefined })}>First page</a>}
      {next != null && <a href={linkWith({ after: next })}>Next page</a>}
    </nav>
  );
}

/** Filters a list by the route's `state`. */
export function StateFilter({ states }: { states: string[] }): JSX.Element {
  return (
    <select
      aria-label="State"
      value={route.value.query.state ?? ""}
      onChange={(event) => location.replace(linkWith({ state: event.currentTarget.value, after: undefined }))}
    >
      <option value="">All states</option>
      {states.map((state) => (
        <option key={state} value={state}>
          {state.replace("_", " ")}
        </option>
      ))}
    </select>
  );
}
