// One test for each rule in docs/console.md.

import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { request } from "node:http";
import { join } from "node:path";
import { text } from "node:stream/consumers";
import { after, before, test } from "node:test";
import { eventually, Fixture } from "../harness.js";
import {
  application,
  deploy,
  gatedWorkflow,
  permitRole,
  permitTemplate,
  requestPermit,
  role,
  settings,
} from "../objects.js";

const MARKUP = '<img src=x onerror="alert(1)"><script>alert(1)</script>';
const PASSWORDS = ["first-password", "second-password", "permit-password", "applied-password"];
const WRITES = ["rollback", "resume", "decide-held", "approve-permit", "deny-permit", "expire-permit"];

const fixture = new Fixture();
const trace = join(fixture.directory, "trace");
let hub, admin;

before(async () => {
  hub = await fixture.server("hub", "--manager", "--trace", trace);
  await hub.apply(permitTemplate("incident"), ...permitRole());
  admin = await fixture.signedIn(hub, "--trace", trace);
});
after(() => fixture.close());

/** Sends a request as the page does, except for the given headers. `undefined` omits a header. */
async function send({ origin, page }, route, body, { method = "POST", ...changed } = {}) {
  const token = await page.evaluate(() => sessionStorage.getItem("stanchion-token"));
  const headers = Object.entries({ origin, "x-stanchion-token": token, ...changed }).filter(([, value]) => value);
  const response = await new Promise((resolve, reject) => {
    request(`${origin}${route}`, { method, headers: Object.fromEntries(headers) }, resolve)
      .on("error", reject)
      .end(body && JSON.stringify(body));
  });
  return { code: response.statusCode, headers: response.headers, text: await text(response) };
}

const codeOf = async (...parts) => (await send(...parts)).code;
const gated = (name, value) =>
  application(
    name,
    [settings(`${name}-1`, { value }), settings(`${name}-2`, {})],
    gatedWorkflow([`${name}-1`, `${name}-2`], value),
  );

test("1. the console listens only on loopback, and the API server serves no page", async () => {
  const port = Number(new URL(admin.origin).port);
  const sockets = ["tcp", "tcp6"].flatMap((table) =>
    readFileSync(`/proc/net/${table}`, { encoding: "utf8", flag: "r" }).split("\n"),
  );
  const suffix = `:${port.toString(16).toUpperCase().padStart(4, "0")}`;
  const listening = sockets
    .map((line) => line.trim().split(/\s+/))
    .filter(([, local, , state]) => state === "0A" && local.endsWith(suffix));
  assert.deepEqual(
    listening.map(([, local]) => local),
    [`0100007F${suffix}`],
  );
  assert.notEqual((await fixture.console(hub)).origin, admin.origin);
  assert.ok(JSON.parse(await hub.kubectl("get --raw /version")).gitVersion);
  for (const path of ["/index.html", "/main.js", "/console"])
    await assert.rejects(hub.kubectl(`get --raw ${path}`), /NotFound/);
});

test("2. a link works once, and the token is neither a cookie nor in the URL", async () => {
  const { page, url, origin, lines } = admin;
  assert.doesNotMatch(page.url(), /secret/);
  assert.deepEqual(await page.context().storageState(), { cookies: [], origins: [] });
  const stranger = await fixture.open(url);
  await stranger.getByText("this link was already used").waitFor();
  const token = await page.evaluate(() => sessionStorage.getItem("stanchion-token"));
  for (const wrong of [undefined, "wrong", url.split("=")[1]]) {
    for (const route of ["session", "follow", "read/user", "read/writes", "write/resume"]) {
      assert.equal(
        await codeOf(admin, `/api/${route}`, {}, { "x-stanchion-token": wrong, cookie: `stanchion-token=${token}` }),
        401,
      );
    }
  }
  await stranger.goto(await eventually(() => lines.join("\n").match(/again, open (\S+)/)[1]));
  await stranger.locator(".badge", { hasText: "Live" }).waitFor();
  const tab = await page.context().newPage();
  await tab.goto(`${origin}/#/permits`);
  await tab.getByRole("heading", { name: "Permits" }).waitFor();
  await tab.close();
});

