// Runs the real ipvsd as a shadow director, with real servers on loopback.

import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { mkdir, mkdtemp, rm, writeFile } from "node:fs/promises";
import { createServer } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";

// eventually waits until read returns something that matches. It needs no timer or frame in the page.
export async function eventually(read, pattern, pause = 50) {
  const end = Date.now() + 60000;
  while (Date.now() < end && !pattern.test(await read())) await sleep(pause);
  assert.match(String(await read()), pattern);
}

async function listen() {
  const server = createServer((c) => c.destroy()).listen(0, "127.0.0.1");
  await once(server, "listening");
  return server;
}

export class Daemon {
  // create starts one with the virtual service "web", and stops it when the test ends. edit may change its configuration.
  static async create(t, names = ["web1", "web2", "web3"], edit = String) {
    const d = new Daemon();
    d.dir = await mkdtemp(join(tmpdir(), "ipvsd-daemon-"));
    d.servers = new Map();
    for (const name of names) d.servers.set(name, await listen());
    t.after(async () => {
      await d.stop("SIGKILL");
      d.kill(...names);
      await rm(d.dir, { recursive: true });
    });
    const free = await listen();
    const http = "127.0.0.1:" + free.address().port;
    free.close();
    d.url = `http://${http}/`;
    await mkdir(join(d.dir, "maintenance"));
    await writeFile(join(d.dir, "ipvsd.toml"), edit([
      `[director]\nmaintenance_dir = "${d.dir}/maintenance"`,
      `[http]\nlisten = "${http}"`,
      `[[virtual]]\nname = "web"\naddress = "127.0.0.2:80"\nforward = "nat"`,
      `[virtual.check]\ntype = "tcp"\ninterval = "200ms"`,
      ...[...d.servers].map(([name, s]) => `[[virtual.real]]\nname = "${name}"\naddress = "127.0.0.1:${s.address().port}"`),
    ].join("\n")));
    await d.start();
    return d;
  }

  async start() {
    const args = ["director", "--shadow", "--log-level", "error", "--socket", "ipvsd.sock", "-c", "ipvsd.toml"];
    this.child = spawn(process.env.IPVSD, args, { cwd: this.dir, stdio: ["ignore", "ignore", "inherit"] });
    this.ended = once(this.child, "exit");
    await eventually(() => fetch(this.url + "readyz").then((answer) => answer.text(), String), /^ready/);
  }

  async stop(signal = "SIGTERM") {
    this.child?.kill(signal);
    await this.ended;
  }

  kill(...names) { for (const name of names) this.servers.get(name).close(); }

  // maintain takes a real server out. A shadow refuses drain and disable.
  maintain(name) { return writeFile(join(this.dir, "maintenance", "127.0.0.1:" + this.servers.get(name).address().port), ""); }

  async journal(query) { return (await fetch(this.url + "api/v1/journal?" + query)).json(); }

  // reload makes an event.
  async reload() {
    const { last } = await this.journal("limit=1");
    this.child.kill("SIGHUP");
    await eventually(async () => (await this.journal("after=" + last)).entries.length, /^[1-9]/, 2);
  }
}
