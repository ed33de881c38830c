// The results of recent drills, and when each drill last passed.

import type { JSX } from "preact";
import { useState } from "preact/hooks";
import { api, ApiError, call } from "../api/client";
import { usePoll } from "../api/poll";
import type { Schemas } from "../api/types";
import { Empty, Loaded } from "../components/feedback";
import { Facts, Table } from "../components/layout";
import { Badge } from "../components/state";
import { duration, plural, time, visible } from "../format";

const FIRST_RUNS = 3;

export function Drills(): JSX.Element | null {
  const polled = usePoll("drills", () => call(api.GET("/v1/drills")), 5_000);
  // Older queens do not have the route.
  if (polled.error instanceof ApiError && polled.error.is("not-found")) return null;
  return (
    <section class="card" aria-label="Drill results">
      <h2>Drill results</h2>
      <Loaded from={polled}>{(results) => <Results {...results} />}</Loaded>
    </section>
  );
}

function Results({ runs, last_passes }: Schemas["DrillResults"]): JSX.Element {
  const [shown, setShown] = useState(FIRST_RUNS);
  if (runs.length === 0) {
    return (
      <Empty>
        No results yet. Rehearse a failover with <code>antfarm drill run</code>.
      </Empty>
    );
  }
  const passes = last_passes.map(
    ({ name, age_ms }) => [name, `last passed ${duration(Math.ceil(age_ms / 1_000) * 1_000)} ago`] as const,
  );
  const showAll = (): void => {
    setShown(Infinity);
  };
  return (
    <>
      <Facts of={Object.fromEntries(passes)} />
      <Table label="Recent drills" headings={["Drill", "Result", "Ended", ">Trials", ">Write gap", "Detail"]}>
        {runs.slice(0, shown).map((run) => (
          <Run key={run.id + run.ended_at} {...run} />
        ))}
      </Table>
      {runs.length > shown && (
        <button type="button" onClick={showAll}>
          Show {plural(runs.length - shown, "older run")}
        </button>
      )}
    </>
  );
}

/** One row for each result, and one for the run itself if no result shows how it ended. */
function Run({ plan, state, ended_at, results }: Schemas["DrillRun"]): JSX.Element {
  const own = { name: plan, state, trials: "–", write_gap_ms: null, detail: "" };
  const rows = results.some((result) => result.state === state) ? results : [...results, own];
  return (
    <>
      {rows.map((row, index) => (
        <tr key={index}>
          <th scope="row" class="unbroken">
            {visible(row.name)}
          </th>
          <td>
            <Badge state={row.state} />
          </td>
          <td>{time(ended_at)}</td>
          <td class="number">{row.trials}</td>
          <td class="number">{row.write_gap_ms == null ? "–" : duration(row.write_gap_ms)}</td>
          <td>{visible(row.detail ?? "")}</td>
        </tr>
      ))}
    </>
  );
}