test("3. other hosts and origins are rejected, and no response allows them", async () => {
  const { port } = new URL(admin.origin);
  assert.equal(await codeOf(admin, "/api/session", {}), 200);
  const rejected = [
    await send(admin, "/", undefined, { method: "GET", host: `example.com:${port}` }),
    await send(admin, "/api/session", {}, { host: `example.com:${port}` }),
    await send(admin, "/api/write/resume", {}, { origin: "http://127.0.0.1:1" }),
    await send(admin, "/api/write/resume", {}, { origin: undefined }),
    await send(admin, "/api/sign-in", {}, { origin: "null" }),
    await send(admin, "/api/write/resume", undefined, {
      method: "OPTIONS",
      origin: "http://example.com",
      "access-control-request-method": "POST",
    }),
  ];
  assert.deepEqual(
    rejected.map(({ code }) => code),
    [403, 403, 403, 403, 403, 405],
  );
  assert.doesNotMatch(JSON.stringify(rejected.map(({ headers }) => headers)), /access-control|set-cookie/);
});

test("4. there is no proxy, and neither credentials nor Secrets reach the browser", async () => {
  for (const route of ["/api/v1/secrets", "/apis", "/api/read/secrets", "/../Cargo.toml"]) {
    for (const method of ["GET", "POST"])
      assert.ok([404, 405].includes(await codeOf(admin, route, method === "POST" ? {} : undefined, { method })), route);
  }
  const secret = (name, password) => ({
    apiVersion: "v1",
    kind: "Secret",
    metadata: { name },
    stringData: { password },
  });
  for (const password of PASSWORDS.slice(0, 2))
    await deploy(hub, application("vault", [settings("vault", { password }, "Secret")]));
  await hub.apply(permitTemplate("keys", secret("permit", PASSWORDS[2])), secret("applied", PASSWORDS[3]));
  await requestPermit(hub, { name: "keys", ticket: 1, template: "keys" });
  const holders = await hub.get(
    "applications,applicationrevisions,resourcetrackers,resourcepermits,globalresourcepermittemplates,secrets",
  );
  const vault = { namespace: "default", name: "vault" };
  const reads = [
    ...["application", "history", "preview-rollback"].map((operation) => [operation, vault]),
    ["compare", { ...vault, from: "vault-v1" }],
    ["permit", { namespace: "default", name: "keys" }],
    ["writes", { indexes: [...Array(2000).keys()] }],
    ...holders.items.map(({ apiVersion, kind, metadata: { namespace, name } }) => [
      "ownership",
      { apiVersion, kind, namespace, name },
    ]),
  ];
  await admin.show("timeline?object=secrets/default/applied");
  await admin.page.getByRole("row", { name: /Created/ }).waitFor();
  const key = readFileSync(hub.kubeconfig, "utf8").match(/client-key-data"?: "?([\w+/]{100})/)[1];
  const forbidden = [key, "PRIVATE KEY", ...PASSWORDS, ...PASSWORDS.map((password) => btoa(password).slice(0, 16))];
  for (const [route, parameters] of [
    ["session", {}],
    ...reads.map(([operation, body]) => [`read/${operation}`, body]),
  ]) {
    const response = await send(admin, `/api/${route}`, parameters);
    assert.equal(response.code, 200, `${route}: ${response.text}`);
    assert.deepEqual(
      forbidden.filter((value) => response.text.includes(value)),
      [],
      `${route} ${parameters.kind}`,
    );
    if (/compare|preview|permit/.test(route) || parameters.kind === "Secret")
      assert.match(response.text, /\*\*\*/, route);
  }
});

