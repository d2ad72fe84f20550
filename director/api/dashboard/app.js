// Connects the parts of the page: the stream updates the model, the views show it.

import { Cluster } from "./cluster.js";
import { count, el, icon, keyed, now, setAttr, setClock, setHidden, setIcon, setLine, setText, setTime, span, tick, time, zoneNote } from "./dom.js";
import { Drains } from "./drains.js";
import { Stream } from "./stream.js";
import { label, Model, stateOf } from "./model.js";
import { Services } from "./services.js";
import { Journal } from "./journal.js";
import { showNotes, summaryNotes } from "./notes.js";
import { problems } from "./problems.js";
import { tabIcon, verdict } from "./verdict.js";

const at = (id) => document.getElementById(id);
const model = new Model();
const services = new Services(model);
const drains = new Drains(model);
const cluster = new Cluster();
const journal = new Journal(model);

const shownProblems = 8;
let allProblems = false;
let list = []; // the lines for the problems in model.status

// Problem is one line in the list of problems.
class Problem {
  constructor() {
    this.icon = icon("down");
    this.where = el("a", { href: "#services" });
    this.what = el("span", { class: "what" });
    this.why = el("span", { class: "why" });
    this.began = el("span");
    this.since = time();
    this.latest = time();
    this.later = el("span", {}, ", the last ", this.latest);
    const when = el("span", { class: "when small" }, this.began, " ", this.since, this.later);
    this.advice = el("span", { class: "advice" });
    this.node = el("li", {}, this.icon, el("p", {}, this.where, " ", this.what, " ", this.why, " ", when, " ", this.advice));
    this.where.addEventListener("click", (e) => {
      if (!this.problem.virtual) return;
      e.preventDefault();
      services.reveal(this.problem.virtual);
    });
  }

  update(t) {
    this.problem = t;
    setAttr(this.node, "data-level", t.level);
    setIcon(this.icon, t.level === "bad" ? "down" : "warn");
    setText(this.where, t.where);
    setAttr(this.where, "href", "#" + (t.target ?? "services"));
    setText(this.what, t.what && t.why ? t.what + ":" : t.what);
    setLine(this.why, t.why);
    setLine(this.advice, t.advice);
    setText(this.began, t.began);
    setTime(this.since, t.since ?? 0);
    setTime(this.latest, t.latest);
    setHidden(this.later, !t.latest);
  }
}

// showVerdict waits for no frame, because a hidden tab gets none.
function showVerdict() {
  const st = model.status;
  const contact = stream.contact();
  const { level, mark, text, sub } = verdict(st, list, contact);
  const title = mark + " – ipvsd" + (st?.cluster ? " " + st.cluster.name : "");
  if (document.title !== title) document.title = title;
  setAttr(at("tab-icon"), "href", tabIcon(level));
  setAttr(at("summary"), "data-level", level);
  setText(at("headline"), text);
  setLine(at("subline"), st && !contact.stale ? [sub, role(st), zoneNote()].filter(Boolean).join(" · ") : "");
  showContact(contact);
}

function showContact({ state, ms, stale }) {
  setAttr(at("live"), "data-state", state);
  setText(at("live"), stale ? "not updated for " + span(ms) : { wait: "connecting", live: "live", lost: "reconnecting" }[state]);
  setAttr(document.body, "data-stale", stale ? "" : null);
  const why = state === "lost" ? ": the director can't be reached. " : ". ";
  setLine(at("stale"), stale && model.status ? "Not updated for " + span(ms) + why + "What is below may be out of date." : "");
}

function renderProblems() {
  const st = model.status;
  keyed(at("troubles"), allProblems ? list : list.slice(0, shownProblems), (t) => t.key, () => new Problem());
  setHidden(at("troubles"), list.length === 0);
  setHidden(at("more-troubles"), list.length <= shownProblems);
  setText(at("more-troubles"), allProblems ? "Show fewer" : "Show all " + list.length);
  showNotes(at("notes"), summaryNotes(st));
  setText(at("about"), "ipvsd " + st.version + " · " + st.config.file + " · hash " + st.config.hash.slice(0, 12));
}

