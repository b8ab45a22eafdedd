//! The storage layer: the catalogue of resources, their strategies, field ownership, conversion, indexes and caches.
//!
//! This module also has the storage keys, and translates the store's errors into upstream's statuses.

pub(crate) mod catalogue;
mod continuation;
pub(crate) mod conversion;
mod conversion_cache;
pub(crate) mod conversion_webhook;
mod crd_changes;
pub(crate) mod definition;
pub(crate) mod discovery_cache;
mod effects;
mod encodings;
mod event_fields;
mod frames;
mod index;
mod objects;
pub(crate) mod ownership;
pub(crate) mod pending_charges;
mod routing;
pub(crate) mod rows;
pub(crate) mod schemas;
mod selection;
mod state;
pub(crate) mod strategy;

pub use crate::api::codec::{self, Stored};
pub use continuation::Continuation;
pub(crate) use effects::{Previous, Written};
pub(crate) use encodings::{Encodings, Variant};
pub(crate) use event_fields::Side;
pub use frames::{BatchKey, FrameKey, Frames};
pub(crate) use index::{Candidates, Indexes};
pub(crate) use routing::Routers;
pub use selection::{Selection, place};
pub(crate) use state::{Registry, RegistryOptions};

use crate::api::response::{Failure, Outcome};
use bytes::Bytes;
use catalogue::Resource;
use futures_util::{StreamExt, TryStreamExt, stream};
use object::{Status, Value, json};
use ownership::Conversions as Ownerships;
use std::sync::Arc;
use store::{Entry, ReadError, Revision, WriteError};

/// How many objects of a list are converted side by side.
const CONVERSIONS: usize = 16;

/// An index or a cached encoding expires after one to two such periods without use.
const CACHE_IDLE: std::time::Duration = std::time::Duration::from_secs(300);

/// The key of an object.
pub fn key(resource: &Resource, namespace: &str, name: &str) -> String {
    let prefix = &resource.storage.prefix;
    if resource.namespaced { format!("{prefix}{namespace}/{name}") } else { format!("{prefix}{name}") }
}

/// Returns the key prefix of a collection. An empty namespace means all namespaces.
pub fn prefix(resource: &Resource, namespace: &str) -> String {
    let prefix = &resource.storage.prefix;
    if resource.namespaced && !namespace.is_empty() { format!("{prefix}{namespace}/") } else { prefix.clone() }
}

/// The stored object of an entry.
pub fn stored(entry: &Entry) -> Outcome<Stored> {
    Stored::read(entry.value.clone()).ok_or_else(|| Status::internal(why_unreadable(&entry.key, &entry.value)).into())
}

/// Describes a value that cannot be decrypted or is corrupt.
pub(crate) fn why_unreadable(key: &str, value: &[u8]) -> String {
    let cause = store::internal::unreadable::cause(value);
    cause.map_or_else(|| format!("failed to decode the stored object {key}"), str::to_owned)
}

/// Returns the error for a stored object that cannot be decoded.
pub fn unreadable(key: &str) -> Failure {
    Status::internal(format!("failed to decode the stored object {key}")).into()
}

/// Whether an object can be served as it is stored (`apiVersion` apart).
pub fn is_current(resource: &Resource, stored: &Stored) -> bool {
    stored.fingerprint() == resource.strategy.fingerprint() && !needs_converter(resource, stored)
}

/// Returns whether the object needs the CRD's conversion webhook.
fn needs_converter(resource: &Resource, stored: &Stored) -> bool {
    let webhook = resource.definition.as_ref().is_some_and(|d| d.converts);
    webhook && stored.api_version() != resource.api_version()
}

/// Returns a stored object in the form that its strategy works on. It must need no conversion webhook.
pub(crate) fn decode(resource: &Resource, stored: &Stored, version: Revision) -> Value {
    let mut object = stored.value(version);
    if !is_current(resource, stored) {
        resource.strategy.load(&mut object);
    } else if resource.is_custom() {
        object.set_at(&["apiVersion"], Value::from(resource.api_version()));
    }
    object
}

impl Registry {
    /// Periodically frees the indexes and encodings that lists no longer use.
    pub(crate) fn expire_caches(self: &Arc<Self>) {
        let registry = Arc::downgrade(self);
        tokio::spawn(async move {
            loop {
                tokio::time::sleep(CACHE_IDLE).await;
                let Some(registry) = registry.upgrade() else { return };
                registry.indexes.expire();
                registry.encodings.expire();
            }
        });
    }

