//! The webhooks that follow from the sources of custom quotas.
//!
//! The tenancy webhooks already select every kind in tenant namespaces, so a tenant's quota normally needs none. Any other
//! CustomQuota gets a webhook that selects its namespace by name.

use super::super::{Admission, Context, webhooks};
use crate::api::custom_quota::{Kind, Spec};
use crate::api::labels::NAME;
use crate::index::TENANT_LABEL;
use crate::quota::custom::covers;
use crate::quota::ledger;
use crate::shared::Shared;
use crate::shared::custom_quotas::Registration;
use client::{Change, Error, Resource};
use kinds::read::Read;
use object::{Value, json, map};
use runtime::status::is_deleted;
use std::collections::{BTreeMap, BTreeSet, HashMap, HashSet};
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::watch;

/// How long the write of a quota waits for its webhook.
const REGISTRATION_TIMEOUT: Duration = Duration::from_secs(5);
/// An aggregated API that hangs must not hold up the other webhooks.
const DISCOVERY_TIMEOUT: Duration = Duration::from_secs(3);
/// The time that API servers get to observe a changed webhook configuration.
const PROPAGATION: Duration = Duration::from_millis(100);

/// Derives the validating webhooks for custom quotas.
pub struct QuotaWebhooks {
    shared: Arc<Shared>,
    wanted: watch::Receiver<u64>,
    /// The value of `wanted` that the last webhooks were derived for.
    revision: u64,
    /// The last result of discovery, which is used while discovery fails.
    resources: HashMap<Kind, Resource>,
}

/// The resources to select in some namespaces.
#[derive(Default)]
struct Scopes {
    /// The namespaces whose CustomQuotas limit a resource.
    by_resource: BTreeMap<Resource, BTreeSet<String>>,
    /// The requirements of a GlobalCustomQuota's selector, by their JSON.
    by_selector: BTreeMap<String, (Vec<Value>, BTreeSet<Resource>)>,
    /// The resources that are limited in the system namespaces.
    system: BTreeSet<Resource>,
}

impl QuotaWebhooks {
    /// Follows the quotas of an admission whose caches have synced. `covers_tenants` specifies that the tenancy webhooks
    /// have their wildcards.
    pub fn follow(admission: &Admission, covers_tenants: bool) -> Option<Self> {
        let shared = admission.shared.get()?.clone();
        let [wanted, registered] = [0, 0].map(watch::Sender::new);
        let registration = Registration { covers_tenants, wanted, registered };
        let wanted = shared.custom_quotas.registration.get_or_init(|| registration).wanted.subscribe();
        let caches = shared.custom_quotas.caches().map(|cache| (cache, quota_changed as fn(&Shared, &Change) -> bool));
        for (cache, matters) in caches.into_iter().chain([(&*shared.tenancy.namespaces, namespace_changed as _)]) {
            let weak = Arc::downgrade(&shared);
            cache.subscribe(move |change| {
                let Some(shared) = weak.upgrade().filter(|shared| matters(shared, change)) else { return };
                shared.custom_quotas.registration.get().into_iter().for_each(|it| it.wanted.send_modify(|n| *n += 1));
            });
        }
        Some(QuotaWebhooks { shared, wanted, revision: 0, resources: HashMap::new() })
    }

    /// Waits until other webhooks may be needed than those last derived.
    pub async fn changed(&mut self) {
        // The sender lives as long as `shared`.
        let _ = self.wanted.changed().await;
    }

    /// Returns the webhooks for the present quotas, and for those that are being written.
    pub async fn derive(&mut self) -> Vec<Value> {
        self.revision = *self.wanted.borrow_and_update();
        let (shared, mut scopes) = (self.shared.clone(), Scopes::default());
        let quotas = &shared.custom_quotas;
        // A quota moves from the first list to the second.
        let expected = quotas.expected().into_iter().map(|quota| (quota, false));
        let cached = quotas.caches().into_iter().flat_map(|cache| cache.list()).map(|quota| (quota, true));
        let all: Vec<_> =
            expected.chain(cached).filter(|(it, _)| !is_deleted(it) && needs_webhook(&shared, it)).collect();
        let mut resolved = HashSet::new();
        for (quota, is_cached) in all {
            let kinds = |spec: &Spec| spec.kinds().into_iter().cloned().collect::<Vec<_>>();
            let kinds = match is_cached {
                true => quotas.parse(&quota).map(|compiled| kinds(&compiled.spec)),
                false => Spec::read(&quota).map(|spec| kinds(&spec)),
            };
            for kind in kinds.unwrap_or_default() {
                if resolved.insert(kind.clone()) {
                    self.resolve(&kind).await;
                }
                if let Some(resource) = self.resources.get(&kind) {
                    scopes.insert(&shared, &quota, resource.clone());
                }
            }
        }
        scopes.into_webhooks(&shared)
    }

    /// Notes that the webhooks last derived are registered.
    pub fn set_registered(&self) {
        if let Some(registration) = self.shared.custom_quotas.registration.get() {
            registration.registered.send_replace(self.revision);
        }
    }

    async fn resolve(&mut self, kind: &Kind) {
        let found = tokio::time::timeout(DISCOVERY_TIMEOUT, kind.resolve(&self.shared.client)).await;
        match found.unwrap_or_else(|elapsed| Err(Error::Transport(elapsed.to_string()))) {
            Ok(Some(resource)) if resource.namespaced => drop(self.resources.insert(kind.clone(), resource)),
            Ok(_) => drop(self.resources.remove(kind)),
            Err(error) => tracing::warn!(%error, "failed to discover {kind} for the webhooks of custom quotas"),
        }
    }
}

