// One line about an instance that failed, expired or needs a decision.

import type { JSX } from "preact";
import type { Schemas } from "../api/types";
import { Message } from "../components/feedback";
import { tone } from "../components/state";
import { instanceName, words } from "../format";
import { nodeLink } from "../router";

export function Trouble({
  of: { id, item, state, reason, cause = reason, forager },
  isTolerated = false,
  href,
}: {
  of: Schemas["TroubleView"];
  isTolerated?: boolean;
  /** Where the name leads, if the instance's graph is not the open one. */
  href?: string;
}): JSX.Element {
  return (
    <p class={`callout clipped ${tone(isTolerated ? "tolerated" : state)}`}>
      <a href={href ?? nodeLink(id)} title={id}>
        {instanceName({ id, item })}
      </a>{" "}
      {words(state)}
      {isTolerated && " (tolerated)"}
      {forager && ` on ${forager}`}
      {cause ? <Message text={`: ${cause}`} /> : state === "expired" && ": its deadline passed"}
    </p>
  );
}
