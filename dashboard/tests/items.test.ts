// Instances of a `for_each` appear by their items, also where the API gives only ids.

import { expect } from "@playwright/test";
import { expectAccessible, test, until } from "./cluster";

const MARKUP = "<img src=x><b>bold</b>";
const LONG = "x".repeat(300);
const CUT = `${"x".repeat(99)}…`;

test.use({ options: "--queens 1 --foragers 1" });

test("waiting work is named by its items, as text of a limited length", async ({ page, cluster }) => {
  const nodes = { build: { tool: "noop" }, sign: { approval: { prompt: "Ship it?" }, after: ["build"] } };
  await cluster.submit("ship", { each: { for_each: ["eu", MARKUP, LONG], graph: { nodes } } });
  await cluster.submit("mail", { send: { for_each: ["ann"], tool: "send", timeout: "500ms" } });
  const approvals = ["eu", MARKUP, CUT].map((item) => `each (${item}) › sign`);
  const rows = [...approvals.map((name) => `ship/${name}`), "mail/send (ann)"];
  const [names, dialog] = [
    page.getByRole("table", { name: "Pending" }).getByRole("rowheader"),
    page.getByRole("dialog"),
  ];

  await page.goto("");
  await expect(names).toHaveText(rows);
  await page.goto("#/graphs/ship?node=each.0.sign");
  await expect(page.getByLabel("Summary").locator(".callout a")).toHaveText(approvals);
  await expect(page.getByLabel("Details")).toContainText("In the sub-graph of each (eu)");
  await expect(page.getByLabel("Details").getByRole("link", { name: "each (eu) › build" })).toBeVisible();

  await page.goto("#/pending");
  await expect(names).toHaveText(rows);
  await expectAccessible(page);
  for (const width of [390, 1440]) {
    await page.setViewportSize({ width, height: 900 });
    await expect(page.getByRole("button", { name: "Reject" }).last()).toBeInViewport({ ratio: 1 });
  }
  await page.getByRole("button", { name: "Approve" }).nth(1).click();
  await expect(dialog.getByRole("heading")).toHaveText(`Approve ${rows[1]}?`);
  await dialog.getByRole("button", { name: "Approve" }).click();
  await expect(names).toHaveText(rows.toSpliced(1, 1));
  await page.getByRole("link", { name: "mail/send (ann)" }).click();
  await page.getByRole("button", { name: "Decide" }).click();
  await expect(dialog.getByRole("heading")).toHaveText("What happened to send (ann)?");
});

test("the timeline and a forager name attempts by their items, which a retry can change", async ({ page, cluster }) => {
  cluster.write("list.json", JSON.stringify(["orders", MARKUP]));
  await cluster.submit("etl", {
    list: { run: `cat ${cluster.dir}/list.json`, output: "json" },
    load: { for_each: { $ref: "list" }, run: until("end") },
    fan: { array: { count: 1 }, tool: "noop" },
    "v.1.plain": { tool: "noop" },
  });
  await page.goto("#/foragers/forager-1");
  await expect(page.getByRole("rowheader")).toHaveText(["load (orders)", `load (${MARKUP})`]);
  await expect(page.getByRole("link", { name: "load (orders)" })).toHaveAttribute("title", "load[0]");

  await page.goto("#/graphs/etl?view=timeline");
  const bar = (name: string) => page.getByRole("link", { name: `${name}, attempt` });
  await expect(bar(`load (${MARKUP})`).locator("text")).toHaveText(`load (${MARKUP})`);
  for (const name of ["load (orders)", "fan[0]", "v.1.plain"]) await expect(bar(name)).toBeAttached();

  cluster.write("end");
  await cluster.run("graph", "wait", "etl");
  cluster.write("list.json", JSON.stringify(["refunds", "sales"]));
  await cluster.run("graph", "retry", "etl", "--from", "list");
  await expect(bar("load (refunds)").first()).toBeAttached({ timeout: 15_000 });
});

test("of 100,000 items, only the pages that are shown are read", async ({ page, cluster }) => {
  await cluster.submit("big", {
    ask: { for_each: Array.from({ length: 100_000 }, (_, index) => `i${index}`), approval: { prompt: "Go?" } },
  });
  const reads: string[] = [];
  page.on("request", (request) => /\/nodes\b/.test(request.url()) && reads.push(request.url()));
  const { next } = await (await page.request.get("v1/pending?limit=75")).json();
  await page.goto(`#/pending?after=${encodeURIComponent(next)}`);
  await expect(page.getByRole("rowheader")).toHaveText(
    Array.from({ length: 50 }, (_, row) => `big/ask (i${75 + row})`),
  );
  expect(new Set(reads).size).toBe(2);

  // Running 100,000 items takes too long, so the test supplies a timeline with a bar on each page of them.
  const attempts = Array.from({ length: 1_000 }, (_, at) => {
    const state = at === 999 ? "failed" : "succeeded";
    return { id: `ask[${at * 100 + 99}]`, number: 1, epoch: 1, state, assigned_ms: at, closed_ms: at + 1 };
  });
  await page.route("**/timeline*", async (route) => {
    const foragers = [{ name: "forager-1", attempts, load: [], total_attempts: attempts.length }];
    const drawn = { start_ms: 0, end_ms: 1_000, foragers, total_attempts: attempts.length };
    await route.fulfill({ json: { ...(await (await route.fetch()).json()), ...drawn } });
  });
  reads.length = 0;
  await page.goto("#/graphs/big?view=timeline");
  await expect(page.locator('.gantt [aria-label^="ask (i"]')).toHaveCount(50);
  await expect(page.locator('.gantt [aria-label^="ask (i99999), attempt 1: failed"]')).toBeAttached();
  expect(new Set(reads).size).toBe(50);
});
