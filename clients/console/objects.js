// The objects that the tests, the screenshots and the benchmark create.

import { mkdirSync, writeFileSync } from "node:fs";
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
