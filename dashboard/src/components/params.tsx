// Fields for the parameters of a graph. Values are text, as on the command line.

import type { JSX } from "preact";

export interface Param {
  name: string;
  /** The text that was given for it, or null if it takes its default. */
  value: string | null;
}

export function ParamFields({ params }: { params: Param[] }): JSX.Element | null {
  if (params.length === 0) return null;
  return (
    <fieldset class="params">
      <legend>Parameters (lists and maps as JSON)</legend>
      {params.map(({ name, value }) => (
        <label key={name}>
          {name}
          <textarea
            name={`param.${name}`}
            rows={1}
            spellcheck={false}
            defaultValue={value ?? ""}
            placeholder={value === null ? "its default" : undefined}
          />
        </label>
      ))}
    </fieldset>
  );
}

/** The form's values by name. An empty field stands for the default only if the parameter had no value before. */
export function paramValues(form: FormData, params: Param[]): Record<string, string> {
  return Object.fromEntries(
    params.flatMap(({ name, value }) => {
      const text = form.get(`param.${name}`);
      return typeof text === "string" && (text !== "" || value !== null) ? [[name, text]] : [];
    }),
  );
}
