//! Decides whether deleting or updating an object destroys data.

use super::harmless::{self, STORAGE_KEYS};
use super::volumes;
use crate::breaking;
use crate::finding::Severity;
use crate::input::{is_crd, is_namespaced, type_of};
use crate::inventory::replica::first_ordinal;
use crate::inventory::{Entry, Operation};
use crate::platform;
use crate::repository::fields::{entries, is_true, list, nodes, text};
use crate::repository::{deploying_tool, is_filled_by_controller, is_generator};
use crate::unknown::{contains_placeholder, mark_outdated, may_be};
use keeper::ObjectKey;
use keeper::prune::{Rules, has_claims};
use object::Value;
use object::selector::Labels;

const RECLAIM_POLICY: [&str; 2] = ["spec", "persistentVolumeReclaimPolicy"];
const RETENTION_POLICY: &str = "persistentVolumeClaimRetentionPolicy";

/// The groups, or single kinds of a group, that only configure something or can be derived again, unless they request
/// storage. Deleting or editing any other custom resource has an unknown effect. No field tells the two apart.
const STATELESS: &[&str] = &[
    "argoproj.io/AnalysisTemplate",
    "argoproj.io/AppProject",
    "argoproj.io/ClusterAnalysisTemplate",
    "argoproj.io/ClusterWorkflowTemplate",
    "argoproj.io/CronWorkflow",
    "argoproj.io/EventSource",
    "argoproj.io/Rollout",
    "argoproj.io/Sensor",
    "argoproj.io/WorkflowTemplate",
    "autoscaling.k8s.io",
    "bitnami.com",
    "cert-manager.io",
    "cilium.io",
    "core.oam.dev",
    "gateway.envoyproxy.io",
    "gateway.networking.k8s.io",
    "grafana.integreatly.org/GrafanaDashboard",
    "grafana.integreatly.org/GrafanaDatasource",
    "image.toolkit.fluxcd.io",
    "keda.sh",
    "metallb.io",
    "monitoring.coreos.com",
    "networking.istio.io",
    "nfd.k8s-sigs.io/NodeFeatureRule",
    "notification.toolkit.fluxcd.io",
    "operator.victoriametrics.com/VMRule",
    "operator.victoriametrics.com/VMServiceScrape",
    "route.openshift.io",
    "secrets-store.csi.x-k8s.io",
    "security.istio.io",
    "source.toolkit.fluxcd.io",
    "traefik.containo.us",
    "traefik.io",
    tenancy::api::GROUP,
];

/// The effect on data of deleting or updating an object.
pub(super) enum Loss {
    /// Data is destroyed, as the sentence explains.
    Data(String),
    /// A controller creates objects from it, and those are unknown.
    Unknown,
    /// An operator may hold data for it, and the edit of this field is not known to be harmless.
    Unproven(String),
}

/// Returns the loss from deleting any object but an Application. `cause` says why it is deleted.
pub(super) fn of_deletion(old: &Entry, cause: &str) -> Option<Loss> {
    of_deleted(&old.manifest.value, data_of(old), cause)
}

/// Like [`of_deletion`], for an object with the description of its data.
pub(super) fn of_deleted(object: &Value, data: Option<&str>, cause: &str) -> Option<Loss> {
    match data {
        Some(data) if !may_create_data(object) => Some(Loss::Data(format!("{cause}, together with {data}"))),
        _ => may_own_data(object).then_some(Loss::Unknown),
    }
}

/// Describes the data that an entry holds.
pub(super) fn data_of(entry: &Entry) -> Option<&'static str> {
    data_in(&entry.manifest.value).or(entry.has_password().then_some("the values that its chart has generated"))
}

/// Returns the loss from rendering a Secret again, whether or not its two versions differ here.
pub(super) fn of_regeneration(before: &Entry, after: &Entry, operation: Operation) -> Option<Loss> {
    let is_fixed = before.has_password() && !after.manifest.has_generated_data;
    let is_lost = match is_fixed {
        // A value that `lookup` has kept is not among the regenerated ones.
        true => before.manifest.regenerated.is_empty() || after.replaces_passwords_of(before),
        false => after.replaces_passwords_of(after),
    };
    let is_rendered = operation == Operation::Install
        || before.deployer.is_rolled_out_as(after.deployer)
        || after.is_rendered_by_each_sync();
    let is_replaced = is_lost && is_rendered;
    let rollout = if operation == Operation::Install { "installation" } else { "upgrade" };
    is_replaced.then(|| match is_fixed {
        true => Loss::Data("its chart no longer generates its values, so the present ones are replaced".to_owned()),
        false => {
            Loss::Data(format!("its chart generates new values in each {rollout}, which replace the present ones"))
        }
    })
}

