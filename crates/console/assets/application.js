// One Application: its held deletions, workflow, resources and drift.

import { isOnlySuspended, statusBadges } from "./applications.js";
import { actionButton, permissionFor } from "./dialog.js";
import { fold, objectName } from "./diff.js";
import { h } from "./dom.js";
import { follow, loaded } from "./live.js";
import { objectLink } from "./ownership.js";
import { podSection } from "./pod.js";
import { quotaPanel } from "./quota.js";
import { revisionsTab } from "./revisions.js";
import { hrefOf } from "./route.js";
import { resourceTree } from "./tree.js";
import { ago, badge, counted, healthOf, notice, placeholder, section, symbol, table } from "./widgets.js";

/** @import {Child} from "./dom.js" */

/** @type {Record<string, import("./widgets.js").Tone>} */
const STEP_TONES = { succeeded: "good", running: "busy", suspending: "warn", failed: "bad" };

/**
 * @param {Target} target
 * @param {string | undefined} tab
 */
export function applicationScreen(target, tab) {
  /** @type {import("./live.js").Source<ApplicationStatus>} */
  const source = follow("application", target);
  const path = ["applications", target.namespace, target.name];
  const summary = source.data?.summary;
  const tabLink = (/** @type {string} */ text, /** @type {string | undefined} */ name) =>
    h("a", { href: hrefOf(name ? [...path, name] : path), "aria-current": tab === name && "page" }, text);
  return [
    h(
      "div.title",
      null,
      h("a.muted", { href: hrefOf(["applications"], { namespace: target.namespace }) }, target.namespace),
      h("span.muted", null, "/"),
      h("h1", null, target.name),
      summary && [
        statusBadges(summary),
        h("span.muted", null, [summary.revision, summary.publishVersion].filter(Boolean).join(" · ")),
      ],
      h(
        "nav.tools.tabs",
        { "aria-label": "Application" },
        tabLink("Overview", undefined),
        tabLink("Revisions", "revisions"),
      ),
    ),
    tab === "revisions"
      ? revisionsTab(target)
      : loaded(source, "this Application", (status) => overview(target, status)),
  ];
}

/**
 * @param {Target} target
 * @param {ApplicationStatus} status
 * @returns {Child}
 */
function overview(target, status) {
  const { summary, workflow, clusters } = status;
  return [
    summary.health !== "healthy" &&
      !isOnlySuspended(summary) &&
      summary.message &&
      notice(healthOf(summary.health)[0], summary.message),
    status.held.length > 0 && heldSection(target, status),
    workflow && workflowSection(target, status, workflow),
    section(
      "Resources",
      null,
      clusters.length ? resourceTree(clusters) : placeholder("Nothing is deployed yet", summary.message),
    ),
    podSection(clusters),
    h("div.columns", { key: "panels" }, driftSection(status), quotaPanel(target.namespace)),
  ];
}

/**
 * @param {Target} target
 * @param {ApplicationStatus} status
 */
function heldSection(target, { held, heldOmitted, seen }) {
  const { obstacle, explanation } = permissionFor(target, "edit", "decide about these objects");
  const rows = held.map((item) =>
    h(
      "tr",
      { key: item.uid || objectName(item.object) },
      h(
        "td",
        null,
        objectLink(item.object),
        item.object.cluster !== "local" && h("span.muted", null, ` in ${item.object.cluster}`),
      ),
      h("td.main", null, h("strong", null, item.reason), " ", h("span.muted", null, item.message)),
      h(
        "td.actions",
        null,
        item.decision
          ? badge("busy", item.decision === "approved" ? "Deleting" : "Releasing")
          : heldActions(target, seen, item, obstacle || (!item.uid && "The UID of this object is not known.")),
      ),
    ),
  );
  const aside = h(
    "span.muted",
    null,
    "No longer rendered, but kept until you decide",
    heldOmitted > 0 && ` · ${heldOmitted} more follow`,
  );
  return section("Held deletions", aside, explanation, table(["Object", "Reason", ""], rows));
}

/**
 * @param {Target} target
 * @param {Seen} seen
 * @param {HeldObject} held
 * @param {string | false} obstacle
 */
function heldActions(target, seen, { object, uid, message }, obstacle) {
  const name = objectName(object);
  const preview = (/** @type {string} */ text, /** @type {object} */ decision) => () => ({
    body: h(
      "div.padded",
      null,
      h("p", null, h("strong", null, name), ` in the cluster ${object.cluster} ${text}`),
      h("p.muted", null, message),
      h("p.muted", null, `UID ${uid}`),
    ),
    parameters: { ...target, seen, approve: [], release: [], ...decision },
  });
  const common = { operation: "decide-held" };
  const keep = {
    ...common,
    title: "Keep this object?",
    confirm: "Keep",
    done: `Released ${name}`,
    preview: preview("stays, and the Application stops managing it.", { release: [uid] }),
  };
  const remove = {
    ...common,
    title: "Approve the deletion?",
    confirm: "Delete",
    done: `Approved the deletion of ${name}`,
    destructive: true,
    preview: preview("is deleted with its data. This cannot be undone.", { approve: [uid] }),
  };
  return [actionButton("Keep…", keep, { obstacle }), actionButton("Approve deletion…", remove, { obstacle })];
}

