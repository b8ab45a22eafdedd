//! Decides whether the operator has destroyed data. No fault and no oracle excuses such a loss.

use super::{Baseline, Checkpoint, Id, Object, Symptom, is_within};
use serde_json::Value;
use std::collections::BTreeSet;
use std::sync::Arc;

/// The losses of data between two consecutive checkpoints.
pub(crate) struct Losses<'a> {
    before: &'a Checkpoint,
    after: &'a Checkpoint,
    /// The objects that the user has deleted, with the dependents that no other owner needs.
    given_up: BTreeSet<&'a Id>,
}

impl<'a> Losses<'a> {
    pub fn new(before: &'a Checkpoint, after: &'a Checkpoint, is_deleted_by_user: impl Fn(&Id) -> bool) -> Losses<'a> {
        let deleted = before.objects.iter().map(|object| &object.id).filter(|id| is_deleted_by_user(id)).collect();
        let dependents = &before.dependents(&deleted) - &deleted;
        // A remaining object needs what it owns too, and what returns as its own.
        let has_other_owner = |id: &&Id| {
            let mut versions = before.objects.iter().chain(&after.objects).filter(|version| version.id == **id);
            versions.any(|version| {
                let mut owners = before.objects.iter().map(|it| &it.id).filter(|owner| version.is_owned_by(owner));
                owners.any(|owner| !deleted.contains(owner) && !dependents.contains(owner))
            })
        };
        let shared = dependents.iter().copied().filter(has_other_owner).collect();
        let needed = &before.dependents(&shared) | &shared;
        Losses { before, after, given_up: &(&dependents - &needed) | &deleted }
    }

    /// Returns the deleted objects whose content cannot be restored.
    pub fn destroyed(&self) -> impl Iterator<Item = &'a Object> {
        self.before.objects.iter().map(Arc::as_ref).filter(|object| {
            object.has_content()
                && self.after.deleted.iter().any(|deleted| deleted.uid == object.uid)
                && !self.given_up.contains(&object.id)
                && !self.is_copied(object)
        })
    }

    /// Returns the destroyed objects that were still needed, as their replacement shows. This needs no reference.
    pub fn recreated(&self) -> Vec<Symptom> {
        let is_replaced = |id: &Id| self.after.created.iter().any(|new| new.stable_id() == *id);
        self.destroyed().map(Object::stable_id).filter(is_replaced).map(|object| Symptom::Deleted { object }).collect()
    }

    /// Returns the destroyed claims whose owner has got a new, empty claim instead.
    pub fn replaced_claims(&self) -> Vec<Symptom> {
        let is_replaced = |old: &&Object| {
            let successors = || {
                let claims =
                    self.after.created.iter().filter(|new| is_claim(new) && new.id.namespace == old.id.namespace);
                claims.filter(|new| new.exact.shares(&old.exact, ".metadata.ownerReferences"))
            };
            successors().next().is_some() && !successors().any(|new| new.may_inherit(old))
        };
        self.destroyed_claims().filter(is_replaced).map(|old| Symptom::Deleted { object: old.stable_id() }).collect()
    }

    /// Returns whether a claim may come back after its deletion by chance: the user deletes a custom resource, and
    /// with it goes the claim's StatefulSet, which creates the claim again if it is the last to be deleted.
    pub fn may_be_leftover(&self, claim: &Id) -> bool {
        self.before.has_template_of(claim)
            && !self.after.has_template_of(claim)
            && self.given_up.iter().any(|id| id.builtin_kind().is_empty())
    }

    pub fn destroyed_claims(&self) -> impl Iterator<Item = &'a Object> {
        self.destroyed().filter(|object| is_claim(object))
    }

    /// Returns the Secrets and the paths of the values that an update has replaced or removed, and that remain nowhere.
    pub fn overwritten(&self) -> Vec<(&'a Id, &'a str)> {
        let mut overwritten = Vec::new();
        for old in &self.before.objects {
            let Some(new) = self.after.objects.iter().find(|new| new.uid == old.uid) else { continue };
            // A symbol can change without a write.
            for (path, value) in secret_values(old).filter(|_| new.revision == 0 || new.revision != old.revision) {
                if value != "" && new.fields.get(path) != Some(value) && !self.remains(value) {
                    overwritten.push((&old.id, path.as_str()));
                }
            }
        }
        overwritten
    }

    /// Returns whether a difference from the references is a loss.
    pub fn includes(&self, symptom: &Symptom) -> bool {
        let object = match symptom {
            Symptom::Deleted { object } => object,
            Symptom::Regenerated { object, field } => {
                let path = format!(".{field}");
                if !is_secret_value(object, &path) || self.all_secrets(object, |old| self.is_derived(old, &path)) {
                    return false;
                }
                object
            }
            _ => return false,
        };
        !self.given_up.iter().any(|id| object.stands_for(id))
    }

    /// Returns whether a symptom only affects text that the operator renders identically in every run, which is no
    /// data. `samples` has the Secrets that the same version has rendered in another run.
    pub fn is_rendered(&self, symptom: &Symptom, samples: &[Arc<Object>], baseline: &Baseline) -> bool {
        let samples_of = |old: &Object| {
            let id = old.stable_id();
            samples.iter().filter(move |sample| sample.stable_id() == id)
        };
        let survives = |old: &Object, path: &str, is_random: bool| {
            samples_of(old).any(|sample| self.keeps_generated_words(old, path, sample, is_random))
        };
        match symptom {
            Symptom::Deleted { object } => self.all_secrets(object, |old| {
                samples_of(old).next().is_some()
                    && secret_values(old).all(|(path, value)| survives(old, path, false) || self.remains(value))
            }),
            Symptom::Regenerated { object, field } => self.all_secrets(object, |old| {
                survives(old, &format!(".{field}"), baseline.masked().contains(&(object.clone(), Some(field.clone()))))
            }),
            _ => false,
        }
    }

    /// Returns whether the words in which an old value differs from its sample have survived, and so have its
    /// credentials, which may be derived from a name. If the new value `is_random`, it has to contain them, because it
    /// would otherwise have generated others in their place.
    fn keeps_generated_words(&self, old: &Object, path: &str, sample: &Object, is_random: bool) -> bool {
        let words = old.exact.words(path);
        let generated = &(&words - &sample.exact.words(path)) | &old.exact.credential_words(path);
        if generated.is_empty() {
            return !is_random;
        }
        let successor = self.survivors().find(|new| new.id == old.id && new.fields.contains_key(path));
        match successor {
            // Any change of a bare password makes it another one.
            Some(_) if generated == words => false,
            Some(new) if is_random => generated.is_subset(&new.exact.words(path)),
            _ => {
                let remaining =
                    self.survivors().flat_map(|new| secret_values(new).flat_map(|(key, _)| new.exact.words(key)));
                generated.is_subset(&remaining.collect())
            }
        }
    }

    /// Returns whether a name stands for Secrets that have changed or are gone, and all of them pass a test.
    fn all_secrets(&self, name: &Id, test: impl Fn(&Object) -> bool) -> bool {
        let is_kept =
            |old: &Object| self.after.objects.iter().any(|new| new.uid == old.uid && new.fields == old.fields);
        let objects = self.before.objects.iter().map(Arc::as_ref);
        let mut secrets = objects.filter(|old| name.stands_for(&old.id) && !is_kept(old)).peekable();
        name.builtin_kind() == "Secret" && secrets.peek().is_some() && secrets.all(test)
    }

    /// Returns whether a value of a Secret has only followed the objects that the user has given up, such as the address
    /// of a Service. An object that returns after the Secret has changed cannot be the source.
    fn is_derived(&self, secret: &Object, path: &str) -> bool {
        let successor = |old: &Object| {
            let is_renamed = |new: &&Arc<Object>| {
                new.id.is_beside(&old.id) && self.before.objects.iter().all(|other| other.id != new.id)
            };
            let objects = || self.after.objects.iter();
            objects().find(|new| new.id == old.id).or_else(|| objects().find(is_renamed))
        };
        let Some(changed) = successor(secret) else { return false };
        let is_source = |old: &&Arc<Object>| {
            let name = successor(old).map(|new| &new.id);
            self.given_up.contains(&old.id)
                && self.after.created.iter().any(|new| Some(&new.id) == name && new.revision < changed.revision)
        };
        let sources = self.before.objects.iter().filter(is_source);
        let substitutions = sources.filter_map(|old| Some(old.exact.substitutions(&successor(old)?.exact)));
        secret.exact.follows(&changed.exact, path, &substitutions.flatten().collect::<Vec<_>>())
    }

    /// Returns whether an object is a Secret whose values all remain in other Secrets.
    fn is_copied(&self, object: &Object) -> bool {
        object.id.builtin_kind() == "Secret" && secret_values(object).all(|(_, value)| self.remains(value))
    }

    /// Returns whether a Secret still has a value, under any key.
    fn remains(&self, value: &Value) -> bool {
        self.survivors().flat_map(secret_values).any(|(_, other)| other == value)
    }

    fn survivors(&self) -> impl Iterator<Item = &'a Object> {
        self.after.objects.iter().map(Arc::as_ref).filter(|object| !object.is_terminating())
    }
}

