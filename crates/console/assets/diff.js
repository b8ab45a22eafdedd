// Shows the line diffs that the server computes.

import { h } from "./dom.js";

/** @import {Child} from "./dom.js" */

const SIGNS = { context: "", add: "+", remove: "−" };

/** @param {ObjectKey} key */
export const objectName = ({ kind, namespace, name }) => `${kind} ${namespace}${namespace && "/"}${name}`;

/**
 * @param {DiffLine | undefined} line
 * @param {"old" | "new"} side
 */
const cells = (line, side) => [
  h("td.number", { class: line?.op ?? "blank" }, line?.[side]),
  h("td.sign", { class: line?.op ?? "blank" }, line && SIGNS[line.op]),
  h("td.code", { class: line?.op ?? "blank" }, line?.text),
];

/**
 * @param {Diff} diff
 * @param {number} columns
 * @param {(lines: DiffLine[]) => Child} rows
 */
const hunks = (diff, columns, rows) =>
  diff.map(({ lines }, index) =>
    h("tbody", null, index > 0 && h("tr", null, h("td.gap", { colspan: columns }, "⋯")), rows(lines)),
  );

/**
 * One column, for new objects and narrow places.
 * @param {Diff} diff
 */
export const unifiedDiff = (diff) =>
  h(
    "table.diff",
    null,
    h("colgroup", null, h("col.number"), h("col.sign"), h("col")),
    hunks(diff, 3, (lines) => lines.map((line) => h("tr", null, cells(line, line.op === "remove" ? "old" : "new")))),
  );

/**
 * Two columns, in which a changed line faces its replacement.
 * @param {Diff} diff
 * @param {string} left
 * @param {string} right
 */
export function splitDiff(diff, left, right) {
  if (matchMedia("(width < 700px)").matches) return unifiedDiff(diff);
  const columns = [left, right].map(() => [h("col.number"), h("col.sign"), h("col")]);
  const head = h(
    "thead",
    null,
    h(
      "tr",
      null,
      [left, right].map((title) => h("th", { colspan: 3, scope: "colgroup" }, title)),
    ),
  );
  return h(
    "table.diff",
    null,
    h("colgroup", null, columns),
    head,
    hunks(diff, 6, (lines) =>
      paired(lines).map(([before, after]) => h("tr", null, cells(before, "old"), cells(after, "new"))),
    ),
  );
}

/** @param {DiffLine[]} lines */
function paired(lines) {
  /** @type {[DiffLine | undefined, DiffLine | undefined][]} */
  const rows = [];
  let unmatched = 0;
  for (const line of lines) {
    if (line.op === "add" && unmatched < rows.length) rows[unmatched][1] = line;
    else rows.push([line.op === "add" ? undefined : line, line.op === "remove" ? undefined : line]);
    if (line.op !== "remove") unmatched = line.op === "add" ? unmatched + 1 : rows.length;
  }
  return rows;
}

/**
 * A diff that can be folded.
 * @param {string} key
 * @param {Child} title
 * @param {Child} body
 * @param {boolean} [open]
 */
export const fold = (key, title, body, open = true) =>
  h("details.fold", { key, open }, h("summary", null, title), body);
