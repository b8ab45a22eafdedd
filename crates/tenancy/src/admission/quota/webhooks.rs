//! The webhooks that follow from quotas and pools.
//!
//! The tenancy webhooks already select every kind in tenant namespaces, so a tenant's limit normally needs none. Any other
//! gets a webhook that selects its resources in its namespaces.

use super::super::{Admission, Context, is, webhooks};
use crate::api::custom_quota::{self, Kind};
use crate::api::labels::NAME;
use crate::api::pool::PoolSpec;
use crate::api::quota::QuotaSpec;
use crate::api::{GROUP, LEDGERS};
use crate::index::TENANT_LABEL;
use crate::limits::{self, Limit};
use crate::pool::spec::Pool;
use crate::quota::{Budget, confined_to, digest, ledger};
use crate::shared::Shared;
use crate::shared::limits::{Derived, Registration};
use crate::shared::watches::differs;
use client::{Change, Error, Resource, WriteParams};
use kinds::read::Read;
use object::{Value, json, map};
use runtime::admission::{Request, condition, rule, webhook};
use std::collections::{BTreeMap, BTreeSet, HashMap, HashSet};
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::watch;
use tokio::time::Instant;

/// How long the write of a quota waits for its webhook.
const REGISTRATION_TIMEOUT: Duration = Duration::from_secs(5);
/// An aggregated API that hangs must not hold up the other webhooks.
const DISCOVERY_TIMEOUT: Duration = Duration::from_secs(3);
/// The label of the probe. Its value is the digest of the webhooks whose configuration selects the probe.
const PROBE_LABEL: &str = "stanchion.dev/quota-webhooks";
/// The shortest interval between two probes.
const PROBE_INTERVAL: Duration = Duration::from_millis(10);

/// Derives the validating webhooks for quotas and pools.
pub struct QuotaWebhooks {
    shared: Arc<Shared>,
    wanted: watch::Receiver<u64>,
    derived: Derived,
    /// The last result of discovery, which is used while discovery fails.
    resources: HashMap<Kind, Resource>,
    /// The same for the resources that a ResourceQuota names, by `GROUP/PLURAL`.
    counted: HashMap<String, Resource>,
}

/// The resources to select in some namespaces.
#[derive(Default)]
struct Scopes {
    /// The namespaces whose CustomQuotas limit a resource.
    by_resource: BTreeMap<Resource, BTreeSet<String>>,
    /// The requirements of a cluster-scoped limit's selector, by their JSON.
    by_selector: BTreeMap<String, (Vec<Value>, BTreeSet<Resource>)>,
    /// The resources that are limited in the system namespaces.
    system: BTreeSet<Resource>,
}

impl QuotaWebhooks {
    /// Follows the quotas of an admission whose caches have synced. `covers_tenants` specifies that the tenancy webhooks
    /// have their wildcards.
    pub fn follow(admission: &Admission, covers_tenants: bool) -> Option<Self> {
        let shared = admission.shared.get()?.clone();
        let (wanted, registered) = (watch::Sender::new(0), watch::Sender::new(Derived::default()));
        let registration = Registration { covers_tenants, wanted, registered };
        let wanted = shared.quotas.limits.registration.get_or_init(|| registration).wanted.subscribe();
        let subscribe = |cache: &client::Cache, kind: Option<limits::Kind>| {
            let weak = Arc::downgrade(&shared);
            cache.subscribe(move |change| {
                let Some(shared) = weak.upgrade() else { return };
                if kind.map_or_else(|| namespace_changed(&shared, change), |kind| limit_changed(&shared, kind, change))
                {
                    shared
                        .quotas
                        .limits
                        .registration
                        .get()
                        .into_iter()
                        .for_each(|it| it.wanted.send_modify(|n| *n += 1));
                }
            });
        };
        limits::Kind::ALL.into_iter().for_each(|kind| subscribe(kind.cache(&shared), Some(kind)));
        subscribe(&shared.tenancy.namespaces, None);
        Some(QuotaWebhooks {
            shared,
            wanted,
            derived: Derived::default(),
            resources: HashMap::new(),
            counted: HashMap::new(),
        })
    }

