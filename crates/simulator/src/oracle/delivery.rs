//! A status that reports success is true: the declared objects exist with their content.

use super::Facts;
use super::declarations::{Cluster, Condition, Declaration, is_ready};
use super::ledger::Ledger;
use super::leftovers::listings;
use crate::id::{CRD, CUSTOM_GROUP, Id, MANAGED_BY, annotation, is_terminating, items, label, marks, text};
use crate::state::State;
use crate::user::is_listed_as_healthy;
use serde_json::Value;
use std::collections::BTreeMap;

/// Checks a cluster that has recovered.
pub fn check(facts: &Facts, member: Option<&State>) {
    let &Facts { state, ledger, report } = facts;
    let mut claims = BTreeMap::new();
    for declaration in &ledger.declarations {
        let Declaration { id, cluster, item, .. } = declaration;
        let claim = *claims.entry(&item.parent).or_insert_with(|| claim(facts, &item.parent));
        let cluster_state = if *cluster == Cluster::Local { Some(state) } else { member };
        let (Some(claim), Some(cluster_state)) = (claim, cluster_state) else { continue };
        let is_covered = match claim {
            Claim::Success => true,
            Claim::RolledBack => id.kind == "Deployment",
            Claim::Unhindered => cluster_state.get(id).is_none(),
        };
        if !is_covered || !is_due(facts, declaration) {
            continue;
        }
        report.count("checked delivery");
        let missing_pod = || missing_pod(cluster_state, id).filter(|_| claim == Claim::Success);
        if let Some((defect, detail)) = defect(ledger, cluster_state, declaration).or_else(missing_pod) {
            let (invariant, words) = match claim {
                Claim::Success => ("false success", "reports success"),
                Claim::RolledBack => ("rollback without effect", "was rolled back"),
                Claim::Unhindered => ("no progress", "has nothing to wait for"),
            };
            let place = if *cluster == Cluster::Local { "" } else { " in a member cluster" };
            let signature = format!("{invariant}: {} {defect}{place} ({})", id.kind, item.parent.kind);
            report.violate(signature, format!("{} {words}, but {id} {detail}", item.parent));
        }
    }
}

/// Returns the ConfigMaps and Secrets that all their parents are Ready with and protect.
pub fn protected(state: &State, ledger: &Ledger) -> Vec<Id> {
    let mut verdicts = BTreeMap::new();
    for Declaration { id, tenant, item, .. } in &ledger.declarations {
        let is_in_tenant = tenant.is_empty() || state.tenant_of(&id.namespace) == tenant;
        // A false condition leaves an existing object alone, unless the policy adopts it within its tenant.
        let is_adopted = |object| item.policy.adopts && ["", tenant].contains(&annotation(object, marks::TENANT));
        let is_unmanaged = |object| label(object, MANAGED_BY).is_empty() || ledger.may_be_forgotten(id);
        let is_left_alone = item.policy.condition != Condition::None
            && state.get(id).is_some_and(|object| is_unmanaged(object) && !is_adopted(object) || is_frozen(state, id));
        let is_protected = item.policy.protects && is_in_tenant && !is_left_alone && is_ready(state, &item.parent);
        *verdicts.entry(id).or_insert(true) &= is_protected && !is_across_tenants(state, id, &item.parent);
    }
    let is_probed = |id: &Id| ["ConfigMap", "Secret"].contains(&id.kind.as_str()) && !ledger.is_doomed(state, id);
    verdicts.into_iter().filter(|(id, verdict)| *verdict && is_probed(id)).map(|(id, _)| id.clone()).collect()
}

/// Returns whether a replication that is cordoned or holds an object has not left it to another one, whatever its spec declares.
fn is_frozen(state: &State, id: &Id) -> bool {
    let is_cordoned = |parent| state.get(parent).is_some_and(|it| it["spec"]["cordoned"] == true);
    listings(state, id).any(|(parent, entry)| is_cordoned(parent) || entry["status"]["hold"].is_object())
}

/// Returns the parents that may no longer write one of their objects. They notice that only when they next try.
pub fn locked_out<'a>(state: &State, ledger: &'a Ledger) -> Vec<&'a Id> {
    let records = ledger.entries().flat_map(|(id, entry)| entry.records.keys().map(move |parent| (id, parent)));
    let in_tenants = records.filter(|(_, parent)| state.is_or_was_in_tenant(&parent.namespace));
    let locked =
        in_tenants.filter(|(id, parent)| state.is_cordoned(id.place()) || is_across_tenants(state, id, parent));
    locked.map(|(_, parent)| parent).collect()
}

/// The reason why a user expects the spec of a parent to be in effect.
#[derive(Clone, Copy, PartialEq)]
enum Claim {
    Success,
    /// An Application was rolled back, and neither a tenant nor an approval can hold that up.
    RolledBack,
    /// A replication fails for some objects, but nothing keeps it from creating the others.
    Unhindered,
}

