// The panel that shows an object's YAML with the field manager of each line.

import { objectName } from "./diff.js";
import { h } from "./dom.js";
import { follow, loaded } from "./live.js";
import { currentRoute, hrefWith, setQuery } from "./route.js";
import { ago, readable } from "./widgets.js";

/** @import {Child} from "./dom.js" */

const COLOURS = 6;

/**
 * A link that opens the panel. Only objects of the control plane have one.
 * @param {ObjectKey} key
 * @param {string} text
 * @returns {Child}
 */
export function objectLink(key, text = objectName(key)) {
  if ((key.cluster ?? "local") !== "local" || !key.apiVersion) return text;
  return h("a", { href: hrefWith({ inspect: [key.apiVersion, key.kind, key.namespace, key.name].join(",") }) }, text);
}

/** @returns {Child} */
export function ownershipPanel() {
  const { inspect } = currentRoute().query;
  if (!inspect) return null;
  const [apiVersion, kind = "", namespace = "", ...name] = inspect.split(",");
  const key = { apiVersion, kind, namespace, name: name.join(",") };
  const close = () => {
    const opener = document.querySelector(`main a[href="${CSS.escape(hrefWith({}))}"]`);
    setQuery({ inspect: undefined });
    if (opener instanceof HTMLElement) opener.focus();
  };
  const props = {
    key: inspect,
    "aria-label": "Field ownership",
    onkeydown: (/** @type {KeyboardEvent} */ event) => void (event.key === "Escape" && close()),
    ref: (/** @type {HTMLElement} */ element) => {
      if (element.dataset.shown) return;
      element.dataset.shown = "true";
      element.querySelector("button")?.focus();
    },
  };
  return h(
    "aside.drawer",
    props,
    h(
      "header",
      null,
      h("div", null, h("span.muted", null, "Field ownership"), h("h2", null, objectName(key))),
      h("button", { type: "button", onclick: close }, "Close"),
    ),
    h("div.body", { tabindex: 0 }, loaded(follow("ownership", key), "this object", ownership)),
  );
}

/** @param {Ownership} data */
function ownership({ managers, lines }) {
  const numberOf = (/** @type {string} */ id) => managers.findIndex((manager) => manager.id === id);
  const chip = (/** @type {string} */ id) =>
    h("span.chip", { class: `manager-${numberOf(id) % COLOURS}`, title: id }, numberOf(id) + 1);
  return [
    h(
      "ul.managers",
      null,
      managers.map(({ id, name, operation, subresource, time }) =>
        h(
          "li",
          null,
          chip(id),
          h("strong", null, name),
          h("span.muted", null, [operation, subresource].filter(Boolean).join(" of "), time && [", ", ago(time)]),
        ),
      ),
    ),
    h(
      "table.diff",
      null,
      h("colgroup", null, h("col.owners"), h("col")),
      h(
        "tbody",
        null,
        lines.map((line) =>
          h(
            "tr",
            { class: line.managers.length > 0 && `owned manager-${numberOf(line.managers[0]) % COLOURS}` },
            h("td.owners", null, line.managers.map(chip)),
            h("td.code", null, readable(line.text)),
          ),
        ),
      ),
    ),
  ];
}
