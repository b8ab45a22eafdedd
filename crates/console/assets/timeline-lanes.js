// Draws a lane per client and a mark per write. A canvas stays fast with very many marks.

import { h, redraw } from "./dom.js";
import { hrefWith, setQuery } from "./route.js";
import { clientName, memoized, timeOfDay } from "./timeline-model.js";

/** @import {Selection} from "./timeline-model.js" */

const LANE_HEIGHT = 24;
const MARGIN = 8;
const MAX_LANES = 100;
/** Up to this number, the writes of a single object are connected, which shows clients that alternate. */
const MAX_CONNECTED = 500;
/** A shorter movement, in pixels, is a click. */
const MIN_DRAG = 5;

const darkScheme = matchMedia("(prefers-color-scheme: dark)");
darkScheme.addEventListener("change", redraw);
addEventListener("resize", redraw);

/** @type {{from: number, to: number} | undefined} */
let drag;

/**
 * @param {TimelineData} data
 * @param {Selection} selection
 * @param {number | undefined} selected
 */
export function lanesView(data, selection, selected) {
  const lanes = selection.lanes.slice(0, MAX_LANES);
  const labels = lanes.map(({ index, count }) => {
    const client = data.lanes[index];
    return h(
      "a.lane",
      { key: index, href: hrefWith({ client: clientName(client), write: undefined }), title: clientName(client) },
      h("span.clip", null, client.agent || "no agent", " ", h("span.muted", null, client.user)),
      h("span.muted", null, count.toLocaleString("en")),
    );
  });
  const canvas = h("canvas", {
    role: "img",
    "aria-label": "The writes of each client over time. The table below lists them.",
    style: { height: `${lanes.length * LANE_HEIGHT}px` },
    ref: (element) =>
      paint(
        /** @type {HTMLCanvasElement} */ (element),
        element.clientWidth,
        darkScheme.matches,
        data.marks,
        selection,
        selected,
      ),
    ...pointerHandlers(data.marks, selection),
  });
  const range =
    drag &&
    h("div.range", {
      style: { left: `${Math.min(drag.from, drag.to)}px`, width: `${Math.abs(drag.to - drag.from)}px` },
    });
  const { start, end } = selection;
  return [
    h("div.lanes", null, h("div", { key: "labels" }, labels), h("div.plot", { key: "plot" }, canvas, range)),
    h(
      "div.axis.muted",
      null,
      h(
        "span",
        null,
        selection.lanes.length > MAX_LANES ? `${MAX_LANES} of ${selection.lanes.length} clients` : "Drag to zoom · UTC",
      ),
      h(
        "div",
        null,
        [0, 1, 2, 3, 4].map((tick) => h("span", null, timeOfDay(start + ((end - start) * tick) / 4))),
      ),
    ),
  ];
}

/**
 * @param {Selection} selection
 * @param {number} width
 */
function scale({ start, end, lanes }, width) {
  const factor = (width - 2 * MARGIN) / (end - start);
  const rows = new Map(lanes.map(({ index }, row) => [index, row]));
  return {
    x: (/** @type {number} */ time) => Math.round(MARGIN + (time - start) * factor),
    y: (/** @type {number} */ lane) => ((rows.get(lane) ?? 0) + 0.5) * LANE_HEIGHT,
    time: (/** @type {number} */ x) => Math.round(start + (x - MARGIN) / factor),
  };
}

