//! Measures how much of a budget objects use.

use super::{ALL_NAMESPACES, Budget, Source, custom};
use crate::api::discovery;
use crate::index::TENANT_LABEL;
use crate::shared::Shared;
use crate::shared::watches::{Detail, View, Watch};
use client::resources::{
    CONFIG_MAPS, NAMESPACES, PERSISTENT_VOLUME_CLAIMS, PODS, REPLICATION_CONTROLLERS, RESOURCE_QUOTAS, SECRETS,
    SERVICES,
};
use client::{Error, ListParams, Resource};
use jiff::Timestamp;
use kinds::admission::quota;
use kinds::quantity::Quantity;
use kinds::read::Read;
use object::{Map, Value};
use runtime::runner::compute;
use std::collections::{BTreeMap, HashMap};
use std::sync::Arc;
use std::time::Duration;

/// How long a controller waits for the first list of a counted resource.
const SYNC_TIMEOUT: Duration = Duration::from_secs(30);

/// Quantities by the resource names of a ResourceQuota.
pub type Amounts = BTreeMap<String, Quantity>;

/// The usage of the objects that exist.
#[derive(Default)]
pub struct Usage {
    pub total: Amounts,
    pub by_namespace: BTreeMap<String, Amounts>,
    /// By [`object_id`].
    pub by_object: HashMap<String, Counted>,
    /// The `status.claims` of a custom quota.
    pub claims: Vec<Value>,
    /// The objects whose amount a custom quota cannot read.
    pub problems: Vec<String>,
}

/// One object in a measurement.
pub struct Counted {
    pub uid: String,
    pub resource_version: String,
    pub amounts: Amounts,
    /// Whether it is a Pod in a terminal phase, which can no longer add usage.
    pub is_finished: bool,
}

