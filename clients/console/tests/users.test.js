// The same cluster as an administrator, a tenant's owner and a reader of Applications see it.

import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { after, before, test } from "node:test";
import { Cluster, eventually, Fixture } from "../harness.js";
import {
  application,
  crashing,
  createTenants,
  deploy,
  deployChart,
  OWNER,
  settings,
  twoApprovals,
  webservice,
} from "../objects.js";

const fixture = new Fixture();
let hub, admin, owner, reader;

const inSolar = (name, components, spec) => application(name, components, spec, "solar-web");
const launch = (name, version) => inSolar(name, [settings(name, { version })], twoApprovals(name));
const job = (name, annotations) => ({
  name,
  type: "k8s-objects",
  properties: {
    objects: [
      {
        apiVersion: "batch/v1",
        kind: "Job",
        spec: {
          backoffLimit: 0,
          template: {
            metadata: { annotations },
            spec: { restartPolicy: "Never", containers: [{ name: "main", image: "images.example/migrate:1" }] },
          },
        },
      },
    ],
  },
});
const region = ({ page }, name) => page.getByRole("region", { name, exact: true });
const approval = (user, step) => region(user, "Workflow").getByRole("listitem", { name: step }).getByRole("button");
const confirm = ({ page }) => page.getByRole("dialog").getByRole("button", { name: "Approve" }).click();
const phases = async (name) =>
  (await hub.get(`application ${name} -n solar-web`)).status.workflow.steps[0].subSteps
    .map((step) => step.phase)
    .join();
/** Returns the body of a read, including the fields that the page does not draw. */
const read = ({ page }, operation, parameters) =>
  page.evaluate(
    async ([route, body]) => {
      const headers = { "X-Stanchion-Token": sessionStorage.getItem("stanchion-token") };
      return (await fetch(route, { method: "POST", headers, body })).text();
    },
    [`/api/read/${operation}`, JSON.stringify(parameters)],
  );

before(async () => {
  hub = await fixture.server(
    "hub",
    ..."--manager --workloads simulated --simulated-kubelet strict --workflow-egress-allow 127.0.0.1".split(" "),
  );
  await createTenants(hub);
  await hub.apply(
    inSolar("api", [crashing]),
    inSolar("typo", [webservice("typo", "images.example/typo:")]),
    inSolar("foreign", [webservice("foreign", "elsewhere.example/web:1")]),
    inSolar("migrate", [job("migrate", crashing.properties.annotations)]),
    inSolar("import", [{ name: "import", type: "task", properties: { image: "elsewhere.example/import:1" } }]),
    inSolar("mount", [
      webservice("mount", "images.example/mount:1", 1, {
        volumeMounts: { secret: [{ name: "key", mountPath: "/key", secretName: "none" }] },
      }),
    ]),
    inSolar("backup", [job("backup", { "simulated.stanchion.dev/run-for": "1h" })]),
    launch("gate", "1"),
    application("nightly", [settings("nightly", {})], {}, "solar-jobs"),
    application("turbine", [settings("turbine", {})], {}, "wind-farm"),
  );
  await eventually(() => hub.kubectl(["auth", "can-i", "create", "namespaces", ...OWNER]));
  for (const namespace of ["solar-web", "solar-jobs"])
    await eventually(() => hub.kubectl(["get", "rulestatuses", "-n", namespace, ...OWNER]));
  admin = await fixture.signedIn(hub);
  owner = await fixture.signedIn(hub, ...OWNER);
  reader = await fixture.signedIn(hub, "--as", "rita", "-n", "solar-web");
});
after(() => fixture.close());

test("an owner lands on her own namespaces", async () => {
  for (const name of ["api", "nightly"]) await owner.page.getByRole("link", { name, exact: true }).waitFor();
  assert.doesNotMatch(await owner.page.locator("main").innerText(), /turbine|permission/);
  assert.doesNotMatch(await read(owner, "tenants", {}), /wind/);
  const { page } = await fixture.signedIn(hub, "--as", "walter", "--as-group", "projectcapsule.dev");
  await region({ page }, "Namespace wind-farm").waitFor();
  await page.close();
});

