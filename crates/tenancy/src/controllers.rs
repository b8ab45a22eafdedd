//! Connects the caches, queues and controllers.

use crate::admission::{Admission, index_parents, reduce, watch_pages};
use crate::api::{
    CONFIGURATIONS, GLOBAL_PERMIT_TEMPLATES, GLOBAL_TENANT_RESOURCES, PERMIT_TEMPLATES, PERMITS, TENANT_OWNERS,
    TENANT_RESOURCES, TENANTS, TRUST_RECORDS, labels,
};
use crate::index::Tenancy;
use crate::permit::controller as permit_controller;
use crate::permit::controller::Permits;
use crate::permit::template_controller::PermitTemplates;
use crate::quota::{self, projection::GlobalQuotas};
use crate::relabel::Relabeler;
use crate::replication;
use crate::replication::controller::Replications;
use crate::replication::inventory::Limits;
use crate::resources::identity::Account;
use crate::shared::pending::PendingScopes;
use crate::shared::quotas::Quotas;
use crate::shared::watches::{isolated, synced_or_forbidden};
use crate::shared::{BY_ACCOUNT, REPLICATION_PREFIX, Shared};
use crate::tenant::controller::{Tenants, watch_classes};
use crate::tenant::provisioner::Provisioner;
use crate::tenant::summaries::Summaries;
use crate::tenant::volumes::Volumes;
use crate::tenant::{fairness, owners};
use crate::trust::Trust;
use client::cache::Selection;
use client::events::Recorder;
use client::resources::{CLUSTER_ROLE_BINDINGS, NAMESPACES, SERVICE_ACCOUNTS};
use client::{Cache, Client, Clock, Queue};
use keeper::Keeper;
use kinds::read::Read;
use parking_lot::Mutex;
use runtime::internal::Semantics;
use runtime::internal::confinement::is_confined;
use runtime::internal::controller::{Controller, start};
use runtime::metrics::Metrics;
use runtime::runner;
use std::collections::BTreeSet;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;
use tokio::task::JoinSet;

/// Workers of the controller of tenants.
const WIDTH: usize = 8;
/// How long verification waits for the lists of the managed objects, and then for their watches.
const LIST_TIMEOUT: Duration = Duration::from_secs(60);
const WATCH_TIMEOUT: Duration = Duration::from_secs(3);

/// Settings of the controllers.
#[derive(Clone)]
pub struct Options {
    /// The source of the current time.
    pub clock: Clock,
    /// The user that the client authenticates as, which admission exempts.
    pub user: String,
    /// The admission handler to connect to the caches.
    pub admission: Admission,
    /// The metrics registry.
    pub metrics: Metrics,
}

/// The controllers, with synced caches but not yet running. Admission already works.
pub struct Controllers {
    shared: Arc<Shared>,
    namespaces: Arc<Cache>,
    limits: Limits,
}

/// The time for which the controllers run. It ends when a server loses its Lease, whereas its admission continues.
struct Term(Arc<Shared>);

impl Drop for Term {
    fn drop(&mut self) {
        self.0.has_resigned.store(true, Ordering::Relaxed);
    }
}

impl Controllers {
    /// Sets the limits for the prunes of replications.
    #[doc(hidden)]
    pub fn set_prune_rules(&self, rules: keeper::internal::prune::Rules) {
        self.shared.keeper.set_prune_rules(rules);
    }

    /// Sets the Applications, for which replications leave the data that both declare.
    #[doc(hidden)]
    pub fn set_contenders(&self, applications: &Arc<dyn keeper::internal::Contenders>) {
        *self.shared.contenders.lock() = Some(Arc::downgrade(applications));
    }

    /// Replaces the sizes that govern inventories, so that tests can overflow small ones.
    #[doc(hidden)]
    pub fn with_inventory_limits(self, limits: Limits) -> Self {
        Controllers { limits, ..self }
    }

