// The log of one instance at the full width of the page, with a search.

import type { JSX } from "preact";
import { api, call } from "../api/client";
import { usePoll } from "../api/poll";
import { Empty, Loaded } from "../components/feedback";
import { Search } from "../components/search";
import { instanceName, time, words } from "../format";
import { linkWith, route, viewLink } from "../router";
import { Log } from "./log";

export function LogView({
  id,
  node,
  everyMs,
  revision,
}: {
  id: string;
  node: string;
  everyMs: number;
  revision: string;
}): JSX.Element {
  const { attempt, search = "" } = route.value.query;
  const params = { path: { id, node } };
  const named = usePoll(node, () => call(api.GET("/v1/graphs/{id}/nodes/{node}", { params })), Infinity);
  const page = usePoll(
    node,
    () => call(api.GET("/v1/graphs/{id}/nodes/{node}/attempts", { params })),
    everyMs,
    revision,
  );
  const attempts = page.data?.attempts ?? [];
  const older = page.data?.older?.reduce((sum, one) => sum + one.count, 0) ?? 0;
  const shown = attempts.find(({ fence }) => String(fence) === attempt) ?? attempts.at(-1);
  return (
    <div class="log">
      <div class="title">
        <h2>Log of {named.data ? instanceName(named.data) : node}</h2>
        {shown && (
          <select
            aria-label="Attempt"
            value={String(shown.fence)}
            onChange={(event) => location.replace(linkWith({ attempt: event.currentTarget.value }))}
          >
            {attempts.map(({ fence, state, assigned_at }, position) => (
              <option key={fence} value={String(fence)}>
                Attempt {older + position + 1}, {time(assigned_at)}: {state === "open" ? "running" : words(state)}
              </option>
            ))}
          </select>
        )}
        <Search label="Search the log" />
      </div>
      {named.data?.instances ? (
        <Empty>
          Each instance has its own log. <a href={viewLink("picture")}>Select one</a>.
        </Empty>
      ) : (
        <Loaded from={page}>
          {() =>
            shown ? (
              <Log key={shown.fence} path={{ id, node, fence: shown.fence }} fallback={shown.message} search={search} />
            ) : (
              <Empty>This node has had no attempt, so it has no log.</Empty>
            )
          }
        </Loaded>
      )}
    </div>
  );
}
