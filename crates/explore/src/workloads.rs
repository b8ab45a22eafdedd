//! Decides whether the Pods of the operator's workloads would run on a real node.

use crate::generate;
use crate::state::{Checkpoint, Id, Object, flatten, is_within, text};
use serde_json::{Value, json};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// The ends of the paths by which a Pod template refers to an object that its Pods need, with the object's kind.
pub(crate) const REFERENCES: [(&str, &str); 9] = [
    (".persistentVolumeClaim.claimName", "PersistentVolumeClaim"),
    (".serviceAccountName", "ServiceAccount"),
    (".secret.secretName", "Secret"),
    (".secret.name", "Secret"),
    (".secretRef.name", "Secret"),
    (".secretKeyRef.name", "Secret"),
    (".configMap.name", "ConfigMap"),
    (".configMapRef.name", "ConfigMap"),
    (".configMapKeyRef.name", "ConfigMap"),
];

/// Returns the workloads, Jobs and Pods that are meant to run and do not, unless they only wait for a later step.
pub(crate) fn stalled(states: &[Checkpoint]) -> BTreeSet<&Id> {
    let mut histories = BTreeMap::<&Id, Vec<bool>>::new();
    for object in states.iter().flat_map(|state| &state.objects) {
        let has = |path: &str, value: Value| object.fields.get(path) == Some(&value);
        let has_started = match object.id.builtin_kind() {
            "Pod" => !has(".status.phase", "Pending".into()),
            "Job" if !has(".spec.suspend", true.into()) => count(object, [".status.succeeded", ".status.failed"]) > 0,
            _ if object.id.is_workload() && count(object, [".spec.replicas", ".status.desiredNumberScheduled"]) > 0 => {
                ready_pods(object) > 0
            }
            _ => continue,
        };
        histories.entry(&object.id).or_default().push(has_started);
    }
    histories.into_iter().filter(|(_, history)| !is_sound(history)).map(|(id, _)| id).collect()
}

/// Returns the workloads that have asked for Pods in one state, and for none in another.
pub(crate) fn scaled_to_zero<'a>(before: &Checkpoint, after: &'a Checkpoint) -> BTreeSet<&'a Id> {
    let has_run = |id: &Id| before.objects.iter().any(|old| old.id == *id && old.desired_pods() > 0);
    let idle = after.objects.iter().filter(|object| object.id.is_workload() && object.desired_pods() == 0);
    idle.map(|object| &object.id).filter(|id| has_run(id)).collect()
}

/// Returns whether something that is checked after each step starts to hold at some step, and then holds for good.
fn is_sound(history: &[bool]) -> bool {
    history.is_sorted() && history.contains(&true)
}

/// Returns whether a workload of a state has a Pod that is not ready.
pub(crate) fn has_unready_pods(state: &Checkpoint) -> bool {
    let mut workloads = state.objects.iter().filter(|object| object.id.is_workload());
    workloads
        .any(|workload| count(workload, [".status.replicas", ".status.desiredNumberScheduled"]) > ready_pods(workload))
}

fn ready_pods(workload: &Object) -> u64 {
    count(workload, [".status.readyReplicas", ".status.numberReady"])
}

/// Returns a number of Pods, given the two paths at which it can be.
fn count(workload: &Object, paths: [&str; 2]) -> u64 {
    paths.iter().find_map(|path| workload.fields.get(*path)?.as_u64()).unwrap_or_default()
}

/// An object that Pods need, and possibly one of its keys.
pub(crate) type Need = (Id, Option<String>);

