//! The ways in which a state may depend on earlier steps, and so differ from that of a new cluster.

use crate::edit::to_json;
use crate::evidence::{condition_type, is_setback, names_phase};
use crate::inputs::fresh;
use crate::leaks::has_hash;
use crate::scenario::{Action, Manifest, Step};
use crate::state::{Checkpoint, Id, Object, Readiness, Rules, Symptom, is_replicated, is_within, mentions_volume};
use crate::workloads::mounts;
use kinds::quantity::Quantity;
use std::collections::{BTreeSet, HashSet};

/// The kinds that operators keep on purpose, because they hold data or a record of past work.
const RETAINED: [&str; 6] =
    ["PersistentVolumeClaim", "PersistentVolume", "Secret", "Namespace", "CustomResourceDefinition", "Job"];

/// The immutable field of a StatefulSet that keeps the first size of its claims.
const CLAIM_TEMPLATES: &str = "spec.volumeClaimTemplates";

/// The differences from a new cluster, by their significance.
#[derive(Debug, Default)]
pub(crate) struct Differences {
    /// Those that may be intended.
    pub tolerated: Vec<Symptom>,
    pub wrong: Vec<Symptom>,
}

/// Sorts the differences between the state after some steps and that of a new cluster.
///
/// A default that a webhook or the operator has stored in the user's `spec` may differ, but it excuses nothing else. If
/// other fields are wrong, it follows them as their likely cause. What the operator has `written` to a built-in object of
/// the user, such as a sidecar, is its work and no default.
pub(crate) fn classify(
    actions: &[Action],
    state: &Checkpoint,
    written: &BTreeSet<Id>,
    differences: Vec<Symptom>,
) -> Differences {
    let fresh = fresh(actions);
    let mut classified = Differences::default();
    let mut defaults = Vec::new();
    let is_edit = actions.split_last().is_some_and(|(last, earlier)| {
        !matches!(last.step, Step::Delete(_)) && earlier.iter().any(|action| action.overlaps(last))
    });
    let objects = |is_selected: &dyn Fn(&Symptom) -> bool| {
        Vec::from_iter(differences.iter().filter(|it| is_selected(it)).filter_map(Symptom::object).cloned())
    };
    let mut reporting = objects(&|difference| is_setback(difference, Some(state)) || is_volume_report(difference));
    reporting.extend(state.volume_warnings.iter().cloned());
    let may_be_intended = |difference: &Symptom| {
        let is_reported = |object: &Id| reporting.iter().any(|resource| may_concern(state, object, resource));
        may_be_intended(difference, state, is_edit, difference.object().is_some_and(is_reported))
    };
    let immutable = objects(&|difference| {
        matches!(difference, Symptom::Field { field, .. } if is_within(field, "spec") && !is_within(field, "spec.template.metadata"))
            && may_be_intended(difference)
    });
    for difference in differences {
        // An operator may report that it cannot apply an edit to the immutable field of a volume. It can replace a Job.
        let explains = |cause: &Id, object: &Id| {
            cause == object || cause.builtin_kind() != "Job" && may_concern(state, cause, object)
        };
        let keeps_immutable =
            difference.object().is_some_and(|object| immutable.iter().any(|cause| explains(cause, object)));
        let may_have_defaults = |id: &Id| id.builtin_kind().is_empty() || !written.contains(id);
        // The server keeps a key that has left the `stringData` of a manifest.
        let is_kept_key = matches!(&difference, Symptom::Field { object, field, expected: None, .. }
            if object.builtin_kind() == "Secret" && is_within(field, "data") && fresh.iter().any(|it| it.declares(object)));
        if difference.object().is_some_and(may_have_defaults) && (is_kept_key || is_default(&difference, &fresh)) {
            defaults.push(difference);
        } else if may_be_intended(&difference) && (keeps_immutable || !is_setback(&difference, Some(state)))
            || keeps_immutable && is_condition(&difference)
            || is_autoscaled(&difference, state)
        {
            classified.tolerated.push(difference);
        } else {
            classified.wrong.push(difference);
        }
    }
    if classified.wrong.is_empty() {
        classified.tolerated.splice(..0, defaults);
    } else {
        classified.wrong.extend(defaults);
    }
    classified
}

/// Returns whether a difference is in the `spec` of one of the `fresh` manifests, and its expected value is not theirs.
pub(crate) fn is_default(difference: &Symptom, fresh: &[Action]) -> bool {
    let Symptom::Field { object, field, .. } = difference else { return false };
    let manifest = fresh.iter().flat_map(|action| &action.manifests).find(|it| it.declares(object));
    is_within(field, "spec") && manifest.is_some_and(|manifest| !expects_declared_value(manifest, difference))
}

/// Returns whether the new cluster has kept the manifest's own value in a field that differs.
fn expects_declared_value(manifest: &Manifest, difference: &Symptom) -> bool {
    let Symptom::Field { field, expected: Some(expected), .. } = difference else { return false };
    let object = to_json(&manifest.object);
    let Some(declared) = Rules::default().with_literals(&object.to_string()).reduce(object) else { return false };
    declared.fields.get(&format!(".{field}")).map(ToString::to_string).as_ref() == Some(expected)
}

