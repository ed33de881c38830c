// Saves a response as a file, without opening it as a page and without holding a large one in memory.

import { bytes } from "../format";
import { ApiError } from "./client";
import { authorization, server, token } from "./connection";
import type { Problem } from "./types";

/** Larger files are streamed to the disk. */
const MAX_BUFFERED_BYTES = 64 << 20;
/** How long a queen may take to start its response. The body has no time limit. */
const RESPONSE_TIMEOUT_MS = 30_000;

/** Only Chromium has this, and only on https or localhost. */
type Picker = (options: { suggestedName: string }) => Promise<FileSystemFileHandle>;

export interface Source {
  /** The path and query of the request. */
  target: string;
  name: string;
  /** The approximate size, or 0 if the cluster's limits keep it small. */
  size: number;
  /** The command to suggest if this browser cannot save it. */
  command?: string;
}

/** Throws if the queen refuses, or if the response breaks off. The browser reports its own broken downloads. */
export async function download({ target, name, size, command }: Source): Promise<void> {
  const safeName = name.replace(/[\p{Cc}\p{Bidi_Control}/\\]/gu, "_");
  if (size <= MAX_BUFFERED_BYTES) {
    saveBlob(await (await open(target)).blob().catch(broken), safeName);
  } else if (!token.value) {
    // Ask first, because a link would save an error as the file, or replace the page with it.
    await (await open(target)).body?.cancel();
    follow(server.value + target, safeName);
  } else {
    // A link cannot carry the token.
    const pick = (window as { showSaveFilePicker?: Picker }).showSaveFilePicker;
    const advice = command ? ` Run: ${command}` : "";
    if (!pick) throw new Error(`With a token, this browser can save at most ${bytes(MAX_BUFFERED_BYTES)}.${advice}`);
    const file = await pick({ suggestedName: safeName }).catch((error: unknown) => {
      if ((error as Error).name !== "AbortError") throw error;
    });
    // The browser writes to a temporary file, and discards it if the response breaks off.
    if (file) await (await open(target)).body?.pipeTo(await file.createWritable()).catch(broken);
  }
}

/** The type is replaced, because the blob's URL has this page's origin. */
export function saveBlob(content: Blob, name: string): void {
  const href = URL.createObjectURL(content.slice(0, content.size, "application/octet-stream"));
  follow(href, name);
  URL.revokeObjectURL(href);
}

function follow(href: string, name: string): void {
  Object.assign(document.createElement("a"), { href, download: name }).click();
}

async function open(target: string): Promise<Response> {
  const controller = new AbortController();
  const timer = setTimeout(() => controller.abort(), RESPONSE_TIMEOUT_MS);
  const response = await fetch(server.value + target, { headers: authorization(), signal: controller.signal })
    .catch(() => {
      throw new Error("The queen did not respond.");
    })
    .finally(() => clearTimeout(timer));
  if (response.ok) return response;
  const problem = (await response.json().catch(() => undefined)) as Problem | undefined;
  throw problem ? new ApiError(problem) : new Error(`The server returned HTTP ${response.status}.`);
}

function broken(cause: unknown): never {
  throw new Error("The download broke off, and nothing was saved. The queen's log may have the cause.", { cause });
}
