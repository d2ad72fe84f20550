// Lists the drains and disables of a real server.

import { el, keyed, setHidden, setText, setTime, time } from "./dom.js";

export function showHolds(list, holds) {
  setHidden(list, holds.length === 0);
  keyed(list, holds, (h) => JSON.stringify([h.by, h.keep]), () => new Hold());
}

// Hold isolates the user and the reason, so that right-to-left text reorders nothing around them.
class Hold {
  constructor() {
    this.wish = el("span");
    this.by = el("bdi");
    this.where = el("span");
    this.reason = el("bdi");
    this.why = el("span", {}, " “", this.reason, "”");
    this.since = time();
    this.node = el("li", {}, this.wish, this.by, this.where, this.why, ", ", this.since);
  }

  update(h) {
    setText(this.wish, h.wish + (h.by ? " by " : ""));
    setText(this.by, h.by ?? "");
    setText(this.where, (h.keep ? " with --keep" : "") + (h.director ? " on " + h.director : ""));
    setText(this.reason, h.reason ?? "");
    setHidden(this.why, !h.reason);
    setTime(this.since, h.since);
  }
}
