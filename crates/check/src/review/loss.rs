//! Decides whether deleting or updating an object destroys data.

use super::{Renderings, Review, diff};
use crate::input::{is_namespaced, qualified_name, type_of};
use crate::inventory::Entry;
use crate::platform;
use crate::repository::fields::{entries, given, list, nodes, text};
use crate::repository::{deploying_tool, is_filled_by_controller, is_generator};
use crate::unknown::may_equal;
use keeper::ObjectKey;
use keeper::prune::{Rules, has_claims};
use kinds::quantity::Quantity;
use object::Value;

/// The keys with which custom resources configure volumes.
const STORAGE_KEYS: [&str; 7] = [
    "persistence",
    "storage",
    "storageClass",
    "storageClassName",
    "volume",
    "volumeClaimTemplate",
    "volumeClaimTemplates",
];

/// The endings of the keys with which custom resources set their number of members.
const COUNT_KEYS: [&str; 8] = ["count", "instances", "members", "nodes", "replicas", "servers", "shards", "size"];

/// The groups, or single kinds of a group, that only configure something or can be derived again, unless they request
/// storage. The deletion of any other custom resource has an unknown effect. No field tells the two apart.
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
    "image.toolkit.fluxcd.io",
    "keda.sh",
    "metallb.io",
    "monitoring.coreos.com",
    "networking.istio.io",
    "notification.toolkit.fluxcd.io",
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
}

/// Returns the loss from deleting an object. `cause` says why it is deleted.
pub(super) fn of_deletion(old: &Entry, cause: &str, renderings: &Renderings) -> Option<Loss> {
    let object = &old.manifest.value;
    if platform::is_application(object) {
        let Some(objects) = renderings.before(old) else { return Some(Loss::Unknown) };
        return of_rendered(&objects, &[], |names| format!("{cause}, together with {names}"));
    }
    let generated = old.manifest.has_generated_data && !old.deployer.runs_as_hook(object);
    match data_in(object).or(generated.then_some("the values that its chart has generated")) {
        Some(data) if !may_create_data(object) => Some(Loss::Data(format!("{cause}, together with {data}"))),
        _ => may_own_data(object).then_some(Loss::Unknown),
    }
}

/// Returns the loss from an update that the server accepts.
pub(super) fn of_update(before: &Entry, after: &Entry, Review { renderings, settings, .. }: &Review) -> Option<Loss> {
    let (old, new) = (&before.manifest.value, &after.manifest.value);
    if renderings.is_affected(after) {
        let Some((previous, current)) = renderings.before(before).zip(renderings.after(after)) else {
            return Some(Loss::Unknown);
        };
        // A preview does not show in which clusters an object is.
        if placement(old) != placement(new) && !lost_objects(&previous, &[]).is_empty() {
            return Some(Loss::Unknown);
        }
        return of_rendered(&previous, &current, |names| format!("the update deletes {names}"));
    }
    if !settings.reviews {
        return None;
    }
    let [old_owners, owners] = [old, new].map(|object| list(object, &["metadata", "ownerReferences"]));
    if owners.iter().any(|owner| !old_owners.contains(owner)) {
        let cause = "the garbage collector deletes it unless the cluster has an owner with the UID that it now names";
        return of_deletion(before, cause, renderings).or_else(|| of_spec(old, new));
    }
    of_spec(old, new)
}

/// Returns the loss from the other edits of an object.
pub(super) fn of_spec(old: &Value, new: &Value) -> Option<Loss> {
    let deletes_content =
        |volume: &Value| !["", "Retain"].contains(&text(volume, &["spec", "persistentVolumeReclaimPolicy"]));
    if type_of(new).2 == "PersistentVolume" && deletes_content(new) && !deletes_content(old) {
        return Some(Loss::Data("its new reclaim policy deletes its content as soon as it has no claim".to_owned()));
    }
    let is_edited = old.get("spec") != new.get("spec");
    let pushed = remote_secrets(new);
    let drops_secret = !pushed.is_empty() && remote_secrets(old).iter().any(|secret| !pushed.contains(secret));
    let discards_data = drops_secret || may_own_data(old) && requests_removal(old, new) || alters_storage(old, new);
    (is_edited && may_create_data(old) || discards_data || redirects_deployers(old, new)).then_some(Loss::Unknown)
}

/// Returns whether an update makes a controller delete something that it has created for an object.
fn requests_removal(old: &Value, new: &Value) -> bool {
    // External Secrets deletes the Secret of the previous name, and a generator never repeats its values.
    if matches!(type_of(old), ("external-secrets.io", _, "ExternalSecret")) {
        let [before, after] =
            [old, new].map(|object| given(object, &["spec", "target", "name"]).unwrap_or(object.name()));
        return before != after;
    }
    // CloudNativePG drops a database or a schema with `ensure: absent`.
    let is_removal = |difference: &diff::Difference| {
        difference.field.ends_with(".ensure")
            && difference.new.and_then(Value::as_str).is_some_and(|state| may_equal(state, "absent"))
    };
    diff::differences("", old, new).iter().any(is_removal)
}

