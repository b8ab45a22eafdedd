// One tenant: what is waiting and why, then its namespaces with their quotas and rules, pools, claims and replications.

import { fold, objectName } from "./diff.js";
import { h } from "./dom.js";
import { follow, loaded } from "./live.js";
import { objectLink } from "./ownership.js";
import { bar, quotas } from "./quota.js";
import { currentRoute, hrefOf, hrefWith } from "./route.js";
import { badge, counted, facts, notice, placeholder, section, table, visible } from "./widgets.js";

/** @import {Child} from "./dom.js" */

/** @type {Record<ProgressState, [import("./widgets.js").Tone, string]>} */
export const STATES = { ready: ["good", "Ready"], waiting: ["warn", "Waiting"], notReady: ["bad", "Not ready"] };

/** @param {string} name */
export function tenantScreen(name) {
  const offset = Math.max(0, parseInt(currentRoute().query.offset ?? "") || 0);
  /** @type {import("./live.js").Source<TenantOverview>} */
  const source = follow("tenant", { name, offset });
  return [
    h(
      "div.title",
      null,
      h("a.muted", { href: hrefOf(["tenants"]) }, "Tenants"),
      h("span.muted", null, "/"),
      h("h1", null, name),
      source.data &&
        h(
          "span.muted",
          null,
          counted(source.data.namespaceCount, source.data.tenant.details ? "namespace" : "visible namespace"),
        ),
    ),
    loaded(source, "this tenant", (tenant) => [pager(tenant, offset), overview(tenant)]),
  ];
}

/**
 * @param {TenantOverview} tenant
 * @param {number} offset
 */
function pager({ namespaceCount, pageSize }, offset) {
  const end = Math.min(offset + pageSize, namespaceCount);
  return (
    (offset > 0 || end < namespaceCount) &&
    notice(
      "idle",
      `This page covers the namespaces ${offset + 1} to ${end}, with their claims and replications. `,
      offset > 0 && h("a", { href: hrefWith({ offset: Math.max(0, offset - pageSize) }) }, "Previous"),
      " ",
      end < namespaceCount && h("a", { href: hrefWith({ offset: end }) }, "Next"),
    )
  );
}

/** @param {TenantOverview} data */
function overview({ tenant, namespaces, namespaceCount, pools, replications: global }) {
  const claims = namespaces.map((namespace) => namespace.claims);
  const replications = namespaces.map((namespace) => namespace.replications);
  const all = [
    ...(tenant.details ? [tenant.details] : []),
    ...itemsOf(claims),
    ...itemsOf([pools]),
    ...itemsOf([global, ...replications]),
  ];
  const waiting = all.filter(({ progress }) => progress.state !== "ready");
  return [
    namespaces.some(({ state }) => state === "Cordoned") &&
      notice("warn", "Members cannot change anything in a cordoned namespace."),
    waiting.length > 0 &&
      section(
        "Needs attention",
        null,
        table(
          ["Object", "State", "Reason"],
          waiting.map((item) => row(item, objectName(item.object))),
        ),
      ),
    namespaceCount === 0 &&
      placeholder("No namespaces yet", [
        "An owner creates one with ",
        h("code", null, "kubectl create namespace NAME"),
        ".",
      ]),
    h("div.columns", { key: "namespaces" }, namespaces.map(namespaceCard)),
    section(
      "Claims",
      null,
      records(claims, "claims", ["Claim", "Pool", "Amount"], (claim) =>
        row(claim, `${claim.object.namespace}/${claim.object.name}`, claim.pool, claim.amounts.join(", ")),
      ),
      hidden(claims, "ResourcePoolClaims"),
    ),
    section(
      "Replications",
      null,
      records([global, ...replications], "replications", ["Replication", "Objects"], (item) =>
        row(item, objectName(item.object), item.size),
      ),
      hidden(replications, "TenantResources"),
      hidden([global], "GlobalTenantResources"),
    ),
    h(
      "div.columns",
      { key: "panels" },
      section(
        "Pools",
        null,
        hidden([pools], "ResourcePools") || visible(pools, "pools", (items) => h("div.padded", null, items.map(pool))),
      ),
      section(
        "Owners and settings",
        null,
        tenant.details
          ? details(tenant.details)
          : h("p.padded.muted", { title: tenant.reason }, "You do not have permission to read the Tenant itself."),
      ),
    ),
  ];
}

/**
 * @template T
 * @param {Part<T>[]} parts
 */
const itemsOf = (parts) => parts.flatMap((part) => part.items ?? []);

/**
 * @template T
 * @param {Part<T>[]} parts
 * @param {string} subject
 * @param {string[]} headings
 * @param {(item: T) => Child} show
 */
const records = (parts, subject, headings, show) =>
  itemsOf(parts).length
    ? table([...headings, "State", "Details"], itemsOf(parts).map(show))
    : parts.every((part) => part.visible) && h("p.padded.muted", null, `No ${subject}.`);

/**
 * @param {Part<unknown>[]} parts
 * @param {string} kind
 */
function hidden(parts, kind) {
  const reasons = parts.filter((part) => !part.visible).map((part) => part.reason);
  const place = reasons.length < parts.length ? ` in ${counted(reasons.length, "namespace")}` : "";
  return (
    reasons.length > 0 &&
    h("p.padded.muted", { title: reasons.join("\n") }, `You do not have permission to list ${kind}${place}.`)
  );
}

/**
 * @param {{object: ObjectKey, progress: Progress}} item
 * @param {string} name
 * @param {Child[]} cells
 */
const row = ({ object, progress }, name, ...cells) =>
  h(
    "tr",
    { key: objectName(object) },
    h("td.subject", null, objectLink(object, name)),
    cells.map((cell) => h("td", null, cell)),
    h("td", null, badge(...STATES[progress.state])),
    h("td.main", null, progress.message),
  );

/** @param {TenantNamespace} namespace */
const namespaceCard = ({ object: { name }, state, usage, rules }) =>
  section(
    `Namespace ${name}`,
    h(
      "span.badges",
      null,
      state !== "Active" && badge("warn", state),
      h("a", { href: hrefOf(["applications"], { namespace: name }) }, "Applications"),
    ),
    quotas(usage),
    visible(rules, "rules", (all) =>
      fold(
        "rules",
        h("strong", null, counted(all.length, "rule")),
        all.map((rule) => h("pre", null, rule)),
        false,
      ),
    ),
  );

/** @param {Pool} pool */
const pool = ({ object, resources }) =>
  h(
    "div.quota",
    null,
    h("h3", null, objectLink(object, object.name), h("span.muted", null, " · granted to claims")),
    resources.map(({ name, amount }) => bar(name, amount)),
  );

/** @param {TenantDetails} tenant */
const details = ({ object, owners, settings }) => [
  facts({ Tenant: objectLink(object, object.name), Owners: owners.join(", ") || "none" }),
  settings && h("pre", null, settings),
];
