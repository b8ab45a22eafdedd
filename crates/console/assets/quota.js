// The panel that shows the quotas of a namespace and of its tenant.

import { h } from "./dom.js";
import { follow, loaded } from "./live.js";
import { hrefOf } from "./route.js";
import { badge, section } from "./widgets.js";

/** @param {string} namespace */
export function quotaPanel(namespace) {
  /** @type {import("./live.js").Source<Usage>} */
  const source = follow("usage", { namespace });
  const tenant = source.data?.tenant.name;
  return section(
    "Quota",
    tenant
      ? h("a", { href: hrefOf(["tenants", tenant]) }, `Tenant ${tenant}`)
      : h("span.muted", null, `Namespace ${namespace}`),
    loaded(source, "quotas", quotas),
  );
}

/** @param {Usage} usage */
export function quotas({ quotas, customQuotas }) {
  const parts = Object.entries({ ResourceQuotas: quotas, CustomQuotas: customQuotas });
  const isEmpty = parts.every(([, part]) => part.visible && !part.items?.length);
  return h(
    "div.padded",
    null,
    isEmpty && h("p.muted", null, "No quota applies to this namespace."),
    parts.map(
      ([kind, part]) =>
        part.items?.map(quota) ?? h("p.muted", { title: part.reason ?? "" }, `${kind} are not visible to you.`),
    ),
  );
}

/** @param {Quota} quota */
function quota({ name, shared, resources }) {
  return h(
    "div.quota",
    null,
    h("h3", null, name, shared && h("span.muted", null, " · shared, so the limit here is what other namespaces leave")),
    resources.map((resource) => [
      bar(resource.name, resource.namespace),
      resource.tenant && bar(`${resource.name}, whole tenant`, resource.tenant),
    ]),
  );
}

/**
 * @param {string} label
 * @param {Amount} amount
 */
export function bar(label, { used, hard, usedNumber, hardNumber }) {
  const isFull = usedNumber !== null && usedNumber >= hardNumber;
  const share = isFull ? 1 : (usedNumber ?? 0) / (hardNumber || 1);
  const text = `${used ?? "?"} of ${hard}`;
  return h(
    "div.usage",
    null,
    h("span", null, label),
    h(
      "span.meter",
      { role: "meter", "aria-label": label, "aria-valuenow": Math.round(share * 100), "aria-valuetext": text },
      h("span", { class: isFull && "full", style: { width: `${share * 100}%` } }),
    ),
    h("span.amount", null, isFull && badge("bad", "Full"), " ", text),
  );
}
