//! After the faults, a cluster equals a fresh installation of its final specs, apart from history.

use super::limits::number;
use crate::id::{APPLICATION, CLAIM, Id, MANAGED_BY, TENANT, is_terminating, items, label, text};
use crate::outcome::Report;
use crate::scenario::Operation;
use crate::state::{Commit, State};
use explore::state::{Fields, differing, flatten};
use serde_json::{Map, Value, json};
use std::collections::{BTreeMap, BTreeSet};

/// The kinds whose names or contents record how the cluster got here.
const HISTORICAL_KINDS: [&str; 8] = [
    "ApplicationRevision",
    "ResourceTracker",
    "ControllerRevision",
    "ReplicaSet",
    "Pod",
    "PersistentVolume",
    "EndpointSlice",
    "Endpoints",
];
/// The cluster-scoped kinds that users write or cause.
const CLUSTER_KINDS: [&str; 6] =
    ["Namespace", "Tenant", "GlobalTenantResource", "GlobalResourceQuota", "GlobalCustomQuota", "ResourcePool"];
/// Parts of the paths of fields that record history, or that the server allocates.
const HISTORICAL_FIELDS: [&str; 25] = [
    "evision",
    "rollback",
    "publishVersion",
    "-hash",
    "clusterIP",
    "volumeName",
    "-uid",
    "last-applied",
    "DriftCorrected",
    "Orphaned",
    ".uid",
    "trust",
    "Time",
    "stanchion.dev/confined",
    "pv.kubernetes.io",
    "former-tenant",
    "stanchion.dev/joins",
    "stanchion.dev/moved",
    "stanchion.dev/target-tenants",
    "stanchion.dev/records",
    "stanchion.dev/pool-grants",
    "stanchion.dev/generated-as",
    "annotations.note",
    "active-until",
    "template.generation",
];
/// The fields of a status that depend on the present specs alone.
const STATUS_FIELDS: [&str; 13] = [
    "phase",
    "status",
    "state",
    "size",
    "owners",
    "allocation",
    "usage",
    "total",
    "hard",
    "used",
    "replicas",
    "readyReplicas",
    "succeeded",
];

/// The fields of each object that do not depend on history.
pub type View = BTreeMap<Id, Fields>;

/// Returns the objects that concern users.
pub fn view(state: &State) -> View {
    let is_system = |namespace: &str| namespace.starts_with("kube-") || namespace.ends_with("-system");
    let mut view = View::new();
    for (id, object) in state.all() {
        let is_shown = match id.namespace.as_str() {
            "" => CLUSTER_KINDS.contains(&id.kind.as_str()) && !is_system(&id.name),
            namespace => !is_system(namespace) && !HISTORICAL_KINDS.contains(&id.kind.as_str()),
        };
        if is_shown {
            let is_historical = |path: &str| HISTORICAL_FIELDS.iter().any(|part| path.contains(part));
            view.insert(id.clone(), flatten(&project(object), is_historical));
        }
    }
    for (id, pod) in state.of_kind("Pod").filter(|(_, pod)| !label(pod, "app").is_empty()) {
        let pods = view.entry(Id { name: label(pod, "app").to_owned(), ..id.clone() }).or_default();
        let count = pods.entry(format!(".{}", text(pod, "/status/phase"))).or_insert(json!(0));
        *count = json!(count.as_u64().unwrap_or_default() + 1);
    }
    for (id, node) in state.of_kind("Node") {
        let taints = items(node, "/spec/taints").iter().map(|taint| [text(taint, "/key"), text(taint, "/effect")]);
        let spec = json!({"taints": taints.collect::<BTreeSet<_>>(), "subnets": items(node, "/spec/podCIDRs").len()});
        view.insert(id.clone(), flatten(&json!({"spec": spec, "status": project(node)["status"]}), |_| false));
    }
    for (_, tracker) in state.of_kind("ResourceTracker") {
        let [namespace, name] = ["app.oam.dev/namespace", APPLICATION].map(|key| label(tracker, key).to_owned());
        view.entry(Id { kind: "ResourceTracker".to_owned(), namespace, name }).or_default();
    }
    view
}

/// The state that legitimately depends on history in one run.
#[derive(Default)]
pub struct History {
    /// The namespaces that a user has orphaned, or whose declaration a fresh cluster rejects.
    pub namespaces: BTreeSet<String>,
    /// The names of the claims that a user has declared with `deletion: Orphan`.
    pub retained_claims: BTreeSet<String>,
    /// The kinds and names of the objects that each replication has ever declared.
    replicated: BTreeMap<Id, BTreeSet<(String, String)>>,
    /// Whether a namespace has left a tenant. Replications then orphan their claims, and cannot create them again.
    has_departures: bool,
    /// The namespaces that were labelled with a Tenant that did not exist or was being deleted. No Tenant adopts them.
    unowned: BTreeSet<String>,
    /// The Tenants that were created during the present operations, which admission may not have seen.
    new_tenants: BTreeSet<String>,
    /// The Applications whose labels last changed apart from their spec. Labels alone create no version.
    relabelled: BTreeSet<String>,
    /// The name and spec of each Application that was ever relabelled. The manager may miss the edits in between.
    relabelled_specs: BTreeSet<(String, String)>,
}

