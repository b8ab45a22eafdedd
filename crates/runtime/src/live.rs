//! Objects that come from the server and not from a cache.

use crate::error::Error;
use crate::pages::for_each_listed;
use crate::status::is_deleted;
use client::{Api, DeleteParams, ListParams, Propagation};
use object::{Map, Value, map};

/// An object that was just read from the server. A function that deletes, adds an owner reference or grants access
/// takes its evidence as this type, so that a cached object cannot be passed. Do not keep it beyond a reconciliation.
#[derive(Clone, Debug)]
pub struct Live {
    api: Api,
    object: Value,
}

impl Live {
    /// Reads an object. Returns `None` only if the server serves the resource and has no such object.
    pub async fn read(api: &Api, namespace: &str, name: &str) -> Result<Option<Live>, client::Error> {
        match api.get(namespace, name).await {
            Ok(object) => Ok(Some(Live { api: api.clone(), object })),
            Err(error) if error.is_not_found() && !error.is_unserved() => Ok(None),
            Err(error) => Err(error),
        }
    }

    /// Reads all objects that `params` select in a namespace, or in all if that is empty.
    pub async fn list(api: &Api, namespace: &str, params: &ListParams) -> Result<Vec<Live>, client::Error> {
        let (params, mut all) = (ListParams { resource_version: String::new(), ..params.clone() }, Vec::new());
        for_each_listed(api, namespace, params, |object| all.push(Live { api: api.clone(), object })).await?;
        Ok(all)
    }

    /// Deletes exactly this version of the object. Fails with [`Error::Stale`] if it has changed since the read.
    pub async fn delete(&self, propagation: Option<Propagation>) -> Result<(), Error> {
        let (uid, resource_version) = (self.meta_str("uid").to_owned(), self.meta_str("resourceVersion").to_owned());
        let params = DeleteParams { uid, resource_version, propagation, ..DeleteParams::default() };
        match self.api.delete(self.namespace(), self.name(), &params).await {
            Err(error) if error.is_conflict() => {
                Err(Error::Stale(format!("{} {}", self.api.resource().kind, client::cache::key(self))))
            }
            Err(error) if !error.is_not_found() => Err(error.into()),
            _ => Ok(()),
        }
    }

    /// Returns an owner reference to the object, unless it is being deleted: the garbage collector would then delete
    /// the dependent. The caller adds `controller` and `blockOwnerDeletion`.
    pub fn owner_reference(&self) -> Option<Map> {
        let resource = self.api.resource();
        (!is_deleted(self)).then(|| {
            map! {
                "apiVersion" => resource.api_version(), "kind" => &*resource.kind,
                "name" => self.name(), "uid" => self.meta_str("uid"),
            }
        })
    }

    /// Returns the object.
    pub fn into_value(self) -> Value {
        self.object
    }
}

impl std::ops::Deref for Live {
    type Target = Value;

    fn deref(&self) -> &Value {
        &self.object
    }
}
