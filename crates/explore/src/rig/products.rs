//! Stands in for the other products whose CRDs a project uses. Their controllers do not run, so nothing else would
//! remove the finalizers that the operator sets for them.

use super::Cluster;
use crate::state::{Id, text};
use client::Client;
use object::Value;
use std::collections::BTreeSet;

/// Removes the finalizers of other products from their terminating resources. `groups` are their API groups.
pub(crate) async fn finish_deletions(cluster: &Cluster, groups: &BTreeSet<String>) {
    let waiting: Vec<Id> = {
        let state = cluster.interceptor.state();
        let objects = state.journal.objects().filter(|object| groups.contains(&object.id.group));
        let waiting = objects.filter(|object| object.is_terminating()).filter(|object| {
            let finalizers = object.fields.get(".metadata.finalizers").map_or("", text);
            finalizers.split(", ").any(|finalizer| is_of_group(finalizer, &object.id.group))
        });
        waiting.map(|object| object.id.clone()).collect()
    };
    for id in waiting {
        // The next call repeats a request that has failed.
        let _ = remove_finalizers(&cluster.system, &id).await;
    }
}

async fn remove_finalizers(client: &Client, id: &Id) -> client::Result<()> {
    let Some(resource) = client.preferred_resource(&id.group, &id.kind).await? else { return Ok(()) };
    let api = client.api(&resource);
    let Some(mut live) = api.find(&id.namespace, &id.name).await? else { return Ok(()) };
    let finalizers = live.get_mut("metadata").and_then(|metadata| metadata.get_mut("finalizers"));
    let Some(finalizers) = finalizers.and_then(Value::as_array_mut) else { return Ok(()) };
    finalizers.retain(|finalizer| !finalizer.as_str().is_some_and(|name| is_of_group(name, &id.group)));
    api.update(&live).await.map(drop)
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
    fn a_finalizer_belongs_to_the_group_of_its_domain() {
        let finalizers = ["a.io/cleanup", "resources.cd.a.io", "data.io/cleanup", "b.io/a.io"];
        assert_eq!(finalizers.map(|finalizer| is_of_group(finalizer, "a.io")), [true, true, false, false]);
    }
}