    /// Waits until other webhooks may be needed than those last derived.
    pub async fn changed(&mut self) {
        // The sender lives as long as `shared`.
        let _ = self.wanted.changed().await;
    }

    /// Returns the webhooks for the present limits, and for those that are being written.
    pub async fn derive(&mut self) -> Vec<Value> {
        let revision = *self.wanted.borrow_and_update();
        let (shared, mut scopes) = (self.shared.clone(), Scopes::default());
        // A limit moves from the first list to the second.
        let mut all = Limit::expected(&shared);
        all.extend(limits::Kind::ALL.into_iter().flat_map(|kind| kind.limits(kind.cache(&shared).list())));
        all.retain(|limit| needs_webhook(&shared, limit.kind, &limit.object));
        let mut resolved = HashSet::new();
        for limit in all {
            let resources = match limit.kind {
                limits::Kind::GlobalQuota => self.counted_by(&Budget::global(&limit.object)).await,
                // The ResourceQuota enforces a grant. Admission only has to wait for its first version.
                limits::Kind::Pool => {
                    let defaults = Pool::read(&limit.object).unwrap_or_default().defaults;
                    self.counted_by(&Budget::detached(QuotaSpec::default().with_limits(&defaults))).await
                }
                limits::Kind::CustomQuota | limits::Kind::GlobalCustomQuota => {
                    let kinds = custom_quota::named_kinds(&limit.object);
                    for kind in &kinds {
                        if resolved.insert(kind.clone()) {
                            self.resolve(kind).await;
                        }
                    }
                    kinds.iter().filter_map(|kind| self.resources.get(kind).cloned()).collect()
                }
            };
            resources.into_iter().for_each(|resource| scopes.insert(&shared, &limit, resource));
        }
        let mut all = scopes.into_webhooks(&shared);
        let digest = (!all.is_empty()).then(|| digest(&json::to_string(&all.clone().into()), 16));
        all.extend(digest.as_deref().map(|digest| probe_webhook(&shared.user, digest)));
        self.derived = Derived { revision, digest };
        all
    }

    /// Notes that the webhooks last derived are registered.
    pub fn set_registered(&self) {
        if let Some(registration) = self.shared.quotas.limits.registration.get() {
            registration.registered.send_replace(self.derived.clone());
        }
    }

