// Selects the writes of a timeline. A write is known by its index in `marks`.

/** @typedef {Record<string, string | undefined>} TimelineFilter */
/**
 * @typedef {object} Selection
 * @property {number[]} writes The writes that match the filter, in the order of the trace.
 * @property {{index: number, count: number}[]} lanes Their clients, with those of the server last, busiest first.
 * @property {number} start The start of the shown period, in microseconds.
 * @property {number} end
 * @property {boolean} isOneObject
 */

/** @type {Record<string, string[]>} */
const OUTCOME_GROUPS = { changes: ["created", "updated", "deleted"], "no-ops": ["unchanged"], rejected: ["rejected"] };

/** @param {TraceObject} object */
export const traceObjectName = ({ group, resource, namespace, name }) =>
  [group ? `${resource}.${group}` : resource, namespace, name].filter(Boolean).join("/");

/** @param {TraceClient} client */
export const clientName = ({ agent, user }) => `${agent || "no agent"} (${user})`;

/**
 * Remembers the last result of a function, while its arguments stay identical.
 * @template {unknown[]} A
 * @template R
 * @param {(...inputs: A) => R} compute
 * @returns {(...inputs: A) => R}
 */
export function memoized(compute) {
  /** @type {{inputs: A, result: R} | undefined} */
  let last;
  return (...inputs) => {
    if (!last?.inputs.every((input, index) => input === inputs[index])) last = { inputs, result: compute(...inputs) };
    return last.result;
  };
}

export const objectNames = memoized((/** @type {TraceObject[]} */ objects) => objects.map(traceObjectName));

/** Returns the objects that each owner has. */
export const dependents = memoized((/** @type {Mark[]} */ marks) => {
  /** @type {Map<number, Set<number>>} */
  const owned = new Map();
  for (const [, , object, , owner] of marks)
    if (owner !== null) owned.set(owner, (owned.get(owner) ?? new Set()).add(object));
  return owned;
});

/**
 * @param {TimelineData} data
 * @param {TimelineFilter} filter
 * @returns {Selection}
 */
export function selectWrites(data, { object, namespace, owner, client, show, from, to }) {
  return selectOnce(
    data.marks,
    data.objects,
    data.lanes,
    JSON.stringify({ object, namespace, owner, client, show, from, to }),
  );
}

const selectOnce = memoized(
  (
    /** @type {Mark[]} */ marks,
    /** @type {TraceObject[]} */ objects,
    /** @type {TraceClient[]} */ lanes,
    /** @type {string} */ json,
  ) => {
    /** @type {TimelineFilter} */
    const filter = JSON.parse(json);
    const isObject = matchingObjects(marks, objects, filter);
    const isLane = lanes.map(
      (lane) => !filter.client || (filter.client === "external" ? !lane.builtin : clientName(lane) === filter.client),
    );
    const outcomes = Object.hasOwn(OUTCOME_GROUPS, filter.show ?? "") ? OUTCOME_GROUPS[filter.show ?? ""] : undefined;
    const [from, to] = [Number(filter.from) || -Infinity, Number(filter.to) || Infinity];
    const counts = lanes.map(() => 0);
    /** @type {number[]} */
    const writes = [];
    let [first, last] = [Infinity, -Infinity];
    marks.forEach(([time, lane, object, outcome], index) => {
      if (!isObject[object] || !isLane[lane] || time < from || time > to || outcomes?.includes(outcome) === false)
        return;
      writes.push(index);
      counts[lane] += 1;
      first = Math.min(first, time);
      last = Math.max(last, time);
    });
    const used = counts.map((count, index) => ({ index, count })).filter(({ count }) => count > 0);
    used.sort(
      (a, b) =>
        Number(lanes[a.index].builtin) - Number(lanes[b.index].builtin) ||
        (lanes[a.index].builtin ? b.count - a.count : 0),
    );
    const isOneObject = writes.every((write) => marks[write][2] === marks[writes[0]][2]);
    return { writes, lanes: used, start: first, end: Math.max(last, first + 1), isOneObject };
  },
);

/**
 * A complete name selects that object alone, and any other text the names that contain it.
 * @param {Mark[]} marks
 * @param {TraceObject[]} objects
 * @param {TimelineFilter} filter
 */
function matchingObjects(marks, objects, { object = "", namespace, owner }) {
  const names = objectNames(objects);
  const matching = (/** @type {string} */ text) =>
    names.includes(text)
      ? (/** @type {string} */ name) => name === text
      : (/** @type {string} */ name) => name.includes(text);
  const isOwner = matching(owner ?? "");
  const family = new Set(owner ? names.flatMap((name, index) => (isOwner(name) ? [index] : [])) : []);
  // Iteration also visits the members that it adds.
  for (const member of family) for (const dependent of dependents(marks).get(member) ?? []) family.add(dependent);
  const isNamed = matching(object);
  return objects.map(
    (item, index) =>
      isNamed(names[index]) && (!namespace || item.namespace === namespace) && (!owner || family.has(index)),
  );
}

/**
 * Returns the time of day in UTC, as the commands print it.
 * @param {number} microseconds
 */
export const timeOfDay = (microseconds) => new Date(microseconds / 1000).toJSON()?.slice(11, 23) ?? "";