/// Returns the loss between two renderings of an Application. `explain` turns the names of the lost objects into a sentence.
fn of_rendered(before: &[Value], after: &[Value], explain: impl FnOnce(&str) -> String) -> Option<Loss> {
    let names = lost_objects(before, after);
    if !names.is_empty() {
        return Some(Loss::Data(explain(&names.join(", "))));
    }
    let is_unknown = |old: &Value| match after.iter().find(|new| qualified_name(new) == qualified_name(old)) {
        Some(new) => alters_storage(old, new),
        None => may_own_data(old),
    };
    before.iter().any(is_unknown).then_some(Loss::Unknown)
}

/// Returns whether an update changes or removes a setting for the volumes of a custom resource, other than by raising a
/// size, or removes members that may have those volumes.
fn alters_storage(old: &Value, new: &Value) -> bool {
    let Some(spec) = old.get("spec").filter(|_| has_unknown_controller(old)) else { return false };
    let may_lose_claims = requests_storage(spec) && scaling_policy(new) != "Retain";
    let amount = |value: Option<&Value>| Quantity::parse(value?.as_str()?).ok();
    let new_spec = new.get("spec").unwrap_or(&Value::Null);
    if may_lose_claims && loses_member(spec, new_spec) {
        return true;
    }
    diff::differences("", spec, new_spec).iter().any(|difference| {
        let is_raised =
            amount(difference.old).zip(amount(difference.new)).is_some_and(|(before, after)| before <= after);
        let is_of_storage = difference.field.split(['.', '[']).any(|key| STORAGE_KEYS.contains(&key));
        // Most operators default to one member.
        let [before, after] = [difference.old, difference.new].map(|side| side.map_or(Some(1), Value::as_int));
        let is_lowered = before.zip(after).is_some_and(|(before, after)| after < before);
        let is_count = COUNT_KEYS.iter().any(|key| difference.field.to_lowercase().ends_with(key));
        is_of_storage && difference.old.is_some() && !is_raised || may_lose_claims && is_count && is_lowered
    })
}

/// Returns whether a named item of a list is removed or renamed, at any depth. An operator may name claims after it.
fn loses_member(old: &Value, new: &Value) -> bool {
    let items = list(new, &[]);
    let is_lost = |(index, item): (usize, &Value)| match member_name(item) {
        Some(name) => {
            let successor = items.iter().find(|other| member_name(other) == Some(name));
            successor.is_none_or(|successor| loses_member(item, successor))
        }
        None => loses_member(item, items.get(index).unwrap_or(&Value::Null)),
    };
    list(old, &[]).iter().enumerate().any(is_lost)
        || entries(old, &[]).any(|(key, field)| loses_member(field, new.get(key).unwrap_or(&Value::Null)))
}

/// Returns the name of a list's item, unless the item only assigns a value, as an environment variable does.
fn member_name(item: &Value) -> Option<&str> {
    let is_setting = item.get("value").or(item.get("valueFrom")).is_some();
    given(item, &["name"]).or(given(item, &["metadata", "name"])).filter(|_| !is_setting)
}

/// Returns the data that the objects of an Application have before an update but not after it.
fn lost_objects(before: &[Value], after: &[Value]) -> Vec<String> {
    let lost = |object: &Value| {
        let name = qualified_name(object);
        match after.iter().find(|other| qualified_name(other) == name) {
            Some(successor) => {
                let autoscalers = || [autoscaler_of(object, before.iter()), autoscaler_of(successor, after.iter())];
                of_scaling(object, successor, autoscalers).map(|_| format!("claims of {name}"))
            }
            None => data_in(object).map(|_| name),
        }
    };
    before.iter().filter_map(lost).collect()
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
        "spec.replicas" | "spec.ordinals.start" => has_claims_per_replica(object) && may_delete_when_scaled(object),
        _ => false,
    }
}

/// Returns whether a controller creates objects from an object, which are unknown and may be data.
pub(super) fn may_create_data(object: &Value) -> bool {
    let replicates_data = |resource: &Value| {
        let mut items = list(resource, &["rawItems"]).iter().chain(list(resource, &["namespacedItems"]));
        !list(resource, &["generators"]).is_empty() || items.any(|item| data_in(item).is_some())
    };
    match type_of(object) {
        (tenancy::api::GROUP, _, "TenantResource" | "GlobalTenantResource") => {
            list(object, &["spec", "resources"]).iter().any(replicates_data)
        }
        _ if !has_unknown_controller(object) || is_stateless(object) => false,
        _ => is_generator(object) || object.get("spec").is_some_and(|spec| describes_objects(spec, object)),
    }
}

/// Returns whether deleting an object may delete data that a controller has created, such as a database or a password.
fn may_own_data(object: &Value) -> bool {
    match type_of(object) {
        ("", _, "Secret") => is_filled_by_controller(object),
        ("external-secrets.io", ..) => {
            nodes(object, |_, _| false).any(|(key, _)| key == "generatorRef") || !remote_secrets(object).is_empty()
        }
        _ => may_create_data(object) || has_unknown_controller(object) && !is_stateless(object),
    }
}