/// Returns whether a difference is in the replicas of a workload that has an autoscaler.
pub(crate) fn is_autoscaled(difference: &Symptom, state: &Checkpoint) -> bool {
    matches!(difference, Symptom::Field { object, field, .. }
        if field.to_lowercase().ends_with("replicas") && state.is_autoscaled(object))
}

fn is_condition(difference: &Symptom) -> bool {
    matches!(difference, Symptom::Field { field, .. } if is_within(field, "status") && condition_type(field).is_some())
}

/// Returns whether the status of a custom resource reports something about a volume that a new cluster's does not.
fn is_volume_report(difference: &Symptom) -> bool {
    let Symptom::Field { object, field, actual: Some(actual), .. } = difference else { return false };
    object.builtin_kind().is_empty()
        && is_within(field, "status")
        && (mentions_volume(field) || mentions_volume(actual))
}

/// Returns whether the state of `cause` can explain that of `object`: both belong to one custom resource, or `cause`
/// belongs to none. A claim belongs to the resource whose workload creates or mounts it, even without an owner.
pub(crate) fn may_concern(state: &Checkpoint, cause: &Id, object: &Id) -> bool {
    let resources = state.objects.iter().map(|it| &it.id).filter(|id| id.builtin_kind().is_empty());
    let families = resources.map(|id| &state.dependents(&[id].into()) | &[id].into());
    let has = |family: &BTreeSet<&Id>, member: &Id| {
        let mut own = state.objects.iter().filter(|it| family.contains(&it.id));
        family.iter().any(|id| member.stands_for(id)) || own.any(|it| it.has_template_of(member) || mounts(it, member))
    };
    let families = Vec::from_iter(families.filter(|family| has(family, cause)));
    families.is_empty() || families.iter().any(|family| has(family, object))
}

/// Returns whether a claim is smaller than in a new cluster, although it can be expanded. No claim can shrink.
fn is_unexpanded(difference: &Symptom, state: &Checkpoint) -> bool {
    let Symptom::Field { object, field, actual: Some(actual), expected: Some(expected) } = difference else {
        return false;
    };
    let size = |text: &str| Quantity::parse(text.trim_matches('"')).ok();
    field == "spec.resources.requests.storage" && state.can_expand(object) && size(actual) < size(expected)
}

/// Returns whether an object with a history can have the value `old` in a field that has the value `new` in a new object.
pub(crate) fn is_trace(field: &str, old: Option<&str>, new: Option<&str>) -> bool {
    match (old.map(|text| text.trim_matches('"')), new) {
        _ if is_within(field, CLAIM_TEMPLATES) => true,
        // The time of an update, or of a restart as `kubectl rollout restart` leaves it.
        (Some(Object::VOLATILE), None) => {
            is_within(field, "spec.template.metadata.annotations") || is_within(field, "metadata.annotations")
        }
        // The server keeps a node port that the Service no longer names.
        (Some(_), Some(new)) if field.ends_with(".nodePort") && new.starts_with("\"<node port") => true,
        // A copy of the custom resource's generation counts its edits.
        (Some(number), Some(_)) => {
            field.contains("metadata.") && field.to_lowercase().ends_with("generation") && number.parse::<u64>().is_ok()
        }
        _ => false,
    }
}

/// Returns whether a correct operator can cause a difference. `reports_problem` is set if the custom resource of its
/// object is worse off than in a new cluster, or has a report about a volume.
pub(crate) fn may_be_intended(difference: &Symptom, state: &Checkpoint, is_edit: bool, reports_problem: bool) -> bool {
    match difference {
        _ if difference.is_outdated_copy() && difference.is_in_status() => false,
        // An operator has to expand a claim, or to report that it does not.
        _ if is_unexpanded(difference, state) => reports_problem,
        // An edit may ask for new credentials.
        Symptom::Deleted { object } => is_edit && object.builtin_kind() == "Secret",
        // A deleted claim remains for as long as a Pod uses it.
        Symptom::Field { field, expected: None, .. } if *field == Object::DELETION[1..] => false,
        Symptom::Field { field, actual, expected, .. } if is_trace(field, actual.as_deref(), expected.as_deref()) => {
            true
        }
        // Clients wait for it before they trust the status.
        Symptom::Field { field, actual: Some(_), expected: Some(expected), .. }
            if field == "status.observedGeneration" && expected == "\"current\"" =>
        {
            false
        }
        Symptom::Field { field, expected: None, .. } if *field == Object::OUTDATED_CONDITION[1..] => false,
        // The owner decides when a claim is deleted, and a finalizer whether it can be.
        Symptom::Field { field, actual: Some(_), .. } if field == "metadata.ownerReferences" => false,
        Symptom::Field { field, .. } if field == "metadata.finalizers" => false,
        // A rollout can stay stuck on a Pod of a version that the user has already replaced.
        Symptom::Field { object, field, actual, expected }
            if object.is_workload() && field == "status.readyReplicas" =>
        {
            let ready = |count: &Option<String>| count.as_deref().and_then(|text| text.parse::<u64>().ok());
            ready(actual) > ready(expected)
        }
        Symptom::Count { object, actual, expected } if actual > expected => RETAINED.contains(&object.builtin_kind()),
        Symptom::Count { object, .. } => object.builtin_kind() == "Job",
        Symptom::Field { actual: Some(_), expected: Some(_), .. } if is_condition(difference) => false,
        Symptom::Field { object, field, .. } | Symptom::Mismatch { object, field, .. } => {
            // Only what a client writes is compared in these statuses, and it is that client's work.
            (is_within(field, "status") && !matches!(object.builtin_kind(), "Service" | "Ingress" | "Node"))
                || is_within(field, CLAIM_TEMPLATES)
                || matches!(object.builtin_kind(), "PersistentVolumeClaim" | "Job")
        }
        _ => false,
    }
}

