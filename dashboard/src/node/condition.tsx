// A node's `if`, with its verdict and the values that it read.

import type { JSX } from "preact";
import type { Schemas } from "../api/types";
import { Table } from "../components/layout";
import { Badge } from "../components/state";

export function Condition({
  of: { expression, per_item, verdict, values },
}: {
  of: Schemas["ConditionView"];
}): JSX.Element {
  return (
    <section class="condition" aria-label="Condition">
      <h3>Condition {verdict != null && <Badge state={String(verdict)} as={verdict ? "good" : "idle"} />}</h3>
      <pre role="group" aria-label="Expression" tabIndex={0}>
        {expression}
      </pre>
      {values && (
        <Table label="Values" headings={["Name", "Value"]}>
          {values.map(({ path, value }) => (
            <tr key={path}>
              <th scope="row">{path}</th>
              <td>
                <code>{value}</code>
              </td>
            </tr>
          ))}
        </Table>
      )}
      {per_item && <p class="muted">It is evaluated for each item.</p>}
    </section>
  );
}
