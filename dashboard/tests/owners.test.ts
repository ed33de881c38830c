// What the owner of a pipeline does: find what failed, read why, and continue it.

import { expect } from "@playwright/test";
import { expectAccessible, test } from "./cluster";

test.use({ options: "--queens 1 --foragers 1" });

test("the home page leads to a failed item, whose log is searched and which is marked as done", async ({
  page,
  cluster,
}) => {
  const run = 'echo "a.c $T" >&2; echo abc >&2; [ "$T" = orders ] || { echo "no table" >&2; exit 3; }';
  const nodes = {
    load: { for_each: ["orders", "<b>users</b>"], run, args: { T: { $item: "" } } },
    report: { tool: "echo", args: { $ref: "load" } },
  };
  await page.goto("");
  await expect(page.getByText("There are no graphs yet")).toBeVisible();
  await cluster.submit("etl", nodes, { on_failure: "continue" });
  const failed = page.getByRole("region", { name: "Failed graphs" });
  await expect(failed).toContainText("exit code 3: no table");
  await expectAccessible(page);
  await failed.getByRole("link", { name: "load (<b>users</b>)" }).click();
  await page.getByRole("link", { name: "Full width and search" }).click();
  await page.getByLabel("Search the log").fill("A.C");
  await expect(page.getByLabel("Matching lines")).toHaveText("1 a.c <b>users</b>");
  await expectAccessible(page);

  await page.getByRole("link", { name: "Picture" }).click();
  await page.getByRole("button", { name: "Mark as done" }).click();
  const dialog = page.getByRole("dialog");
  await dialog.getByRole("button", { name: "Mark as done" }).click();
  await expect(dialog.getByRole("alert")).toContainText("report uses the result of this node");
  await dialog.getByLabel("Result").fill("7");
  await dialog.getByRole("button", { name: "Mark as done" }).click();
  await expect(page.getByRole("heading", { level: 1 })).toHaveText("etl succeeded");
});

test("a graph runs again with another parameter, under its id and as a new graph", async ({ page, cluster }) => {
  const nodes = {
    pay: { tool: "pay", args: { $param: "day" } },
    check: { run: "[ $DAY != sun ]", args: { DAY: { $param: "day" } }, after: ["pay"] },
  };
  const data = { id: "bill", params: { day: "sun" }, nodes };
  await cluster.run("submit", cluster.write("bill.json", JSON.stringify(data)));
  const heading = page.getByRole("heading", { level: 1 });
  await page.goto("#/graphs/bill?view=again");
  await page.getByLabel("day", { exact: true }).fill("mon");
  await page.getByRole("button", { name: "Show the plan" }).click();
  await expect(page.getByLabel("Plan")).toContainText("2 to run, 0 kept");
  await expectAccessible(page);
  await page.getByLabel("Repeat irrevocable nodes").check();
  await page.getByRole("button", { name: "Apply the plan" }).click();
  await expect(page.getByRole("link", { name: "check: 1 succeeded" })).toBeVisible();
  await page.getByRole("link", { name: "Definition" }).click();
  await expect(page.getByRole("row", { name: "day mon" })).toBeVisible();
  await expect(page.getByRole("row", { name: "2 (current) dashboard" })).toBeVisible();
  await expect(page.getByLabel("Document")).toContainText("$param");

  await page.getByRole("link", { name: "Run again" }).click();
  await page.getByRole("textbox", { name: /^day/ }).fill("tue");
  await page.getByRole("button", { name: "Submit" }).click();
  await expect(heading).toHaveText("bill-again succeeded");
  expect(JSON.parse(await cluster.run("graph", "show", "bill-again", "--json")).params).toEqual({ day: "tue" });
});

test("a failing schedule is on the home page until a run with another parameter succeeds", async ({
  page,
  cluster,
}) => {
  const graph = { params: { code: "3" }, nodes: { load: { run: "exit $CODE", args: { CODE: { $param: "code" } } } } };
  const schedule = { id: "yearly", cron: "0 0 1 1 *", overlap: "allow", graph };
  await cluster.run("schedule", "apply", cluster.write("s.json", JSON.stringify(schedule)));
  await cluster.run("schedule", "trigger", "yearly");
  await cluster.run("schedule", "trigger", "yearly");
  await page.goto("");
  await expect(page.getByRole("region", { name: "Failing or late schedules" })).toContainText("2 failures in a row");
  const failed = page.getByRole("region", { name: "Failed graphs" });
  await expect(failed).toContainText("1 earlier run");
  await failed.getByRole("link", { name: /^yearly/ }).click();
  await page.getByRole("link", { name: "Run again" }).click();
  await page.getByRole("textbox", { name: "code" }).fill("0");
  await page.getByRole("button", { name: "Run now" }).click();
  await expect(page.getByText("ok", { exact: true })).toBeVisible();
});

test("the counts are those of the command line", async ({ page, cluster }) => {
  const fail = { tool: "fail", retries: 0 };
  const each = {
    for_each: [1, 2],
    graph: { nodes: { fail, lint: { ...fail, optional: true }, ok: { tool: "noop" } } },
  };
  const alert = { tool: "noop", when: "failure", after: ["ok"] };
  await cluster.submit("bad", { each }, { on_failure: "continue" });
  await cluster.submit("good", { each: { ...each, optional: true }, ok: { tool: "noop" }, alert });
  for (const [id, state] of [
    ["bad", "failed"],
    ["good", "succeeded"],
  ]) {
    await expect.poll(() => cluster.run("graph", "list")).toMatch(new RegExp(`^${id} +${state} .*Z +\\S+Z$`, "m"));
    const [, total, counts] = /^nodes +(\d+): (.*)$/m.exec(await cluster.run("graph", "show", id)) ?? [];
    await page.goto(`#/graphs/${id}`);
    await expect(page.getByLabel("Summary")).toContainText(`${total} nodes`);
    const shown = async () => (await page.locator(".legend > a").allInnerTexts()).map((text) => text.trim()).sort();
    await expect.poll(shown).toEqual(counts.split(", ").sort());
    const [, done, running, failed] =
      new RegExp(`^${id} +\\w+ +\\d+ +(\\d+) +(\\d+) +(\\d+)`, "m").exec(await cluster.run("graph", "list")) ?? [];
    await page.goto("#/graphs");
    await expect(
      page.getByRole("row", { name: new RegExp(`^${id} .* ${done} of ${total} ${running} ${failed} `) }),
    ).toBeVisible();
  }
});
