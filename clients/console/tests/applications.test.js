import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import { eventually, Fixture } from "../harness.js";
import { application, databaseDefinition, deploy, gatedWorkflow, role, settings, webservice } from "../objects.js";

const fixture = new Fixture();
let hub, page, show;

before(async () => {
  hub = await fixture.server("hub", "--manager", "--workloads", "simulated", "--simulated-kubelet", "strict");
  ({ page, show } = await fixture.signedIn(hub));
});
after(() => fixture.close());

const button = (name, within = page) => within.getByRole("button", { name, exact: true });
const region = (name) => page.getByRole("region", { name, exact: true });
const exists = async (object) => (await hub.kubectl(`get ${object} --ignore-not-found -o name`)) !== "";

test("the list starts empty, follows changes and filters", async () => {
  await page.getByText("No Applications").waitFor();
  await hub.apply(...["first", "second"].map((name) => application(name, [settings(name, { a: "1" })])));
  await page.getByRole("row", { name: /^first .*Healthy/ }).waitFor();
  await page.keyboard.press("/");
  await page.keyboard.type("seco");
  await page.getByRole("link", { name: "first" }).waitFor({ state: "detached" });
  assert.match(page.url(), /filter=seco$/);
  await hub.kubectl("delete application second");
  await page.getByText("No Application matches").waitFor();
});

test("the screen changes together with the URL", async () => {
  const screenAfter = (view) =>
    page.evaluate((fragment) => {
      location.hash = fragment;
      return document.querySelector("nav [aria-current]").textContent;
    }, `#/${view}`);
  assert.equal(await screenAfter("permits"), "Permits");
  assert.equal(await screenAfter("applications"), "Applications");
});

test("the tree names the reason of a Pod, and the panels show ownership, drift and quota", async () => {
  await hub.kubectl("create quota small --hard=pods=7");
  await hub.apply(
    application("broken", [webservice("good", "images.example/good:1"), webservice("bad", "images.example/bad:")]),
  );
  await show("applications/default/broken");
  await region("Resources").getByText("InvalidImageName").first().waitFor();
  await region("Quota").getByText("2 of 7").waitFor();
  await hub.kubectl("scale deployment good --replicas 0");
  await region("Drift").getByText("spec.replicas").first().waitFor();
  await region("Resources").getByRole("link", { name: "good", exact: true }).click();
  const panel = page.getByRole("complementary", { name: "Field ownership" });
  await panel.locator("tr.owned", { hasText: "images.example/good:1" }).waitFor();
  await page.keyboard.press("Escape");
  await panel.waitFor({ state: "detached" });
});

test("a rollback is previewed, performed and recorded", async () => {
  await deploy(hub, application("shop", [settings("banner", { text: "old" })]));
  await deploy(hub, application("shop", [settings("banner", { text: "new" }), settings("extra", { a: "1" })]));
  await show("applications/default/shop/revisions");
  await region("Comparison")
    .getByRole("row", { name: /text: old.*text: new/ })
    .first()
    .waitFor();
  await button("Roll back…").click();
  const dialog = page.getByRole("dialog");
  await dialog.getByText("Delete: 1").waitFor();
  await dialog.getByText("ConfigMap default/extra").waitFor();
  assert.equal((await hub.get("configmap banner")).data.text, "new");
  await dialog.getByLabel("Reason").fill("wrong banner");
  await button("Roll back", dialog).click();
  await eventually(
    async () => (await hub.get("configmap banner")).data.text === "old" && !(await exists("configmap extra")),
  );
  await region("Rollbacks")
    .getByRole("row", { name: /kubernetes-admin wrong banner/ })
    .waitFor();
});

test("a workflow is resumed by keyboard alone", async () => {
  await deploy(
    hub,
    application("gated", [settings("one", {}), settings("two", {})], gatedWorkflow(["one", "two"])),
    "workflowSuspending",
  );
  await show("applications?filter=gated");
  await page.getByRole("row", { name: /^gated .*Suspended/ }).waitFor();
  await page.keyboard.press("j");
  await page.keyboard.press("Enter");
  for (const name of ["Approve…", "Approve"]) {
    await button(name).waitFor();
    assert.equal(await exists("configmap two"), false);
    await eventually(async () => {
      await page.keyboard.press("Tab");
      return page.evaluate((text) => document.activeElement.textContent === text, name);
    });
    await page.keyboard.press("Enter");
  }
  await eventually(() => exists("configmap two"));
});

