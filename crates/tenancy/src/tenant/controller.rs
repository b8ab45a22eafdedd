//! The Tenant controller.

use super::applied::Applied;
use super::{bindings, is_declared_anew, limits, metadata, owners, rule_status};
use crate::api::labels::FINALIZER;
use crate::api::{GLOBAL_QUOTAS, RULE_STATUSES, TENANTS, discovery, labels, unenforced};
use crate::generated::{Generated, delete_unchanged, ignore_gone};
use crate::index::{TENANT_LABEL, is_owned_by, is_terminating};
use crate::quota::pace::Pauses;
use crate::quota::{self, projection};
use crate::shared::{Shared, rules};
use crate::status::{ready_status, write_status};
use client::internal::Priority;
use client::resources::{LIMIT_RANGES, NAMESPACES, RESOURCE_QUOTAS, ROLE_BINDINGS};
use client::{Cache, Error, ListParams, Patch, PatchParams, Queue, Resource};
use kinds::read::Read;
use object::{Map, Value, map};
use runtime::runner::Reconciler;
use runtime::status::{self, Condition, is_deleted};
use std::sync::{Arc, Weak};
use std::time::Duration;

const NETWORK_POLICIES: Resource = Resource::known("networking.k8s.io", "v1", "networkpolicies", "NetworkPolicy", true);
const NO_ADMISSION: &str = "restrictions are not enforced and owners cannot create namespaces, because the API server \
    does not call the manager for every request; start it with --webhook-service or --webhook-url, and let nothing else \
    edit its webhook configurations";

pub(crate) struct Tenants {
    shared: Arc<Shared>,
    bindings: Generated,
    limit_ranges: Generated,
    network_policies: Generated,
    resource_quotas: Generated,
    global_quotas: Generated,
    rule_statuses: Generated,
    lowering: Pauses,
    applied: Applied,
}

impl Reconciler for Tenants {
    const NAME: &'static str = "tenants";

    fn sources(&self) -> Vec<&Cache> {
        vec![&self.shared.tenancy.tenants]
    }

    async fn sync(&self, key: &str) -> Result<Option<Duration>, Error> {
        let shared = &self.shared;
        let Some(tenant) = shared.tenancy.tenants.get("", key) else {
            self.applied.retain(key, &[]);
            return Ok(None);
        };
        let namespaces = shared.tenancy.all_namespaces(key);
        self.applied.retain(key, &namespaces);
        let (owners, promotions) = (owners::owners(shared, &tenant), owners::promotions(shared, &tenant));
        let (mut errors, mut spaces, mut again) = (Vec::new(), Vec::new(), None);
        for namespace in &namespaces {
            let previous =
                tenant.sub("status").list("spaces").iter().find(|space| space.text("uid") == namespace.meta_str("uid"));
            let previous = previous.unwrap_or(&Value::Null);
            let mut space = map! { "name" => namespace.name(), "uid" => namespace.meta_str("uid"), "metadata" => previous.members("metadata").clone() };
            let mut result = Ok(());
            if !is_terminating(namespace) && !is_deleted(&tenant) {
                result = ignore_gone(self.reconcile_namespace(&tenant, namespace, previous, &mut space).await);
            }
            let conditions = namespace_conditions(namespace, &result);
            space.insert(
                "conditions",
                status::with_conditions(previous.get("conditions"), &conditions, 0, shared.now()),
            );
            spaces.push(space);
            errors.extend(result.err());
        }
        // A binding keeps the name that an earlier release gave it only if the cache shows it.
        self.bindings.cache.synced().await;
        let desired: Vec<Value> = namespaces
            .iter()
            .flat_map(|n| bindings::desired(shared, &self.bindings, &tenant, n, &owners, &promotions))
            .collect();
        let mut problems = limits::problems(shared, &tenant, &namespaces);
        if is_deleted(&tenant) {
            errors.extend(self.bindings.prune(key, &desired.iter().map(client::cache::key).collect()).await);
            errors.extend(self.finalize(&tenant).await.err());
        } else {
            // Limits come first, so that owners never have access to a namespace without them.
            again = self.reconcile_limits(&tenant, &namespaces, &mut errors, &mut problems).await;
            errors.extend(self.bindings.sync(&shared.tenancy, key, &desired).await);
            let statuses =
                namespaces.iter().map(|namespace| format!("{}/{}", namespace.name(), rule_status::NAME)).collect();
            errors.extend(self.rule_statuses.prune(key, &statuses).await);
            let needs_finalizer = !namespaces.is_empty() || !quota::of_rules(&tenant).is_empty();
            errors.extend(self.update_metadata(&tenant, needs_finalizer).await.err());
        }
        // A conflict means that a cache was behind, which is not worth reporting.
        if errors.iter().any(Error::is_conflict) {
            return Ok(Some(Duration::from_millis(20)));
        }
        let mut status = self.status(&tenant, &namespaces, &errors, problems);
        status.insert("spaces", spaces);
        status.insert("owners", owners::to_status(&owners));
        let promotions = promotions.into_iter().map(|((account, targets), roles)| {
            map! { "kind" => account.kind, "name" => account.name, "clusterRoles" => Vec::from_iter(roles), "targets" => targets }
        });
        status.insert("promotions", promotions.collect::<Vec<_>>());
        write_status(&shared.client.api(&TENANTS), &tenant, status).await?;
        errors.into_iter().next().map_or(Ok(again), Err)
    }
}

