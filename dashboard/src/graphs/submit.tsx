// Submits a graph document.

import type { JSX } from "preact";
import { useRef, useState } from "preact/hooks";
import { api, call } from "../api/client";
import { may, status } from "../api/connection";
import type { Schemas } from "../api/types";
import { announce, field } from "../components/action";
import { Empty, Failure, Message } from "../components/feedback";
import { bytes } from "../format";
import { link } from "../router";

const MAX_FILE_BYTES = 8 << 20;
const EXAMPLE = `id: hello
nodes:
  greet: {tool: echo, args: {text: hello}}
  wait: {tool: sleep, args: {ms: 3000}, after: [greet]}
`;

export function Submit(): JSX.Element {
  const text = useRef<HTMLTextAreaElement>(null);
  const [state, setState] = useState<{ busy?: boolean; error?: Error; warned?: Schemas["Graph"] }>({});
  const submit = async (form: FormData): Promise<void> => {
    setState({ busy: true });
    try {
      const graph = await send(text.current?.value ?? "", field(form, "id"), field(form, "params"));
      if (graph.warnings?.length) setState({ warned: graph });
      else location.assign(link(["graphs", graph.id]));
    } catch (error) {
      setState({ error: error as Error });
    }
  };
  const open = async (file?: File): Promise<void> => {
    if (file && file.size > MAX_FILE_BYTES) {
      setState({ error: new Error(`The file is larger than ${bytes(MAX_FILE_BYTES)}. Use \`antfarm submit\`.`) });
    } else if (file && text.current) text.current.value = await file.text();
  };
  return (
    <>
      <h1>Submit a graph</h1>
      {may("submit") ? (
        <form
          class="card"
          onSubmit={(event) => {
            event.preventDefault();
            if (!state.busy) void submit(new FormData(event.currentTarget));
          }}
        >
          <label>
            Graph document (YAML or JSON)
            <textarea ref={text} rows={14} required spellcheck={false} defaultValue={EXAMPLE} />
          </label>
          <div class="columns">
            <label>
              Or open a file
              <input
                type="file"
                accept=".yaml,.yml,.json"
                onChange={(event) => void open(event.currentTarget.files?.[0])}
              />
            </label>
            <label>
              Id (optional; replaces the document's)
              <input name="id" />
            </label>
            <label>
              Parameters (optional; one NAME=VALUE per line)
              <textarea name="params" rows={2} spellcheck={false} />
            </label>
          </div>
          {state.error && <Failure error={state.error} />}
          {state.warned && <Warnings graph={state.warned} />}
          <div class="actions">
            <button class="primary" disabled={status.value !== "live"} aria-busy={state.busy}>
              Submit
            </button>
          </div>
        </form>
      ) : (
        <Empty>Submitting needs a token with the role submit or operate.</Empty>
      )}
    </>
  );
}

function Warnings({ graph }: { graph: Schemas["Graph"] }): JSX.Element {
  return (
    <div class="callout warn" role="alert">
      <a href={link(["graphs", graph.id])}>{graph.id}</a> was submitted with warnings:
      <ul>
        {graph.warnings?.map(({ path, message }, position) => (
          <li key={position}>
            <code>{path}</code> <Message text={message} />
          </li>
        ))}
      </ul>
    </div>
  );
}

async function send(document: string, id: string, params: string): Promise<Schemas["Graph"]> {
  const query: Record<string, string> = id ? { id } : {};
  for (const line of params.split("\n").filter((line) => line.trim())) {
    const [, name, value] = /^\s*([^=\s]+)=(.*)$/.exec(line) ?? [];
    if (name === undefined || value === undefined) throw new Error(`The parameter "${line}" is not NAME=VALUE.`);
    query[`param.${name}`] = value;
  }
  const request = api.POST("/v1/graphs", { params: { query }, ...asBody(document) });
  const graph = await call(request);
  announce(
    (await request).response.status === 201
      ? `Submitted ${graph.id}.`
      : `${graph.id} was already submitted; nothing changed.`,
  );
  return graph;
}

/** The options of a request that sends a document as it is. */
export function asBody(document: string): {
  headers: Record<string, string>;
  body: string;
  bodySerializer: () => string;
} {
  const headers = { "content-type": isJson(document) ? "application/json" : "application/yaml" };
  return { headers, body: document, bodySerializer: () => document };
}

function isJson(text: string): boolean {
  try {
    JSON.parse(text);
    return true;
  } catch {
    return false;
  }
}
