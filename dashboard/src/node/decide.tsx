// Resolves an instance whose attempt has an unknown outcome, or whose work someone has done by hand.

import type { JSX } from "preact";
import { useState } from "preact/hooks";
import { api, ApiError, call } from "../api/client";
import type { Schemas } from "../api/types";
import { Action, field } from "../components/action";
import { withJson } from "../components/json";
import { instanceName } from "../format";

type Verdict = Schemas["Verdict"];

const VERDICTS: [Verdict, string][] = [
  ["succeed", "It took effect: record a success"],
  ["retry", "It had no effect: run it again"],
  ["fail", "Give up: record a failure"],
];

export function Decide({
  node,
  attempt: { fence, forager, state },
  isStopped,
}: {
  node: Schemas["Node"];
  attempt: Schemas["Attempt"];
  isStopped: boolean;
}): JSX.Element {
  const [verdict, setVerdict] = useState<Verdict>();
  const decide = async (form: FormData): Promise<string> => {
    if (!verdict) throw new Error("Choose what happened.");
    await send(node, { verdict, fence, assume_ended: form.has("ended") }, form);
    return `The decision about ${instanceName(node)} is recorded.`;
  };
  return (
    <Action label="Decide" needs="submit" question={`What happened to ${instanceName(node)}?`} run={decide}>
      <p>
        The attempt on {forager} with fencing token {fence} may have taken effect. Check the target system first: a
        decision cannot be undone.
      </p>
      <fieldset>
        <legend>Decision</legend>
        {VERDICTS.map(([value, text]) => (
          <label key={value} class="choice">
            <input
              type="radio"
              name="verdict"
              required
              checked={verdict === value}
              onChange={() => setVerdict(value)}
            />{" "}
            {text}
          </label>
        ))}
      </fieldset>
      {verdict === "succeed" && (
        <label>
          Result (JSON; null if empty)
          <textarea name="result" rows={3} spellcheck={false} />
        </label>
      )}
      {verdict === "retry" && state === "lost" && (
        <label class="choice">
          <input type="checkbox" name="ended" required /> I have checked that the program on {forager} has stopped
        </label>
      )}
      {verdict === "retry" && isStopped && (
        <p class="callout warn">The graph has stopped, so the node runs only when you also retry the graph.</p>
      )}
      <label>
        Reason
        <input name="why" maxLength={1_024} />
      </label>
    </Action>
  );
}

/** Gives a failed instance of a finished graph a result. `fence` is that of its last attempt. */
export function MarkDone({ node, fence }: { node: Schemas["Node"]; fence: number }): JSX.Element {
  const name = instanceName(node);
  const mark = async (form: FormData): Promise<string> => {
    await send(node, { verdict: "succeed", fence }, form).catch((error: unknown) => {
      if (!(error instanceof ApiError && error.message.includes("with --result"))) throw error;
      throw new Error(error.message.replace("with --result", "in the field above"), { cause: error });
    });
    return `Marked ${name} as done.`;
  };
  return (
    <Action label="Mark as done" needs="submit" question={`Mark ${name} as done?`} run={mark}>
      <p>
        Use this if you have done the step yourself. The node succeeds without running, and this cannot be undone. If
        nothing else has failed, the graph continues at once. If it stays failed, continue it with “Retry”.
      </p>
      <label>
        Result (JSON; required if another node uses it)
        <textarea name="result" rows={3} spellcheck={false} />
      </label>
      <label>
        Reason
        <input name="why" maxLength={1_024} />
      </label>
    </Action>
  );
}

/** Sends a decision with the form's `result` and `why`. */
async function send(node: Schemas["Node"], decision: Schemas["DecideRequest"], form: FormData): Promise<void> {
  const body = { ...decision, why: field(form, "why"), by: "dashboard" };
  const text = withJson(body, "result", field(form, "result"));
  const params = { path: { id: node.graph, node: node.id } };
  await call(api.POST("/v1/graphs/{id}/nodes/{node}/decide", { params, body, bodySerializer: () => text }));
}