test("the list, the page and the commands name the same failure, and forget it after a fix", async () => {
  for (const [name, cause] of [
    ["typo", "a Pod has an invalid image name"],
    ["foreign", "elsewhere.example"],
    ["import", "its Pods are rejected"],
    ["mount", "a Pod cannot mount a volume"],
    ["migrate", "the Job has failed"],
  ]) {
    for (const { page, show } of [admin, reader]) {
      await show("applications");
      await page
        .getByRole("row", { name: new RegExp(`^${name} .*${cause}.*Unhealthy`) })
        .getByRole("link")
        .click();
      await page.locator(".title").getByText("Unhealthy").waitFor();
      await page.getByRole("alert").getByText(cause).waitFor();
    }
    for (const command of ["list", "list --summary", `status ${name}`])
      assert.match(await hub.stanchion(`app ${command} -n solar-web`), new RegExp(`unhealthy.*${cause}`));
  }
  assert.equal((await hub.get("application typo -n solar-web")).status.status, "runningWorkflow");
  await deploy(hub, inSolar("typo", [webservice("typo", "images.example/typo:1")]));
  await reader.show("applications");
  await reader.page.getByRole("row", { name: /^typo .*Healthy/ }).waitFor();
  await reader.page.getByRole("row", { name: /^backup .*not ready yet.*Progressing/ }).waitFor();
});

test("the tenant screen shows what is waiting, and only what each user may read", async () => {
  await admin.show("tenants");
  await admin.page.getByRole("link", { name: "solar" }).click();
  await owner.show("tenants");
  for (const user of [admin, owner]) {
    await region(user, "Needs attention")
      .getByRole("row", { name: /greedy Waiting PoolExhausted/ })
      .waitFor();
    await region(user, "Namespace solar-web").getByText("pods, whole tenant").waitFor();
    await region(user, "Namespace solar-jobs").getByText("1 rule").click();
    await region(user, "Namespace solar-jobs").getByText("^images.example/").waitFor();
  }
  await region(admin, "Pools").getByText("3 of 4").waitFor();
  await region(admin, "Replications")
    .getByRole("row", { name: /baseline.*Ready/ })
    .waitFor();
  await region(admin, "Needs attention")
    .getByRole("row", { name: /late.*absent/ })
    .waitFor();
  await region(admin, "Needs attention")
    .getByText(/Invalid value: "no spaces"/)
    .waitFor();
  await region(owner, "Pools").getByText("You do not have permission").waitFor();
  await region(owner, "Claims").getByText("ResourcePoolClaims in 1 namespace").waitFor();
  assert.doesNotMatch(await read(owner, "tenant", { name: "solar", offset: 0 }), /baseline|absent|namespaceOptions/);
  for (const [{ page, show }, tenant] of [
    [owner, "wind"],
    [reader, "solar"],
  ]) {
    await show(`tenants/${tenant}`);
    await page.getByText("You do not have permission to see this tenant").waitFor();
  }
});

test("a failing Pod has its Events and its log with escapes, for those who may read them", async () => {
  await owner.show("applications/solar-web/api");
  await region(owner, "Events and log").getByText("\\u{1b}[31mconnection refused").waitFor();
  await region(owner, "Events and log")
    .getByRole("row", { name: /^Scheduled/ })
    .waitFor();
  const { name } = (await hub.get("pods -n solar-web -l app.oam.dev/component=api")).items[0].metadata;
  const pod = { cluster: "local", namespace: "solar-web", name };
  assert.equal(JSON.parse(await read(reader, "pod", pod)).code, 403);
  await hub.kubectl("create role pods -n solar-web --verb get --resource pods");
  await hub.kubectl("create rolebinding pods -n solar-web --role pods --user rita");
  const { events, logs, message } = JSON.parse(await read(reader, "pod", pod));
  assert.equal(message, undefined);
  for (const { items, reason } of [events, logs[0].lines])
    assert.deepEqual([items, /forbidden/.test(reason)], [null, true]);
});

test("an approval covers one step of the run that was seen", async () => {
  await owner.show("applications/solar-web/gate");
  await owner.page.getByText(/You cannot resume .*only administrators/).waitFor();
  await hub.run("kubectl", ["apply", "--validate=false", "-f", "-", ...OWNER], JSON.stringify(launch("launch", "1")));
  await deploy(hub, launch("launch", "1"), "workflowSuspending");
  await owner.show("applications/solar-web/launch");
  await approval(owner, "legal").click();
  await deploy(hub, launch("launch", "2"), "workflowSuspending");
  await confirm(owner);
  await owner.page.getByText("Nothing was written").waitFor();
  assert.equal(await phases("launch"), "suspending,suspending");
  await owner.page.reload();
  await approval(owner, "legal").click();
  await confirm(owner);
  await eventually(async () => (await phases("launch")) === "succeeded,suspending");
  await admin.show("applications/solar-web/launch");
  await approval(admin, "security").click();
  await confirm(admin);
  await eventually(() => hub.get("configmap launch -n solar-web"));
});

