//! The objects that outlive a deleted resource.

use crate::inputs::removals;
use crate::scenario::{Action, Step};
use crate::state::{self, Checkpoint, Id, Object, Symptom, is_within};

/// Returns whether extra objects were already among the differences right after a removal.
pub(crate) fn outlives_removal(difference: &Symptom, after_removal: &[Symptom]) -> bool {
    let Some((object, count)) = difference.surplus() else { return false };
    let earlier = after_removal.iter().filter_map(Symptom::surplus);
    let same = earlier.filter(|(id, _)| object.stands_for(id) || id.stands_for(object));
    same.map(|(_, count)| count).sum::<usize>() >= count
}

/// Returns whether an object [outlives its resource](outlives_resource), outside a Namespace that the operator has created
/// for a custom resource. It may retain such a Namespace whole.
pub(crate) fn is_leaked(object: &Id, actions: &[Action], states: &[Checkpoint]) -> bool {
    let mut resources =
        actions.iter().flat_map(|action| &action.manifests).filter(|it| it.id.builtin_kind().is_empty());
    let is_dedicated = resources.any(|resource| words(&object.namespace).contains(&words(&resource.id.name)));
    let is_own_namespace = |id: &Id| {
        id.builtin_kind() == "Namespace" && id.name == object.namespace && !actions.iter().any(|it| it.declares(id))
    };
    let mut created = states.iter().skip(1).flat_map(|state| &state.created);
    outlives_resource(object, actions, states, has_name)
        && !(is_dedicated && created.any(|new| is_own_namespace(&new.id)))
}

/// Returns whether an object may be leaked: nothing shows that it is shared, it keeps running, it decides on access, or it
/// keeps an entry for the resource.
pub(crate) fn may_be_leaked(object: &Id, actions: &[Action], states: &[Checkpoint]) -> bool {
    let is_active = object.is_workload()
        || matches!(object.builtin_kind(), "CronJob" | "Pod" | "RoleBinding" | "ClusterRoleBinding")
        || object.builtin_kind().ends_with("WebhookConfiguration");
    let may_belong = |old: &Object, name: &str| {
        let mut last = states.last().into_iter().flat_map(|state| &state.objects);
        is_active
            || has_hash(&object.name)
            || labels(old).chain([&*old.id.name]).any(|text| text.contains(name))
            || last.any(|kept| kept.id == old.id && has_entry_for(kept, name))
    };
    object.builtin_kind() != "Job" && outlives_resource(object, actions, states, may_belong)
}

/// Returns whether a key or a value outside the metadata of an object has the name of a resource among its words.
fn has_entry_for(object: &Object, name: &str) -> bool {
    let spaced = |text: &str| words(&text.replace(|c: char| !c.is_alphanumeric(), "-"));
    let mut content = object.settings().filter(|(path, _)| !is_within(path, ".metadata"));
    content.any(|(path, value)| {
        let key = path.splitn(3, '.').nth(2).unwrap_or_default();
        [key, state::text(value)].iter().any(|text| spaced(text).contains(&spaced(name)))
    })
}

fn labels(object: &Object) -> impl Iterator<Item = &str> {
    object.fields.iter().filter(|(path, _)| is_within(path, ".metadata.labels")).map(|(_, value)| state::text(value))
}

/// Returns whether an object has the name of a resource among the words of its own, or as a label.
fn has_name(object: &Object, name: &str) -> bool {
    // A label can start with the namespace.
    let is_name = |text: &str| text.strip_suffix(name).is_some_and(|it| it.is_empty() || it.ends_with(['.', '_']));
    words(&object.id.name).contains(&words(name)) || labels(object).any(is_name)
}

/// Returns a name in a form that contains the same form of each run of its words.
fn words(name: &str) -> String {
    format!("-{}-", name.replace(['.', ':'], "-"))
}

