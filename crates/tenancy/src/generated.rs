//! Objects that are generated from a Tenant or a GlobalResourceQuota: creation, drift correction and pruning.

use crate::api::labels::{self, CONTROLLER, MANAGED_BY, TENANT_LABELS};
use crate::api::metadata::Field;
use crate::api::objects::OwnerReference;
use crate::api::{GLOBAL_QUOTAS, MANAGER, POOLS, TENANTS};
use crate::index::{Tenancy, is_terminating};
use client::cache::{Selection, key};
use client::internal::Priority;
use client::{Api, Cache, Client, DeleteParams, Error, Queue, Resource, WriteParams};
use kinds::read::Read;
use object::{Map, Value, map};
use runtime::internal::controller::{self, Live};
use std::collections::HashSet;
use std::sync::Arc;

const BY_PARENT: &str = "parent";
/// The fields that hold the content of the generated kinds.
const CONTENT: [&str; 3] = ["spec", "subjects", "roleRef"];
/// Prefix of the annotations that report a tenant-wide quota on each ResourceQuota.
pub const QUOTA_ANNOTATIONS: &str = "quota.capsule.clastix.io/";

/// The generated objects of one resource that have one marker label.
pub struct Generated {
    resource: Resource,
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
        Generated { resource: resource.clone(), marker, cache }
    }

    /// Returns a fixed set of objects.
    #[cfg(test)]
    pub fn of(resource: &Resource, marker: &'static str, objects: Vec<Value>) -> Self {
        let cache = Cache::of(objects);
        cache.index(BY_PARENT, parent_name);
        Generated { resource: resource.clone(), marker, cache }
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
        let resource = &self.resource;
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
        for old in self.surplus(parent, desired) {
            errors.extend(self.delete(&old).await.err());
        }
        errors
    }

    /// Returns the cached objects of a parent that are not desired.
    pub fn surplus(&self, parent: &str, desired: &[Value]) -> Vec<Arc<Value>> {
        let retained: HashSet<String> = desired.iter().map(key).collect();
        self.cache.indexed(BY_PARENT, parent).into_iter().filter(|old| !retained.contains(&key(old))).collect()
    }

    /// Returns whether the cache has an object as it is desired.
    pub fn is_current(&self, desired: &Value) -> bool {
        self.cache.get(desired.namespace(), desired.name()).is_some_and(|live| self.update(&live, desired).is_none())
    }

    /// Deletes exactly this version of an object.
    pub async fn delete(&self, object: &Value) -> Result<(), Error> {
        delete_unchanged(self.api()?, object).await
    }

    /// Creates or updates an object, and returns it as stored.
    pub async fn write(&self, desired: &Value) -> Result<Arc<Value>, Error> {
        self.cache.synced().await;
        let (namespace, name) = (desired.namespace(), desired.name());
        match self.write_over(self.cache.get(namespace, name), desired).await {
            Err(error) if controller::is_race(&error) => {
                self.write_over(self.api()?.find(namespace, name).await?.map(Arc::new), desired).await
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
            let Some(updated) = self.update(&live, desired) else { return Ok(live) };
            // The garbage collector removes the reference for `--cascade=orphan`, possibly before a cache shows the deletion.
            if !OwnerReference::of(&live).eq(OwnerReference::of(desired)) {
                self.confirm_parent(desired).await?;
            }
            if live.get("roleRef") == desired.get("roleRef") {
                return self.api()?.update_with(&updated, "", &params).await.map(Arc::new);
            }
            // The role of a binding is immutable.
            self.delete(&live).await?;
        }
        self.api()?.create_with(desired.namespace(), desired, &params).await.map(Arc::new)
    }

    /// Returns an object with the desired content and metadata, unless it has them.
    fn update(&self, live: &Value, desired: &Value) -> Option<Value> {
        let updated = overlay(live, desired);
        (updated != *live && with_defaults(&self.resource, &updated).is_none_or(|it| it != *live)).then_some(updated)
    }

    /// Fails unless the server has the parent of an object, and is not deleting it.
    async fn confirm_parent(&self, desired: &Value) -> Result<(), Error> {
        let owner = OwnerReference::of(desired).next().unwrap_or_default();
        let parent = match [TENANTS, GLOBAL_QUOTAS, POOLS].into_iter().find(|it| it.kind == owner.kind) {
            Some(resource) => Live::read(&self.api()?.client().api(&resource), "", owner.name).await?,
            None => None,
        };
        match parent.filter(|it| it.meta_str("uid") == owner.uid).and_then(|it| it.owner_reference()) {
            Some(_) => Ok(()),
            None => Err(controller::Error::Gone(format!("{} {}", owner.kind, owner.name)).into()),
        }
    }

    fn api(&self) -> Result<&Api, Error> {
        self.cache.api().ok_or_else(|| Error::Content(format!("the cache of {} has no server", self.resource.plural)))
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
    for field in Field::ALL {
        // A Tenant specifies all metadata of its RoleBindings.
        let mut entries = if desired.has("roleRef") { Map::new() } else { field.of(live).clone() };
        entries.retain(|key, _| {
            !key.starts_with(QUOTA_ANNOTATIONS) && (desired.namespace().is_empty() || !TENANT_LABELS.contains(&key))
        });
        field.of(desired).iter().for_each(|(key, value)| _ = entries.insert(key, value.clone()));
        if entries != *field.of(live) {
            updated.set_at(&["metadata", field.name()], entries.into());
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
    let controller = OwnerReference::of(object).next().map(|owner| owner.name);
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

/// Deletes an object. Fails with a conflict if it has changed since it was read, so that its parent keeps its finalizer.
pub async fn delete_unchanged(api: &Api, object: &Value) -> Result<(), Error> {
    let resource_version = object.meta_str("resourceVersion").to_owned();
    let params = DeleteParams { resource_version, ..DeleteParams::background().with_uid(object.meta_str("uid")) };
    match api.delete(object.namespace(), object.name(), &params).await {
        Err(error) if !error.is_not_found() => Err(error),
        _ => Ok(()),
    }
}

/// Treats a request as successful if its object or namespace is gone or terminating.
pub fn ignore_gone<T>(result: Result<T, Error>) -> Result<(), Error> {
    let Err(error) = result else { return Ok(()) };
    match error.status().and_then(|status| status.details.as_ref()) {
        // A binding to a role that does not exist is rejected as NotFound too.
        Some(details) if error.is_not_found() && details.kind == "clusterroles" => {
            Err(Error::Content(error.to_string()))
        }
        _ if error.is_not_found() || error.is_namespace_terminating() => Ok(()),
        _ => Err(error),
    }
}
