//! The state that the controllers of quotas and pools share with their admission.

use super::custom_quotas::CustomQuotas;
use super::limits::Limits;
use super::locks::Locks;
use super::watches::{Watches, isolated, synced_or_forbidden};
use crate::api::ledger::StoredLedger;
use crate::api::{GLOBAL_QUOTAS, LEDGERS, POOLS};
use client::cache::Selection;
use client::resources::RESOURCE_QUOTAS;
use client::{Cache, Client};
use parking_lot::Mutex;
use std::collections::HashMap;
use std::sync::{Arc, OnceLock, Weak};
use tokio::time::Instant;

/// The caches and locks of all kinds of limits.
pub struct Quotas {
    client: Client,
    /// The GlobalResourceQuotas.
    pub global: Arc<Cache>,
    pub custom: Arc<CustomQuotas>,
    /// The ResourcePools. A missing CRD or permission does not make the manager unready.
    pub pools: Arc<Cache>,
    pub limits: Limits,
    pub usage: Watches,
    /// By `NAMESPACE/NAME` of a ledger, or by the namespace of a CustomQuota.
    pub ledger_locks: Locks,
    /// The QuantityLedgers as this process last saw them and when, by namespace and name.
    pub known_ledgers: Mutex<HashMap<String, (Instant, Arc<StoredLedger>)>>,
    /// The ledgers in the manager's namespace. While this cache exists, a new reservation queues the owner of its budget.
    pub followed_ledgers: Mutex<Weak<Cache>>,
    /// By the namespace of an admitted write that is being examined.
    pub follow_up_locks: Locks,
    ledgers: OnceLock<Arc<Cache>>,
    resource_quotas: OnceLock<Arc<Cache>>,
}

impl Quotas {
    /// Opens the caches of the limits.
    pub fn open(client: &Client) -> Self {
        Quotas {
            client: client.clone(),
            global: Cache::open(client.api(&GLOBAL_QUOTAS), Selection::default()),
            custom: CustomQuotas::open(client),
            pools: Cache::open(isolated(client).api(&POOLS), Selection::default()),
            limits: Limits::default(),
            usage: Watches::default(),
            ledger_locks: Locks::default(),
            known_ledgers: Mutex::default(),
            followed_ledgers: Mutex::default(),
            follow_up_locks: Locks::default(),
            ledgers: OnceLock::new(),
            resource_quotas: OnceLock::new(),
        }
    }

    /// Waits until each cache of limits has synced, or is optional and forbidden.
    pub async fn synced(&self) {
        self.global.synced().await;
        for cache in [&self.custom.namespaced, &self.custom.global, &self.pools] {
            synced_or_forbidden(cache).await;
        }
    }

    /// Returns the cache of all QuantityLedgers, which the first call opens.
    pub fn ledgers(&self) -> &Cache {
        self.ledgers.get_or_init(|| Cache::open(isolated(&self.client).api(&LEDGERS), Selection::default()))
    }

    /// Returns the cache of all ResourceQuotas, which the first call opens.
    pub fn resource_quotas(&self) -> &Cache {
        self.resource_quotas.get_or_init(|| Cache::open(self.client.api(&RESOURCE_QUOTAS), Selection::default()))
    }
}
