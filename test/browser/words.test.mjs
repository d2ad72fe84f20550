// What the page says of a status, with the problems that a director finds in it: its own
// modules, run in the page.

import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { after, before, test } from "node:test";
import { Director, launch, Visit } from "./browser.mjs";

let browser, director, visit;
before(async () => {
  browser = await launch();
  director = await Director.start("pair");
  visit = await Visit.open(browser, director);
});
after(async () => {
  await visit?.close();
  await director?.stop();
  await browser?.end();
});

const at = "2026-03-01T12:00:00Z";

function real(state, more = {}) {
  return {
    address: "10.0.0.1:80", state, reason: "why", since: at, weight: state === "up" ? 1 : 0, configured: 1,
    active_connections: 0, inactive_connections: 0, check: { type: "http", target: "" }, ...more,
  };
}

function virtual(name, reals, more = {}) {
  return { name, service: "192.0.2.1:80/tcp", scheduler: "wlc", up: reals.some((r) => r.state === "up"), fallback: false, reals, ...more };
}

function status(virtuals, more = {}) {
  return { virtuals, addresses: [], active: true, config: {}, kernel: { programmed: true, synced: at }, ...more };
}

function clusterOf(more) {
  return {
    name: "lb1", members: [{ name: "lb1", state: "alive", since: at, self: true, active: [] }], notes: [], problems: [], sync: {},
    groups: [{ name: "main", state: "standby", holder: "lb2", reason: "lb2 is active", since: at, addresses: ["192.0.2.1/24"] }], ...more,
  };
}

