//! Objects that are generated from a Tenant or a GlobalResourceQuota: creation, drift correction and pruning.

use crate::api::labels::{self, CONTROLLER, MANAGED_BY, METADATA, TENANT_LABELS};
use crate::api::{MANAGER, TENANTS};
use crate::index::{Tenancy, is_terminating};
use client::cache::{Selection, key};
use client::internal::Priority;
use client::{Api, Cache, Client, DeleteParams, Error, Queue, Resource, WriteParams};
use kinds::read::Read;
use object::{Map, Value, map};
use std::collections::HashSet;
use std::sync::Arc;

const BY_PARENT: &str = "parent";
/// The fields that hold the content of the generated kinds.
const CONTENT: [&str; 3] = ["spec", "subjects", "roleRef"];
/// Prefix of the annotations that report a tenant-wide quota on each ResourceQuota.
pub const QUOTA_ANNOTATIONS: &str = "quota.capsule.clastix.io/";

/// The generated objects of one resource that have one marker label.
pub struct Generated {
    api: Api,
    marker: &'static str,
    pub cache: Arc<Cache>,
}

impl Generated {
    /// Opens the cache. A change to an object adds its parent's name to `queue`.
    pub fn open(client: &Client, resource: &Resource, marker: &'static str, queue: &Queue) -> Self {
        let selection =
            Selection { label_selector: format!("{marker},{MANAGED_BY}={CONTROLLER}"), ..Selection::default() };
        let cache = Cache::open(client.api(resource), selection);
        cache.index(BY_PARENT, parent_name);
        let (queue, weak) = (queue.clone(), Arc::downgrade(&cache));
        cache.subscribe(move |change| {
            // The first list reports every object.
            let is_event = weak.upgrade().is_some_and(|cache| cache.is_synced());
            let priority = if is_event { Priority::Urgent } else { Priority::Background };
            [&change.old, &change.new]
                .into_iter()
                .flatten()
                .flat_map(|object| parent_name(object))
                .for_each(|name| queue.add_with(name, priority));
        });
        Generated { api: client.api(resource), marker, cache }
    }

    /// Returns an object without content that `parent` controls. `mark` is the value of the marker label.
    pub fn object(&self, parent: (&Resource, &Value), namespace: &str, name: &str, mark: &str) -> Value {
        let mut owner = reference(parent.0, parent.1);
        owner.set_at(&["controller"], true.into());
        owner.set_at(&["blockOwnerDeletion"], true.into());
        let mut labels = map! { MANAGED_BY => CONTROLLER, self.marker => mark };
        if parent.0.kind == TENANTS.kind {
            let keys: &[&str] = if namespace.is_empty() { &[labels::TENANT] } else { &TENANT_LABELS };
            keys.iter().for_each(|key| _ = labels.insert(*key, parent.1.name()));
        }
        let mut metadata = map! { "name" => name, "labels" => labels, "ownerReferences" => vec![owner] };
        if !namespace.is_empty() {
            metadata.insert("namespace", namespace);
        }
        let resource = self.api.resource();
        map! { "apiVersion" => resource.api_version(), "kind" => &*resource.kind, "metadata" => metadata }.into()
    }

    /// Writes the desired objects of a parent and deletes its others. A failure does not stop the remaining work.
    pub async fn sync(&self, tenancy: &Tenancy, parent: &str, desired: &[Value]) -> Vec<Error> {
        self.cache.synced().await;
        let mut errors = Vec::new();
        for object in desired {
            if !tenancy.namespace(object.namespace()).is_some_and(|namespace| is_terminating(&namespace)) {
                errors.extend(ignore_gone(self.write(object).await).err());
            }
        }
        errors.extend(self.prune(parent, &desired.iter().map(key).collect()).await);
        errors
    }

    /// Deletes the objects of a parent whose keys are not in `retained`.
    pub async fn prune(&self, parent: &str, retained: &HashSet<String>) -> Vec<Error> {
        self.cache.synced().await;
        let mut errors = Vec::new();
        for old in self.cache.indexed(BY_PARENT, parent).iter().filter(|old| !retained.contains(&key(old))) {
            errors.extend(delete_unchanged(&self.api, old).await.err());
        }
        errors
    }

    /// Creates or updates an object, and returns it as stored.
    pub async fn write(&self, desired: &Value) -> Result<Arc<Value>, Error> {
        self.cache.synced().await;
        let (namespace, name) = (desired.namespace(), desired.name());
        match self.write_over(self.cache.get(namespace, name), desired).await {
            Err(error) if error.is_already_exists() || error.is_conflict() => {
                self.write_over(self.api.find(namespace, name).await?.map(Arc::new), desired).await
            }
            written => written,
        }
    }

