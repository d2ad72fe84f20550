// Sums up a status for the tab's title, its icon and the headline.

import { count, number, some, span } from "./dom.js";
import { isDown, tally } from "./model.js";

// verdict returns the worst that is known: its level, a mark for the title, a sentence, and the line below that.
// list has the lines of problems(st). st is null until the first status arrives.
export function verdict(st, list, contact) {
  if (contact.stale) {
    const text = contact.refusal ? "No live updates: " + contact.refusal + "." : "No contact with the director for " + span(contact.ms) + ".";
    return { level: "stale", mark: "no contact", text, sub: "" };
  }
  if (!st) return { level: "wait", mark: "connecting", text: "Waiting for the director …", sub: "" };
  const farm = survey(st);
  const critical = st.problems.filter((p) => p.severity === "critical");
  if (critical.length) return { level: "bad", ...outage(st, critical), sub: facts(st, farm, true) };
  const sub = facts(st, farm, false);
  const warnings = list.filter((t) => t.severity === "warning");
  if (farm.down) {
    const others = warnings.filter((t) => !t.code.startsWith("real_down")).length;
    return { level: "warn", mark: number(farm.down) + " down" + (others ? ", " + count(others, "warning") : ""), text: downText(farm) + ".", sub };
  }
  const rest = list.length ? ", but " + count(list.length, "thing needs", "things need") + " attention." : ".";
  const text = farm.unknown ? "Waiting for the first health checks." : calmText(st, farm, list) + rest;
  if (warnings.length) return { level: "warn", mark: "warning: " + topic(warnings[0]), text, sub };
  if (farm.suspended) return { level: "warn", mark: number(farm.suspended) + " suspended", text, sub };
  const notices = list.length ? ", " + count(list.length, "notice") : "";
  if (farm.held) {
    const mark = number(farm.held) + " taken out" + (farm.heldDown ? " (" + number(farm.heldDown) + " down)" : "");
    return { level: "held", mark: mark + notices, text, sub };
  }
  return { level: "ok", mark: (farm.all || st.addresses.length ? "all up" : "no servers") + notices, text, sub };
}

// survey counts the real servers. One is also down if only another director says so.
function survey(st) {
  const farm = { all: 0, held: 0, heldDown: 0, suspended: 0, unknown: 0 };
  const down = st.problems.filter((p) => p.code.startsWith("real_down")).map((p) => [p.virtual, p.real]);
  for (const v of st.virtuals) {
    const t = tally(v);
    for (const kind in farm) farm[kind] += t[kind];
    for (const r of v.reals) if (isDown(v, r)) down.push([v.name, r.address]);
  }
  return { ...farm, down: new Set(down.map((pair) => pair.join("\n"))).size, affected: [...new Set(down.map(([virtual]) => virtual))] };
}

function outage(st, critical) {
  const services = (...codes) => [...new Set(critical.filter((p) => codes.includes(p.code)).map((p) => p.virtual))];
  if (services("no_holder").length) return { mark: "CRITICAL: no active director", text: "No director has the VIPs." };
  const lost = services("not_serving", "on_fallback");
  if (lost.length) {
    const subject = lost.length === 1 ? lost[0] + " has" : number(lost.length) + " of " + number(st.virtuals.length) + " virtual services have";
    return { mark: "CRITICAL: no server for " + some(lost), text: subject + " no real server in service." };
  }
  const failing = services("clients_fail");
  if (failing.length) return { mark: "CRITICAL: clients fail", text: "Client connections to " + some(failing) + " fail." };
  return { mark: "CRITICAL: " + topic(critical[0]), text: "Critical: " + critical[0].text.split("; ")[0] + "." };
}

function topic(problem) { return problem.code.replaceAll("_", " "); }

function downText({ down, all }) { return number(down) + " of " + count(all, "real server") + (down === 1 ? " is down" : " are down"); }

function calmText(st, farm, list) {
  if (farm.suspended) return count(farm.suspended, "real server is", "real servers are") + " suspended";
  if (farm.heldDown) return count(farm.heldDown, "real server is", "real servers are") + " taken out and down";
  if (onlyAddresses(st)) return st.addresses.length === 1 ? "The VIP is up" : "All " + number(st.addresses.length) + " VIPs are up";
  if (farm.all === 0) return "There are no real servers";
  if (farm.held || list.length) return "No real server is down";
  return farm.all === 1 ? "The real server is up" : "All " + number(farm.all) + " real servers are up";
}

function onlyAddresses(st) { return st.virtuals.length === 0 && st.addresses.length > 0; }

function facts(st, farm, critical) {
  const lost = st.problems.some((p) => p.code === "not_serving" || p.code === "on_fallback");
  return [
    farm.down && (critical ? downText(farm) : "affected: " + some(farm.affected)),
    farm.unknown && number(farm.unknown) + " not checked yet",
    farm.held && number(farm.held) + " drained, disabled or in maintenance",
    onlyAddresses(st) ? "no virtual services" : !lost && !farm.down && count(st.virtuals.length, "virtual service"),
  ].filter(Boolean).join(" · ");
}

// Each level has its own shape, so that the color isn't needed.
const icons = {
  ok: ["#1d6f56", "M8 17l6 6 10-13"],
  held: ["#5b3f8c", "M12 9v14M20 9v14"],
  warn: ["#b26100", "M16 7v11M16 25v0"],
  bad: ["#b3261e", "M9 9l14 14M23 9L9 23"],
  stale: ["#545e66", "M11 11c0-6 10-6 10 0c0 4-5 3-5 8M16 26v0"],
};

// tabIcon returns a URL that needs no answer from the director.
export function tabIcon(level) {
  if (!icons[level]) return "dashboard/icon.svg";
  const [color, shape] = icons[level];
  return "data:image/svg+xml," + encodeURIComponent(`<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 32 32">`
    + `<rect width="32" height="32" rx="7" fill="${color}"/><path d="${shape}" fill="none" stroke="#fff" stroke-width="4" stroke-linecap="round"/></svg>`);
}
