// Starts servers, consoles and a browser on free loopback ports, and ends them together.

import { execFile, execFileSync, spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { setTimeout as sleep } from "node:timers/promises";
import { chromium } from "playwright-core";

/** @import {ChildProcess} from "node:child_process" */
/** @import {Browser, BrowserContextOptions, Page} from "playwright-core" */

const STANCHION = process.env.STANCHION ?? "stanchion";
/** Generous, because the machine may be busy. In milliseconds. */
const PATIENCE = Number(process.env.STANCHION_PATIENCE ?? 90) * 1000;
const BROWSER_FLAGS = [
  "--disable-gpu",
  "--disable-quic",
  "--disable-background-networking",
  "--disable-component-update",
  "--disable-sync",
];

/**
 * Repeats a check until it neither throws nor returns false.
 * @template T
 * @param {() => T | Promise<T>} check
 * @returns {Promise<T>}
 */
export async function eventually(check) {
  for (const deadline = Date.now() + PATIENCE; ; await sleep(100)) {
    try {
      const result = await check();
      if (result === false) throw new Error(`still false: ${check}`);
      return result;
    } catch (error) {
      if (Date.now() > deadline) throw error;
    }
  }
}

/** The commands of a user with one kubeconfig. */
export class Cluster {
  /** @param {string} kubeconfig */
  constructor(kubeconfig) {
    this.kubeconfig = kubeconfig;
    this.env = { ...process.env, KUBECONFIG: kubeconfig };
  }

  /**
   * @param {string} program
   * @param {string | string[]} words A string is split at spaces.
   * @returns {Promise<string>}
   */
  run(program, words, input = "") {
    const list = typeof words === "string" ? words.split(" ") : words;
    return new Promise((resolve, reject) => {
      const child = execFile(program, list, { env: this.env, maxBuffer: 1 << 28 }, (error, out) =>
        error ? reject(error) : resolve(out),
      );
      // A program that fails early closes its input, and its exit code reports the failure.
      child.stdin?.on("error", () => {}).end(input);
    });
  }

  /** @param {string | string[]} words */
  kubectl(words) {
    return this.run("kubectl", words);
  }

  /** @param {string | string[]} words */
  stanchion(words) {
    return this.run(STANCHION, words);
  }

  /** @param {object[]} items */
  apply(...items) {
    return this.run(
      "kubectl",
      "apply --validate=false -f -",
      JSON.stringify({ apiVersion: "v1", kind: "List", items }),
    );
  }

  /** @param {string} words */
  async get(words) {
    return JSON.parse(await this.kubectl(`get ${words} -o json`));
  }
}

/** Everything that a test file starts. */
export class Fixture {
  directory = mkdtempSync(join(tmpdir(), "stanchion-console-"));
  /**
   * Uncaught exceptions and policy violations of all pages.
   * @type {string[]}
   */
  problems = [];
  /** @type {ChildProcess[]} */
  #processes = [];
  /** @type {Promise<Browser> | undefined} */
  #browser;

  /**
   * Starts Stanchion, and waits for a line of its output.
   * @param {string[]} words
   * @param {NodeJS.ProcessEnv} env
   * @param {RegExp} ready
   */
  async #start(words, env, ready) {
    const child = spawn(STANCHION, words, { env, stdio: ["ignore", "pipe", "pipe"] });
    this.#processes.push(child);
    /** @type {string[]} */
    const lines = [];
    /** @type {string} */
    const match = await new Promise((resolve, reject) => {
      child
        .on("error", reject)
        .on("close", () => reject(new Error(`stanchion ${words[0]} exited: ${lines.join("\n")}`)));
      for (const input of [child.stdout, child.stderr]) {
        createInterface({ input }).on("line", (line) => {
          lines.push(line);
          // A debug build checks each response against the types of the page.
          if (line.includes("the response is not a")) this.problems.push(line);
          const found = ready.exec(line);
          if (found) resolve(found[1]);
        });
      }
    });
    return { match, lines, pid: child.pid, stop: () => stop(child) };
  }

  /**
   * @param {string} name
   * @param {string[]} flags
   */
  async server(name, ...flags) {
    const words = [
      "server",
      "--data-dir",
      join(this.directory, name),
      ...(flags.includes("--listen") ? [] : ["--listen", "127.0.0.1:0"]),
    ];
    const { match, ...running } = await this.#start([...words, ...flags], process.env, /^export KUBECONFIG=(.*)/);
    return Object.assign(new Cluster(match), running);
  }

  /**
   * @param {Cluster} cluster
   * @param {string[]} flags
   */
  async console(cluster, ...flags) {
    const { match: url, ...running } = await this.#start(["console", "--no-open", ...flags], cluster.env, /^(http:.*)/);
    return { url, origin: new URL(url).origin, ...running };
  }

  /**
   * Opens a URL in a new browser profile.
   * @param {string} url
   * @param {BrowserContextOptions} [options]
   * @returns {Promise<Page>}
   */
  async open(url, options) {
    this.#browser ??= chromium.launch({
      executablePath: execFileSync("sh", ["-c", "command -v chromium"], { encoding: "utf8" }).trim(),
      args: BROWSER_FLAGS,
    });
    const context = await (await this.#browser).newContext({ viewport: { width: 1280, height: 800 }, ...options });
    context.setDefaultTimeout(PATIENCE);
    context.on("weberror", (error) => this.problems.push(error.error().stack || String(error.error())));
    context.on(
      "console",
      (message) => /Content Security Policy|Trusted/.test(message.text()) && this.problems.push(message.text()),
    );
    const page = await context.newPage();
    await page.goto(url, { waitUntil: "commit" });
    return page;
  }

  /**
   * Starts a console, and signs a page in.
   * @param {Cluster} cluster
   * @param {string[]} flags
   */
  async signedIn(cluster, ...flags) {
    const running = await this.console(cluster, ...flags);
    const page = await this.open(running.url);
    await page.getByRole("navigation", { name: "Screens" }).waitFor();
    return { ...running, page, show: (/** @type {string} */ view) => page.goto(`${running.origin}/#/${view}`) };
  }

  /** Ends everything, and fails if a page had a problem. */
  async close() {
    await (await this.#browser)?.close();
    await Promise.all(this.#processes.map(stop));
    rmSync(this.directory, { recursive: true, force: true });
    if (this.problems.length) throw new Error(this.problems.join("\n"));
  }
}

/** @param {ChildProcess} child */
async function stop(child) {
  if (child.exitCode === null && child.signalCode === null && child.kill("SIGKILL")) await once(child, "exit");
}
