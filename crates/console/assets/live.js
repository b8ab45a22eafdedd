// Follows the data that the page shows, over one stream. `src/live/mod.rs` describes its lines.

import { failureOf, post } from "./api.js";
import { h, redraw } from "./dom.js";
import { notice, placeholder } from "./widgets.js";

/** @import {Child} from "./dom.js" */
/**
 * @template T
 * @typedef {{data?: T, error?: Failure, partial?: boolean}} Source
 */
/**
 * @typedef {{source: string, error?: Failure, reset?: boolean, partial?: boolean, value?: unknown, rows?: {uid:
 *   string}[], removed?: string, append?: TimelineData, report?: TraceReport | null}} Line
 */

const RECONNECT_DELAY = 1000;

/**
 * By the JSON of their request.
 * @type {Map<string, Source<unknown>>}
 */
const sources = new Map();
/**
 * The sources that the current draw has asked for.
 * @type {Set<string>}
 */
const wanted = new Set();
let followed = "";
let stream = new AbortController();
/** @type {Failure | undefined} */
let streamFailure;

/**
 * Returns the current result of an operation, and follows it while the page uses it.
 * @template T
 * @param {string} operation
 * @param {object} parameters
 * @returns {Source<T>}
 */
export function follow(operation, parameters = {}) {
  const request = JSON.stringify({ operation, ...parameters });
  wanted.add(request);
  if (!sources.has(request)) sources.set(request, {});
  return /** @type {Source<T>} */ (sources.get(request));
}

/** Ends a draw: reopens the stream if the page now uses other sources. A hidden tab releases its connection. */
export function updateStream() {
  const requests = document.hidden ? [] : [...wanted].sort();
  if (!document.hidden) for (const request of sources.keys()) if (!wanted.has(request)) sources.delete(request);
  wanted.clear();
  if (requests.join() === followed) return;
  followed = requests.join();
  stream.abort();
  stream = new AbortController();
  if (requests.length) void keepOpen(requests, stream.signal);
}

/**
 * Returns why the page may be out of date, if it is.
 * @returns {Failure | undefined}
 */
export const disconnection = () =>
  streamFailure ?? [...sources.values()].find(({ error }) => error && isOutage(error))?.error;

/** @param {Failure} failure */
export const isOutage = ({ code }) => code >= 500 || code === 429;

/**
 * Shows a source's data, or why there is none.
 * @template T
 * @param {Source<T>} source
 * @param {string} subject
 * @param {(data: T) => Child} show
 * @returns {Child}
 */
export function loaded({ data, error }, subject, show) {
  if (data !== undefined)
    return [error && !isOutage(error) && notice("warn", `This is out of date: ${error.message}`), show(data)];
  if (error?.code === 403) return placeholder(`You do not have permission to see ${subject}`, error.message);
  if (error?.code === 404) return placeholder("Not found", error.message);
  const failure = error ?? streamFailure;
  return failure
    ? placeholder(`Failed to load ${subject}`, failure.message)
    : h("div.placeholder.loading", { role: "status" }, `Loading ${subject}…`);
}

/**
 * @param {string[]} requests
 * @param {AbortSignal} signal
 */
async function keepOpen(requests, signal) {
  const parameters = { sources: requests.map((request) => ({ ...JSON.parse(request), source: request })) };
  while (!signal.aborted) {
    /** @type {unknown} */
    let cause;
    try {
      await readLines(await post("follow", parameters, signal), signal);
    } catch (error) {
      cause = error;
    }
    if (signal.aborted) return;
    streamFailure = failureOf(cause);
    redraw();
    await new Promise((resolve) => setTimeout(resolve, RECONNECT_DELAY));
  }
}

/**
 * @param {Response} response
 * @param {AbortSignal} signal
 */
async function readLines(response, signal) {
  const reader = response.body?.pipeThrough(new TextDecoderStream()).getReader();
  let rest = "";
  for (let chunk = await reader?.read(); chunk?.value && !signal.aborted; chunk = await reader?.read()) {
    const lines = chunk.value.split("\n");
    lines[0] = rest + lines[0];
    rest = lines.pop() ?? "";
    for (const line of lines) applyLine(JSON.parse(line));
  }
}

/** @param {Line} line */
function applyLine(line) {
  const source = sources.get(line.source);
  if (!source) return;
  streamFailure = undefined;
  source.error = line.error;
  source.partial = line.partial;
  const isGone = line.error?.code === 403 || line.error?.code === 404;
  source.data = nextData(line.reset || isGone ? undefined : source.data, line);
  redraw();
}

/**
 * @param {unknown} data
 * @param {Line} line
 * @returns {unknown}
 */
function nextData(data, { value, rows, removed, append, report }) {
  if (rows || removed) {
    const list = data instanceof Map ? data : new Map();
    for (const row of rows ?? []) list.set(row.uid, row);
    list.delete(removed);
    return list;
  }
  const timeline = /** @type {TimelineData | undefined} */ (data);
  if (append && timeline) {
    const { lanes, objects, marks } = timeline;
    return {
      ...timeline,
      lanes: lanes.concat(append.lanes),
      objects: objects.concat(append.objects),
      marks: marks.concat(append.marks),
    };
  }
  return report === undefined ? (append ?? value ?? data) : { ...timeline, report };
}

// A hidden tab is not drawn.
document.addEventListener("visibilitychange", () => (document.hidden ? updateStream() : redraw()));