    /// Opens the caches and waits until they have synced.
    pub async fn open(client: Client, options: Options) -> Self {
        let open = |resource: &client::Resource| Cache::open(client.api(resource), Selection::default());
        let reduced = |resource| Cache::open_reduced(client.api(resource), Selection::default(), reduce);
        let (tenants, namespaces) = (open(&TENANTS), open(&NAMESPACES));
        let promoted = |label: &str| {
            let selection =
                Selection { label_selector: format!("{label}=true"), metadata_only: true, ..Selection::default() };
            Cache::open(client.api(&SERVICE_ACCOUNTS), selection)
        };
        let tenancy = Tenancy::new(tenants.clone(), namespaces.clone());
        let semantics = options.admission.semantics();
        let records = match semantics >= Semantics::V0_5 {
            true => Cache::of(Vec::new()),
            false => Cache::open(isolated(&client).api(&TRUST_RECORDS), Selection::default()),
        };
        let quotas = Quotas::open(&client);
        let families = options.admission.families();
        let shared = Arc::new(Shared {
            contenders: Default::default(),
            trust: Arc::new(Trust::new(&client, tenancy.clone(), records, families, options.clock.clone(), semantics)),
            administrators: Default::default(),
            quotas,
            keeper: Keeper::new(keeper::Options { clock: options.clock.clone(), ..keeper::Options::default() }),
            recorder: Recorder::new(&client, "capsule-controller", options.clock.clone()),
            metrics: options.metrics.clone(),
            tenancy,
            replications: fairness::queue(&namespaces),
            configurations: open(&CONFIGURATIONS),
            parsed_configuration: Mutex::default(),
            tenant_owners: open(&TENANT_OWNERS),
            cluster_role_bindings: open(&CLUSTER_ROLE_BINDINGS),
            promoted_owners: promoted(labels::PROMOTE_OWNER),
            promoted_accounts: promoted(labels::PROMOTE),
            classes: Default::default(),
            rules: Default::default(),
            account_locks: Default::default(),
            hostname_locks: Default::default(),
            metadata_locks: Default::default(),
            ingresses: Default::default(),
            lacks_admission: false.into(),
            schema_warnings: Default::default(),
            tenant_resources: reduced(&TENANT_RESOURCES),
            global_tenant_resources: reduced(&GLOBAL_TENANT_RESOURCES),
            inventory_pages: Default::default(),
            permits: open(&PERMITS),
            permit_templates: open(&PERMIT_TEMPLATES),
            global_permit_templates: open(&GLOBAL_PERMIT_TEMPLATES),
            pending: PendingScopes::default(),
            gaps: Mutex::default(),
            unlisted: Mutex::default(),
            semantics,
            user: options.user,
            impersonated: Mutex::default(),
            has_resigned: false.into(),
            bindings: Default::default(),
            granted: Mutex::default(),
            is_listed: false.into(),
            clock: options.clock,
            client,
        });
        for cache in [
            &tenants,
            &namespaces,
            &shared.tenant_owners,
            &shared.cluster_role_bindings,
            &shared.promoted_owners,
            &shared.promoted_accounts,
            &shared.configurations,
            &shared.tenant_resources,
            &shared.global_tenant_resources,
            &shared.permits,
            &shared.permit_templates,
            &shared.global_permit_templates,
        ] {
            cache.synced().await;
        }
        shared.quotas.synced().await;
        synced_or_forbidden(shared.trust.records()).await;
        for cache in shared.parents() {
            index_parents(cache);
            cache.index(BY_ACCOUNT, |parent| Account::recorded(parent).iter().map(Account::user).collect());
        }
        watch_pages(&shared);
        shared.administrators.follow(&shared.cluster_role_bindings);
        shared.tenant_owners.index(owners::BY_SUBJECT, |owner| vec![owner.sub("spec").text("name").to_owned()]);
        shared
            .cluster_role_bindings
            .index(owners::BY_ROLE, |binding| vec![binding.sub("roleRef").text("name").to_owned()]);
        crate::limits::follow(&shared);
        options.admission.begin(&shared);
        tokio::spawn(crate::admission::quota::selection::report_unprotected(shared.clone()));
        tokio::spawn(inspect_crds(shared.clone()));
        let weak = Arc::downgrade(&shared);
        options.metrics.add_collector(move |out| {
            if let Some(shared) = weak.upgrade() {
                crate::metrics::collect(out, &shared);
            }
        });
        Controllers { shared, namespaces, limits: Limits::default() }
    }

    /// Deletes the credentials that were restored into another tenant while no manager ran. Any write to such an object erases the
    /// evidence, so this precedes all controllers.
    #[doc(hidden)]
    pub async fn sweep_restores(&self) {
        if let Err(error) = crate::misplaced::sweep(&self.shared).await {
            tracing::warn!(%error, "failed to look for objects that were restored into another tenant");
        }
    }

    /// Runs the controllers until the future is dropped.
    pub async fn run(self) {
        let _term = Term(self.shared.clone());
        self.run_erased().await;
    }

    /// Erases the future's type, so that only this crate compiles the controllers.
    #[inline(never)]
    fn run_erased(self) -> futures_util::future::BoxFuture<'static, ()> {
        Box::pin(self.run_workers())
    }

    async fn run_workers(self) {
        let Controllers { shared, namespaces, limits } = self;
        let mut tasks = JoinSet::new();

        run_tenants(&mut tasks, &shared);
        tasks.spawn(client::internal::in_current_term(crate::pool::controller::run(shared.clone())));
        crate::trust::upkeep::start(&mut tasks, &shared.trust, &shared.metrics);
        report_unconfined(&shared);

        // All inventories are loaded before the first reconciliation, so that no object seems to lack a parent.
        let replications = Replications::new(shared.clone(), limits);
        replications.load().await;
        let (permits, templates) = (fairness::queue(&namespaces), fairness::queue(&namespaces));
        let controller = Permits::new(shared.clone(), permits.clone());
        replication::triggers::subscribe(&shared);
        start(&mut tasks, Arc::new(replications), &shared.replications, fairness::WORKERS, &shared.metrics);
        start(&mut tasks, Arc::new(controller), &permits, fairness::WORKERS, &shared.metrics);
        start(
            &mut tasks,
            Arc::new(PermitTemplates::new(shared.clone(), &templates)),
            &templates,
            WIDTH,
            &shared.metrics,
        );

        tasks.spawn(client::internal::in_current_term(crate::permit::strays::run(shared.clone())));
        replication::recovery::start(&mut tasks, &shared);
        permit_controller::follow_namespaces(&shared, &permits);

        let cluster: Arc<dyn keeper::Cluster> = Arc::new(shared.client.clone());
        let keeper = shared.keeper.clone();
        tasks.spawn(async move { keeper.watch(cluster).await });
        tasks.spawn(list_managed(shared.clone()));
        tasks.spawn(heal(shared, permits));
        while tasks.join_next().await.is_some() {}
    }
}

