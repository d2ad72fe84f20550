// Shows the directors, the groups of addresses, and the addresses.

import { Badge, el, keyed, number, setAttr, setHidden, setLine, setText, setTime, time } from "./dom.js";
import { showNotes } from "./notes.js";

const shown = 8; // addresses, before "show all"

export class Cluster {
  constructor() {
    const at = (id) => document.getElementById(id);
    this.self = at("self");
    this.role = at("role");
    this.members = at("members");
    this.groups = at("groups");
    this.notes = at("sync");
    this.section = at("addresses");
    this.addresses = at("address-list");
    this.more = at("more-addresses");
    this.all = false;
    this.more.addEventListener("click", () => {
      this.all = !this.all;
      this.render(this.status);
    });
  }

  render(st) {
    this.status = st;
    const c = st.cluster;
    setText(this.self, c ? c.name : "");
    const role = st.shadow ? "shadow" : st.active ? "active" : "standby";
    setText(this.role, st.shadow ? "shadow: changes nothing" : role);
    setAttr(this.role, "data-role", role);
    const members = c ? c.members : [{ name: "this director", state: "alive", since: st.started, self: true, single: true, active: [] }];
    keyed(this.members, members, (m) => m.name + " " + m.address, () => new Member());
    const many = c ? c.groups.length > 1 : false;
    keyed(this.groups, c ? c.groups : [], (g) => g.name, () => new Group(many));
    const sync = c && st.virtuals.length ? [syncText(c)] : []; // without virtual services there are no connections
    showNotes(this.notes, [...sync, ...(c?.notes ?? [])]);
    this.renderAddresses(st);
  }

  renderAddresses(st) {
    const rank = { missing: 0, added: 1, own: 1, elsewhere: 2 };
    const list = [...st.addresses].sort((a, b) => (rank[a.state] ?? 0) - (rank[b.state] ?? 0));
    const missing = list.filter((a) => a.state === "missing").length;
    const part = this.all ? list : list.slice(0, Math.max(shown, missing));
    const self = st.cluster ? st.cluster.name : "this director";
    setHidden(this.section, list.length === 0);
    keyed(this.addresses, part.map((a) => ({ ...a, by: holder(a, self) })), (a) => a.address, () => new Address());
    setHidden(this.more, list.length <= part.length && !this.all || list.length <= shown);
    setText(this.more, this.all ? "Show fewer" : "Show all " + number(list.length));
  }
}

function holder(a, self) {
  switch (a.state) {
    case "elsewhere": return a.holder || "another director";
    case "missing": return "no director";
  }
  return self;
}

function syncText(c) {
  if (!c.sync.enabled) return "Connection sync is off.";
  if (!c.sync.running) return "Connection sync isn't running.";
  if (c.sync.error) return "Connection sync fails: " + c.sync.error + ".";
  const alone = !c.members.some((m) => !m.self && m.state === "alive");
  if (alone) return "No other director is alive, so none gets the connections.";
  const about = ({ name, sync }) => {
    if (sync.state !== "complete") return `${name} lacks connections${sync.reason ? ": " + sync.reason : ""}.`;
    if (sync.without_snat) return `${name} may lack connections with snat (${sync.without_snat}), and has the others.`;
    return `${name} has all connections.`;
  };
  return c.members.filter((m) => m.sync).map(about).join(" ") || "Connection sync is running.";
}

class Member {
  constructor() {
    this.badge = new Badge(el("span", { class: "name" }));
    this.role = el("span", { class: "role" });
    this.state = el("span");
    this.since = time();
    this.facts = el("p", { class: "small" });
    this.fault = el("p", { class: "fault" });
    this.node = el("li", {},
      el("p", { class: "title" }, this.badge.node, " ", this.role),
      el("p", { class: "small" }, this.state, " ", this.since), this.facts, this.fault);
  }

