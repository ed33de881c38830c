// What a revision would keep and run, with the confirmations that it needs.

import type { JSX } from "preact";
import type { Schemas } from "../api/types";
import { Table } from "../components/layout";
import { Badge } from "../components/state";
import { count, words } from "../format";

const MAX_STEPS = 100;
const MAX_NAMED = 10;
const REASONS: Record<string, string> = {
  older_code: "unchanged, but its result came from older code",
  unfinished: "it has not succeeded",
  new: "it is new",
  changed: "its command or arguments changed",
  items_changed: "its items changed",
  files_changed: "its inputs or outputs changed",
  downstream: "it depends on a node that is new or changed",
  outdated: "something before it runs again",
  sub_graph: "a part of its sub-graph runs again",
  asks_again: "it asks again, because work after it changed",
};

export function Plan({ plan }: { plan: Schemas["RetryPlan"] }): JSX.Element {
  const steps = plan.steps.toSorted((a, b) => Number(b.action === "run") - Number(a.action === "run"));
  const more = Math.max(steps.length - MAX_STEPS, 0) + plan.more_steps;
  return (
    <section aria-label="Plan">
      <h3>
        Plan: {count(plan.runs)} to run, {count(plan.keeps)} kept
      </h3>
      <Table label="Steps" headings={["Node", "Action", ">Count", "Why"]}>
        {steps.slice(0, MAX_STEPS).map((step, position) => (
          <tr key={position}>
            <th scope="row">{step.node}</th>
            <td>
              <Badge state={step.action} as={step.action === "run" ? "busy" : "idle"} />
            </td>
            <td class="number">{count(step.count)}</td>
            <td>{why(step)}</td>
          </tr>
        ))}
      </Table>
      {more > 0 && <p class="muted">And {count(more)} more.</p>}
      {plan.removed.length > 0 && (
        <p class="callout warn">These nodes are removed, with their results and files: {named(plan.removed)}.</p>
      )}
      {plan.cleaned_up.length > 0 && (
        <p class="callout warn">These nodes are kept, but a clean-up may have undone them: {named(plan.cleaned_up)}.</p>
      )}
      {plan.irrevocable.length > 0 && (
        <label class="choice callout warn">
          <input type="checkbox" name="repeat" required />
          Repeat irrevocable nodes that may already have had their effect: {named(plan.irrevocable)}
        </label>
      )}
      {plan.approvals.length > 0 && (
        <label class="choice callout warn">
          <input type="checkbox" name="bypass" required />
          Let changed work run without a new answer to these approvals: {named(plan.approvals)}
        </label>
      )}
    </section>
  );
}

function why({ action, reason }: Schemas["RetryStep"]): string {
  if (reason != null) return REASONS[reason] ?? words(reason);
  return action === "skip" ? "it was skipped, and its condition is checked again" : "unchanged";
}

function named(names: string[]): string {
  const more = names.length - MAX_NAMED;
  return names.slice(0, MAX_NAMED).join(", ") + (more > 0 ? ` and ${count(more)} more` : "");
}
