// The tree of an Application: clusters, components, objects and Pods.

import { h } from "./dom.js";
import { objectLink } from "./ownership.js";
import { podLink } from "./pod.js";
import { badge, counted, healthOf, symbol } from "./widgets.js";

/** @import {Child} from "./dom.js" */

/** @param {ClusterStatus[]} clusters */
export const resourceTree = (clusters) =>
  h(
    "div.tree",
    null,
    h(
      "div.levels",
      { "aria-hidden": "true" },
      ["Cluster", "Component", "Object", "Pod"].map((level) => h("span", null, level)),
    ),
    h("ul", null, clusters.map(clusterNode)),
  );

/**
 * @param {{key: string, health: string, name: Child, kind?: Child, details?: Child}} node
 * @param {Child[]} children
 */
function treeNode({ key, health, name, kind, details }, children = []) {
  const [tone, label] = healthOf(health);
  return h(
    "li",
    { key },
    h(
      "div.node",
      { class: `${tone} ${health}` },
      symbol(tone, label),
      h("div", null, h("span.name", null, name), " ", h("span.muted", null, kind), details),
    ),
    children.some(Boolean) && h("ul", null, children),
  );
}

/**
 * @param {string} reason
 * @param {string} message
 */
const explanation = (reason, message) =>
  (reason || message) &&
  h("p.reason", { title: message }, reason && h("strong", null, reason), reason && message && ": ", message);

/** @param {string} text */
const remark = (text) => h("li", null, h("div.node.remark", null, text));

/** @param {ClusterStatus} cluster */
function clusterNode({ name, health, visible, message, components }) {
  return treeNode(
    {
      key: name,
      health: visible ? health : "notVisible",
      name,
      details: explanation(visible ? "" : "Not visible", message),
    },
    components.map(componentNode),
  );
}

/** @param {ComponentStatus} component */
function componentNode({ name, type, health, message, traits, objects }) {
  const details = [
    explanation("", message),
    traits.map((trait) =>
      h("p.reason", null, symbol(...healthOf(trait.health)), ` ${trait.type}`, trait.message && `: ${trait.message}`),
    ),
  ];
  return treeNode({ key: name, health, name: name || "Other objects", kind: type, details }, objects.map(objectNode));
}

/** @param {ObjectStatus} object */
function objectNode({ key, health, reason, message, outdated, drifted, pods, podsOmitted, podsMessage }) {
  const isReadable = health !== "notVisible" && health !== "missing";
  const details = [
    (drifted || outdated) &&
      h("p.badges", null, drifted && badge("warn", "Drifted"), outdated && badge("idle", "Earlier version")),
    explanation(isReadable ? reason : healthOf(health)[1], health === "healthy" && pods.length ? "" : message),
  ];
  const children = [
    ...pods.map(podNode),
    podsOmitted > 0 && remark(`and ${counted(podsOmitted, "other Pod")}`),
    podsMessage && remark(podsMessage),
  ];
  return treeNode(
    {
      key: JSON.stringify(key),
      health,
      name: isReadable ? objectLink(key, key.name) : key.name,
      kind: key.kind,
      details,
    },
    children,
  );
}

/** @param {PodStatus} pod */
function podNode({ key, health, phase, reason, message, ready, restarts }) {
  const kind = [
    health === "healthy" && phase === "Running" ? "" : phase,
    ready,
    restarts > 0 && counted(restarts, "restart"),
  ]
    .filter(Boolean)
    .join(" · ");
  return treeNode({
    key: key.name,
    health,
    name: objectLink(key, key.name),
    kind,
    details: [explanation(reason, message), (health !== "healthy" || restarts > 0) && podLink(key)],
  });
}
