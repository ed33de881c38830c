// The card above a graph: its progress and what needs attention.

import type { JSX } from "preact";
import { useNames } from "../api/items";
import type { Schemas } from "../api/types";
import { Bundle } from "../components/download";
import { ProgressBar } from "../components/state";
import { bytes, count, plural, time } from "../format";
import { link, linkWith, nodeLink } from "../router";
import { barCounts, ownFailures, shares } from "./counts";
import { Elapsed } from "./list";
import { Trouble } from "./trouble";

export function Summary({ graph }: { graph: Schemas["Graph"] }): JSX.Element {
  const { nodes, troubles = [], run = 1, submitted_by, max_parallel, masked_results } = graph;
  const { children, tolerated = 0, tolerated_failures = [], approvals = 0, pending_approvals = [] } = graph.flow ?? {};
  const revision = graph.revisions?.at(-1);
  const named = [
    ...pending_approvals.map(({ id }) => id),
    ...(masked_results?.first ?? []),
    ...(graph.worker_warnings?.map(({ path }) => path) ?? []),
  ];
  const nameOf = useNames(graph, named);
  const unlisted = ownFailures(graph) + nodes.needs_decision - troubles.length;
  return (
    <section class="card" aria-label="Summary">
      <ProgressBar counts={barCounts(graph)} />
      <p class="legend">
        <strong>{plural(nodes.total, "node")}</strong>
        {shares(graph).map(({ text, colour, state }) => (
          <a
            key={text}
            href={linkWith({ view: "nodes", state, after: undefined, group: undefined, parent: undefined })}
          >
            <i data-state={colour} /> {text}
          </a>
        ))}
        {approvals > 0 && (
          <a href={link(["pending"], { graph: graph.id })}>
            <i data-state="needs_approval" /> {count(approvals)} of them for approval
          </a>
        )}
        <span class="muted">
          Submitted {time(graph.submitted_at)}
          {submitted_by && ` by ${submitted_by}`} · <Elapsed graph={graph} />
          {run > 1 && ` · run ${run}`}
          {revision && ` · revision ${revision.number} by ${revision.by}`}
          {children != null && ` · ${plural(children, "sub-graph")}`}
          {max_parallel != null && ` · at most ${count(max_parallel)} in parallel`}
          {graph.bundle && (
            <>
              {" · bundle "}
              <Bundle digest={graph.bundle} />
            </>
          )}
          {graph.datasets && ` · ${bytes(graph.datasets.bytes)} of local inputs`}
        </span>
      </p>
      <Cleanup graph={graph} />
      {troubles.map((trouble) => (
        <Trouble key={trouble.id} of={trouble} />
      ))}
      {unlisted > 0 && <p class="muted">And {count(unlisted)} more. Select a count above to list them.</p>}
      {pending_approvals.map(({ id, prompt }) => (
        <p key={id} class="callout clipped warn">
          <a href={nodeLink(id)} title={id}>
            {nameOf(id)}
          </a>{" "}
          needs approval: {prompt}
        </p>
      ))}
      {tolerated_failures.map((trouble) => (
        <Trouble key={trouble.id} of={trouble} isTolerated />
      ))}
      {tolerated > tolerated_failures.length && (
        <p class="muted">In total, {count(tolerated)} failures are tolerated.</p>
      )}
      {masked_results && <Masked of={masked_results} nameOf={nameOf} />}
      {graph.worker_warnings?.map(({ path, message }) => (
        <p class="callout warn" key={message}>
          <a href={nodeLink(path)} title={path}>
            {nameOf(path)}
          </a>{" "}
          warns: {message}
        </p>
      ))}
    </section>
  );
}

function Cleanup({ graph: { state, flow = {} } }: { graph: Schemas["Graph"] }): JSX.Element | null {
  const left = plural(flow.cleanup_left ?? 0, "instance");
  if (flow.cleaning_up) {
    return (
      <p class="callout warn">
        The graph was cancelled and is cleaning up: {left} with <code>when: always</code> left.
      </p>
    );
  }
  if (state !== "cancelled" || !flow.cleanup_left) return null;
  return (
    <p class="callout warn">
      The cancellation left out {left} with <code>when: always</code>.
    </p>
  );
}

function Masked({
  of: { count: total, first },
  nameOf,
}: {
  of: Schemas["MaskedResults"];
  nameOf: (id: string) => string;
}): JSX.Element {
  return (
    <p class="callout warn">
      Masking changed the {total === 1 ? "result" : "results"} of{" "}
      {first.map((id, position) => [
        position > 0 && ", ",
        <a key={id} href={nodeLink(id)} title={id}>
          {nameOf(id)}
        </a>,
      ])}
      {total > first.length && ` and ${count(total - first.length)} more`}: a secret was replaced by ***.
    </p>
  );
}
