// Runs the real ipvsd on a kernel with IPVS, with three real servers and a client. It needs test/browser/guest.

import { spawn } from "node:child_process";
import { once } from "node:events";
import { renameSync, writeFileSync } from "node:fs";
import { mkdtemp, rm } from "node:fs/promises";
import { createServer } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { eventually } from "./daemon.mjs";

const network = `
  for side in client:192.0.2 servers:10.0.0; do
    host=\${side%:*} net=\${side#*:}
    ip netns add $host
    ip link add $host up type veth peer eth0 netns $host
    ip address add $net.254/24 dev $host
    ip -n $host link set eth0 up
    for n in 1 2 3; do ip -n $host address add $net.$n/24 dev eth0; done
    ip -n $host route add default via $net.254
  done
  mkdir -p /etc/ipvsd`;

const file = (check) => `
  [[virtual]]
  name = "web"
  address = "192.0.2.10:80"
  forward = "nat"
  scheduler = "rr"
  real = [${[1, 2, 3].map((n) => `{ name = "web${n}", address = "10.0.0.${n}" }`)}]
  check = { type = "http", ${check} }
  hooks = { virtual_down = ["/bin/sh", "-c", "echo $IPVSD_UP of $IPVSD_ALL >/tmp/hook"] }`;

export class Farm {
  receivers = new Map(); // the number of a script or a connection → what takes its answers
  sent = 0;

  static async boot() {
    const farm = new Farm();
    farm.dir = await mkdtemp(join(tmpdir(), "ipvsd-farm-"));
    farm.child = spawn(process.env.GUEST, ["boot", farm.dir], { stdio: ["ignore", "pipe", "inherit"] });
    farm.ended = once(farm.child, "exit");
    createInterface({ input: farm.child.stdout }).on("line", (line) => {
      const { id, data = "", ...flags } = JSON.parse(line);
      farm.receivers.get(id)(Buffer.from(data, "base64"), flags);
    });
    farm.tunnel = createServer((socket) => farm.connect(socket)).listen(0, "127.0.0.1").unref();
    await once(farm.tunnel, "listening");
    farm.url = `http://127.0.0.1:${farm.tunnel.address().port}/`;
    return farm;
  }

  async end() {
    this.child.kill();
    await this.ended;
    await rm(this.dir, { recursive: true });
  }

  // open returns a function that sends messages to the guest. receive gets the answers.
  open(receive) {
    const id = this.receivers.size;
    this.receivers.set(id, receive);
    return (message) => {
      if (this.child.killed) return;
      writeFileSync(join(this.dir, "next"), JSON.stringify({ id, ...message }));
      renameSync(join(this.dir, "next"), join(this.dir, String(this.sent++)));
    };
  }

  connect(socket) {
    const send = this.open((data, { end }) => end ? socket.end(data) : socket.write(data));
    socket.on("data", (data) => send({ data: data.toString("base64") }));
    socket.on("close", () => send({ end: true }));
    socket.on("error", () => {}); // it is closed next
  }

  // run returns the output of a shell script.
  run(script) {
    return new Promise((resolve, reject) => {
      this.ended.then(() => reject(new Error("the lab has ended")));
      this.open((output, { failed }) => failed ? reject(new Error(`${script}\n${output}`)) : resolve(String(output)))({ script });
    });
  }

  ipvsd(args) { return this.run(`"$IPVSD" ${args}`); }

  // launch starts a program that runs until kill is called with its name.
  launch(name, command) { return this.run(`${command} >/run/${name}.log 2>&1 & echo $! >/run/${name}.pid`); }

  kill(name, signal = "TERM") {
    return this.run(`pid=$(</run/${name}.pid); kill -${signal} $pid 2>/dev/null || true; while [ -e /proc/$pid ]; do sleep 0.05; done`);
  }

  // answer sets the HTTP status of the real server with that number.
  answer(n, status) { return this.run(`echo ${status} >/run/10.0.0.${n}`); }

  // begin starts the servers and a director without a history, and ends them with the test.
  async begin(t, check) {
    await (this.wired ??= this.run(network));
    t.after(async () => {
      for (const name of ["director", "web1", "web2", "web3"]) await this.kill(name);
      await this.run("rm -rf /var/lib/ipvsd /tmp/hook /run/10.0.0.*");
    });
    for (const n of [1, 2, 3]) await this.launch("web" + n, `ip netns exec servers "$GUEST" serve 10.0.0.${n}`);
    await this.run(`for n in 1 2 3; do until (: </dev/tcp/10.0.0.$n/80) 2>/dev/null; do sleep 0.05; done; done`);
    await this.run(`echo '${file(check)}' >/etc/ipvsd/ipvsd.toml`);
    await this.start();
  }

  async start() {
    await this.launch("director", `"$IPVSD" director`);
    const log = () => this.run("cat /run/director.log");
    await eventually(() => fetch(this.url + "readyz").then((answer) => answer.text(), log), /^ready/, 200);
  }
}
