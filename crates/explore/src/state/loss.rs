//! Decides whether the operator has destroyed data. No fault and no oracle excuses such a loss.

use super::{Checkpoint, Id, Object, Symptom, is_within};
use serde_json::Value;
use std::collections::BTreeSet;
use std::sync::Arc;

/// The losses of data between two consecutive checkpoints.
pub(crate) struct Losses<'a> {
    before: &'a Checkpoint,
    after: &'a Checkpoint,
    /// The objects that the user has deleted, with their dependents.
    given_up: BTreeSet<&'a Id>,
}

impl<'a> Losses<'a> {
    pub fn new(before: &'a Checkpoint, after: &'a Checkpoint, is_deleted_by_user: impl Fn(&Id) -> bool) -> Losses<'a> {
        let deleted = before.objects.iter().map(|object| &object.id).filter(|id| is_deleted_by_user(id)).collect();
        Losses { before, after, given_up: &before.dependents(&deleted) | &deleted }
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

    /// Returns whether a difference from the references is a loss. A Secret may have to follow an object that the user
    /// has deleted, if that returns with other generated values.
    pub fn includes(&self, symptom: &Symptom, has_generated_values: impl Fn(&Id) -> bool) -> bool {
        let object = match symptom {
            Symptom::Deleted { object } => object,
            Symptom::Regenerated { object, field }
                if is_secret_value(object, &format!(".{field}"))
                    && !self.given_up.iter().copied().any(has_generated_values) =>
            {
                object
            }
            _ => return false,
        };
        !self.given_up.iter().any(|id| object.stands_for(id))
    }

    /// Returns whether an object is a Secret whose values all remain in other Secrets.
    fn is_copied(&self, object: &Object) -> bool {
        let remaining = || self.after.objects.iter().filter(|other| other.uid != object.uid);
        object.id.builtin_kind() == "Secret"
            && secret_values(object).all(|value| remaining().flat_map(|it| secret_values(it)).any(|it| it == value))
    }
}

pub(super) fn is_secret_value(id: &Id, path: &str) -> bool {
    id.builtin_kind() == "Secret" && is_within(path, ".data")
}

fn secret_values(object: &Object) -> impl Iterator<Item = &Value> {
    object.fields.iter().filter(|(path, _)| is_secret_value(&object.id, path)).map(|(_, value)| value)
}

#[cfg(test)]
mod tests {
    use super::super::Rules;
    use super::*;
    use serde_json::json;

    fn object(kind: &str, owner: &str) -> Arc<Object> {
        let metadata = json!({"name": "a", "uid": kind, "ownerReferences": [{"kind": owner, "name": "a"}]});
        Rules::default().reduce(json!({"kind": kind, "metadata": metadata})).unwrap().into()
    }

    #[test]
    fn the_user_gives_up_only_the_deleted_object_and_its_dependents() {
        let objects =
            vec![object("StatefulSet", "Db"), object("PersistentVolumeClaim", "StatefulSet"), object("Secret", "Db")];
        let state = Checkpoint { objects, ..Checkpoint::default() };
        let losses = Losses::new(&state, &state, |id| id.kind == "StatefulSet");
        let id = |index: usize| state.objects[index].id.clone();
        let is_lost = |index| losses.includes(&Symptom::Deleted { object: id(index) }, |_| true);
        assert_eq!([0, 1, 2].map(is_lost), [false, false, true]);
        let overwritten = Symptom::Regenerated { object: id(2), field: "data.password".to_owned() };
        assert!(losses.includes(&overwritten, |_| false));
        assert!(!losses.includes(&overwritten, |_| true));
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
}
