// The main path through the page: submit a graph, follow its log, and read its result.

import { expect, type Page } from "@playwright/test";
import { expectAccessible, until, type Cluster } from "./cluster";

/** Starts at the empty list of graphs. Calls `halfway` while the node `live/load` runs. */
export async function submitAndWatch(page: Page, cluster: Cluster, halfway?: () => Promise<void>): Promise<void> {
  await expect(page.getByText("There are no graphs yet")).toBeVisible();
  await page.getByRole("link", { name: "Submit a graph" }).click();
  const document = page.getByLabel("Graph document");
  await document.fill("id: live\nnodes:\n  a: {tool: echo, after: [missing]}\n");
  await page.getByRole("button", { name: "Submit" }).click();
  await expect(page.getByRole("alert")).toContainText(/Line 3.*missing/);
  await expectAccessible(page);

  const command = `echo first >&2; ${until("more")}; echo second >&2; ${until("end")}`;
  await document.fill(
    `id: live\nparams: {n: 1}\nnodes:\n  load: {run: "${command}"}\n  report: {tool: echo, args: {n: {$param: n}}, after: [load]}\n`,
  );
  await page.getByLabel("Parameters").fill("n=7");
  await page.getByRole("button", { name: "Submit" }).click();
  await expect(page.getByRole("link", { name: "report: 1 waiting" })).toBeVisible();
  await page.getByRole("link", { name: "load: 1 running" }).click();
  await expect(page.getByLabel("Log")).toHaveText("first");
  await halfway?.();
  cluster.write("more");
  await expect(page.getByLabel("Log")).toHaveText("first second");
  const headers = { authorization: `Bearer ${await cluster.variable("ANTFARM_TOKEN")}` };
  const attempts = new URL("v1/graphs/live/nodes/load/attempts", page.url()).href;
  const [{ fence, epoch }] = (await (await page.request.get(attempts, { headers })).json()).attempts;
  await expect(page.getByRole("table", { name: "Attempts" }).getByRole("cell")).toContainText([
    /running/,
    /forager/,
    `${epoch}`,
    `${fence}`,
  ]);
  await expectAccessible(page);
  cluster.write("end");
  await page.getByRole("link", { name: "report: 1 succeeded" }).click();
  await expect(page.getByLabel("Result")).toHaveText('{ "n": 7 }');
  await expect(page.getByRole("heading", { level: 1 })).toHaveText("live succeeded");
}