test("a row keeps the focus when it moves, and navigation cancels a dialog", async () => {
  await deploy(hub, application("zebra", [settings("head", {})]));
  await show("applications?namespace=default");
  const link = page.getByRole("link", { name: "zebra" });
  await link.focus();
  await hub.apply(application("zebra", [settings("head", {}), settings("tail", {})], gatedWorkflow(["head", "tail"])));
  await page.getByRole("row", { name: /^zebra .*Suspended/ }).waitFor();
  await page.keyboard.press("Enter");
  await button("Approve…").click();
  await page.getByRole("dialog").waitFor();
  assert.equal(await page.locator("header nav a").first().getAttribute("href"), "#/applications?namespace=default");
  await page.goBack();
  await page.getByRole("dialog").waitFor({ state: "detached" });
});

test("a held deletion is approved or released", async () => {
  const components = ["orders", "users"].map((name) => ({ name, type: "database" }));
  for (const [index, suffix] of ["data", "disk"].entries()) {
    await hub.apply(databaseDefinition(suffix));
    // Until the manager has seen the change, it renders the previous definition.
    await eventually(
      async () => (await hub.get("componentdefinition database")).status.latestRevision.revision === index + 1,
    );
    await deploy(hub, application("ledger", [...components, settings("volume", { suffix })]));
  }
  await show("applications/default/ledger");
  for (const [claim, action, confirm] of [
    ["orders-data", "Approve deletion…", "Delete"],
    ["users-data", "Keep…", "Keep"],
  ]) {
    const row = region("Held deletions").getByRole("row", { name: claim });
    await button(action, row).click();
    await button(confirm, page.getByRole("dialog")).click();
    await row.waitFor({ state: "detached" });
  }
  await eventually(async () => !(await exists("pvc orders-data")));
  assert.equal((await hub.get("pvc users-data")).metadata.deletionTimestamp, undefined);
});

test("a user who can only list one namespace starts there, and sees why others are closed", async () => {
  await deploy(hub, application("mine", [settings("mine", {})]));
  await hub.apply(
    ...role("apps", ["carol"], [{ apiGroups: ["core.oam.dev", ""], resources: ["*"], verbs: ["get", "list"] }]),
  );
  const carol = await fixture.signedIn(hub, "--as", "carol");
  await carol.page.getByRole("link", { name: "mine" }).waitFor();
  await hub.apply(application("unwatched", [settings("unwatched", {})]));
  await carol.page.getByRole("link", { name: "unwatched" }).waitFor();
  await carol.page.getByRole("link", { name: "mine" }).click();
  await carol.page.getByRole("region", { name: "Resources" }).getByText("ConfigMap").waitFor();
  await carol.show("applications?namespace=kube-system");
  await carol.page.getByText("You do not have permission to see Applications in kube-system").waitFor();
});

test("the page keeps its data while the cluster is down, and recovers", async () => {
  await deploy(hub, application("steady", [settings("steady", {})]));
  const other = await fixture.signedIn(hub);
  await other.page.getByRole("link", { name: "steady" }).waitFor();
  const address = new URL((await hub.kubectl("config view -o jsonpath={.clusters[0].cluster.server}")).trim()).host;
  await hub.stop();
  await other.page.getByText("Disconnected.").waitFor();
  assert.equal(await other.page.getByRole("link", { name: "steady" }).count(), 1);
  hub = await fixture.server("hub", "--manager", "--listen", address);
  await hub.apply(application("later", [settings("later", {})]));
  await other.page.getByRole("link", { name: "later" }).waitFor();
  await other.page.locator(".badge", { hasText: "Live" }).waitFor();
  await other.stop();
  await other.page.getByText("The console's process does not respond").waitFor();
});
