//! Ties the generated values of a replication to the data that may need them: that in the same namespace, and the
//! cluster-scoped data of the same tenant.

use std::collections::HashMap;
use std::sync::Arc;

use client::{Client, Error};
use compact_str::CompactString;
use object::Value;
use runtime::internal::Semantics;

use crate::cluster::Cluster;
use crate::identity::{Identity, Kind, ObjectKey};
use crate::item::Item;
use crate::names::Family;
use crate::prune::{Guard, Rules, holds_values, is_generated};
use crate::removal::links::{self, NEEDED_BY, Volume, Volumes};
use crate::removal::{Consumed, Need};
use crate::run::Work;
use crate::{managed, tracking};

/// The objects of one prune that can be linked, by namespace.
#[derive(Default)]
pub(crate) struct Linkable {
    /// The parent's Secrets and ConfigMaps, where it releases anything, each with the parent's field manager.
    values: HashMap<CompactString, Vec<(ObjectKey, Arc<str>)>>,
    /// The volumes that it releases.
    leaving: HashMap<CompactString, Volumes>,
    /// The cluster-scoped data that it releases, by tenant.
    leaving_cluster: HashMap<CompactString, Volumes>,
    /// The objects whose release is held or has not finished. The values are released last, so they know all of them.
    unreleased: HashMap<ObjectKey, Need>,
}

impl Linkable {
    /// Notes that an item stays in the inventory for now.
    pub fn note_unreleased(&mut self, item: &Item, is_held: bool) {
        self.unreleased.insert(item.identity.object(), if is_held { Need::HeldData } else { Need::WaitingData });
    }
}

impl Work<'_> {
    /// Collects the objects that can be linked when `unwanted` are released. A permit has none, because its access must end.
    pub fn linkable(&self, unwanted: &[Item], rules: &Rules) -> Linkable {
        let mut linkable = Linkable::default();
        if self.parent.family != Family::Replications || unwanted.is_empty() {
            return linkable;
        }
        for item in unwanted {
            let key = item.identity.object();
            let volume = Volume::of(&key, &Value::Null).or_else(|| Volume::of_other(rules, &key));
            if !key.namespace.is_empty() {
                linkable.leaving.entry(key.namespace).or_default().extend(volume);
            } else if let Some(volume) = volume {
                linkable.leaving_cluster.entry(item.tenant.clone()).or_default().insert(volume);
            }
        }
        let concerns_all = !linkable.leaving_cluster.is_empty();
        for (key, manager) in self.keeper.shared.index.lock().claimed(&self.parent.key) {
            if holds_values(key) && (concerns_all || linkable.leaving.contains_key(&key.namespace)) {
                linkable.values.entry(key.namespace.clone()).or_default().push((key.clone(), manager.clone()));
            }
        }
        linkable
    }

    /// Records the volumes of an item on the parent's generated values, before the item leaves the inventory. `live` is null
    /// if its object is gone. Returns the number of writes.
    pub async fn link(&self, item: &Item, live: &Value, linkable: &Linkable, guard: &Guard) -> Result<usize, Error> {
        let (Some(client), key) = (self.privileged, item.identity.object()) else { return Ok(0) };
        let counts = |volume: &Volume| {
            let claimants = self.keeper.claimants(&volume.key(&key.namespace));
            guard.rules.semantics >= Semantics::V0_5 || claimants.iter().any(|parent| **parent == *self.parent.key)
        };
        let mut volumes = links::provided(&key, live);
        volumes.extend(links::provided_other(&guard.rules, &key, live));
        volumes.extend(links::mounted(live).filter(counts));
        if volumes.is_empty() {
            return Ok(0);
        }
        let is_of_tenant = |(values, manager): &&(ObjectKey, Arc<str>)| {
            **manager == *self.parent.naming.manager(&values.namespace, &item.tenant, 0)
        };
        let mut candidates = match key.namespace.as_str() {
            "" => Vec::from_iter(linkable.values.values().flatten().filter(is_of_tenant)),
            namespace => Vec::from_iter(linkable.values.get(namespace).into_iter().flatten()),
        };
        candidates.sort();
        let mut writes = 0;
        for (ObjectKey { kind, namespace, name, .. }, manager) in candidates {
            let id = Identity { kind: Kind::new("v1", kind), namespace: namespace.clone(), name: name.clone() };
            let Some(values) = Cluster::get(client, &id).await? else { continue };
            // The manager writes, so the object must provably be the parent's.
            if is_generated(&id.object(), &values) && managed::applied(&values, manager).is_some() {
                writes += self.record_link(client, &id, &values, &volumes).await?;
            }
        }
        Ok(writes)
    }

    /// Records the volumes of a replication's workload on the Secrets that it uses, before it is deleted. Other parents may
    /// manage them. Returns the number of writes.
    pub async fn link_used_secrets(&self, item: &Item, live: &Value, rules: &Rules) -> Result<usize, Error> {
        let is_linked = self.parent.family == Family::Replications && rules.reads_neighbours();
        let Some(client) = self.privileged.filter(|_| is_linked) else { return Ok(0) };
        let volumes = links::used_volumes(&item.identity.object(), live);
        let mut writes = 0;
        for name in links::used_secrets(live).into_iter().filter(|_| !volumes.is_empty()) {
            let id = Identity { kind: Kind::new("v1", "Secret"), name: name.into(), ..item.identity.clone() };
            if let Some(secret) = Cluster::get(client, &id).await?.filter(links::is_linkable) {
                writes += self.record_link(client, &id, &secret, &volumes).await?;
            }
        }
        Ok(writes)
    }

    async fn record_link(
        &self,
        client: &Client,
        id: &Identity,
        live: &Value,
        volumes: &Volumes,
    ) -> Result<usize, Error> {
        let Some(annotation) = links::extended(client, live, volumes).await? else { return Ok(0) };
        let mut operations = Vec::new();
        tracking::add(live, "annotations", NEEDED_BY, &annotation, &mut operations);
        Work { cluster: client, ..*self }.patch_tracking(id, tracking::guarded(live, operations)).await?;
        Ok(1)
    }

    /// Returns the data that needs the generated values of an item.
    pub async fn need(
        &self,
        client: &Client,
        item: &Item,
        live: &Value,
        linkable: &Linkable,
        rules: &Rules,
    ) -> Result<Need, Error> {
        let namespace = live.namespace();
        if rules.reads_neighbours() && item.identity.kind.kind == "Secret" {
            let is_leaving = |workload: &ObjectKey| linkable.unreleased.contains_key(workload);
            if Consumed::read(client, namespace, &is_leaving, false).await?.includes(live.name()) {
                return Ok(Need::RemainingClaims);
            }
        }
        let mut volumes = links::recorded(live);
        volumes.extend(linkable.leaving.get(namespace).into_iter().flatten().cloned());
        volumes.extend(linkable.leaving_cluster.get(&item.tenant).into_iter().flatten().cloned());
        let need_of = |key: ObjectKey| match linkable.unreleased.get(&key) {
            Some(need) => *need,
            None if self.keeper.shared.index.lock().is_wanted_by(&key, &self.parent.key) => Need::None,
            None => Need::RemainingClaims,
        };
        let remaining = links::remaining(client, namespace, volumes).await?;
        let needs = Vec::from_iter(remaining.iter().map(|volume| need_of(volume.key(namespace))));
        let by_precedence = [Need::RemainingClaims, Need::HeldData, Need::WaitingData];
        Ok(by_precedence.into_iter().find(|need| needs.contains(need)).unwrap_or(Need::None))
    }
}
