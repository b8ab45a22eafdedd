//! The kinds whose objects a controller executes.

use super::content::is_revision;
use crate::api::{GROUP, PERMIT_TEMPLATES, PERMITS, TENANT_RESOURCES};
use client::resources::{CONFIG_MAPS, SECRETS};
use client::{BoxFuture, Client, Error, ListParams, Resource};
use object::Value;
use runtime::internal::for_each_served;

/// The number of objects in one list request.
const PAGE: u32 = 200;

/// The inputs of one controller family.
#[derive(Clone)]
pub struct Family {
    /// Its API group.
    pub group: &'static str,
    /// Its namespaced kinds that can act with the manager's permissions.
    pub resources: Vec<Resource>,
    /// Finds the ConfigMaps and Secrets that it reads values from, if it does.
    pub find_values: Option<FindValues>,
}

/// A function that returns the sources of values in the whole cluster.
pub type FindValues = fn(Client) -> BoxFuture<'static, Result<Vec<ValuesSource>, Error>>;

/// A key of a ConfigMap or Secret.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct ValuesSource {
    /// The namespace of the object.
    pub namespace: String,
    /// Its kind.
    pub resource: Resource,
    /// Its name.
    pub name: String,
    /// The key.
    pub key: String,
    /// Whether the Application that reads it is confined.
    pub is_confined: bool,
}

impl Family {
    pub(crate) fn tenancy() -> Self {
        Family { group: GROUP, resources: vec![TENANT_RESOURCES, PERMIT_TEMPLATES, PERMITS], find_values: None }
    }

    /// Returns every kind that can have a record.
    pub(crate) fn kinds(&self) -> impl Iterator<Item = Resource> + '_ {
        self.resources.iter().cloned().chain(self.find_values.iter().flat_map(|_| [CONFIG_MAPS, SECRETS]))
    }

    /// Returns the kinds whose writes admission records. The controller records the snapshot of a permit itself.
    pub(crate) fn recorded(&self) -> impl Iterator<Item = Resource> + '_ {
        self.kinds().filter(|resource| *resource != PERMITS)
    }

    pub(crate) async fn values(&self, client: &Client) -> Result<Vec<ValuesSource>, Error> {
        match self.find_values {
            Some(find) => find(client.clone()).await,
            None => Ok(Vec::new()),
        }
    }
}

/// Lists the objects that `is_wanted` selects, in one namespace or in all. A kind that is not served has none.
pub(crate) async fn list(
    client: &Client,
    resource: &Resource,
    namespace: &str,
    is_wanted: impl Fn(&Value) -> bool,
) -> Result<Vec<Value>, Error> {
    let params = ListParams { limit: PAGE, metadata_only: is_revision(resource), ..ListParams::default() };
    let mut all = Vec::new();
    for_each_served(&client.api(resource), namespace, params, |it| all.extend(Some(it).filter(&is_wanted))).await?;
    Ok(all)
}
