// A real nginx with the shipped configuration, in front of a secure cluster.

import { execFileSync, spawn, type ChildProcess } from "node:child_process";
import { once } from "node:events";
import { copyFileSync, existsSync, readFileSync } from "node:fs";
import { userInfo } from "node:os";
import { expect } from "@playwright/test";
import type { Cluster } from "./cluster";

export class Nginx {
  url = "";
  private child?: ChildProcess;

  constructor(private readonly cluster: Cluster) {}

  /** Its certificate is `cert.pem`, which the cluster's CA did not sign. `queens` are three URLs. */
  async start(queens: string[]): Promise<void> {
    const { dir } = this.cluster;
    const request = `req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -keyout key.pem -out cert.pem
      -subj /CN=proxy -addext subjectAltName=IP:127.0.0.1 -addext basicConstraints=CA:FALSE`;
    execFileSync("openssl", request.split(/\s+/), { cwd: dir, stdio: "pipe" });
    copyFileSync(await this.cluster.variable("ANTFARM_CA"), `${dir}/antfarm-ca.pem`);
    for (;;) {
      const address = `127.0.0.1:${11_000 + Math.floor(Math.random() * 9_000)}`;
      this.url = `https://${address}/antfarm/`;
      const config = this.cluster.write("nginx.conf", configuration(dir, address, queens));
      const child = (this.child = spawn("nginx", ["-p", dir, "-c", config, "-e", "nginx.log"], { stdio: "ignore" }));
      await once(child, "spawn");
      await expect.poll(() => child.exitCode !== null || existsSync(`${dir}/nginx.pid`)).toBe(true);
      if (child.exitCode === null) return;
      expect(readFileSync(`${dir}/nginx.log`, "utf8")).toContain("in use");
    }
  }

  async stop(): Promise<void> {
    if (this.child?.kill()) await once(this.child, "exit");
  }
}

/** Changes only addresses and files, and offers only TLS 1.2. */
function configuration(dir: string, address: string, queens: string[]): string {
  let site = readFileSync("../deploy/nginx.conf", "utf8");
  for (const [shipped, own] of [
    ["listen 443", `listen ${address}`],
    ["/etc/nginx/tls", dir],
    ["TLSv1.2 TLSv1.3", "TLSv1.2"],
    ...queens.map((url, index) => [`q${index + 1}.example.com:7101`, new URL(url).host]),
  ]) {
    expect(site).toContain(shipped);
    site = site.replaceAll(shipped, own);
  }
  const temporary = ["client_body", "proxy", "fastcgi", "uwsgi", "scgi"].map((kind) => `${kind}_temp_path ${kind};`);
  return `daemon off; user ${userInfo().username}; pid nginx.pid; error_log nginx.log; events {}
    http { access_log off; ${temporary.join(" ")}\n${site}}`;
}
