//! Measures how much of a budget objects use.

pub use crate::api::amounts::quantity;

use super::sources::Sources;
use super::{ALL_NAMESPACES, Budget, Source, custom};
use crate::api::amounts::{Amounts, add};
use crate::api::custom_quota::CountedObject;
use crate::shared::Shared;
use crate::shared::watches::Watch;
use client::resources::PODS;
use client::{Error, Resource};
use jiff::Timestamp;
use kinds::admission::quota;
use kinds::quantity::Quantity;
use kinds::read::Read;
use object::Value;
use runtime::runner::compute;
use std::collections::{BTreeMap, HashMap};
use std::sync::Arc;

/// The usage of the objects that exist.
#[derive(Default)]
pub struct Usage {
    pub total: Amounts,
    pub by_namespace: BTreeMap<String, Amounts>,
    /// By [`object_id`].
    pub by_object: HashMap<String, Counted>,
    /// The `status.claims` of a custom quota.
    pub claims: Vec<CountedObject>,
    /// The objects whose amount a custom quota cannot read.
    pub problems: Vec<String>,
    /// The resources whose objects are missing from the amounts.
    pub unmeasured: Vec<Unmeasured>,
}

/// A resource whose objects cannot be counted.
#[derive(Clone)]
pub struct Unmeasured {
    /// `GROUP/PLURAL`, with which the [`object_id`] of its objects starts.
    pub resource: String,
    pub error: Error,
}

impl Unmeasured {
    pub fn new(group: &str, plural: &str, error: Error) -> Self {
        Unmeasured { resource: format!("{group}/{plural}"), error }
    }
}

impl std::fmt::Display for Unmeasured {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let (group, plural) = self.resource.split_once('/').unwrap_or_default();
        write!(f, "failed to count {}: {}", format!("{plural}.{group}").trim_end_matches('.'), self.error)
    }
}

/// One object in a measurement.
pub struct Counted {
    pub uid: String,
    pub resource_version: String,
    pub amounts: Amounts,
    /// Whether it is a Pod in a terminal phase, which can no longer add usage.
    pub is_finished: bool,
}

impl Budget {
    /// Returns how much of the budget one object uses.
    pub fn usage_of(&self, group: &str, plural: &str, object: &Value, now: Timestamp) -> Amounts {
        if !self.limits(group, plural) || !quota::within_scopes(&self.scopes, group, plural, object) {
            return Amounts::new();
        }
        let mut usage = quota::usage(group, plural, object, now);
        // Pod-level resources replace the sum over the containers of a Pod that has not finished.
        if usage.contains_key("pods") {
            for part in ["requests", "limits"] {
                let entries = object.sub("spec").sub("resources").members(part).iter();
                for (name, amount) in entries.filter_map(|(name, value)| Some((name, quantity(value)?))) {
                    usage.insert(format!("{part}.{name}"), amount);
                    usage.extend((part == "requests").then(|| (name.to_owned(), amount)));
                }
            }
        }
        usage.retain(|name, _| self.hard.contains_key(name));
        usage
    }

    /// Lists the objects in `namespaces` with consistent reads and adds up their usage.
    pub async fn list(&self, shared: &Shared, namespaces: &[String]) -> Result<Usage, Error> {
        self.list_at(shared, namespaces, shared.now()).await
    }

    /// Like [`Budget::list`]. A deleted Pod counts if its grace period has not ended at `now`.
    pub async fn list_at(&self, shared: &Shared, namespaces: &[String], now: Timestamp) -> Result<Usage, Error> {
        let Sources { readable, unmeasured } = self.list_objects(shared, namespaces).await?;
        let mut usage = Usage { unmeasured, ..self.unused(namespaces) };
        for (resource, objects) in &readable {
            self.count_all(&mut usage, resource, objects.iter(), now);
        }
        Ok(self.finish(usage))
    }

    /// Adds up the usage of the cached objects in `namespaces`.
    pub fn tally(&self, watches: &Sources<Arc<Watch>>, namespaces: &[String], now: Timestamp) -> Usage {
        let mut usage = Usage { unmeasured: watches.unmeasured.clone(), ..self.unused(namespaces) };
        for watch in &watches.readable {
            let objects = match namespaces == [ALL_NAMESPACES] {
                true => watch.cache.list(),
                false => namespaces.iter().flat_map(|namespace| watch.cache.in_namespace(namespace)).collect(),
            };
            self.count_all(&mut usage, &watch.resource, objects.iter().map(Arc::as_ref), now);
        }
        self.finish(usage)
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
}

/// Returns the identifier of an object in a ledger.
pub fn object_id(group: &str, plural: &str, namespace: &str, name: &str) -> String {
    format!("{group}/{plural}/{namespace}/{name}")
}