const up = () => virtual("web", [real("up"), real("up", { address: "10.0.0.2:80" })]);
const cases = [
  ["all is well", status([up()]), "All 2 real servers are up.", "1 virtual service", []],
  ["one", status([virtual("web", [real("up")])]), "The real server is up.", "1 virtual service", []],
  ["addresses only", status([], { addresses: [{ address: "192.0.2.1/24", state: "elsewhere", holder: "lb2" }] }), "The VIP is up.", "no virtual services", []],
  ["nothing to balance", status([]), "There are no real servers.", "0 virtual services", []],
  [
    "one is down", status([up(), virtual("mail", [real("down"), real("up", { address: "10.0.0.2:80" })])]), "1 of 4 real servers is down.", "affected: mail",
    ["bad|mail|10.0.0.1:80 is down|why"],
  ],
  [
    "several are, of one reason", status([virtual("web", ["1", "2", "3", "4", "5", "6"].map((n) => real(n === "6" ? "up" : "down", { address: n })))]), "5 of 6 real servers are down.", "affected: web",
    ["bad|web|5 real servers are down: 1, 2, 3, 4 and 1 more|why"],
  ],
  [
    "several with names are", status([virtual("web", ["1", "2", "3"].map((n) => real(n === "3" ? "up" : "down", { address: n, name: "web" + n })))]), "2 of 3 real servers are down.", "affected: web",
    ["bad|web|2 real servers are down: web1, web2|why"],
  ],
  [
    "several with one name are",
    status([virtual("web", ["1", "2", "3"].map((n) => real(n === "3" ? "up" : "down", { address: "127.0.0.1:8" + n, name: "localhost" })))]),
    "2 of 3 real servers are down.", "affected: web",
    ["bad|web|2 real servers are down: localhost (127.0.0.1:81), localhost (127.0.0.1:82)|why"],
  ],
  [
    "no real server is active", status([up(), virtual("mail", [real("down")])]), "mail has no real server in service.", "1 of 3 real servers is down",
    [/^bad\|mail\|no real server is up\|new clients are refused/, "bad|mail|10.0.0.1:80 is down|why"],
  ],
  [
    "the fallback serves", status([virtual("mail", [real("down"), real("fallback", { weight: 1 })], { fallback: true }), virtual("dns", [real("down")])]),
    "2 of 2 virtual services have no real server in service.", "2 of 2 real servers are down",
    [/^bad\|mail\|.*the fallback has the traffic/, /^bad\|dns\|no real server is up/, /^bad\|mail\|.* is down/, /^bad\|dns\|.* is down/],
  ],
  ["held back", status([virtual("web", [real("up"), real("drained")])]), "No real server is down.", "1 drained, disabled or in maintenance · 1 virtual service", []],
  [
    "the last one drains and gets no new clients", status([virtual("web", [real("draining")], { reason: "held back" })]), "web has no real server in service.", "1 drained, disabled or in maintenance",
    [/^bad\|web\|held back\|new clients are refused/],
  ],
  ["first checks", status([virtual("web", [real("unknown")])]), "Waiting for the first health checks.", "1 not checked yet · 1 virtual service", ["warn|web|10.0.0.1:80 has no check result yet"]],
  [
    "a refused file", status([up()], { config: { error: "line 3" } }), "No real server is down, but 1 thing needs attention.", "1 virtual service",
    [/^warn\|this director\|the last configuration change is not in effect\|line 3\|correct the configuration file and run .ipvsd apply.$/],
  ],
  [
    "the loop hangs", status([up()], { kernel: { programmed: true, synced: "2026-03-01T11:59:30Z" } }), "No real server is down, but 1 thing needs attention.", "1 virtual service",
    ["warn|this director|the IPVS table has not been checked recently|restart ipvsd"],
  ],
  [
    "a certificate ends", status([virtual("web", [real("up", { check: { cert_until: "2026-02-01T00:00:00Z" } })])]), "No real server is down, but 1 thing needs attention.", "1 virtual service",
    [/^warn\|web\|10\.0\.0\.1:80: its certificate has expired\|valid until .*2026/],
  ],
  [
    "an address is missing", status([up()], { addresses: [{ address: "192.0.2.1/24", state: "missing", error: "no interface", since: at }] }), "Critical: address 192.0.2.1/24 is missing: no interface.", "1 virtual service",
    [/^bad\|this director\|address 192.0.2.1\/24 is missing\|no interface/],
  ],
  [
    "clients fail", status([{ ...up(), clients_fail: { since: at, reason: "no answers", cure: "set snat" } }]),
    "Client connections to web fail.", "1 virtual service", ["bad|web|clients fail|no answers|set snat"],
  ],
  [
    "another machine answers, and the doctor has an error",
    status([up()], { addresses: [{ address: "192.0.2.1/24", state: "added", conflict: "10.0.0.1" }], doctor: { error: "closed", cure: "open" } }),
    "Critical: doctor: closed.", "1 virtual service",
    ["bad|this director|doctor|closed|open", /^bad\|.*192\.0\.2\.1\/24: another machine answers for it, too\|10\.0\.0\.1\|/],
  ],
  ["a standby", status([up()], { active: false, cluster: clusterOf({}) }), "All 2 real servers are up.", "1 virtual service", []],
  [
    "no director is active", status([up()], { active: false, cluster: clusterOf({ groups: [{ ...clusterOf({}).groups[0], holder: "", reason: "only 1 of 3 directors are connected" }] }), addresses: [{ address: "192.0.2.1/24", state: "missing", since: at }] }),
    "No director has the VIPs.", "1 virtual service",
    [/^bad\|.*\|group main: no director holds it\|only 1 of 3 directors are connected/, /^bad\|.*is missing/],
  ],
  [
    "a director is dead, another never came", status([up()], { cluster: clusterOf({ members: [{ name: "lb2", state: "dead", since: at, error: "no answer" }, { name: "", address: "192.0.2.5:7946", state: "absent" }, { name: "lb4", state: "left", since: at }] }) }),
    "No real server is down, but 3 things need attention.", "1 virtual service",
    [/^warn\|cluster\|director lb2 is dead\|no answer/, /^warn\|cluster\|director 192.0.2.5:7946 is absent/, /^warn\|cluster\|director lb4 is stopped/],
  ],
  [
    "the agents of all real servers ask for weight 0", status([virtual("web", [real("up", { weight: 0 })], { reason: "weight 0" })]),
    "web has no real server in service.", "", [/^bad\|web\|weight 0\|/],
  ],
  [
    "clients fail on the other director",
    status([{ ...up(), serving: true }], {
      active: false, cluster: clusterOf({}),
      problems: [{ code: "clients_fail", severity: "critical", director: "lb2", virtual: "web", text: "web: clients fail: why", reason: "why" }],
    }),
    "Client connections to web fail.", "1 virtual service", ["bad|web on lb2|clients fail|why"],
  ],
];

