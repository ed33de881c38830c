// Fills a cluster with work and a failover, and saves a screenshot of every view in test-results/screenshots.

import process from "node:process";
import { expect } from "@playwright/test";
import { test, workflow } from "./cluster";

test.use({ options: "--label 1:zone=a --label 2:zone=b --label 3:gpu=a100" });

test("every view", async ({ page, cluster }) => {
  test.setTimeout(300_000);
  const log = 'for n in 1 2 3 4; do echo "batch $n: 25000 rows" >&2; sleep 0.3; done';
  const nightly = {
    list: { tool: "echo", args: ["orders", "customers", "payments", "refunds", "sessions"] },
    extract: { for_each: { $ref: "list" }, run: log, args: { TABLE: { $item: "" } } },
    rates: { run: "[ -e tried ] || { touch tried; sleep 1; echo 'HTTP 503' >&2; exit 1; }; sleep 2", retries: 2 },
    transform: { tool: "sleep", args: { ms: 2_500 }, array: { count: 40 }, after: ["extract", "rates"] },
    validate: {
      run: `${log}; echo "error: 12 $TABLE have no customer" >&2; exit 1`,
      args: { TABLE: "orders" },
      after: ["transform"],
    },
    index: { tool: "sleep", args: { ms: 1_500 }, after: ["transform"] },
    publish: { tool: "noop", after: ["validate", "index"] },
  };
  await cluster.submit("nightly-etl", nightly, { on_failure: "continue" });
  for (const [id, times, tool] of [
    ["heartbeat", "every: 3s", "noop"],
    ["probe", "every: 10s", "fail"],
    ["reports", "cron: '30 2 * * *'", "noop"],
  ]) {
    await cluster.run(
      "schedule",
      "apply",
      cluster.write("s.yaml", `{id: ${id}, ${times}, graph: {nodes: {a: {tool: ${tool}}}}}`),
    );
  }
  await page.goto("#/graphs/nightly-etl");
  await expect(page.getByRole("link", { name: /^transform: .*succeeded/ })).toBeVisible();
  process.kill((await cluster.leader()).queen.pid, "SIGKILL");
  await expect(page.getByRole("link", { name: "validate: 1 failed" })).toBeVisible();
  await cluster.run("drill", "run", "kill-leader", "--trials", "1", "--yes");
  await cluster.submit("invoices", { send: { tool: "send", timeout: "1s" } });
  const rollout = {
    lint: { tool: "fail", retries: 0, optional: true },
    sign: { approval: { prompt: "Deploy to this region?" }, after: ["lint"] },
    deploy: { tool: "noop", if: "results.sign" },
  };
  await cluster.submit("release", { region: { array: { count: 2 }, graph: { nodes: rollout } } });
  await cluster.submit(
    "genomes",
    workflow(500, (lane) => 300 + ((lane * 37) % 900)),
  );
  await page.goto("#/graphs/genomes");
  await expect(page.getByRole("link", { name: /^align.*succeeded/ })).toBeVisible({ timeout: 60_000 });

  const views = {
    home: "",
    cluster: "cluster",
    graphs: "graphs",
    picture: "graphs/nightly-etl?node=validate",
    log: "graphs/nightly-etl?node=validate&view=log&search=rows",
    definition: "graphs/nightly-etl?view=definition",
    again: "graphs/nightly-etl?view=again",
    grouped: "graphs/genomes?group=2",
    timeline: "graphs/nightly-etl?view=timeline",
    nodes: "graphs/nightly-etl?view=nodes&node=transform",
    decision: "graphs/invoices?node=send",
    approval: "graphs/release?node=region.1.sign",
    pending: "pending",
    submit: "submit",
    foragers: "foragers",
    forager: "foragers/forager-3",
    schedules: "schedules",
    schedule: "schedules/probe",
  };
  for (const [name, route] of Object.entries(views)) {
    await page.goto(`#/${route}`);
    await expect(page.locator(".card").first()).toBeVisible();
    await page.waitForTimeout(1_000); // for the panels that load last
    for (const colorScheme of ["light", "dark"] as const) {
      await page.emulateMedia({ colorScheme });
      await expect(page.locator("html")).toHaveCSS("color-scheme", colorScheme);
      await page.screenshot({ path: `test-results/screenshots/${name}-${colorScheme}.png` });
    }
  }
});
