// The fields of the server's JSON that the page reads. This file is only for the type checker.

interface Failure {
  code: number;
  message: string;
}
interface ClusterInfo {
  name: string;
  namespace: string;
  fallbackNamespace: string;
}
interface Session {
  cluster: ClusterInfo | null;
  hasTrace: boolean;
  readOnly: boolean;
}
interface Target {
  namespace: string;
  name: string;
}
interface ObjectKey extends Target {
  cluster?: string;
  apiVersion: string;
  kind: string;
}
interface Seen {
  uid: string;
  resourceVersion: string;
  digest?: string;
}
interface DiffLine {
  op: "context" | "add" | "remove";
  text: string;
  old: number | null;
  new: number | null;
}
type Diff = { lines: DiffLine[] }[];

interface ApplicationSummary extends Target {
  uid: string;
  phase: string;
  health: string;
  healthyComponents: number;
  components: number;
  clusters: string[];
  revision: string;
  publishVersion: string;
  message: string;
  suspended: boolean;
  held: number;
  created: string;
}
interface Step {
  name: string;
  type: string;
  phase: string;
  message: string;
  subSteps: Step[];
}
interface Workflow {
  phase: string;
  message: string;
  canResume: boolean;
  started: string;
  steps: Step[];
}
interface Health {
  health: string;
  message: string;
}
interface PodStatus extends Health {
  key: ObjectKey;
  phase: string;
  reason: string;
  ready: string;
  restarts: number;
}
interface ObjectStatus extends Health {
  key: ObjectKey;
  reason: string;
  outdated: boolean;
  drifted: boolean;
  pods: PodStatus[];
  podsOmitted: number;
  podsMessage: string;
}
interface ComponentStatus extends Health {
  name: string;
  type: string;
  traits: (Health & { type: string })[];
  objects: ObjectStatus[];
}
interface ClusterStatus extends Health {
  name: string;
  visible: boolean;
  components: ComponentStatus[];
}
interface HeldObject {
  object: ObjectKey;
  uid: string;
  reason: string;
  message: string;
  decision: string;
}
interface ApplicationStatus {
  seen: Seen;
  summary: ApplicationSummary;
  workflow: Workflow | null;
  clusters: ClusterStatus[];
  drift: { object: ObjectKey; field: string; desired: unknown; live: unknown; manager: string; time: string }[];
  corrections: { object: ObjectKey; fields: string[]; managers: string[]; time: string; count: number }[];
  held: HeldObject[];
  heldOmitted: number;
  warnings: string[];
}

interface Revision {
  name: string;
  publishVersion: string;
  created: string;
  succeeded: boolean;
  workflow: string;
  current: boolean;
  components: { name: string }[];
  error: string;
}
interface RevisionHistory {
  current: string;
  revisions: Revision[];
  rollbacks: { time: string; user: string; reason: string; from: string; to: string }[];
}
interface Change {
  object: ObjectKey;
  action: string;
  reason: string;
  message: string;
  diff: Diff;
}
interface Comparison {
  from: string;
  to: string;
  spec: Diff;
  objects: Change[];
  unchanged: number;
  warnings: string[];
}
interface RollbackPreview {
  seen: Seen;
  from: string;
  to: string;
  spec: Diff;
  changes: Change[];
  uncertain: boolean;
  warnings: string[];
}

interface PermitSummary extends Target {
  uid: string;
  phase: string;
  template: ObjectKey;
  requester: { name: string };
  reason: string;
  duration: string | null;
  created: string;
  start: string | null;
  end: string | null;
  problem: string | null;
}
interface Review extends Seen {
  permit: PermitSummary;
  runsAs: string | null;
  approvals: { approvers: { kind: string; name: string }[]; conditions: string[] };
  parameters: { name: string; value: unknown }[];
  history: { phase: string; time: string; actor: string; message: string }[];
  objects: {
    object: ObjectKey;
    effect: string;
    notes: string[];
    diff: Diff;
    policy: { orphaned: boolean; forced: boolean; condition: string | null };
  }[];
  actions: Record<"approve" | "deny" | "expire", { allowed: boolean; reason: string | null }>;
}

interface Amount {
  used: string | null;
  hard: string;
  usedNumber: number | null;
  hardNumber: number;
}
interface Quota {
  name: string;
  shared: boolean;
  resources: { name: string; namespace: Amount; tenant: Amount | null }[];
}
interface Part<T> {
  visible: boolean;
  reason: string | null;
  items: T[] | null;
}
interface Usage {
  tenant: { name: string | null };
  quotas: Part<Quota>;
  customQuotas: Part<Quota>;
}
interface Ownership {
  managers: { id: string; name: string; operation: string; subresource: string; time: string | null }[];
  lines: { text: string; managers: string[] }[];
}

interface TraceClient {
  agent: string;
  user: string;
  fieldManager?: string;
  builtin?: boolean;
}
interface TraceObject extends Target {
  group: string;
  resource: string;
}
type Mark = [time: number, lane: number, object: number, outcome: string, owner: number | null];
interface TraceWrite {
  verb: string;
  subresource: string;
  fieldManager: string;
  impersonator: string;
  code: number;
  message: string;
  fault: string | null;
  changes: { path: string; old?: string; new?: string }[];
  omitted: number;
  remarks?: { pruned?: string[]; ignored?: TraceWrite["changes"]; warnings?: string[]; truncated?: boolean };
}
interface TraceReport {
  dropped: number;
  unresolved: {
    kind: string;
    subject: string;
    client: TraceClient | null;
    objects: TraceObject[];
    details: string[];
    advice: string;
  }[];
  findings: {
    kind: string;
    clients: TraceClient[];
    fields: string[];
    objects: (TraceObject & { count: number })[];
    advice: string;
  }[];
  busyObjects: (TraceObject & { client: TraceClient; writes: number; seconds: number })[];
}
interface TimelineData {
  lanes: TraceClient[];
  objects: TraceObject[];
  marks: Mark[];
  report?: TraceReport | null;
}
