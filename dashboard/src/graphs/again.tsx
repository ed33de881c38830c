// Runs a graph again with other parameters: under its id, as a new graph, or through its schedule.

import type { ComponentChildren, JSX } from "preact";
import { useRef, useState } from "preact/hooks";
import { api, call } from "../api/client";
import { overview, status } from "../api/connection";
import { refresh, usePoll } from "../api/poll";
import type { Schemas } from "../api/types";
import { announce, field } from "../components/action";
import { Empty, Failure, Loaded, Message } from "../components/feedback";
import { ParamFields, paramValues } from "../components/params";
import { link } from "../router";
import { trigger } from "../schedules";
import { Document } from "./definition";
import { Plan } from "./plan";
import { graphParams, isFilledIn, loadSource, scheduleParams } from "./source";
import { asBody } from "./submit";

type Graph = Schemas["Graph"];

export function RunAgain({ graph }: { graph: Graph }): JSX.Element {
  const source = usePoll(graph.schedule?.id ?? "", () => loadSource(graph), Infinity);
  return (
    <Loaded from={source}>
      {({ document, schedule }) =>
        schedule ? (
          <div class="columns definition">
            <Trigger graph={graph} schedule={schedule} />
            <div>
              <Document of={{ schedule }} />
            </div>
          </div>
        ) : document !== undefined ? (
          <div class="columns definition">
            <Resubmit key={graph.run} graph={graph} document={document} />
            <div>
              <Document of={{ document }} />
            </div>
          </div>
        ) : (
          <Empty>
            <Message
              text={`The cluster has not kept this graph's document. Use your own copy with \`antfarm submit FILE\` or \`antfarm graph retry ${graph.id} --with FILE\`.`}
            />
          </Empty>
        )
      }
    </Loaded>
  );
}

function Trigger({ graph, schedule }: { graph: Graph; schedule: Schemas["Schedule"] }): JSX.Element {
  const params = scheduleParams(schedule, graph);
  const run = async (form: FormData): Promise<void> => {
    announce(await trigger(schedule, paramValues(form, params)));
    location.assign(link(["schedules", schedule.id]));
  };
  return (
    <Form label="Run now" run={run}>
      <p>
        This starts one more run of the schedule {schedule.id}, from nothing and with the dates of now. To keep this
        run's dates and results, use “Retry” or <code>antfarm schedule rerun</code>.
      </p>
      <ParamFields params={params} />
    </Form>
  );
}

function Resubmit({ graph, document }: { graph: Graph; document: string }): JSX.Element {
  const [continues, setContinues] = useState(graph.state !== "succeeded");
  const [plan, setPlan] = useState<Schemas["RetryPlan"]>();
  /** Counts the changes of the form, so that the plan for earlier values is not shown. */
  const edits = useRef(0);
  const { id } = graph;
  const isFixed = isFilledIn(document);
  const params = isFixed ? [] : graphParams(graph);
  const queryOf = (form: FormData): Record<string, string | undefined> => ({
    ...Object.fromEntries(Object.entries(paramValues(form, params)).map(([name, text]) => [`param.${name}`, text])),
    bundle: graph.bundle ?? undefined,
  });
  const submit = async (form: FormData): Promise<void> => {
    const query = { ...queryOf(form), id: field(form, "id") || undefined };
    const request = api.POST("/v1/graphs", { params: { query }, ...asBody(document) });
    const submitted = await call(request);
    if ((await request).response.status !== 201) {
      throw new Error(
        `${submitted.id} was already submitted with these values, so nothing started. Choose another id.`,
      );
    }
    announce(`Submitted ${submitted.id}.`);
    location.assign(link(["graphs", submitted.id]));
  };
  const revise = async (form: FormData): Promise<void> => {
    const before = edits.current;
    const query = {
      ...queryOf(form),
      run: graph.run ?? 1,
      dry_run: !plan,
      repeat_irrevocable: form.has("repeat"),
      bypass_approvals: form.has("bypass"),
      by: overview.value?.token ?? "dashboard",
    };
    const reply = await call(
      api.POST("/v1/graphs/{id}/runs", { params: { path: { id }, query }, ...asBody(document) }),
    );
    if (plan) {
      announce(reply.new ? `Started run ${reply.run ?? 1} of ${id}.` : `Nothing was changed in ${id}.`);
      location.assign(link(["graphs", id]));
    } else if (edits.current === before) setPlan(reply.plan ?? undefined);
  };
  const discardPlan = (): void => {
    edits.current += 1;
    setPlan(undefined);
  };
  // An id with a parameter in it changes with the values.
  const hasOwnId = !isFixed && /\bid"?\s*:[^\n,]*\{\{/.test(document);
  return (
    <Form label={!continues ? "Submit" : plan ? "Apply the plan" : "Show the plan"} run={continues ? revise : submit}>
      {isFixed && (
        <p class="callout warn">
          <Message
            text={`This document arrived with its parameters filled in, so it can run again only with the same values. For others, use \`antfarm graph retry ${id} --with FILE --param NAME=VALUE\`.`}
          />
        </p>
      )}
      <div onInput={discardPlan}>
        <ParamFields params={params} />
        <fieldset>
          <legend>How</legend>
          <label class="choice">
            <input type="radio" name="how" checked={continues} onInput={() => setContinues(true)} />
            Continue this graph, and keep the results that the change does not affect
          </label>
          <label class="choice">
            <input type="radio" name="how" checked={!continues} onInput={() => setContinues(false)} />
            Submit a new graph, which runs every node, even irrevocable ones
          </label>
          {!continues && (
            <label>
              New id (if empty, the document's)
              <input name="id" defaultValue={hasOwnId ? "" : nextId(id)} />
            </label>
          )}
        </fieldset>
      </div>
      {plan && <Plan plan={plan} />}
    </Form>
  );
}

/** `report` becomes `report-again`, and then `report-again-2`. */
function nextId(id: string): string {
  const [, stem, number = "1"] = /^(.*-again)(?:-(\d+))?$/.exec(id) ?? [];
  return stem ? `${stem}-${Number(number) + 1}` : `${id}-again`;
}

function Form({
  label,
  run,
  children,
}: {
  label: string;
  run: (form: FormData) => Promise<void>;
  children: ComponentChildren;
}): JSX.Element {
  const [state, setState] = useState<{ busy?: boolean; error?: Error }>({});
  const submit = async (form: FormData): Promise<void> => {
    setState({ busy: true });
    await run(form).then(
      () => setState({}),
      (error: unknown) => setState({ error: error as Error }),
    );
    refresh();
  };
  return (
    <form
      onSubmit={(event) => {
        event.preventDefault();
        if (!state.busy) void submit(new FormData(event.currentTarget));
      }}
    >
      <h3>Run again</h3>
      {children}
      {state.error && <Failure error={state.error} />}
      <p class="actions">
        <button class="primary" disabled={status.value !== "live"} aria-busy={state.busy}>
          {label}
        </button>
      </p>
    </form>
  );
}
