//! The objects of a cache and their indexes.

use super::Change;
use object::Value;
use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::ops::Bound;
use std::sync::{Arc, Weak};

/// `NAMESPACE/NAME`, or `NAME` for an object without a namespace.
pub fn key(object: &Value) -> String {
    match object.namespace() {
        "" => object.name().to_owned(),
        namespace => format!("{namespace}/{}", object.name()),
    }
}

type Sorted = BTreeMap<Arc<str>, Arc<Value>>;

/// Objects by key.
#[derive(Default)]
pub(super) struct Objects {
    all: Sorted,
    /// The object that changed last.
    latest: Weak<Value>,
    indexes: HashMap<&'static str, Index>,
}

struct Index {
    texts: fn(&Value) -> Vec<String>,
    found: HashMap<Box<str>, Found>,
}

/// The objects under one index key. Usually there is one, which needs a tenth of the memory of a map.
enum Found {
    One(Arc<str>, Arc<Value>),
    Many(Sorted),
}

impl Found {
    fn put(&mut self, key: &Arc<str>, object: &Arc<Value>) {
        match self {
            Found::One(known, held) if known == key => *held = object.clone(),
            Found::One(known, held) => {
                let both = [(known.clone(), held.clone()), (key.clone(), object.clone())];
                *self = Found::Many(both.into_iter().collect());
            }
            Found::Many(all) => _ = all.insert(key.clone(), object.clone()),
        }
    }

    /// Whether nothing is left.
    fn remove(&mut self, key: &str) -> bool {
        match self {
            Found::One(known, _) => **known == *key,
            Found::Many(all) => {
                all.remove(key);
                all.is_empty()
            }
        }
    }

    fn list(&self) -> Vec<Arc<Value>> {
        match self {
            Found::One(_, object) => vec![object.clone()],
            Found::Many(all) => all.values().cloned().collect(),
        }
    }
}

impl Index {
    fn put(&mut self, key: &Arc<str>, old: Option<&Value>, object: &Arc<Value>) {
        let texts = (self.texts)(object);
        if let Some(outdated) = old.map(self.texts).filter(|old| *old != texts) {
            self.remove(key, outdated);
        }
        for text in texts {
            match self.found.get_mut(text.as_str()) {
                Some(found) => found.put(key, object),
                None => _ = self.found.insert(text.into(), Found::One(key.clone(), object.clone())),
            }
        }
    }

    fn remove(&mut self, key: &str, texts: Vec<String>) {
        for text in texts {
            if self.found.get_mut(text.as_str()).is_some_and(|found| found.remove(key)) {
                self.found.remove(text.as_str());
            }
        }
    }
}

impl Objects {
    /// Adds or replaces an object.
    ///
    /// Its parts share memory with the equal parts of its previous version, of the object that changed last, and of a
    /// neighbour by name.
    pub(super) fn put(&mut self, mut object: Value) -> Change {
        let key = key(&object);
        let mut before = self.all.range::<str, _>((Bound::Unbounded, Bound::Included(key.as_str()))).rev().peekable();
        let previous = before.next_if(|(known, _)| ***known == *key);
        let latest = self.latest.upgrade();
        let similar = [previous.map(|(_, it)| it), latest.as_ref(), before.next().map(|(_, it)| it)];
        for other in similar.into_iter().flatten() {
            object.share_with(other);
        }
        let key = previous.map_or_else(|| key.as_str().into(), |(known, _)| known.clone());
        let new = Arc::new(object);
        self.latest = Arc::downgrade(&new);
        let old = self.all.insert(key.clone(), new.clone());
        self.indexes.values_mut().for_each(|index| index.put(&key, old.as_deref(), &new));
        Change { old, new: Some(new) }
    }

    pub(super) fn remove(&mut self, key: &str) -> Option<Arc<Value>> {
        let old = self.all.remove(key)?;
        self.indexes.values_mut().for_each(|index| index.remove(key, (index.texts)(&old)));
        Some(old)
    }

    /// Replaces all objects, and returns the changes, deletions first.
    ///
    /// An object that was deleted and created again is reported as a watch would report it, with two changes. A subscriber
    /// that compares two versions would otherwise overlook it.
    pub(super) fn replace(&mut self, items: Vec<Value>) -> Vec<Change> {
        let is_same_object = |item: &&Value| {
            self.all.get(key(item).as_str()).is_some_and(|old| old.meta_str("uid") == item.meta_str("uid"))
        };
        let kept: BTreeSet<String> = items.iter().filter(is_same_object).map(key).collect();
        let gone: Vec<Arc<str>> = self.all.keys().filter(|k| !kept.contains(&***k)).cloned().collect();
        let mut changes: Vec<Change> = gone.iter().map(|key| Change { old: self.remove(key), new: None }).collect();
        for item in items {
            let same = |old: &Arc<Value>| old.meta_str("resourceVersion") == item.meta_str("resourceVersion");
            if !item.meta_str("resourceVersion").is_empty() && self.all.get(key(&item).as_str()).is_some_and(same) {
                continue;
            }
            changes.push(self.put(item));
        }
        changes
    }

    pub(super) fn get(&self, key: &str) -> Option<Arc<Value>> {
        self.all.get(key).cloned()
    }

    pub(super) fn len(&self) -> usize {
        self.all.len()
    }

    pub(super) fn list(&self) -> Vec<Arc<Value>> {
        self.all.values().cloned().collect()
    }

    pub(super) fn in_namespace(&self, namespace: &str) -> Vec<Arc<Value>> {
        let prefix = format!("{namespace}/");
        let after = self.all.range::<str, _>((Bound::Included(prefix.as_str()), Bound::Unbounded));
        after.take_while(|(key, _)| key.starts_with(&prefix)).map(|(_, object)| object.clone()).collect()
    }

    pub(super) fn has_index(&self, name: &str) -> bool {
        self.indexes.contains_key(name)
    }

    pub(super) fn add_index(&mut self, name: &'static str, texts: fn(&Value) -> Vec<String>) {
        let mut index = Index { texts, found: HashMap::new() };
        self.all.iter().for_each(|(key, object)| index.put(key, None, object));
        self.indexes.insert(name, index);
    }

    pub(super) fn count(&self, index: &str, text: &str) -> usize {
        match self.indexes.get(index).and_then(|index| index.found.get(text)) {
            None => 0,
            Some(Found::One(..)) => 1,
            Some(Found::Many(all)) => all.len(),
        }
    }

    pub(super) fn indexed(&self, index: &str, text: &str) -> Vec<Arc<Value>> {
        let found = self.indexes.get(index).and_then(|index| index.found.get(text));
        found.map(Found::list).unwrap_or_default()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_list_reports_a_recreated_object_as_a_deletion_and_an_addition() {
        let object = |name: &str, uid: &str, version: u32| {
            let text = format!("metadata: {{name: {name}, uid: {uid}, resourceVersion: '{version}'}}");
            object::yaml::parse(text.as_bytes()).unwrap()
        };
        let mut objects = Objects::default();
        objects.replace(vec![object("edited", "a", 1), object("recreated", "b", 2), object("same", "c", 3)]);
        let changes =
            objects.replace(vec![object("edited", "a", 4), object("recreated", "d", 5), object("same", "c", 3)]);
        let uids =
            changes.iter().map(|it| [&it.old, &it.new].map(|it| it.as_ref().map_or("", |it| it.meta_str("uid"))));
        assert_eq!(Vec::from_iter(uids), [["b", ""], ["a", "a"], ["", "d"]]);
    }
}