test("Helm's revisions need access to its Secrets, and a reader's actions are disabled with the reason", async () => {
  await deployChart(hub, fixture.directory, "solar-web");
  for (const user of [admin, owner, reader]) await user.show("applications/solar-web/wiki/revisions");
  for (const user of [admin, owner])
    for (const name of [/^2 deployed wiki 1.0.0 7.1/, /^1 superseded/])
      await region(user, "Helm release wiki").getByRole("row", { name }).waitFor();
  const preview = JSON.parse(await read(owner, "preview-rollback", { namespace: "solar-web", name: "wiki" }));
  assert.deepEqual([preview.uncertain, preview.changes], [true, []]);
  await region(reader, "Helm release wiki").getByText("You cannot see the revisions").waitFor();
  await reader.page.getByText("You cannot roll back: you need permission to patch applications in").waitFor();
  assert.ok(await reader.page.getByRole("button", { name: "Roll back…" }).isDisabled());
  await reader.show("applications/solar-web/gate");
  await reader.page.getByText("you need permission to patch applications/status").waitFor();
  assert.ok(await approval(reader, "legal").isDisabled());
});

test("the screens fit a window of 390 pixels", async () => {
  await admin.page.setViewportSize({ width: 390, height: 800 });
  for (const [view, text] of [
    ["applications", "turbine"],
    ["applications/solar-web/api", "connection refused"],
    ["applications/solar-web/launch/revisions", "Application spec"],
    ["tenants/solar", "PoolExhausted"],
  ]) {
    await admin.show(view);
    await admin.page.getByText(text).first().waitFor();
    const overflowing = await admin.page
      .locator("html, .card, .scroll")
      .evaluateAll((all) => all.filter((it) => it.scrollWidth > it.clientWidth).map((it) => it.textContent));
    assert.deepEqual(overflowing, [], view);
  }
});

test("text that reverses its direction is escaped", async () => {
  const steps = [{ name: "ask", type: "suspend", properties: { message: "read \u202eylno" } }];
  await hub.apply(inSolar("reversed", [settings("reversed", {})], { workflow: { steps } }));
  await owner.show("applications/solar-web/reversed");
  await region(owner, "Workflow").getByText("read \\u{202e}ylno").first().waitFor();
  assert.doesNotMatch(await owner.page.content(), /\u202e/);
});

test("a cordon disables an owner's actions", async () => {
  await hub.kubectl('patch tenant solar --type merge -p {"spec":{"cordoned":true}}');
  await eventually(async () =>
    /the namespace is cordoned/.test(await read(owner, "permissions", { namespace: "solar-web", name: "launch" })),
  );
  await owner.show("applications/solar-web/launch/revisions");
  await owner.page.getByText(/You cannot roll back: .*cordon/).waitFor();
});

test("a failing credential plugin is reported, and the page recovers after a sign-in", async () => {
  const [kubeconfig, credential] = ["plugin.kubeconfig", "credential"].map((name) => join(fixture.directory, name));
  const config = JSON.parse(await hub.kubectl("config view --raw --flatten -o json"));
  const [{ user }] = config.users;
  const apiVersion = "client.authentication.k8s.io/v1";
  config.users[0].user = { exec: { apiVersion, command: "cat", args: [credential], interactiveMode: "Never" } };
  writeFileSync(kubeconfig, JSON.stringify(config));
  const { page } = await fixture.signedIn(new Cluster(kubeconfig));
  await page.getByRole("alert").getByText("sign in to the cluster again").waitFor();
  const retried = page.waitForResponse("**/api/retry");
  await page.getByRole("button", { name: "Try again now" }).click();
  assert.ok((await retried).ok());
  const status = {
    clientCertificateData: atob(user["client-certificate-data"]),
    clientKeyData: atob(user["client-key-data"]),
  };
  writeFileSync(credential, JSON.stringify({ apiVersion, kind: "ExecCredential", status }));
  await page.getByRole("link", { name: "turbine" }).waitFor();
});
