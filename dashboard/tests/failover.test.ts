// The page outlives the queen that served it.

import process from "node:process";
import { expect } from "@playwright/test";
import { confirm, expectAccessible, test, until } from "./cluster";

test.use({ options: "--no-restart" });

test("the new epoch appears within 2 s after the serving leader is killed", async ({ page, cluster }) => {
  await cluster.submit("long", { work: { run: until("end") }, after: { tool: "noop", after: ["work"] } });
  const leadership = page.getByLabel("Leadership");
  const epoch = async () => Number(/leads · epoch (\d+)/.exec(await leadership.innerText())?.[1] ?? 0);
  let [queen, before] = [cluster.queens[0], 0];
  // Load can cause an election while the page opens.
  for (let isLeader = false; !isLeader;) {
    ({ queen } = await cluster.leader());
    await page.goto(`${queen.http.replace("127.0.0.1", "localhost")}/#/graphs/long?view=timeline`);
    await expect(page.getByRole("link", { name: /work, attempt 1: running/ })).toBeVisible();
    await page.evaluate("window.notReloaded = true");
    before = await epoch();
    isLeader =
      (await cluster.leader()).term === before && (await leadership.innerText()).startsWith(`Queen ${queen.id} `);
  }

  const killedAt = Date.now();
  process.kill(queen.pid, "SIGKILL");
  await expect.poll(epoch, { intervals: [20], timeout: 2_000 }).toBeGreaterThan(before);
  console.log(`the new epoch appeared after ${Date.now() - killedAt} ms`);

  await expect(page.getByRole("link", { name: /^via queen/ })).toBeVisible();
  await expect(page.getByLabel(/Failover to epoch/).first()).toBeVisible();
  await page.getByRole("button", { name: "Pause" }).click();
  await page.getByRole("button", { name: "Resume" }).click();
  cluster.write("end");
  await expect(page.getByRole("heading", { level: 1 })).toHaveText("long succeeded");
  await page.getByRole("link", { name: "Cluster" }).click();
  const health = page.getByRole("region", { name: "Health" });
  await expect(health.getByRole("rowheader")).toHaveCount(2);
  await expect(health).toContainText("Cause of the last election");
  await expect(page.getByRole("row", { name: `Queen ${queen.id}` })).toContainText("unreachable");
  await expect(page.getByLabel("Alarms")).toContainText(`peer_unreachable (queen ${queen.id})`);
  await expect(page.getByText("Survives 0 more failures. Spares: 0. Self-repair is on.")).toBeVisible();
  await expect(page.getByText(/queen \d, which reports a silent leader after [1-9][\d.]* m?s\./)).toBeVisible();
  await expect(page.getByLabel("Leaders and drills")).toContainText(`Queen ${queen.id} became leader`);
  await expectAccessible(page);
  expect(await page.evaluate("window.notReloaded")).toBe(true);
});

test("the page leaves a silent queen, marks stale data without a quorum, and recovers", async ({ page, cluster }) => {
  await cluster.submit("kept", { work: { run: until("end") } });
  const { queen } = await cluster.leader();
  const [second, third] = cluster.queens.filter((other) => other !== queen);
  await page.goto(queen.http);
  await expect(page.getByLabel("Leadership")).toContainText("leads");
  try {
    process.kill(queen.pid, "SIGSTOP");
    await expect(page.getByLabel("Leadership")).toContainText(new RegExp(`Queen [^${queen.id}] leads`));
    process.kill(second.pid, "SIGSTOP");
    await expect(page.getByRole("alert")).toContainText(/No quorum.*stale since/);
    await page.goto(`${queen.http}/#/graphs/kept`);
    await expect(page.getByRole("link", { name: /^work: / })).toBeVisible();
    await expect(page.getByRole("button", { name: "Cancel" })).toBeDisabled();
    await expectAccessible(page);
    process.kill(third.pid, "SIGSTOP");
    await expect(page.getByRole("alert")).toContainText(/No queen responds.*stale since/);
  } finally {
    for (const { pid } of cluster.queens) process.kill(pid, "SIGCONT");
  }
  await expect(page.getByRole("alert")).toHaveCount(0);
  await confirm(page, "Cancel", "Cancel graph");
  await expect(page.getByRole("heading", { level: 1 })).toHaveText("kept cancelled");
  await page.getByRole("link", { name: "Cluster" }).click();
  await expect(page.getByText(/No leader for about \d+ s/).first()).toBeVisible();
});