/// Returns whether an object belongs to a resource that the steps remove, and has no reason to outlive it. It
/// would have one if it held data or recorded the removal. A generated edit may also ask to retain the objects that have
/// existed without it. `is_of` tests an object against the name of a resource.
fn outlives_resource(
    object: &Id,
    actions: &[Action],
    states: &[Checkpoint],
    is_of: impl Fn(&Object, &str) -> bool,
) -> bool {
    let is_child = |step: usize| {
        let mut versions = states[step - 1].objects.iter().filter(|old| object.stands_for(&old.id));
        versions.any(|old| {
            let belongs_to = |resource: &Id| {
                is_of(old, &resource.name)
                    || states.get(step).is_some_and(|after| still_refers_to(&old.id, resource, after))
            };
            // A built-in object can be the resource of a controller too, but not for the child of another one.
            let has_owner = old.fields.contains_key(".metadata.ownerReferences");
            let mut resources =
                actions[step - 1].manifests.iter().filter(|it| it.id.builtin_kind().is_empty() || !has_owner);
            !old.has_content() && resources.any(|resource| belongs_to(&resource.id))
        })
    };
    let predates_edit = |step: usize| {
        let last = actions[..step].iter().rposition(|action| matches!(action.step, Step::Apply(_)));
        let edit = last.filter(|index| !actions[*index].edits.is_empty());
        edit.is_some_and(|index| states[index].objects.iter().any(|old| object.stands_for(&old.id)))
    };
    removals(actions).into_iter().any(|step| is_child(step) && !predates_edit(step))
}

/// Returns whether an object refers to a resource `after` the step that deletes it: as its owner, in an annotation, or
/// by granting access to a ServiceAccount that was deleted with it.
fn still_refers_to(object: &Id, resource: &Id, after: &Checkpoint) -> bool {
    let Some(kept) = after.objects.iter().find(|it| it.id == *object) else { return false };
    let owner = format!("{}/{}", resource.kind, resource.name);
    let is_deleted_subject = |subject: &str| {
        let field = |key: &str| kept.fields.get(&format!("{subject}.{key}")).map_or("", state::text);
        let mut deleted = after.deleted.iter().map(|it| &it.id);
        deleted.any(|id| id.kind == field("kind") && id.namespace == field("namespace") && id.name == field("name"))
    };
    kept.fields.iter().any(|(path, value)| match path.as_str() {
        ".metadata.ownerReferences" => state::text(value).split(", ").any(|entry| entry == owner),
        _ if is_within(path, ".metadata.annotations") => state::text(value).rsplit('/').next() == Some(&resource.name),
        _ => is_within(path, ".subjects") && path.strip_suffix(".name").is_some_and(is_deleted_subject),
    })
}