impl Tenants {
    /// Creates the controller and connects it to `queue`.
    pub fn new(shared: Arc<Shared>, queue: &Queue) -> Self {
        subscribe(&shared, queue);
        limits::subscribe(&shared, queue);
        let open = |resource: &Resource, marker| Generated::open(&shared.client, resource, marker, queue);
        Tenants {
            bindings: open(&ROLE_BINDINGS, labels::ROLE_BINDING),
            limit_ranges: open(&LIMIT_RANGES, labels::LIMIT_RANGE),
            network_policies: open(&NETWORK_POLICIES, labels::NETWORK_POLICY),
            resource_quotas: open(&RESOURCE_QUOTAS, labels::RESOURCE_QUOTA),
            global_quotas: open(&GLOBAL_QUOTAS, labels::RULE_QUOTA),
            rule_statuses: open(&RULE_STATUSES, labels::RULE_STATUS),
            lowering: Pauses::default(),
            applied: Applied::default(),
            shared,
        }
    }

    /// Applies metadata and rules to a namespace. `previous` and `space` are its old and new entries in `status.spaces`.
    async fn reconcile_namespace(
        &self,
        tenant: &Value,
        namespace: &Value,
        previous: &Value,
        space: &mut Map,
    ) -> Result<(), Error> {
        let declared = metadata::of_namespace(tenant, namespace).map_err(Error::Content)?;
        let rules = rules::render(tenant, namespace).map_err(Error::Content)?;
        self.rule_statuses.cache.synced().await;
        let published = self.rule_statuses.cache.get(namespace.name(), rule_status::NAME).unwrap_or_default();
        let managed = |rules: &[Value]| metadata::of_rules(&rule_status::bodies(rules), metadata::NAMESPACE, "managed");
        let applied = self.applied.get(tenant.name(), namespace);
        let old =
            metadata::union(&[previous.sub("metadata"), &managed(published.sub("status").list("rules")), &applied]);
        let new = metadata::union(&[&declared, &managed(&rules)]);
        let mut desired = namespace.clone();
        metadata::remove(&mut desired, &old);
        metadata::apply_to_namespace(tenant, &rule_status::bodies(&rules), &new, &mut desired);
        desired.set_at(&["metadata", "labels", TENANT_LABEL], tenant.name().into());
        // A dropped key is forgotten after this, so its absence from the cached namespace must not be due to a lag.
        let confirmation = || metadata::drops_keys(&old, &new).then(|| metadata::precondition(namespace));
        if let Some(patch) = metadata::patch(namespace, &desired).or_else(confirmation) {
            self.shared.client.api(&NAMESPACES).patch("", namespace.name(), &patch, &PatchParams::default()).await?;
        }
        self.applied.set(tenant.name(), namespace, new);
        space.insert("metadata", declared);
        let is_stale = previous.is_null() || !status::is_observed(tenant) || !status::is_ready(tenant);
        rule_status::reconcile(&self.shared, &self.rule_statuses, tenant, namespace.name(), rules, is_stale).await
    }