/// Returns the workloads with an unmet need, each with that need, unless they only wait for a later step. Simulated Pods
/// start without most objects, which lets the exploration continue if another product would create one.
pub(crate) fn missing_references(states: &[Checkpoint]) -> BTreeSet<(&Id, Need)> {
    let mut histories = BTreeMap::<(&Id, Need), Vec<bool>>::new();
    for (step, state) in states.iter().enumerate() {
        for workload in state.objects.iter().filter(|object| !object.is_terminating()) {
            // A Job or a Pod has needed its objects only when it started.
            let starts_once = matches!(workload.id.builtin_kind(), "Job" | "Pod");
            let earlier = || states[..=step].iter().filter(move |_| starts_once).flat_map(Checkpoint::mentioned);
            for (needed, key) in needs(workload) {
                let has_key = |object: &Object, key| {
                    ["data", "binaryData"].iter().any(|map| object.fields.contains_key(&format!(".{map}.{key}")))
                };
                let objects = state.objects.iter().map(Arc::as_ref).chain(earlier());
                let mut targets = objects.filter(|object| needed.stands_for(&object.id));
                let is_met = targets.any(|object| key.as_ref().is_none_or(|key| has_key(object, key)));
                histories.entry((&workload.id, (needed, key))).or_default().push(is_met);
            }
        }
    }
    histories.into_iter().filter(|(_, history)| !is_sound(history)).map(|(reference, _)| reference).collect()
}

/// Returns the workloads that have kept their Pod template during a step, each with an input whose data has changed.
pub(crate) fn kept_templates<'a>(before: &Checkpoint, after: &'a Checkpoint) -> Vec<(&'a Id, Id)> {
    let has_new_data = |input: &Id| after.updated.iter().any(|(id, path)| id == input && is_within(path, ".data"));
    let is_kept = |workload: &&Arc<Object>| {
        let is_same = |old: &Arc<Object>| {
            old.uid == workload.uid && old.digests.get(Object::TEMPLATE) == workload.digests.get(Object::TEMPLATE)
        };
        workload.id.is_workload() && before.objects.iter().any(is_same)
    };
    let changed_input = |workload: &'a Arc<Object>| {
        Some((&workload.id, references(workload).into_iter().map(|((input, _), _)| input).find(has_new_data)?))
    };
    after.objects.iter().filter(is_kept).filter_map(changed_input).collect()
}

/// Returns the path of the Pod spec of an object that runs Pods.
pub(crate) fn pod_spec(id: &Id) -> Option<&'static str> {
    match id.builtin_kind() {
        "Pod" => Some(".spec"),
        "CronJob" => Some(".spec.jobTemplate.spec.template.spec"),
        kind => (kind == "Job" || id.is_workload()).then_some(".spec.template.spec"),
    }
}

/// Returns whether the Pods of a workload mount a claim.
pub(crate) fn mounts(workload: &Object, claim: &Id) -> bool {
    claim.builtin_kind() == "PersistentVolumeClaim"
        && needs(workload).iter().any(|(needed, _)| claim.stands_for(needed))
}

/// Returns the claims that a step has deleted and not replaced, although Pods that are meant to run still use them.
///
/// If the step `deletes_resource`, only the workloads of the remaining custom resources count. Any other workload has
/// lost its purpose, or is the user's own.
pub(crate) fn deleted_claims_in_use(state: &Checkpoint, deletes_resource: bool) -> BTreeSet<&Id> {
    let live = || state.objects.iter().filter(|object| !object.is_terminating());
    let resources = live().map(|object| &object.id).filter(|id| id.builtin_kind().is_empty()).collect();
    let owned = state.dependents(&resources);
    let workloads = || live().filter(|workload| !deletes_resource || owned.contains(&workload.id));
    let deleted = state.deleted.iter().filter(|object| object.has_content()).map(|object| &object.id);
    let unreplaced = deleted.filter(|claim| live().all(|object| object.id != **claim));
    unreplaced.filter(|claim| workloads().any(|workload| uses(workload, claim))).collect()
}

/// Returns whether one of the Pods that a workload is meant to run has a claim.
fn uses(workload: &Object, claim: &Id) -> bool {
    let first = workload.fields.get(".spec.ordinals.start").and_then(Value::as_u64).unwrap_or_default();
    let ordinals = first..first.saturating_add(workload.desired_pods());
    let ordinal = claim.name.rsplit('-').next().and_then(|suffix| suffix.parse().ok());
    match ordinal.filter(|_| workload.has_template_of(claim)) {
        Some(ordinal) => ordinals.contains(&ordinal),
        None => !ordinals.is_empty() && mounts(workload, claim),
    }
}