for (const [name, st, text, sub, wrong] of cases) {
  test(`it says: ${name}`, async () => {
    const got = await visit.page.evaluate(async (st) => {
      const { problems } = await import("/dashboard/problems.js");
      const { verdict } = await import("/dashboard/verdict.js");
      const list = problems(st);
      return { ...verdict(st, list, {}), list: list.map((t) => [t.level, t.where, t.what, t.why, t.advice].filter(Boolean).join("|")) };
    }, JSON.parse(execFileSync(process.env.DIRECTOR, ["-diagnose", at], { input: JSON.stringify(st) })));
    assert.equal(got.text, text);
    assert.equal(got.sub, sub);
    assert.equal(got.list.length, wrong.length, got.list.join("\n"));
    wrong.forEach((w, i) => w instanceof RegExp ? assert.match(got.list[i], w) : assert.equal(got.list[i], w));
  });
}

// inPage calls a function in the page with a diagnosed status.
const inPage = (f, st) => visit.page.evaluate(f, JSON.parse(execFileSync(process.env.DIRECTOR, ["-diagnose", at], { input: JSON.stringify(st) })));

const doctor = { doctor: { findings: 1 } };
const second = (state, more) => virtual("web", [real("up"), real(state, { address: "10.0.0.2:80", ...more })]);
const lb2Dead = { members: [{ name: "lb1", state: "alive", since: at, self: true, active: [] }, { name: "lb2", state: "dead", since: at, active: [] }] };

for (const [name, st, want] of [
  ["a notice", status([up()], doctor), "ok|all up, 1 notice"],
  ["a notice, and clients fail", status([{ ...up(), clients_fail: { since: at, reason: "no answers" } }], doctor), "bad|CRITICAL: clients fail"],
  ["a notice, and all are drained", status([virtual("web", [real("drained")])], doctor), "bad|CRITICAL: no server for web"],
  ["a notice, and one is down", status([second("down")], doctor), "warn|1 down"],
  ["one is down, and a VIP is missing", status([second("down")], { addresses: [{ address: "192.0.2.1/24", state: "missing" }] }), "bad|CRITICAL: address missing"],
  ["a dead director", status([up()], { cluster: clusterOf(lb2Dead) }), "warn|warning: director lost"],
  ["one is down, and a director is dead", status([second("down")], { cluster: clusterOf(lb2Dead) }), "warn|1 down, 1 warning"],
  ["a drained one", status([second("drained", { verdict: "up" })]), "held|1 taken out"],
  ["one that its agent drains is down", status([second("down", { verdict: "down", agent_drains: true })]), "held|1 taken out (1 down)"],
  ["a suspended one", status([second("up", { suspended: true, weight: 0 })]), "warn|1 suspended"],
]) {
  test(`the tab says: ${name}`, async () => {
    assert.equal(await inPage(async (st) => {
      const { level, mark } = (await import("/dashboard/verdict.js")).verdict(st, (await import("/dashboard/problems.js")).problems(st), {});
      return level + "|" + mark;
    }, st), want);
  });
}

test("a real server that passes its check but is kept from clients isn't green", async () => {
  const reals = ["suspended", "damped", "no_account", "agent_drains"].map((field) => real("up", { [field]: true }));
  const got = await inPage(async (st) => {
    const { shownState, standing, STATES } = await import("/dashboard/model.js");
    const [v] = st.virtuals;
    return [standing(v).word, ...v.reals.map((r) => STATES[shownState(r)][1])];
  }, status([virtual("web", reals)]));
  assert.deepEqual(got, ["1 suspended", "warn", "warn", "warn", "held"]);
});

