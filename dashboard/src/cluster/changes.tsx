// The archived changes that were made with tokens, newest first.

import type { JSX } from "preact";
import { api, call } from "../api/client";
import { usePoll } from "../api/poll";
import type { Schemas } from "../api/types";
import { Empty, Loaded } from "../components/feedback";
import { Pager, Table } from "../components/layout";
import { Search } from "../components/search";
import { plural, time, words } from "../format";
import { ARCHIVE_MS } from "../graphs/list";
import { route } from "../router";

export function Changes(): JSX.Element {
  const { search, after } = route.value.query;
  const params = { query: { search, after } };
  const page = usePoll(
    "changes",
    () => call(api.GET("/v1/archive/changes", { params })),
    ARCHIVE_MS,
    JSON.stringify(params),
  );
  return (
    <>
      <div class="title">
        <h1>Changes made with tokens</h1>
        <Search label="Search" />
      </div>
      <section class="card">
        <Loaded from={page}>
          {({ changes, next, pending, dropped }) => (
            <>
              {dropped > 0 && (
                <p class="callout warn">Not recorded while the archive was stalled: {plural(dropped, "change")}.</p>
              )}
              {changes.length > 0 ? (
                <Table label="Changes" headings={["Time", "Token", "Action", "Subject"]}>
                  {fold(changes).map(({ at, by, action, subject, more }, position) => (
                    <tr key={position}>
                      <th scope="row">{time(at)}</th>
                      <td>{by}</td>
                      <td>{words(action)}</td>
                      <td>
                        {subject}
                        {more.length > 0 && (
                          <details>
                            <summary>{plural(more.length, "more graph")} of this drill</summary>
                            {more.join(", ")}
                          </details>
                        )}
                      </td>
                    </tr>
                  ))}
                </Table>
              ) : (
                <Empty>No change {next == null ? "matches" : "on this page matches"}.</Empty>
              )}
              {pending > 0 && <p class="muted">Not archived yet: {plural(pending, "newer change")}.</p>}
              <Pager next={next} />
            </>
          )}
        </Loaded>
      </section>
    </>
  );
}

type Change = Schemas["TokenChangePage"]["changes"][number];

/** Merges consecutive rows about a drill's graphs, of which each drill has hundreds. */
function fold(changes: Change[]): (Change & { more: string[] })[] {
  const rows: (Change & { more: string[] })[] = [];
  const drill = ({ action, subject }: Change): string | undefined =>
    action.startsWith("graph_") ? /^drill-[0-9a-f]{16}\./.exec(subject)?.[0] : undefined;
  for (const change of changes) {
    const last = rows.at(-1);
    if (last?.by === change.by && last.action === change.action && drill(change) && drill(change) === drill(last)) {
      last.more.push(change.subject);
    } else rows.push({ ...change, more: [] });
  }
  return rows;
}
