// The small parts that several screens share.

import { h, valueOf } from "./dom.js";
import { currentRoute, setQuery } from "./route.js";

/** @import {Child, View} from "./dom.js" */
/** @typedef {"good" | "busy" | "warn" | "bad" | "idle"} Tone */

/** Each tone has its own symbol, so that no meaning depends on colour alone. */
const SYMBOLS = { good: "✓", busy: "◐", warn: "!", bad: "✕", idle: "○" };

/** @type {Record<string, [Tone, string]>} */
const HEALTH = {
  healthy: ["good", "Healthy"],
  progressing: ["busy", "Progressing"],
  unhealthy: ["bad", "Unhealthy"],
  missing: ["bad", "Missing"],
  unknown: ["idle", "Unknown"],
  notVisible: ["idle", "Not visible"],
};

/**
 * @param {Tone} tone
 * @param {string} text
 */
export const badge = (tone, text) =>
  h("span.badge", { class: tone }, h("span.symbol", { "aria-hidden": "true" }, SYMBOLS[tone]), text);

/**
 * @param {Tone} tone
 * @param {string} label
 */
export const symbol = (tone, label) =>
  h("span.symbol", { class: tone, role: "img", "aria-label": label, title: label }, SYMBOLS[tone]);

/** @param {string} health */
export const healthOf = (health) => HEALTH[health] ?? HEALTH.unknown;

/**
 * @param {number} count
 * @param {string} noun
 */
export const counted = (count, noun) => `${count.toLocaleString("en")} ${noun}${count === 1 ? "" : "s"}`;

/**
 * Restores the characters that the server's JSON escapes for HTML.
 * @param {string} json
 */
export const readable = (json) =>
  json.replace(/\\\\|\\u00(3c|3e|26)/g, (escape, code) => (code ? String.fromCharCode(parseInt(code, 16)) : escape));

/**
 * Formats a duration with its two largest units.
 * @param {number} milliseconds
 */
export function duration(milliseconds) {
  const seconds = Math.max(0, Math.floor(milliseconds / 1000));
  const amounts = [
    Math.floor(seconds / 86400),
    Math.floor(seconds / 3600) % 24,
    Math.floor(seconds / 60) % 60,
    seconds % 60,
  ];
  const first = amounts.findIndex(Boolean);
  return first < 0
    ? "0s"
    : amounts
        .map((amount, unit) => `${amount}${"dhms"[unit]}`)
        .slice(first, first + 2)
        .join(" ");
}

/** @param {string | null} time */
export const ago = (time) =>
  time && h("time", { datetime: time, title: time }, `${duration(Date.now() - Date.parse(time)).split(" ")[0]} ago`);

/**
 * A state that replaces content, such as an empty list.
 * @param {string} title
 * @param {Child[]} details
 */
export const placeholder = (title, ...details) =>
  h(
    "div.placeholder",
    { key: title, role: "status" },
    h("strong", null, title),
    details.map((detail) => h("p", null, detail)),
  );

/**
 * @param {Tone} tone
 * @param {Child[]} content
 */
export const notice = (tone, ...content) =>
  h(
    "div.notice",
    { class: tone, role: tone === "bad" ? "alert" : "status" },
    symbol(tone, tone === "bad" ? "Error" : "Note"),
    h("div", null, content),
  );

/**
 * @param {string} title
 * @param {Child} aside
 * @param {Child[]} content
 */
export const section = (title, aside, ...content) =>
  h("section.card", { key: title, "aria-label": title }, h("header", null, h("h2", null, title), aside), content);

/**
 * A list that the user may be unable to read. It is then never shown as empty.
 * @template T
 * @param {Part<T>} part
 * @param {string} subject
 * @param {(items: T[]) => Child} show
 * @returns {Child}
 */
export const visible = ({ items, reason }, subject, show) =>
  items?.length
    ? show(items)
    : h("p.padded.muted", null, items ? `No ${subject}.` : `You cannot see the ${subject}: ${reason}`);

/**
 * Gives each cell its heading, which a narrow window shows in place of the table's head.
 * @param {string[]} headings
 * @param {View} body
 */
function labelled(headings, body) {
  for (const row of body.children) {
    if (typeof row === "string") continue;
    row.children.forEach((cell, index) => typeof cell !== "string" && (cell.props["data-label"] = headings[index]));
  }
  return body;
}

/**
 * @param {string[]} headings
 * @param {Child} rows
 */
export const table = (headings, rows) =>
  h(
    "div.scroll",
    null,
    h(
      "table.records",
      null,
      h(
        "thead",
        null,
        h(
          "tr",
          null,
          headings.map((heading) => h("th", { scope: "col" }, heading)),
        ),
      ),
      labelled(headings, h("tbody", null, rows)),
    ),
  );

/**
 * A list of labelled values. It leaves out the empty ones.
 * @param {Record<string, Child>} values
 */
export const facts = (values) =>
  h(
    "dl.facts",
    null,
    Object.entries(values).map(
      ([label, value]) => value && h("div", { key: label }, h("dt", null, label), h("dd", null, value)),
    ),
  );

/**
 * A text field for a parameter of the URL.
 * @param {string} name
 * @param {string} label
 * @param {import("./dom.js").Props} [props]
 */
export function searchField(name, label, props) {
  const oninput = (/** @type {Event} */ event) => setQuery({ [name]: valueOf(event) || undefined });
  return h("input", {
    key: name,
    type: "search",
    "aria-label": label,
    placeholder: label,
    value: currentRoute().query[name],
    oninput,
    spellcheck: "false",
    ...props,
  });
}

/**
 * A choice for a parameter of the URL.
 * @param {string} name
 * @param {string} label
 * @param {[string, string][]} options The values and their texts.
 */
export function choiceField(name, label, options) {
  const value = currentRoute().query[name] ?? "";
  const onchange = (/** @type {Event} */ event) => setQuery({ [name]: valueOf(event) || undefined });
  /** @type {[string, string][]} */
  const all = options.some(([known]) => known === value) ? options : [...options, [value, value]];
  return h(
    "select",
    { key: name, "aria-label": label, value, onchange },
    all.map(([known, text]) => h("option", { key: known, value: known }, text)),
  );
}

/**
 * `/` moves to the filter. The arrow keys, `j` and `k` move between the rows of a list.
 * @param {KeyboardEvent} event
 */
function handleShortcut(event) {
  const { target, key } = event;
  if (
    !(target instanceof HTMLElement) ||
    target.closest("input, select, textarea, dialog") ||
    event.ctrlKey ||
    event.metaKey ||
    event.altKey
  )
    return;
  const rows = [...document.querySelectorAll("a.row")];
  const position = rows.indexOf(target);
  const step = { j: 1, k: -1, ...(position >= 0 && { ArrowDown: 1, ArrowUp: -1 }) }[key];
  const next =
    key === "/" ? document.querySelector("main input[type=search]") : step && rows[Math.max(0, position + step)];
  if (next instanceof HTMLElement) {
    event.preventDefault();
    next.focus();
  }
}

addEventListener("keydown", handleShortcut);
