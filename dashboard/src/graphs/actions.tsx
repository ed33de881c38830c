// Pauses, resumes, cancels and retries a graph.

import type { JSX } from "preact";
import { useState } from "preact/hooks";
import { api, ApiError, call } from "../api/client";
import type { Schemas } from "../api/types";
import { Action } from "../components/action";
import { plural } from "../format";

type Graph = Schemas["Graph"];

export function GraphActions({ graph }: { graph: Graph }): JSX.Element {
  const { id, state, finished_at } = graph;
  const change = (verb: "pause" | "resume", done: string) => (): Promise<string> =>
    call(api.POST(`/v1/graphs/{id}/${verb}`, { params: { path: { id } } })).then(() => `${done} ${id}.`);
  return (
    <span class="actions">
      {state === "running" && <Action label="Pause" needs="submit" run={change("pause", "Paused")} />}
      {state === "paused" && <Action label="Resume" needs="submit" run={change("resume", "Resumed")} />}
      {["running", "paused"].includes(state) &&
        (graph.flow?.cleaning_up ? <StopCleanup id={id} /> : <Cancel graph={graph} />)}
      {finished_at != null && state !== "succeeded" && <Retry key={graph.run} graph={graph} />}
    </span>
  );
}

function Cancel({ graph: { id, flow = {} } }: { graph: Graph }): JSX.Element {
  const { cleanup_left: left = 0, cleanup_on_cancel } = flow;
  return (
    <Action
      label="Cancel"
      answer="Cancel graph"
      needs="submit"
      question={`Cancel ${id}?`}
      run={(form) => cancel(id, left > 0 ? form.has("cleanup") : undefined)}
    >
      <p>
        Running attempts are stopped, and nothing else starts{left > 0 && " unless you choose to clean up"}. Results are
        kept, and you can retry the graph later.
      </p>
      {left > 0 && (
        <label class="choice">
          <input type="checkbox" name="cleanup" defaultChecked={cleanup_on_cancel} />
          <span>
            Clean up: run {plural(left, "instance")} with <code>when: always</code>
          </span>
        </label>
      )}
    </Action>
  );
}

function StopCleanup({ id }: { id: string }): JSX.Element {
  return (
    <Action label="Stop clean-up" needs="submit" question={`Stop the clean-up of ${id}?`} run={() => cancel(id, false)}>
      <p>Its running attempts are stopped, and the rest of it does not run.</p>
    </Action>
  );
}

/** Without `cleanup`, the graph's `on_cancel` applies. */
async function cancel(id: string, cleanup?: boolean): Promise<string> {
  const { state } = await call(api.POST("/v1/graphs/{id}/cancel", { params: { path: { id }, query: { cleanup } } }));
  return state === "running" ? `Cancelled ${id}. Its clean-up is running.` : `Cancelled ${id}.`;
}

/** Retries what did not succeed, or with `from` also that node and everything after it. `name` is how `from` is shown. */
export function Retry({
  graph: { id, run },
  from,
  name = from,
}: {
  graph: Graph;
  from?: string;
  name?: string;
}): JSX.Element {
  const [needsConsent, setNeedsConsent] = useState(false);
  const retry = async (form: FormData): Promise<string> => {
    const body = { run, from, repeat_irrevocable: form.has("repeat") };
    try {
      const retried = await call(api.POST("/v1/graphs/{id}/retry", { params: { path: { id } }, body }));
      return retried.new ? `Started run ${retried.run} of ${id}.` : `${id} was already retried.`;
    } catch (error) {
      if (!(error instanceof ApiError && error.is("confirmation-required"))) throw error;
      setNeedsConsent(true);
      throw new Error(error.message.replace(/(with )?--repeat-irrevocable/, "with the box above"), { cause: error });
    }
  };
  return (
    <Action
      label={from ? "Rerun from here" : "Retry"}
      needs="submit"
      question={name ? `Rerun ${id} from ${name}?` : `Retry ${id}?`}
      run={retry}
    >
      <p>
        {name ? `${name} and everything after it run again and lose their results.` : "Results are kept."} Nodes that
        did not succeed run again.
      </p>
      {needsConsent && (
        <label class="choice">
          <input type="checkbox" name="repeat" /> Repeat irrevocable nodes that may already have had their effect
        </label>
      )}
    </Action>
  );
}