/// Returns the loss from an update that keeps an object, whoever applies it. `on_deletion` returns that from deleting it for
/// some cause. `is_validated` is whether the validation reports the breaking changes of a CRD itself.
pub(super) fn of_update(
    [old, new]: [&Value; 2],
    is_validated: bool,
    on_deletion: impl FnOnce(&str) -> Option<Loss>,
) -> Option<Loss> {
    if !is_validated
        && is_crd(new)
        && let Some(change) = breaking::changes(old, new).iter().find(|it| it.severity == Severity::Error)
    {
        return Some(Loss::Data(format!("its stored objects may not fit it: {}", change.message)));
    }
    let [old_owners, owners] = [old, new].map(|object| list(object, &["metadata", "ownerReferences"]));
    let cause = "the garbage collector deletes it unless the cluster has an owner with the UID that it now names";
    let is_collected = owners.iter().any(|owner| !old_owners.contains(owner));
    is_collected.then(|| on_deletion(cause)).flatten().or_else(|| of_spec(old, new))
}

/// Returns the loss from the edits of an object's settings.
pub(super) fn of_spec(old: &Value, new: &Value) -> Option<Loss> {
    let [before, after] = [old, new].map(|volume| text(volume, &RECLAIM_POLICY));
    if before != after && !["", "Retain"].contains(&after) && !["Delete", "Recycle"].contains(&before) {
        return Some(Loss::Data("its new reclaim policy deletes its content as soon as it has no claim".to_owned()));
    }
    // A volume that names another claim is released, and then reclaimed.
    if type_of(new).2 == "PersistentVolume" && old.at(&["spec", "claimRef"]) != new.at(&["spec", "claimRef"]) {
        return Some(Loss::Unproven("spec.claimRef".to_owned()));
    }
    // External Secrets calls a generator again when the spec, a label or an annotation changes.
    let is_regenerated = has_generator(old) && old != new;
    if old.get("spec") != new.get("spec") && may_create_data(old) || is_regenerated || redirects_deployers(old, new) {
        return Some(Loss::Unknown);
    }
    let may_hold_data = has_operator_data(old) || has_operator_data(new);
    may_hold_data.then(|| harmless::unproven_field(old, new)).flatten().map(Loss::Unproven)
}

/// Returns whether another value of a field can destroy data. `deploys` is whether the object deploys and deletes others, and
/// `is_forced` whether it is recreated if its update is rejected.
pub(super) fn may_depend_on(object: &Value, field: &str, deploys: bool, is_forced: bool) -> bool {
    let is_parent = deploys || may_create_data(object) || platform::is_application(object);
    let is_data = data_in(object).is_some();
    match field {
        "metadata.name" | "metadata.namespace" => is_parent || is_data || may_own_data(object),
        _ if !field.starts_with("spec.") => false,
        _ if is_parent || is_data && is_forced => true,
        "spec.replicas" | "spec.ordinals.start" if has_claims(&key(object), object) => may_delete_when_scaled(object),
        _ if has_operator_data(object) => !harmless::allows_any_value(field),
        _ => {
            let mut outdated = object.clone();
            mark_outdated(&mut outdated, &[field.to_owned()]);
            field == RECLAIM_POLICY.join(".") || volumes::are_moved(&outdated, object)
        }
    }
}

/// Returns whether a controller creates objects from an object, which are unknown and may be data.
pub(crate) fn may_create_data(object: &Value) -> bool {
    let replicates_data = |resource: &Value| {
        let mut items = list(resource, &["rawItems"]).iter().chain(list(resource, &["namespacedItems"]));
        !list(resource, &["generators"]).is_empty() || items.any(is_at_stake)
    };
    match type_of(object) {
        (tenancy::api::GROUP, _, "TenantResource" | "GlobalTenantResource") => {
            list(object, &["spec", "resources"]).iter().any(replicates_data)
        }
        _ if !has_unknown_controller(object) || is_stateless(object) => false,
        _ => is_generator(object) || object.get("spec").is_some_and(|spec| describes_objects(spec, object)),
    }
}

/// Returns whether a resource selects an object only in its previous version, and so may prune what it has put there.
///
/// A custom resource can stand for a cluster. One controller can select it for another, so any of them counts then. For a
/// Namespace or a Tenant, the resource has to be one that `deploys` unknown objects.
pub(super) fn is_deselected(resource: &Value, deploys: bool, old: &Value, new: &Value) -> bool {
    let is_selector = |key: &str| match type_of(old) {
        ("", _, "Namespace") => deploys && key == "namespaceSelector",
        (tenancy::api::GROUP, _, "Tenant") => deploys && key == "tenantSelector",
        _ => {
            key.ends_with("Selector")
                && [resource, old].iter().all(|it| has_unknown_controller(it) && !is_stateless(it))
        }
    };
    let written = nodes(resource, |_, _| false).filter(|(key, _)| is_selector(key));
    let mut selectors = written.flat_map(|(_, selector)| Labels::from_object(selector));
    selectors.any(|selector| selector.matches_object(old) && !selector.matches_object(new))
}

