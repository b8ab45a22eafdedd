//! The singular and short names of the resources in a trace.

use super::ObjectRef;
use super::object::{denotes, qualified};
use crate::record::Effect;
use serde::Deserialize;
use std::collections::HashMap;

/// The lower-case kind and the short names of each `RESOURCE[.GROUP]`.
#[derive(Default)]
pub(super) struct Aliases(HashMap<String, Vec<String>>);

/// The `spec.names` of a CRD.
#[derive(Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
struct CrdNames {
    kind: String,
    singular: String,
    short_names: Vec<String>,
}

impl Aliases {
    /// Learns the names that the first write of an object reveals.
    pub fn observe(&mut self, effect: &Effect) {
        self.add(qualified(&effect.resource, &effect.group, ""), [effect.kind.to_lowercase()]);
        if effect.resource == "customresourcedefinitions"
            && let Some(names) = effect.changes.iter().find(|change| change.path == "spec.names")
            && let Ok(names) = serde_json::from_str::<CrdNames>(names.new.as_deref().unwrap_or_default())
        {
            let aliases = [names.kind.to_lowercase(), names.singular].into_iter().chain(names.short_names);
            self.add(effect.name.clone(), aliases);
        }
    }

    fn add(&mut self, resource: String, new: impl IntoIterator<Item = String>) {
        let aliases = self.0.entry(resource).or_default();
        for alias in new {
            if !aliases.contains(&alias) {
                aliases.push(alias);
            }
        }
    }

    /// Returns whether `spelling` denotes the resource of an object.
    pub fn denotes(&self, spelling: &str, object: &ObjectRef) -> bool {
        denotes(spelling, object, self.0.get(&object.qualified_resource()).map_or(&[], Vec::as_slice))
    }
}
