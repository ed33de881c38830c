// Watching, debugging and controlling graphs.

import { readFileSync } from "node:fs";
import { expect } from "@playwright/test";
import { confirm, expectAccessible, test, workflow } from "./cluster";
import { submitAndWatch } from "./main-path";

test("a submitted graph is watched while it runs, with its live log", async ({ page, cluster }) => {
  await page.goto("#/graphs");
  await submitAndWatch(page, cluster);
});

test("a failure leads to its log, and a retry is marked on the timeline", async ({ page, cluster }) => {
  const run = "[ -e fixed ] || { echo 'no such table' >&2; exit 3; }";
  await cluster.submit("etl", { load: { run, shell: "bash" } });
  await page.goto("#/graphs?state=failed");
  await page.getByRole("link", { name: "etl" }).click();
  await expect(page.getByLabel("Summary")).toContainText(/load failed on \S+: exit code 3: no such table/);
  await page.getByLabel("Summary").getByRole("link", { name: "load" }).click();
  await expect(page.getByLabel("Command")).toHaveText(run);
  await expect(page.getByLabel("Log")).toHaveText("no such table");
  await expectAccessible(page);
  cluster.write("fixed");
  await confirm(page, "Retry");
  await expect(page.getByRole("heading", { level: 1 })).toHaveText("etl succeeded");
  await page.getByRole("link", { name: "Timeline" }).click();
  await expect(page.getByRole("link", { name: /load, attempt 1: failed/ })).toBeVisible();
  await expect(page.getByRole("link", { name: /load, attempt 2: succeeded/ }).locator(".retry")).toBeVisible();
  await page.getByLabel("Show attempt 1").check();
  await expect(page.getByLabel("Log")).toHaveText("no such table");
  const [download] = await Promise.all([
    page.waitForEvent("download"),
    page.getByRole("button", { name: "Download" }).click(),
  ]);
  expect(readFileSync(await download.path(), "utf8")).toBe("no such table\n");
  await expectAccessible(page);
});

test("a revision replaces the picture, and its attempts say who made it", async ({ page, cluster }) => {
  await cluster.submit("etl", { load: { run: "exit 3" } });
  await page.goto("#/graphs/etl?node=load");
  await expect(page.getByRole("heading", { level: 1 })).toHaveText("etl failed");
  const data = { nodes: { check: { tool: "noop" }, load: { run: "true" } } };
  await expect(await page.request.post("v1/graphs/etl/runs?run=1&by=ada", { data })).toBeOK();
  await expect(page.getByLabel("Summary")).toContainText("revision 2 by ada");
  await expect(page.getByRole("region", { name: "Graph" }).getByRole("link", { name: /check/ })).toBeVisible();
  await expect(page.getByRole("table", { name: "Attempts" })).toContainText("revision 2 by ada");
});

test("a node with an unknown outcome is decided", async ({ page, cluster }) => {
  await cluster.submit("mail", {
    send: { tool: "send", timeout: "500ms" },
    archive: { tool: "echo", args: { $ref: "send" } },
  });
  await page.goto("#/graphs/mail?node=send");
  await page.getByRole("button", { name: "Decide" }).click();
  const dialog = page.getByRole("dialog");
  await dialog.getByLabel("It took effect").check();
  await dialog.getByLabel("Result").fill('1, "by": "x"');
  await dialog.getByRole("button", { name: "Decide" }).click();
  await expect(dialog.getByRole("alert")).toContainText("not valid JSON");
  await expectAccessible(page);
  await dialog.getByLabel("Result").fill('{"receipt": 12345678901234567891}');
  await dialog.getByLabel("Reason").fill("it is in the outbox");
  await dialog.getByRole("button", { name: "Decide" }).click();
  await expect(page.getByText(/Decision: succeed.*it is in the outbox/)).toBeVisible();
  await page.getByRole("link", { name: "archive: 1 succeeded" }).click();
  await expect(page.getByLabel("Result")).toHaveText('{ "receipt": 12345678901234567891 }');
});

test("markup in a result, a log, an error and a link stays text", async ({ page, cluster }) => {
  const markup = '<img src=x onerror="document.title=1"><b>bold</b>';
  const nodes = {
    result: { tool: "echo", args: markup },
    log: { run: 'echo "$TEXT" >&2; exit 1', args: { TEXT: markup } },
  };
  await cluster.submit("markup", nodes, { on_failure: "continue" });
  for (const [node, label] of [
    ["result", "Result"],
    ["result", "Arguments"],
    ["log", "Log"],
    ["log", "Summary"],
  ]) {
    await page.goto(`#/graphs/markup?node=${node}`);
    await expect(page.getByLabel(label, { exact: true })).toContainText("<b>bold</b>");
    await expect(page.locator("img, b")).toHaveCount(0);
  }
  await page.goto(`#/graphs/${encodeURIComponent(markup)}`);
  await expect(page.getByRole("alert")).toContainText("there is no graph");
  await expect(page.locator("img, b")).toHaveCount(0);
});