    /// Reconciles LimitRanges, NetworkPolicies and quotas. Returns when usage should be counted again.
    async fn reconcile_limits(
        &self,
        tenant: &Arc<Value>,
        namespaces: &[Arc<Value>],
        errors: &mut Vec<Error>,
        problems: &mut Vec<String>,
    ) -> Option<Duration> {
        let (tenancy, name) = (&self.shared.tenancy, tenant.name());
        let items = |generated: &Generated, field: &str| {
            let mut desired = Vec::new();
            for (i, spec) in tenant.sub("spec").sub(field).list("items").iter().enumerate() {
                for namespace in namespaces {
                    let mut object = generated.object(
                        (&TENANTS, tenant),
                        namespace.name(),
                        &format!("capsule-{name}-{i}"),
                        &i.to_string(),
                    );
                    object.set_at(&["spec"], spec.clone());
                    desired.push(object);
                }
            }
            desired
        };
        for (generated, field) in [(&self.limit_ranges, "limitRanges"), (&self.network_policies, "networkPolicies")] {
            errors.extend(generated.sync(tenancy, name, &items(generated, field)).await);
        }
        let global = quota::of_rules(tenant).into_iter().map(|rule| {
            let mut object = self.global_quotas.object((&TENANTS, tenant), "", &rule.object_name, rule.name);
            object.set_at(&["spec"], rule.spec);
            object
        });
        let global: Vec<Value> = global.collect();
        errors.extend(self.global_quotas.sync(tenancy, name, &global).await);
        let mut quotas = items(&self.resource_quotas, "resourceQuotas");
        let again = projection::reconcile_tenant(&self.shared, tenant, &mut quotas, problems).await;
        let deferred = self.lowering.defer_lowering(tenant, &self.resource_quotas.cache, &mut quotas);
        errors.extend(self.resource_quotas.sync(tenancy, name, &quotas).await);
        projection::earliest([again.map_err(|error| errors.push(error)).unwrap_or_default(), deferred])
    }

    /// Deletes the namespaces that the Tenant owns, and removes the finalizer once they are gone.
    async fn finalize(&self, tenant: &Value) -> Result<(), Error> {
        let client = &self.shared.client;
        // The garbage collector is still removing the owner references for `--cascade=orphan`.
        if tenant.meta_list("finalizers").contains(&"orphan") {
            return Ok(());
        }
        let params =
            ListParams { label_selector: format!("{TENANT_LABEL}={}", tenant.name()), ..ListParams::default() };
        let mut owned = discovery::list(client, &NAMESPACES, "", params).await?;
        owned.retain(|namespace| is_owned_by(namespace, tenant));
        let mut result = Ok(());
        for namespace in owned.iter().filter(|namespace| !is_deleted(namespace)) {
            result = result.and(delete_unchanged(&client.api(&NAMESPACES), namespace).await);
        }
        if !owned.is_empty() {
            return result;
        }
        for quota in self.global_quotas.cache.owned_by(tenant.meta_str("uid")) {
            delete_unchanged(&client.api(&GLOBAL_QUOTAS), &quota).await?;
        }
        self.update_metadata(tenant, false).await
    }

    async fn update_metadata(&self, tenant: &Value, needs_finalizer: bool) -> Result<(), Error> {
        let mut finalizers = tenant.meta_list("finalizers");
        if finalizers.contains(&FINALIZER) == needs_finalizer && tenant.label(labels::NAME) == Some(tenant.name()) {
            return Ok(());
        }
        finalizers.retain(|finalizer| *finalizer != FINALIZER);
        finalizers.extend(needs_finalizer.then_some(FINALIZER));
        let metadata = map! {
            "finalizers" => finalizers, "labels" => map! { labels::NAME => tenant.name() },
            "resourceVersion" => tenant.meta_str("resourceVersion"),
        };
        let patch = Patch::Merge(map! { "metadata" => metadata }.into());
        ignore_gone(self.shared.client.api(&TENANTS).patch("", tenant.name(), &patch, &PatchParams::default()).await)
    }

