// Fixtures: a real `antfarm dev` cluster, and a page that must not crash, break its policy or call other hosts.

import { execFile, spawn, type ChildProcess } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { resolve } from "node:path";
import process from "node:process";
import { promisify } from "node:util";
import { test as base, expect, request, type Page } from "@playwright/test";
import axe from "axe-core";

const BINARY = resolve(process.env.ANTFARM_BIN ?? "../target/debug/antfarm");
const TOOLS = `[tools.send]
command = ["sleep", "60"]
cost_class = "io"
effects = "irrevocable"

[tools.pay]
command = ["echo", "7"]
cost_class = "io"
effects = "irrevocable"

[tools.locate]
command = ["echo", "/srv/warehouse/day.csv"]
output = "text"
secret_env = { PASSWORD = "password" }
cost_class = "io"
`;

interface Queen {
  id: number;
  pid: number;
  http: string;
}

export class Cluster {
  readonly dir = mkdtempSync(`${tmpdir()}/antfarm-dashboard-`);
  queens: Queen[] = [];
  foragers: { pid: number }[] = [];
  dashboard = "";
  /** If set, the only URL that commands and the page may use. */
  proxy?: string;
  /** The error output of the latest `antfarm dev`, which reports each process that exits. */
  private errors = "";
  private commands: ChildProcess[] = [];
  private child?: ChildProcess;
  private options: string[] = [];
  private env: Record<string, string> = {};

  /** Starts it on random ports, and on others if one of them is in use. */
  async start(options: string[]): Promise<void> {
    writeFileSync(`${this.dir}/tools.toml`, TOOLS);
    writeFileSync(`${this.dir}/password`, "warehouse");
    for (;;) {
      rmSync(`${this.dir}/farm`, { recursive: true, force: true });
      this.options = ["--base-port", String(11_000 + Math.floor(Math.random() * 9_000)), ...options];
      const errors = await this.launch();
      if (errors === undefined) return;
      expect(errors).toContain("in use");
    }
  }

  /** Restarts it from a backup. The foragers keep their data. */
  async restore(backup: string): Promise<void> {
    await this.halt();
    for (const { id } of this.queens) {
      await this.run("cluster", "restore", backup, "--force", "--config", `farm/queen-${id}/queen.toml`);
    }
    expect(await this.launch()).toBeUndefined();
  }

  async stop(): Promise<void> {
    for (const command of this.commands) {
      if (command.kill("SIGINT") && command.kill("SIGTERM")) await once(command, "exit");
    }
    try {
      await this.halt();
    } finally {
      rmSync(this.dir, { recursive: true, force: true, maxRetries: 20 });
    }
  }

  /** Returns the error output if `antfarm dev` exits. */
  private async launch(): Promise<string | undefined> {
    const common = ["dev", "--json", "--dir", "farm", "--tools", "tools.toml", "--allow-shell"];
    const child = (this.child = spawn(BINARY, [...common, ...this.options], { cwd: this.dir }));
    let output = "";
    this.errors = "";
    child.stdout.on("data", (chunk) => (output += chunk));
    child.stderr.on("data", (chunk) => (this.errors += chunk));
    await expect.poll(() => child.exitCode !== null || output.endsWith("}\n"), { intervals: [20] }).toBe(true);
    if (child.exitCode !== null) {
      this.child = undefined;
      return this.errors;
    }
    const { queens, foragers, dashboard, client_env } = JSON.parse(output);
    Object.assign(this, { queens, foragers, dashboard });
    this.env = { ANTFARM_SERVER: this.queens.map(({ http }) => http).join(), CLIENT_ENV: client_env ?? "/dev/null" };
    await expect.poll(() => this.run("tool", "show", "send").catch(String)).toContain("irrevocable");
    await this.waitForQueens();
  }

  /** Commands need only a majority, but a page loads from one queen, which may start later than the others. */
  private async waitForQueens(): Promise<void> {
    const client = await request.newContext({ ignoreHTTPSErrors: true });
    for (const { http } of this.queens) {
      const status = () => client.get(`${http}/readyz`).then((response) => response.status(), String);
      await expect.poll(status, { intervals: [20] }).toBe(200);
    }
    await client.dispose();
  }

  /** Stops it, and fails if it has stopped by itself or has restarted a crashed queen. Tests kill queens with SIGKILL. */
  private async halt(): Promise<void> {
    const child = this.child;
    this.child = undefined;
    if (!child) return;
    expect(child.exitCode ?? child.signalCode, `antfarm dev has exited:\n${this.errors}`).toBeNull();
    child.kill("SIGINT");
    child.kill("SIGTERM"); // the second signal skips the wait for running attempts
    await once(child, "exit");
    expect(this.errors).not.toMatch(/queen-\d \(pid \d+\) (exited|was killed by signal (?!9;))/);
  }

  /** Runs an `antfarm` command, and returns what it prints. */
  async run(...args: string[]): Promise<string> {
    const shell = ["-c", '. "$CLIENT_ENV"; exec "$@"', "sh", BINARY, ...args];
    return (await promisify(execFile)("/bin/sh", shell, { cwd: this.dir, env: this.env, maxBuffer: 64 << 20 })).stdout;
  }

  /** Starts an `antfarm` command that runs at most until the cluster stops. */
  background(...args: string[]): { pid: number; output: () => string; errors: () => string } {
    const shell = ["-c", '. "$CLIENT_ENV"; exec "$@"', "sh", BINARY, ...args];
    const child = spawn("/bin/sh", shell, { cwd: this.dir, env: { ...this.env, PATH: process.env.PATH } });
    this.commands.push(child);
    let [output, errors] = ["", ""];
    child.stdout.on("data", (chunk) => (output += chunk));
    child.stderr.on("data", (chunk) => (errors += chunk));
    return { pid: Number(child.pid), output: () => output, errors: () => errors };
  }