/// Returns whether deleting an object can destroy data: its own, that of its operator, or that of the objects that it deploys.
pub(crate) fn is_at_stake(object: &Value) -> bool {
    data_in(object).is_some()
        || may_own_data(object)
        || deploying_tool(object).is_some()
        || platform::is_application(object)
}

/// Returns whether deleting an object may delete data that a controller has created, such as a database or a password.
pub(super) fn may_own_data(object: &Value) -> bool {
    match type_of(object) {
        ("", _, "Secret") => is_filled_by_controller(object),
        ("external-secrets.io", ..) => has_generator(object) || deletes_remote_secrets(object),
        _ => may_create_data(object) || has_unknown_controller(object) && !is_stateless(object),
    }
}

/// Returns whether an object is a custom resource whose operator may hold data for it.
pub(crate) fn has_operator_data(object: &Value) -> bool {
    has_unknown_controller(object) && may_own_data(object) || has_operator_storage(object)
}

fn has_generator(object: &Value) -> bool {
    type_of(object).0 == "external-secrets.io" && nodes(object, |_, _| false).any(|(key, _)| key == "generatorRef")
}

/// Returns whether an object is a PushSecret that deletes the secrets of its provider once it no longer names them.
fn deletes_remote_secrets(object: &Value) -> bool {
    let paths: [&[&str]; 2] = [&["spec", "deletionPolicy"], &["spec", "pushSecretSpec", "deletionPolicy"]];
    paths.iter().any(|path| may_be(object, path, "Delete"))
}

/// Returns whether an object is a custom resource whose objects are neither built nor rendered here.
pub(super) fn has_unknown_controller(object: &Value) -> bool {
    is_namespaced(object).is_none() && deploying_tool(object).is_none() && !platform::is_application(object)
}

fn is_stateless(object: &Value) -> bool {
    let (group, _, kind) = type_of(object);
    STATELESS.iter().any(|entry| *entry == group || entry.split_once('/') == Some((group, kind)))
}

/// Returns whether an operator creates volumes for a custom resource.
fn has_operator_storage(object: &Value) -> bool {
    has_unknown_controller(object) && object.get("spec").is_some_and(requests_storage)
}

/// Returns whether the spec of a custom resource names a chart or a repository, or contains the manifest of some data or of
/// a deployer.
fn describes_objects(spec: &Value, object: &Value) -> bool {
    let is_manifest = |value: &Value| value.get("apiVersion").is_some() && !value.name().is_empty();
    let leads_to_data = |value: &Value| is_data(value) || deploying_tool(value).is_some();
    let has_data = |spec| nodes(spec, |_, _| false).any(|(_, value)| is_manifest(value) && leads_to_data(value));
    let is_source = |key: &str| {
        ["artifacts", "fetch", "git", "kustomize", "repo", "repoURL", "sourceRef", "valuesContent"].contains(&key)
            || ["chart", "helm"].iter().any(|start| key.starts_with(start))
    };
    entries(spec, &[]).any(|(key, _)| is_source(key)) || data_in(object).is_none() && has_data(spec)
}

/// Returns whether an update changes how Argo CD builds or tracks objects, or edits a policy or a workflow that KubeVela
/// Applications share.
fn redirects_deployers(old: &Value, new: &Value) -> bool {
    let differs = |path: &[&str]| old.at(path) != new.at(path);
    match type_of(old) {
        ("", _, "ConfigMap") if ["argocd-cm", "argocd-cmd-params-cm"].contains(&old.name()) => {
            let sections = ["application", "helm.", "installationID", "jsonnet.", "kustomize.", "resource."];
            let mut keys = entries(old, &["data"]).chain(entries(new, &["data"])).map(|(key, _)| key);
            keys.any(|key| sections.iter().any(|section| key.starts_with(section)) && differs(&["data", key]))
        }
        ("core.oam.dev", _, "Policy" | "Workflow") => ["type", "properties", "steps"].iter().any(|key| differs(&[key])),
        _ => false,
    }
}

/// Returns whether an object is data for the manager's deletion guard, or may be so once its unknown values are set.
pub(crate) fn is_data(object: &Value) -> bool {
    let key = key(object);
    Rules::default().is_data(&key, object)
        || has_claims(&key, object) && may_be(object, &["spec", RETENTION_POLICY, "whenDeleted"], "Delete")
}

fn key(object: &Value) -> ObjectKey {
    let (group, _, kind) = type_of(object);
    ObjectKey {
        group: group.into(),
        kind: kind.into(),
        namespace: object.namespace().into(),
        name: object.name().into(),
    }
}

