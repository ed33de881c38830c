// Follows the log of one attempt.

import type { JSX } from "preact";
import { useLayoutEffect, useMemo, useRef, useState } from "preact/hooks";
import { api, call } from "../api/client";
import { saveBlob } from "../api/download";
import { usePoll } from "../api/poll";
import { announce } from "../components/action";
import { Loaded, Message } from "../components/feedback";
import { count } from "../format";
import { Matches } from "./matches";

/** The end of a log that is drawn, and the end that is kept for a search. */
const [MAX_DRAWN, MAX_SEARCHED] = [200_000, 2_000_000];
/** Enough for all that a forager keeps. */
const MAX_CHUNKS = 24;
// eslint-disable-next-line no-control-regex -- these are a terminal's colour codes
const COLOURS = /\u001b\[[0-9;]*m/g;

interface Path {
  id: string;
  node: string;
  fence: number;
}

interface Text {
  text: string;
  offset: number;
  isCut: boolean;
  state?: string;
  isIncomplete?: boolean;
  detail?: string | null;
}

/**
 * `fallback` is the attempt's stored message, which is shown if the log is empty or gone. A view that offers a search
 * passes `search` even while it is empty, so that the whole log is kept.
 */
export function Log({
  path,
  fallback,
  search,
}: {
  path: Path;
  fallback?: string | null;
  search?: string;
}): JSX.Element {
  const limit = search === undefined ? MAX_DRAWN : MAX_SEARCHED;
  const known = useRef<Text>({ text: "", offset: 0, isCut: false });
  const [everyMs, setEveryMs] = useState(1_000);
  const [partial, setPartial] = useState<Text>();
  const load = async (): Promise<Text> => {
    let log = known.current;
    for (let [chunks, more] = [0, true]; more && chunks < MAX_CHUNKS; chunks++) {
      const params = { path, query: { offset: log.offset } };
      const chunk = await call(api.GET("/v1/graphs/{id}/nodes/{node}/attempts/{fence}/log/chunk", { params }));
      const text =
        log.text + (chunk.omitted_bytes ? `\n[${count(chunk.omitted_bytes)} bytes omitted]\n` : "") + chunk.text;
      const isCut = log.isCut || text.length > limit;
      more = chunk.more;
      log = {
        text: text.slice(-limit),
        offset: chunk.next_offset,
        isCut,
        state: more ? "running" : chunk.state,
        isIncomplete: chunk.incomplete,
        detail: chunk.detail,
      };
      if (more) setPartial(log);
    }
    setPartial(undefined);
    setEveryMs(log.state === "running" ? 1_000 : log.state === "ended" ? 60_000 : 3_000);
    return (known.current = log);
  };
  const polled = usePoll(String(path.fence), load, everyMs);
  const data = partial ?? polled.data;
  const stored = data?.text ? data.text : (fallback ?? "");
  const plain = useMemo(() => stored.replace(COLOURS, ""), [stored]);
  return (
    <Loaded from={{ ...polled, data }}>
      {({ text, isCut, isIncomplete, state, detail }) => (
        <>
          {plain && (search ? <Matches text={plain} search={search} /> : <Tail text={plain.slice(-MAX_DRAWN)} />)}
          <p class="muted">
            {state === "missing"
              ? "No output, or the forager has removed the log. "
              : detail && <Message text={`${detail}. `} />}
            {state === "running" && (partial ? "Loading… " : text ? "Following. " : "No output yet. ")}
            {state === "ended" && !text && "No output. "}
            {!text && fallback && "This is its stored message. "}
            {isIncomplete && "This is the last checkpoint in the object store, and may be incomplete. "}
            {search
              ? isCut && "Only the end was searched. "
              : (isCut || plain.length > MAX_DRAWN) && "Only the end is shown. "}
            {text && <button onClick={() => void download(path)}>Download</button>}
          </p>
        </>
      )}
    </Loaded>
  );
}

async function download(path: Path): Promise<void> {
  try {
    const request = api.GET("/v1/graphs/{id}/nodes/{node}/attempts/{fence}/log", { params: { path }, parseAs: "blob" });
    saveBlob(await call(request), `${path.id}.${path.node}.${path.fence}.log`);
  } catch (error) {
    announce((error as Error).message, true);
  }
}

/** Keeps the end in view, unless the user has scrolled away from it. */
function Tail({ text }: { text: string }): JSX.Element {
  const [element, follows] = [useRef<HTMLPreElement>(null), useRef(true)];
  useLayoutEffect(() => {
    if (follows.current) element.current?.scrollTo(0, element.current.scrollHeight);
  }, [element, follows, text]);
  return (
    <pre
      ref={element}
      role="group"
      aria-label="Log"
      tabIndex={0}
      onScroll={({ currentTarget: { scrollTop, scrollHeight, clientHeight } }) =>
        (follows.current = scrollTop + clientHeight > scrollHeight - 20)
      }
    >
      {text}
    </pre>
  );
}