  /** The value that an environment variable has for commands. */
  async variable(name: string): Promise<string> {
    const shell = ["-c", `. "$CLIENT_ENV"; printf %s "$${name}"`];
    return (await promisify(execFile)("/bin/sh", shell, { cwd: this.dir, env: this.env })).stdout;
  }

  async useProxy(url: string, ca: string): Promise<void> {
    const token = await this.variable("ANTFARM_TOKEN");
    this.env = { ANTFARM_SERVER: url, ANTFARM_CA: ca, ANTFARM_TOKEN: token, CLIENT_ENV: "/dev/null" };
    this.proxy = url;
  }

  async submit(id: string, nodes: object, fields: object = {}): Promise<void> {
    await this.run("submit", this.write("graph.json", JSON.stringify({ id, nodes, ...fields })));
  }

  async leader(): Promise<{ queen: Queen; term: number }> {
    for (;;) {
      const { leader, term } = JSON.parse(
        await this.run("cluster", "status", "--json").catch((error) => error.stdout || "{}"),
      );
      const queen = this.queens.find(({ id }) => id === leader);
      if (queen) return { queen, term };
    }
  }

  write(name: string, text = ""): string {
    writeFileSync(`${this.dir}/${name}`, text);
    return name;
  }
}

export const test = base.extend<{ options: string; cluster: Cluster }>({
  options: ["", { option: true }],
  cluster: async ({ options }, use) => {
    const cluster = new Cluster();
    try {
      await cluster.start(options.split(" ").filter(Boolean));
      await use(cluster);
    } finally {
      await cluster.stop();
    }
  },
  baseURL: ({ cluster }, use) => use(cluster.dashboard),
  page: async ({ page, cluster }, use) => {
    const errors: string[] = [];
    const ports = cluster.queens.map(({ http }) => new URL(http).port);
    page.on("pageerror", (error) => errors.push(String(error.stack)));
    page.on("console", (line) => /Content.Security.Policy|Trusted|CORS/i.test(line.text()) && errors.push(line.text()));
    page.on("request", (request) => {
      const { hostname, port } = new URL(request.url());
      const isQueen = ["127.0.0.1", "localhost"].includes(hostname) && ports.includes(port);
      if (!(cluster.proxy ? `${request.url()}/`.startsWith(cluster.proxy) : isQueen)) errors.push(request.url());
    });
    if (process.env.FRESH_PAGE) await serveFreshPage(page, cluster);
    await use(page);
    expect(errors).toEqual([]);
  },
});

/** Replaces the page that the binary embeds, and its policy, with those of the last `npm run build`. */
async function serveFreshPage(page: Page, cluster: Cluster): Promise<void> {
  // A replaced page does not count as loaded from loopback, so it needs a permission to reach the other queens.
  for (const { http } of cluster.queens)
    await page.context().grantPermissions(["local-network-access"], { origin: http });
  const built = (extension: string): string => readFileSync(`../crates/queen/assets/dashboard.${extension}`, "utf8");
  await page.route(
    ({ pathname }) => pathname === "/",
    async (route) => {
      const served = (await route.fetch()).headers()["content-security-policy"];
      const members = served.split("connect-src 'self'")[1];
      const headers = { "content-security-policy": built("csp").trimEnd() + members };
      await route.fulfill({ contentType: "text/html", headers, body: built("html") });
    },
  );
}

/** A command that runs until the test creates this file. */
export function until(file: string): string {
  return `until [ -e ${file} ]; do sleep 0.05; done`;
}

/** Fails on any serious or critical finding of axe, in the light and the dark theme. */
export async function expectAccessible(page: Page): Promise<void> {
  await page.evaluate(`window.axe || (() => { ${axe.source} })(); 0`);
  for (const colorScheme of ["dark", "light"] as const) {
    await page.emulateMedia({ colorScheme });
    await expect(page.locator("html")).toHaveCSS("color-scheme", colorScheme);
    const { violations } = await page.evaluate<axe.AxeResults>(
      "axe.run({ resultTypes: ['violations'], preload: false })",
    );
    const serious = violations.filter(({ impact }) => impact === "serious" || impact === "critical");
    expect(
      serious.flatMap(({ id, nodes }) => nodes.map((node) => `${id}: ${node.html} ${node.failureSummary}`)),
    ).toEqual([]);
  }
}

/** Presses an action's button, and then the one in its dialog. */
export async function confirm(page: Page, label: string, answer = label): Promise<void> {
  await page.getByRole("button", { name: label, exact: true }).first().click();
  await page.getByRole("dialog").getByRole("button", { name: answer }).click();
  await expect(page.getByRole("dialog")).toHaveCount(0);
}

/** A workflow of `lanes` chains of four nodes between two single nodes. */
export function workflow(lanes: number, ms: (lane: number) => number): object {
  const nodes: Record<string, object> = { split: { tool: "noop" } };
  const ends = Array.from({ length: lanes }, (_, lane) =>
    ["fetch", "align", "sort", "call"].reduce((previous, stage) => {
      nodes[`${stage}-${lane}`] = { tool: "sleep", args: { ms: ms(lane) }, after: [previous] };
      return `${stage}-${lane}`;
    }, "split"),
  );
  return { ...nodes, merge: { tool: "noop", after: ends } };
}