/// Returns whether a Secret has only values that one in another namespace has too, so that keeping it saves no data.
pub(crate) fn is_replicated(secret: &Id, state: &Checkpoint) -> bool {
    let is_copy = |copy: &Object, source: &Object| {
        let is_in_source = |value: &Value| secret_values(source).any(|(_, other)| other == value);
        copy.id.namespace != source.id.namespace
            && secret_values(copy).next().is_some()
            && secret_values(copy).all(|(_, value)| is_in_source(value))
    };
    let mut copies = state.objects.iter().filter(|object| secret.stands_for(&object.id));
    copies.any(|copy| state.objects.iter().any(|source| is_copy(copy, source)))
}

fn is_claim(object: &Object) -> bool {
    object.id.builtin_kind() == "PersistentVolumeClaim"
}

pub(crate) fn is_secret_value(id: &Id, path: &str) -> bool {
    id.builtin_kind() == "Secret" && is_within(path, ".data")
}

fn secret_values(object: &Object) -> impl Iterator<Item = (&String, &Value)> {
    object.fields.iter().filter(|(path, _)| is_secret_value(&object.id, path))
}

#[cfg(test)]
mod tests {
    use super::super::Rules;
    use super::*;
    use base64::prelude::{BASE64_STANDARD, Engine};
    use serde_json::json;

