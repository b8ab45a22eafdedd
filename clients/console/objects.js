// The objects that the tests, the screenshots and the benchmark create.

import { once } from "node:events";
import { mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { createServer } from "node:http";
import { join } from "node:path";
import { eventually } from "./harness.js";

/** @import {Cluster} from "./harness.js" */

const RBAC = "rbac.authorization.k8s.io";

/**
 * @param {string} name
 * @param {object[]} components
 * @param {object} [spec]
 */
export const application = (name, components, spec = {}, namespace = "default") => ({
  apiVersion: "core.oam.dev/v1beta1",
  kind: "Application",
  metadata: { name, namespace },
  spec: { components, ...spec },
});

/**
 * @param {string} name
 * @param {string} image
 */
export const webservice = (name, image, replicas = 1, properties = {}) => ({
  name,
  type: "webservice",
  properties: { image, ...properties },
  traits: [{ type: "scaler", properties: { replicas } }],
});

/**
 * @param {string} name
 * @param {"ConfigMap" | "Secret"} kind
 * @param {Record<string, string>} data
 */
export const settings = (name, data, kind = "ConfigMap") => ({
  name,
  type: "k8s-objects",
  properties: {
    objects: [{ apiVersion: "v1", kind, metadata: { name }, [kind === "Secret" ? "stringData" : "data"]: data }],
  },
});

/**
 * A workflow that waits for an approval before each component except the first.
 * @param {string[]} components
 */
export const gatedWorkflow = (components, message = "Waiting for the release manager") => ({
  workflow: {
    steps: components.flatMap((component, index) => [
      ...(index > 0 ? [{ name: `approve-${component}`, type: "suspend", properties: { message } }] : []),
      { name: `deploy-${component}`, type: "apply-component", properties: { component } },
    ]),
  },
});

/**
 * A definition that names its claim with a suffix. Changing the suffix makes the deletion guard hold the old claim.
 * @param {string} suffix
 */
export const databaseDefinition = (suffix, namespace = "default") => ({
  apiVersion: "core.oam.dev/v1beta1",
  kind: "ComponentDefinition",
  metadata: { name: "database", namespace },
  spec: {
    workload: { type: "autodetects.core.oam.dev" },
    schematic: {
      cue: {
        template: `output: {
          apiVersion: "v1"
          kind: "PersistentVolumeClaim"
          metadata: name: "\\(context.name)-${suffix}"
          spec: {accessModes: ["ReadWriteOnce"], resources: requests: storage: "1Gi"}
        }`,
      },
    },
  },
});

/**
 * @param {string} name
 * @param {string[]} users
 * @param {object[]} rules
 */
export const role = (name, users, rules, namespace = "default") => [
  { apiVersion: `${RBAC}/v1`, kind: "Role", metadata: { name, namespace }, rules },
  {
    apiVersion: `${RBAC}/v1`,
    kind: "RoleBinding",
    metadata: { name, namespace },
    roleRef: { apiGroup: RBAC, kind: "Role", name },
    subjects: users.map((user) => ({ kind: "User", name: user })),
  },
];

/** Lets Alice and Bob request and review permits. The templates decide who can approve. */
export const permitRole = (namespace = "default") =>
  role(
    "permits",
    ["alice", "bob"],
    [
      { apiGroups: ["capsule.clastix.io"], resources: ["resourcepermits", "resourcepermits/status"], verbs: ["*"] },
      { apiGroups: [RBAC], resources: ["rolebindings"], verbs: ["get"] },
    ],
    namespace,
  );

/**
 * A template that only Alice can approve.
 * @param {string} name
 * @param {object[]} extraTargets
 */
export const permitTemplate = (name, ...extraTargets) => ({
  apiVersion: "capsule.clastix.io/v1beta2",
  kind: "GlobalResourcePermitTemplate",
  metadata: { name },
  spec: {
    defaultDuration: "30m",
    keepFor: "1h",
    approvals: { approvers: [{ kind: "User", name: "alice" }] },
    resources: [
      {
        targets: [
          {
            apiVersion: `${RBAC}/v1`,
            kind: "RoleBinding",
            metadata: { name: "incident-{{ .ticket }}" },
            roleRef: { apiGroup: RBAC, kind: "ClusterRole", name: "edit" },
            subjects: [{ apiGroup: RBAC, kind: "User", name: "{{ .request.username }}" }],
          },
          ...extraTargets,
        ],
      },
    ],
  },
});

/**
 * Requests a permit as Bob, and waits until it can be reviewed.
 * @param {Cluster} cluster
 * @param {{name: string, ticket: number, reason?: string, template?: string, namespace?: string}} request
 */
export async function requestPermit(
  cluster,
  { name, ticket, reason = "testing", template = "incident", namespace = "default" },
) {
  const words = `permit request grpt/${template} --name ${name} -p ticket=${ticket} -n ${namespace} --as bob --wait --reason`;
  // The manager may not have seen a new template yet.
  await eventually(() => cluster.stanchion([...words.split(" "), reason]));
}

/**
 * Applies an Application, and waits until that version has a phase.
 * @param {Cluster} cluster
 * @param {ReturnType<typeof application>} app
 */
export async function deploy(cluster, app, phase = "running") {
  await eventually(() => cluster.apply(app));
  await eventually(async () => {
    const { metadata, status } = await cluster.get(`application ${app.metadata.name} -n ${app.metadata.namespace}`);
    return status.observedGeneration === metadata.generation && status.status === phase;
  });
}

/** The flags with which a command acts as the owner of the tenant solar. */
export const OWNER = ["--as", "olivia", "--as-group", "projectcapsule.dev"];

/**
 * @param {string} kind
 * @param {string} name
 * @param {object} spec
 * @param {string} [namespace]
 */
const capsule = (kind, name, spec, namespace) => ({
  apiVersion: "capsule.clastix.io/v1beta2",
  kind,
  metadata: { name, namespace },
  spec,
});

/**
 * Creates two tenants. In solar, a claim waits for its pool and a replication for another. Rita reads its Applications.
 * @param {Cluster} cluster
 */
export async function createTenants(cluster) {
  const labelsOf = (/** @type {string} */ tenant) => ({ "capsule.clastix.io/tenant": tenant });
  const rules = [
    { enforce: { action: "allow", workloads: { registries: [{ exp: "^images.example/" }] } } },
    { quota: [{ name: "small", hard: { pods: "12" } }] },
  ];
  const resources = [{ rawItems: [{ apiVersion: "v1", kind: "ConfigMap", metadata: { name: "facts" } }] }];
  const verbs = ["get", "list", "watch"];
  await eventually(() =>
    cluster.apply(
      capsule("Tenant", "solar", { owners: [{ kind: "User", name: "olivia" }], rules, namespaceOptions: { quota: 2 } }),
      capsule("Tenant", "wind", { owners: [{ kind: "User", name: "walter" }] }),
      ...["solar-web", "solar-jobs", "wind-farm"].map((name) => ({
        apiVersion: "v1",
        kind: "Namespace",
        metadata: { name, labels: labelsOf(name.split("-")[0]) },
      })),
      capsule("ResourcePool", "shared", {
        selectors: [{ matchLabels: labelsOf("solar") }],
        quota: { hard: { services: "4" } },
        config: { defaultsZero: true },
      }),
      capsule("ResourcePoolClaim", "modest", { pool: "shared", claim: { services: "3" } }, "solar-web"),
      capsule("ResourcePoolClaim", "greedy", { pool: "shared", claim: { services: "9" } }, "solar-web"),
      capsule("TenantResource", "late", { resources, dependsOn: [{ name: "absent" }] }, "solar-jobs"),
      capsule(
        "TenantResource",
        "faulty",
        {
          resources: [
            {
              rawItems: [
                { apiVersion: "v1", kind: "ConfigMap", metadata: { name: "faulty" }, data: { "no spaces": "" } },
              ],
            },
          ],
        },
        "solar-jobs",
      ),
      capsule("GlobalTenantResource", "baseline", { resources, tenantSelector: {} }),
      ...role(
        "claims",
        ["olivia"],
        [{ apiGroups: ["capsule.clastix.io"], resources: ["resourcepoolclaims"], verbs }],
        "solar-web",
      ),
      ...role(
        "reader",
        ["rita"],
        [{ apiGroups: ["core.oam.dev"], resources: ["applications", "applicationrevisions"], verbs }],
        "solar-web",
      ),
      ...["solar-web", "solar-jobs"].flatMap((namespace) =>
        role("apps", ["olivia"], [{ apiGroups: ["core.oam.dev"], resources: ["*"], verbs: ["*"] }], namespace),
      ),
    ),
  );
}

/** A component whose container logs an error and exits. */
export const crashing = webservice("api", "images.example/api:1", 1, {
  annotations: {
    "simulated.stanchion.dev/exit-code": "1",
    "simulated.stanchion.dev/log": "connecting to the database\n\u001b[31mconnection refused",
  },
});

/**
 * A workflow with two parallel approvals before a component.
 * @param {string} component
 */
export const twoApprovals = (component) => ({
  workflow: {
    steps: [
      {
        name: "reviews",
        type: "step-group",
        subSteps: ["legal", "security"].map((name) => ({ name, type: "suspend" })),
      },
      { name: "deploy", type: "apply-component", properties: { component } },
    ],
  },
});

/**
 * Deploys two revisions of a Helm release, and stops its repository. The manager must allow egress to loopback.
 * @param {Cluster} cluster
 * @param {string} directory
 * @param {string} namespace
 */
export async function deployChart(cluster, directory, namespace) {
  const chart = join(directory, "wiki");
  mkdirSync(join(chart, "templates"), { recursive: true });
  writeFileSync(join(chart, "Chart.yaml"), "{apiVersion: v2, name: wiki, version: 1.0.0, appVersion: '7.1'}");
  writeFileSync(join(chart, "templates/wiki.yaml"), "apiVersion: v1\nkind: ConfigMap\nmetadata: {name: wiki}\n");
  await cluster.run("helm", ["package", chart, "--destination", directory]);
  const server = createServer((_, response) => response.end(readFileSync(`${chart}-1.0.0.tgz`)));
  await once(server.listen(0, "127.0.0.1").unref(), "listening");
  const { port } = /** @type {import("node:net").AddressInfo} */ (server.address());
  for (const theme of ["light", "dark"]) {
    const properties = { chart: { source: `http://127.0.0.1:${port}/wiki-1.0.0.tgz` }, values: { theme } };
    await deploy(cluster, application("wiki", [{ name: "wiki", type: "helmchart", properties }], {}, namespace));
  }
  server.close();
}

/**
 * Writes a trace in which each of five clients updates ConfigMaps.
 * @param {string} directory
 * @param {number} writes
 */
export function writeTrace(directory, writes) {
  const started = 1_767_323_045_000_000;
  const requests = Array.from({ length: writes }, (_, index) => {
    const name = `settings-${index % 1999}`;
    const changes = [
      { path: `data.key-${index}`, old: `"${index}"`, new: `"${index + 1}"` },
      { path: "metadata.labels.round", new: `"${index}"` },
    ];
    const effect = {
      action: "updated",
      resource: "configmaps",
      kind: "ConfigMap",
      namespace: "default",
      name,
      uid: name,
      before: index,
      after: index + 1,
      changes,
    };
    return {
      seq: index + 1,
      time: started + index * 1200,
      micros: 300,
      user: "admin",
      agent: `client-${index % 5}`,
      verb: "update",
      version: "v1",
      resource: "configmaps",
      namespace: "default",
      name,
      code: 200,
      effects: [effect],
    };
  });
  const lines = [{ stanchionTrace: 1, run: { id: "run", started, pid: 1, store: "store" } }, ...requests];
  mkdirSync(directory, { recursive: true });
  writeFileSync(join(directory, "run.000001.trace.jsonl"), lines.map((line) => `${JSON.stringify(line)}\n`).join(""));
}
