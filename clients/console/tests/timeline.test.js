import assert from "node:assert/strict";
import { statSync } from "node:fs";
import { join } from "node:path";
import { after, before, test } from "node:test";
import { pathToFileURL } from "node:url";
import { Cluster, eventually, Fixture } from "../harness.js";
import { writeTrace } from "../objects.js";

const MARKUP = "</script><!--<img src=x onerror=alert(1)>";

const fixture = new Fixture();
const trace = join(fixture.directory, "trace");
let hub;

before(async () => {
  hub = await fixture.server("hub", "--trace", trace);
  await hub.kubectl("create configmap pool");
  const { uid } = (await hub.get("configmap pool")).metadata;
  const ownerReferences = [{ apiVersion: "v1", kind: "ConfigMap", name: "pool", uid }];
  await hub.apply({
    apiVersion: "v1",
    kind: "ConfigMap",
    metadata: { name: "child", ownerReferences },
    data: { text: MARKUP },
  });
  for (let round = 0; round < 13; round += 1) {
    const [user, size] = round % 2 ? ["operator", 8] : ["autoscaler", 16];
    await hub.kubectl(
      `patch configmap pool -p {"data":{"size":"${size}"}} --field-manager ${user} --as ${user} --as-group system:masters`,
    );
  }
  await assert.rejects(hub.kubectl("create configmap pool"));
  await hub.kubectl("create secret generic key --from-literal=password=hunter2");
});
after(() => fixture.close());

const region = (page, name) => page.getByRole("region", { name, exact: true });
const rowCount = (page, count) =>
  eventually(async () => (await region(page, "Writes").locator("tbody tr").count()) === count);

async function explore(page) {
  await region(page, "Findings").getByRole("link", { name: "configmaps/default/pool" }).click();
  await rowCount(page, 15);
  assert.equal(await region(page, "Clients").getByRole("link").count(), 3);
  const canvas = page.locator("canvas");
  const { x, y, width } = await canvas.boundingBox();
  await canvas.click({ position: { x: width / 2, y: 60 } });
  await region(page, "Write").getByText("kubectl (operator)").waitFor();
  await region(page, "Write").getByRole("row", { name: '+ "8"' }).waitFor();
  await page.mouse.move(x + 1, y + 5);
  await page.mouse.down();
  await page.mouse.move(x + 12, y + 5);
  await page.mouse.up();
  await rowCount(page, 1);
  await page.getByRole("link", { name: "Zoom out" }).click();
  await page.getByLabel("Outcome").selectOption("rejected");
  await region(page, "Writes").getByText("already exists").waitFor();
  await page.getByRole("link", { name: "Clear" }).click();
  await page.getByLabel("Owner").fill("configmaps/default/pool");
  await rowCount(page, 16);
  await region(page, "Writes").getByRole("row", { name: /child/ }).getByRole("link").click();
  await region(page, "Write").getByText(MARKUP).first().waitFor();
  assert.equal(await page.locator("img").count(), 0);
}

test("the timeline leads from a finding to its writes, and follows the trace", async () => {
  const { page, show } = await fixture.signedIn(hub, "--trace", trace);
  await explore(page);
  await show("timeline?object=late");
  await page.getByText("No write matches").waitFor();
  await hub.kubectl("create configmap late");
  await rowCount(page, 1);
});

test("a saved timeline works as one private file, without requests or Secrets", async () => {
  const file = join(fixture.directory, "timeline.html");
  await hub.stanchion(["trace", "html", trace, "-o", file]);
  assert.equal(statSync(file).mode & 0o777, 0o600);
  const page = await fixture.open("about:blank");
  const requests = [];
  page.on("request", (request) => requests.push(request.url()));
  await page.goto(pathToFileURL(file).href);
  await explore(page);
  assert.deepEqual(requests, [pathToFileURL(file).href]);
  assert.doesNotMatch(await page.content(), new RegExp(`hunter2|${btoa("hunter2").slice(0, 8)}`));
});

test("discarded input is listed, and shows in its write", async () => {
  await hub.kubectl("create configmap typo");
  await hub.kubectl('patch configmap typo -p {"dta":{"size":"8"}}');
  const file = join(fixture.directory, "discards.html");
  await hub.stanchion(["trace", "html", trace, "-o", file]);
  const live = await fixture.signedIn(hub, "--trace", trace);
  for (const page of [live.page, await fixture.open(pathToFileURL(file).href)]) {
    await region(page, "Unresolved").getByRole("link", { name: "configmaps/default/typo" }).click();
    await rowCount(page, 2);
    await region(page, "Writes")
      .getByRole("row", { name: /discarded dta/ })
      .getByRole("link")
      .click();
    await region(page, "Write").getByText("the schema lacks them: dta").waitFor();
  }
});

test("a large trace needs no cluster, and every write can be reached", async () => {
  const [large, file] = ["large", "large.html"].map((name) => join(fixture.directory, name));
  writeTrace(large, 5_000);
  await hub.stanchion(["trace", "html", large, "-o", file]);
  const live = await fixture.signedIn(new Cluster(join(fixture.directory, "absent")), "--trace", large);
  for (const page of [live.page, await fixture.open(pathToFileURL(file).href)]) {
    await page.getByRole("button", { name: "Last" }).click();
    await region(page, "Write").getByText("data.key-4999").waitFor();
  }
});

test("a cluster without the manager says so", async () => {
  const { page } = await fixture.signedIn(hub);
  await page.getByText("the cluster has no applications").waitFor();
});

test("a directory without a trace is an error", async () => {
  for (const command of [
    ["trace", "html"],
    ["console", "--no-open", "--trace"],
  ]) {
    await assert.rejects(hub.stanchion([...command, fixture.directory]), /contains no trace/);
  }
});
