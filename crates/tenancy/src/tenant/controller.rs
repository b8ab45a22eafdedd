//! The Tenant controller.

use super::execute::Execution;
use super::owners::{self, Access};
use super::plan::{Kinds, Observed, Plan, items, plan};
use super::{identity, limits};
use crate::api::tenant::{Grant, Space, Status, Tenant};
use crate::api::{labels, unenforced};
use crate::generated::Generated;
use crate::index::{TENANT_LABEL, is_terminating};
use crate::quota::pace::Pauses;
use crate::quota::projection;
use crate::shared::Shared;
use crate::status::{ready_status, without_empty_lists};
use client::internal::Priority;
use client::{Cache, Queue};
use object::{Map, Value};
use runtime::internal::controller::{Controller, Error, Handle, ignore_gone, is_declared_change};
use runtime::internal::typed::{self, Raw};
use runtime::status::{self, Condition, is_deleted};
use std::sync::{Arc, Weak};
use std::time::Duration;
use tokio::task::JoinSet;

const NO_ADMISSION: &str = "restrictions are not enforced and owners cannot create namespaces, because the API server \
    does not call the manager for every request; start it with --webhook-service or --webhook-url, and let nothing else \
    edit its webhook configurations";

pub(crate) struct Tenants {
    shared: Arc<Shared>,
    kinds: Kinds,
    lowering: Pauses,
}

impl Controller for Tenants {
    const NAME: &'static str = "tenants";
    type State = ();

    fn sources(&self) -> Vec<&Cache> {
        vec![&self.shared.tenancy.tenants]
    }

    async fn reconcile(&self, handle: &Handle, _: &mut ()) -> Result<Option<Duration>, Error> {
        let (shared, object) = (&*self.shared, handle.seen());
        let tenant = match shared.tenancy.parse(object) {
            Ok(tenant) => tenant,
            Err(_) if is_deleted(object) => {
                Arc::new(Tenant { object: object.clone(), status: Status::of(object), ..Tenant::default() })
            }
            Err(error) => {
                let status = ready_status(shared, object, &[client::Error::Content(error.to_string())], &[]);
                return handle
                    .patch_status(|it| status::difference(it.get("status"), status.clone()))
                    .await
                    .map(|()| None);
            }
        };
        for kind in self.kinds.all() {
            kind.cache.synced().await;
        }
        let namespaces = shared.tenancy.all_namespaces(tenant.name());
        let mut problems = limits::problems(shared, object, &namespaces);
        let mut resource_quotas =
            items(&tenant, &self.kinds.resource_quotas, &tenant.spec.resource_quotas, &namespaces);
        let (mut settled, mut deferred) = (Ok(None), None);
        if !tenant.is_deleted() {
            settled = projection::reconcile_tenant(shared, object, &mut resource_quotas, &mut problems).await;
            deferred = self.lowering.defer_lowering(object, &self.kinds.resource_quotas.cache, &mut resource_quotas);
        }
        let observed = Observed {
            kinds: &self.kinds,
            namespaces,
            access: Access::of(shared, &tenant),
            semantics: shared.semantics,
            resource_quotas,
        };

        let plan = plan(&tenant, &observed);
        let mut execution = Execution::new(shared, &observed, handle, &tenant);
        execution.run(&plan.steps).await?;
        let again = match settled.map_err(Error::from) {
            Ok(again) => again,
            Err(error) if error.is_race() => return Err(error),
            Err(error) => {
                execution.errors.push((None, error.into()));
                None
            }
        };
        for (namespace, declared) in &plan.declared {
            let error = declared.as_ref().err().map(|error| client::Error::Content(error.clone()));
            execution.errors.extend(error.map(|error| (Some(namespace.clone()), error)));
        }

        let status = self.status(&tenant, &observed, &plan, &execution.errors, problems);
        if tenant.is_deleted() {
            ignore_gone(handle.set_status(status).await)?;
        } else {
            handle.set_status(status).await?;
            execution.forget_recorded_keys().await?;
        }
        execution.errors.pop().map_or(Ok(projection::earliest([again, deferred])), |(_, error)| Err(error.into()))
    }
}

impl Tenants {
    /// Creates the controller, and connects the changes of other kinds to `queue`.
    pub fn new(shared: Arc<Shared>, queue: &Queue) -> Self {
        subscribe(&shared, queue);
        limits::subscribe(&shared, queue);
        let kinds = Kinds::new(|resource, marker| Generated::open(&shared.client, resource, marker, queue));
        identity::follow_bindings(&shared, &kinds.bindings.cache);
        shared.bindings.get_or_init(|| kinds.bindings.cache.clone());
        Tenants { shared, kinds, lowering: Pauses::default() }
    }

