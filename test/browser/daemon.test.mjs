// The dashboard of a real daemon that is stopped, frozen and restarted.

import assert from "node:assert/strict";
import { once } from "node:events";
import { appendFile } from "node:fs/promises";
import { createServer, get } from "node:http";
import { join } from "node:path";
import { after, before, test } from "node:test";
import { launch, look, shows } from "./browser.mjs";
import { Daemon, eventually } from "./daemon.mjs";

let browser;
before(async () => { browser = await launch(); });
after(() => browser?.end());

const title = (page, pattern) => eventually(() => page.title(), pattern);
const icon = (page) => page.locator("link[rel=icon]").getAttribute("href");

// greens lists the elements that have a green text or border.
const greens = (page) => page.evaluate(() => [...document.querySelectorAll("body *")].filter((e) => {
  const style = getComputedStyle(e);
  return e.checkVisibility() && [style.color, style.borderLeftColor].some((color) => {
    const [red, green, blue] = color.match(/[\d.]+/g).map(Number);
    return green > red + 20 && green > blue + 10;
  });
}).map((e) => e.outerHTML.slice(0, 80)));

// hideable lets a test hide the page, which is always visible under playwright. Its frames and timers then wait until it is shown.
const hideable = (page) => page.addInitScript(() => {
  let hidden = false;
  const due = [];
  Object.defineProperty(document, "hidden", { get: () => hidden });
  for (const name of ["requestAnimationFrame", "setTimeout", "setInterval"]) {
    const real = window[name];
    window[name] = (f, ms) => real(() => hidden ? due.push(f) : f(), ms);
  }
  window.hide = (value) => {
    hidden = value;
    document.dispatchEvent(new Event("visibilitychange"));
    for (const f of new Set(due.splice(0))) f();
  };
});

