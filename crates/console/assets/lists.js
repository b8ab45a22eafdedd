// What the lists of Applications and permits share: the namespace, the text filter and paging.

import { h, valueOf } from "./dom.js";
import { follow, isOutage } from "./live.js";
import { currentRoute, hrefOf, setQuery } from "./route.js";
import { notice } from "./widgets.js";

/** @import {Child} from "./dom.js" */
/** @import {Source} from "./live.js" */

/**
 * The lists that the user cannot read across namespaces.
 * @type {Set<string>}
 */
const confined = new Set();
const PAGE = 100;
/** Each namespace needs a watch of its own. */
const MAX_NAMESPACES = 50;

/**
 * Follows a list in the selected namespaces. For a user who cannot list across namespaces, the default is those of
 * the user's tenants, or else the context's.
 * @template T @param {string} operation @param {ClusterInfo} cluster
 * @returns {{namespace: string, source: Source<Map<string, T>>, notices?: Child}}
 */
export function followList(operation, cluster) {
  const chosen = (currentRoute().query.namespace ?? cluster.namespace).split(/[\s,]+/).filter(Boolean);
  if (chosen.length) return followEach(operation, [...new Set(chosen)]);
  if (!confined.has(operation)) {
    /** @type {Source<Map<string, T>>} */
    const source = follow(operation, { namespace: "" });
    if (source.error?.code !== 403) return { namespace: "", source };
    confined.add(operation);
  }
  /** @type {Source<TenantDirectory>} */
  const { data, error } = follow("tenants");
  if (!data && !error) return { namespace: "", source: {} };
  const owned = data?.tenants.filter((tenant) => tenant.owned).flatMap((tenant) => tenant.namespaces) ?? [];
  // A context without a namespace reports "default", which an owner can rarely read.
  const context = owned.length && cluster.fallbackNamespace === "default" ? [] : [cluster.fallbackNamespace];
  /** @type {ReturnType<typeof followEach<T>>} */
  const list = followEach(operation, [...new Set([...context, ...owned])]);
  // An owner who has no namespace yet, or may not use Applications, starts on the tenant's screen.
  if (list.source.error?.code === 403 && !currentRoute().path.length && data?.tenants.some((tenant) => tenant.owned))
    // A navigation draws the page, so it waits until this drawing has ended.
    queueMicrotask(() => location.replace(hrefOf(["tenants"])));
  return list;
}

/**
 * Joins the lists of several namespaces, and names those that are missing from the result.
 * @template T @param {string} operation @param {string[]} all
 * @returns {{namespace: string, source: Source<Map<string, T>>, notices: Child}}
 */
function followEach(operation, all) {
  const names = all.slice(0, MAX_NAMESPACES);
  /** @type {Source<Map<string, T>>[]} */
  const sources = names.map((namespace) => follow(operation, { namespace }));
  const rows = new Map(sources.flatMap(({ data }) => [...(data ?? [])]));
  const partial = sources.some(({ data, error, partial }) => partial || (!data && !error));
  const hasData = rows.size > 0 || (!partial && sources.some(({ data }) => data));
  const closed = names.filter((_, index) => sources[index].error && !isOutage(sources[index].error));
  const notices = [
    all.length > names.length &&
      notice(
        "warn",
        `This list covers ${names.length} of ${all.length} namespaces. Enter others in the namespace field.`,
      ),
    hasData && closed.length > 0 && notice("idle", `You cannot list ${operation} in ${closed.join(", ")}.`),
    sources.every(({ error }) => error?.code === 403) &&
      notice(
        "idle",
        "Enter the namespaces that you work in, separated by commas, or start the console with ",
        h("code.short", null, "-n NAMESPACE"),
        ". If these are the right ones, ask an administrator for access.",
      ),
  ];
  const source = hasData ? { data: rows, partial } : { error: partial ? undefined : sources[0].error };
  return { namespace: names.join(", "), source, notices };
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
      title: namespace,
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
