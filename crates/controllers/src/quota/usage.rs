//! The usage of a ResourceQuota, read from the store.

use crate::context::{Context, paged};
use crate::stored::{decode, read_failure};
use apiserver::catalogue::Resource;
use client::Result;
use jiff::Timestamp;
use kinds::admission::quota::{is_about, usage, within_scopes};
use kinds::quantity::Quantity;
use kinds::read::Read;
use object::Value;
use runtime::internal::for_each_listed;
use std::collections::{BTreeMap, BTreeSet, HashMap};
use store::{Key, ListOptions, Range, Revision};

/// The key prefixes of the resources whose usage an update can change.
pub(super) const CHANGING: [&str; 3] = ["/registry/pods/", "/registry/services/", "/registry/persistentvolumeclaims/"];

/// The amounts that an object uses, in the order of the limits on its resource.
type Amounts = Vec<Option<Quantity>>;

/// Measures one quota. It decodes only the objects that have changed since its last measurement.
#[derive(Default)]
pub(super) struct Meter {
    spec: Value,
    known: HashMap<(Key, Revision), Amounts>,
}

impl Meter {
    /// Returns the usage of each limit that concerns a served resource.
    pub async fn measure(&mut self, context: &Context, quota: &Value) -> Result<BTreeMap<String, Quantity>> {
        let mut previous = std::mem::replace(self, Meter { spec: quota.sub("spec").clone(), known: HashMap::new() });
        if previous.spec != self.spec {
            previous.known.clear();
        }
        let (catalogue, store) = (context.server().catalogue(), context.server().store());
        let (mut used, mut seen) = (BTreeMap::new(), BTreeSet::new());
        let resources: Vec<_> =
            catalogue.resources().filter(|it| it.namespaced && it.verbs.contains(&"list")).collect();
        for resource in resources {
            let limits = quota.sub("spec").members("hard").keys();
            let limits: Vec<&str> = limits.filter(|name| is_about(&resource.group, &resource.plural, name)).collect();
            if limits.is_empty() || !seen.insert((&resource.group, &resource.plural)) {
                continue;
            }
            let range = Range::prefix(format!("{}{}/", resource.storage.prefix, quota.namespace()));
            let amounts_of = |object: &Value| amounts(quota, resource, &limits, object, context.now());
            let mut sums = vec![Quantity::of_integer(0); limits.len()];
            if CHANGING.contains(&resource.storage.prefix.as_str()) {
                for entry in store.list(&range, ListOptions::default()).await.map_err(read_failure)?.entries {
                    let version = (entry.key.clone(), entry.mod_revision);
                    let (amounts, is_final) = match previous.known.remove(&version) {
                        Some(amounts) => (amounts, true),
                        // A terminating Pod stops counting when its grace period ends, without a write.
                        None => decode(&entry).map(|it| (amounts_of(&it), !crate::pods::is_deleting(&it)))?,
                    };
                    add(&mut sums, &amounts);
                    self.known.extend(is_final.then_some((version, amounts)));
                    tokio::task::consume_budget().await;
                }
            } else if limits.iter().any(|limit| !limit.starts_with("count/") && *limit != resource.plural) {
                // The stored objects may have an older version, which the server converts.
                let api = context.api(&crate::context::resource(resource));
                let visit = |object: Value| add(&mut sums, &amounts_of(&object));
                for_each_listed(&api, quota.namespace(), paged(false), visit).await?;
            } else {
                let count = store.count(&range).await.map_err(read_failure)?;
                let count = Quantity::of_integer(i64::try_from(count).unwrap_or(i64::MAX));
                add(&mut sums, &Vec::from_iter(amounts_of(&Value::Null).iter().map(|one| one.and(Some(count)))));
            }
            for (limit, sum) in limits.iter().zip(sums) {
                used.entry((*limit).to_owned()).and_modify(|total| *total = plus(*total, sum)).or_insert(sum);
            }
        }
        Ok(used)
    }
}

fn amounts(quota: &Value, resource: &Resource, limits: &[&str], object: &Value, now: Timestamp) -> Amounts {
    if !within_scopes(quota, &resource.group, &resource.plural, object) {
        return Amounts::new();
    }
    let usage = usage(&resource.group, &resource.plural, object, now);
    limits.iter().map(|limit| usage.get(*limit).copied()).collect()
}

fn add(sums: &mut [Quantity], amounts: &[Option<Quantity>]) {
    for (sum, amount) in sums.iter_mut().zip(amounts) {
        *sum = amount.map_or(*sum, |amount| plus(*sum, amount));
    }
}

/// Adds two quantities. The sum has the format of the first that is not zero.
fn plus(sum: Quantity, amount: Quantity) -> Quantity {
    if sum.sign().is_eq() { amount } else { sum.plus(amount) }
}