/// Returns the objects without which the Pods of a workload do not start.
fn needs(workload: &Object) -> BTreeSet<Need> {
    references(workload).into_iter().filter(|(_, is_optional)| !is_optional).map(|(need, _)| need).collect()
}

/// Returns the objects that the Pods of a workload use, each with whether it is optional.
fn references(workload: &Object) -> BTreeSet<(Need, bool)> {
    let mut used = BTreeSet::new();
    let spec = pod_spec(&workload.id);
    for (path, name) in workload.fields.iter().filter(|(path, _)| spec.is_some_and(|spec| is_within(path, spec))) {
        let Some((_, kind)) = REFERENCES.iter().find(|(end, _)| path.ends_with(end)) else { continue };
        let sibling = |key| workload.fields.get(&format!("{}.{key}", path.rsplit_once('.')?.0));
        // A claim template replaces the volume of the same name.
        let is_replaced = workload.fields.iter().any(|(field, volume)| {
            is_within(field, ".spec.volumeClaimTemplates")
                && field.ends_with(".metadata.name")
                && is_within(path, &format!(".spec.template.spec.volumes.{}", text(volume)))
        });
        if !is_replaced {
            let object = json!({"kind": kind, "metadata": {"namespace": workload.id.namespace, "name": name}});
            let need = (Id::of(&object), sibling("key").map(|key| text(key).to_owned()));
            used.insert((need, sibling("optional") == Some(&Value::Bool(true))));
        }
    }
    used
}

/// Returns whether the operator leaves a missing object to others: a custom resource or an annotation has its name, as
/// the user's sample or a request for a certificate does, or the name comes from a generated edit.
pub(crate) fn is_left_to_others((missing, key): &Need, states: &[Checkpoint]) -> bool {
    let objects = || states.iter().flat_map(|state| &state.objects);
    // Many operators record the name of the owner in an annotation.
    let names_owner = objects().any(|object| object.id.builtin_kind().is_empty() && object.id.name == missing.name);
    let requests = |object: &Object| {
        let parent = match object.id.builtin_kind() {
            "" => ".spec",
            _ if names_owner => return false,
            _ => ".metadata.annotations",
        };
        object.fields.iter().any(|(path, value)| is_within(path, parent) && *value == *missing.name)
    };
    key.iter().chain([&missing.name]).any(|name| name.contains(generate::WORD)) || objects().any(|it| requests(it))
}

/// Returns the workloads whose Pod template has a part of an edit's `value` in a `fresh` cluster, and is the same before
/// and after that edit in an existing one.
pub(crate) fn without_value<'a>(value: &Value, edited: [&Checkpoint; 2], fresh: &'a Checkpoint) -> Vec<&'a Id> {
    let parts = Vec::from_iter(flatten(value, |_| false).into_values());
    let is_ignored = |workload: &&Arc<Object>| {
        let [Some(before), Some(after)] = edited.map(|state| state.objects.iter().find(|it| it.id == workload.id))
        else {
            return false;
        };
        let mut received = template(workload).filter(|(_, field)| parts.contains(field));
        template(before).eq(template(after)) && received.any(|(path, field)| after.fields.get(path) != Some(field))
    };
    fresh.objects.iter().filter(|it| it.id.is_workload()).filter(is_ignored).map(|workload| &workload.id).collect()
}