fn claim(&Facts { state, ledger, .. }: &Facts, id: &Id) -> Option<Claim> {
    let parent = state.living(id)?;
    if is_ready(state, id) && (id.kind != "Application" || is_listed_as_healthy(parent)) {
        return Some(Claim::Success);
    }
    if id.kind.ends_with("TenantResource") {
        let spec = &parent["spec"];
        // After a restore, it can wait a day for its data. Only a mark tells where a dependency fails.
        let is_unknown = |it: &Value| {
            let dependency = state.living(&id.sibling(&id.kind, text(it, "/name")));
            dependency.is_none_or(|dependency| annotation(dependency, marks::FAILS_IN).is_empty())
        };
        let may_wait =
            spec["cordoned"] == true || items(spec, "/dependsOn").iter().any(is_unknown) || ledger.was_restored;
        return (!may_wait && spec["serviceAccount"].is_null()).then_some(Claim::Unhindered);
    }
    let is_unhindered = parent["spec"]["workflow"].is_null() && !state.is_or_was_in_tenant(&id.namespace);
    (ledger.is_rolled_back(id) && is_unhindered).then_some(Claim::RolledBack)
}

/// Returns whether the manual promises that a declared object exists.
pub fn is_due(facts: &Facts, declaration: &Declaration) -> bool {
    let (Facts { state, ledger, .. }, Declaration { id, item, .. }) = (facts, declaration);
    let is_healed = match item.policy.condition {
        Condition::None => true,
        Condition::Once => item.parent.kind != "ResourcePermit" && !ledger.awaits_resync(state, id),
        Condition::Other => false,
    };
    let fails_in = state.get(&item.parent).map_or("", |parent| annotation(parent, marks::FAILS_IN));
    let is_rendered =
        fails_in.is_empty() || state.namespace(&id.namespace).is_some_and(|it| label(it, "part") != fails_in);
    // A Job removes itself, and a changed definition takes effect only with the next version.
    is_healed && is_rendered && is_writable(facts, declaration) && id.kind != "Job" && item.defined_by.is_none()
}

/// Returns whether a declared object has a namespace and a kind, and its parent may write it.
pub fn is_writable(&Facts { state, ledger, .. }: &Facts, Declaration { id, tenant, item, .. }: &Declaration) -> bool {
    let is_served = || state.of_kind(CRD).any(|(_, it)| !is_terminating(it) && text(it, "/spec/names/kind") == id.kind);
    let has_place = !ledger.is_doomed(state, id) && (!id.api_version().starts_with(CUSTOM_GROUP) || is_served());
    let is_in_tenant = tenant.is_empty() || id.kind == "Namespace" || state.tenant_of(&id.namespace) == tenant;
    has_place && is_in_tenant && !state.is_cordoned(id.place()) && !is_across_tenants(state, id, &item.parent)
}

/// Returns whether a parent in the namespace of a tenant has lost that tenant, or the object is outside it.
fn is_across_tenants(state: &State, id: &Id, parent: &Id) -> bool {
    let home = state.tenant_of(&parent.namespace);
    state.is_or_was_in_tenant(&parent.namespace) && (home.is_empty() || home != state.tenant_of(id.place()))
}

/// A way in which an object fails its user, as a word and as the end of a sentence.
type Defect = (&'static str, String);

/// Returns how an object differs from its declaration.
pub fn defect(ledger: &Ledger, state: &State, declaration: &Declaration) -> Option<Defect> {
    let Declaration { id, cluster, item, .. } = declaration;
    let Some(object) = state.get(id) else { return Some(("missing", "does not exist".to_owned())) };
    let parents = ledger.declarations.iter().filter(|other| other.id == *id && other.cluster == *cluster).count();
    if is_terminating(object) || item.policy.condition != Condition::None || parents > 1 {
        return None;
    }
    for (pointer, declared) in &item.content {
        let actual = object.pointer(pointer).unwrap_or(&Value::Null);
        if actual != declared {
            return Some(("differs", format!("has {pointer} = {actual}, not {declared}")));
        }
    }
    None
}

/// Returns the defect of a Deployment that has no ready Pod with its image.
pub fn missing_pod(state: &State, id: &Id) -> Option<Defect> {
    let object = state.living(id).filter(|_| id.kind == "Deployment")?;
    let image = text(object, "/spec/template/spec/containers/0/image");
    let pods = state.of_kind("Pod").filter(|(pod, it)| pod.namespace == id.namespace && label(it, "app") == id.name);
    let is_running = pods.map(|(_, pod)| pod).any(|pod| {
        text(pod, "/spec/containers/0/image") == image && pod["status"]["containerStatuses"][0]["ready"] == true
    });
    (!is_running).then(|| ("not running", format!("has no ready Pod with the image {image}")))
}
