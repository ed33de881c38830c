// The review after a restore.

import { expect } from "@playwright/test";
import { expectAccessible, test, until } from "./cluster";

test("an operator reviews a restore, waives a passed deadline and finds the instance to decide", async ({
  page,
  cluster,
}) => {
  await cluster.submit("payroll", {
    check: { run: until("checked") },
    pay: { tool: "pay", for_each: ["ann"], args: "<b>ann</b>", after: ["check"] },
  });
  await cluster.submit("late", {
    work: { run: until("worked"), deadline: "6s" },
    undo: { tool: "noop", after: ["work"], when: "failure" },
  });
  await cluster.run("cluster", "backup", "backup");
  cluster.write("checked");
  cluster.write("worked");
  await cluster.run("graph", "wait", "payroll");
  await cluster.run("graph", "wait", "late");
  await cluster.restore("backup");

  await page.goto("");
  await expect(page.getByText("Left to do: resume 2 graphs, decide 1 instance.")).toBeVisible();
  await page.getByRole("link", { name: "Review the restore" }).click();
  const table = (name: string) => page.getByRole("table", { name });
  await expect(table("Attempts that the backup lacks")).toContainText(/pay.*succeeded.*irrevocable.*<b>ann<\/b>/);
  await expect(table("Foragers' records").getByText("reaches the backup")).toHaveCount(3);
  const late = table("Paused graphs").getByRole("row", { name: "late" });
  await expect(late).toContainText(/\d:\d\d/);
  await expectAccessible(page);

  await late.getByRole("button", { name: "Resume" }).click();
  await page.getByLabel("Waive the deadlines").check();
  await page.getByRole("dialog").getByRole("button", { name: "Resume" }).click();
  await expect(late).toHaveCount(0);
  expect(JSON.parse(await cluster.run("graph", "show", "late", "--json")).state).toMatch(/running|succeeded/);

  await expect(table("Instances to decide")).toContainText(/pay.*payroll.*succeeded/);
  await table("Instances to decide").getByRole("link", { name: "pay (ann)" }).click();
  await expect(page.getByText("needs decision").first()).toBeVisible();
});