test("5. a write needs the version that was seen, and --read-only removes all writes", async () => {
  await deploy(hub, gated("gate", "one"), "workflowSuspending");
  const target = { namespace: "default", name: "gate", to: "gate-v1", approve: [], release: [] };
  const read = async () => JSON.parse((await send(admin, "/api/read/application", target)).text).seen;
  const earlier = await read();
  await deploy(hub, gated("gate", "two"), "workflowSuspending");
  const seen = await read();
  for (const write of WRITES) {
    for (const partial of [undefined, { uid: seen.uid }, { ...seen, uid: "" }])
      assert.equal(await codeOf(admin, `/api/write/${write}`, { ...target, seen: partial }), 400, write);
    assert.equal(await codeOf(admin, `/api/write/${write}`, undefined, { method: "GET" }), 405);
  }
  for (const write of ["rollback", "resume", "decide-held"]) {
    for (const stale of [earlier, { ...seen, uid: "other" }])
      assert.equal(await codeOf(admin, `/api/write/${write}`, { ...target, seen: stale }), 409, write);
  }
  const viewer = await fixture.signedIn(hub, "--read-only");
  for (const write of WRITES) assert.equal(await codeOf(viewer, `/api/write/${write}`, { ...target, seen }), 403);
  for (const [view, text] of [
    ["", "approve-gate-2"],
    ["/revisions", "Application spec"],
  ]) {
    await viewer.show(`applications/default/gate${view}`);
    await viewer.page.getByText(text).first().waitFor();
    assert.equal(await viewer.page.getByRole("button").count(), 0);
  }
  assert.equal((await hub.get("application gate")).status.status, "workflowSuspending");
  assert.equal((await hub.get("configmap gate-1")).data.value, "two");
});

test("6. markup in names, reasons and messages is shown as text", async () => {
  const { headers } = await send(admin, "/", undefined, { method: "GET" });
  assert.match(headers["content-security-policy"], /^default-src 'self'; frame-ancestors 'none'/);
  const name = "<img src=x onerror=alert(1)>";
  const named = { name: "named", type: "k8s-objects", properties: { objects: [role(name, [], [])[0]] } };
  await deploy(hub, application("names", [named]));
  await deploy(hub, gated("marked", "plain"), "workflowSuspending");
  await deploy(hub, gated("marked", MARKUP), "workflowSuspending");
  await requestPermit(hub, { name: "marked", ticket: 2, reason: MARKUP });
  await hub.stanchion(["permit", "deny", "marked", "--message", MARKUP, "--as", name, "--as-group", "system:masters"]);
  const views = [
    "applications/default/names",
    "applications/default/marked",
    "applications/default/marked/revisions",
    "applications/default/marked?inspect=v1,ConfigMap,default,marked-1",
    "permits/default/marked",
    "timeline?object=roles",
    `applications/default/${encodeURIComponent(name)}`,
  ];
  for (const view of views) {
    await admin.show("nowhere");
    await admin.page.getByText("There is no such page").waitFor();
    await admin.show(view);
    await admin.page
      .locator(view.includes("inspect") ? "aside" : "main")
      .getByText("<img src=x")
      .filter({ visible: true })
      .first()
      .waitFor();
    assert.equal(await admin.page.locator("#root :is(img, script)").count(), 0, view);
  }
  assert.deepEqual(fixture.problems, []);
});

test("7. an unreadable cluster is not shown as empty, and only the command line can open a trace", async () => {
  const member = await fixture.server("member");
  await hub.stanchion(["cluster", "join", member.kubeconfig, "--name", "paris"]);
  const policies = [{ name: "paris", type: "topology", properties: { clusters: ["paris"] } }];
  await deploy(hub, application("remote", [settings("far-away", {})], { policies }));
  await hub.apply(...role("apps", ["carol"], [{ apiGroups: ["core.oam.dev", ""], resources: ["*"], verbs: ["*"] }]));
  const carol = await fixture.signedIn(hub, "--as", "carol");
  for (const [{ page, show }, hidden] of [
    [admin, 0],
    [carol, 2],
  ]) {
    await show("applications/default/remote");
    await page.locator(".node", { hasText: "far-away ConfigMap" }).waitFor();
    assert.equal(await page.locator(".node", { hasText: "Not visible" }).count(), hidden);
  }
  await carol.show("timeline");
  await carol.page.getByText("No trace is open").waitFor();
  assert.equal(await codeOf(carol, "/api/read/writes", { indexes: [0], directory: trace, trace }), 404);
});
