// What the lists of Applications and permits share: the namespace, the text filter and paging.

import { h, valueOf } from "./dom.js";
import { follow } from "./live.js";
import { currentRoute, setQuery } from "./route.js";

const PAGE = 100;

/**
 * Follows a list in the selected namespace. Unless the user chose all namespaces, a forbidden list falls back to the context's.
 * @template T @param {string} operation @param {ClusterInfo} cluster
 * @returns {{namespace: string, source: import("./live.js").Source<Map<string, T>>}}
 */
export function followList(operation, cluster) {
  const chosen = currentRoute().query.namespace;
  const namespace = chosen ?? cluster.namespace;
  /** @type {import("./live.js").Source<Map<string, T>>} */
  const source = follow(operation, { namespace });
  if (chosen === undefined && !namespace && source.error?.code === 403)
    setQuery({ namespace: cluster.fallbackNamespace });
  return { namespace, source };
}

/**
 * @param {string} namespace
 * @param {Map<string, {namespace: string}> | undefined} rows
 */
export function namespaceField(namespace, rows) {
  const known = [...new Set([...(rows?.values() ?? [])].map((row) => row.namespace))].sort().slice(0, PAGE);
  const onchange = (/** @type {Event} */ event) => setQuery({ namespace: valueOf(event).trim(), limit: undefined });
  return [
    h("input.namespace", {
      key: "namespace",
      type: "text",
      list: "namespaces",
      "aria-label": "Namespace",
      placeholder: "All namespaces",
      spellcheck: "false",
      value: namespace,
      onchange,
    }),
    h(
      "datalist",
      { id: "namespaces" },
      known.map((value) => h("option", { value })),
    ),
  ];
}

/**
 * Returns whether each word of the filter occurs in one of the texts.
 * @param {string[]} texts
 */
export function matchesFilter(texts, filter = "") {
  const text = texts.join(" ").toLowerCase();
  return filter
    .toLowerCase()
    .split(/\s+/)
    .every((word) => text.includes(word));
}

/**
 * Returns the rows to draw, and a control for the others.
 * @template T
 * @param {T[]} rows
 */
export function paged(rows) {
  const limit = Math.max(Number(currentRoute().query.limit) || 0, PAGE);
  const more =
    rows.length > limit &&
    h(
      "div.more",
      null,
      h("span.muted", null, `${limit} of ${rows.length.toLocaleString("en")}`),
      h("button", { type: "button", onclick: () => setQuery({ limit: limit + 2 * PAGE }) }, "Show more"),
    );
  return { shown: rows.slice(0, limit), more };
}