/// The annotation that requests the RoleBindings of a tenant's user, as a path in a view.
const TENANT_USER: &str = ".annotations.tenancy.stanchion.dev/user";

/// Removes the grants to the users of those tenants that have none in `reference`. A tenant's user gets its RoleBindings when
/// a parent first acts as it, and then keeps them.
pub fn remove_tenant_users(view: &mut View, reference: &View) {
    let lacks_user = |id: &Id| reference.get(id).is_none_or(|fields| !fields.contains_key(TENANT_USER));
    let tenants = view.iter_mut().filter(|(id, _)| lacks_user(id));
    let users: Vec<Value> = tenants.filter_map(|(_, fields)| fields.remove(TENANT_USER)).collect();
    view.retain(|id, fields| id.kind != "RoleBinding" || !fields.values().any(|it| users.contains(it)));
}

impl History {
    /// Notes an accepted operation. A second call adds only the changes in the state.
    pub fn note_operation(&mut self, state: &State, operation: &Operation) {
        self.new_tenants.clear();
        match operation {
            Operation::Apply(manifest) | Operation::Sync(manifest) => self.note_applied(manifest),
            Operation::Orphan(tenant) => self.note_orphaned(state, &tenant.name),
            _ => {}
        }
    }

    fn note_applied(&mut self, object: &Value) {
        if text(object, "/kind").ends_with("TenantResource") {
            let copies = items(object, "/spec/resources").iter().flat_map(|block| items(block, "/rawItems"));
            let names = copies.map(Id::of).map(|copy| (copy.kind, copy.name));
            self.replicated.entry(Id::of(object)).or_default().extend(names);
        }
        for block in items(object, "/spec/resources").iter().filter(|block| block["policy"]["deletion"] == "Orphan") {
            self.retained_claims
                .extend(items(block, "/rawItems").iter().map(|item| text(item, "/metadata/name").to_owned()));
        }
    }

    /// Notes relabelled Applications, and the namespaces that get no owner reference. Those outlive their Tenant as orphaned ones do.
    pub fn note_commit(&mut self, state: &State, Commit { id, before, after }: &Commit) {
        let [old, new] = [before, after].map(|object| object.as_deref().map_or("", |it| label(it, TENANT)));
        if id.kind == "Application" {
            let changes =
                |path| before.as_deref().map(|it| it.pointer(path)) != after.as_deref().map(|it| it.pointer(path));
            let spec = || (id.name.clone(), after.as_deref().map(|it| it["spec"].to_string()).unwrap_or_default());
            match (changes("/spec"), changes("/metadata/labels/release")) {
                (true, true) if !self.relabelled_specs.contains(&spec()) => _ = self.relabelled.remove(&id.name),
                (false, false) => {}
                _ => {
                    self.relabelled.insert(id.name.clone());
                    self.relabelled_specs.insert(spec());
                }
            }
        } else if id.kind == "Namespace" && old != new {
            self.has_departures |= !old.is_empty() && after.is_some();
            self.unowned.remove(&id.name);
            let has_lost_race = self.new_tenants.contains(new)
                && after.as_deref().is_some_and(|it| items(it, "/metadata/ownerReferences").is_empty());
            if has_lost_race || !new.is_empty() && state.get(&Id::new("Tenant", new)).is_none_or(is_terminating) {
                self.unowned.insert(id.name.clone());
            }
        } else if id.kind == "Tenant" && before.is_none() {
            self.new_tenants.insert(id.name.clone());
        } else if id.kind == "Tenant" && after.is_none() {
            let is_member =
                |name: &&String| state.get(&Id::new("Namespace", name)).is_some_and(|it| label(it, TENANT) == id.name);
            self.namespaces.extend(self.unowned.iter().filter(is_member).cloned());
        }
    }

    /// Notes that a user has deleted a Tenant with `--cascade=orphan`.
    fn note_orphaned(&mut self, state: &State, tenant: &str) {
        let members = state.of_kind("Namespace").filter(|(_, namespace)| label(namespace, TENANT) == tenant);
        self.namespaces.extend(members.map(|(id, _)| id.name.clone()));
    }