fn template(workload: &Object) -> impl Iterator<Item = (&String, &Value)> {
    workload.fields.iter().filter(|(path, _)| is_within(path, ".spec.template"))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::state::Rules;

    #[test]
    fn a_claim_is_in_use_only_while_its_pod_is_meant_to_run() {
        let reduce = |object| Arc::new(Rules::default().reduce(object).unwrap());
        let claim = reduce(json!({"kind": "PersistentVolumeClaim", "metadata": {"name": "data-a-1"}}));
        let resource = reduce(json!({"apiVersion": "a.io/v1", "kind": "Db", "metadata": {"name": "remaining"}}));
        let pod = json!({"volumes": [{"name": "data", "persistentVolumeClaim": {"claimName": "data-a-1"}}]});
        let deployment = |replicas| json!({"replicas": replicas, "template": {"spec": pod}});
        let templates = json!([{"metadata": {"name": "data"}}]);
        let set = |replicas, start| json!({"replicas": replicas, "ordinals": {"start": start}, "volumeClaimTemplates": templates});
        // The expected counts are those without and with the deletion of a custom resource.
        for (kind, spec, owner, expected) in [
            ("Deployment", deployment(1), "remaining", [1, 1]),
            ("Deployment", deployment(1), "deleted", [1, 0]),
            ("Deployment", deployment(0), "remaining", [0, 0]),
            ("StatefulSet", set(2, 0), "remaining", [1, 1]),
            ("StatefulSet", set(1, 0), "remaining", [0, 0]),
            ("StatefulSet", set(2, 2), "remaining", [0, 0]),
            ("Pod", pod.clone(), "remaining", [1, 1]),
        ] {
            let metadata = json!({"name": "a", "ownerReferences": [{"kind": "Db", "name": owner}]});
            let objects = vec![resource.clone(), reduce(json!({"kind": kind, "metadata": metadata, "spec": spec}))];
            let state = Checkpoint { objects, deleted: vec![claim.clone()], ..Checkpoint::default() };
            let found = [false, true].map(|deletes_resource| deleted_claims_in_use(&state, deletes_resource).len());
            assert_eq!(found, expected, "{kind} {spec} {owner}");
        }
    }

    #[test]
    fn a_workload_must_get_a_ready_pod_and_keep_one() {
        let replicated = |wanted, ready| json!({"spec": {"replicas": wanted}, "status": {"readyReplicas": ready}});
        let daemons = |wanted, ready| json!({"status": {"desiredNumberScheduled": wanted, "numberReady": ready}});
        for (kind, versions, expected) in [
            ("Deployment", vec![json!({"spec": {"replicas": 1}})], 1),
            ("Deployment", vec![replicated(0, 0)], 0),
            ("StatefulSet", vec![replicated(3, 0), replicated(0, 0)], 1),
            ("StatefulSet", vec![replicated(3, 0), replicated(3, 1)], 0),
            ("StatefulSet", vec![replicated(3, 1), replicated(3, 0), replicated(3, 1)], 1),
            ("DaemonSet", vec![daemons(1, 0)], 1),
            ("DaemonSet", vec![daemons(1, 1)], 0),
            ("DaemonSet", vec![daemons(0, 0)], 0),
            ("Pod", vec![json!({"status": {"phase": "Pending"}})], 1),
            ("Pod", vec![json!({"status": {"phase": "Succeeded"}})], 0),
            ("Job", vec![json!({"status": {"active": 1}})], 1),
            ("Job", vec![json!({"spec": {"suspend": true}}), json!({"status": {"succeeded": 1}})], 0),
        ] {
            let states = Vec::from_iter(versions.iter().cloned().map(|mut object| {
                object["kind"] = kind.into();
                object["metadata"] = json!({});
                Checkpoint { objects: vec![Rules::default().reduce(object).unwrap().into()], ..Checkpoint::default() }
            }));
            assert_eq!(stalled(&states).len(), expected, "{kind} {versions:?}");
        }
    }

    #[test]
    fn a_stalled_rollout_has_unready_pods() {
        for (status, expected) in [
            (json!({"replicas": 4, "readyReplicas": 3}), true),
            (json!({"replicas": 1}), true),
            (json!({"desiredNumberScheduled": 2, "numberReady": 1}), true),
            (json!({"replicas": 3, "readyReplicas": 3}), false),
            (json!({"replicas": 0}), false),
        ] {
            let object = Rules::default().reduce(json!({"kind": "StatefulSet", "metadata": {}, "status": status}));
            let state = Checkpoint { objects: vec![object.unwrap().into()], ..Checkpoint::default() };
            assert_eq!(has_unready_pods(&state), expected, "{status}");
        }
    }

    #[test]
    fn a_reference_is_missing_unless_it_is_optional_or_exists() {
        let volume = |secret| json!({"volumes": [{"name": "tls", "secret": secret}]});
        let variable =
            |key| json!({"containers": [{"env": [{"valueFrom": {"secretKeyRef": {"name": "db", "key": key}}}]}]});
        for (pod, expected) in [
            (json!({"serviceAccountName": "db"}), "ServiceAccount shop/db"),
            (
                json!({"containers": [{"name": "a", "envFrom": [{"configMapRef": {"name": "db"}}]}]}),
                "ConfigMap shop/db",
            ),
            (volume(json!({"secretName": "other"})), "Secret shop/other"),
            (volume(json!({"secretName": "other", "optional": true})), ""),
            (volume(json!({"secretName": "db"})), ""),
            (variable("password"), ""),
            (variable("other"), "Secret shop/db"),
        ] {
            let metadata = json!({"namespace": "shop", "name": "db"});
            let objects = [
                json!({"kind": "Deployment", "metadata": metadata, "spec": {"template": {"spec": pod}}}),
                json!({"kind": "Secret", "metadata": metadata, "data": {"password": "YQ=="}}),
            ];
            let [workload, secret] =
                objects.map(|object| std::sync::Arc::new(Rules::default().reduce(object).unwrap()));
            let mut states = [vec![workload.clone()], vec![workload, secret]]
                .map(|objects| Checkpoint { objects, ..Checkpoint::default() });
            let missing: String = missing_references(&states).iter().map(|(_, (id, _))| id.to_string()).collect();
            assert_eq!(missing, expected, "{pod}");
            states.reverse();
            assert_eq!(missing_references(&states).is_empty(), pod.to_string().contains("optional"), "{pod}");
        }
    }

    #[test]
    fn a_job_needs_its_objects_only_once() {
        let metadata = json!({"name": "a"});
        let [job, account] = [
            json!({"kind": "Job", "metadata": metadata, "spec": {"template": {"spec": {"serviceAccountName": "a"}}}}),
            json!({"kind": "ServiceAccount", "metadata": metadata}),
        ]
        .map(|object| Arc::new(Rules::default().reduce(object).unwrap()));
        let states =
            [vec![job.clone(), account], vec![job]].map(|objects| Checkpoint { objects, ..Checkpoint::default() });
        assert_eq!([&states[..], &states[1..]].map(|states| missing_references(states).len()), [0, 1]);
    }

    #[test]
    fn a_missing_object_is_left_to_others_only_if_something_requests_it() {
        let missing = (Id::of(&json!({"kind": "Secret", "metadata": {"name": "tls"}})), None);
        for (object, expected) in [
            (json!({"apiVersion": "a.io/v1", "metadata": {}, "spec": {"secretName": "tls"}}), true),
            (json!({"kind": "Service", "metadata": {"annotations": {"a.io/certificate": "tls"}}}), true),
            (json!({"apiVersion": "a.io/v1", "metadata": {"name": "tls"}, "status": {"secret": "tls"}}), false),
            (
                json!({"kind": "Service", "metadata": {"labels": {"app": "tls"}}, "spec": {"selector": {"app": "tls"}}}),
                false,
            ),
        ] {
            let objects = vec![Rules::default().reduce(object.clone()).unwrap().into()];
            assert_eq!(
                is_left_to_others(&missing, &[Checkpoint { objects, ..Checkpoint::default() }]),
                expected,
                "{object}"
            );
        }
    }
}
