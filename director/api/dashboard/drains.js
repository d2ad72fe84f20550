// Shows the real servers that are being drained.

import { count, el, keyed, known, now, setAttr, setHidden, setText, span } from "./dom.js";
import { showHolds } from "./holds.js";
import { isDraining, label, leavesByItself } from "./model.js";

export class Drains {
  constructor(model) {
    this.model = model;
    this.section = document.getElementById("drains");
    this.list = document.getElementById("drain-list");
  }

  render() {
    const items = [];
    for (const v of this.model.status.virtuals) {
      for (const r of v.reals) {
        if (isDraining(r)) items.push({ key: v.name + "\n" + r.address, v, r });
      }
    }
    setHidden(this.section, items.length === 0);
    keyed(this.list, items, (i) => i.key, () => new Drain(this.model));
  }
}

class Drain {
  constructor(model) {
    this.model = model;
    this.most = 0; // the highest number of connections since the drain began
    this.mostSessions = 0; // the same for the sticky sessions that it waits for
    this.title = el("p", { class: "title" });
    this.bar = el("progress", { max: "1" });
    this.left = el("p");
    this.holds = el("ul", { class: "small" });
    this.node = el("li", {}, this.title, this.bar, this.left, this.holds);
  }

  update({ key, v, r }) {
    const has = (protocol) => (v.ports ?? [v.service]).some((p) => p.endsWith("/" + protocol));
    const flows = has("udp") ? r.inactive_connections : 0; // the kernel counts them as inactive, with closed connections
    const n = r.active_connections + flows;
    if (this.turn !== this.model.turn) {
      this.turn = this.model.turn;
      this.most = Math.max(this.most, ...this.countsSince(began(r), key, has("udp")));
    }
    setText(this.title, label(r) + " of " + v.name);
    setAttr(this.bar, "aria-label", "drain of " + label(r) + " of " + v.name);
    setAttr(this.bar, "value", this.progress(n, r).toFixed(3));
    const until = Date.parse(r.sticky_sessions_until);
    const sessions = known(until) ? ", " + count(r.sticky_sessions, "sticky session") + " for " + timeUntil(until) : "";
    const left = [];
    if (has("tcp") || !has("udp")) left.push(count(r.active_connections, "connection"));
    if (has("udp")) left.push(count(flows, "UDP flow") + (has("tcp") ? " or closed connection" + (flows === 1 ? "" : "s") : ""));
    setText(this.left, left.join(" and ") + " left" + sessions + ending(r));
    showHolds(this.holds, r.holds ?? []);
  }

  // countsSince returns the numbers of connections in the history from that time on.
  countsSince(start, key, withFlows) {
    const h = this.model.history.get(key);
    if (!h || !known(start)) return [];
    return this.model.times.map((at, i) => at < start ? 0 : h.active[i] + (withFlows ? h.inactive[i] : 0));
  }

  // progress returns which part of the drain is done. Connections and sticky sessions count half each.
  progress(connections, r) {
    const waits = known(Date.parse(r.sticky_sessions_until));
    this.most = Math.max(this.most, connections);
    if (waits) this.mostSessions = Math.max(this.mostSessions, r.sticky_sessions, 1);
    const parts = [];
    if (this.most) parts.push(1 - connections / this.most);
    if (this.mostSessions) parts.push(waits ? Math.max(waited(r), 1 - r.sticky_sessions / this.mostSessions) : 1);
    return parts.length ? parts.reduce((sum, part) => sum + part) / parts.length : 1;
  }
}

// began returns when a drain began. That isn't known for a real server that was removed.
function began(r) { return Math.min(...(r.holds?.length ? r.holds : [r]).map((h) => Date.parse(h.since))); }

// waited returns which part of a drain's wait for sticky sessions has passed.
function waited(r) {
  const length = Date.parse(r.sticky_sessions_until) - began(r);
  return length > 0 ? Math.max(now() - began(r), 0) / length : 1;
}

function timeUntil(ms) { return span(Math.max(ms - now(), 0)); }

// ending says how a drain ends.
function ending(r) {
  if (r.state === "leaving") return "; removed from the configuration";
  if (leavesByItself(r)) {
    const age = span(Math.max(now() - Date.parse(r.since), 0));
    return `; asked for a drain ${age} ago, and counts as down in ${timeUntil(Date.parse(r.drain_status_until))} unless it is back`;
  }
  const deadline = Date.parse(r.hold?.deadline);
  if (!known(deadline)) return ", no deadline";
  return deadline > now() ? ", will be cut in " + timeUntil(deadline) : ", deadline reached";
}
