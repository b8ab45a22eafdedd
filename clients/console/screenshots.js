// Takes screenshots of the console of $STANCHION.
//
// Usage: node screenshots.js        updates docs/console.png
//        node screenshots.js DIR    saves every screen there, in both colour schemes and at two widths

import { mkdirSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { eventually, Fixture } from "./harness.js";
import {
  application,
  crashing,
  createTenants,
  databaseDefinition,
  deploy,
  deployChart,
  gatedWorkflow,
  OWNER,
  permitRole,
  permitTemplate,
  requestPermit,
  settings,
  twoApprovals,
  webservice,
} from "./objects.js";

/** @import {Cluster} from "./harness.js" */
/** @import {Page} from "playwright-core" */

/**
 * By name: the view, a text that shows that it has loaded, and a button to press.
 * @type {Record<string, string[]>}
 */
const SCREENS = {
  applications: ["applications", "ledger"],
  application: ["applications/store/shop", "InvalidImageName"],
  held: ["applications/store/ledger", "NotRemovedByEdit"],
  clusters: ["applications/default/edge", "paris"],
  resume: ["applications/store/search", "approve-query", "Approve…"],
  approvals: ["applications/solar-web/launch", "security"],
  crash: ["applications/solar-web/api", "connection refused"],
  helm: ["applications/solar-web/wiki/revisions", "superseded"],
  tenants: ["tenants", "wind-farm"],
  tenant: ["tenants/solar", "PoolExhausted"],
  ownership: ["applications/store/shop?inspect=apps/v1,Deployment,store,web", "apiVersion: apps/v1"],
  revisions: ["applications/store/shop/revisions", "Application spec"],
  rollback: ["applications/store/shop/revisions", "Application spec", "Roll back…"],
  permits: ["permits/store/checkout-outage", "roleRef"],
  approval: ["permits/store/checkout-outage", "roleRef", "Approve…"],
  timeline: ["timeline", "contested-field"],
  fight: ["timeline?object=configmaps/default/pool", "contested-field", "Last"],
  empty: ["applications?namespace=empty", "No Applications"],
  missing: ["applications/store/gone", "Not found"],
};

/**
 * @param {Cluster} hub
 * @param {Cluster} member
 */
async function createApplications(hub, member) {
  const inStore = (/** @type {string} */ name, /** @type {object[]} */ components, spec = {}) =>
    application(name, components, spec, "store");
  await hub.kubectl("create quota store -n store --hard=pods=12,services=4,persistentvolumeclaims=2");
  const ports = { ports: [{ port: 8080, expose: true }] };
  const web = webservice("web", "images.example/web:1.8", 3, ports);
  await deploy(hub, inStore("shop", [web, webservice("checkout", "images.example/checkout:2.3", 2)]));
  await hub.kubectl("scale deployment web -n store --replicas 1");
  await eventually(async () => (await hub.get("deployment web -n store")).spec.replicas === 3);
  await hub.apply(
    inStore("shop", [
      web,
      webservice("checkout", "images.example/checkout:", 2),
      settings("offers", { banner: "Sale" }),
    ]),
  );
  const search = [webservice("index", "images.example/index:4"), webservice("query", "images.example/query:4")];
  await deploy(hub, inStore("search", search, gatedWorkflow(["index", "query"])), "workflowSuspending");
  for (const suffix of ["data", "disk"]) {
    await hub.apply(databaseDefinition(suffix, "store"));
    await deploy(hub, inStore("ledger", [{ name: "orders", type: "database" }, settings("volume", { suffix })]));
  }
  await hub.stanchion(["cluster", "join", member.kubeconfig, "--name", "paris"]);
  const policies = [{ name: "everywhere", type: "topology", properties: { clusters: ["local", "paris"] } }];
  await deploy(hub, application("edge", [webservice("proxy", "images.example/proxy:1", 2, ports)], { policies }));
  await hub.apply(
    ...["billing", "catalog", "mail", "reports"].map((name) => application(name, [settings(name, { name })])),
  );
}

/** @param {Cluster} hub */
async function createPermits(hub) {
  await hub.apply(permitTemplate("incident"), ...permitRole("store"));
  await requestPermit(hub, { name: "slow-search", ticket: 4690, reason: "Queries time out", namespace: "store" });
  await hub.stanchion("permit approve slow-search -n store --as alice");
  await requestPermit(hub, {
    name: "checkout-outage",
    ticket: 4711,
    reason: "The checkout does not start",
    namespace: "store",
  });
}

/** @param {Cluster} hub */
async function createFight(hub) {
  await hub.kubectl("create configmap pool");
  for (let round = 0; round < 14; round += 1) {
    const [user, size] = round % 2 ? ["operator", 8] : ["autoscaler", 16];
    await hub.kubectl(
      `patch configmap pool -p {"data":{"size":"${size}"}} --field-manager ${user} --as ${user} --as-group system:masters`,
    );
  }
}

/**
 * @param {Page} page
 * @param {string} origin
 * @param {string[]} screen
 */
async function show(page, origin, [view, text, button]) {
  await page.keyboard.press("Escape");
  await page.goto(`${origin}/#/${view}`);
  await page.getByText(text).first().waitFor();
  if (button) await page.getByRole("button", { name: button }).first().click();
  await page.waitForTimeout(300);
  await eventually(async () => (await page.locator(".loading").count()) === 0);
}

/**
 * @param {Page} page
 * @param {string} path
 */
async function saveVariants(page, path) {
  for (const colorScheme of /** @type {const} */ (["light", "dark"])) {
    for (const width of [1280, 390]) {
      await page.emulateMedia({ colorScheme });
      await page.setViewportSize({ width, height: 800 });
      await page.screenshot({
        path: `${path}-${colorScheme}-${width}.png`,
        fullPage: !(await page.locator("dialog, .drawer").count()),
      });
    }
  }
}

const fixture = new Fixture();
try {
  const trace = join(fixture.directory, "trace");
  const hub = await fixture.server(
    "hub",
    "--manager",
    "--workloads",
    "simulated",
    "--simulated-kubelet",
    "strict",
    "--workflow-egress-allow",
    "127.0.0.1",
    "--trace",
    trace,
  );
  await hub.kubectl("create namespace store");
  await createApplications(hub, await fixture.server("member", "--workloads", "simulated"));
  await createTenants(hub);
  await hub.apply(
    application("api", [crashing], {}, "solar-web"),
    application("launch", [settings("launch", {})], twoApprovals("launch"), "solar-web"),
  );
  await deployChart(hub, fixture.directory, "solar-web");
  await createPermits(hub);
  await createFight(hub);
  const { page, origin } = await fixture.signedIn(
    hub,
    "--trace",
    trace,
    "--as",
    "alice",
    "--as-group",
    "system:masters",
  );
  const directory = process.argv[2];
  if (directory) {
    mkdirSync(directory, { recursive: true });
    for (const [name, screen] of Object.entries(SCREENS)) {
      await show(page, origin, screen);
      await saveVariants(page, join(directory, name));
    }
    for (const [user, flags] of Object.entries({ owner: OWNER, reader: ["--as", "rita", "-n", "solar-web"] })) {
      const other = await fixture.signedIn(hub, ...flags);
      for (const view of ["applications", "tenants", "applications/solar-web/launch", "applications/solar-web/api"]) {
        await show(other.page, other.origin, [view, "Live"]);
        await saveVariants(other.page, join(directory, `${user}-${view.split("/").at(-1)}`));
      }
    }
    const stranger = await fixture.signedIn(hub, "--as", "carol");
    await show(stranger.page, stranger.origin, ["applications?namespace=store", "You do not have permission"]);
    await saveVariants(stranger.page, join(directory, "forbidden"));
    await show(page, origin, SCREENS.application);
    await hub.stop();
    await page.getByText("Disconnected.").waitFor();
    await saveVariants(page, join(directory, "disconnected"));
  } else {
    await show(page, origin, SCREENS.application);
    await page.screenshot({ path: fileURLToPath(new URL("../../docs/console.png", import.meta.url)), fullPage: true });
  }
} finally {
  await fixture.close();
}
