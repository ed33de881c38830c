// The command line, a forager and the page know only nginx, which serves the cluster below a path.

import { execFileSync } from "node:child_process";
import { randomBytes } from "node:crypto";
import { once } from "node:events";
import { existsSync, readFileSync } from "node:fs";
import { createServer } from "node:https";
import type { AddressInfo } from "node:net";
import process from "node:process";
import { expect } from "@playwright/test";
import { test as base, confirm, until, type Cluster } from "./cluster";
import { submitAndWatch } from "./main-path";
import { Nginx } from "./nginx";

const test = base.extend<{ nginx: Nginx }>({
  nginx: async ({ cluster }, use) => {
    const nginx = new Nginx(cluster);
    await use(nginx).finally(() => nginx.stop());
  },
});

test.use({ options: "--secure --no-restart --foragers 1" });

/** Points commands at the proxy, and replaces the forager with one that knows only the proxy. Returns its pid. */
async function moveBehind(cluster: Cluster, url: string): Promise<number> {
  await cluster.useProxy(url, "cert.pem");
  process.kill(cluster.foragers[0].pid, "SIGTERM");
  await expect.poll(() => existsSync(`/proc/${cluster.foragers[0].pid}`)).toBe(false);
  const file = "farm/forager-1/forager.toml";
  const config = read(cluster, file).replace(/^queens = \[[^\]]*\]/m, `queens = ["${url}"]`);
  cluster.write(file, `${config}\n[proxy]\nca = "../../cert.pem"\n`);
  const { pid, errors } = cluster.background("forager", "run", "--config", file);
  await expect.poll(async () => (await cluster.run("forager", "list")) + errors()).toMatch(/forager-1 +ready/);
  return pid;
}

function read(cluster: Cluster, file: string): string {
  return readFileSync(`${cluster.dir}/${file}`, "utf8");
}

/** The remote address of each of a process's TCP connections. */
function peers(pid: number): string[] {
  const sockets = execFileSync("ss", ["-Htnp", "state", "established"], { encoding: "utf8" }).split("\n");
  return sockets.filter((line) => line.includes(`pid=${pid},`)).map((line) => line.split(/\s+/)[3]);
}

test("commands, a forager and the page work through nginx while the leader is killed", async ({
  page,
  cluster,
  nginx,
}) => {
  await nginx.start(cluster.queens.map(({ http }) => http));
  const forager = await moveBehind(cluster, nginx.url);
  await expect.poll(() => peers(forager)).toEqual(Array(3).fill(new URL(nginx.url).host));
  await page.goto(`${nginx.url.slice(0, -1)}#/graphs`);
  await page.getByLabel("Token").fill(await cluster.variable("ANTFARM_TOKEN"));
  await page.getByRole("button", { name: "Log in" }).click();

  const events = cluster.background("events", "--json", "--follow", "--since", "0");
  let log = events;
  await submitAndWatch(page, cluster, async () => {
    log = cluster.background("node", "logs", "live/load", "--follow");
    await expect.poll(log.output).toBe("first\n");
    await expect.poll(events.output).toMatch(/"live".*"running"/);
    const { queen } = await cluster.leader();
    process.kill(queen.pid, "SIGKILL");
    await cluster.run("token", "create", "during-failover", "--role", "read");
    await expect(page.getByLabel("Leadership")).toContainText(new RegExp(`Queen [^${queen.id}] leads`));
  });
  await expect.poll(log.output).toBe("first\nsecond\n");
  await expect.poll(events.output).toMatch(/"report".*"succeeded"/);
  expect(await cluster.run("node", "show", "live/load", "--json")).not.toContain('"lost"');
  await expect(page.getByRole("link", { name: /^via queen/ })).toHaveCount(0);

  await cluster.submit("idle", { work: { run: until("never") } });
  await page.goto(`${nginx.url}#/graphs/idle`);
  await confirm(page, "Cancel", "Cancel graph");
  await expect(page.getByRole("heading", { level: 1 })).toHaveText("idle cancelled");
});

test("files and backups pass an nginx that always chooses the same follower", async ({ cluster, nginx, request }) => {
  const { queen } = await cluster.leader();
  await nginx.start(Array(3).fill(cluster.queens.find((other) => other !== queen)?.http));
  const forager = await moveBehind(cluster, nginx.url);

  const content = randomBytes(1_200_000).toString("base64"); // over nginx's default limit, even when compressed
  const files = [cluster.write("in.txt", content)];
  await cluster.submit("copy", { copy: { run: "cp in.txt out.txt", outputs: ["out.txt"] } }, { files });
  await cluster.run("graph", "wait", "copy");
  await cluster.run("node", "download", "copy/copy", "--to", "copied");
  expect(read(cluster, "copied/out.txt") === content).toBe(true);
  await cluster.run("cluster", "backup", "backup");
  await cluster.run("cluster", "inspect", "backup");

  const headers = { authorization: `Bearer ${await cluster.variable("ANTFARM_TOKEN")}` };
  const data = { id: "g", nodes: { a: { tool: "noop" } } };
  expect((await request.post(`${nginx.url}v1/graphs`, { headers, data })).headers().location).toBe(
    "/antfarm/v1/graphs/g",
  );
  expect((await (await request.get(`${nginx.url}openapi.json`, { headers })).json()).servers).toEqual([
    { url: "/antfarm" },
  ]);
  await expect(cluster.run("graph", "delete", "../tools/pay")).rejects.toThrow("there is no graph");

  process.kill(forager, "SIGTERM");
  await expect.poll(() => cluster.run("forager", "list")).toContain("stopped");
  const uncertified = `name = "forager-1"\ndata_dir = "other"\nqueens = ["${nginx.url}"]\nproxy.ca = "cert.pem"`;
  const refused = cluster.background("forager", "run", "--config", cluster.write("other.toml", uncertified));
  await expect.poll(refused.errors).toContain("requires TLS");
});

test("nginx repeats a read that a queen received and dropped, but no write", async ({ cluster, nginx, request }) => {
  const received: (string | undefined)[] = [];
  const [cert, key] = ["cert", "key"].map((name) => read(cluster, `farm/queen-1/queen/${name}.pem`));
  const queen = createServer({ cert, key }, ({ method, socket }) => received.push(method) && socket.destroy());
  await once(queen.listen(0, "127.0.0.1").unref(), "listening");
  // Each method gets a new nginx, which has not marked any queen as failed.
  for (const method of ["PUT", "DELETE", "POST", "GET"]) {
    await nginx.start(Array(3).fill(`https://127.0.0.1:${(queen.address() as AddressInfo).port}`));
    expect((await request.fetch(`${nginx.url}v1/tools/t`, { method })).status()).toBe(502);
    await nginx.stop();
  }
  queen.close();
  expect(received).toEqual(["PUT", "DELETE", "POST", "GET", "GET", "GET"]);
});