test("large graphs are grouped, and a failed member is found", async ({ page, cluster }) => {
  const fan = { tool: "noop", array: { count: 4_000 } };
  await cluster.submit(
    "large",
    { ...workflow(500, () => 0), "call-77": { tool: "fail", retries: 0, after: ["sort-77"] }, fan },
    { on_failure: "continue" },
  );
  await page.goto("#/graphs/large");
  await expect(page.getByLabel("Graph", { exact: true }).last().getByRole("link")).toHaveCount(7);
  await page.getByRole("link", { name: "call-* (500 nodes): 499 succeeded, 1 failed" }).click();
  await expect(page.getByLabel("Details").getByRole("listitem").first()).toHaveText("call-77 failed");
  await page.getByRole("link", { name: "fan: 4,000 succeeded" }).click();
  await expect(page.getByLabel("Details").getByRole("listitem").first()).toHaveText("fan[0] succeeded");
  await expectAccessible(page);
  await page.getByLabel("Index").fill("3999");
  await page.keyboard.press("Enter");
  await expect(page.getByRole("heading", { name: "fan[3999] succeeded" })).toBeVisible();
  // A prefetched attempt that a forager returns counts too, so the total varies from run to run.
  const { total_attempts: total } = await (await fetch(`${cluster.dashboard}v1/graphs/large/timeline`)).json();
  expect(total).toBeGreaterThanOrEqual(6_001);
  const summary = page.getByText(`${total.toLocaleString("en-US")} attempts are drawn`);
  await page.getByRole("link", { name: "Timeline" }).click();
  await expect(summary).toBeVisible();
  await expect(page.getByRole("link", { name: /call-77, attempt 1: failed/ })).toBeVisible();
  await page.getByTitle("Zoom in").first().click();
  await expect(summary).toHaveCount(0);
  await page.getByRole("link", { name: "Show the whole timeline" }).click();
  await expect(summary).toBeVisible();
});

test("the keyboard alone searches, opens, pauses and cancels a graph", async ({ page, cluster }) => {
  for (let number = 0; number < 52; number++) {
    const body = JSON.stringify({ id: `job-${number}`, nodes: { wait: { tool: "sleep", args: { ms: 600_000 } } } });
    expect((await page.request.post("v1/graphs", { data: body })).ok()).toBe(true);
  }
  const press = async (role: "link" | "button", name: string | RegExp) => {
    const target = page.getByRole(role, { name, exact: true });
    await expect(target).toBeVisible();
    // A search by role is slow on a long page, so it is repeated only if the element has been replaced.
    const hasFocus = (element: Element) => element.isConnected && element === element.ownerDocument.activeElement;
    const isSettled = (element: Element) => !element.isConnected || element === element.ownerDocument.activeElement;
    while (!(await target.evaluate(hasFocus))) {
      const element = await target.elementHandle();
      while (element && !(await element.evaluate(isSettled))) await page.keyboard.press("Tab");
    }
    await page.keyboard.press("Enter");
  };
  await page.goto("#/graphs");
  await expect(page.getByRole("rowheader").first()).toHaveText("job-51");
  await press("link", "Next page");
  await expect(page.getByRole("rowheader")).toHaveText(["job-1", "job-0"]);
  await expectAccessible(page);
  await page.keyboard.type("/B-17");
  await expect(page.getByRole("rowheader")).toHaveText(["job-17"]);
  await press("link", "job-17");
  await press("link", /^wait: /);
  await expect(page.getByLabel("Details")).toBeFocused();
  await page.keyboard.press("Escape");
  await expect(page.getByRole("link", { name: /^wait: / })).toBeFocused();
  await press("button", "Pause");
  await expect(page.getByRole("heading", { level: 1 })).toHaveText("job-17 paused");
  await press("button", "Cancel");
  await expect(page.getByRole("button", { name: "Go back" })).toBeFocused();
  await page.keyboard.press("Enter");
  expect(await cluster.run("graph", "show", "job-17")).toContain("paused");
  await press("button", "Cancel");
  await press("button", "Cancel graph");
  await expect(page.getByRole("heading", { level: 1 })).toHaveText("job-17 cancelled");
});

test("a result that masking changed is marked in the summary and at its attempt", async ({ page, cluster }) => {
  await cluster.submit("secret", { path: { tool: "locate", array: { count: 7 } } });
  await page.goto("#/graphs/secret");
  const summary = page.getByLabel("Summary");
  await expect(summary).toContainText(/Masking changed the results of path\[0\], .*path\[4\] and 2 more/);
  await summary.getByRole("link", { name: "path[1]" }).click();
  await expect(page.getByRole("table", { name: "Attempts" })).toContainText("result masked");
  await expect(page.getByLabel("Explanation")).toContainText("masking replaced a secret");
  await expect(page.getByLabel("Result")).toContainText("/srv/***/day.csv");
  await expectAccessible(page);
});
