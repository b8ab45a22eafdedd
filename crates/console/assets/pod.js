// The Events and the last log lines of a Pod that is not ready.

import { h } from "./dom.js";
import { follow, loaded } from "./live.js";
import { currentRoute, hrefWith } from "./route.js";
import { ago, badge, counted, section, table, visible } from "./widgets.js";

const TITLE = "Events and log";

/** @param {ObjectKey} key */
const idOf = ({ cluster, namespace, name }) => [cluster, namespace, name].join("/");

/** @param {ObjectKey} key */
export function podLink(key) {
  const scroll = () => document.querySelector(`section[aria-label="${TITLE}"]`)?.scrollIntoView();
  const onclick = () => requestAnimationFrame(() => requestAnimationFrame(scroll));
  return h("p", null, h("a", { href: hrefWith({ pod: idOf(key) }), onclick }, TITLE));
}

/**
 * Shows the Pod that the URL selects, or else the first that fails or has restarted: a crashing Pod can be ready briefly.
 * @param {ClusterStatus[]} clusters
 */
export function podSection(clusters) {
  const objects = clusters.flatMap(({ components }) => components).flatMap((component) => component.objects);
  const pods = [...objects.flatMap((object) => object.pods), ...objects.filter(({ key }) => key.kind === "Pod")];
  const selected = currentRoute().query.pod;
  const pod =
    pods.find(({ key }) => idOf(key) === selected) ??
    pods.find(({ health }) => health === "unhealthy") ??
    objects.find(({ health }) => health === "unhealthy")?.pods[0] ??
    pods.find((it) => "restarts" in it && it.restarts > 0);
  if (!pod) return null;
  const { cluster, namespace, name } = pod.key;
  return section(
    TITLE,
    h("span.muted", null, `Pod ${name}`, cluster !== "local" && ` in ${cluster}`),
    loaded(follow("pod", { cluster, namespace, name }), "this Pod", podDetails),
  );
}

/** @param {PodDetails} details */
const podDetails = ({ events, logs }) => [
  logs.length ? logs.map(containerLog) : h("p.padded.muted", null, "No container has started, so there is no log."),
  visible(events, "Events", (all) => table(["Event", "Message", "Last seen"], all.map(eventRow))),
];

/** @param {ContainerLog} log */
const containerLog = ({ container, previous, lines }) => [
  h("h3.caption", null, `Container ${container}`, previous && h("span.muted", null, " · before its last restart")),
  visible(lines, "log lines", (all) => h("pre", null, all.join("\n"))),
];

/** @param {PodEvent} event */
const eventRow = ({ type, reason, message, count, time }) =>
  h(
    "tr",
    null,
    h("td.short", null, badge(type === "Warning" ? "warn" : "idle", reason)),
    h("td.main.widest", null, message),
    h("td.short.muted", null, ago(time), count > 1 && `, ${counted(count, "time")}`),
  );
