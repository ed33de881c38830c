// Outputs, bundles and the object store.

import { execFileSync } from "node:child_process";
import { readFileSync, statSync } from "node:fs";
import { expect, type Locator, type Page } from "@playwright/test";
import { expectAccessible, test, type Cluster } from "./cluster";

const HTML = "<script>window.hacked = document.title = 'hacked'</script>";
const HOSTILE = '<img src=x onerror=hacked=1> "a";%41&path=#\n\u202egpj.html';
const LARGE_BYTES = 65 << 20;

/** Runs a graph whose node `make` stores a page, a file with a hostile name and 25 more, and `large` one large file. */
async function produce(cluster: Cluster): Promise<void> {
  cluster.write("page.html", HTML);
  cluster.write("name", HOSTILE);
  const run = 'mkdir out; cp page.html out/a.html; cp page.html "out/$(cat name)"; seq -f out/n%g 10 34 | xargs touch';
  const large = { run: `head -c ${LARGE_BYTES} /dev/zero > zeros`, outputs: "zeros" };
  await cluster.submit("site", { make: { run, outputs: "out/" }, large }, { files: ["page.html", "name"] });
  await cluster.run("graph", "wait", "site");
}

async function save(page: Page, button: Locator): Promise<{ name: string; path: string }> {
  const [download] = await Promise.all([page.waitForEvent("download"), button.click()]);
  return { name: download.suggestedFilename(), path: await download.path() };
}

async function expectFilesStayData(page: Page): Promise<void> {
  const files = page.getByRole("region", { name: "Files" });
  await expect(files).toContainText("27 files");
  const plain = await save(page, files.getByRole("button", { name: "out/a.html" }));
  expect([plain.name, readFileSync(plain.path, "utf8")]).toEqual(["a.html", HTML]);
  const shown = 'out/<img src=x onerror=hacked=1> "a";%41&path=#\\u{a}\\u{202e}gpj.html';
  const hostile = await save(page, files.getByRole("button", { name: shown }));
  expect(readFileSync(hostile.path, "utf8")).toBe(HTML);
  expect(hostile.name).toMatch(/^[ -~]+__gpj\.html$/);
  const archive = await save(page, files.getByRole("button", { name: "Download all" }));
  expect(execFileSync("tar", ["-xOf", archive.path, "out/a.html"]).toString()).toBe(HTML);
  expect(await page.evaluate("window.hacked")).toBeUndefined();
  expect(page.context().pages()).toHaveLength(1);
}

test("outputs are listed in pages and saved, but never shown as a page", async ({ page, cluster }, info) => {
  await produce(cluster);
  await page.goto("#/graphs/site?node=make");
  await expectFilesStayData(page);
  await expectAccessible(page);
  await page.screenshot({ path: info.outputPath("files.png"), fullPage: true });
  const files = page.getByRole("region", { name: "Files" });
  await files.getByRole("button", { name: "Next" }).click();
  await expect(files).toContainText("out/n34");
  await expect(files.getByRole("button", { name: "Next" })).toBeDisabled();
  await files.getByRole("button", { name: "Previous" }).click();
  await expect(files).toContainText("out/a.html");

  const bundle = await save(page, page.getByRole("button", { name: "Download the bundle" }));
  expect(execFileSync("tar", ["-tf", bundle.path]).toString()).toBe("name\npage.html\n");
  const direct = page.waitForEvent("download");
  await page.evaluate("location.assign('/v1/graphs/site/nodes/make/files/content?path=out/a.html')");
  expect((await direct).suggestedFilename()).toBe("a.html");
  expect(await page.evaluate("window.hacked")).toBeUndefined();

  await page.goto("#/graphs/site?node=large");
  const large = await save(page, files.getByRole("button", { name: "zeros" }));
  expect(statSync(large.path).size).toBe(LARGE_BYTES);

  const schedule = "{id: yearly, cron: '0 0 1 1 *', graph: {files: name, nodes: {a: {run: cat name}}}}";
  await cluster.run("schedule", "apply", cluster.write("s.yaml", schedule));
  await page.goto("#/schedules/yearly");
  await expect(page.getByRole("button", { name: "Download the bundle" })).toBeVisible();
  await page.getByRole("link", { name: "Cluster", exact: true }).click();
  await expect(page.getByRole("region", { name: "Object store" })).toContainText(/Statusreachable.*file:.*3 of 3/);
  await expect(page.getByRole("region", { name: "Backups" })).toContainText(/Kept1, at most 24.*\.backup\.gz/);
  await expectAccessible(page);
  await page.screenshot({ path: info.outputPath("store.png"), fullPage: true });
});

test.describe("with TLS and tokens", () => {
  test.use({ options: "--secure" });

  test("a read-only token saves files, and streams a large one or gets the command for it", async ({
    page,
    cluster,
  }) => {
    await produce(cluster);
    await page.goto("#/graphs/site?node=make");
    await page.getByLabel("Token").fill((await cluster.run("token", "create", "viewer", "--role", "read")).trim());
    await page.getByRole("button", { name: "Log in" }).click();
    await expectFilesStayData(page);

    // A test cannot operate the system's file dialog, so this one picks a file in the page's private file system.
    const picked = "navigator.storage.getDirectory().then((root) => root.getFileHandle('picked', { create: true }))";
    await page.goto("#/graphs/site?node=large");
    await page.evaluate(`window.showSaveFilePicker = () => ${picked}; 0`);
    const button = page.getByRole("button", { name: "zeros" });
    await button.click();
    const size = `${picked}.then((handle) => handle.getFile()).then((file) => file.size)`;
    await expect.poll(() => page.evaluate(size)).toBe(LARGE_BYTES);
    await expect(button).toHaveAttribute("aria-busy", "false");

    await page.evaluate("window.showSaveFilePicker = undefined");
    await button.click();
    await expect(page.getByText("antfarm node download 'site/large' --to DIR")).toBeVisible();
  });
});
