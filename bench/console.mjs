// Measures the console of $STANCHION in headless Chromium. It needs kubectl, and clients/console/install.
//
// Usage: node bench/console.mjs

import { statSync } from "node:fs";
import { join } from "node:path";
import { pathToFileURL } from "node:url";
import { eventually, Fixture } from "../clients/console/harness.js";
import { application, deploy, settings, writeTrace } from "../clients/console/objects.js";

/** @typedef {Awaited<ReturnType<Fixture["open"]>>} Page */

const APPLICATIONS = 2_000;
const WRITES = 50_000;
const ROUNDS = 7;

/**
 * Returns when a text was first drawn, as the time since the page started to load and since the Unix epoch.
 * @param {Page} page
 * @param {string} text
 * @returns {Promise<{sinceLoad: number, time: number}>}
 */
const drawn = (page, text) =>
  page.evaluate(
    (wanted) =>
      new Promise((resolve) => {
        const done = () => resolve({ sinceLoad: performance.now(), time: Date.now() });
        const check = () =>
          requestAnimationFrame(document.querySelector("#root")?.textContent?.includes(wanted) ? done : check);
        check();
      }),
    text,
  );

/**
 * @param {string} title
 * @param {(round: number) => Promise<number>} measure
 */
async function report(title, measure) {
  const times = [];
  for (let round = 0; round < ROUNDS; round += 1) times.push(Math.round(await measure(round)));
  times.sort((a, b) => a - b);
  console.log(`| ${title} | ${times[ROUNDS >> 1]} ms | ${times.at(-1)} ms |`);
}

/**
 * @param {string} title
 * @param {Page} page
 * @param {string} text
 */
const reportLoad = (title, page, text) =>
  report(title, async () => {
    await page.reload({ waitUntil: "commit" });
    return (await drawn(page, text)).sinceLoad;
  });

/**
 * Reports the time from the start of the kubectl that makes a change until the page shows it.
 * @param {string} title
 * @param {Page} page
 * @param {(text: string) => Promise<unknown>} change
 */
const reportChange = (title, page, change) =>
  report(title, async (round) => {
    await page.waitForTimeout(1500);
    const [text, start] = [`change-${round}`, Date.now()];
    const [{ time }] = await Promise.all([drawn(page, text), change(text)]);
    return time - start;
  });

const fixture = new Fixture();
try {
  const [trace, file] = ["trace", "timeline.html"].map((name) => join(fixture.directory, name));
  const hub = await fixture.server("hub", "--manager");
  await hub.apply(
    ...Array.from({ length: APPLICATIONS }, (_, index) =>
      application(`app-${index}`, [settings(`app-${index}`, { a: "1" })]),
    ),
  );
  await eventually(async () => (await hub.kubectl("get applications")).split(" running ").length > APPLICATIONS);
  writeTrace(trace, WRITES);
  await hub.stanchion(["trace", "html", trace, "-o", file]);
  const { page, show } = await fixture.signedIn(hub, "--trace", trace);

  console.log("| Measurement | Median | Slowest |\n|---|---|---|");
  await reportLoad("Load a timeline of 50,000 writes", page, "50,000 of 50,000");
  const saved = await fixture.open(pathToFileURL(file).href);
  await saved.waitForLoadState();
  await reportLoad(
    `Load it from a saved file of ${Math.round(statSync(file).size / 1e6)} MB`,
    saved,
    "50,000 of 50,000",
  );
  await saved.close();
  await show("applications");
  await reportLoad("Load the list of 2,000 Applications", page, "2,000 Applications");
  await reportChange("Show a new Application in that list", page, (name) =>
    hub.apply(application(`a-${name}`, [settings(name, {})])),
  );
  await deploy(hub, application("shop", [settings("shop", {})]));
  await show("applications/default/shop");
  await reportChange("Show a new component in an Application", page, (name) =>
    hub.apply(application("shop", [settings(`shop-${name}`, {})])),
  );
} finally {
  await fixture.close();
}
