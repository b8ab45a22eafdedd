import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import { eventually, Fixture } from "../harness.js";
import { permitRole, permitTemplate, requestPermit } from "../objects.js";

const fixture = new Fixture();
let hub, page, show;

before(async () => {
  hub = await fixture.server("hub", "--manager");
  await hub.apply(permitTemplate("incident"), ...permitRole());
  ({ page, show } = await fixture.signedIn(hub, "--as", "alice"));
});
after(() => fixture.close());

const phaseOf = async (name) => (await hub.get(`resourcepermit ${name}`)).status.phase;
const isBound = async (ticket) => (await hub.kubectl(`get rolebinding incident-${ticket} --ignore-not-found`)) !== "";

async function decide(verdict, message, meanwhile) {
  await page.getByRole("button", { name: `${verdict}…` }).click();
  await page.getByRole("dialog").getByLabel("Message").fill(message);
  await meanwhile?.();
  await page.getByRole("button", { name: verdict, exact: true }).click();
}

test("a request appears, is approved in the reviewer's name, and is expired", async () => {
  await show("permits");
  await page.getByText("No permits").waitFor();
  await requestPermit(hub, { name: "fire", ticket: 1, reason: "the shop is down" });
  await page.getByRole("link", { name: /fire/ }).click();
  await page.getByRole("region", { name: "Objects" }).getByText("name: bob").waitFor();
  await decide("Approve", "go ahead");
  await eventually(() => isBound(1));
  await page.getByRole("link", { name: /fire.*Active.*(29|30)m \d+s left/s }).waitFor();
  await page
    .getByRole("region", { name: "History" })
    .getByRole("row", { name: /Approved alice go ahead/ })
    .waitFor();
  await decide("Expire", "done", () => hub.kubectl("annotate resourcepermit fire note=later"));
  await eventually(async () => !(await isBound(1)) && (await phaseOf("fire")) === "Expired");
});

test("a request is denied", async () => {
  await requestPermit(hub, { name: "whim", ticket: 2 });
  await show("permits/default/whim");
  await decide("Deny", "no");
  await eventually(async () => (await phaseOf("whim")) === "Denied");
  assert.equal(await isBound(2), false);
});

test("a user who cannot approve sees why", async () => {
  await requestPermit(hub, { name: "own", ticket: 3 });
  const bob = await fixture.signedIn(hub, "--as", "bob");
  await bob.show("permits/default/own");
  await bob.page.getByText(/You cannot approve this permit: .*bob/).waitFor();
  assert.ok(await bob.page.getByRole("button", { name: "Approve…" }).isDisabled());
});

test("an approval does not cover a request that replaced the reviewed one", async () => {
  await requestPermit(hub, { name: "swap", ticket: 4 });
  await show("permits/default/swap");
  await page.getByText("name: incident-4").waitFor();
  await page.getByRole("button", { name: "Approve…" }).click();
  await hub.stanchion("permit expire swap --as bob");
  await eventually(() => hub.kubectl("delete resourcepermit swap --ignore-not-found"));
  await requestPermit(hub, { name: "swap", ticket: 5 });
  await page.locator("main").getByText("name: incident-5").waitFor();
  await page.getByRole("dialog").getByText("name: incident-4").waitFor();
  await page.getByRole("button", { name: "Approve", exact: true }).click();
  await page.getByText("Nothing was written").waitFor();
  assert.equal(await phaseOf("swap"), "Requested");
});
