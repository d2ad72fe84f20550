// Shows the problems that the director reports. A line has a level (bad or warn), a
// place, a text, a cause, advice, its start, and a link to the part of the page with the details.

import { some } from "./dom.js";
import { label } from "./model.js";

const aboutDirector = new Set([
  "director_lost", "director_stopped", "director_degraded", "would_not_serve", "problems_unknown",
  "files_differ", "names_differ", "hash_tables_differ", "lists_differ",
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
  if (group.length > 1) what = group.length + " real servers are down: " + some(group, (q) => shortName(st, q));
  let place = p.virtual ?? (elsewhere ? p.director : "this director");
  if (aboutDirector.has(p.code)) place = elsewhere ? "cluster, as " + p.director + " sees it" : "cluster";
  return {
    key, code: p.code, severity: p.severity, virtual: p.virtual, ...times(st, group), ...emphasize(p, what),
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

function realsOf(st, p) { return st.virtuals.find((v) => v.name === p.virtual)?.reals ?? []; }

function realOf(st, p) { return realsOf(st, p).find((r) => r.address === p.real); }

// shortName tells the real server of a problem from the others of its virtual service.
function shortName(st, p) {
  const real = realOf(st, p);
  if (!real?.name) return p.real;
  return realsOf(st, p).some((r) => r !== real && r.name === real.name) ? label(real) : real.name;
}

// times returns when the first and the last problem of a line began, and the words before each time.
function times(st, group) {
  const [first, ...later] = group.toSorted((a, b) => Date.parse(a.since) - Date.parse(b.since));
  const last = later.at(-1)?.since;
  const apart = Date.parse(last) - Date.parse(first.since) >= 1000;
  const neverUp = first.code === "real_down" && first.director === (st.cluster?.name ?? first.director) && realOf(st, first)?.check.good === 0;
  const began = neverUp ? "since the first check," : apart ? "the first" : ""; // it may have been down before this director started
  return { since: first.since, began, latest: apart ? last : 0 };
}
