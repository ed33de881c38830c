// The archive, and a schedule's grid of runs.

import { readFileSync } from "node:fs";
import process from "node:process";
import { expect } from "@playwright/test";
import { expectAccessible, test } from "./cluster";

test.use({ options: "--secure --queens 1 --foragers 1" });

test("archived runs appear in the grid and the archive, with their logs and who started them", async ({
  page,
  cluster,
}) => {
  const config = "farm/queen-1/queen.toml";
  cluster.write(config, readFileSync(`${cluster.dir}/${config}`, "utf8").replace(/^finished = .*/m, 'finished = "0s"'));
  process.kill(cluster.queens[0].pid, "SIGKILL"); // `dev` starts it again
  const nodes = { fetch: { tool: "noop" }, load: { run: "echo '<b>full</b>' >&2; exit 3", after: ["fetch"] } };
  const schedule = { id: "yearly", cron: "0 0 1 1 *", overlap: "allow", graph: { nodes } };
  await expect(() => cluster.run("schedule", "apply", cluster.write("s.json", JSON.stringify(schedule)))).toPass();
  await cluster.run("schedule", "trigger", "yearly");
  await cluster.run("schedule", "trigger", "yearly");
  await expect.poll(() => cluster.run("graph", "list", "--archived")).toMatch(/failed[^]*yearly.*failed/);
  await expect.poll(() => cluster.run("graph", "list")).not.toContain("yearly");

  await page.goto("#/schedules/yearly");
  await page.getByLabel("Token").fill((await cluster.run("token", "create", "ops", "--role", "operate")).trim());
  await page.getByRole("button", { name: "Log in" }).click();
  const cells = page.getByRole("table", { name: "Runs by node" }).getByRole("cell").getByRole("link");
  await expect(cells).toHaveText([/^\d/, /^\d/, /^failed \d/, /^failed \d/]);
  await expectAccessible(page);
  await cells.last().click();
  await expect(page.getByRole("heading", { level: 1 })).toContainText("archived");
  await expect(page.getByRole("main").locator("pre", { hasText: /^<b>full<\/b>/ })).toBeVisible();
  await expect(page.getByRole("button", { name: "Retry" })).toHaveCount(0);

  await page.getByRole("link", { name: "Archive", exact: true }).click();
  await page
    .getByRole("link", { name: /^yearly/ })
    .last()
    .click();
  await expect(page.getByRole("heading", { level: 1 })).toContainText(/@\d+ failed archived/);
  await page.getByRole("link", { name: "Changes" }).click();
  await expect(page.getByRole("row", { name: "bootstrap schedule triggered yearly" })).toHaveCount(2);
  await expectAccessible(page);
});
