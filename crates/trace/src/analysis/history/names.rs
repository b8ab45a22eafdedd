//! The objects of a trace and the names of their resources, to resolve a query and to suggest alternatives.

use crate::analysis::object::{denotes, qualified};
use crate::analysis::{ObjectQuery, ObjectRef};
use crate::record::Effect;
use serde::Deserialize;
use std::collections::{HashMap, HashSet};

const MAX_SUGGESTIONS: usize = 10;
/// The lowest Jaro-Winkler similarity at which a name can be a misspelling of another.
const MIN_SIMILARITY: f64 = 0.8;

#[derive(Default)]
pub(super) struct Names {
    objects: HashSet<ObjectRef>,
    /// The lower-case kind and the short names of each `RESOURCE[.GROUP]`.
    aliases: HashMap<String, Vec<String>>,
}

/// The `spec.names` of a CRD.
#[derive(Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
struct CrdNames {
    kind: String,
    singular: String,
    short_names: Vec<String>,
}

impl Names {
    pub fn observe(&mut self, effect: &Effect) {
        if !self.objects.insert(ObjectRef::of(effect)) {
            return;
        }
        self.add_aliases(qualified(&effect.resource, &effect.group, ""), [effect.kind.to_lowercase()]);
        if effect.resource == "customresourcedefinitions"
            && let Some(names) = effect.changes.iter().find(|change| change.path == "spec.names")
            && let Ok(names) = serde_json::from_str::<CrdNames>(names.new.as_deref().unwrap_or_default())
        {
            let aliases = [names.kind.to_lowercase(), names.singular].into_iter().chain(names.short_names);
            self.add_aliases(effect.name.clone(), aliases);
        }
    }

    fn add_aliases(&mut self, resource: String, new: impl IntoIterator<Item = String>) {
        let aliases = self.aliases.entry(resource).or_default();
        for alias in new {
            if !aliases.contains(&alias) {
                aliases.push(alias);
            }
        }
    }

    /// Returns whether the object was written.
    pub fn contains(&self, object: &ObjectRef) -> bool {
        self.objects.contains(object)
    }

    /// Returns whether `spelling` denotes the resource of an object.
    pub fn denotes(&self, spelling: &str, object: &ObjectRef) -> bool {
        denotes(spelling, object, self.aliases.get(&object.qualified_resource()).map_or(&[], Vec::as_slice))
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
