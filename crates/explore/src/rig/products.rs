//! Stands in for the other products whose CRDs a project uses. Their controllers do not run, so nothing else would
//! remove the finalizers that the operator sets for them.

use super::Cluster;
use crate::state::{Id, text};
use client::Client;
use object::Value;
use parking_lot::Mutex;
use std::collections::BTreeSet;

/// The other products of a project.
#[derive(Default)]
pub(crate) struct Products {
    foreign: BTreeSet<String>,
    own: BTreeSet<String>,
    /// The finalizers that were removed in any run.
    removed: Mutex<BTreeSet<String>>,
}

impl Products {
    /// Takes the API groups of all CRDs, and those of them that are the project's own.
    pub fn new(all: &BTreeSet<String>, own: BTreeSet<String>) -> Products {
        Products { foreign: all - &own, own, removed: Mutex::default() }
    }

    /// Removes the finalizers of other products from their terminating resources.
    pub async fn finish_deletions(&self, cluster: &Cluster) {
        let waiting: Vec<Id> = {
            let state = cluster.interceptor.state();
            let objects = state.journal.objects().filter(|object| self.foreign.contains(&object.id.group));
            let waiting = objects.filter(|object| object.is_terminating()).filter(|object| {
                let finalizers = object.fields.get(".metadata.finalizers").map_or("", text);
                finalizers.split(", ").any(|finalizer| self.is_foreign(finalizer, &object.id.group))
            });
            waiting.map(|object| object.id.clone()).collect()
        };
        for id in waiting {
            // The next call repeats a request that has failed.
            let _ = self.remove_finalizers(&cluster.system, &id).await;
        }
    }

    /// Returns a warning for each finalizer that was removed, because the operator may have been meant to do that.
    pub fn warnings(&self) -> Vec<String> {
        let warning = |name| format!("the finalizer {name} was removed in place of its product, which does not run");
        self.removed.lock().iter().map(warning).collect()
    }

    async fn remove_finalizers(&self, client: &Client, id: &Id) -> client::Result<()> {
        let Some(resource) = client.preferred_resource(&id.group, &id.kind).await? else { return Ok(()) };
        let api = client.api(&resource);
        let Some(mut live) = api.find(&id.namespace, &id.name).await? else { return Ok(()) };
        let finalizers = live.get_mut("metadata").and_then(|metadata| metadata.get_mut("finalizers"));
        let Some(finalizers) = finalizers.and_then(Value::as_array_mut) else { return Ok(()) };
        finalizers.retain(|finalizer| {
            let foreign = finalizer.as_str().filter(|name| self.is_foreign(name, &id.group));
            self.removed.lock().extend(foreign.map(str::to_owned));
            foreign.is_none()
        });
        api.update(&live).await.map(drop)
    }

    /// Returns whether a finalizer is that of another product's `group`. The longest group that matches it decides.
    fn is_foreign(&self, finalizer: &str, group: &str) -> bool {
        is_of_group(finalizer, group)
            && !self.own.iter().any(|own| own.len() > group.len() && is_of_group(finalizer, own))
    }
}

/// Returns whether the domain of a finalizer is an API group, or lies below it.
fn is_of_group(finalizer: &str, group: &str) -> bool {
    let domain = finalizer.split_once('/').map_or(finalizer, |(domain, _)| domain);
    domain.strip_suffix(group).is_some_and(|prefix| prefix.is_empty() || prefix.ends_with('.'))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_finalizer_belongs_to_the_longest_group_in_its_domain() {
        let products = Products::new(&["a.io".to_owned()].into(), ["io".to_owned(), "own.a.io".to_owned()].into());
        let finalizers = ["a.io/cleanup", "resources.cd.a.io", "data.io/cleanup", "b.io/a.io", "own.a.io/cleanup"];
        assert_eq!(finalizers.map(|it| products.is_foreign(it, "a.io")), [true, true, false, false, false]);
    }
}
