// Shows the problems that the director reports. A line has a level (bad or warn), a
// place, a text, a cause, advice, its start, and a link to the part of the page with the details.

import { count, number } from "./dom.js";
import { standing, tally } from "./model.js";

const orphaned = "no_holder";
const aboutDirector = new Set([
  "director_lost", "director_stopped", "director_degraded", "would_not_serve", "problems_unknown",
  "director_too_old", "files_differ", "names_differ", "hash_tables_differ", "lists_differ",
]); // their text names the director
const rank = { critical: 0, warning: 1, info: 2 };

export function problems(st) {
  const all = [...st.problems, ...(st.notices ?? [])].sort((a, b) => rank[a.severity] - rank[b.severity]);
  const lines = new Map();
  const seen = new Set(); // several directors can have the same problem
  for (const p of all) {
    const same = p.severity + "\n" + p.text;
    if (seen.has(same)) continue;
    seen.add(same);
    const key = p.code === "real_down" ? [p.director, p.virtual, p.reason].join("\n") : same;
    if (!lines.has(key)) lines.set(key, []);
    lines.get(key).push(p);
  }
  return [...lines].map(([key, group]) => line(st, key, group));
}

// line describes one problem, or the real servers of a virtual service that are down for one reason.
function line(st, key, group) {
  const p = group[0];
  const elsewhere = st.cluster && p.director !== st.cluster.name;
  let what = p.reason ? p.text.slice(0, -(p.reason.length + 2)) : p.text;
  if (p.virtual) what = what.slice(p.virtual.length + 2);
  if (group.length > 1) what = group.length + " real servers are down: " + some(group.map((q) => realName(st, q)));
  let place = p.virtual ?? (elsewhere ? p.director : "this director");
  if (aboutDirector.has(p.code)) place = elsewhere ? "cluster, as " + p.director + " sees it" : "cluster";
  return {
    key, code: p.code, severity: p.severity, virtual: p.virtual, since: group.at(-1).since, ...emphasize(p, what),
    level: p.severity === "critical" || p.code === "real_down" ? "bad" : "warn",
    where: p.virtual && elsewhere ? place + " on " + p.director : place,
    target: p.virtual ? "services" : p.code.startsWith("address") ? "addresses" : "directors",
  };
}

// emphasize divides a line into its cause (why), which is bold, and the plain texts before and after it.
function emphasize(p, what) {
  if (!p.reason) return { what: "", why: what, advice: p.cure ?? "" };
  if (p.code === "real_down") return { what, why: p.reason, advice: "" };
  // These reasons contain their cure.
  if (p.code === "cluster") return { what: p.text, why: "", advice: p.cure ?? "" };
  const [why, ...remarks] = p.reason.split("; ");
  return { what, why, advice: [...remarks, p.cure].filter(Boolean).join("; ") };
}

function realName(st, p) {
  return st.virtuals.find((v) => v.name === p.virtual)?.reals.find((r) => r.address === p.real)?.name ?? p.real;
}

// headline returns the sentence at the top of the page and the line below it.
export function headline(st, list) {
  let all = 0, down = 0, held = 0, unknown = 0;
  const lost = [];
  const hit = [];
  for (const v of st.virtuals) {
    const t = tally(v);
    all += t.all;
    down += t.down;
    held += t.held;
    unknown += t.unknown;
    if (standing(v, t).rank >= 3) lost.push(v.name);
    else if (t.down) hit.push(v.name);
  }
  const facts = [];
  if (lost.length && down) facts.push(number(down) + " of " + count(all, "real server") + (down === 1 ? " is down" : " are down"));
  else if (hit.length) facts.push("affected: " + some(hit));
  if (unknown) facts.push(number(unknown) + " not checked yet");
  if (held) facts.push(number(held) + " drained, disabled or in maintenance");
  const onlyAddresses = st.virtuals.length === 0 && st.addresses.length > 0;
  if (onlyAddresses) facts.push("no virtual services");
  else if (lost.length === 0 && down === 0) facts.push(count(st.virtuals.length, "virtual service"));
  const sub = facts.join(" · ");
  const bad = list.some((t) => t.level === "bad");
  const level = bad ? "bad" : list.length ? "warn" : "ok";
  if (list.some((t) => t.code === orphaned)) return { text: "No director has the VIPs.", sub, level, down };
  if (lost.length === 1) return { text: lost[0] + " has no real server in service.", sub, level, down };
  if (lost.length) return { text: number(lost.length) + " of " + number(st.virtuals.length)
    + " virtual services have no real server in service.", sub, level, down };
  const failing = [...new Set(list.filter((t) => t.code === "clients_fail").map((t) => t.virtual))];
  if (failing.length) return { text: "Client connections to " + some(failing) + " fail.", sub, level, down };
  if (down) return { text: number(down) + " of " + count(all, "real server") + (down === 1 ? " is down." : " are down."), sub, level, down };
  const rest = list.length; // as many as there are rows below
  if (onlyAddresses) {
    const text = st.addresses.length === 1 ? "The VIP is up" : "All " + number(st.addresses.length) + " VIPs are up";
    const missing = st.addresses.some((a) => a.state === "missing");
    return { text: missing ? "A VIP is missing."
      : rest ? text + ", but " + count(rest, "thing needs", "things need") + " attention." : text + ".", sub, level, down };
  }
  if (all === 0) return { text: "There are no real servers.", sub, level, down };
  if (unknown) return { text: "Waiting for the first health checks.", sub, level, down };
  const well = held || list.length ? "No real server is down" : all === 1 ? "The real server is up" : "All " + number(all) + " real servers are up";
  return { text: rest ? well + ", but " + count(rest, "thing needs", "things need") + " attention." : well + ".", sub, level, down };
}

function some(list, between = ", ") {
  const shown = 4;
  const text = list.slice(0, shown).join(between);
  return list.length > shown ? text + " and " + number(list.length - shown) + " more" : text;
}