/// Prepares admission for a quota that is about to be stored, so that it holds as soon as its write returns.
pub(in crate::admission) async fn expect(shared: &Shared, quota: &Value, context: &mut Context<'_>) {
    shared.custom_quotas.expect(quota);
    let Some(registration) = shared.custom_quotas.registration.get().filter(|_| needs_webhook(shared, quota)) else {
        return;
    };
    let (mut registered, mut revision) = (registration.registered.subscribe(), 0);
    registration.wanted.send_modify(|wanted| {
        *wanted += 1;
        revision = *wanted;
    });
    let waited = tokio::time::timeout(REGISTRATION_TIMEOUT, registered.wait_for(|it| *it >= revision)).await.is_ok();
    match waited {
        true => tokio::time::sleep(PROPAGATION).await,
        false => {
            context.warnings.push("the quota is not enforced until the manager has registered its webhook".to_owned())
        }
    }
}

impl Scopes {
    fn insert(&mut self, shared: &Shared, quota: &Value, resource: Resource) {
        let system = system_namespaces(shared);
        if system.iter().filter_map(|name| shared.tenancy.namespace(name)).any(|namespace| covers(quota, &namespace)) {
            self.system.insert(resource.clone());
        }
        match quota.namespace() {
            "" => {
                let selectors = quota.sub("spec").list("namespaceSelectors");
                for selector in selectors.iter().chain(selectors.is_empty().then_some(&Value::Null)) {
                    let requirements = requirements(selector);
                    let key = json::to_string(&requirements.clone().into());
                    self.by_selector.entry(key).or_insert((requirements, BTreeSet::new())).1.insert(resource.clone());
                }
            }
            namespace if system.contains(&namespace) => {}
            namespace => drop(self.by_resource.entry(resource).or_default().insert(namespace.to_owned())),
        }
    }

    fn into_webhooks(self, shared: &Shared) -> Vec<Value> {
        let system = system_namespaces(shared);
        let mut excluded = vec![requirement(NAME, "NotIn", system.into())];
        excluded.extend(covers_tenants(shared).then(|| requirement(TENANT_LABEL, "DoesNotExist", Vec::new())));
        let global =
            self.by_selector.into_values().map(|(own, resources)| ([own, excluded.clone()].concat(), resources));
        let local = self.by_resource.into_iter().map(|(resource, namespaces)| {
            (vec![requirement(NAME, "In", namespaces.iter().map(String::as_str).collect())], BTreeSet::from([resource]))
        });
        let mut all: Vec<Value> = (global.chain(local).enumerate())
            .map(|(i, (scope, resources))| {
                webhooks::custom_quotas(&i.to_string(), scope, &resources, &shared.user, false)
            })
            .collect();
        if !self.system.is_empty() {
            // The cluster and the manager must be able to start while no manager runs.
            let scope = vec![requirement(NAME, "In", system.into())];
            all.push(webhooks::custom_quotas("system", scope, &self.system, &shared.user, true));
        }
        all
    }
}

fn system_namespaces(shared: &Shared) -> [&str; 2] {
    ["kube-system", ledger::namespace(shared)]
}

fn covers_tenants(shared: &Shared) -> bool {
    shared.custom_quotas.registration.get().is_some_and(|registration| registration.covers_tenants)
}

fn needs_webhook(shared: &Shared, quota: &Value) -> bool {
    !covers_tenants(shared) || shared.tenancy.tenant_of(quota.namespace()).is_none()
}

/// `status.targets` changes when a kind is first served.
fn quota_changed(shared: &Shared, change: &Change) -> bool {
    let paths: [&[&str]; 3] = [&["spec"], &["metadata", "deletionTimestamp"], &["status", "targets"]];
    needs_webhook(shared, change.object()) && paths.iter().any(|path| differs(change, path))
}

fn namespace_changed(shared: &Shared, change: &Change) -> bool {
    let (quotas, name) = (&shared.custom_quotas, change.object().name());
    match system_namespaces(shared).contains(&name) {
        true => !quotas.global.is_empty() && differs(change, &["metadata", "labels"]),
        false => differs(change, &["metadata", "labels", TENANT_LABEL]) && !quotas.list(name).is_empty(),
    }
}

fn differs(change: &Change, path: &[&str]) -> bool {
    change.old.as_ref().map(|old| old.at(path)) != change.new.as_ref().map(|new| new.at(path))
}

/// Returns the requirements of a label selector, as the API server stores them.
fn requirements(selector: &Value) -> Vec<Value> {
    let labels = selector.members("matchLabels").iter();
    let labels = labels.map(|(key, value)| requirement(key, "In", vec![value.as_str().unwrap_or_default()]));
    let expressions = selector.list("matchExpressions").iter();
    labels.chain(expressions.map(|it| requirement(it.text("key"), it.text("operator"), it.strings("values")))).collect()
}

fn requirement(key: &str, operator: &str, values: Vec<&str>) -> Value {
    let mut requirement = map! { "key" => key, "operator" => operator };
    if !values.is_empty() {
        requirement.insert("values", values);
    }
    requirement.into()
}
