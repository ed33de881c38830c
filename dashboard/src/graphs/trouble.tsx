// One line about an instance that failed, expired or needs a decision.

import type { JSX } from "preact";
import type { Schemas } from "../api/types";
import { Message } from "../components/feedback";
import { tone } from "../components/state";
import { words } from "../format";
import { nodeLink } from "../router";

export function Trouble({
  of: { id, state, reason, cause = reason, forager },
  isTolerated = false,
}: {
  of: Schemas["TroubleView"];
  isTolerated?: boolean;
}): JSX.Element {
  return (
    <p class={`callout clipped ${tone(isTolerated ? "tolerated" : state)}`}>
      <a href={nodeLink(id)}>{id}</a> {words(state)}
      {isTolerated && " (tolerated)"}
      {forager && ` on ${forager}`}
      {cause && <Message text={`: ${cause}`} />}
    </p>
  );
}