    fn status(&self, tenant: &Value, namespaces: &[Arc<Value>], errors: &[Error], problems: Vec<String>) -> Map {
        let mut unenforced = unenforced::of_tenant(tenant);
        unenforced.extend(problems);
        unenforced.extend(self.shared.lacks_admission().then(|| NO_ADMISSION.to_owned()));
        let mut status = ready_status(&self.shared, tenant, errors, &unenforced);
        let cordoned = Condition::cordoned(tenant.sub("spec").flag("cordoned"));
        status.insert("state", if is_deleted(tenant) { "Terminating" } else { cordoned.reason });
        let conditions = status::with_conditions(
            status.get("conditions"),
            &[cordoned],
            status::generation(tenant),
            self.shared.now(),
        );
        status.insert("conditions", conditions);
        status.insert("namespaces", namespaces.iter().map(|namespace| namespace.name()).collect::<Vec<_>>());
        status.insert("size", i64::try_from(namespaces.len()).unwrap_or(i64::MAX));
        status.insert("classes", self.shared.classes.status(tenant));
        status
    }
}

fn namespace_conditions(namespace: &Value, result: &Result<(), Error>) -> [Condition; 2] {
    let ready = match result {
        _ if is_terminating(namespace) => {
            Condition { reason: "Terminating", ..Condition::failed("Namespace is terminating") }
        }
        Ok(()) => Condition::ready(),
        Err(error) => Condition::failed(error.to_string()),
    };
    [ready, Condition::cordoned(namespace.label(labels::CORDONED) == Some("true"))]
}

fn subscribe(shared: &Arc<Shared>, queue: &Queue) {
    // Status changes count too: the controller reads from the cache, and may have compared with an outdated status.
    let own = queue.clone();
    shared.tenancy.tenants.subscribe(move |change| super::queue_own(&own, change.key(), change));
    let on = |cache: &Cache, affected: fn(&Shared, &Value) -> Vec<String>| {
        let (shared, queue) = (Arc::downgrade(shared), queue.clone());
        cache.subscribe(move |change| {
            let Some(shared) = shared.upgrade().filter(|_| is_declared_anew(change)) else { return };
            [&change.old, &change.new]
                .into_iter()
                .flatten()
                .flat_map(|object| affected(&shared, object))
                .for_each(|name| queue.add(name));
        });
    };
    let own = queue.clone();
    shared.tenancy.namespaces.subscribe(move |change| {
        let tenants =
            [&change.old, &change.new].into_iter().flatten().filter_map(|namespace| namespace.label(TENANT_LABEL));
        tenants.for_each(|name| own.add(name.to_owned()));
    });
    for accounts in [&shared.promoted_owners, &shared.promoted_accounts] {
        on(accounts, |shared, account| shared.tenancy.tenant_of(account.namespace()).into_iter().collect());
    }
    on(&shared.configurations, |shared, _| {
        shared.tenancy.tenants().iter().map(|tenant| tenant.name().to_owned()).collect()
    });
    on(&shared.tenant_owners, |shared, owner| {
        let tenants = shared.tenancy.tenants();
        tenants
            .iter()
            .filter(|tenant| owners::is_matched(tenant, owner))
            .map(|tenant| tenant.name().to_owned())
            .collect()
    });
}

/// Enqueues all tenants when a class changes, and periodically looks for kinds of classes that were installed since.
pub(crate) async fn watch_classes(shared: Arc<Shared>, queue: Queue) {
    let mut subscribed: Vec<Weak<Cache>> = Vec::new();
    loop {
        match shared.classes.refresh(&shared.client).await {
            Ok(caches) => {
                for cache in
                    caches.iter().filter(|cache| !subscribed.iter().any(|known| known.as_ptr() == Arc::as_ptr(cache)))
                {
                    let (tenancy, queue) = (shared.tenancy.clone(), queue.clone());
                    cache.subscribe(move |_| {
                        for tenant in tenancy.tenants() {
                            queue.add_with(tenant.name().to_owned(), Priority::Background);
                        }
                    });
                }
                subscribed = caches.iter().map(Arc::downgrade).collect();
            }
            Err(error) => tracing::warn!(%error, "failed to discover the kinds of classes"),
        }
        tokio::time::sleep(Duration::from_secs(30)).await;
    }
}