/// Returns whether one of `all` tolerated differences may also be work that the last of some `states` has omitted: a Job
/// that has not run for the new manifests, a claim that has not grown or has other labels, Pods of an earlier template, a
/// phase that has not returned to readiness, a condition that still reports progress, a status that has never changed or
/// that names a deleted object, a remaining copy of a Secret, or a remaining cluster-scoped object with a hashed name.
pub(crate) fn may_be_omitted(difference: &Symptom, all: &[Symptom], states: &[Checkpoint]) -> bool {
    let (Some(object), [.., before, after]) = (difference.object(), states) else { return false };
    match (object.builtin_kind(), difference) {
        _ if is_autoscaled(difference, after) => false,
        // A status that merely mentions a volume may also claim that it has grown.
        _ if is_unexpanded(difference, after) => {
            let failing = all.iter().filter(|it| is_setback(it, Some(after))).filter_map(Symptom::object);
            !failing.chain(&after.volume_warnings).any(|resource| may_concern(after, object, resource))
        }
        // Those of a StatefulSet's claim come from an immutable template, and the cluster's own depend on its binding.
        ("PersistentVolumeClaim", Symptom::Field { field, .. }) => {
            let is_mutable =
                ["metadata.labels", "spec.volumeAttributesClassName"].iter().any(|it| is_within(field, it))
                    || is_within(field, "metadata.annotations") && !field.contains("kubernetes.io/");
            is_mutable && !after.objects.iter().any(|workload| workload.has_template_of(object))
        }
        ("Job", Symptom::Count { actual, expected, .. }) => actual < expected,
        ("Job", Symptom::Field { field, .. } | Symptom::Mismatch { field, .. }) => is_within(field, "spec"),
        ("Secret", Symptom::Count { actual, expected, .. }) => actual > expected && is_replicated(object, after),
        ("", Symptom::Field { field, actual: Some(actual), expected: None, .. })
            if condition_type(field).is_some_and(|name| name.ends_with("ing")) =>
        {
            actual == "\"True\""
        }
        // A shared object would have a fixed name, and no garbage collector deletes it for a namespaced owner.
        (kind, Symptom::Count { actual, expected, .. }) if object.namespace.is_empty() => {
            actual > expected && !RETAINED.contains(&kind) && has_hash(&object.name)
        }
        ("", Symptom::Field { field, actual, expected, .. }) if is_within(field, "status") => {
            // A list may be a log, whose first items stay. So it counts as one value.
            let whole = String::from_iter(
                field.split('.').take_while(|key| key.parse::<usize>().is_err()).flat_map(|key| [".", key]),
            );
            let is_in_list = whole.len() <= field.len();
            if names_phase(field) && !is_in_list && expected.as_deref().map(Readiness::of) == Some(Readiness::Ready) {
                return true;
            }
            let versions = states.iter().flat_map(|state| &state.objects).filter(|it| object.stands_for(&it.id));
            let values = HashSet::<Vec<_>>::from_iter(
                versions.map(|it| it.fields.iter().filter(|(path, _)| is_within(path, &whole)).collect()),
            );
            // The size of a volume cannot always change.
            values.len() == 1 && !mentions_volume(field) && before.objects.iter().any(|old| object.stands_for(&old.id))
                || actual.as_deref().is_some_and(|text| names_deleted_object(text, after))
        }
        (_, Symptom::Field { field, .. }) => {
            object.is_workload() && matches!(field.as_str(), "status.updatedReplicas" | "status.updatedNumberScheduled")
        }
        _ => false,
    }
}

/// Returns whether a text has the name of an object that a step has deleted for good. A status may record a past Job.
fn names_deleted_object(text: &str, state: &Checkpoint) -> bool {
    let mut gone = state.deleted.iter().map(|old| &old.id).filter(|id| id.builtin_kind() != "Job" && !state.has(id));
    let words = text.split(|character: char| !character.is_alphanumeric() && character != '-');
    gone.any(|id| words.clone().any(|word| word == id.name))
}