/**
 * @param {Target} target
 * @param {ApplicationStatus} status
 * @param {Workflow} workflow
 */
function workflowSection(target, { seen, summary }, workflow) {
  const { obstacle, explanation } = workflow.canResume ? permissionFor(target, "resume", "resume this workflow") : {};
  const remaining = stepList(workflow.steps.filter((step) => !["succeeded", "skipped"].includes(step.phase)));
  const approve = (/** @type {Step} */ step) =>
    actionButton(
      "Approve…",
      {
        title: `Approve the step ${step.name}?`,
        operation: "resume",
        confirm: "Approve",
        done: `Approved ${step.name}`,
        preview: () => ({
          body: h(
            "div.padded",
            null,
            h(
              "p",
              null,
              "This approves only the step ",
              h("strong", null, step.name),
              ` in the run of ${summary.revision} that started at ${workflow.started}. These steps remain:`,
            ),
            remaining,
          ),
          parameters: { ...target, seen, step: step.name },
        }),
      },
      { primary: true, obstacle },
    );
  const resume = actionButton(
    "Resume…",
    {
      title: `Resume ${target.name}?`,
      operation: "resume",
      confirm: "Resume",
      done: `Resumed ${target.name}`,
      preview: () => ({
        body: h(
          "div.padded",
          null,
          h("p", null, `The workflow of ${summary.revision} continues with these steps:`),
          remaining,
        ),
        parameters: { ...target, seen },
      }),
    },
    { primary: true, obstacle },
  );
  const aside = h(
    "span.tools",
    null,
    h("span.muted", null, workflow.phase, workflow.started && [" · started ", ago(workflow.started)]),
    workflow.canResume && !workflow.steps.some((step) => step.canResume) && resume,
  );
  return section(
    "Workflow",
    aside,
    explanation,
    h("div.padded", null, stepList(workflow.steps, approve), workflow.message && h("p.muted", null, workflow.message)),
  );
}

/**
 * @param {Step[]} steps
 * @param {(step: Step) => Child} [approve] Returns the button of a step that waits for an approval.
 * @returns {Child}
 */
function stepList(steps, approve) {
  return h(
    "ol.steps",
    null,
    steps.map((step) => {
      const tone = STEP_TONES[step.phase] ?? "idle";
      return h(
        "li",
        { key: step.name, "aria-label": step.name },
        h(
          "div.node",
          { class: tone },
          symbol(tone, step.phase),
          h(
            "div",
            null,
            h("span.name", null, step.name),
            " ",
            h("span.muted", null, step.type),
            step.message && h("p.reason", { title: step.message }, step.message),
            step.subSteps.length > 0 && stepList(step.subSteps, approve),
            step.canResume && !step.subSteps.some((it) => it.canResume) && h("div", null, approve?.(step)),
          ),
        ),
      );
    }),
  );
}

/** @param {ApplicationStatus} status */
function driftSection({ drift, corrections, warnings }) {
  const shown = (/** @type {unknown} */ value) => h("code", null, value === null ? "absent" : JSON.stringify(value));
  const current = drift.map(({ object, field, desired, live, manager, time }) =>
    h(
      "tr",
      null,
      h(
        "td.main",
        null,
        objectLink(object),
        h("div", null, field ? [h("code", null, field), " is ", shown(live), ", not ", shown(desired)] : "deleted"),
      ),
      h("td", null, manager),
      h("td.short", null, badge("warn", "Drifted"), h("div.muted", null, ago(time))),
    ),
  );
  const corrected = corrections.map(({ object, fields, managers, time, count }) =>
    h(
      "tr",
      null,
      h(
        "td.main",
        null,
        objectLink(object),
        h("div", null, fields.length ? h("code", null, fields.join(", ")) : "deleted"),
      ),
      h("td", null, managers.join(", ")),
      h(
        "td.short",
        null,
        badge("good", "Corrected"),
        h("div.muted", null, count > 1 && `${counted(count, "time")}, `, ago(time)),
      ),
    ),
  );
  const rows = [...current, ...corrected];
  return section(
    "Drift",
    null,
    rows.length
      ? table(["Change", "Field manager", "State"], rows)
      : h("p.padded.muted", null, "No drift was seen in the objects that could be compared."),
    warnings.length > 0 &&
      fold(
        "warnings",
        badge("warn", counted(warnings.length, "warning")),
        warnings.map((warning) => h("p.padded", null, warning)),
        false,
      ),
  );
}