/// Describes the data that is lost when an object is deleted.
pub(super) fn data_in(object: &Value) -> Option<&'static str> {
    if !is_data(object) {
        // The claims that an operator creates for a custom resource usually have it as their owner.
        return has_operator_storage(object).then_some("the storage that its operator may delete");
    }
    Some(match type_of(object).2 {
        "PersistentVolumeClaim" => "the content of its volume",
        "PersistentVolume" => "its content, unless the reclaim policy retains it",
        "StatefulSet" => "its claims",
        "CustomResourceDefinition" => "its custom resources",
        _ => "everything in it",
    })
}

/// Returns whether a part of a custom resource configures lasting volumes. An embedded manifest is an object of its own.
fn requests_storage(value: &Value) -> bool {
    let mut children =
        entries(value, &[]).filter(|(key, _)| *key != "ephemeral").map(|(_, field)| field).chain(list(value, &[]));
    STORAGE_KEYS.iter().any(|key| value.get(key).is_some())
        || children.any(|child| child.get("apiVersion").is_none() && requests_storage(child))
}

/// Returns the loss from scaling down a StatefulSet, or a custom resource with its retention policy.
/// `autoscalers` returns its previous and its current autoscaler.
pub(super) fn of_scaling<'a>(
    old: &Value,
    new: &Value,
    autoscalers: impl FnOnce() -> [Option<&'a Value>; 2],
) -> Option<Loss> {
    if !may_delete_when_scaled(new) || !has_claims(&key(old), old) && !has_operator_storage(old) {
        return None;
    }
    let [before, after] = [old, new].map(|object| {
        let start = first_ordinal(object);
        start..start.saturating_add(count(object, "replicas").unwrap_or(1))
    });
    let autoscalers = autoscalers();
    let [old_range, new_range] = autoscalers.map(|autoscaler| autoscaler.map(replica_range));
    let (old_min, old_max) = old_range.unwrap_or_else(|| {
        let replicas = count(old, "replicas").unwrap_or(1);
        (replicas, replicas)
    });
    let takes_over = new_range.is_none() || count(old, "replicas") != count(new, "replicas");
    // KEDA can restore the number from before its time, which is 1 by default.
    let restores = |old: &Value| is_true(old, &["spec", "advanced", "restoreToOriginalReplicaCount"]);
    let target = count(new, "replicas").or(autoscalers[0].is_some_and(restores).then_some(1));
    let is_reset = takes_over && target.is_some_and(|replicas| replicas < old_max);
    let is_shrunk = !before.is_empty() && (after.start > before.start || after.end < before.end);
    let cause = match new_range {
        _ if is_shrunk || is_reset => "it is scaled down",
        Some((min, max)) if min < old_min || max < old_max || min < old_max && !may_delete_when_scaled(old) => {
            "its autoscaler can scale it down"
        }
        _ => {
            let specs = autoscalers.map(|autoscaler| autoscaler?.get("spec"));
            let has_unknown_range = specs.into_iter().flatten().any(contains_placeholder);
            return (has_unknown_range && specs[0] != specs[1]).then_some(Loss::Unknown);
        }
    };
    Some(Loss::Data(format!("{cause}, which deletes Pods, together with their claims")))
}

/// Returns the object that sets the replicas of a workload, such as a HorizontalPodAutoscaler or KEDA's ScaledObject.
pub(super) fn autoscaler_of<'a>(workload: &Value, mut others: impl Iterator<Item = &'a Value>) -> Option<&'a Value> {
    others.find(|other| {
        let target = ["kind", "name"].map(|key| text(other, &["spec", "scaleTargetRef", key]));
        let namespaces = [other.namespace(), workload.namespace()];
        target == [type_of(workload).2, workload.name()] && (namespaces[0] == namespaces[1] || namespaces.contains(&""))
    })
}

/// Returns the lowest and the highest number of replicas that an autoscaler sets.
fn replica_range(autoscaler: &Value) -> (i64, i64) {
    let field = |key| count(autoscaler, key);
    if type_of(autoscaler).2 != "ScaledObject" {
        return (field("minReplicas").unwrap_or(1), field("maxReplicas").unwrap_or(1));
    }
    let paused = autoscaler.annotation("autoscaling.keda.sh/paused-replicas").and_then(|text| text.parse().ok());
    let min = paused.or(field("idleReplicaCount")).or(field("minReplicaCount"));
    // These are KEDA's defaults.
    (min.unwrap_or(0), paused.or(field("maxReplicaCount")).unwrap_or(100))
}

fn count(object: &Value, key: &str) -> Option<i64> {
    object.at(&["spec", key]).and_then(Value::as_int)
}

fn may_delete_when_scaled(object: &Value) -> bool {
    may_be(object, &["spec", RETENTION_POLICY, "whenScaled"], "Delete")
}