/// Returns whether a difference is in the `spec` of a custom resource that the operator has `written`, although the last
/// step leaves its manifest as it was. That is no default of the resource, but probably work for another one.
pub(crate) fn is_in_shared_spec(difference: &Symptom, actions: &[Action], written: &BTreeSet<Id>) -> bool {
    let (Symptom::Field { object, field, .. }, [earlier @ .., last]) = (difference, actions) else { return false };
    let version = |action: &Action| action.manifests.iter().find(|it| it.declares(object)).map(|it| it.object.clone());
    let previous = earlier.iter().rev().find_map(version);
    is_within(field, "spec")
        && object.builtin_kind().is_empty()
        && written.contains(object)
        && previous.is_some_and(|previous| version(last).is_none_or(|current| current == previous))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::inputs::tests::steps;
    use crate::leaks::is_leaked;
    use std::sync::Arc;

    fn reduce(yaml: &str) -> Object {
        Rules::default().reduce(to_json(&Manifest::of(yaml).object)).unwrap()
    }

    fn classify(actions: &[Action], differences: Vec<Symptom>) -> Differences {
        super::classify(actions, &Checkpoint::default(), &BTreeSet::new(), differences)
    }

    #[test]
    fn a_claim_must_grow_if_it_can_and_no_problem_is_reported() {
        let fixed = "{apiVersion: v1, kind: StorageClass, metadata: {name: fixed}}";
        let elastic = "{apiVersion: v1, kind: StorageClass, metadata: {name: elastic}, allowVolumeExpansion: true}";
        let set = "{apiVersion: apps/v1, kind: StatefulSet, metadata: {name: db}, \
            spec: {volumeClaimTemplates: [{metadata: {name: data}}]}}";
        let difference = |object: &Id, field: &str, actual: &str, expected: &str| Symptom::Field {
            object: object.clone(),
            field: field.to_owned(),
            actual: Some(format!("{actual:?}")),
            expected: Some(format!("{expected:?}")),
        };
        let resource = &steps("a1")[0].manifests[0].id;
        for (name, class, phase, size, status, wrong) in [
            ("db-0", "elastic", "Bound", "900Mi", "Updated", 1),
            ("db-0", "elastic", "Bound", "10Gi", "Updated", 0),
            ("db-0", "elastic", "Bound", "900Mi", "Failed", 0),
            ("db-0", "elastic", "Pending", "900Mi", "Updated", 0),
            ("db-0", "fixed", "Bound", "900Mi", "Updated", 0),
            ("db-0", "elastic", "Bound", "900Mi", "ResizeSkipped", 0),
            ("data-db-0", "elastic", "Bound", "900Mi", "Updated", 1),
            ("data-db-0", "elastic", "Bound", "900Mi", "Failed", 0),
        ] {
            let claim = format!(
                "{{apiVersion: v1, kind: PersistentVolumeClaim, metadata: {{name: {name}}}, \
                spec: {{storageClassName: {class}}}, status: {{phase: {phase}}}}}"
            );
            let objects = [&claim, fixed, elastic, set].map(|yaml| reduce(yaml).into()).into();
            let state = Checkpoint { objects, ..Checkpoint::default() };
            let differences = vec![
                difference(&state.objects[0].id, "spec.resources.requests.storage", size, "2Gi"),
                difference(resource, "status.phase", status, "Ready"),
            ];
            let found = super::classify(&steps("a1 a2"), &state, &BTreeSet::new(), differences).wrong;
            assert_eq!(found.len(), wrong, "{name} {class} {phase} {size} {status}");
        }
    }

    #[test]
    fn a_condition_or_an_event_can_report_that_a_claim_does_not_grow() {
        let claim = "{apiVersion: v1, kind: PersistentVolumeClaim, metadata: {name: db}, \
            spec: {storageClassName: elastic}, status: {phase: Bound}}";
        let class = "{apiVersion: v1, kind: StorageClass, metadata: {name: elastic}, allowVolumeExpansion: true}";
        let difference = |object: &Id, field: &str, actual: &str, expected: Option<&str>| Symptom::Field {
            object: object.clone(),
            field: field.to_owned(),
            actual: Some(format!("{actual:?}")),
            expected: expected.map(|value| format!("{value:?}")),
        };
        let resource = &steps("a1")[0].manifests[0].id;
        for (condition, actual, expected, has_event, wrong, is_doubtful) in [
            ("Ready", "False", Some("True"), false, 0, false),
            ("StorageInSync", "False", Some("True"), false, 0, true),
            ("VolumeResized", "True", None, false, 0, true),
            ("Updated", "True", None, false, 1, true),
            ("Updated", "True", None, true, 0, false),
        ] {
            let state = Checkpoint {
                objects: [claim, class].map(|yaml| reduce(yaml).into()).into(),
                volume_warnings: has_event.then(|| resource.clone()).into_iter().collect(),
                ..Checkpoint::default()
            };
            let differences = vec![
                difference(&state.objects[0].id, "spec.resources.requests.storage", "1Gi", Some("2Gi")),
                difference(resource, &format!("status.conditions.{condition}"), actual, expected),
            ];
            let found = super::classify(&steps("a1 a2"), &state, &BTreeSet::new(), differences.clone()).wrong;
            assert_eq!(found.len(), wrong, "{condition} {has_event}");
            let states = [state.clone(), state];
            assert_eq!(may_be_omitted(&differences[0], &differences, &states), is_doubtful, "{condition}");
        }
    }

    #[test]
    fn a_remaining_copy_or_a_condition_in_progress_may_be_omitted_work() {
        let secret = |namespace: &str, value: &str| {
            reduce(&format!(
                "{{apiVersion: v1, kind: Secret, metadata: {{name: a, namespace: {namespace}}}, data: {{a: {value}}}}}"
            ))
        };
        let objects = [secret("a", "b25l"), secret("b", "b25l"), secret("c", "dHdv")].map(Into::into).into();
        let states = [Checkpoint::default(), Checkpoint { objects, ..Checkpoint::default() }];
        let surplus = |at: usize| Symptom::Count { object: states[1].objects[at].id.clone(), actual: 1, expected: 0 };
        let condition = |name: &str, status: &str| Symptom::Field {
            object: steps("a1")[0].manifests[0].id.clone(),
            field: format!("status.conditions.{name}"),
            actual: Some(format!("{status:?}")),
            expected: None,
        };
        for (difference, expected) in [
            (surplus(1), true),
            (surplus(2), false),
            (condition("Reconciling", "True"), true),
            (condition("Reconciling", "False"), false),
            (condition("Resized", "True"), false),
        ] {
            assert_eq!(may_be_omitted(&difference, &[], &states), expected, "{difference}");
        }
    }

    #[test]
    fn only_the_immutable_parts_of_a_claim_may_differ() {
        let set = "{apiVersion: apps/v1, kind: StatefulSet, metadata: {name: db}, \
            spec: {volumeClaimTemplates: [{metadata: {name: data}}]}}";
        let state = Checkpoint { objects: vec![reduce(set).into()], ..Checkpoint::default() };
        for (name, field, is_wrong, is_doubtful) in [
            ("db", "metadata.finalizers", true, false),
            ("db", "metadata.labels.backup", false, true),
            ("db", "metadata.annotations.backup", false, true),
            ("db", "metadata.annotations.volume.kubernetes.io/selected-node", false, false),
            ("db", "spec.storageClassName", false, false),
            ("data-db-0", "metadata.labels.backup", false, false),
        ] {
            let object =
                reduce(&format!("{{apiVersion: v1, kind: PersistentVolumeClaim, metadata: {{name: {name}}}}}")).id;
            let difference =
                Symptom::Field { object, field: field.to_owned(), actual: Some("a".to_owned()), expected: None };
            assert_eq!(!may_be_intended(&difference, &state, true, false), is_wrong, "{name} {field}");
            assert_eq!(
                may_be_omitted(&difference, &[], &[state.clone(), state.clone()]),
                is_doubtful,
                "{name} {field}"
            );
        }
    }

    #[test]
    fn a_key_that_the_user_leaves_in_a_secret_is_no_work_of_the_operator() {
        let secret = Manifest::of("{apiVersion: v1, kind: Secret, metadata: {name: a}, stringData: {new: a}}");
        let (object, field) = (secret.id.clone(), "data.old".to_owned());
        let difference = Symptom::Field { object: object.clone(), field, actual: Some("a".to_owned()), expected: None };
        let actions = [Action::new(Step::Apply("a".into()), vec![secret])];
        for (written, wrong) in [(BTreeSet::new(), 0), ([object].into(), 1)] {
            let found = super::classify(&actions, &Checkpoint::default(), &written, vec![difference.clone()]);
            assert_eq!(found.wrong.len(), wrong);
        }
    }

    #[test]
    fn an_autoscaler_decides_the_replicas_but_they_must_be_ready() {
        for (target, ready, wrong) in [
            ("kind: Deployment, name: web", 2, 0),
            ("name: web", 2, 0),
            ("kind: Deployment, name: web", 1, 2),
            ("kind: Deployment, name: other", 2, 2),
            ("kind: StatefulSet, name: web", 2, 2),
        ] {
            let workload = reduce(&format!(
                "{{apiVersion: apps/v1, kind: Deployment, metadata: {{name: web}}, \
                spec: {{replicas: 2}}, status: {{readyReplicas: {ready}}}}}"
            ));
            let scaler = reduce(&format!(
                "{{apiVersion: autoscaling/v2, kind: HorizontalPodAutoscaler, metadata: {{name: web}}, \
                spec: {{scaleTargetRef: {{{target}}}}}}}"
            ));
            let differences = [("spec.replicas", 2), ("status.readyReplicas", ready)].map(|(field, actual)| {
                let (object, field) = (workload.id.clone(), field.to_owned());
                Symptom::Field { object, field, actual: Some(actual.to_string()), expected: Some("3".to_owned()) }
            });
            let state = Checkpoint { objects: vec![workload.into(), scaler.into()], ..Checkpoint::default() };
            assert_eq!(
                super::classify(&steps("a1 a2"), &state, &BTreeSet::new(), differences.into()).wrong.len(),
                wrong,
                "{target}"
            );
        }
    }

    #[test]
    fn only_a_volume_of_the_same_resource_explains_a_failed_phase() {
        let resource =
            |name: &str| reduce(&format!("{{apiVersion: a.io/v1, kind: Db, metadata: {{name: {name}, uid: {name}}}}}"));
        let difference = |object: &Object, field: &str, actual: &str| Symptom::Field {
            object: object.id.clone(),
            field: field.to_owned(),
            actual: Some(format!("{actual:?}")),
            expected: Some("\"Ready\"".to_owned()),
        };
        for (kind, owner, wrong) in
            [("PersistentVolumeClaim", "a", 0), ("PersistentVolumeClaim", "b", 1), ("Job", "a", 1)]
        {
            let reference = format!("{{apiVersion: a.io/v1, kind: Db, name: {owner}, uid: {owner}}}");
            let child = reduce(&format!(
                "{{apiVersion: v1, kind: {kind}, metadata: {{name: c, ownerReferences: [{reference}]}}}}"
            ));
            let differences =
                vec![difference(&child, "spec.fixed", "old"), difference(&resource("a"), "status.phase", "Failed")];
            let state = Checkpoint {
                objects: [resource("a"), resource("b"), child].map(Into::into).into(),
                ..Checkpoint::default()
            };
            assert_eq!(
                super::classify(&steps("a1 a2"), &state, &BTreeSet::new(), differences).wrong.len(),
                wrong,
                "{kind} of {owner}"
            );
        }
    }

    #[test]
    fn a_claim_without_an_owner_concerns_the_resource_of_its_workload() {
        let resource = |name: &str| reduce(&format!("{{apiVersion: a.io/v1, kind: Db, metadata: {{name: {name}}}}}"));
        let set = reduce(
            "{apiVersion: apps/v1, kind: StatefulSet, metadata: {name: s, ownerReferences: [{kind: Db, name: a}]}, spec: {
            volumeClaimTemplates: [{metadata: {name: data}}],
            template: {spec: {volumes: [{name: v, persistentVolumeClaim: {claimName: logs}}]}}}}",
        );
        let state =
            Checkpoint { objects: [resource("a"), resource("b"), set].map(Into::into).into(), ..Checkpoint::default() };
        for (name, expected) in [("data-s-0", [true, false]), ("logs", [true, false]), ("other", [true, true])] {
            let claim = reduce(&format!("{{apiVersion: v1, kind: PersistentVolumeClaim, metadata: {{name: {name}}}}}"));
            assert_eq!(["a", "b"].map(|it| may_concern(&state, &claim.id, &resource(it).id)), expected, "{name}");
        }
    }

    #[test]
    fn data_and_status_may_depend_on_history() {
        let id = |kind: &str| {
            let group = if kind == "Db" { "a.io" } else { "" };
            Id { group: group.to_owned(), kind: kind.to_owned(), namespace: String::new(), name: "a".into() }
        };
        let count = |kind, actual, expected| Symptom::Count { object: id(kind), actual, expected };
        let field = |kind, field: &str| Symptom::Field {
            object: id(kind),
            field: field.to_owned(),
            actual: Some("1".to_owned()),
            expected: Some("2".to_owned()),
        };
        for (given, differences, wrong) in [
            ("a1 a2", vec![count("Service", 1, 0)], 1),
            ("b1 -b1 a1 a2", vec![count("Service", 1, 0)], 1),
            ("a1 a2", vec![Symptom::Deleted { object: id("PersistentVolumeClaim") }], 1),
            ("a1 a2", vec![Symptom::Deleted { object: id("Secret") }], 0),
            ("a1 b1 -a1", vec![Symptom::Deleted { object: id("Secret") }], 1),
            ("a1 -a1", vec![Symptom::Deleted { object: id("Secret") }], 1),
            ("a1 -a1 a1", vec![count("Secret", 0, 1)], 1),
            ("a1 a2", vec![count("PersistentVolumeClaim", 1, 0), count("Job", 0, 1)], 0),
            ("a1 a2", vec![field("ConfigMap", "data.size"), field("Db", "status.updates")], 1),
            ("a1 a2", vec![field("Db", "status.conditions.Ready")], 1),
            ("a1 a2", vec![field("Db", "status.parents.0.conditions.Accepted")], 1),
            ("a1 a2", vec![field("Service", "status.loadBalancer.ingress.0.ip")], 1),
            ("a1 a2", vec![field("ConfigMap", "data.size"), field("Db", "spec.defaulted")], 2),
            ("a1 a2", vec![field("Db", "spec.defaulted")], 0),
            ("a1 a2", vec![field("Db", "spec.size")], 1),
            ("a1 a3", vec![field("Db", "spec.size")], 0),
        ] {
            assert_eq!(classify(&steps(given), differences.clone()).wrong.len(), wrong, "{given}: {differences:?}");
        }
    }

    #[test]
    fn the_time_of_an_update_may_remain_in_an_annotation() {
        for (field, value, wrong) in [
            ("metadata.annotations.updated", Object::VOLATILE, 0),
            ("metadata.annotations.origin", "*", 1),
            ("data.updated", Object::VOLATILE, 1),
        ] {
            let object = Id::of(&serde_json::json!({"kind": "ConfigMap"}));
            let extra =
                Symptom::Field { object, field: field.into(), actual: Some(format!("{value:?}")), expected: None };
            assert_eq!(classify(&steps("a1 a2"), vec![extra]).wrong.len(), wrong, "{field}");
        }
    }

    #[test]
    fn a_builtin_condition_may_follow_from_an_immutable_field() {
        let field = |kind: &str, field: &str| Symptom::Field {
            object: Id::of(&serde_json::json!({"kind": kind})),
            field: field.to_owned(),
            actual: Some("1".to_owned()),
            expected: Some("2".to_owned()),
        };
        let condition = field("PodDisruptionBudget", "status.conditions.DisruptionAllowed");
        let template = field("StatefulSet", "spec.volumeClaimTemplates.0.spec.volumeName");
        assert_eq!(classify(&steps("a1 a2"), vec![condition.clone()]).wrong.len(), 1);
        assert!(classify(&steps("a1 a2"), vec![condition, template.clone()]).wrong.is_empty());
        let unready = field("StatefulSet", "status.readyReplicas");
        assert_eq!(classify(&steps("a1 a2"), vec![unready.clone(), template]).wrong, [unready]);
    }

    #[test]
    fn a_workload_must_have_as_many_ready_pods_as_in_a_new_cluster() {
        for (actual, expected, wrong) in [(None, Some("1"), 1), (Some("9"), Some("10"), 1), (Some("2"), None, 0)] {
            let difference = Symptom::Field {
                object: Id::of(&serde_json::json!({"kind": "StatefulSet"})),
                field: "status.readyReplicas".to_owned(),
                actual: actual.map(str::to_owned),
                expected: expected.map(str::to_owned),
            };
            assert_eq!(classify(&steps("a1 a2 a1"), vec![difference]).wrong.len(), wrong, "{actual:?}");
        }
    }

    #[test]
    fn work_that_an_edit_has_not_caused_may_be_omitted() {
        let reduce = |yaml: &str| Arc::new(reduce(yaml));
        let job = reduce("{apiVersion: batch/v1, kind: Job, metadata: {name: a}}");
        let set = reduce("{apiVersion: apps/v1, kind: StatefulSet, metadata: {name: a}}");
        let [first, second] = [1, 2].map(|edits| {
            reduce(&format!(
                "{{apiVersion: a.io/v1, kind: Db, metadata: {{name: a}}, status: {{image: a, edits: {edits}}}}}"
            ))
        });
        let field = |object: &Object, field: &str| {
            let [actual, expected] = ["1", "2"].map(|value| Some(value.to_owned()));
            Symptom::Field { object: object.id.clone(), field: field.to_owned(), actual, expected }
        };
        let missing = Symptom::Count { object: Id { name: "b".into(), ..job.id.clone() }, actual: 0, expected: 1 };
        for (difference, runs_job, expected) in [
            (missing.clone(), false, true),
            (missing, true, true),
            (field(&job, "spec.template.spec.containers.a.image"), false, true),
            (field(&set, "status.updatedReplicas"), false, true),
            (field(&first, "status.image"), false, true),
            (field(&first, "status.edits"), false, false),
        ] {
            let before = Checkpoint { objects: vec![first.clone()], ..Checkpoint::default() };
            let created = Vec::from_iter(runs_job.then(|| job.clone()));
            let after = Checkpoint { objects: vec![second.clone()], created, ..Checkpoint::default() };
            let extra = [Symptom::Count { object: job.id.clone(), actual: 1, expected: 0 }];
            assert_eq!(may_be_omitted(&difference, &extra, &[before, after]), expected, "{difference}");
        }
    }

    #[test]
    fn a_status_must_follow_an_edit_unless_it_may_be_a_log() {
        let reduce = |yaml: &str| Arc::new(reduce(yaml));
        let resource = |status: &str| {
            reduce(&format!("{{apiVersion: a.io/v1, kind: Db, metadata: {{name: a}}, status: {{{status}}}}}"))
        };
        let service = reduce("{apiVersion: v1, kind: Service, metadata: {name: web}}");
        for (versions, field, actual, expected, is_doubtful) in [
            (["members: [a]", "members: [a]"], "members.1", None, Some("b"), true),
            (["log: [a]", "log: [a, b]"], "log.0", Some("a"), Some("b"), false),
            (["url: a", "url: a"], "url", Some("a"), None, true),
            (["", "url: 'http://web.shop'"], "url", Some("http://web.shop"), None, true),
            (["", "last: web-1"], "last", Some("web-1"), None, false),
        ] {
            let mut states =
                versions.map(|status| Checkpoint { objects: vec![resource(status)], ..Checkpoint::default() });
            states[1].deleted.push(service.clone());
            let [actual, expected] = [actual, expected].map(|value| value.map(|text| format!("{text:?}")));
            let difference =
                Symptom::Field { object: resource("").id.clone(), field: format!("status.{field}"), actual, expected };
            assert_eq!(may_be_omitted(&difference, &[], &states), is_doubtful, "{difference}");
        }
    }

    #[test]
    fn a_phase_of_any_name_must_return_to_readiness() {
        let object = Id::of(&serde_json::json!({"apiVersion": "a.io/v1"}));
        for (field, expected) in
            [("phase", true), ("clusterState", true), ("db.status", true), ("history.0.state", false), ("note", false)]
        {
            let difference = Symptom::Field {
                object: object.clone(),
                field: format!("status.{field}"),
                actual: Some("\"Updating\"".to_owned()),
                expected: Some("\"Ready\"".to_owned()),
            };
            let states = [Checkpoint::default(), Checkpoint::default()];
            assert_eq!(may_be_omitted(&difference, &[], &states), expected, "{field}");
        }
    }

    #[test]
    fn only_the_edit_of_a_resource_excuses_its_spec() {
        let object = steps("a1")[0].manifests[0].id.clone();
        let written = BTreeSet::from([object.clone()]);
        let extra = Symptom::Field { object, field: "spec.allow.1".into(), actual: Some("bob".into()), expected: None };
        for (given, expected) in [("a1 b1 b2", true), ("a1 b1 -b1", true), ("a1 b1 a1", true), ("b1 a1 a2", false)] {
            assert_eq!(is_in_shared_spec(&extra, &steps(given), &written), expected, "{given}");
            assert!(!is_in_shared_spec(&extra, &steps(given), &BTreeSet::new()), "{given}");
        }
    }

    #[test]
    fn a_binding_with_a_hashed_name_is_a_leak_or_a_doubt() {
        for (name, metadata, subject, is_leak, is_doubtful) in [
            ("x-5be479ca", "ownerReferences: [{kind: Db, name: a}]", "default", true, true),
            ("x-5be479ca", "annotations: {owner: default/a}", "default", true, true),
            ("x-5be479ca", "", "agent", true, true),
            ("viewer", "", "a-operator", false, false),
            ("x-5be479ca", "ownerReferences: [{kind: Db, name: ab}]", "default", false, true),
            ("k8s-viewer", "", "default", false, false),
        ] {
            let manifest = Manifest::of(&format!(
                "{{apiVersion: rbac.authorization.k8s.io/v1, kind: ClusterRoleBinding, \
                subjects: [{{kind: ServiceAccount, namespace: shop, name: {subject}}}], metadata: {{name: {name}, {metadata}}}}}"
            ));
            let binding = Rules::default().reduce(to_json(&manifest.object)).unwrap();
            let left = Symptom::Count { object: binding.id.clone(), actual: 1, expected: 0 };
            let account =
                Manifest::of("{apiVersion: v1, kind: ServiceAccount, metadata: {namespace: shop, name: agent}}");
            let deleted = vec![Rules::default().reduce(to_json(&account.object)).unwrap().into()];
            let state = Checkpoint { objects: vec![binding.into()], deleted, ..Checkpoint::default() };
            let states = [Checkpoint::default(), state.clone(), state];
            assert_eq!(is_leaked(&states[1].objects[0].id, &steps("a1 -a1"), &states), is_leak, "{metadata} {subject}");
            assert_eq!(may_be_omitted(&left, &[], &states), is_doubtful, "{name}");
        }
    }

    #[test]
    fn an_edit_must_not_cost_readiness_unless_it_cannot_be_applied() {
        let field = |version: &str, field: &str, actual: &str, expected: &str| Symptom::Field {
            object: Id::of(&serde_json::json!({"apiVersion": version})),
            field: field.to_owned(),
            actual: Some(format!("{actual:?}")),
            expected: Some(format!("{expected:?}")),
        };
        let phase = |actual, expected| field("a.io/v1", "status.phase", actual, expected);
        for (differences, wrong) in [
            (vec![phase("Failed", "Ready")], 1),
            (vec![phase("Updated", "Created")], 0),
            (vec![phase("Failed", "Pending")], 0),
            (vec![field("a.io/v1", "status.previous", "Failed", "Ready")], 0),
            (vec![phase("Failed", "Ready"), field("apps/v1", "spec.volumeClaimTemplates.0", "a", "b")], 0),
        ] {
            assert_eq!(classify(&steps("a1 a2"), differences.clone()).wrong.len(), wrong, "{differences:?}");
        }
    }
}
