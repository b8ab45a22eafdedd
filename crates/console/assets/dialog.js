// Every write passes this dialog: it shows a preview, and sends the version that the preview was made from.

import { call, failureOf } from "./api.js";
import { h, redraw, valueOf } from "./dom.js";
import { disconnection, follow } from "./live.js";
import { notice } from "./widgets.js";

/** @import {Child} from "./dom.js" */
/**
 * @typedef {{body: Child, parameters: {namespace: string, name: string, seen: Seen} & Record<string, unknown>}}
 *   Preview
 */
/**
 * @typedef {object} Action
 * @property {string} title
 * @property {string} operation
 * @property {string} confirm The text of the button.
 * @property {string} done The message after a success.
 * @property {string} [message] The label of a text that is recorded with the write.
 * @property {boolean} [destructive]
 * @property {boolean} [wide]
 * @property {() => Preview | Promise<Preview>} preview Is called once, so later changes never reach the dialog.
 */
/**
 * @typedef {{action: Action, message: string, preview?: Preview, failure?: Failure, isSending?: boolean}} Confirmation
 */

const TOAST_TIME = 5000;

/** @type {Confirmation | undefined} */
let current;
let toast = "";
let canWrite = false;

/** @param {boolean} enabled */
export function enableWrites(enabled) {
  canWrite = enabled;
}

/**
 * A button that opens the dialog. It is absent in a read-only console.
 * @param {string} label
 * @param {Action} action
 * @param {{primary?: boolean, obstacle?: string | false | null}} [options] An obstacle disables the button.
 */
export const actionButton = (label, action, { primary, obstacle } = {}) =>
  canWrite &&
  h(
    "button",
    {
      key: label,
      type: "button",
      class: primary && "primary",
      disabled: Boolean(obstacle || disconnection()),
      title: obstacle || undefined,
      onclick: () => open(action),
    },
    label,
  );

/**
 * Returns why the user cannot take an action on an Application, and a notice that says so.
 * @param {Target} target
 * @param {keyof ApplicationPermissions} permission
 * @param {string} action
 * @returns {{obstacle?: string | false | null, explanation?: Child}}
 */
export function permissionFor(target, permission, action) {
  if (!canWrite) return {};
  /** @type {import("./live.js").Source<ApplicationPermissions>} */
  const { data, error } = follow("permissions", target);
  // If the check fails, the cluster still decides about the write itself.
  if (!data) return { obstacle: !error && "Checking your permissions…" };
  const { reason } = data[permission];
  return { obstacle: reason, explanation: reason && notice("idle", `You cannot ${action}: ${reason}`) };
}

/** @param {Action} action */
async function open(action) {
  /** @type {Confirmation} */
  const confirmation = { action, message: "" };
  current = confirmation;
  redraw();
  try {
    confirmation.preview = await action.preview();
  } catch (error) {
    confirmation.failure = failureOf(error);
  }
  redraw();
}

/** @param {Confirmation} confirmation */
async function send(confirmation) {
  const { action, preview, message } = confirmation;
  // The button that has the focus is about to be disabled.
  /** @type {HTMLElement | null} */ (document.querySelector("dialog .body"))?.focus();
  Object.assign(confirmation, { isSending: true, failure: undefined });
  redraw();
  try {
    await call(`write/${action.operation}`, { ...preview?.parameters, message });
    if (current === confirmation) close();
    showToast(action.done);
  } catch (error) {
    confirmation.failure = failureOf(error);
    if (current !== confirmation) showToast(`${action.confirm} failed: ${confirmation.failure.message}`);
  }
  confirmation.isSending = false;
  redraw();
}

/** @param {string} text */
function showToast(text) {
  toast = text;
  setTimeout(() => {
    if (toast === text) toast = "";
    redraw();
  }, TOAST_TIME);
}

const close = () => document.querySelector("dialog")?.close();

addEventListener("hashchange", close);

/** @returns {Child} */
export const overlays = () => [current && dialog(current), h("div.toast", { key: "toast", role: "status" }, toast)];

/** @param {Confirmation} confirmation */
function dialog(confirmation) {
  const { action, preview, failure, isSending } = confirmation;
  const isStale = failure?.code === 409;
  const props = {
    class: action.wide && "wide",
    "aria-labelledby": "dialog-title",
    ref: (/** @type {HTMLElement} */ element) => {
      if (!(element instanceof HTMLDialogElement) || element.dataset.shown) return;
      element.dataset.shown = "true";
      element.showModal();
    },
    onclose: () => {
      current = undefined;
      redraw();
    },
  };
  const oninput = (/** @type {Event} */ event) => (confirmation.message = valueOf(event));
  return h(
    "dialog",
    props,
    h("header", null, h("h2", { id: "dialog-title" }, action.title)),
    h(
      "div.body",
      { tabindex: 0 },
      preview?.body ?? (!failure && h("div.placeholder.loading", { role: "status" }, "Preparing the preview…")),
    ),
    failure &&
      notice(
        "bad",
        isStale &&
          h(
            "strong",
            null,
            "Nothing was written, because this changed after you saw it. Close this dialog and review it again. ",
          ),
        failure.message,
      ),
    h(
      "footer",
      null,
      action.message &&
        h("input", {
          type: "text",
          "aria-label": action.message,
          placeholder: `${action.message} (optional)`,
          maxlength: 500,
          oninput,
        }),
      h("button", { key: "cancel", type: "button", onclick: close }, "Cancel"),
      h(
        "button",
        {
          key: "confirm",
          type: "button",
          class: action.destructive ? "danger" : "primary",
          disabled: !preview || isSending || isStale,
          onclick: () => send(confirmation),
        },
        action.confirm,
      ),
    ),
  );
}