test("stopped: the tab says so, nothing is green, and the next run has its own journal", async (t) => {
  const daemon = await Daemon.create(t);
  const page = await look(t, browser, daemon);
  await daemon.reload();
  await shows(page, "#entries", /was read again/);
  const [iconBefore, { last }] = [await icon(page), await daemon.journal("limit=1")];
  assert.notDeepEqual(await greens(page), []);

  await daemon.stop();
  await title(page, /^no contact/);
  await shows(page, "h1", /^No contact with the director for \d+ s\.$/);
  assert.deepEqual(await greens(page), []);
  assert.notEqual(await icon(page), iconBefore);
  assert.match(await icon(page), /^data:/, "nobody could serve it");
  await page.fill("#journal-search", "web");
  await shows(page, "#journal-none", /doesn't answer/);

  daemon.kill("web2");
  await daemon.start();
  await title(page, /^1 down/);
  await shows(page, "#troubles", /web2 .* is down.*since the first check,/);
  await shows(page, "#entries", /web2 .* is down/);
  assert.doesNotMatch(await page.textContent("#entries"), /was read again/);
  const { entries } = await daemon.journal("after=" + last);
  assert.match(entries[0].text, /started/, "another reader finds the new run, too");
});

test("hidden: the title follows deaths, an outage and a frozen daemon", async (t) => {
  const daemon = await Daemon.create(t);
  const page = await look(t, browser, daemon, hideable);
  await page.evaluate(() => window.hide(true));
  daemon.kill("web3");
  await title(page, /^1 down/);
  const oneDown = await icon(page);
  daemon.kill("web1", "web2");
  await title(page, /^CRITICAL: no server for web/);
  assert.notEqual(await icon(page), oneDown);

  daemon.child.kill("SIGSTOP");
  await title(page, /^no contact/);
  await page.evaluate(() => window.hide(false));
  await shows(page, "#virtuals", /0\/3 up/);
  assert.deepEqual(await greens(page), []);

  daemon.child.kill("SIGCONT");
  await title(page, /^CRITICAL/);
  await shows(page, "#troubles li:first-child", /no real server is up \d+ \w+ ago/);
  await shows(page, "#entries", /web1 .* is down/);
});

test("a drained server that dies is counted", async (t) => {
  const daemon = await Daemon.create(t);
  const page = await look(t, browser, daemon);
  await daemon.maintain("web2");
  daemon.kill("web2");
  await shows(page, "h1", /^1 real server is taken out and down/);
  assert.doesNotMatch(await page.title(), /all up/);
});

test("the journal's search finds an old event, and names a filter that hides it", async (t) => {
  const daemon = await Daemon.create(t);
  daemon.kill("web3");
  await eventually(async () => JSON.stringify(await daemon.journal("real=web3")), /is down/);
  for (let i = 0; i < 210; i++) await daemon.reload(); // more than the stream sends to a new viewer
  const page = await look(t, browser, daemon);
  await eventually(() => page.locator("#entries li").count(), /^50$/);
  await page.click("#older");
  await eventually(() => page.locator("#entries li").count(), /^100$/);
  await page.fill("#journal-search", "WEB3 down");
  await shows(page, "#entries", /^[^\n]*\n+web3 .* is down/);
  await page.selectOption("#kind", "operator");
  await shows(page, "#journal-none", /^The filter “operator commands” hides events that match\.$/);
});

test("a search shows the exact match first, whatever is collapsed, and names a filter that hides it", async (t) => {
  const daemon = await Daemon.create(t, ["web10", "web11", "web1"]);
  const page = await look(t, browser, daemon);
  const rows = () => page.locator("#virtuals tbody th:visible").allInnerTexts();
  await page.getByRole("button", { name: "Collapse all" }).click();
  await page.fill("#search", "web1");
  await eventually(rows, /^web1 [^,]*,web10 [^,]*,web11 /);
  await page.getByRole("radio", { name: /Unhealthy/ }).check({ force: true });
  await shows(page, "#none", /^The filter “Unhealthy” hides 1 virtual service that matches\.$/);

  await page.fill("#search", "");
  await page.getByRole("link", { name: "readyz" }).click();
  await page.waitForURL("**/readyz");
  await page.goBack({ waitUntil: "commit" });
  await shows(page, "#none", /^No virtual service is unhealthy\.$/);
  assert.ok(await page.getByRole("radio", { name: /Unhealthy/ }).isChecked());
});

test("seven tabs are one viewer, and a viewer too many is told", async (t) => {
  const daemon = await Daemon.create(t);
  const first = await look(t, browser, daemon, (page) => page.addInitScript(() => { delete window.SharedWorker; })); // as on some phones
  const tabs = [first];
  while (tabs.length < 8) {
    tabs.push(await first.context().newPage());
    await tabs.at(-1).goto(daemon.url);
  }
  daemon.kill("web1");
  for (const tab of tabs) await title(tab, /^1 down/);

  const viewers = [];
  t.after(() => viewers.forEach((v) => v.destroy()));
  do viewers.push((await once(get(daemon.url + "api/v1/events"), "response"))[0].on("error", () => {}).resume());
  while (viewers.at(-1).statusCode === 200);
  const late = await browser.newPage();
  t.after(() => late.close());
  await late.goto(daemon.url);
  await shows(late, "h1", /^No live updates: busy: 32 clients already receive live updates\.$/);
  viewers[0].destroy();
  await title(late, /^1 down/);
});

test("it works behind a proxy with a path and a password", async (t) => {
  const daemon = await Daemon.create(t);
  const proxy = createServer((request, response) => {
    if (request.headers.authorization !== "Basic " + btoa("anna:secret")) return response.writeHead(401, { "WWW-Authenticate": "Basic" }).end();
    if (!request.url.startsWith("/ipvsd/")) return response.writeHead(404).end();
    const forward = (answer) => answer.on("error", () => response.end()).pipe(response.writeHead(answer.statusCode, answer.headers));
    get(daemon.url + request.url.slice("/ipvsd/".length), forward).on("error", () => response.destroy());
  }).listen(0, "127.0.0.1");
  await once(proxy, "listening");
  const page = await browser.newPage();
  t.after(() => page.close().then(() => proxy.close()));
  const host = "127.0.0.1:" + proxy.address().port;
  await page.goto(`http://anna:secret@${host}/ipvsd/readyz`); // the browser remembers it, as after its dialog
  await page.goto(`http://${host}/ipvsd/`);
  daemon.kill("web1");
  await title(page, /^1 down/);
  await shows(page, "#entries", /web1 .* is down/);
});

test("a heading has the address once, and a check of type on isn't awaited", async (t) => {
  const daemon = await Daemon.create(t, ["web1"], (text) => text.replace(`name = "web"\n`, "").replace(`"tcp"`, `"on"`));
  const page = await look(t, browser, daemon);
  await shows(page, "#virtuals", /always up/);
  assert.equal((await page.innerText("#virtuals .title")).match(/127\.0\.0\.2/g).length, 1);
  assert.doesNotMatch(await page.innerText("#virtuals"), /not checked yet/);
});

test("a shadow's refused reload is cured by SIGHUP", async (t) => {
  const daemon = await Daemon.create(t);
  const page = await look(t, browser, daemon);
  await appendFile(join(daemon.dir, "ipvsd.toml"), "\ntypo");
  await daemon.reload();
  await shows(page, "#troubles", /is not in effect[^]*send SIGHUP/);
  assert.doesNotMatch(await page.innerText("#troubles"), /ipvsd apply/);
});

test("among many virtual services, the filter for maintenance opens what it finds", async (t) => {
  const other = (_, i) => `\n[[virtual]]\naddress = "127.0.0.3:${i + 1}"\nforward = "nat"\ncheck = { type = "on" }\nreal = [{ address = "127.0.0.4:1" }]`;
  const daemon = await Daemon.create(t, ["web1", "web2"], (text) => text + Array.from({ length: 12 }, other).join(""));
  const page = await look(t, browser, daemon);
  await daemon.maintain("web2");
  await shows(page, "#count-held", /^1$/);
  assert.equal(await page.locator("#virtuals tbody tr:visible").count(), 0);
  await page.getByRole("radio", { name: /Maintenance/ }).check({ force: true });
  await shows(page, "#virtuals", /maintenance\s[^]*web2/);
});

test("on a phone without contact, the header leaves the target of a link visible", async (t) => {
  const daemon = await Daemon.create(t);
  const page = await look(t, browser, daemon);
  await page.setViewportSize({ width: 360, height: 640 });
  await daemon.stop();
  await page.locator("#stale").waitFor({ timeout: 60000 });
  await page.getByRole("link", { name: "Services", exact: true }).click();
  const [header, heading] = await Promise.all(["header", "#services-title"].map((selector) => page.locator(selector).boundingBox()));
  assert.ok(heading.y >= header.y + header.height, JSON.stringify({ header, heading }));
});