test("servers that went down at different times have the first and the last", async () => {
  const times = ["2026-03-01T11:59:40Z", "2026-03-01T11:59:20Z", "2026-03-01T11:59:00Z"];
  const reals = times.map((since, i) => real("down", { address: "10.0.0.1:8" + i, since, check: { good: 5 } }));
  const lineOf = (reals) => inPage(async (st) => (await import("/dashboard/problems.js")).problems(st).at(-1), status([virtual("web", reals)]));
  const { began, since, latest } = await lineOf(reals);
  assert.deepEqual([began, since, latest], ["the first", times[2], times[0]]);
  assert.equal((await lineOf([real("down", { check: { good: 0 } })])).began, "since the first check,");
});

test("a counter that comes back after an enable is no new traffic", async () => {
  const rates = await visit.page.evaluate(async () => {
    const model = new (await import("/dashboard/model.js")).Model();
    return [[true, 3000], [true, 3000], [false, 0], [true, 3000], [true, 3000], [true, 3050]].map(([in_kernel, connections], i) => {
      const reals = [{ address: "a", in_kernel, counters: { connections } }];
      model.take({ at: new Date(5000 * i).toISOString(), kernel: {}, virtuals: [{ name: "web", reals }] });
      model.pace();
      return model.rates.get("web\na") ?? null;
    });
  });
  assert.deepEqual(rates, [null, 0, 0, null, 0, 10]);
});

// clusterTexts returns the lines of the groups and the notes.
const clusterTexts = (more) => inPage(async (st) => {
  const lists = { groups: document.createElement("ul"), notes: document.createElement("ul") };
  Object.assign(new (await import("/dashboard/cluster.js")).Cluster(), lists).render(st);
  return Object.values(lists).map((list) => [...list.children].map((row) => row.textContent));
}, status([up()], { cluster: clusterOf(more) }));

test("the last failover is the last one, and a first start is none", async () => {
  const start = { ...clusterOf({}).groups[0], last_failover: { at, announced: .221 } };
  const lineOf = async (more) => (await clusterTexts({ groups: [{ ...start, ...more }] }))[0][0];
  assert.doesNotMatch(await lineOf({ state: "active" }), /failover/);
  assert.match(await lineOf({ last_move: { at, from: "lb1", to: "lb2" } }), /Last failover from lb1 to lb2,/);
  assert.match(await lineOf({ state: "active", last_failover: { at, from: "lb2", announced: .003 } }), /Last failover from lb2 took 3 ms,/);
});

test("nothing is synchronized with a dead director, and each note has a line", async () => {
  const [, notes] = await clusterTexts({ ...lb2Dead, sync: { enabled: true, running: true }, notes: ["stalled for 700 ms", "default: no advert"] });
  assert.deepEqual(notes, ["No other director is alive, so none gets the connections.", "stalled for 700 ms", "default: no advert"]);
});

test("a reason in Hebrew or Arabic leaves the next number where it is", async () => {
  for (const reason of ["שדרוג ליבה", "ترقية النواة"]) {
    const [words, number] = await visit.page.evaluate(async (reason) => {
      const line = document.body.appendChild(document.createElement("p"));
      (await import("/dashboard/dom.js")).setText(line, `drain by anna: ${reason}; 77 connections left`);
      const digits = new Range();
      digits.setStart(line.lastChild, line.lastChild.data.indexOf("77"));
      digits.setEnd(line.lastChild, line.lastChild.data.indexOf("77") + 2);
      return [line.querySelector("bdi").getBoundingClientRect().right, digits.getBoundingClientRect().left];
    }, reason);
    assert.ok(number > words, reason);
  }
});

test("a reason in Hebrew keeps its brackets, numbers and Latin words", async () => {
  const reasons = ["שדרוג ליבה (גרסה 6)", "(גרסה 6) שדרוג", "שדרוג [kernel 6.1]", "שדרוג nginx בשרת 12"];
  const lines = ["drain by anna: REASON; 77 connections left", "drained (REASON), 77 connections left", "weight 0: REASON, 77 connections left."];
  for (const reason of reasons) {
    for (const text of lines.map((line) => line.replace("REASON", reason))) {
      const isolated = await visit.page.evaluate(async (text) => {
        const line = document.createElement("p");
        (await import("/dashboard/dom.js")).setText(line, text);
        return [line.textContent, ...[...line.querySelectorAll("bdi")].map((e) => e.textContent)];
      }, text);
      assert.equal(isolated.shift(), text);
      assert.ok([reason, `(${reason})`].includes(isolated.join("|")), `${text}: ${isolated.join("|")}`);
    }
  }
});

