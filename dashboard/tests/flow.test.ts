// Approvals, conditions, optional nodes, sub-graphs and clean-up.

import { expect } from "@playwright/test";
import { confirm, expectAccessible, test, until } from "./cluster";

const MARKUP = "<img src=x><b>bold</b>";
const SMALL = "--queens 1 --foragers 1";

test.use({ options: SMALL });

test.describe("with tokens", () => {
  test.use({ options: `${SMALL} --secure` });

  test("approvals are answered early or from the list, and a condition reads the value", async ({ page, cluster }) => {
    const secret = (await cluster.run("token", "create", "ana", "--role", "submit")).trim();
    await cluster.run("token", "create", "bo", "--role", "submit");
    await cluster.submit("mail", { send: { tool: "send", timeout: "500ms" } });
    await cluster.submit("ship", {
      review: { approval: { prompt: MARKUP }, optional: true },
      sign: { approval: { prompt: MARKUP, tokens: ["ana"] }, description: MARKUP, after: ["review"] },
      deploy: { tool: "noop", if: 'results.sign.env == "prod"' },
      audit: { approval: { prompt: "Correct?", tokens: ["bo"] } },
    });
    const [dialog, details] = [page.getByRole("dialog"), page.getByLabel("Details")];
    await page.goto("#/graphs/ship?node=sign");
    await page.getByLabel("Token").fill(secret);
    await page.getByRole("button", { name: "Log in" }).click();
    await expect(page.getByRole("link", { name: "review: 1 needs approval" })).toBeVisible();
    await page.getByRole("button", { name: "Approve early" }).click();
    await dialog.getByLabel("Value").fill("prod");
    await dialog.getByRole("button", { name: "Approve" }).click();
    await expect(dialog.getByRole("alert")).toContainText("The value is not valid JSON");
    await dialog.getByLabel("Value").fill(`{"env": "${MARKUP}", "id": 12345678901234567891}`);
    await dialog.getByLabel("Reason").fill(MARKUP);
    await dialog.getByLabel("Your name").fill("Ana");
    await dialog.getByRole("button", { name: "Approve" }).click();
    await expect(details).toContainText(/Approved by Ana with the token ana .* is kept/);
    await expect(details.getByText(MARKUP)).toHaveCount(3);

    await page.getByRole("link", { name: "Cluster" }).click();
    await page.getByRole("link", { name: "2 approvals and 1 decision" }).click();
    await expect(page.getByRole("row", { name: "ship/review" })).toContainText(MARKUP);
    await expect(page.getByRole("row", { name: "ship/audit" })).toContainText("Only bo may answer");
    await expectAccessible(page);
    await confirm(page, "Reject");
    await expect(page.getByRole("rowheader")).toHaveText(["mail/send", "ship/audit"]);
    await expect(page.getByRole("link", { name: "Pending 2" })).toBeVisible();

    await page.goto("#/graphs/ship?node=sign");
    await expect(page.getByLabel("Result")).toContainText("12345678901234567891");
    await expect(page.getByLabel("Summary")).toContainText("review failed (tolerated)");
    await page.getByRole("link", { name: "review: 1 tolerated" }).click();
    await expect(details).toContainText("Rejected by ana");
    await page.getByRole("link", { name: "deploy: 1 skipped" }).click();
    await expect(page.getByRole("heading", { name: "Condition false" })).toBeVisible();
    await expect(page.getByRole("row", { name: "results.sign.env" })).toContainText(MARKUP);
  });
});

test("a parent leads to the log of its failed child, and back", async ({ page, cluster }) => {
  const align = { run: '[ "$S" = good ] || { echo "$S sample" >&2; exit 3; }', args: { S: "{{ s }}" } };
  const inner = { args: { s: "{{ s }}" }, graph: { nodes: { align } } };
  await cluster.submit("lab", {
    list: { tool: "echo", args: ["good", "bad"] },
    each: { for_each: { $ref: "list" }, args: { s: { $item: "" } }, graph: { nodes: { inner } } },
  });
  const parents = page.getByLabel("Parents");
  await page.goto("#/graphs/lab");
  await page.getByRole("link", { name: "each (sub-graph): 1 succeeded, 1 failed" }).click();
  await page.getByLabel("Details").getByRole("link", { name: "each (bad) › inner.align" }).click();
  await expect(page.getByLabel("Log")).toHaveText("bad sample");
  await expect(parents).toHaveText("lab › each (bad) › inner");
  await expect(page.getByRole("link", { name: "align: 1 failed" })).toHaveAttribute("aria-current");
  await page.goBack();
  await expect(page.getByRole("heading", { name: "each failed" })).toBeVisible();
  await page.goForward();
  await parents.getByRole("link", { name: "each (bad)" }).waitFor();
  await parents.getByRole("link", { name: "lab" }).click();
  await page.getByRole("link", { name: "Open sub-graph" }).click();
  await expect(parents).toHaveText("lab › each (bad)");
  await page.getByRole("link", { name: "Nodes" }).click();
  await expect(page.getByRole("rowheader")).toHaveText(["each (bad) › inner"]);
});

test("a cancellation cleans up if asked, and the clean-up can be stopped", async ({ page, cluster }) => {
  await cluster.submit("vm", {
    use: { approval: { prompt: "Done?" } },
    destroy: { run: until("end"), when: "always", after: ["use"] },
  });
  await page.goto("#/graphs");
  await expect(page.getByRole("row", { name: "vm" })).toContainText("needs approval");
  await page.goto("#/graphs/vm");
  await page.getByRole("button", { name: "Cancel" }).click();
  await expect(page.getByLabel("Clean up")).not.toBeChecked();
  await page.getByLabel("Clean up").check();
  await page.getByRole("button", { name: "Cancel graph" }).click();
  await expect(page.getByRole("heading", { level: 1 })).toContainText("cleaning up");
  await expect(page.getByRole("link", { name: /destroy: 1 (ready|assigned|running)/ })).toBeVisible();
  await confirm(page, "Stop clean-up");
  await expect(page.getByRole("heading", { level: 1 })).toHaveText("vm cancelled");
  await expect(page.getByLabel("Summary")).toContainText("left out 1 instance");
});
