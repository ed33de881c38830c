// Tokens, queens, foragers and schedules.

import process from "node:process";
import { expect } from "@playwright/test";
import { confirm, expectAccessible, test } from "./cluster";

test.describe("with TLS and tokens", () => {
  test.use({ options: "--secure --no-restart" });

  test("a read-only token sees everything, changes nothing, and ends with its revocation", async ({
    page,
    cluster,
  }) => {
    await cluster.submit("watched", { wait: { tool: "sleep", args: { ms: 600_000 } } });
    const secret = (await cluster.run("token", "create", "viewer", "--role", "read")).trim();
    const logIn = async (token: string) => {
      await page.getByLabel("Token").fill(token);
      await page.getByRole("button", { name: "Log in" }).click();
    };
    await page.goto("#/graphs/watched");
    await logIn("aft_wrong");
    await expect(page.getByRole("alert")).toContainText("Login failed");
    await expectAccessible(page);
    await logIn(secret);
    await expect(page.getByText("viewer (read)")).toBeVisible();
    await page.reload();
    await expect(page.getByRole("link", { name: /^wait: / })).toBeVisible();
    await expect(page.getByRole("button", { name: /Pause|Cancel/ })).toHaveCount(0);

    process.kill(cluster.queens[0].pid, "SIGKILL");
    for (const [section, content] of [
      ["Foragers", "forager-3"],
      ["Cluster", "unreachable"],
      ["Graphs", "watched"],
    ]) {
      await page.getByRole("link", { name: section, exact: true }).click();
      await expect(page.getByRole("table").first()).toContainText(content);
      await expect(page.getByRole("main").locator("button, .button")).toHaveCount(0);
    }
    await cluster.run("token", "revoke", "viewer");
    await expect(page.getByRole("alert")).toContainText("viewer was revoked");
    expect(await page.evaluate("sessionStorage.length + localStorage.length")).toBe(0);
  });
});

test.describe("with labels", () => {
  test.use({ options: "--label 2:gpu=a100" });

  test("an operator transfers leadership, drains a forager and runs a schedule", async ({ page, cluster }) => {
    await page.goto("#/cluster");
    const follower = page.getByRole("row").filter({ hasText: "Make leader" }).first();
    const [name] = /Queen \d/.exec(await follower.innerText()) ?? [];
    await confirm(page, "Make leader");
    await expect(page.getByLabel("Leaders and drills")).toContainText(`${name} became leader`);
    await page.request.put("v1/drills/drill-0000000000000001", { data: { plan: "<b>manual</b>" } });
    await expect(page.getByLabel("Leaders and drills")).toContainText("Drill: <b>manual</b>");
    await expectAccessible(page);

    await page.getByRole("link", { name: "Foragers" }).click();
    await expect(page.getByRole("row", { name: "forager-2" })).toContainText(/ready.*0 of 8.*valid.*gpu=a100/);
    await expectAccessible(page);
    await page.getByRole("link", { name: "forager-2" }).click();
    await expect(page.getByText("has no open attempts")).toBeVisible();
    await confirm(page, "Drain");
    expect(await cluster.run("forager", "show", "forager-2")).toContain("draining");
    await page.getByRole("button", { name: "Undrain" }).click();
    await expect(page.getByText("ready", { exact: true })).toBeVisible();
    await expectAccessible(page);

    await page.getByRole("link", { name: "Schedules" }).click();
    await expect(page.getByText("There are no schedules")).toBeVisible();
    await cluster.run(
      "schedule",
      "apply",
      cluster.write("s.yaml", "{id: yearly, cron: '0 0 1 1 *', graph: {nodes: {a: {tool: noop}}}}"),
    );
    await expect(page.getByRole("row", { name: "yearly" })).toContainText(/in \d+.*none yet/);
    await confirm(page, "Run now");
    await expect(page.getByLabel("Oldest first: succeeded")).toBeVisible();
    await expectAccessible(page);
    await page.getByRole("link", { name: "yearly" }).click();
    await expect(page.getByRole("table", { name: "Recent runs" })).toContainText(/succeeded.*manual/);
    await expectAccessible(page);

    await page.getByRole("button", { name: "Dark theme" }).click();
    await page.reload();
    await expect(page.locator("html")).toHaveCSS("color-scheme", "dark");
  });
});

test("the pages show a drill's result and the foragers' versions", async ({ page, cluster }) => {
  const version = (await cluster.run("--version")).trim().split(" ")[1];
  await page.goto("#/foragers");
  await expect(page.getByRole("cell", { name: version, exact: true })).toHaveCount(3);
  await page.getByRole("link", { name: "Cluster", exact: true }).click();
  const results = page.getByRole("region", { name: "Drill results" });
  await expect(results).toContainText("No results yet");
  const drill = "/v1/drills/drill-0000000000000001";
  const result = { name: "our-own", state: "passed", trials: 2, write_gap_ms: 40, detail: "<b>text</b>" };
  await expect(async () => {
    await page.request.put(drill, { data: { plan: "test" } });
    await expect(await page.request.post(`${drill}/end`, { data: { state: "passed", results: [result] } })).toBeOK();
  }).toPass();
  await page.reload();
  await expect(results.getByRole("row", { name: /our-own passed/ })).toContainText("40 ms<b>text</b>");
  await expect(results).toContainText("last passed");
  await expectAccessible(page);
});
