// Lists and downloads the outputs of an instance, or of a whole array.

import type { JSX } from "preact";
import { useState } from "preact/hooks";
import { api, call } from "../api/client";
import { usePoll } from "../api/poll";
import type { Schemas } from "../api/types";
import { Download } from "../components/download";
import { Loaded } from "../components/feedback";
import { Table } from "../components/layout";
import { bytes, plural, visible } from "../format";

const PAGE_SIZE = 20;
/** A header and the padding of one file in a tar archive. */
const TAR_BYTES_PER_FILE = 1_024;

export function Files({
  title = "Files",
  graph,
  node: name,
  fence,
  outputs,
}: {
  title?: string;
  graph: string;
  node: string;
  /** Selects the files that this failed attempt kept, instead of the outputs. */
  fence?: number;
  outputs: Schemas["Outputs"];
}): JSX.Element {
  const node = fence === undefined ? name : `${name}@${fence}`;
  // The `after` of each page that leads to the one shown.
  const [cursors, setCursors] = useState<string[]>([]);
  const after = cursors.at(-1);
  const params = { path: { id: graph, node }, query: { after, limit: PAGE_SIZE } };
  const load = (): Promise<Schemas["FilePage"]> => call(api.GET("/v1/graphs/{id}/nodes/{node}/files", { params }));
  const page = usePoll(after ?? "", load, 60_000, String(outputs.files));
  const base = `/v1/graphs/${encodeURIComponent(graph)}/nodes/${encodeURIComponent(node)}/files`;
  const command = `antfarm node download '${graph}/${name}'${fence === undefined ? "" : ` --fence ${fence}`} --to DIR`;
  const size = outputs.bytes + outputs.files * TAR_BYTES_PER_FILE;
  const [next, without] = [page.data?.next, page.data?.instances_without_files];
  return (
    <section class="files" aria-label={title}>
      <h3>{title}</h3>
      <p>
        {plural(outputs.files, "file")}, {bytes(outputs.bytes)}
        {!!without && `; ${plural(without, "instance")} without files`}.{" "}
        <Download of={{ target: `${base}/archive`, name: `${graph}-${node}.tar`, size, command }}>
          Download all
        </Download>
      </p>
      <Loaded from={page}>
        {({ files }) => (
          <Table label="List of files" headings={["Path", ">Size"]}>
            {files.map((file) => (
              <File key={file.path} file={file} base={base} command={command} />
            ))}
          </Table>
        )}
      </Loaded>
      {(after != null || next != null) && (
        <nav class="pager" aria-label="Pages of files">
          <button disabled={after == null} onClick={() => setCursors(cursors.slice(0, -1))}>
            Previous
          </button>
          <button disabled={next == null} onClick={() => next != null && setCursors([...cursors, next])}>
            Next
          </button>
        </nav>
      )}
    </section>
  );
}

function File({ file, base, command }: { file: Schemas["File"]; base: string; command: string }): JSX.Element {
  const { path, kind, bytes: size, target } = file;
  const name = path.slice(path.lastIndexOf("/") + 1);
  return (
    <tr>
      <th scope="row">
        {kind === "file" ? (
          <Download of={{ target: `${base}/content?path=${encodeURIComponent(path)}`, name, size, command }} isLink>
            {visible(path)}
          </Download>
        ) : (
          visible(path) + (kind === "directory" ? "/" : "")
        )}
        {target != null && <small>link to {visible(target)}</small>}
      </th>
      <td class="number">{kind === "file" && bytes(size)}</td>
    </tr>
  );
}
