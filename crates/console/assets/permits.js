// Permits: the list, and the review of one request.

import { actionButton } from "./dialog.js";
import { fold, objectName, unifiedDiff } from "./diff.js";
import { h } from "./dom.js";
import { followList, matchesFilter, namespaceField, paged } from "./lists.js";
import { follow, loaded } from "./live.js";
import { objectLink } from "./ownership.js";
import { currentRoute, hrefOf } from "./route.js";
import {
  ago,
  badge,
  choiceField,
  duration,
  facts,
  notice,
  placeholder,
  searchField,
  section,
  table,
} from "./widgets.js";

/** @import {Child} from "./dom.js" */
/** @import {Tone} from "./widgets.js" */

/** @type {Record<string, Tone>} */
const PHASE_TONES = { Requested: "warn", Active: "good", Failed: "bad", Denied: "idle", Expired: "idle" };
/** @type {Record<string, [Tone, string]>} */
const EFFECTS = {
  create: ["good", "Create"],
  change: ["busy", "Change"],
  unchanged: ["idle", "Unchanged"],
  unknown: ["warn", "Current state not visible"],
};
const VERDICTS = /** @type {const} */ ([
  ["approve", "Approve", "Approved"],
  ["deny", "Deny", "Denied"],
  ["expire", "Expire", "Expired"],
]);

/** @param {string} phase */
const phaseBadge = (phase) => badge(PHASE_TONES[phase] ?? "busy", phase || "New");

/** @param {PermitSummary} permit */
const isWaiting = ({ phase }) => phase === "Requested";

/**
 * @param {PermitSummary} permit
 * @returns {Child}
 */
function timing({ phase, start, end, duration: length }) {
  if (phase === "Active") return end ? `${duration(Date.parse(end) - Date.now())} left` : "no time limit";
  if (phase === "Expired") return end && ["ended ", ago(end)];
  const delay = start ? Date.parse(start) - Date.now() : 0;
  return [length ? `for ${length}` : "no time limit", delay > 0 && `, starts in ${duration(delay)}`];
}

/**
 * @param {ClusterInfo} cluster
 * @param {Target | undefined} selected
 */
export function permitsScreen(cluster, selected) {
  const { namespace, source, notices } = /** @type {ReturnType<typeof followList<PermitSummary>>} */ (
    followList("permits", cluster)
  );
  const all = [...(source.data?.values() ?? [])];
  return [
    h(
      "div.title",
      null,
      h("h1", null, "Permits"),
      source.data && h("span.muted", null, `${all.filter(isWaiting).length} waiting for review`),
      h(
        "div.tools",
        null,
        searchField("filter", "Filter"),
        namespaceField(namespace, source.data),
        choiceField("phase", "Phase", [
          ["", "Any phase"],
          ...Object.keys(PHASE_TONES).map((phase) => /** @type {[string, string]} */ ([phase, phase])),
        ]),
      ),
    ),
    notices,
    h(
      "div.split",
      null,
      h(
        "div.card",
        { key: "list" },
        loaded(source, namespace ? `permits in ${namespace}` : "permits in all namespaces", () =>
          permits(all, selected),
        ),
      ),
      h(
        "div.stack",
        { key: "review" },
        selected
          ? loaded(follow("permit", selected), "this permit", review)
          : all.length > 0 && placeholder("Select a permit to review it"),
      ),
    ),
  ];
}

/**
 * @param {PermitSummary[]} all
 * @param {Target | undefined} selected
 */
function permits(all, selected) {
  if (!all.length)
    return placeholder("No permits", ["Request one with ", h("code", null, "stanchion permit request"), "."]);
  const { query } = currentRoute();
  const rows = all.filter(
    (row) =>
      (!query.phase || row.phase === query.phase) &&
      matchesFilter([row.namespace, row.name, row.requester.name, row.reason, row.template.name], query.filter),
  );
  if (!rows.length) return placeholder("No permit matches the filter");
  const orderOf = (/** @type {PermitSummary} */ row) =>
    `${isWaiting(row) ? 2 : Number(row.phase === "Active")} ${row.created} ${row.name}`;
  const { shown, more } = paged(rows.sort((a, b) => (orderOf(a) < orderOf(b) ? 1 : -1)));
  const item = (/** @type {PermitSummary} */ row) =>
    h(
      "li",
      { key: row.uid },
      h(
        "a.row",
        {
          href: hrefOf(["permits", row.namespace, row.name], { ...query, inspect: undefined }),
          "aria-current": row.namespace === selected?.namespace && row.name === selected.name && "true",
        },
        h("span.line", null, h("strong.clip", null, row.name), phaseBadge(row.phase)),
        h(
          "span.line.muted",
          null,
          h("span.clip", null, `${row.requester.name} · ${row.namespace}`),
          h("span.short", null, timing(row)),
        ),
      ),
    );
  return [h("ul.items", null, shown.map(item)), more];
}

