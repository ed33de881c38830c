// A search field whose text is the route's `search`. The key `/` moves to it.

import type { JSX } from "preact";
import { useEffect, useRef } from "preact/hooks";
import { linkWith, route } from "../router";

export function Search({ label }: { label: string }): JSX.Element {
  const input = useRef<HTMLInputElement>(null);
  const search = route.value.query.search ?? "";
  useEffect(() => {
    if (input.current && document.activeElement !== input.current) input.current.value = search;
  }, [search]);
  useEffect(() => {
    const focus = (event: KeyboardEvent): void => {
      if (
        event.key !== "/" ||
        (event.target instanceof Element && event.target.closest("input:not([type=checkbox]), textarea, dialog"))
      )
        return;
      event.preventDefault();
      input.current?.focus();
    };
    addEventListener("keydown", focus);
    return () => removeEventListener("keydown", focus);
  }, []);
  return (
    <input
      ref={input}
      type="search"
      aria-label={label}
      aria-keyshortcuts="/"
      placeholder={`${label} ( / )`}
      maxLength={128}
      onInput={(event) => location.replace(linkWith({ search: event.currentTarget.value.trim(), after: undefined }))}
    />
  );
}
