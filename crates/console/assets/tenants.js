// The list of the tenants that the user can see.

import { h } from "./dom.js";
import { matchesFilter, paged } from "./lists.js";
import { follow, loaded } from "./live.js";
import { currentRoute, hrefOf } from "./route.js";
import { STATES, tenantScreen } from "./tenant.js";
import { badge, placeholder, searchField, table } from "./widgets.js";

const NAMED = 6;

export function tenantsScreen() {
  /** @type {import("./live.js").Source<TenantDirectory>} */
  const source = follow("tenants");
  if (source.data?.tenants.length === 1 && !source.data.listed) return tenantScreen(source.data.tenants[0].name);
  return [
    h(
      "div.title",
      null,
      h("h1", null, "Tenants"),
      source.data?.listed === false && h("span.muted", null, "You cannot list tenants, so only your own appear."),
      h("div.tools", null, searchField("filter", "Filter")),
    ),
    h("div.card", null, loaded(source, "tenants", tenants)),
  ];
}

/** @param {TenantDirectory} directory */
function tenants({ listed, tenants: all }) {
  if (!all.length && listed) return placeholder("No tenants");
  if (!all.length)
    return placeholder("No tenant is visible to you", [
      "You see the tenants that you own, and that of a Namespace which you may get and select with ",
      h("code", null, "-n NAMESPACE"),
      ".",
    ]);
  const { filter } = currentRoute().query;
  const { shown, more } = paged(all.filter(({ name, namespaces }) => matchesFilter([name, ...namespaces], filter)));
  if (!shown.length) return placeholder("No tenant matches the filter");
  return [table(["Name", "Namespaces", "State"], shown.map(tenantRow)), more];
}

/** @param {TenantEntry} tenant */
const tenantRow = ({ name, owned, namespaces, progress }) =>
  h(
    "tr.linked",
    { key: name },
    h(
      "td.main",
      null,
      h("a.row", { href: hrefOf(["tenants", name]) }, name),
      owned && h("span.muted", null, " · yours"),
    ),
    h(
      "td",
      null,
      namespaces.slice(0, NAMED).join(", ") || "none",
      namespaces.length > NAMED && ` and ${namespaces.length - NAMED} more`,
    ),
    h("td", null, progress && [badge(...STATES[progress.state]), " ", progress.message]),
  );