    fn status(
        &self,
        tenant: &Tenant,
        observed: &Observed<'_>,
        plan: &Plan<'_>,
        errors: &[(Option<String>, client::Error)],
        problems: Vec<String>,
    ) -> Map {
        let (shared, now, cordoned) = (&self.shared, self.shared.now(), Condition::cordoned(tenant.spec.cordoned));
        let space = |namespace: &Arc<Value>| {
            let (name, previous) = (namespace.name(), tenant.space(namespace));
            let error = errors.iter().find(|(it, _)| it.as_deref() == Some(name)).map(|(_, error)| error);
            // After an error, the previous keys may still have to be withdrawn.
            let declared = plan.declared.get(name).and_then(|it| it.as_ref().ok()).filter(|_| error.is_none());
            let metadata = declared.or(previous.map(|it| &it.metadata)).cloned().unwrap_or_default();
            let conditions = namespace_conditions(namespace, error);
            let conditions = Raw(status::with_conditions(previous.map(|it| &it.conditions.0), &conditions, 0, now));
            Space { name: name.to_owned(), uid: namespace.meta_str("uid").to_owned(), metadata, conditions }
        };
        let Access { owners, promotions, .. } = &observed.access;
        let owners = owners.iter().map(|(owner, roles)| Grant::new(owner, roles, &[]));
        let promotions = promotions.iter().map(|((account, targets), roles)| Grant::new(account, roles, targets));
        let status = typed::write(&Status {
            state: if tenant.is_deleted() { "Terminating" } else { cordoned.reason }.to_owned(),
            size: i64::try_from(observed.namespaces.len()).unwrap_or(i64::MAX),
            namespaces: observed.namespaces.iter().map(|namespace| namespace.name().to_owned()).collect(),
            owners: owners.collect(),
            promotions: promotions.collect(),
            classes: shared.classes.status(tenant),
            spaces: observed.namespaces.iter().map(space).collect(),
        });
        let mut unenforced = unenforced::of_tenant(&tenant.spec);
        unenforced.extend(problems);
        unenforced.extend(shared.lacks_admission().then(|| NO_ADMISSION.to_owned()));
        let errors: Vec<client::Error> = errors.iter().map(|(_, error)| error.clone()).collect();
        let mut all = ready_status(shared, &tenant.object, &errors, &unenforced);
        let conditions =
            status::with_conditions(all.get("conditions"), &[cordoned], status::generation(&tenant.object), now);
        all.insert("conditions", conditions);
        status
            .as_object()
            .into_iter()
            .flat_map(|it| it.iter())
            .for_each(|(key, value)| _ = all.insert(key, value.clone()));
        without_empty_lists(all, "namespaces")
    }
}

fn namespace_conditions(namespace: &Value, error: Option<&client::Error>) -> [Condition; 2] {
    let ready = match error {
        _ if is_terminating(namespace) => {
            Condition { reason: "Terminating", ..Condition::failed("Namespace is terminating") }
        }
        None => Condition::ready(),
        Some(error) => Condition::failed(error.to_string()),
    };
    [ready, Condition::cordoned(namespace.label(labels::CORDONED) == Some("true"))]
}

fn subscribe(shared: &Arc<Shared>, queue: &Queue) {
    let on = |cache: &Cache, affected: fn(&Shared, &Value) -> Vec<String>| {
        let (shared, queue) = (Arc::downgrade(shared), queue.clone());
        cache.subscribe(move |change| {
            let Some(shared) = shared.upgrade().filter(|_| is_declared_change(change)) else { return };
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
        let tenants = shared.tenancy.parsed();
        tenants
            .iter()
            .filter(|tenant| owners::is_matched(tenant, owner))
            .map(|tenant| tenant.name().to_owned())
            .collect()
    });
}

/// Enqueues all tenants when a class changes, and periodically looks for kinds of classes that were installed since.
pub(crate) async fn watch_classes(shared: Arc<Shared>, queue: Queue) {
    let tenancy = shared.tenancy.clone();
    let enqueue = move || {
        for tenant in tenancy.tenants() {
            queue.add_with(tenant.name().to_owned(), Priority::Background);
        }
    };
    let mut subscribed: Vec<Weak<Cache>> = Vec::new();
    let mut syncs = JoinSet::new();
    loop {
        match shared.classes.refresh(&shared.client).await {
            Ok(caches) => {
                for cache in
                    caches.iter().filter(|cache| !subscribed.iter().any(|known| known.as_ptr() == Arc::as_ptr(cache)))
                {
                    let on_change = enqueue.clone();
                    cache.subscribe(move |_| on_change());
                    // The changes of the first list precede its end, and an empty list has none.
                    let on_sync = enqueue.clone();
                    let cache = cache.clone();
                    syncs.spawn(async move {
                        cache.synced().await;
                        on_sync();
                    });
                }
                subscribed = caches.iter().map(Arc::downgrade).collect();
            }
            Err(error) => tracing::warn!(%error, "failed to discover the kinds of classes"),
        }
        tokio::time::sleep(Duration::from_secs(30)).await;
    }
}
