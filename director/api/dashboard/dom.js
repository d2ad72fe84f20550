// Functions that create and update elements. Data is always inserted as text or
// attribute values; neither this file nor a view parses a string as HTML.

const SVG = "http://www.w3.org/2000/svg";

// el creates an element. props are attributes; "class" is one of them.
export function el(tag, props, ...kids) {
  const node = document.createElement(tag);
  for (const name in props) if (props[name] !== undefined) node.setAttribute(name, props[name]);
  node.append(...kids);
  return node;
}

export function svg(tag, props, ...kids) {
  const node = document.createElementNS(SVG, tag);
  for (const name in props) node.setAttribute(name, props[name]);
  node.append(...kids);
  return node;
}

// icon creates an icon. It is hidden from screen readers, because a word follows it.
export function icon(name) {
  return svg("svg", { class: "icon", viewBox: "0 0 16 16", "aria-hidden": "true" }, svg("use", { href: "#i-" + name }));
}

// Badge shows a state as an icon and a word (or another element). Its level sets
// the color of both.
export class Badge {
  constructor(content) {
    this.icon = icon("up");
    this.word = content ?? el("span");
    this.node = el("span", { class: "badge" }, this.icon, this.word);
  }

  set(shape, level, word) {
    setIcon(this.icon, shape);
    setAttr(this.node, "data-level", level);
    setText(this.word, word);
  }
}

export function setIcon(node, name) { setAttr(node.firstChild, "href", "#i-" + name); }

// A phrase in Hebrew, Arabic or a similar script. Without <bdi>, it pulls the next number to its left.
// It includes its own brackets, numbers and Latin words, which would otherwise be drawn on the wrong side.
const script = "\\u0590-\\u08ff\\ufb1d-\\ufdff\\ufe70-\\ufefc";
const letter = `[${script}]`;
const bracketed = "[(\\[][^()[\\];]*[)\\]]";
const latin = `[a-z][^:;,()[\\]${script}]*(?=${letter})`;
const ownDigit = "\\d(?![\\d.:]*\\s*[a-z])"; // it isn't one of "77 connections"
const first = `${letter}|(?=[(\\[][^a-z()[\\]]*${letter})${bracketed}`;
const inner = `${bracketed}|${latin}|[^a-z;()[\\]]`;
const last = `${letter}|${bracketed}|${ownDigit}`;
const phrase = `(?:${first})(?:(?:${inner})*(?:${last}))?`;
// The end of an operator's reason is known, so it may have Latin words there, too.
const reason = `(?<=\\b(?:drain|disable|enable|real \\w+) by [^:;]*: )(?=${first})[^;]*?(?=;|\\.?$)`;
const rightToLeft = new RegExp(`(${reason}|${phrase})`, "i");

// The setters change the document only if the value is new.
export function setText(node, text) {
  if (node.shown === text) return;
  node.shown = text;
  const parts = node.localName === "bdi" ? [text] : text.split(rightToLeft);
  node.replaceChildren(...parts.map((part, i) => i % 2 ? el("bdi", {}, part) : part));
}

export function setAttr(node, name, value) {
  if (value === undefined || value === null) {
    if (node.hasAttribute(name)) node.removeAttribute(name);
  } else if (node.getAttribute(name) !== String(value)) node.setAttribute(name, value);
}

export function setHidden(node, hidden) { if (node.hidden !== hidden) node.hidden = hidden; }

// setLine shows a text, or hides the element if the text is empty.
export function setLine(node, text) {
  setText(node, text);
  setHidden(node, text === "");
}

// keyed gives parent one child for each item, in the same order. It reuses the
// node of each key. make returns {node, update}.
export function keyed(parent, items, key, make) {
  const views = parent.views ??= new Map();
  const keys = new Set(items.map(key));
  for (const [k, view] of views) {
    if (keys.has(k)) continue;
    view.node.remove();
    views.delete(k);
  }
  const focused = document.activeElement;
  let at = parent.firstElementChild;
  for (const item of items) {
    const k = key(item);
    let view = views.get(k);
    if (!view) views.set(k, view = make(item));
    view.update(item);
    if (view.node === at) at = at.nextElementSibling;
    else parent.insertBefore(view.node, at);
  }
  // An element that is moved loses the focus.
  if (focused !== document.activeElement && parent.contains(focused)) focused.focus({ preventScroll: true });
}

const exact = new Intl.DateTimeFormat(undefined, { dateStyle: "full", timeStyle: "medium", timeZone: "UTC" });

// time creates a <time> that shows how long ago it was; tick updates it.
export function time() { return el("time"); }

export function setTime(node, at) {
  const ms = typeof at === "number" ? at : Date.parse(at);
  if (node.at === ms) return;
  node.at = ms;
  if (!known(ms)) {
    setText(node, "");
    return;
  }
  const date = new Date(ms);
  node.setAttribute("datetime", date.toISOString());
  node.title = exact.format(ms + zone.minutes * 60e3) + " " + zone.name;
  setText(node, ago(now() - ms));
}

// known reports whether a time is set, that is, not Go's zero time.
export function known(ms) { return ms > 0; }

// The page uses the director's clock and time zone, not the browser's, because the director's own texts have times, too.
let offset = 0;
let zone = { minutes: 0, name: "UTC" };

export function setClock(at) {
  offset = Date.parse(at) - Date.now();
  const [suffix = "", sign = "+", hours = 0, minutes = 0] = at.match(/([+-])(\d\d):(\d\d)$/) ?? [];
  zone = { minutes: Number(sign + (hours * 60 + Number(minutes))), name: "UTC" + suffix };
}

// zoneNote names the director's time zone if the browser has another.
export function zoneNote() { return zone.minutes === -new Date().getTimezoneOffset() ? "" : "times are in " + zone.name; }

export function now() { return Date.now() + offset; }

export function tick(within) {
  const moment = now();
  for (const node of within.getElementsByTagName("time")) {
    if (known(node.at)) setText(node, ago(moment - node.at));
  }
}

function ago(ms) {
  if (ms < 0) return "in " + span(-ms);
  return ms < 1000 ? "just now" : span(ms) + " ago";
}

// span formats a duration in its largest suitable unit. A longer one never reads as less.
export function span(ms) {
  const s = Math.round(ms / 1000);
  if (s < 120) return s + " s";
  const m = Math.floor(s / 60);
  if (m < 120) return m + " min";
  const h = Math.floor(m / 60);
  return h < 49 ? h + " h" : Math.floor(h / 24) + " d";
}

const whole = new Intl.NumberFormat("en");

export function number(n) { return whole.format(n); }

export function count(n, one, many = one + "s") { return number(n) + " " + (n === 1 ? one : many); }

// some names the first items of a list.
export function some(list, name = String) {
  const shown = 4;
  const text = list.slice(0, shown).map(name).join(", ");
  return list.length > shown ? text + " and " + number(list.length - shown) + " more" : text;
}