    fn object(kind: &str, owner: &str) -> Arc<Object> {
        let metadata = json!({"name": "a", "uid": kind, "ownerReferences": [{"kind": owner, "name": "a"}]});
        Rules::default().reduce(json!({"kind": kind, "metadata": metadata})).unwrap().into()
    }

    #[test]
    fn a_claim_is_a_leftover_only_if_the_user_has_deleted_a_resource() {
        let reduce = |object| Arc::new(Rules::default().reduce(object).unwrap());
        let resource = reduce(json!({"apiVersion": "a.io/v1", "kind": "Monitor", "metadata": {"name": "a"}}));
        let spec = json!({"volumeClaimTemplates": [{"metadata": {"name": "data"}}]});
        let set = reduce(json!({"kind": "StatefulSet", "metadata": {"name": "a"}, "spec": spec}));
        let claim = Id::of(&json!({"kind": "PersistentVolumeClaim", "metadata": {"name": "data-a-0"}}));
        let (before, after) =
            (Checkpoint { objects: vec![resource, set], ..Checkpoint::default() }, Checkpoint::default());
        for is_by_user in [true, false] {
            let losses = Losses::new(&before, &after, |id| is_by_user && id.kind == "Monitor");
            assert_eq!(losses.may_be_leftover(&claim), is_by_user);
        }
    }

