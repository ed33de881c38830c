// A write takes effect at most once, whatever happens to its response.

import { expect, type Page, type Route } from "@playwright/test";
import { test, until } from "./cluster";

type Step = (route: Route) => Promise<void>;

function refuse(status: number, kind: string, detail = ""): Step {
  return (route) => route.fulfill({ status, json: { type: `urn:antfarm:problem:${kind}`, status, detail } });
}

/** Handles the next requests to pause with these steps, and lets later ones through. Returns the keys of all. */
async function intercept(page: Page, steps: Step[]): Promise<(string | undefined)[]> {
  const keys: (string | undefined)[] = [];
  await page.route("**/pause", (route) => {
    keys.push(route.request().headers()["idempotency-key"]);
    return steps.at(keys.length - 1)?.(route) ?? route.continue();
  });
  return keys;
}

test.beforeEach(async ({ page, cluster }) => {
  await cluster.submit("g", { work: { run: until("end") } });
  await page.goto("#/graphs/g");
});

test("all copies of a write have one key, so a late one does not undo a later write", async ({ page, cluster }) => {
  const loseResponse: Step = async (route) => {
    await route.fetch();
    await cluster.run("graph", "resume", "g");
    await route.abort();
  };
  const keys = await intercept(page, [loseResponse]);
  await page.getByRole("button", { name: "Pause" }).click();
  await expect(page.getByText("Paused g.")).toBeVisible();
  expect(keys).toEqual([expect.stringMatching(/^antfarm\.\d+\.[0-9a-f]{32}$/), keys[0]]);
  expect(JSON.parse(await cluster.run("graph", "show", "g", "--json")).state).toBe("running");

  await page.getByRole("button", { name: "Pause" }).click();
  await expect(page.getByRole("button", { name: "Resume" })).toBeVisible();
  expect(keys[2]).not.toBe(keys[0]);
});

test("a refusal of a second copy leaves the outcome unknown", async ({ page }) => {
  const keys = await intercept(page, [(route) => route.abort(), refuse(429, "overloaded")]);
  await page.getByRole("button", { name: "Pause" }).click();
  await expect(page.getByText("The outcome is unknown")).toBeVisible();
  expect(keys).toHaveLength(2);
});

test("without a position, a write that may have arrived is not sent again", async ({ page }) => {
  const none: Step = (route) => route.fulfill({ json: { position: null } });
  const cases: [Step, Step][] = [
    [none, (route) => route.abort()],
    [none, refuse(503, "outcome-unknown")],
    [refuse(404, "not-found"), refuse(503, "no-quorum", "the request may or may not take effect")],
    [refuse(404, "not-found"), (route) => route.fulfill({ status: 504, body: "<html>" })],
  ];
  for (const [position, loss] of cases) {
    await page.reload();
    await page.route("**/position", position);
    const keys = await intercept(page, [refuse(503, "no-leader"), loss]);
    await page.getByRole("button", { name: "Pause" }).click();
    await expect(page.getByText("The outcome is unknown")).toBeVisible();
    expect(keys).toEqual([undefined, undefined]);
  }
});
