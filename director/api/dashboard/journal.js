// Shows the journal, the newest entry first. The director searches it, because the page has only what it shows.

import { el, keyed, number, setHidden, setLine, setText, setTime, time } from "./dom.js";

const page = 50;
const most = 1000; // entries in one answer
const pause = 300; // ms between two requests
const patience = 9000; // ms for an answer

export class Journal {
  constructor(model) {
    const at = (id) => document.getElementById(id);
    this.model = model;
    this.kind = at("kind");
    this.search = at("journal-search");
    this.none = at("journal-none");
    this.list = at("entries");
    this.older = at("older");
    this.limit = page;
    for (const field of [this.kind, this.search]) {
      field.addEventListener("input", () => {
        this.limit = page;
        this.refresh();
      });
    }
    this.older.addEventListener("click", () => {
      this.limit += page;
      this.refresh();
    });
  }

  // refresh has one request under way at a time.
  async refresh() {
    this.outdated = true;
    if (this.busy || !this.model.status || document.hidden) return;
    this.busy = true;
    this.outdated = false;
    try {
      await this.load();
      this.failed = false;
    } catch {
      this.failed = true;
      setLine(this.none, "The director doesn't answer, so the event journal can't be read or searched.");
    }
    setTimeout(() => {
      this.busy = false;
      if (this.outdated) this.refresh();
    }, pause);
  }

  async load() {
    const { limit } = this, search = this.search.value.trim(), chosen = this.kind.selectedOptions[0];
    const others = [...this.kind.options].filter((o) => o.value && o !== chosen).map((o) => o.value).join(",");
    const found = await ask({ search, kind: chosen.value, limit: Math.min(limit + 1, most) });
    const hidden = search && chosen.value ? await ask({ search, kind: others, limit: 1 }) : [];
    const notes = [
      found.length + hidden.length === 0 && (search || chosen.value ? "No event matches." : "The event journal is empty."),
      hidden.length > 0 && "The filter “" + chosen.text + "” hides events that match.",
      found.length === most && "These are the newest " + number(most) + " events; search for older ones.",
    ];
    setLine(this.none, notes.filter(Boolean).join(" "));
    // A new journal may use the numbers again.
    keyed(this.list, found.slice(0, limit), (e) => e.seq + " " + e.time, () => new Entry(!!this.model.status.shadow));
    setHidden(this.older, found.length <= limit);
  }
}

async function ask(query) {
  const given = new URLSearchParams(Object.entries(query).filter(([, value]) => value));
  const answer = await fetch("api/v1/journal?" + given, { signal: AbortSignal.timeout(patience) });
  if (!answer.ok) throw new Error(answer.statusText);
  return (await answer.json()).entries.reverse();
}

class Entry {
  constructor(shadow) {
    this.shadow = shadow;
    this.when = time();
    this.kind = el("span", { class: "kind" });
    this.text = el("p");
    this.node = el("li", {}, el("p", { class: "small" }, this.when, " ", this.kind), this.text);
  }

  update(e) {
    if (this.filled) return;
    this.filled = true;
    setTime(this.when, e.time);
    setText(this.kind, e.kind);
    setText(this.text, e.text);
    const { steps = [], details = [] } = e;
    const changes = this.shadow ? "what ipvsd would do" : "IPVS changes";
    const parts = [e.cause && "cause", details.length && "details", steps.length && changes].filter(Boolean);
    if (parts.length === 0) return;
    const more = el("details", {}, el("summary", {}, parts.join(", ")));
    if (e.cause) more.append(el("p", { class: "small" }, e.cause));
    for (const s of [...details, ...steps]) more.append(el("code", {}, s));
    if (e.more) more.append(el("p", { class: "small" }, "and " + e.more + " more"));
    if (e.took && !this.shadow) {
      more.append(el("p", { class: "small" }, "time from the cause to the last change: " + (e.took / 1e6).toFixed(1) + " ms"));
    }
    this.node.append(more);
  }
}