const paint = memoized(
  (
    /** @type {HTMLCanvasElement} */ canvas,
    /** @type {number} */ width,
    /** @type {boolean} */ _isDark,
    /** @type {Mark[]} */ marks,
    /** @type {Selection} */ selection,
    /** @type {number | undefined} */ selected,
  ) => {
    canvas.width = width * devicePixelRatio;
    canvas.height = canvas.clientHeight * devicePixelRatio;
    const context = canvas.getContext("2d");
    if (!context) return;
    context.scale(devicePixelRatio, devicePixelRatio);
    const { x, y } = scale(selection, width);
    const stroke = (/** @type {Path2D} */ path, /** @type {string} */ colour, /** @type {number} */ lineWidth) => {
      Object.assign(context, { strokeStyle: getComputedStyle(canvas).getPropertyValue(colour), lineWidth });
      context.stroke(path);
    };
    const paths = {
      line: new Path2D(),
      change: new Path2D(),
      unchanged: new Path2D(),
      rejected: new Path2D(),
      selected: new Path2D(),
    };
    const isConnected = selection.isOneObject && selection.writes.length <= MAX_CONNECTED;
    const painted = new Set();
    for (const write of selection.writes) {
      const [time, lane, , outcome] = marks[write];
      const shape = outcome === "unchanged" || outcome === "rejected" ? outcome : "change";
      const [left, top] = [x(time), y(lane)];
      if (isConnected) paths.line.lineTo(left, top);
      if (write === selected) paths.selected.rect(left - 6, top - 10, 12, 20);
      const place = `${shape} ${lane} ${left}`;
      if (!painted.has(place)) addMark(paths[shape], shape, left, top);
      painted.add(place);
    }
    stroke(paths.line, "--border-strong", 1);
    stroke(paths.change, "--busy", 2);
    stroke(paths.unchanged, "--warn", 1.5);
    stroke(paths.rejected, "--bad", 1.5);
    stroke(paths.selected, "--text", 1.5);
  },
);

/**
 * A change is a bar, a no-op a ring and a rejection a cross.
 * @param {Path2D} path
 * @param {string} shape
 * @param {number} x
 * @param {number} y
 */
function addMark(path, shape, x, y) {
  if (shape === "unchanged") {
    path.moveTo(x + 3.5, y);
    path.arc(x, y, 3.5, 0, 2 * Math.PI);
    return;
  }
  for (const [dx, dy] of shape === "change"
    ? [[0, 7]]
    : [
        [4, 4],
        [4, -4],
      ]) {
    path.moveTo(x - dx, y - dy);
    path.lineTo(x + dx, y + dy);
  }
}

/**
 * @param {Mark[]} marks
 * @param {Selection} selection
 */
function pointerHandlers(marks, selection) {
  const update = (/** @type {typeof drag} */ next) => {
    drag = next;
    redraw();
  };
  return {
    onpointerdown: (/** @type {PointerEvent} */ event) => {
      if (event.button !== 0) return;
      /** @type {Element} */ (event.target).setPointerCapture(event.pointerId);
      update({ from: event.offsetX, to: event.offsetX });
    },
    onpointermove: (/** @type {PointerEvent} */ event) => drag && update({ ...drag, to: event.offsetX }),
    onpointercancel: () => update(undefined),
    onpointerup: (/** @type {PointerEvent} */ { target, offsetX, offsetY }) => {
      if (!drag) return;
      const { time } = scale(selection, /** @type {Element} */ (target).clientWidth);
      const [from, to] = [time(drag.from), time(offsetX)].sort((a, b) => a - b);
      if (Math.abs(offsetX - drag.from) >= MIN_DRAG) location.hash = hrefWith({ from, to, write: undefined });
      else
        setQuery({
          write: nearestWrite(marks, selection, from, selection.lanes[Math.floor(offsetY / LANE_HEIGHT)]?.index),
        });
      update(undefined);
    },
  };
}

/**
 * @param {Mark[]} marks
 * @param {Selection} selection
 * @param {number} time
 * @param {number | undefined} lane
 */
function nearestWrite(marks, { writes }, time, lane) {
  const distance = (/** @type {number} */ write) => Math.abs(marks[write][0] - time);
  const candidates = writes.filter((write) => marks[write][1] === lane);
  return candidates.reduce((best, write) => (distance(write) < distance(best) ? write : best), candidates[0]);
}