/**
 * @param {Review} data
 * @returns {Child}
 */
function review(data) {
  const { permit, actions, history } = data;
  const buttons = VERDICTS.map(([verdict, label, done]) =>
    actionButton(`${label}…`, decision(data, verdict, label, done), {
      primary: verdict === "approve",
      obstacle: actions[verdict].reason,
    }),
  );
  const verdict = permit.phase === "Active" ? "expire" : isWaiting(permit) && "approve";
  const events = history.map((event) =>
    h(
      "tr",
      null,
      h("td.short", null, event.phase),
      h("td.short", null, event.actor),
      h("td.main", null, event.message),
      h("td.short.muted", null, ago(event.time)),
    ),
  );
  return [
    h(
      "section.card",
      { key: data.uid, "aria-label": "Request" },
      h(
        "header",
        null,
        h("span.badges", null, h("h2", null, permit.name), phaseBadge(permit.phase)),
        h("span.tools", null, buttons),
      ),
      permit.problem && notice("bad", permit.problem),
      verdict &&
        !actions[verdict].allowed &&
        notice("idle", `You cannot ${verdict} this permit: ${actions[verdict].reason}`),
      requestFacts(data),
    ),
    section("Objects", null, objects(data, objectLink)),
    events.length > 0 && section("History", null, table(["Phase", "By", "Message", "Time"], events)),
  ];
}

/** @param {Review} data */
function requestFacts({ permit, parameters, approvals, runsAs }) {
  return facts({
    Requester: permit.requester.name,
    Namespace: permit.namespace,
    Template: permit.template.name,
    Time: timing(permit),
    Reason: permit.reason,
    Parameters:
      parameters.length > 0 &&
      parameters.map(({ name, value }) => h("div", null, h("code", null, `${name}: ${JSON.stringify(value)}`))),
    Approvers: approvals.approvers.map(({ kind, name }) => `${kind} ${name}`).join(", "),
    Conditions:
      approvals.conditions.length > 0 &&
      approvals.conditions.map((condition) => h("div", null, h("code", null, condition))),
    "Applied as": runsAs,
  });
}

/**
 * @param {Review} data
 * @param {(key: ObjectKey) => Child} link
 * @returns {Child}
 */
function objects({ objects }, link) {
  if (!objects.length) return h("p.padded.muted", null, "The permit has no rendered objects.");
  return objects.map(({ object, effect, notes, policy, diff }, index) => {
    const remarks = [
      policy.orphaned && "stays after the permit ends",
      policy.forced && "overrides other field managers",
      policy.condition && `only if ${policy.condition}`,
      ...notes,
    ];
    const title = [
      badge(...(EFFECTS[effect] ?? EFFECTS.unknown)),
      h("strong", null, effect === "create" ? objectName(object) : link(object)),
      h("span.muted", null, remarks.filter(Boolean).join(" · ")),
    ];
    return diff.length ? fold(String(index), title, unifiedDiff(diff)) : h("div.fold.plain", null, title);
  });
}

/**
 * @param {Review} data
 * @param {string} verdict
 * @param {string} label
 * @param {string} done
 * @returns {import("./dialog.js").Action}
 */
function decision(data, verdict, label, done) {
  const {
    permit: { namespace, name, phase },
    uid,
    resourceVersion,
  } = data;
  const isApproval = verdict === "approve";
  const preview = () => ({
    body: [requestFacts(data), isApproval && objects(data, objectName)],
    parameters: { namespace, name, phase, seen: { uid, resourceVersion } },
  });
  return {
    title: `${label} ${name}?`,
    operation: `${verdict}-permit`,
    confirm: label,
    done: `${done} ${name}`,
    message: "Message",
    destructive: !isApproval,
    wide: isApproval,
    preview,
  };
}
