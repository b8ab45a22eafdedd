// The revisions of an Application's Helm releases.

import { h } from "./dom.js";
import { follow } from "./live.js";
import { ago, badge, notice, section, table, visible } from "./widgets.js";

/** @type {Record<string, import("./widgets.js").Tone>} */
const TONES = { deployed: "good", failed: "bad", unreadable: "bad", superseded: "idle", uninstalled: "idle" };
const HEADINGS = ["Helm revision", "Status", "Chart", "App version", "Description", "Created"];

/** @param {Target} target */
export function releaseSections(target) {
  /** @type {import("./live.js").Source<Release[]>} */
  const { data, error } = follow("releases", target);
  return [
    error && notice("warn", `Failed to read the Helm releases: ${error.message}`),
    data?.map(({ cluster, namespace, name, revisions }) =>
      section(
        `Helm release ${name}`,
        h("span.muted", null, `Namespace ${namespace}`, cluster !== "local" && ` in ${cluster}`),
        visible(revisions, "revisions", (all) => table(HEADINGS, all.map(revisionRow))),
      ),
    ),
  ];
}

/** @param {ReleaseRevision} revision */
const revisionRow = ({ number, status, chart, chartVersion, appVersion, description, created }) =>
  h(
    "tr",
    { key: number },
    h("td.short", null, h("strong", null, number)),
    h("td", null, badge(TONES[status] ?? "busy", status)),
    h("td.short", null, `${chart} ${chartVersion}`),
    h("td.short", null, appVersion),
    h("td.main", null, description),
    h("td.short.muted", null, ago(created)),
  );
