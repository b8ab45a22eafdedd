//! The objects of a trace and the names of their resources, to resolve a query and to suggest alternatives.

use crate::analysis::aliases::Aliases;
use crate::analysis::{ObjectQuery, ObjectRef};
use crate::record::Effect;
use std::collections::HashSet;

const MAX_SUGGESTIONS: usize = 10;
/// The lowest Jaro-Winkler similarity at which a name can be a misspelling of another.
const MIN_SIMILARITY: f64 = 0.8;

#[derive(Default)]
pub(super) struct Names {
    objects: HashSet<ObjectRef>,
    aliases: Aliases,
}

impl Names {
    pub fn observe(&mut self, effect: &Effect) {
        if self.objects.insert(ObjectRef::of(effect)) {
            self.aliases.observe(effect);
        }
    }

    /// Returns whether the object was written.
    pub fn contains(&self, object: &ObjectRef) -> bool {
        self.objects.contains(object)
    }

    /// Returns whether `spelling` denotes the resource of an object.
    pub fn denotes(&self, spelling: &str, object: &ObjectRef) -> bool {
        self.aliases.denotes(spelling, object)
    }

    /// Returns objects with a similar name or of the same resource. A query without a type may be a type.
    pub fn suggest(&self, query: &ObjectQuery) -> Vec<ObjectRef> {
        let name = query.name.as_str();
        let spelling = query.resource.clone().unwrap_or_else(|| name.to_lowercase());
        let mut ranked = Vec::new();
        for object in &self.objects {
            let similarity = strsim::jaro_winkler(name, &object.name);
            let is_same_resource = self.denotes(&spelling, object);
            if is_same_resource || similarity >= MIN_SIMILARITY {
                ranked.push((similarity + if is_same_resource { 1.0 - MIN_SIMILARITY } else { 0.0 }, object));
            }
        }
        ranked.sort_by(|a, b| b.0.total_cmp(&a.0).then_with(|| a.1.cmp(b.1)));
        ranked.into_iter().take(MAX_SUGGESTIONS).map(|(_, object)| object.clone()).collect()
    }
}