    #[test]
    fn the_user_gives_up_only_the_deleted_object_and_its_dependents() {
        let objects =
            vec![object("StatefulSet", "Db"), object("PersistentVolumeClaim", "StatefulSet"), object("Secret", "Db")];
        let state = Checkpoint { objects, ..Checkpoint::default() };
        let losses = Losses::new(&state, &state, |id| id.kind == "StatefulSet");
        let id = |index: usize| state.objects[index].id.clone();
        let is_lost = |index| losses.includes(&Symptom::Deleted { object: id(index) });
        assert_eq!([0, 1, 2].map(is_lost), [false, false, true]);
        let overwritten = Symptom::Regenerated { object: id(2), field: "data.password".to_owned() };
        assert!(losses.includes(&overwritten));
    }

    #[test]
    fn a_claim_that_another_resource_needs_is_not_given_up() {
        let claim = |owners: &[&str]| {
            let owners = Vec::from_iter(owners.iter().map(|kind| json!({"kind": kind, "name": "a"})));
            version(1, json!({"kind": "PersistentVolumeClaim", "metadata": {"name": "a", "ownerReferences": owners}}))
        };
        for (old, new, expected) in [(&["Db"][..], &["Db"][..], 0), (&["Db"], &["Web"], 1), (&["Db", "Web"], &[], 1)] {
            let before = state(vec![object("Db", ""), object("Web", ""), claim(old)]);
            let after = Checkpoint { deleted: vec![claim(old)], created: vec![claim(new)], ..state(vec![claim(new)]) };
            assert_eq!(
                Losses::new(&before, &after, |id| id.kind == "Db").recreated().len(),
                expected,
                "{old:?} {new:?}"
            );
        }
    }

    fn version(revision: store::Revision, object: Value) -> Arc<Object> {
        Object { revision, ..Rules::default().reduce(object).unwrap() }.into()
    }

    fn secret(value: &str) -> Arc<Object> {
        version(5, json!({"kind": "Secret", "metadata": {"name": "a"}, "data": {"v": BASE64_STANDARD.encode(value)}}))
    }

    fn state(objects: Vec<Arc<Object>>) -> Checkpoint {
        Checkpoint { objects, ..Checkpoint::default() }
    }

    #[test]
    fn a_deleted_object_excuses_only_the_values_that_were_copied_from_it() {
        let service = |revision, address: &str| {
            version(revision, json!({"kind": "Service", "metadata": {"name": "a"}, "spec": {"clusterIP": address}}))
        };
        for (old, new, returns_at, is_lost) in [
            ("one", "two", 4, true),
            ("one@10.0.0.1:80", "one@10.0.0.12:80", 4, false),
            ("one@10.0.0.1:80", "two@10.0.0.12:80", 4, true),
            ("10.0.0.1", "10.0.0.12", 6, true),
            ("10.0.0.1", "", 4, true),
        ] {
            let before = state(vec![secret(old), service(1, "10.0.0.1")]);
            let returned = service(returns_at, "10.0.0.12");
            let after = Checkpoint { created: vec![returned.clone()], ..state(vec![secret(new), returned]) };
            let symptom = Symptom::Regenerated { object: secret(old).id.clone(), field: "data.v".to_owned() };
            assert_eq!(Losses::new(&before, &after, |id| id.kind == "Service").includes(&symptom), is_lost, "{new}");
        }
    }