/// Returns whether a name has a generated part, or a word that looks like a hash.
pub(crate) fn has_hash(name: &str) -> bool {
    let is_hash = |word: &str| word.len() >= 6 && word.contains(|c: char| c.is_ascii_digit());
    name.contains('*') || name.split(['-', '.', ':']).any(is_hash)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::edit::to_json;
    use crate::inputs::tests::steps;
    use crate::scenario::Manifest;
    use crate::state::Rules;

    #[test]
    fn a_leak_has_the_name_of_its_resource() {
        for (metadata, expected) in [
            ("name: a.b-config", true),
            ("name: c, labels: {of: a.b}", true),
            ("name: c, labels: {of: default.a.b}", true),
            ("name: a.bc", false),
        ] {
            let manifest = Manifest::of(&format!("{{apiVersion: v1, kind: ConfigMap, metadata: {{{metadata}}}}}"));
            let objects = vec![Rules::default().reduce(to_json(&manifest.object)).unwrap().into()];
            let states = [Checkpoint::default(), Checkpoint { objects, ..Checkpoint::default() }];
            let mut actions = steps("a1 -a1");
            actions.iter_mut().for_each(|action| action.manifests[0].id.name = "a.b".to_owned());
            assert_eq!(is_leaked(&manifest.id, &actions, &states), expected, "{metadata}");
        }
    }

    #[test]
    fn a_built_in_object_is_the_resource_of_an_object_without_an_owner() {
        for (owners, expected) in [("", true), ("ownerReferences: [{kind: Db, name: b}]", false)] {
            let child = Manifest::of(&format!("{{apiVersion: v1, kind: Service, metadata: {{name: a, {owners}}}}}"));
            let objects = vec![Rules::default().reduce(to_json(&child.object)).unwrap().into()];
            let states = [Checkpoint::default(), Checkpoint { objects, ..Checkpoint::default() }];
            let mut actions = steps("a1 -a1");
            let source = Manifest::of("{apiVersion: v1, kind: ConfigMap, metadata: {name: a}}");
            actions.iter_mut().for_each(|action| action.manifests[0] = source.clone());
            assert_eq!(is_leaked(&child.id, &actions, &states), expected, "{owners}");
        }
    }

    #[test]
    fn only_the_namespace_of_a_resource_can_be_retained_whole() {
        for (namespace, is_leak) in [("team-a", false), ("apps", true)] {
            let [namespace, child] = [
                format!("{{apiVersion: v1, kind: Namespace, metadata: {{name: {namespace}}}}}"),
                format!("{{apiVersion: v1, kind: ConfigMap, metadata: {{name: a, namespace: {namespace}}}}}"),
            ]
            .map(|text| Rules::default().reduce(to_json(&Manifest::of(&text).object)).unwrap());
            let id = child.id.clone();
            let state =
                Checkpoint { objects: vec![child.into()], created: vec![namespace.into()], ..Checkpoint::default() };
            let (actions, states) = (steps("a1 -a1"), [Checkpoint::default(), state]);
            assert!(may_be_leaked(&id, &actions, &states));
            assert_eq!(is_leaked(&id, &actions, &states), is_leak, "{id}");
        }
    }

    #[test]
    fn a_leftover_that_runs_or_resembles_its_resource_may_be_leaked() {
        for (kind, metadata, expected) in [
            ("Deployment", "name: worker", true),
            ("Service", "name: worker", false),
            ("RoleBinding", "name: bob", true),
            ("ValidatingWebhookConfiguration", "name: guide", true),
            ("Service", "name: worker-5be479c0", true),
            ("Service", "name: worker, labels: {id: ns-a}", true),
            ("Job", "name: worker-5be479c0", false),
        ] {
            let manifest = Manifest::of(&format!("{{apiVersion: v1, kind: {kind}, metadata: {{{metadata}}}}}"));
            let object = Rules::default().reduce(to_json(&manifest.object)).unwrap();
            let (id, state) = (object.id.clone(), Checkpoint { objects: vec![object.into()], ..Checkpoint::default() });
            let states = [Checkpoint::default(), state.clone(), state];
            assert!(!is_leaked(&id, &steps("a1 -a1"), &states), "{kind} {metadata}");
            assert_eq!(may_be_leaked(&id, &steps("a1 -a1"), &states), expected, "{kind} {metadata}");
        }
    }

    #[test]
    fn a_shared_object_must_not_keep_the_entry_of_a_deleted_resource() {
        let state = |data: &str| {
            let text = format!("{{apiVersion: v1, kind: ConfigMap, metadata: {{name: routes}}, data: {{{data}}}}}");
            let object = Rules::default().reduce(to_json(&Manifest::of(&text).object)).unwrap();
            Checkpoint { objects: vec![object.into()], ..Checkpoint::default() }
        };
        for (kept, expected) in [("a: b", true), ("a.yaml: b", true), ("all: 'to = a.svc'", true), ("all: data", false)]
        {
            let states = [Checkpoint::default(), state("a: b"), state(kept)];
            assert_eq!(may_be_leaked(&states[1].objects[0].id, &steps("a1 -a1"), &states), expected, "{kept}");
        }
    }

    #[test]
    fn a_removal_excuses_only_the_objects_that_it_has_left() {
        assert_eq!(removals(&steps("a1 -a1 b1 -b1 b2")), [2]);
        let extra = |name: &str, actual| {
            let object = Id::of(&serde_json::json!({"kind": "Service", "metadata": {"name": name}}));
            Symptom::Count { object, actual, expected: 0 }
        };
        for (name, count, expected) in [("a-x", 1, true), ("a-*", 1, true), ("a-*", 2, false), ("b", 1, false)] {
            assert_eq!(outlives_removal(&extra(name, count), &[extra("a-x", 1)]), expected, "{name}");
        }
    }
}