    /// Returns the entry of a key from the local replica, which may lack the latest write of another server. Only a
    /// miss reads the store, like upstream's informers with their live lookups.
    pub(crate) async fn get_cached(&self, key: &str) -> Outcome<Option<Entry>> {
        if let Ok(Some(entry)) = self.store.replica().get(key, None) {
            stored(&entry)?;
            return Ok(Some(entry));
        }
        self.store.get(key, None).await.map_err(read_failure)
    }

    /// A stored object in the form that its strategy works on, with its version.
    pub(crate) async fn load(&self, resource: &Resource, stored: &Stored, version: Revision) -> Outcome<Value> {
        if needs_converter(resource, stored) {
            let mut object = self.convert_stored(resource, stored).await?;
            if version != 0 {
                object.metadata_mut().insert("resourceVersion", version.to_string());
            }
            return Ok(object);
        }
        Ok(decode(resource, stored, version))
    }

    /// Converts a stored object of another version with the CRD's webhook.
    async fn convert_stored(&self, resource: &Resource, stored: &Stored) -> Outcome<Value> {
        let mut object = stored.value(0);
        resource.strategy.restore(&mut object);
        let mut object = self.convert(resource, object, &resource.api_version()).await?;
        resource.strategy.coerce(&mut object);
        Ok(object)
    }

    /// Converts the entries that need the conversion webhook to the resource's version, and leaves the others
    /// unchanged.
    pub(crate) async fn converted(&self, resource: &Arc<Resource>, entries: Vec<Entry>) -> Outcome<Vec<Entry>> {
        if !resource.definition.as_ref().is_some_and(|d| d.converts) {
            return Ok(entries);
        }
        let converted = entries.into_iter().map(|mut entry| async move {
            entry.value = self.converted_value(resource, &entry.key, entry.mod_revision, entry.value).await?;
            Ok(entry)
        });
        stream::iter(converted).buffered(CONVERSIONS).try_collect().await
    }

    /// Returns the stored form of an object in the resource's version. The webhook's result is cached per revision.
    pub(crate) async fn converted_value(
        &self,
        resource: &Arc<Resource>,
        key: &str,
        revision: Revision,
        value: Bytes,
    ) -> Outcome<Bytes> {
        let Some(stored) = Stored::read(value.clone()).filter(|s| needs_converter(resource, s)) else {
            return Ok(value);
        };
        let conversion = resource.definition.as_ref().map_or(0, |d| d.conversion);
        let place = (conversion, revision, format!("{}/{key}", resource.version));
        if let Some(held) = self.conversions.get(&place) {
            return Ok(held);
        }
        let object = self.convert_stored(resource, &stored).await?;
        let converted = Stored::new(&object, resource.strategy.fingerprint()).raw().clone();
        self.conversions.keep(place, converted.clone());
        Ok(converted)
    }

    /// Calls the conversion webhook for the objects that field ownership lacked. Returns false if it lacked none.
    pub(crate) async fn convert_missing(&self, resource: &Resource, conversions: Option<&Ownerships>) -> bool {
        let (Some(conversions), Some(definition)) = (conversions, &resource.definition) else { return false };
        let missing = conversions.missing();
        for (object, wanted) in &missing {
            let converted = self.converter.convert(&definition.about, object.clone(), wanted).await;
            conversions.learn(object.clone(), wanted.clone(), converted);
        }
        !missing.is_empty()
    }

    /// Converts an object that was just written to the other versions, in the background, so that lists and watches
    /// need not wait for the webhook. Upstream's watch caches do so too.
    pub(crate) fn convert_ahead(self: &Arc<Self>, resource: &Resource, key: &str) {
        let catalogue = self.catalogue();
        let versions = catalogue.group(&resource.group).map(|g| g.versions.as_slice()).unwrap_or_default();
        let resources: Vec<_> = versions.iter().filter_map(|v| v.resource(&resource.plural)).cloned().collect();
        let (registry, key) = (self.clone(), key.to_owned());
        tokio::spawn(async move {
            let Ok(Some(entry)) = registry.store.get(&key, None).await else { return };
            for resource in resources {
                // A failure is reported when a client reads the object and the conversion is repeated.
                let _ = registry.converted_value(&resource, &key, entry.mod_revision, entry.value.clone()).await;
            }
        });
    }