function role(st) {
  if (st.shadow) return "shadow mode: the weights are those that ipvsd would set";
  if (!st.cluster) return "";
  const holders = [...new Set(st.cluster.groups.flatMap((g) => g.holders ?? g.holder).filter(Boolean))];
  if (st.active) return holders.length > 1 ? holders.join(" and ") + " are active" : "";
  return holders.length ? holders.join(", ") + (holders.length > 1 ? " are active" : " is active") + ", this director is standby" : "no director is active";
}

// announce reports changes of state to screen readers.
function announce(changed) {
  const said = 3;
  if (changed.length === 0) return;
  const lines = changed.slice(0, said).map(({ virtual, real }) => `${label(real)} of ${virtual.name} is ${stateOf(real)}: ${real.reason}.`);
  if (changed.length > said) lines.push(`${count(changed.length - said, "more change")}.`);
  setText(at("announce"), lines.join(" "));
}

// render updates the rest of the page, at most once for each frame.
let waiting = false;
function render() {
  if (waiting) return;
  waiting = true;
  requestAnimationFrame(() => {
    waiting = false;
    if (!model.status) return;
    renderProblems();
    drains.render();
    cluster.render(model.status);
    services.render();
  });
}

const stream = new Stream({
  status(update) {
    if (update.partial && !model.status) return;
    setClock(update.at);
    announce(model.take(update));
    list = problems(model.status);
    if (!update.partial) {
      model.forgetRates();
      model.pace();
      journal.refresh();
    }
    showVerdict();
    render();
  },
  figures(figures) {
    if (!model.status) return;
    setClock(figures.at);
    model.move(figures);
    if (journal.failed) journal.refresh();
    render();
  },
  journal: () => journal.refresh(),
  history(history) {
    model.remember(history);
    render();
  },
  tick: showVerdict,
});

let seconds = 0;
setInterval(() => {
  seconds++;
  for (const part of [at("summary"), document.querySelector(".state"), at("journal")]) tick(part);
  services.tick();
  showVerdict(); // also if the worker has died
  if (!model.status) return;
  if (stream.contact().state !== "live") {
    model.forgetRates();
    render();
    return;
  }
  if (seconds % 5 === 0) {
    model.pace();
    render();
  }
  if (seconds % 10 === 0) model.sample(now());
}, 1000);

// Browsers slow down the timers of hidden tabs, so samples are missing, and the rates are old.
document.addEventListener("visibilitychange", () => {
  if (document.hidden) return;
  model.forgetRates();
  stream.fetchHistory();
  journal.refresh();
});

// A browser restores the filters of a page to which the reader goes back, and sends no event for them.
window.addEventListener("pageshow", () => setTimeout(() => {
  render();
  journal.refresh();
}));

// A link must not scroll its target under the header, which grows on a phone and without contact.
const header = document.querySelector("header");
new ResizeObserver(() => document.documentElement.style.setProperty("--header", header.offsetHeight + "px")).observe(header);

at("more-troubles").addEventListener("click", () => {
  allProblems = !allProblems;
  renderProblems();
});

document.addEventListener("keydown", (e) => {
  const typing = e.target.matches("input:not([type=radio]), select, textarea");
  if (e.key === "/" && !typing && !e.ctrlKey && !e.metaKey && !e.altKey) {
    e.preventDefault();
    services.search.focus();
    services.search.select();
  } else if (e.key === "Escape" && e.target === services.search) {
    services.search.value = "";
    services.render();
  }
});

const theme = at("theme");
function dress(name) { setAttr(document.documentElement, "data-theme", name || null); }
try {
  theme.value = localStorage.getItem("ipvsd-theme") ?? "";
} catch {
  // Without storage the choice is lost when the page is closed.
}
dress(theme.value);
theme.addEventListener("change", () => {
  dress(theme.value);
  try {
    localStorage.setItem("ipvsd-theme", theme.value);
  } catch {
    // As above.
  }
});