    #[test]
    fn values_that_every_run_renders_are_no_data() {
        let [before, after] = ["old", "new"].map(|value| state(vec![secret(value)]));
        let object = secret("old").id.clone();
        let symptoms =
            [Symptom::Deleted { object: object.clone() }, Symptom::Regenerated { object, field: "data.v".to_owned() }];
        for (sample, reference, expected) in [
            (Some("old"), "new", [true, true]),
            (Some("old"), "random", [true, false]),
            (Some("random"), "new", [false, false]),
            (None, "new", [false, false]),
        ] {
            let [first, second] = ["new", reference].map(|value| [state(vec![secret(value)])]);
            let baseline = Baseline::new(&[&first, &second], None);
            let samples = Vec::from_iter(sample.map(secret));
            let is_rendered =
                |symptom| Losses::new(&before, &after, |_| false).is_rendered(symptom, &samples, &baseline);
            assert_eq!(symptoms.each_ref().map(is_rendered), expected, "{sample:?} {reference}");
        }
    }

    #[test]
    fn a_credential_is_data_although_every_run_renders_it() {
        for (key, old, new, is_rendered) in [
            ("encryption-key", "0a1b2c", "3d4e5f", false),
            ("config", "password=0a1b2c\nlevel=info", "password=3d4e5f\nlevel=info", false),
            ("config", "password=0a1b2c\nlevel=info", "password=0a1b2c\nlevel=debug", true),
            ("checksum", "0a1b2c", "3d4e5f", true),
        ] {
            let [before, after] = [old, new].map(|value| {
                let data = json!({key: BASE64_STANDARD.encode(value)});
                state(vec![version(5, json!({"kind": "Secret", "metadata": {"name": "a"}, "data": data}))])
            });
            let baseline = Baseline::new(&[std::slice::from_ref(&after)], None);
            let symptom = Symptom::Regenerated { object: before.objects[0].id.clone(), field: format!("data.{key}") };
            let losses = Losses::new(&before, &after, |_| false);
            assert_eq!(losses.is_rendered(&symptom, &before.objects, &baseline), is_rendered, "{new}");
        }
    }

    #[test]
    fn an_empty_claim_of_the_same_owner_is_a_replacement() {
        let claim = |name: &str, owner: &str, spec: &Value| {
            let metadata = json!({"name": name, "uid": name, "ownerReferences": [{"kind": "Db", "name": owner}]});
            version(1, json!({"kind": "PersistentVolumeClaim", "metadata": metadata, "spec": spec}))
        };
        let before = state(vec![claim("old", "a", &json!({"volumeName": "v"}))]);
        for (owner, spec, expected) in [
            ("a", json!({}), 1),
            ("b", json!({}), 0),
            ("a", json!({"volumeName": "v"}), 0),
            ("a", json!({"dataSource": {"name": "old"}}), 0),
        ] {
            let created = vec![claim("new", owner, &spec)];
            let after = Checkpoint { deleted: before.objects.clone(), created, ..Checkpoint::default() };
            let losses = Losses::new(&before, &after, |_| false);
            assert_eq!(losses.replaced_claims().len(), expected, "{owner} {spec}");
            assert_eq!(losses.destroyed_claims().count(), 1);
        }
    }

    #[test]
    fn recreated_content_is_lost_without_any_reference() {
        for (kind, owner, is_recreated, expected) in [
            ("PersistentVolumeClaim", "Db", true, 1),
            ("PersistentVolumeClaim", "Db", false, 0),
            ("PersistentVolumeClaim", "Pod", true, 0),
            ("StatefulSet", "Db", true, 0),
        ] {
            let before = Checkpoint { objects: vec![object(kind, owner)], ..Checkpoint::default() };
            let created = Vec::from_iter(is_recreated.then(|| object(kind, owner)));
            let after = Checkpoint { deleted: before.objects.clone(), created, ..Checkpoint::default() };
            assert_eq!(Losses::new(&before, &after, |_| false).recreated().len(), expected, "{kind} of {owner}");
        }
    }

    #[test]
    fn an_update_overwrites_a_value() {
        let before = state(vec![secret("old")]);
        let after = state(vec![Object { revision: 6, ..Object::clone(&secret("new")) }.into()]);
        assert_eq!(Losses::new(&before, &after, |_| false).overwritten(), [(&before.objects[0].id, ".data.v")]);
        assert!(Losses::new(&before, &before, |_| false).overwritten().is_empty());
    }
}
