// The list of Applications.

import { h } from "./dom.js";
import { followList, matchesFilter, namespaceField, paged } from "./lists.js";
import { loaded } from "./live.js";
import { currentRoute, hrefOf } from "./route.js";
import { ago, badge, choiceField, counted, healthOf, placeholder, searchField, table } from "./widgets.js";

/** @param {ApplicationSummary} row */
const needsAttention = (row) => row.health !== "healthy" || row.suspended || row.held > 0;

/** @param {ApplicationSummary} row */
export const isOnlySuspended = (row) => row.suspended && row.health === "progressing";

/** @param {ApplicationSummary} row */
export const statusBadges = (row) =>
  h(
    "span.badges",
    null,
    !isOnlySuspended(row) && badge(...healthOf(row.health)),
    row.suspended && badge("warn", "Suspended"),
    row.phase === "deleting" && badge("warn", "Deleting"),
    row.held > 0 && badge("warn", `${row.held} held`),
  );

/** @param {ClusterInfo} cluster */
export function applicationsScreen(cluster) {
  const { namespace, source, notices } = /** @type {ReturnType<typeof followList<ApplicationSummary>>} */ (
    followList("applications", cluster)
  );
  const all = [...(source.data?.values() ?? [])];
  const attention = all.filter(needsAttention).length;
  return [
    h(
      "div.title",
      null,
      h("h1", null, "Applications"),
      source.data &&
        h(
          "span.muted",
          null,
          counted(all.length, "Application"),
          source.partial && " so far",
          attention > 0 && `, ${attention.toLocaleString("en")} needing attention`,
        ),
      h(
        "div.tools",
        null,
        searchField("filter", "Filter"),
        namespaceField(namespace, source.data),
        choiceField("show", "Status", [
          ["", "Any status"],
          ["attention", "Needs attention"],
          ["healthy", "Healthy"],
        ]),
      ),
    ),
    notices,
    h(
      "div.card",
      null,
      loaded(source, namespace ? `Applications in ${namespace}` : "Applications in all namespaces", () =>
        applications(all, namespace),
      ),
    ),
  ];
}

/**
 * @param {ApplicationSummary[]} all
 * @param {string} namespace
 */
function applications(all, namespace) {
  if (!all.length)
    return placeholder(`No Applications${namespace && ` in ${namespace}`}`, [
      "Deploy one with ",
      h("code", null, "stanchion app up -f FILE"),
      ".",
    ]);
  const { filter, show } = currentRoute().query;
  const rows = all.filter(
    (row) =>
      (!show || needsAttention(row) === (show === "attention")) &&
      matchesFilter([row.namespace, row.name, row.message, ...row.clusters], filter),
  );
  if (!rows.length) return placeholder("No Application matches the filter");
  const orderOf = (/** @type {ApplicationSummary} */ row) =>
    `${row.health === "unhealthy" ? 0 : needsAttention(row) ? 1 : 2} ${row.namespace} ${row.name}`;
  const { shown, more } = paged(rows.sort((a, b) => (orderOf(a) < orderOf(b) ? -1 : 1)));
  return [
    table(["Name", "Namespace", "Status", "Components", "Clusters", "Revision", "Created"], shown.map(applicationRow)),
    more,
  ];
}

/** @param {ApplicationSummary} row */
function applicationRow(row) {
  return h(
    "tr.linked",
    { key: row.uid },
    h(
      "td.main",
      null,
      h("a.row", { href: hrefOf(["applications", row.namespace, row.name]) }, row.name),
      needsAttention(row) && row.message && h("p.reason", null, row.message),
    ),
    h("td.short", null, row.namespace),
    h("td", null, statusBadges(row)),
    h("td.short", null, `${row.healthyComponents} of ${row.components}`),
    h("td.short", null, row.clusters.length > 2 ? counted(row.clusters.length, "cluster") : row.clusters.join(", ")),
    h("td.short", null, row.revision.replace(`${row.name}-`, "")),
    h("td.short.muted", null, ago(row.created)),
  );
}