impl Budget<'_> {
    /// Returns how much of the budget one object uses.
    pub fn usage_of(&self, group: &str, plural: &str, object: &Value, now: Timestamp) -> Amounts {
        if !self.limits(group, plural) || !quota::within_scopes(&self.quota, group, plural, object) {
            return Amounts::new();
        }
        let mut usage = quota::usage(group, plural, object, now);
        // Pod-level resources replace the sum over the containers of a Pod that has not finished.
        if usage.contains_key("pods") {
            for part in ["requests", "limits"] {
                for (name, amount) in amounts(object.sub("spec").sub("resources").members(part)) {
                    usage.insert(format!("{part}.{name}"), amount);
                    usage.extend((part == "requests").then_some((name, amount)));
                }
            }
        }
        usage.retain(|name, _| self.hard.contains_key(name));
        usage
    }

    /// Lists the objects in `namespaces` with consistent reads and adds up their usage.
    pub async fn list(&self, shared: &Shared, namespaces: &[String]) -> Result<Usage, Error> {
        let mut usage = self.unused(namespaces);
        let (namespaces, label_selector) = match self.source {
            Source::Namespaces => (vec![String::new()], format!("{TENANT_LABEL}={}", self.owner.name())),
            _ if namespaces == [ALL_NAMESPACES] => (vec![String::new()], String::new()),
            _ => (namespaces.to_vec(), String::new()),
        };
        for view in self.views(shared).await? {
            let metadata_only = view.is_metadata_only();
            for namespace in &namespaces {
                let params =
                    ListParams { metadata_only, label_selector: label_selector.clone(), ..ListParams::default() };
                let objects = discovery::list(&shared.client, &view.resource, namespace, params).await?;
                self.count_all(&mut usage, &view.resource, objects.iter(), shared.now());
            }
        }
        Ok(self.finish(usage))
    }

    /// Adds up the usage of the cached objects in `namespaces`.
    pub fn tally(&self, watches: &[Arc<Watch>], namespaces: &[String], now: Timestamp) -> Usage {
        let mut usage = self.unused(namespaces);
        for watch in watches {
            let objects = match namespaces == [ALL_NAMESPACES] {
                true => watch.cache.list(),
                false => namespaces.iter().flat_map(|namespace| watch.cache.in_namespace(namespace)).collect(),
            };
            self.count_all(&mut usage, &watch.resource, objects.iter().map(Arc::as_ref), now);
        }
        self.finish(usage)
    }

    /// Opens the watches of the limited resources and waits until they have synced.
    pub async fn open_watches(&self, shared: &Shared) -> Result<Vec<Arc<Watch>>, Error> {
        let mut watches = Vec::new();
        for view in self.views(shared).await? {
            let watch = shared.usage_watches.open(&shared.client, &view).await?;
            tokio::time::timeout(SYNC_TIMEOUT, watch.cache.synced())
                .await
                .map_err(|_| Error::Content(format!("timed out waiting for the cache of {}", view.resource.plural)))?;
            watches.push(watch);
        }
        Ok(watches)
    }

    /// Returns the watches of the limited resources if this process has all of them synced.
    pub async fn synced_watches(&self, shared: &Shared) -> Result<Option<Vec<Arc<Watch>>>, Error> {
        if !shared.usage_watches.is_started() {
            return Ok(None);
        }
        let synced = |view: &View| shared.usage_watches.get(view).filter(|watch| watch.cache.is_synced());
        Ok(self.views(shared).await?.iter().map(synced).collect())
    }

    fn unused(&self, namespaces: &[String]) -> Usage {
        let zero: Amounts = self.hard.keys().map(|name| (name.clone(), Quantity::of_integer(0))).collect();
        let by_namespace = namespaces.iter().map(|name| (name.clone(), zero.clone())).collect();
        Usage { total: zero, by_namespace, ..Usage::default() }
    }

    fn finish(&self, mut usage: Usage) -> Usage {
        if let Source::Custom(compiled) = &self.source {
            custom::finish(compiled, &mut usage);
        }
        usage
    }

    fn count_all<'v>(
        &self,
        usage: &mut Usage,
        resource: &Resource,
        objects: impl Iterator<Item = &'v Value>,
        now: Timestamp,
    ) {
        let count = || objects.for_each(|object| self.count(usage, resource, object, now));
        // A tenant's expressions must not block the tasks that serve other requests.
        if self.is_custom() { compute(count) } else { count() }
    }

    fn count(&self, usage: &mut Usage, resource: &Resource, object: &Value, now: Timestamp) {
        let id = object_id(&resource.group, &resource.plural, object.namespace(), object.name());
        let amounts = match &self.source {
            Source::Custom(compiled) => custom::count(compiled, usage, resource, &id, object),
            _ => self.usage_of(&resource.group, &resource.plural, object, now),
        };
        add(&mut usage.total, &amounts);
        add(usage.by_namespace.entry(object.namespace().to_owned()).or_default(), &amounts);
        let counted = Counted {
            uid: object.meta_str("uid").to_owned(),
            resource_version: object.meta_str("resourceVersion").to_owned(),
            amounts,
            is_finished: !self.is_custom()
                && *resource == PODS
                && matches!(object.sub("status").text("phase"), "Succeeded" | "Failed"),
        };
        usage.by_object.insert(id, counted);
    }

    /// Returns whether objects of a resource use the budget.
    pub fn limits(&self, group: &str, plural: &str) -> bool {
        self.hard.keys().any(|name| quota::is_about(group, plural, name))
    }

    async fn views(&self, shared: &Shared) -> Result<Vec<View>, Error> {
        if let Source::Custom(compiled) = &self.source {
            return custom::views(&shared.client, self.owner, &compiled.spec).await;
        }
        let view = |resource| View { resource, namespace: String::new(), detail: Detail::Amounts };
        Ok(self.resources(shared).await?.into_iter().map(view).collect())
    }

    async fn resources(&self, shared: &Shared) -> Result<Vec<Resource>, Error> {
        if self.counts_namespaces() {
            return Ok(vec![NAMESPACES]);
        }
        let mut resources = vec![
            PODS,
            SERVICES,
            PERSISTENT_VOLUME_CLAIMS,
            CONFIG_MAPS,
            SECRETS,
            REPLICATION_CONTROLLERS,
            RESOURCE_QUOTAS,
        ];
        resources.retain(|resource| self.limits("", &resource.plural));
        for name in self.hard.keys() {
            let Some(counted) = name.strip_prefix("count/") else { continue };
            let (plural, group) = counted.split_once('.').unwrap_or((counted, ""));
            if !resources.iter().any(|known| known.group == group && known.plural == plural) {
                resources
                    .extend(discovery::find(&shared.client, group, plural).await?.filter(|found| found.namespaced));
            }
        }
        Ok(resources)
    }
}

/// Returns the identifier of an object in a ledger.
pub fn object_id(group: &str, plural: &str, namespace: &str, name: &str) -> String {
    format!("{group}/{plural}/{namespace}/{name}")
}

/// Reads a quantity from a string or an integer.
pub fn quantity(value: &Value) -> Option<Quantity> {
    value.as_int().map(Quantity::of_integer).or_else(|| Quantity::parse(value.as_str()?).ok())
}

/// Reads a resource list.
pub fn amounts(list: &Map) -> Amounts {
    list.iter().filter_map(|(name, value)| Some((name.to_owned(), quantity(value)?))).collect()
}

/// Formats a resource list.
pub fn to_map(amounts: &Amounts) -> Map {
    amounts.iter().map(|(name, amount)| (name.as_str(), amount.to_string())).collect()
}

/// Returns an amount, or zero.
pub fn get(amounts: &Amounts, name: &str) -> Quantity {
    amounts.get(name).copied().unwrap_or(Quantity::of_integer(0))
}

/// Adds `more` to `total`.
pub fn add(total: &mut Amounts, more: &Amounts) {
    for (name, amount) in more.iter().filter(|(_, amount)| amount.sign().is_ne()) {
        total.insert(name.clone(), amount.plus(get(total, name)));
    }
}

/// Returns the amounts by which `left` exceeds `right`.
pub fn excess(left: &Amounts, right: &Amounts) -> Amounts {
    let differences = left.iter().map(|(name, amount)| (name.clone(), amount.minus(get(right, name))));
    differences.filter(|(_, difference)| difference.sign().is_gt()).collect()
}
