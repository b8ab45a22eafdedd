//! The form of a checkpoint in which different runs can be compared.

use super::encoding::printable;
use super::exact::quotes;
use super::loss::is_secret_value;
use super::names::Names;
use super::{Checkpoint, Fields, Id, Object};
use serde_json::Value;
use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// A checkpoint without generated names. Objects whose names are then equal are merged.
#[derive(Debug, Default)]
pub(super) struct View {
    pub counts: BTreeMap<Id, usize>,
    pub fields: BTreeMap<Id, Fields>,
    /// The number of objects that were merged into each entry of `fields`.
    pub merged: BTreeMap<Id, usize>,
    /// The names of all objects, with their generated parts.
    pub exact_names: Vec<String>,
    /// The objects that were not merged.
    pub objects: BTreeMap<Id, Arc<Object>>,
    /// The creations of Jobs and data-bearing objects.
    pub created: BTreeMap<Id, usize>,
    /// The deleted data-bearing objects.
    pub deleted: BTreeSet<Id>,
    /// The creations of objects that were deleted again.
    pub temporary: BTreeMap<Id, usize>,
    pub updated: BTreeSet<(Id, String)>,
    pub replaced: BTreeSet<(Id, String, String)>,
    /// The number of changes of each digest.
    pub renewed: BTreeMap<(Id, String), usize>,
    pub stopped: BTreeSet<Id>,
    /// The number of Pods of each workload that the operator has deleted, without those that it has just created.
    pub deleted_pods: BTreeMap<Id, usize>,
    /// The fewest Pods that each workload has asked for since the previous checkpoint. It is 0 after a deletion.
    pub fewest_pods: BTreeMap<Id, u64>,
}

impl View {
    pub fn new(checkpoint: &Checkpoint, names: &Names) -> View {
        View::of_selected(checkpoint, names, |_, _, _| true)
    }

    /// Returns a view that counts every object, but has the fields of only some. `is_selected` also gets the common name, and
    /// the number of objects with it.
    pub fn of_selected(
        checkpoint: &Checkpoint,
        names: &Names,
        is_selected: impl Fn(&Object, &Id, usize) -> bool,
    ) -> View {
        let (aliases, mut view) = (names.aliases(checkpoint.mentioned()), View::default());
        let references = aliases.among(checkpoint.objects.iter().map(Arc::as_ref));
        let mut merged = BTreeMap::<Id, BTreeMap<String, Vec<Value>>>::new();
        let ids = Vec::from_iter(checkpoint.objects.iter().map(|object| aliases.id(&object.id)));
        for id in &ids {
            *view.counts.entry(id.clone()).or_default() += 1;
        }
        for (object, id) in checkpoint.objects.iter().zip(ids) {
            view.exact_names.push(object.id.name.clone());
            if !is_selected(object, &id, count(&view.counts, &id)) {
                continue;
            }
            *view.merged.entry(id.clone()).or_default() += 1;
            view.objects.insert(id.clone(), object.clone());
            let fields = merged.entry(id).or_default();
            for (path, value) in &object.fields {
                let value = value.as_str().map_or_else(|| value.clone(), |text| references.text(text).into());
                fields.entry(references.text(path)).or_default().push(value);
            }
        }
        view.objects.retain(|id, _| count(&view.merged, id) == 1);
        let join = |(path, mut values): (String, Vec<Value>)| {
            values.sort_by_cached_key(Value::to_string);
            (path, if values.len() == 1 { values.remove(0) } else { values.into() })
        };
        view.fields = merged.into_iter().map(|(id, fields)| (id, fields.into_iter().map(join).collect())).collect();
        for object in checkpoint.created.iter().filter(|it| it.bears_data || it.id.builtin_kind() == "Job") {
            *view.created.entry(aliases.id(&object.id)).or_default() += 1;
        }
        for object in checkpoint.deleted.iter().filter(|it| it.bears_data) {
            let id = aliases.id(&object.id);
            // Removing a new duplicate is a repair.
            if id == object.id || !checkpoint.created.iter().any(|it| it.uid == object.uid) {
                view.deleted.insert(id);
            }
        }
        for object in checkpoint.created.iter().filter(|new| checkpoint.deleted.iter().any(|old| old.uid == new.uid)) {
            *view.temporary.entry(aliases.id(&object.id)).or_default() += 1;
        }
        view.updated = checkpoint.updated.iter().map(|(id, path)| (aliases.id(id), path.clone())).collect();
        let is_duplicate = |id: &Id| aliases.id(id) != *id && checkpoint.created.iter().any(|new| new.id == *id);
        view.stopped = checkpoint.stopped.iter().filter(|id| !is_duplicate(id)).map(|id| aliases.id(id)).collect();
        for (_, workload) in checkpoint.deleted_pods.iter().filter(|(pod, _)| !is_duplicate(pod)) {
            *view.deleted_pods.entry(aliases.id(workload)).or_default() += 1;
        }
        let versions = checkpoint.versions.iter().map(|version| (&version.object, version.exists));
        let versions = versions.chain(checkpoint.deleted.iter().map(|object| (object, false)));
        for (object, exists) in versions.chain(checkpoint.objects.iter().map(|object| (object, true))) {
            if object.id.is_workload() {
                let pods = if exists { object.desired_pods() } else { 0 };
                let fewest = view.fewest_pods.entry(aliases.id(&object.id)).or_insert(pods);
                *fewest = pods.min(*fewest);
            }
        }
        view.replaced =
            checkpoint.replaced.iter().map(|(id, path, old)| (aliases.id(id), path.clone(), old.clone())).collect();
        for (id, path) in &checkpoint.renewed {
            *view.renewed.entry((aliases.id(id), path.clone())).or_default() += 1;
        }
        view
    }

