//! Matching of labels and selectors, in both directions, without scanning a namespace.

use crate::Wiring;
use client::{Cache, Change};
use kinds::read::Read;
use object::selector::{Condition, Labels};
use object::{Value, map};
use parking_lot::RwLock;
use std::collections::{BTreeMap, HashMap};
use std::sync::Arc;

/// The index of all objects by their [`terms`]. It is built when a selector first needs it.
const BY_TERM: &str = "terms";

/// Reads the selector of an object. `None` selects nothing.
pub(crate) type ReadSelector = fn(&Value) -> Option<Labels>;

/// Reads a `spec.selector` that is a map of labels, as in a Service or a ReplicationController.
pub(crate) fn from_map(object: &Value) -> Option<Labels> {
    let labels = object.sub("spec").get("selector")?.as_object()?;
    Labels::from_object(&map! { "matchLabels" => labels.clone() }.into()).ok()
}

fn term(namespace: &str, key: &str, value: &str) -> String {
    [namespace, "/", key, "=", value].concat()
}

/// Returns the texts under which an object is indexed: each of its labels, and its namespace.
pub(crate) fn terms(object: &Value) -> Vec<String> {
    let (namespace, labels) = (object.namespace(), object.sub("metadata").members("labels"));
    let labels = labels.iter().map(|(key, value)| term(namespace, key, value.as_str().unwrap_or_default()));
    labels.chain([namespace.to_owned()]).collect()
}

/// Returns the rarest of the terms that every object of a selector has.
fn rarest_term(namespace: &str, selector: &Labels, count: impl Fn(&str) -> usize) -> String {
    let required = selector.requirements().iter().filter_map(|requirement| match &requirement.condition {
        Condition::In(values) if let [value] = values.as_slice() => Some(term(namespace, &requirement.key, value)),
        _ => None,
    });
    required.min_by_key(|term| count(term)).unwrap_or_else(|| namespace.to_owned())
}

/// Returns the objects of a namespace that match a selector, by name.
pub(crate) fn select(cache: &Cache, namespace: &str, selector: &Labels) -> Vec<Arc<Value>> {
    cache.index(BY_TERM, terms);
    select_in(cache, BY_TERM, namespace, selector)
}

/// Like [`select`], among the objects that an index has under their [`terms`].
pub(crate) fn select_in(cache: &Cache, index: &str, namespace: &str, selector: &Labels) -> Vec<Arc<Value>> {
    let mut found = cache.indexed(index, &rarest_term(namespace, selector, |term| cache.count_indexed(index, term)));
    found.retain(|object| selector.matches_object(object));
    found
}

/// Returns the number of objects that [`select`] reads, or zero before its first call.
pub(crate) fn estimate(cache: &Cache, namespace: &str, selector: &Labels) -> usize {
    let count = |term: &str| cache.count_indexed(BY_TERM, term);
    count(&rarest_term(namespace, selector, count))
}

/// Selectors by the keys of the objects that have them.
type ByKey = BTreeMap<String, Arc<Labels>>;

/// The parsed selectors of the objects in a cache.
#[derive(Clone, Default)]
pub(crate) struct Selectors(Arc<RwLock<Index>>);

#[derive(Default)]
struct Index {
    /// Each selector is under one term that it requires.
    by_term: HashMap<String, ByKey>,
    term_of_key: HashMap<String, String>,
}

impl Selectors {
    /// Follows a cache. Call this before adding the handler that queues the cache's objects: a change of a selected
    /// object then either finds the selector, or precedes the reconciliation.
    pub(crate) fn watch(wiring: &mut Wiring, cache: &Arc<Cache>, read: ReadSelector) -> Self {
        let selectors = Selectors::default();
        let updated = selectors.clone();
        wiring.on(cache, move |change, _| updated.update(change, read));
        selectors
    }

    fn update(&self, change: &Change, read: ReadSelector) {
        let [old, new] = [&change.old, &change.new].map(|object| object.as_deref().map(|it| it.sub("spec")));
        if old == new {
            return;
        }
        let (key, index) = (change.key(), &mut *self.0.write());
        if let Some(term) = index.term_of_key.remove(&key)
            && let Some(selectors) = index.by_term.get_mut(&term)
        {
            selectors.remove(&key);
            if selectors.is_empty() {
                index.by_term.remove(&term);
            }
        }
        if let Some(selector) = change.new.as_deref().and_then(read) {
            let count = |term: &str| index.by_term.get(term).map_or(0, ByKey::len);
            let term = rarest_term(change.object().namespace(), &selector, count);
            index.by_term.entry(term.clone()).or_default().insert(key.clone(), Arc::new(selector));
            index.term_of_key.insert(key, term);
        }
    }

    /// Returns the selectors in an object's namespace that match it.
    pub(crate) fn matching(&self, object: Option<&Value>) -> ByKey {
        let index = self.0.read();
        let Some(object) = object.filter(|_| !index.by_term.is_empty()) else { return ByKey::new() };
        let candidates = terms(object).into_iter().filter_map(|term| index.by_term.get(&term)).flatten();
        let matching = candidates.filter(|(_, selector)| selector.matches_object(object));
        matching.map(|(key, selector)| (key.clone(), selector.clone())).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const SELECTORS: [&str; 9] = ["", "a=1", "a=", "a=1,b=1", "b=1,a=2", "a in (1,2)", "a!=1", "!b", "b,a=2"];

    fn objects() -> Vec<Value> {
        let mut objects = Vec::new();
        for (namespace, a) in ["m", "n"].into_iter().flat_map(|it| ["", "1", "2"].map(|a| (it, a))) {
            for labels in [map! {}, map! { "a" => a }, map! { "a" => a, "b" => "1" }] {
                let name = objects.len().to_string();
                let metadata = map! { "namespace" => namespace, "name" => name, "labels" => labels };
                objects.push(map! { "metadata" => metadata }.into());
            }
        }
        objects
    }

    #[test]
    fn the_index_selects_what_a_scan_does() {
        let cache = Cache::of(objects());
        for selector in SELECTORS.map(|text| Labels::parse(text).unwrap()) {
            assert_eq!(select(&cache, "n", &selector), cache.select("n", &selector), "{selector:?}");
        }
        assert_eq!(estimate(&cache, "n", &Labels::parse("b=1,a=2").unwrap()), 2);
    }

    #[test]
    fn an_object_finds_the_current_selector() {
        let (selectors, mut old) = (Selectors::default(), None);
        let read: ReadSelector = |owner| Labels::parse(owner.text("spec")).ok();
        for text in SELECTORS {
            let owner = map! { "metadata" => map! { "namespace" => "n", "name" => "o" }, "spec" => text };
            let new = Some(Arc::new(owner.into()));
            selectors.update(&Change { old: std::mem::replace(&mut old, new.clone()), new }, read);
            for object in objects() {
                let expected = object.namespace() == "n" && Labels::parse(text).unwrap().matches_object(&object);
                assert_eq!(selectors.matching(Some(&object)).contains_key("n/o"), expected, "{text} {object:?}");
            }
        }
        selectors.update(&Change { old, new: None }, read);
        assert!(selectors.0.read().by_term.is_empty());
    }
}