  update(m) {
    const alive = m.state === "alive";
    const active = m.single || m.active.length > 0;
    const unserved = (m.would_serve ?? []).filter((w) => w.value === "no").map((w) => "not ready for group " + w.group + ": " + w.reason);
    const level = alive ? unserved.length || m.skew || m.other_hash_tables || m.error || m.faults ? "warn" : "ok" : m.state === "left" || m.state === "absent" ? "warn" : "bad";
    setAttr(this.node, "data-level", level);
    const shape = alive ? active ? "up" : "unchecked" : level === "warn" ? "unknown" : "down";
    this.badge.set(shape, level, (m.name || m.address) + (m.self && !m.single ? " (this one)" : ""));
    setHidden(this.role, !!m.single); // its role is at the top of the page
    setText(this.role, !alive ? m.state : active ? "active" + (m.active.length ? ": " + m.active.join(", ") : "") : "standby");
    setAttr(this.role, "data-role", alive ? active ? "active" : "standby" : "gone");
    setText(this.state, m.single ? "single director, started" : alive ? m.self ? "joined the cluster" : "alive, joined"
      : m.state === "absent" ? "never seen" : (m.state === "dead" ? "unreachable" : m.state) + ", detected");
    setTime(this.since, m.state === "absent" ? 0 : m.since);
    const facts = [];
    if (m.reals?.all) facts.push(number(m.reals.up) + " of " + number(m.reals.all) + " real servers pass its checks");
    if (!m.single && alive) facts.push("priority " + m.priority);
    if (m.address) facts.push(m.address);
    setLine(this.facts, facts.join(" · "));
    setLine(this.fault, [m.skew && "its configuration differs", m.other_hash_tables && "its scheduler hash tables differ",
      m.other_real_servers && "it discovered different real servers", m.withdrawn, m.faults, m.error, ...unserved,
    ].filter(Boolean).join("; "));
  }
}

class Group {
  constructor(named) {
    this.named = named;
    this.text = el("span");
    this.since = time();
    this.last = el("span");
    this.lastAt = time();
    this.pinned = el("p");
    this.node = el("li", { class: "small" }, this.text, " ", this.since, this.last, " ", this.lastAt, this.pinned);
  }

  update(g) {
    const holder = "on " + (g.holders?.join(", ") || g.holder || "no director");
    setText(this.text, (this.named ? g.name + ": " : "VIPs: ") + holder + "; state here: " + g.state + " (" + (g.waits || g.reason) + "),");
    setTime(this.since, g.since);
    const last = lastFailover(g);
    setText(this.last, last?.text ?? "");
    setTime(this.lastAt, last?.at ?? 0);
    setLine(this.pinned, g.pinned ? "Pinned: " + g.pinned + "." : "");
  }
}

// lastFailover describes the latest move of a group. Only the director that took over has its timing. A first start is none.
function lastFailover(g) {
  const f = g.last_failover, move = g.last_move;
  if (g.state !== "active" && g.state !== "releasing") return move && { text: `. Last failover from ${move.from} to ${move.to},`, at: move.at };
  if (!f?.from && !f?.suspected) return null;
  return { text: ". Last failover" + (f.from ? " from " + f.from : "") + " took " + Math.round((f.announced || f.address_up) * 1000) + " ms,", at: f.at };
}

class Address {
  constructor() {
    this.badge = new Badge(el("span", { class: "mono" }));
    this.holder = el("span", { class: "holder" });
    this.since = time();
    this.error = el("p", { class: "fault" });
    this.advice = el("p", { class: "small" });
    const title = el("p", { class: "title" }, this.badge.node, " ", this.holder, " ", el("span", { class: "small" }, this.since));
    this.node = el("li", {}, title, this.error, this.advice);
  }

  update(a) {
    const missing = a.state === "missing";
    setAttr(this.node, "data-level", missing ? "bad" : "ok");
    this.badge.set(missing ? "down" : a.state === "elsewhere" ? "unchecked" : "up", missing ? "bad" : "ok", a.address);
    setText(this.holder, "on " + a.by + (a.interface ? ", " + a.interface : "") + (a.state === "own" ? ", added by the host's own configuration" : ""));
    setTime(this.since, a.since);
    setLine(this.error, a.error ?? "");
    const adopt = "ipvsd won't restore it; before you retire whatever adds it, run “ipvsd adopt”";
    setLine(this.advice, a.not_restored ? adopt : "");
  }
}