    /// Removes the parts that must not be compared from the views of the cluster with this history and of a fresh one.
    pub fn remove_from(&self, state: &State, actual: &mut View, fresh: &mut View) {
        let claimed: u64 =
            state.of_kind("ResourcePoolClaim").filter_map(|(_, it)| number(&it["spec"]["claim"]["pods"])).sum();
        // An exhausted pool grants its capacity in the order of arrival.
        let is_exhausted = state
            .of_kind("ResourcePool")
            .any(|(_, pool)| number(&pool["spec"]["quota"]["hard"]["pods"]) < Some(claimed));
        let in_pool =
            |id: &Id| state.get(&Id::new("Namespace", &id.namespace)).is_some_and(|it| !label(it, "pool").is_empty());
        let is_compared = |id: &Id| {
            !self.namespaces.contains(if id.kind == "Namespace" { &id.name } else { &id.namespace })
                && !self.depends_on_replication_history(state, id)
                && !(is_exhausted && (id.kind == "ResourcePool" || in_pool(id)))
        };
        // StatefulSets leave their claims behind too.
        let is_retained = |id: &Id| self.retained_claims.contains(&id.name) || id.name.starts_with("state-");
        actual.retain(|id, _| {
            is_from_other_tenant(state, id) || is_compared(id) && (fresh.contains_key(id) || !is_retained(id))
        });
        fresh.retain(|id, _| is_compared(id));
        remove_tenant_users(actual, fresh);
        for fields in actual.values_mut().chain(fresh.values_mut()) {
            let application = fields.get(".labels.app.oam.dev/name").and_then(Value::as_str);
            if application.is_some_and(|name| self.relabelled.contains(name)) {
                fields.remove(".labels.release");
            }
        }
        for name in &self.unowned {
            if let Some(fields) = fresh.get_mut(&Id::new("Namespace", name)) {
                fields.retain(|path, _| !path.starts_with(".owners."));
            }
        }
        // A claim that is declared again is adopted instead of created, which its labels record.
        actual.iter_mut().chain(fresh).filter(|(id, _)| is_retained(id)).for_each(|(_, fields)| fields.clear());
    }

    /// Returns whether an object is a replication or a copy that the final specs do not determine.
    fn depends_on_replication_history(&self, state: &State, id: &Id) -> bool {
        self.replicated.iter().any(|(parent, copies)| {
            let is_copy = copies.iter().any(|(kind, name)| *kind == id.kind && *name == id.name);
            let has_claims = copies.iter().any(|(kind, _)| kind == CLAIM);
            let meets_orphans = self.has_departures && (is_copy && id.kind == CLAIM || parent == id && has_claims);
            meets_orphans || (is_copy || parent == id) && is_paused(state, parent)
        })
    }
}

/// Returns whether a replication keeps its applied objects, because it is cordoned or lacks a dependency or a tenant.
fn is_paused(state: &State, replication: &Id) -> bool {
    let Some(object) = state.get(replication) else { return false };
    let is_missing =
        |dependency: &Value| state.get(&replication.sibling(&replication.kind, text(dependency, "/name"))).is_none();
    object["spec"]["cordoned"] == true
        || items(object, "/spec/dependsOn").iter().any(is_missing)
        || !replication.namespace.is_empty() && state.tenant_of(&replication.namespace).is_empty()
}

/// Returns whether a Tenant has generated a RoleBinding or NetworkPolicy in a namespace that now belongs to another one, or a
/// replication still has a copy there.
fn is_from_other_tenant(state: &State, id: &Id) -> bool {
    let (Some(object), Some(namespace)) = (state.get(id), state.get(&Id::new("Namespace", &id.namespace))) else {
        return false;
    };
    let rendered_for = text(object, "/data/renderedFor");
    if !rendered_for.is_empty() {
        return rendered_for != label(namespace, TENANT);
    }
    let tenants = [label(object, TENANT), label(namespace, TENANT)];
    matches!(id.kind.as_str(), "RoleBinding" | "NetworkPolicy")
        && label(object, MANAGED_BY) == "controller"
        && !tenants.contains(&"")
        && tenants[0] != tenants[1]
}

/// Reports each kind of difference between two views.
pub fn compare(invariant: &str, actual: &View, expected: &View, report: &Report) {
    report.count(format!("checked {invariant}"));
    for (id, actual, expected) in differing(actual, expected) {
        let violate = |part: &str, detail: String| report.violate(format!("{invariant}: {} {part}", id.kind), detail);
        match (actual, expected) {
            (Some(_), None) => violate("leaked", format!("{id} should not exist")),
            (None, _) => violate("missing", format!("{id} should exist")),
            (Some(actual), Some(expected)) => {
                for (path, is, should) in differing(actual, expected) {
                    let [is, should] = [is, should].map(|value| value.unwrap_or(&Value::Null));
                    let section = path.split('.').nth(1).unwrap_or_default();
                    violate(
                        if section == "labels" { &path[1..] } else { section },
                        format!("{id} has {path} = {is}, not {should}"),
                    );
                }
            }
        }
    }
}

fn project(object: &Value) -> Value {
    let (metadata, status) = (&object["metadata"], &object["status"]);
    let owners = items(metadata, "/ownerReferences").iter().map(|owner| json!([owner["kind"], owner["name"]]));
    let conditions = items(status, "/conditions").iter().map(|it| (text(it, "/type").to_owned(), it["status"].clone()));
    let mut kept: Map<String, Value> =
        STATUS_FIELDS.iter().map(|field| ((*field).to_owned(), status[field].clone())).collect();
    kept.extend(conditions);
    json!({
        "labels": metadata["labels"],
        "annotations": metadata["annotations"],
        "finalizers": items(metadata, "/finalizers").iter().filter_map(Value::as_str).collect::<BTreeSet<_>>(),
        "terminating": is_terminating(object),
        "owners": owners.collect::<Vec<_>>(),
        "spec": [&object["spec"], &object["data"], &object["subjects"], &object["roleRef"]],
        "status": kept,
    })
}
