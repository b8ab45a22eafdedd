// Starts a timeline that `stanchion trace html` saved. Its data is in the same file.

import { h, mount, redraw } from "./dom.js";
import { timelineScreen } from "./timeline.js";

const savedRoot = /** @type {HTMLElement} */ (document.getElementById("root"));
const blockSize = Number(savedRoot.dataset.block);
/** @type {TraceWrite[][]} */
const blocks = [];

/**
 * Returns the JSON in an element, unless the browser is still loading that.
 * @param {string} id
 */
function embedded(id) {
  const element = document.getElementById(id);
  return element?.nextSibling ? JSON.parse(element.textContent ?? "") : undefined;
}

/** @type {import("./timeline.js").DetailsOf} */
const savedDetails = (writes) =>
  writes.map((write) => {
    const number = Math.floor(write / blockSize);
    blocks[number] ??= embedded(`writes-${number}`);
    return blocks[number]?.[write % blockSize];
  });

/** @type {TimelineData} */
const savedData = { ...embedded("timeline"), report: embedded("report") };
addEventListener("DOMContentLoaded", redraw);
mount(savedRoot, () => [
  h("header.bar", null, h("span.brand", null, "Stanchion"), h("span.muted", null, "Saved trace")),
  h("main", null, timelineScreen(savedData, savedDetails)),
]);