    async fn counted_by(&mut self, budget: &Budget) -> Vec<Resource> {
        let found = tokio::time::timeout(DISCOVERY_TIMEOUT, budget.resources(&self.shared)).await;
        for resource in found.map_or_else(|_| budget.core_resources(), |found| found.readable) {
            self.counted.insert(format!("{}/{}", resource.group, resource.plural), resource);
        }
        self.counted.values().filter(|resource| budget.limits(&resource.group, &resource.plural)).cloned().collect()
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

/// Prepares admission for a limit that is about to be stored, so that it holds as soon as its write returns.
pub(in crate::admission) async fn expect(
    shared: &Shared,
    kind: limits::Kind,
    limit: &Value,
    context: &mut Context<'_>,
) {
    shared.quotas.limits.expect(&kind.resource().plural, limit);
    let Some(registration) = shared.quotas.limits.registration.get().filter(|_| needs_webhook(shared, kind, limit))
    else {
        return;
    };
    let mut revision = 0;
    registration.wanted.send_modify(|wanted| {
        *wanted += 1;
        revision = *wanted;
    });
    if tokio::time::timeout(REGISTRATION_TIMEOUT, loaded(shared, registration, revision)).await.is_err() {
        context.warnings.push("the quota is not enforced until the manager has registered its webhook".to_owned());
    }
}

/// Waits until the API server calls the webhooks of a revision or a later one. It loads a configuration as a whole, so
/// that is the case once the probe's webhook rejects a dry run.
async fn loaded(shared: &Shared, registration: &Registration, revision: u64) {
    let _ = registration.registered.subscribe().wait_for(|it| it.revision >= revision).await;
    let (api, started) = (shared.client.api(&LEDGERS), Instant::now());
    let params = WriteParams { dry_run: true, ..WriteParams::default() };
    loop {
        let Some(digest) = registration.registered.borrow().digest.clone() else { return };
        let metadata = map! { "name" => "quota-webhooks-probe", "labels" => map! { PROBE_LABEL => digest } };
        let target = map! { "apiGroup" => GROUP, "kind" => "GlobalCustomQuota", "name" => "probe" };
        let probe = map! {
            "apiVersion" => LEDGERS.api_version(), "kind" => &*LEDGERS.kind, "metadata" => metadata,
            "spec" => map! { "targetRef" => target },
        };
        // The manager's own namespace may not exist yet.
        if api.create_with("kube-system", &probe.into(), &params).await.is_err_and(|error| error.is_forbidden()) {
            return;
        }
        tokio::time::sleep(PROBE_INTERVAL.max(started.elapsed() / 4)).await;
    }
}

/// Returns the webhook that selects only the probe for a digest.
fn probe_webhook(user: &str, digest: &str) -> Value {
    let by_manager = condition("the-manager", format!("request.userInfo.username == {}", object::go::quote(user)));
    let mut webhook =
        webhook("quota-probe", rule(GROUP, vec![LEDGERS.plural.to_string()], &["CREATE"]), vec![by_manager]);
    webhook.set_at(&["objectSelector", "matchLabels", PROBE_LABEL], digest.into());
    webhook
}

/// Returns whether a dry run is the probe of [`loaded`].
pub(super) fn is_probe(shared: &Shared, request: &Request<'_>, object: &Value) -> bool {
    is(request, &LEDGERS) && shared.is_controller(request.user) && object.label(PROBE_LABEL).is_some()
}

impl Scopes {
    fn insert(&mut self, shared: &Shared, limit: &Limit, resource: Resource) {
        let system = system_namespaces(shared);
        if system.iter().filter_map(|name| shared.tenancy.namespace(name)).any(|namespace| limit.selects(&namespace)) {
            self.system.insert(resource.clone());
        }
        match limit.object.namespace() {
            "" => {
                // The API server would reject the whole configuration for one invalid selector.
                for selector in limit.selectors().into_iter().filter(|it| custom_quota::labels("", it).is_ok()) {
                    // The limits of all tenants share one webhook.
                    let requirements = match selector.str_at(&["matchLabels", TENANT_LABEL]) {
                        Some(_) if covers_tenants(shared) => continue,
                        Some(_) => vec![requirement(TENANT_LABEL, "Exists", Vec::new())],
                        None => requirements(selector),
                    };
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
    shared.quotas.limits.registration.get().is_some_and(|registration| registration.covers_tenants)
}

fn needs_webhook(shared: &Shared, kind: limits::Kind, limit: &Value) -> bool {
    let is_in_a_tenant = match kind {
        limits::Kind::CustomQuota => shared.tenancy.tenant_of(limit.namespace()).is_some(),
        limits::Kind::GlobalQuota | limits::Kind::GlobalCustomQuota => confined_to(limit).is_some(),
        limits::Kind::Pool => {
            PoolSpec::of(limit).unwrap_or_default().selectors.iter().all(|it| it.sub("matchLabels").has(TENANT_LABEL))
        }
    };
    !(is_in_a_tenant && covers_tenants(shared))
}

/// `status.targets` or a condition changes when a kind is first served.
fn limit_changed(shared: &Shared, kind: limits::Kind, change: &Change) -> bool {
    let paths: [&[&str]; 4] =
        [&["spec"], &["metadata", "deletionTimestamp"], &["status", "targets"], &["status", "conditions"]];
    [&change.old, &change.new].into_iter().flatten().any(|limit| needs_webhook(shared, kind, limit))
        && paths.iter().any(|path| differs(change, path))
}

fn namespace_changed(shared: &Shared, change: &Change) -> bool {
    let (quotas, name) = (&shared.quotas.custom, change.object().name());
    match system_namespaces(shared).contains(&name) {
        true => differs(change, &["metadata", "labels"]),
        false => differs(change, &["metadata", "labels", TENANT_LABEL]) && !quotas.list(name).is_empty(),
    }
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
