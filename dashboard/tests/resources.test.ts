// Requests, allocations and usage.

import { expect } from "@playwright/test";
import { expectAccessible, test } from "./cluster";

test.use({ options: "--queens 1 --foragers 1 --resource cpus=4 --resource memory=1GiB --resource seats=1" });

test("requests are shown beside capacity and usage", async ({ page, cluster }) => {
  await cluster.submit("sized", {
    paid: { tool: "pay", resources: { cpus: 0.5, memory: "256MiB" } },
    holds: { tool: "send", resources: { cpus: 1.5, seats: 1 } },
    waits: { tool: "send", after: ["paid"], resources: { seats: 1 } },
  });
  await page.goto("#/graphs/sized?node=paid");
  await expect(page.getByLabel("Details")).toContainText(/cpus=0.5.*Peak memory.* of 256/);
  await page.goto("#/graphs/sized?node=waits");
  await expect(page.getByLabel("Explanation")).toContainText("has only seats=0 to spare");
  await page.goto("#/foragers");
  await expect(page.getByRole("row", { name: "forager-1" })).toContainText(/1.5 of 4 cpus.*1 of 1 seats/);
  await expect(page.getByRole("row", { name: /^pay/ })).toContainText("of 256");
  await expectAccessible(page);
});
