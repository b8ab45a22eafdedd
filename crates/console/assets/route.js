// The fragment of the URL, which holds the whole state of a view: `#/PATH?QUERY`.

import { drawNow, redraw } from "./dom.js";

/** @typedef {Record<string, string | number | undefined>} Query */
/** @typedef {{path: string[], query: Record<string, string | undefined>}} Route */

/** @returns {Route} */
export function currentRoute() {
  const [path, query] = location.hash.slice(1).split("?");
  return {
    path: path.split("/").filter(Boolean).map(decodeSegment),
    query: Object.fromEntries(new URLSearchParams(query)),
  };
}

/** @param {string} segment */
function decodeSegment(segment) {
  try {
    return decodeURIComponent(segment);
  } catch {
    return segment;
  }
}

/**
 * Returns the link to a view. It is always a fragment, whatever the names contain.
 * @param {string[]} path
 * @param {Query} query
 */
export function hrefOf(path, query = {}) {
  const entries = Object.entries(query).filter(([, value]) => value !== undefined);
  const search = new URLSearchParams(entries.map(([name, value]) => [name, String(value)])).toString();
  return `#/${path.map(encodeURIComponent).join("/")}${search && "?"}${search}`;
}

/**
 * Returns the link to the current view with some parameters changed.
 * @param {Query} changes
 */
export function hrefWith(changes) {
  const { path, query } = currentRoute();
  return hrefOf(path, { ...query, ...changes });
}

/**
 * Changes parameters of the current view without adding to the browser's history.
 * @param {Query} changes
 */
export function setQuery(changes) {
  history.replaceState(null, "", hrefWith(changes));
  redraw();
}

// Unlike `hashchange`, this event is part of the navigation, so the previous screen never remains under the new URL.
addEventListener("popstate", drawNow);