test("an operator's reason in Hebrew keeps a Latin word at its end, and a name takes none", async () => {
  const reason = "שדרוג ליבה linux 6.1";
  for (const [text, want] of [
    [`drain by anna on lb1: ${reason}; 77 connections left`, reason],
    [`web2 (10.0.0.2:80) of web is disabled: disable by anna: ${reason}.`, reason],
    [`ipvsd real set by anna: ${reason}`, reason],
    ["web: שרת is down", "שרת"],
  ]) {
    const isolated = await visit.page.evaluate(async (text) => {
      const line = document.createElement("p");
      (await import("/dashboard/dom.js")).setText(line, text);
      return [line.textContent, ...[...line.querySelectorAll("bdi")].map((e) => e.textContent)];
    }, text);
    assert.deepEqual(isolated, [text, want]);
  }
});

test("a countdown only falls", async () => {
  const rises = await visit.page.evaluate(async () => {
    const { span } = await import("/dashboard/dom.js");
    const read = (s) => {
      const [n, unit] = span(s * 1000).split(" ");
      return n * { s: 1, min: 60, h: 3600, d: 86400 }[unit];
    };
    return Array.from({ length: 3 * 86400 }, (_, s) => s).filter((s) => read(s) > read(s + 1));
  });
  assert.deepEqual(rises, []);
});

// bars returns the bar of a drain that began at the time at, after each step. A step has the seconds since then, and
// fields of the real server. history has [seconds, connections].
const bars = (steps, history = [], service = {}) => visit.page.evaluate(async ([steps, history, began]) => {
  const model = new (await import("/dashboard/model.js")).Model();
  model.times = history.map(([seconds]) => began + seconds * 1000);
  model.history.set("web\n10.0.0.1:80", { active: history.map(([, n]) => n), inactive: history.map(([, , n]) => n ?? 0) });
  const drains = Object.assign(new (await import("/dashboard/drains.js")).Drains(model), { list: document.createElement("ul") });
  const { setClock } = await import("/dashboard/dom.js");
  return steps.map(([seconds, st]) => {
    model.status = st;
    setClock(new Date(began + seconds * 1000).toISOString());
    drains.render();
    return Math.round(drains.list.querySelector("progress").value * 100);
  });
}, [
  steps.map(([seconds, more]) => [seconds, status([virtual("web", [real("draining", { holds: [{ wish: "drain", since: at }], ...more })], service)])]),
  history, Date.parse(at),
]);

const open = (n) => ({ active_connections: n });
const sticky = (n, more) => ({ sticky_sessions: n, sticky_sessions_until: "2026-03-01T12:20:00Z", ...more });

for (const [name, want, ...args] of [
  ["no connections", [100], [[1, {}]]],
  ["connections that closed before it don't count", [0, 50], [[1, open(2)], [9, open(1)]], [[-70, 16], [-5, 16]]],
  ["a page that opens later", [75], [[60, open(1)]], [[-70, 16], [5, 4], [15, 2]]],
  ["UDP flows on a page that opens later", [75], [[60, { inactive_connections: 1 }]], [[5, 0, 4]], { service: "192.0.2.1:53/udp" }],
  ["a server that leaves by itself", [50], [[60, { state: "up", holds: undefined, drain_status_until: at, ...open(2) }]], [[-70, 16], [5, 4]]],
  ["a removed server, whose start is unknown", [0], [[1, { state: "leaving", holds: undefined, since: "0001-01-01T00:00:00Z", ...open(2) }]], [[-70, 16]]],
  ["the wait for sticky sessions passes", [0, 50], [[1, sticky(3)], [600, sticky(3)]]],
  ["sessions end beside long connections", [0, 29, 50], [[1, sticky(17, open(2))], [60, sticky(7, open(2))], [1200, open(2)]]],
]) {
  test(`the bar of a drain: ${name}`, async () => assert.deepEqual(await bars(...args), want));
}

