// Buttons that save a file or a bundle.

import type { ComponentChildren, JSX } from "preact";
import { useState } from "preact/hooks";
import { download, type Source } from "../api/download";
import { announce } from "./action";

export function Download({
  of,
  label,
  isLink = false,
  children,
}: {
  of: Source;
  label?: string;
  isLink?: boolean;
  children: ComponentChildren;
}): JSX.Element {
  const [isBusy, setBusy] = useState(false);
  const save = (): void => {
    if (isBusy) return;
    setBusy(true);
    void download(of)
      .catch((error: unknown) => announce((error as Error).message, true))
      .finally(() => setBusy(false));
  };
  return (
    <button class={isLink ? "link" : undefined} aria-label={label} title={label} aria-busy={isBusy} onClick={save}>
      {children}
    </button>
  );
}

/** The start of a bundle's digest, which saves its archive. */
export function Bundle({ digest }: { digest: string }): JSX.Element {
  const short = digest.slice(0, 12);
  const source = { target: `/v1/bundles/${digest}`, name: `${digest}.tar`, size: 0 };
  return (
    <Download of={source} label={`Download the bundle ${short}`} isLink>
      {short}
    </Download>
  );
}