    /// Converts an object from the working form to the stored form.
    pub(crate) async fn save(&self, resource: &Resource, object: Value) -> Outcome<Stored> {
        Ok(self.save_with_value(resource, object).await?.0)
    }

    /// Like [`Registry::save`], and also returns the value that was encoded.
    pub(crate) async fn save_with_value(&self, resource: &Resource, mut object: Value) -> Outcome<(Stored, Value)> {
        let definition = resource.definition.as_ref();
        if definition.is_some_and(|d| d.converts) && resource.storage.version != resource.version {
            let wanted = crate::api::api_version(&resource.group, &resource.storage.version);
            object.remove_at(&["metadata", "resourceVersion"]);
            object = self.convert(resource, object, &wanted).await?;
        }
        let fingerprint = resource.strategy.save(&mut object);
        // Defaults, patches and managedFields can nest an object more deeply than its request, and than can be read back.
        if nests_deeper(&object, json::MAX_DEPTH) {
            return Err(Status::too_large(format!(
                "the object exceeds the nesting limit of {} levels",
                json::MAX_DEPTH
            ))
            .into());
        }
        Ok((Stored::new(&object, fingerprint), object))
    }

    /// Converts a custom resource to another version without pruning it.
    pub(crate) async fn convert_external(&self, from: &Resource, mut object: Value, wanted: &str) -> Outcome<Value> {
        if from.definition.as_ref().is_some_and(|d| d.converts) {
            return self.convert(from, object, wanted).await.map_err(|failure| match failure {
                Failure::Status(status) => Status::internal(status.message).into(),
                other => other,
            });
        }
        object.set_at(&["apiVersion"], wanted.into());
        Ok(object)
    }

    /// Calls the CRD's conversion webhook.
    pub(crate) async fn convert(&self, resource: &Resource, object: Value, wanted: &str) -> Outcome<Value> {
        let Some(definition) = &resource.definition else { return Ok(object) };
        let converted = self.converter.convert(&definition.about, object, wanted).await;
        converted.map_err(|why| Status::unknown(why).into())
    }
}

fn nests_deeper(value: &Value, levels: usize) -> bool {
    match value {
        Value::Array(items) => levels == 0 || items.iter().any(|item| nests_deeper(item, levels - 1)),
        Value::Object(fields) => levels == 0 || fields.values().any(|field| nests_deeper(field, levels - 1)),
        _ => false,
    }
}

/// A failed read.
pub fn read_failure(error: ReadError) -> Failure {
    match error {
        ReadError::Compacted { .. } => Status::expired("The resourceVersion for the provided list is too old.").into(),
        ReadError::Future { requested, current } => too_large_version(requested, current),
        error @ ReadError::Closed => unavailable(&error),
        ReadError::Unavailable(why) => unavailable(&why),
    }
}

/// 504 for a version that the store has not reached.
pub fn too_large_version(requested: Revision, current: Revision) -> Failure {
    let why = format!("Too large resource version: {requested}, current: {current}");
    Status::timeout(why).with_cause("ResourceVersionTooLarge", "", "Too large resource version").into()
}

/// A write that failed for another reason than a conflict.
pub fn write_failure(error: &WriteError) -> Failure {
    match error {
        WriteError::TooLarge { limit: 0, .. } => Status::too_large(error.to_string()).into(),
        WriteError::TooLarge { size, limit, .. } => {
            Status::too_large(format!("the object is {size} bytes, limit is {limit}")).into()
        }
        WriteError::NoSpace { .. } => Status::internal(error).into(),
        WriteError::Overtaken => Status::internal(error).into(),
        // No `Retry-After`: the write may have been committed, so clients must not repeat it automatically.
        WriteError::Uncertain(why) => Status::unknown(why.clone()).into(),
        WriteError::Unavailable(why) => unavailable(why),
        error => unavailable(error),
    }
}

fn unavailable(error: &dyn std::fmt::Display) -> Failure {
    Status::new(503, "ServiceUnavailable", error.to_string()).retry_after(1).into()
}