/// Reports the fields that the installed CRDs accept or prune without effect.
async fn inspect_crds(shared: Arc<Shared>) {
    match crate::api::unenforced::inspect_crds(&shared.client).await {
        Ok(warnings) => drop(shared.schema_warnings.set(warnings)),
        Err(error) => tracing::warn!(%error, "failed to check the installed CRDs for missing fields"),
    }
}

/// Logs the objects in tenants that act with the manager's permissions. Their authors are unknown after an upgrade.
fn report_unconfined(shared: &Shared) {
    if shared.defaults().local.is_some() || shared.trust.namespace_decides() {
        return;
    }
    for (cache, kind, account) in [
        (&shared.tenant_resources, &TENANT_RESOURCES.kind, "serviceAccount"),
        (&shared.permit_templates, &PERMIT_TEMPLATES.kind, "impersonation"),
    ] {
        let mut objects = cache.list();
        objects.retain(|object| {
            !is_confined(object)
                && !object.sub("spec").has(account)
                && shared.tenancy.tenant_of(object.namespace()).is_some()
        });
        if !objects.is_empty() {
            let objects = objects.iter().map(|object| client::cache::key(object)).collect::<Vec<_>>().join(",");
            tracing::warn!(%kind, objects, "these objects are not confined to their tenant; review them with `stanchion tenant trust -A`");
        }
    }
}

/// Lists the managed objects once, and then lets the verification of their parents begin.
async fn list_managed(shared: Arc<Shared>) {
    let _ = tokio::time::timeout(LIST_TIMEOUT, shared.keeper.verify_from_lists(&shared.client)).await;
    let watched = async {
        while !shared.keeper.is_watching() {
            tokio::time::sleep(Duration::from_millis(10)).await;
        }
    };
    let _ = tokio::time::timeout(WATCH_TIMEOUT, watched).await;
    shared.is_listed.store(true, Ordering::Relaxed);
}

/// Enqueues the parents of drifted objects.
async fn heal(shared: Arc<Shared>, permits: Queue) {
    loop {
        let drift = shared.keeper.drifted().await;
        if let Some(key) = drift.parent.strip_prefix(REPLICATION_PREFIX) {
            shared.metrics.drifted(Replications::NAME, key);
            let namespaces: BTreeSet<String> = drift.objects.iter().map(|it| it.namespace.to_string()).collect();
            match namespaces.contains("") {
                true => shared.enqueue(key),
                false => shared.enqueue_namespaces(key, namespaces, true),
            }
        } else if let Some(key) = drift.parent.strip_prefix(permit_controller::PREFIX) {
            shared.metrics.drifted(Permits::NAME, key);
            permits.add(key.to_owned());
        }
    }
}

/// Starts the controllers of Tenants and the kinds around them.
fn run_tenants(tasks: &mut JoinSet<()>, shared: &Arc<Shared>) {
    let [tenants, quotas, rbac, summaries, volumes]: [Queue; 5] = Default::default();
    let metrics = &shared.metrics;
    let custom = fairness::queue(&shared.tenancy.namespaces);
    tasks.spawn(quota::triggers::Triggers::start(shared, tenants.clone(), quotas.clone(), custom.clone()).run());
    quota::custom::controller::start(tasks, shared, &custom, fairness::WORKERS);
    tasks.spawn(watch_classes(shared.clone(), tenants.clone()));
    runner::run(tasks, Arc::new(Provisioner::new(shared.clone(), &rbac, tenants.clone())), &rbac, 1, metrics);
    runtime::internal::controller::start(
        tasks,
        Arc::new(Tenants::new(shared.clone(), &tenants)),
        &tenants,
        WIDTH,
        metrics,
    );
    start(tasks, Arc::new(GlobalQuotas::new(shared.clone(), &quotas)), &quotas, WIDTH, metrics);
    runner::run(tasks, Arc::new(Summaries::new(shared.clone(), &summaries)), &summaries, 1, metrics);
    let moved = Queue::default();
    runner::run(tasks, Arc::new(Relabeler::new(shared.clone(), &moved)), &moved, 1, metrics);
    runtime::internal::controller::start(tasks, Arc::new(Volumes::new(shared.clone(), &volumes)), &volumes, 1, metrics);
}
