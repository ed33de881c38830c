// Shows and answers an approval.

import type { JSX } from "preact";
import { api, call } from "../api/client";
import { overview } from "../api/connection";
import type { Schemas } from "../api/types";
import { Action, field } from "../components/action";
import { withJson } from "../components/json";
import { instanceName, time } from "../format";

type Question = Pick<Schemas["Pending"], "graph" | "id" | "run" | "prompt" | "tokens"> & Pick<Schemas["Node"], "item">;

export function Approval({
  graph,
  node,
  approval: { prompt, tokens, pending, answer },
}: {
  graph: Schemas["Graph"];
  node: Schemas["Node"];
  approval: Schemas["ApprovalView"];
}): JSX.Element {
  const isOpen = node.state === "waiting" && !answer && ["running", "paused"].includes(graph.state);
  const question = { graph: graph.id, id: node.id, item: node.item, run: graph.run ?? 1, prompt, tokens };
  return (
    <section aria-label="Approval">
      <h3>Approval</h3>
      <p class="prose">{prompt}</p>
      {answer && (
        <p class={`callout prose ${answer.approved ? "good" : "bad"}`}>
          {answer.approved ? "Approved" : "Rejected"} by <bdi>{answer.by}</bdi>
          {answer.token != null && ` with the token ${answer.token}`} at {time(answer.at)}.
          {node.state === "waiting" && " The answer is kept until the graph reaches this node."}
          {answer.why && `\nReason: ${answer.why}`}
        </p>
      )}
      {isOpen &&
        (node.instances ? (
          <p class="muted">Each instance has its own answer.</p>
        ) : (
          <Answer key={question.run} to={question} isEarly={!pending} />
        ))}
    </section>
  );
}

/** The buttons that approve and reject, unless the approval names other tokens. */
export function Answer({ to, isEarly = false }: { to: Question; isEarly?: boolean }): JSX.Element {
  const { graph, id, run, prompt, tokens } = to;
  const token = overview.value?.token;
  if (tokens && !tokens.includes(token ?? "")) return <small>Only {tokens.join(" or ")} may answer.</small>;
  const name = `${graph}/${instanceName(to)}`;
  const defaultName = token ?? "dashboard";
  const send = async (verb: "approve" | "reject", form: FormData): Promise<void> => {
    const body = { run, by: field(form, "by") || defaultName, why: field(form, "why") };
    const text = withJson(body, "value", field(form, "value"));
    const params = { path: { id: graph, node: id } };
    await call(api.POST(`/v1/graphs/{id}/nodes/{node}/${verb}`, { params, body, bodySerializer: () => text }));
  };
  const content = (middle: JSX.Element): JSX.Element => (
    <>
      <p class="callout prose">{prompt}</p>
      {isEarly && <p>The graph has not reached this node. Your answer is kept until it does, and cannot be changed.</p>}
      {middle}
      <label>
        Reason
        <input name="why" maxLength={1_024} />
      </label>
      <label>
        Your name
        <input name="by" maxLength={1_024} placeholder={defaultName} />
      </label>
    </>
  );
  return (
    <span class="actions answer">
      <Action
        label={isEarly ? "Approve early" : "Approve"}
        needs="submit"
        question={`Approve ${name}?`}
        run={(form) => send("approve", form).then(() => `Approved ${name}.`)}
      >
        {content(
          <label>
            Value (JSON; true if empty)
            <textarea name="value" rows={3} spellcheck={false} />
          </label>,
        )}
      </Action>
      <Action
        label={isEarly ? "Reject early" : "Reject"}
        needs="submit"
        question={`Reject ${name}?`}
        run={(form) => send("reject", form).then(() => `Rejected ${name}.`)}
      >
        {content(<p>A rejected node fails.</p>)}
      </Action>
    </span>
  );
}