    pub fn get(&self, id: &Id, path: &str) -> Option<&Value> {
        self.fields.get(id)?.get(path)
    }

    /// Returns a string, which is unmasked if it is the value of a Secret.
    pub fn plaintext(&self, id: &Id, path: &str) -> Option<&str> {
        let text = self.get(id, path)?.as_str();
        if is_secret_value(id, path) { self.objects.get(id)?.exact.text(path) } else { text }
    }

    /// Returns any value as a decoded text, which is unmasked if it is that of a Secret. A binary value is in hexadecimal.
    pub fn text(&self, id: &Id, path: &str) -> Option<Cow<'_, str>> {
        match self.get(id, path)? {
            Value::String(_) if is_secret_value(id, path) => self.exact_text(id, path),
            Value::String(text) => Some(printable(text.as_bytes())),
            other => Some(other.to_string().into()),
        }
    }

    /// Returns a value with its UUIDs, times and generated names. It must never be shown.
    pub fn exact(&self, id: &Id, path: &str) -> Option<&[u8]> {
        let exact = self.objects.get(id).and_then(|object| object.exact.bytes(path));
        // A path with a generated name exists only in the view.
        exact.or_else(|| self.plaintext(id, path).map(str::as_bytes))
    }

    /// Returns the [`View::exact`] value as a decoded text. A binary value is in hexadecimal.
    pub fn exact_text(&self, id: &Id, path: &str) -> Option<Cow<'_, str>> {
        self.exact(id, path).map(printable)
    }

    /// Returns whether any field contains a value.
    pub fn quotes(&self, value: &str) -> bool {
        let mut texts = self.values().filter_map(|(id, path, _)| self.exact_text(id, path));
        texts.any(|text| quotes(text.as_bytes(), value.as_bytes()) == Some(true))
    }

    /// Returns whether no client has written an object between two views, although a symbol in it may have changed.
    pub fn has_same_version(&self, other: &View, id: &Id) -> bool {
        let [own, other] = [self, other].map(|view| view.objects.get(id).map_or(0, |object| object.revision));
        own == other && own != 0
    }

    pub fn secret_values(&self) -> impl Iterator<Item = (&Id, &str, &Value)> {
        self.values().filter(|(id, path, _)| is_secret_value(id, path))
    }

    pub fn values(&self) -> impl Iterator<Item = (&Id, &str, &Value)> {
        self.fields.iter().flat_map(|(id, fields)| fields.iter().map(move |(path, value)| (id, path.as_str(), value)))
    }
}

pub(super) fn count(counts: &BTreeMap<Id, usize>, id: &Id) -> usize {
    counts.get(id).copied().unwrap_or_default()
}

pub(super) fn shown(path: &str) -> String {
    path.trim_start_matches('.').to_owned()
}
