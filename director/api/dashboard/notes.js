// Shows what `ipvsd status` says beside the problems: the notes on the configuration, and a shadow's differences.

import { el, keyed, number, setHidden, setText } from "./dom.js";

const shownDifferences = 10;

// showNotes gives each text a line in the list.
export function showNotes(list, texts) {
  setHidden(list, texts.length === 0);
  keyed(list, [...new Set(texts)], (text) => text, () => new Note());
}

class Note {
  node = el("li");

  update(text) { setText(this.node, text); }
}

export function summaryNotes(st) { return [...(st.config.notes ?? []), ...differences(st.shadow)]; }

function differences(shadow) {
  const line = (d) => `${[d.virtual, d.real].filter(Boolean).join(" ")} differs (ipvsd: ${d.ipvsd}; kernel: ${d.kernel}); why: ${d.why}`;
  const lines = (shadow?.open ?? []).slice(0, shownDifferences).map(line);
  const more = (shadow?.differing ?? 0) - lines.length;
  return more > 0 ? [...lines, `and ${number(more)} more; run “ipvsd status”`] : lines;
}
