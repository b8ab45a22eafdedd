// The revisions of an Application: two side by side, and a rollback with its preview.

import { call } from "./api.js";
import { actionButton, permissionFor } from "./dialog.js";
import { fold, objectName, splitDiff } from "./diff.js";
import { h } from "./dom.js";
import { follow, loaded } from "./live.js";
import { releaseSections } from "./releases.js";
import { currentRoute, setQuery } from "./route.js";
import { ago, badge, counted, notice, placeholder, section, table } from "./widgets.js";

/** @import {Child} from "./dom.js" */

/**
 * In the order in which changes are listed.
 * @type {Record<string, [import("./widgets.js").Tone, string]>}
 */
const ACTIONS = {
  error: ["bad", "Error"],
  delete: ["bad", "Delete"],
  recreate: ["bad", "Recreate"],
  hold: ["warn", "Hold"],
  orphan: ["warn", "Leave in place"],
  notVisible: ["idle", "Not visible"],
  update: ["busy", "Change"],
  create: ["good", "Create"],
};

/** @param {Target} target */
export const revisionsTab = (target) =>
  loaded(follow("history", target), "the revisions", (/** @type {RevisionHistory} */ history) =>
    revisions(target, history),
  );

/**
 * @param {Target} target
 * @param {RevisionHistory} history
 * @returns {Child}
 */
function revisions(target, { current, revisions, rollouts, rollbacks }) {
  if (!revisions.length) return placeholder("No revisions yet");
  const { query } = currentRoute();
  const to = query.to ?? (current || revisions[0].name);
  const from = query.from ?? revisions.find(({ name }) => name !== to)?.name;
  const { obstacle, explanation } = revisions.length > 1 ? permissionFor(target, "edit", "roll back") : {};
  const pick = (/** @type {"from" | "to"} */ side, /** @type {string} */ name) =>
    h(
      "td.short",
      null,
      h("input", {
        type: "radio",
        name: side,
        "aria-label": `Compare ${side} ${name}`,
        checked: { from, to }[side] === name,
        onchange: () => setQuery({ from, to, [side]: name }),
      }),
    );
  const rows = revisions.map((revision) =>
    h(
      "tr",
      { key: revision.name },
      pick("from", revision.name),
      pick("to", revision.name),
      h(
        "td.short",
        null,
        h("strong", null, revision.name),
        revision.publishVersion && h("span.muted", null, ` ${revision.publishVersion}`),
      ),
      h("td", null, revisionBadges(revision)),
      h("td.main.muted", null, revision.error || revision.components.map(({ name }) => name).join(", ")),
      h("td.short.muted", null, ago(revision.created)),
      h(
        "td.actions",
        null,
        !revision.current &&
          actionButton("Roll back…", rollback(target, revision.name), { obstacle: obstacle || revision.error }),
      ),
    ),
  );
  const log = rollbacks.map((entry) =>
    h(
      "tr",
      null,
      h("td.short", null, `${entry.from} → ${entry.to}`),
      h("td.short", null, entry.user),
      h("td.main", null, entry.reason),
      h("td.short.muted", null, ago(entry.time)),
    ),
  );
  return [
    section(
      "Revisions",
      null,
      explanation,
      table(["From", "To", "Revision", "Workflow", "Components", "Created", ""], rows),
    ),
    releaseSections(target),
    section(
      "Comparison",
      from && h("span.muted", null, `${from} → ${to}`),
      from
        ? loaded(follow("compare", { ...target, from, to }), "the comparison", comparison)
        : placeholder("There is only one revision"),
    ),
    rollouts.length > 0 &&
      section(
        "Rollouts",
        null,
        table(["Revision", "Cause", "Requested by", "Outcome", "Started"], rollouts.map(rolloutRow)),
      ),
    log.length > 0 && section("Rollbacks", null, table(["Revisions", "User", "Reason", "Time"], log)),
  ];
}

/** @param {Rollout} rollout */
const rolloutRow = ({ revision, cause, requestedBy, outcome, message, started }) =>
  h(
    "tr",
    null,
    h("td.short", null, revision),
    h("td.short", null, cause),
    h("td.short", null, requestedBy),
    h("td.main", null, [outcome || "in progress", message].filter(Boolean).join(": ")),
    h("td.short.muted", null, ago(started)),
  );

/** @param {Revision} revision */
const revisionBadges = ({ succeeded, workflow, current }) =>
  h(
    "span.badges",
    null,
    succeeded
      ? badge("good", "Succeeded")
      : badge(
          workflow === "failed" ? "bad" : "idle",
          workflow ? workflow[0].toUpperCase() + workflow.slice(1) : "Not finished",
        ),
    current && h("span.badge.busy", null, "Current"),
  );

/** @param {Comparison} comparison */
function comparison({ from, to, spec, objects, unchanged, warnings }) {
  return [
    warnings.map((warning) => notice("warn", warning)),
    spec.length > 0 && fold("spec", h("strong", null, "Application spec"), splitDiff(spec, from, to)),
    changeList(objects, from, to),
    h("p.padded.muted", null, !spec.length && "The specs are equal. ", `${counted(unchanged, "object")} unchanged.`),
  ];
}

/**
 * @param {Change[]} changes
 * @param {string} left
 * @param {string} right
 */
function changeList(changes, left, right) {
  const rank = (/** @type {Change} */ change) => Object.keys(ACTIONS).indexOf(change.action);
  return changes
    .toSorted((a, b) => rank(a) - rank(b))
    .map(({ object, action, reason, message, diff }) => {
      const title = [
        badge(...(ACTIONS[action] ?? ["idle", action])),
        h("strong", null, objectName(object)),
        h(
          "span.muted",
          null,
          [object.cluster !== "local" && `in ${object.cluster}`, reason, message].filter(Boolean).join(" · "),
        ),
      ];
      return diff.length
        ? fold(JSON.stringify(object), title, splitDiff(diff, left, right), action === "update")
        : h("div.fold.plain", null, title);
    });
}

/**
 * @param {Target} target
 * @param {string} to
 * @returns {import("./dialog.js").Action}
 */
function rollback(target, to) {
  const preview = async () => {
    /** @type {RollbackPreview} */
    const plan = await call("read/preview-rollback", { ...target, to });
    return { body: rollbackPreview(plan), parameters: { ...target, to: plan.to, seen: plan.seen } };
  };
  return {
    title: `Roll back to ${to}?`,
    operation: "rollback",
    confirm: "Roll back",
    done: `Rolling back to ${to}`,
    message: "Reason",
    destructive: true,
    wide: true,
    preview,
  };
}

/** @param {RollbackPreview} plan */
function rollbackPreview({ from, to, spec, changes, uncertain, warnings, rival }) {
  const totals = Object.entries(ACTIONS).map(([action, [tone, label]]) => {
    const count = changes.filter((change) => change.action === action).length;
    return count > 0 && badge(tone, `${label}: ${count}`);
  });
  return [
    h(
      "p.padded.badges",
      null,
      `${from} → ${to}`,
      changes.length ? totals : h("span.muted", null, "No object changes."),
    ),
    uncertain && notice("warn", "The preview is incomplete: the rollback can change objects that are not listed."),
    rival !== "" && notice("warn", rival),
    warnings.map((warning) => notice("warn", warning)),
    changeList(changes, "Now", "After the rollback"),
    spec.length > 0 && fold("spec", h("strong", null, "Application spec"), splitDiff(spec, "Now", to), false),
  ];
}
