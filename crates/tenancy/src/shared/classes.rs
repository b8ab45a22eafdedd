//! The storage, priority, runtime, ingress, gateway and device classes that a tenant may use.

use crate::api::discovery;
use crate::api::matching::Allowed;
use crate::api::tenant::{Spec, Tenant};
use client::cache::Selection;
use client::{Cache, Client, Error};
use object::Value;
use parking_lot::RwLock;
use std::collections::{BTreeMap, HashMap};
use std::sync::Arc;

/// A kind of class.
pub struct Class {
    /// The kind without `Class`.
    pub name: &'static str,
    group: &'static str,
    /// Where a Tenant's `spec` restricts it.
    field: fn(&Spec) -> &Option<Allowed>,
}

pub const STORAGE: Class = Class { name: "Storage", group: "storage.k8s.io", field: |spec| &spec.storage_classes };
pub const PRIORITY: Class =
    Class { name: "Priority", group: "scheduling.k8s.io", field: |spec| &spec.priority_classes };
pub const RUNTIME: Class = Class { name: "Runtime", group: "node.k8s.io", field: |spec| &spec.runtime_classes };
pub const INGRESS: Class =
    Class { name: "Ingress", group: "networking.k8s.io", field: |spec| &spec.ingress_options.allowed_classes };
pub const GATEWAY: Class =
    Class { name: "Gateway", group: "gateway.networking.k8s.io", field: |spec| &spec.gateway_options.allowed_classes };
pub const DEVICE: Class = Class { name: "Device", group: "resource.k8s.io", field: |spec| &spec.device_classes };
/// The classes in `status.classes`.
const REPORTED: [&Class; 5] = [&STORAGE, &PRIORITY, &RUNTIME, &GATEWAY, &DEVICE];

impl Class {
    /// Returns a tenant's restriction, if it has one.
    pub fn restriction<'a>(&self, tenant: &'a Tenant) -> Option<&'a Allowed> {
        (self.field)(&tenant.spec).as_ref()
    }

    /// Returns whether a restriction allows the class `name`, whose object is `class` if it exists.
    pub fn allows(&self, restriction: &Allowed, name: &str, class: Option<&Value>) -> Result<bool, String> {
        if !name.is_empty() && restriction.default == name || restriction.contains(name)? {
            return Ok(true);
        }
        // For these two kinds, a restriction without a list, a pattern or a selector allows every class.
        let is_open = [RUNTIME.name, DEVICE.name].contains(&self.name) && !restriction.restricts_names();
        let class = class.filter(|_| is_open || restriction.has_selector());
        class.map_or(Ok(false), |class| restriction.selector().matches(class))
    }

    async fn resource(&self, client: &Client) -> Result<Option<client::Resource>, Error> {
        discovery::find(client, self.group, &format!("{}Class", self.name)).await
    }
}

/// The kinds of classes that have been looked up, each with a cache if the server serves it.
#[derive(Default)]
pub struct Classes(RwLock<HashMap<&'static str, Option<Arc<Cache>>>>);

impl Classes {
    /// Opens a cache for each kind that is now served, and closes the others. Returns the open caches by kind.
    pub async fn refresh(&self, client: &Client) -> Result<Vec<Arc<Cache>>, Error> {
        for class in REPORTED {
            match class.resource(client).await? {
                Some(resource) => {
                    let open = || Cache::open_any_version(client.api(&resource), Selection::default());
                    self.0.write().entry(class.name).or_default().get_or_insert_with(open);
                }
                None => _ = self.0.write().insert(class.name, None),
            }
        }
        Ok(self.0.read().values().flatten().cloned().collect())
    }

    /// Returns a class from the cache, or else from the server.
    pub async fn get(&self, client: &Client, class: &Class, name: &str) -> Result<Option<Arc<Value>>, Error> {
        let cached = self.0.read().get(class.name).and_then(|cache| cache.as_ref()?.get("", name));
        if cached.is_some() || !object::names::dns1123_subdomain(name).is_empty() {
            return Ok(cached);
        }
        let Some(resource) = class.resource(client).await? else { return Ok(None) };
        Ok(client.api(&resource).find("", name).await?.map(Arc::new))
    }

    /// Returns `status.classes` of a tenant. A kind whose classes have not been read yet retains its stored list.
    pub fn status(&self, tenant: &Tenant) -> BTreeMap<String, Vec<String>> {
        let caches = self.0.read();
        let usable = |class: &Class| {
            let is_usable = |object: &Value| {
                class.restriction(tenant).is_none_or(|r| class.allows(r, object.name(), Some(object)) == Ok(true))
            };
            let field = class.name.to_lowercase();
            let all = match caches.get(class.name) {
                Some(Some(cache)) if cache.is_synced() => cache.list(),
                Some(None) => return None,
                Some(Some(_)) | None => return tenant.status.classes.get(&field).map(|stored| (field, stored.clone())),
            };
            let names: Vec<_> =
                all.iter().filter(|object| is_usable(object)).map(|object| object.name().to_owned()).collect();
            (!names.is_empty()).then_some((field, names))
        };
        REPORTED.into_iter().filter_map(usable).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn parse(text: &str) -> Value {
        object::yaml::parse(text.as_bytes()).unwrap()
    }

    #[test]
    fn the_stored_classes_stay_until_their_kind_has_been_read() {
        let stored =
            parse("{metadata: {name: t}, status: {classes: {storage: [old], priority: [high], gateway: [gone]}}}");
        let tenant = Tenant::read(Arc::new(stored)).unwrap();
        let classes = Classes::default();
        assert_eq!(classes.status(&tenant), tenant.status.classes);

        classes.0.write().insert(STORAGE.name, Some(Cache::of(vec![parse("metadata: {name: new}")])));
        classes.0.write().insert(GATEWAY.name, None);
        assert_eq!(format!("{:?}", classes.status(&tenant)), r#"{"priority": ["high"], "storage": ["new"]}"#);
    }
}
