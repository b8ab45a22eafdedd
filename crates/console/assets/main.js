// Signs in, and draws the frame around the screen that the URL selects.

import { call, failureOf, signIn } from "./api.js";
import { applicationScreen } from "./application.js";
import { applicationsScreen } from "./applications.js";
import { enableWrites, overlays } from "./dialog.js";
import { escaped, h, mount, redraw } from "./dom.js";
import { disconnection, follow, loaded, updateStream } from "./live.js";
import { ownershipPanel } from "./ownership.js";
import { permitsScreen } from "./permits.js";
import { currentRoute, hrefOf } from "./route.js";
import { tenantScreen } from "./tenant.js";
import { tenantsScreen } from "./tenants.js";
import { timelineScreen } from "./timeline.js";
import { badge, notice, placeholder } from "./widgets.js";

/** @import {Child} from "./dom.js" */

const SCREENS = { applications: "Applications", tenants: "Tenants", permits: "Permits", timeline: "Timeline" };

const root = /** @type {HTMLElement} */ (document.getElementById("root"));
const brand = h("span.brand", null, "Stanchion");
/** @type {string | undefined} */
let user;
/**
 * The namespace that was last chosen for a list.
 * @type {string | undefined}
 */
let listNamespace;
/**
 * The details of writes, by their mark. A pending request is `undefined`.
 * @type {WeakMap<Mark, TraceWrite | undefined>}
 */
const writeDetails = new WeakMap();

/**
 * @param {Session} session
 * @returns {Child}
 */
function page(session) {
  const { path, query } = currentRoute();
  const name = path[0] ?? (session.hasTrace ? "timeline" : "applications");
  document.title = [
    escaped(path[2] ?? path[1] ?? ""),
    Object.entries(SCREENS).find(([known]) => known === name)?.[1],
    "Stanchion",
  ]
    .filter(Boolean)
    .join(" · ");
  const [content, panel] = [screen(session, name, path.slice(1)), ownershipPanel()];
  updateStream();
  const failure = disconnection();
  const isList = name === "permits" || (name === "applications" && path.length < 3);
  if (isList) listNamespace = query.namespace;
  return [
    h(
      "header.bar",
      null,
      brand,
      h(
        "nav.tabs",
        { "aria-label": "Screens" },
        Object.entries(SCREENS).map(([known, label]) =>
          h(
            "a",
            {
              href: hrefOf([known], known === "timeline" || known === "tenants" ? {} : { namespace: listNamespace }),
              "aria-current": known === name && "page",
            },
            label,
          ),
        ),
      ),
      h(
        "span.tools",
        null,
        h("span.muted.clip", null, [user, session.cluster?.name].filter(Boolean).join(" on ")),
        session.readOnly && badge("idle", "Read-only"),
        failure ? badge("bad", "Disconnected") : badge("good", "Live"),
      ),
    ),
    // Each screen gets its own elements, but the list of permits keeps its focus while the selection changes.
    h(
      "main",
      { key: name === "permits" ? name : [name, ...path.slice(1, 3)].join("/") },
      failure &&
        h(
          "div",
          { key: "disconnected" },
          notice(
            "bad",
            h("strong", null, "Disconnected. "),
            "This page may be out of date, and keeps trying to reconnect.",
            h("div.muted", null, failure.message),
            failure.code > 0 && h("button", { type: "button", onclick: retry }, "Try again now"),
          ),
        ),
      content,
    ),
    panel,
    overlays(),
  ];
}

/**
 * @param {Session} session
 * @param {string} name
 * @param {string[]} rest
 * @returns {Child}
 */
function screen({ cluster, hasTrace }, name, rest) {
  if (name === "timeline") {
    if (!hasTrace)
      return placeholder("No trace is open", [
        "Record one with ",
        h("code", null, "stanchion server --trace DIR"),
        ", then run ",
        h("code", null, "stanchion console --trace DIR"),
        ".",
      ]);
    return loaded(follow("timeline"), "the trace", (/** @type {TimelineData} */ data) =>
      timelineScreen(data, (writes) => detailsOf(data.marks, writes)),
    );
  }
  if (!cluster)
    return placeholder("No cluster", "The console was started without a kubeconfig, so it shows only the trace.");
  if (name === "tenants") return rest[0] ? tenantScreen(rest[0]) : tenantsScreen();
  const [namespace, objectName, tab] = rest;
  const target = objectName ? { namespace, name: objectName } : undefined;
  if (name === "applications") return target ? applicationScreen(target, tab) : applicationsScreen(cluster);
  return name === "permits" ? permitsScreen(cluster, target) : placeholder("There is no such page");
}

/**
 * @param {Mark[]} marks
 * @param {number[]} writes
 */
function detailsOf(marks, writes) {
  const indexes = writes.filter((write) => !writeDetails.has(marks[write]));
  for (const write of indexes) writeDetails.set(marks[write], undefined);
  if (indexes.length) {
    call("read/writes", { indexes }).then(
      (/** @type {TraceWrite[]} */ details) => {
        indexes.forEach((write, position) => writeDetails.set(marks[write], details[position]));
        redraw();
      },
      () => indexes.forEach((write) => writeDetails.delete(marks[write])),
    );
  }
  return writes.map((write) => writeDetails.get(marks[write]));
}

/** Ends the backoff of failed credentials. The sources report the outcome. */
const retry = () => call("retry").catch(redraw);

addEventListener("resize", redraw);
// A new link differs only in its fragment, so pasting it does not load the page.
addEventListener("hashchange", () => location.hash.startsWith("#secret=") && location.reload());

try {
  const session = await signIn();
  enableWrites(!session.readOnly);
  mount(root, () => page(session));
  // Keeps ages and remaining times current.
  setInterval(redraw, 1000);
  // Old clusters cannot report the user's name; the bar then omits it.
  if (session.cluster) user = await call("read/user").catch(() => undefined);
  redraw();
} catch (error) {
  const advice = [
    "Open the newest link that ",
    h("code", null, "stanchion console"),
    " printed in your terminal. Each link works once.",
  ];
  mount(root, () => [
    h("header.bar", null, brand),
    h("main", null, placeholder("Not signed in", advice, h("span.muted", null, failureOf(error).message))),
  ]);
}
