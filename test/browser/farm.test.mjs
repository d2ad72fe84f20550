// The dashboard of a real director with a kernel, a disk and clients.

import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import { launch, look, shows } from "./browser.mjs";
import { eventually } from "./daemon.mjs";
import { Farm } from "./farm.mjs";

let browser, farm;
before(async () => { [browser, farm] = await Promise.all([launch(), Farm.boot()]); });
after(() => Promise.all([browser?.end(), farm?.end()]));

const often = `interval = "500ms", timeout = "20s"`;
const row = (name) => `#virtuals tbody tr:has(th:has-text("${name}"))`;
const status = () => farm.ipvsd("status || true");

test("two holds are listed, and the server is out until both have ended", async (t) => {
  await farm.begin(t, often);
  const page = await look(t, browser, farm);
  await farm.ipvsd("drain web2 --by anna --reason 'new kernel'");
  await farm.ipvsd("disable web2 --by ben --reason 'bad disk'");
  await shows(page, row("web2"), /^disabled[^]*disable by ben[^\n]* “bad disk”, (just now|.* ago)\ndrain by anna[^\n]* “new kernel”, /);
  await shows(page, "#virtuals .head", /1 taken out[^]*2\/3 up/);
  assert.match(await status(), /web2 .* with 2 holds/);

  await farm.ipvsd("enable web2 --by ben");
  await shows(page, row("web2"), /^drain(ing|ed)(?![^]*bad disk)[^]*drain by anna.*new kernel/);
  await farm.ipvsd("enable web2 --by anna");
  await shows(page, "h1", /^All 3 real servers are up/);
});

test("a weight that an operator has set names the operator, with the reason as typed", async (t) => {
  await farm.begin(t, often);
  const page = await look(t, browser, farm);
  await farm.ipvsd("real set web web1 --weight 0 --reason 'به\u200cروز linux'");
  await shows(page, row("web1"), /^(?![^]*discovered)[^]*ipvsd real set by [^:]*: به\u200cروز linux, (just now|.* ago)/);
});

test("a suspended server isn't green, and isn't down", async (t) => {
  await farm.begin(t, `interval = "10m", timeout = "20s", fall = 3`);
  const page = await look(t, browser, farm);
  await farm.launch("client", `ip netns exec client bash -c 'while sleep 0.1; do (: </dev/tcp/192.0.2.10/80); done'`);
  await farm.kill("web2");
  await shows(page, row("web2"), /^suspended[^]*0 of 1[^]*it accepts no connections/);
  assert.equal(await page.getAttribute(row("web2"), "data-level"), "warn");
  await shows(page, "h1", /^1 real server is suspended/);
  assert.match(await page.title(), /^1 suspended/);
  await shows(page, "#entries", /web2 .* accepts no connections, noticed by the passive health check/);
  await farm.kill("client");
});

test("the journal outlasts a restart and a crash", async (t) => {
  await farm.begin(t, often);
  const page = await look(t, browser, farm);
  await farm.answer(3, 503);
  await shows(page, "#entries", /web3 .* is down: status 503/);
  await farm.answer(3, 200);
  await farm.kill("director");
  await farm.start();
  await shows(page, "#entries", /is ready[^]*started with[^]*the director stopped[^]*web3 .* is down[^]*started with/);
  await farm.kill("director", "KILL");
  await farm.start();
  await shows(page, "#entries", /started with[^]*without logging a shutdown[^]*started with[^]*the director stopped/);
  await page.fill("#journal-search", "web3 503");
  await shows(page, "#entries", /^[^\n]*\n+web3 .* is down: status 503.*\n+cause[^\n]*$/);
});

test("a leaving node is draining in the page, the journal, the log and the commands, also after a restart", async (t) => {
  await farm.begin(t, often + ", drain_status = 410");
  const page = await look(t, browser, farm);
  await farm.answer(2, 410);
  await shows(page, row("web2"), /^draining\s+(just now|.* ago)[^]*asked for a drain; status 410.*counts as down at .*\d\d:\d\d:\d\d unless it is back/);
  await shows(page, "#drain-list", /^web2 .* of web\s+0 connections left; asked for a drain .* ago, and counts as down in 1\d min unless it is back$/);
  await shows(page, "#virtuals .head", /2\/3 up/);
  await shows(page, "#entries", /web2 .* asked for a drain \(status 410.*\), and is draining; .*; weight 1 to 0/);
  const texts = [await page.innerText("main"), await status(), await farm.ipvsd("explain web2"), await farm.run("cat /run/director.log")];
  for (const text of texts) {
    assert.match(text, /draining/);
    assert.doesNotMatch(text, /agent|from the check/);
  }
  assert.match(texts[1], /3 servers: 2 up, 1 draining[^]*up, 2 of 3/);
  for (const word of ["leaving", "draining"]) {
    await page.fill("#search", word);
    await eventually(() => page.locator("#virtuals tbody th").allInnerTexts(), /^web2 [^,]*$/);
  }
  await page.fill("#search", "");

  await farm.kill("director");
  await farm.start();
  assert.match(await farm.ipvsd("status"), /3 servers: 2 up, 1 draining/); // and it exits with 0
  await shows(page, "#entries", /web2 .* asked for a drain[^]*the director stopped/);
  assert.doesNotMatch(await page.innerText("#entries"), /is down/);

  await Promise.all([farm.answer(1, 410), farm.answer(3, 410)]);
  await shows(page, "#virtuals .head", /0\/3 up/);
  await shows(page, "#troubles", /no real server is active[^]*3 asked for a drain/);
  assert.match(await status(), /3 servers: 0 up, 3 draining[^]*down, 0 of 3/);

  // For programs, they stay up.
  await eventually(() => farm.run("cat /tmp/hook || true"), /^3 of 3/);
  assert.deepEqual(JSON.parse(await farm.ipvsd("status --json || true")).virtuals[0].reals.map((r) => r.state), ["up", "up", "up"]);
  assert.equal((await (await fetch(farm.url + "metrics")).text()).match(/^ipvsd_real_server_up\{.*} 1$/gm).length, 3);

  await farm.answer(2, 200);
  await shows(page, row("web2"), /^up(?![^]*fail)/);
  await shows(page, "#entries", /web2 .* no longer asks for a drain, and is up: status 200; weight 0 to 1/);
});