test("the notes on the configuration and a shadow's differences are shown", async () => {
  const open = Array.from({ length: 12 }, (_, i) => ({ virtual: "web", real: "10.0.0.1:" + i, ipvsd: "weight 1", kernel: "weight 2", why: "the file" }));
  const notes = ["web3 was removed, but the file still has it"];
  const lines = await inPage(async (st) => (await import("/dashboard/notes.js")).summaryNotes(st),
    status([up()], { config: { notes }, shadow: { differing: 12, open } }));
  assert.deepEqual([lines[0], lines[1], lines.at(-1)],
    [notes[0], "web 10.0.0.1:0 differs (ipvsd: weight 1; kernel: weight 2); why: the file", "and 2 more; run “ipvsd status”"]);
});

test("pinned VIPs say so", async () => {
  const [group] = clusterOf({}).groups;
  const [[pinned, other]] = await clusterTexts({ groups: [{ ...group, pinned: "an operator chose lb2" }, { ...group, name: "mail" }] });
  assert.match(pinned, /Pinned: an operator chose lb2\.$/);
  assert.doesNotMatch(other, /Pinned/);
});

// shownServices returns the texts of the virtual services that a search finds: the head, and then each row.
const shownServices = (virtuals, search = "") => visit.page.evaluate(async ([st, search]) => {
  const model = new (await import("/dashboard/model.js")).Model();
  model.take(st);
  const services = new (await import("/dashboard/services.js")).Services(model);
  Object.assign(services, { list: document.createElement("div"), search: { value: search } }).render();
  return [...services.list.children].map((v) => [...v.querySelectorAll(".head, tbody tr")].map((part) => part.textContent));
}, [status(virtuals.map((v) => ({ serving: true, ...v, reals: v.reals.map((r) => ({ forward: "dr", counters: {}, ...r })) }))), search]);

const checksOf = (host) => [80, 443].map((port) => ({ type: "http", target: `${host}:${port}`, state: "up" }));
const marked = (name, vip, host) => virtual(name, [real("up", { address: host + ":0", checks: checksOf(host) })],
  { service: "fwmark 7/ipv4", ports: [vip + ":80/tcp", vip + ":443/tcp", vip + ":443/udp"], persistence: 1800 });

test("a firewall mark shows its VIP, its ports and its persistence", async () => {
  const [[head, row], [, row6], [plain]] = await shownServices([marked("site", "192.0.2.9", "10.0.0.1"), marked("six", "[fd00::9]", "[fd00::1]"), up()]);
  assert.match(head, /site 192\.0\.2\.9:80,443\/tcp 192\.0\.2\.9:443\/udp wlc, sticky for 30 min /);
  assert.match(row, /10\.0\.0\.1 dr.*http on port 80 up, http on port 443 up/);
  assert.match(row6, /fd00::1 dr/);
  assert.match(plain, /web 192\.0\.2\.1:80\/tcp wlc 2\/2 up/);
});

test("the search finds a firewall mark by its VIP and port", async () => {
  const virtuals = [marked("other", "192.0.2.90", "10.0.0.1"), marked("site", "192.0.2.9", "10.0.0.1"), up()];
  for (const [search, want] of [
    ["192.0.2.9", "site other"], ["192.0.2.9:443", "site"], ["192.0.2.9:80,443", "site"], [":443/udp", "other site"], ["192.0.2.9:25", ""],
  ]) {
    const found = await shownServices(virtuals, search);
    assert.equal(found.map(([head]) => head.match(/other|site|web/)[0]).join(" "), want, search);
  }
});

test("a real server without the VIP isn't counted, and says since when, also on a standby", async () => {
  for (const suspended of [true, false]) {
    const [[head, row]] = await shownServices([second("up", { suspended, lacks_vip: true, lacks_vip_since: at })]);
    assert.match(head, /^1 (suspended|without the VIP).* 1\/2 up/);
    assert.match(row, /^lacks the VIP (.* ago|just now|in \d)/);
  }
});