    async fn write_over(&self, live: Option<Arc<Value>>, desired: &Value) -> Result<Arc<Value>, Error> {
        let params = WriteParams { field_manager: MANAGER.to_owned(), ..WriteParams::default() };
        if let Some(live) = live {
            if desired.namespace().is_empty() && parent_name(&live) != parent_name(desired) {
                let (kind, name) = (desired.text("kind"), desired.name());
                return Err(Error::Content(format!("{kind} {name} already exists and does not belong to this Tenant")));
            }
            if live.get("roleRef") == desired.get("roleRef") {
                let updated = overlay(&live, desired);
                return if updated == *live
                    || with_defaults(self.api.resource(), &updated).is_some_and(|updated| updated == *live)
                {
                    Ok(live)
                } else {
                    self.api.update_with(&updated, "", &params).await.map(Arc::new)
                };
            }
            // The role of a binding is immutable.
            delete_unchanged(&self.api, &live).await?;
        }
        self.api.create_with(desired.namespace(), desired, &params).await.map(Arc::new)
    }
}

fn overlay(live: &Value, desired: &Value) -> Value {
    let mut updated = live.clone();
    for field in CONTENT {
        match desired.get(field) {
            Some(content) => updated.set_at(&[field], content.clone()),
            None => _ = updated.remove_at(&[field]),
        }
    }
    for field in METADATA {
        // A Tenant specifies all metadata of its RoleBindings.
        let mut entries = if desired.has("roleRef") { Map::new() } else { live.sub("metadata").members(field).clone() };
        entries.retain(|key, _| !key.starts_with(QUOTA_ANNOTATIONS));
        desired.sub("metadata").members(field).iter().for_each(|(key, value)| _ = entries.insert(key, value.clone()));
        if entries != *live.sub("metadata").members(field) {
            updated.set_at(&["metadata", field], entries.into());
        }
    }
    updated.set_at(&["metadata", "ownerReferences"], desired.sub("metadata").sub("ownerReferences").clone());
    updated
}

/// Returns an object of a built-in kind with the `spec` that a server would store, so that a default is not drift.
fn with_defaults(resource: &Resource, object: &Value) -> Option<Value> {
    let (kind, version) = kinds::find(&resource.group, &resource.version, &resource.plural)?;
    let spec = map! { "spec" => object.get("spec")?.clone() };
    // A newer server may know more fields.
    let mut decoded =
        kinds::decode(version.definition()?, spec.into()).ok().filter(|read| read.issues.is_empty())?.object;
    (version.default)(&mut decoded);
    kind.finish(&mut decoded);
    let mut stored = object.clone();
    stored.set_at(&["spec"], decoded.remove_at(&["spec"])?);
    Some(stored)
}

/// The label identifies objects that were orphaned by an earlier Tenant of the same name.
fn parent_name(object: &Value) -> Vec<String> {
    let controller = object.sub("metadata").list("ownerReferences").first().map(|owner| owner.text("name"));
    controller
        .or(object.label(labels::GLOBAL_QUOTA))
        .or(object.label(labels::TENANT))
        .map(str::to_owned)
        .into_iter()
        .collect()
}

/// Returns an owner reference to an object.
pub fn reference(resource: &Resource, owner: &Value) -> Value {
    map! { "apiVersion" => resource.api_version(), "kind" => &*resource.kind, "name" => owner.name(), "uid" => owner.meta_str("uid") }.into()
}

/// Deletes an object unless it changed since it was read. The change itself triggers another reconciliation.
pub async fn delete_unchanged(api: &Api, object: &Value) -> Result<(), Error> {
    let resource_version = object.meta_str("resourceVersion").to_owned();
    let params = DeleteParams { resource_version, ..DeleteParams::background().with_uid(object.meta_str("uid")) };
    match api.delete(object.namespace(), object.name(), &params).await {
        Err(error) if error.is_conflict() => Ok(()),
        deleted => ignore_gone(deleted),
    }
}

/// Treats a request as successful if its object or namespace is gone or terminating.
pub fn ignore_gone<T>(result: Result<T, Error>) -> Result<(), Error> {
    match result {
        // A binding to a role that does not exist is rejected as NotFound too.
        Err(error) if error.is_not_found() && !error.to_string().starts_with("clusterroles") => Ok(()),
        Err(error) if error.is_namespace_terminating() => Ok(()),
        other => other.map(drop),
    }
}