/// Returns the stores and the keys of a PushSecret, if its controller deletes a secret there once it is no longer named.
fn remote_secrets(object: &Value) -> Vec<&Value> {
    let spec = match type_of(object) {
        ("external-secrets.io", _, "PushSecret") => object.get("spec"),
        ("external-secrets.io", _, "ClusterPushSecret") => object.at(&["spec", "pushSecretSpec"]),
        _ => None,
    };
    let Some(spec) = spec.filter(|spec| !["", "None"].contains(&text(spec, &["deletionPolicy"]))) else {
        return Vec::new();
    };
    let keys = list(spec, &["data"]).iter().filter_map(|item| item.at(&["match", "remoteRef"]));
    list(spec, &["secretStoreRefs"]).iter().chain(keys).collect()
}

/// Returns whether an object is a custom resource whose objects are neither built nor rendered here.
fn has_unknown_controller(object: &Value) -> bool {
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

fn has_claims_per_replica(object: &Value) -> bool {
    has_claims(&key(object), object) || has_operator_storage(object)
}

/// Returns whether the spec of a custom resource names a chart or a repository, or contains the manifest of some data.
fn describes_objects(spec: &Value, object: &Value) -> bool {
    let is_manifest = |value: &Value| value.get("apiVersion").is_some() && !value.name().is_empty();
    let has_data = |spec| nodes(spec, |_, _| false).any(|(_, value)| is_manifest(value) && is_data(value));
    let is_source = |key: &str| {
        ["artifacts", "fetch", "git", "kustomize", "repo", "repoURL", "sourceRef", "valuesContent"].contains(&key)
            || ["chart", "helm"].iter().any(|start| key.starts_with(start))
    };
    entries(spec, &[]).any(|(key, _)| is_source(key)) || data_in(object).is_none() && has_data(spec)
}

/// Returns the policies and the steps of an Application that select its clusters.
fn placement(application: &Value) -> Vec<&Value> {
    let parts =
        list(application, &["spec", "policies"]).iter().chain(list(application, &["spec", "workflow", "steps"]));
    parts.filter(|part| ["topology", "env-binding", "deploy", "step-group"].contains(&text(part, &["type"]))).collect()
}

/// Returns whether an update gives Flux's operator another source or path for the whole cluster, changes how Argo CD
/// builds or tracks objects, or edits a policy or a workflow that KubeVela Applications share.
fn redirects_deployers(old: &Value, new: &Value) -> bool {
    let differs = |path: &[&str]| old.at(path) != new.at(path);
    match type_of(old) {
        (_, _, "FluxInstance") => ["name", "url", "ref", "path"].iter().any(|key| differs(&["spec", "sync", key])),
        ("", _, "ConfigMap") if ["argocd-cm", "argocd-cmd-params-cm"].contains(&old.name()) => {
            let sections = ["application", "helm.", "installationID", "jsonnet.", "kustomize.", "resource."];
            let mut keys = entries(old, &["data"]).chain(entries(new, &["data"])).map(|(key, _)| key);
            keys.any(|key| sections.iter().any(|section| key.starts_with(section)) && differs(&["data", key]))
        }
        ("core.oam.dev", _, "Policy" | "Workflow") => ["type", "properties", "steps"].iter().any(|key| differs(&[key])),
        _ => false,
    }
}

/// Returns whether an object is data for the manager's deletion guard.
pub(crate) fn is_data(object: &Value) -> bool {
    Rules::default().is_data(&key(object), object)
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
fn data_in(object: &Value) -> Option<&'static str> {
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
    if !may_delete_when_scaled(new) || !has_claims_per_replica(old) {
        return None;
    }
    let [before, after] = [old, new].map(|object| {
        let start = object.at(&["spec", "ordinals", "start"]).and_then(Value::as_int).unwrap_or_default();
        start..start.saturating_add(count(object, "replicas").unwrap_or(1))
    });
    let [old_range, new_range] = autoscalers().map(|autoscaler| autoscaler.map(replica_range));
    let (old_min, old_max) = old_range.unwrap_or_else(|| {
        let replicas = count(old, "replicas").unwrap_or(1);
        (replicas, replicas)
    });
    let takes_over = new_range.is_none() || count(old, "replicas") != count(new, "replicas");
    let is_reset = takes_over && count(new, "replicas").is_some_and(|replicas| replicas < old_max);
    let is_shrunk = !before.is_empty() && (after.start > before.start || after.end < before.end);
    let cause = match new_range {
        _ if is_shrunk || is_reset => "it is scaled down",
        Some((min, max)) if min < old_min || max < old_max || min < old_max && !may_delete_when_scaled(old) => {
            "its autoscaler can scale it down"
        }
        _ => return None,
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
    may_equal(scaling_policy(object), "Delete")
}

fn scaling_policy(object: &Value) -> &str {
    text(object, &["spec", "persistentVolumeClaimRetentionPolicy", "whenScaled"])
}