test("a browser in another time zone shows the director's, and its name", async (t) => {
  const tokyo = await Visit.open(browser, director, { timezoneId: "Asia/Tokyo", locale: "en-GB" });
  t.after(() => tokyo.close());
  const shownWith = (clock) => tokyo.page.evaluate(async ([clock, at]) => {
    const { setClock, setTime, time, zoneNote } = await import("/dashboard/dom.js");
    const node = time();
    setClock(clock);
    setTime(node, at);
    return [node.title.replace(/.* at /, ""), zoneNote()];
  }, [clock, at]);
  assert.deepEqual(await shownWith("2026-03-01T12:00:00.5Z"), ["12:00:00 UTC", "times are in UTC"]);
  assert.deepEqual(await shownWith("2026-03-01T08:30:00-03:30"), ["08:30:00 UTC-03:30", "times are in UTC-03:30"]);
  assert.deepEqual(await shownWith("2026-03-01T21:00:00+09:00"), ["21:00:00 UTC+09:00", ""]);
});

test("a VIP that ipvsd won't restore has the command for that", async () => {
  const addresses = [{ address: "192.0.2.1/32", state: "own", not_restored: true }, { address: "192.0.2.2/32", state: "own" }];
  const named = await visit.page.evaluate(async (st) => {
    const list = document.createElement("ul");
    Object.assign(new (await import("/dashboard/cluster.js")).Cluster(), { addresses: list }).renderAddresses(st);
    return [...list.children].map((row) => row.textContent.includes("ipvsd adopt"));
  }, status([up()], { addresses }));
  assert.deepEqual(named, [true, false]);
});

test("a cure inside of a reason is not shown as the cause", async () => {
  const st = status([up()], {
    addresses: [{ address: "192.0.2.1/24", state: "missing", error: "no interface has its subnet; name one" }],
    cluster: clusterOf({ problems: ["listen was changed: restart the director"] }),
  });
  const [address, listen] = await visit.page.evaluate(async (st) => (await import("/dashboard/problems.js")).problems(st),
    JSON.parse(execFileSync(process.env.DIRECTOR, ["-diagnose", at], { input: JSON.stringify(st) })));
  assert.equal(address.why, "no interface has its subnet");
  assert.match(address.advice, /^name one/);
  assert.equal(listen.why, "");
  assert.equal(listen.what, "cluster: listen was changed: restart the director");
});

test("only a director that is known not to serve gets a warning, with the reason", async () => {
  const members = ["yes", "unknown", "no"].map((value) => ({
    name: value, state: "alive", since: at, active: [], would_serve: [{ group: "main", value, reason: "web: <b>why</b>" }],
  }));
  const rows = await visit.page.evaluate(async (st) => {
    const { Cluster } = await import("/dashboard/cluster.js");
    const list = document.createElement("ul");
    Object.assign(new Cluster(), { members: list }).render(st);
    return [...list.children].map((row) => [row.dataset.level, row.querySelector(".fault").textContent]);
  }, status([up()], { cluster: clusterOf({ members }) }));
  assert.deepEqual(rows, [["ok", ""], ["ok", ""], ["warn", "not ready for group main: web: <b>why</b>"]]);
});

test("a real server whose clients fail isn't green, and its name is text", async () => {
  const reals = [real("up"), real("up", { address: "10.0.0.2:80", name: "<b>web2</b>" })].map((r) => ({ ...r, forward: "dr", counters: {} }));
  const st = status([virtual("web", reals, { clients_fail: { since: at, reals: ["10.0.0.2:80"], reason: "no answers" } })]);
  const rows = await visit.page.evaluate(async (st) => {
    const { Model } = await import("/dashboard/model.js");
    const { Services } = await import("/dashboard/services.js");
    const model = new Model();
    model.take(st);
    document.getElementById("virtuals").replaceWith(Object.assign(document.createElement("div"), { id: "virtuals" }));
    new Services(model).render();
    return [...document.querySelectorAll("#virtuals tbody tr")].map((row) => [row.dataset.level, row.cells[1].textContent]);
  }, JSON.parse(execFileSync(process.env.DIRECTOR, ["-diagnose", at], { input: JSON.stringify(st) })));
  assert.deepEqual(rows, [["bad", "<b>web2</b> (10.0.0.2:80) dr"], ["ok", "10.0.0.1:80 dr"]]);
});
