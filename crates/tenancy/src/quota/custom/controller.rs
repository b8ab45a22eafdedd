//! The controller of CustomQuotas and GlobalCustomQuotas: settles their ledgers and reports their usage.

use super::{AMOUNT, at_least_zero, covers, covers_all, detail, mentions};
use crate::api::CUSTOM_QUOTAS;
use crate::api::amounts::get;
use crate::api::custom_quota::{DeclaredSource, Source, Spec, Status, Target, Total};
use crate::api::ledger;
use crate::index::is_terminating;
use crate::quota::ledger::{Settlement, settle};
use crate::quota::usage::Unmeasured;
use crate::quota::{Budget, extend_status};
use crate::shared::Shared;
use crate::shared::watches::View;
use crate::status::{ready_status, report_unenforced, write_status};
use client::cache::key;
use client::{Cache, Error, Queue};
use object::Value;
use runtime::internal::controller::{self, Controller, Handle};
use runtime::status::is_deleted;
use std::sync::{Arc, Once};
use std::time::Duration;
use tokio::sync::Notify;
use tokio::task::JoinSet;

/// The delay that combines a burst of changes into one measurement.
const DEBOUNCE: Duration = Duration::from_millis(50);
/// How soon a quota is reconciled again while one of its kinds is not served or cannot be watched.
const RECHECK: Duration = Duration::from_secs(10);

/// Starts the controller at the time when the first quota exists.
pub fn start(tasks: &mut JoinSet<()>, shared: &Arc<Shared>, queue: &Queue, workers: usize) {
    tasks.spawn(client::internal::in_current_term(run(shared.clone(), queue.clone(), workers)));
}

async fn run(shared: Arc<Shared>, queue: Queue, workers: usize) {
    let exists = Arc::new(Notify::new());
    for cache in shared.quotas.custom.caches() {
        let exists = exists.clone();
        cache.subscribe(move |_| exists.notify_one());
    }
    exists.notified().await;
    let (quotas, own) = (Arc::downgrade(&shared.quotas.custom), queue.clone());
    shared.tenancy.namespaces.subscribe(move |change| {
        for quota in quotas.upgrade().map(|quotas| quotas.global.list()).unwrap_or_default() {
            let [was, is] = [&change.old, &change.new].map(|it| it.as_ref().is_some_and(|it| covers(&quota, it)));
            if was != is && !covers_all(&quota) {
                own.add(key(&quota));
            }
        }
    });
    let quotas = CustomQuotas { shared: shared.clone(), queue: queue.clone(), ledgers: Once::new() };
    let mut tasks = JoinSet::new();
    controller::start(&mut tasks, Arc::new(quotas), &queue, workers, &shared.metrics);
    while tasks.join_next().await.is_some() {}
}

/// Queues the quotas that measure from a view, after an object in `namespace` has changed.
pub fn enqueue(shared: &Shared, view: &View, namespace: &str, queue: &Queue) {
    let namespace = shared.tenancy.namespace(namespace);
    for quota in shared.quotas.custom.list(&view.namespace) {
        if mentions(&quota, &view.resource.kind) && namespace.as_ref().is_none_or(|it| covers(&quota, it)) {
            queue.after(key(&quota), DEBOUNCE);
        }
    }
}

/// Returns whether some quota measures from a view.
pub fn needs(shared: &Shared, view: &View) -> bool {
    let (quotas, resource) = (&shared.quotas.custom, &view.resource);
    quotas.list(&view.namespace).iter().filter_map(|quota| quotas.parse(quota).ok()).any(|compiled| {
        let source = compiled.spec.sources_of(&resource.group, &resource.kind).next();
        source.is_some_and(|source| source.kind.version.is_empty() || source.kind.version == resource.version)
            && detail(&compiled.spec, resource) == view.detail
    })
}

struct CustomQuotas {
    shared: Arc<Shared>,
    queue: Queue,
    /// Subscribes to the ledgers in all namespaces when the first CustomQuota exists.
    ledgers: Once,
}

/// The result of a reconciliation.
#[derive(Default)]
struct Report {
    status: Status,
    problems: Vec<String>,
    /// The problems that leave a source or the whole quota without effect.
    unenforced: Vec<String>,
    again: Option<Duration>,
}

impl Controller for CustomQuotas {
    const NAME: &'static str = "customquotas";
    type State = ();

    fn sources(&self) -> Vec<&Cache> {
        self.shared.quotas.custom.caches().into()
    }

    async fn reconcile(&self, handle: &Handle, (): &mut ()) -> Result<Option<Duration>, controller::Error> {
        let (shared, quota) = (&self.shared, handle.seen());
        // No ledger can be created in a terminating namespace.
        if is_deleted(quota) || shared.tenancy.namespace(quota.namespace()).is_some_and(|it| is_terminating(&it)) {
            return Ok(None);
        }
        if !quota.namespace().is_empty() {
            self.ledgers.call_once(|| self.watch_ledgers());
        }
        let mut report = Report { status: Status::of(quota), ..Report::default() };
        let outcome = self.measure(quota, &mut report).await;
        let problems = report.unenforced.iter().cloned().chain(report.problems);
        let errors: Vec<Error> = problems.map(Error::Content).chain(outcome.clone().err()).collect();
        report_unenforced(shared, quota, &report.unenforced);
        let mut status = ready_status(shared, quota, &errors, &report.unenforced);
        extend_status(&mut status, &report.status);
        write_status(handle.api(), quota, status).await?;
        Ok(outcome.map(|()| report.again)?)
    }
}

impl CustomQuotas {
    /// Another replica's reservation has to expire even if its object never appears.
    fn watch_ledgers(&self) {
        let queue = self.queue.clone();
        self.shared.quotas.ledgers().subscribe(move |change| {
            let (object, target) = (change.object(), ledger::Target::of(change.object()));
            if target.kind == CUSTOM_QUOTAS.kind
                && (change.is_deletion() || !ledger::State::of(object).reservations.is_empty())
            {
                queue.after(format!("{}/{}", object.namespace(), target.name), DEBOUNCE);
            }
        });
    }

    async fn measure(&self, quota: &Arc<Value>, report: &mut Report) -> Result<(), Error> {
        let shared = &self.shared;
        let compiled = match shared.quotas.custom.parse(quota) {
            Ok(compiled) => compiled,
            Err(problem) => {
                // Recorded usage would keep the sources from being corrected.
                (report.status.usage, report.status.claims) = (None, Vec::new());
                report.unenforced.push(format!("the quota is not enforced: {problem}"));
                return Ok(());
            }
        };
        report.unenforced.extend(compiled.spec.problems.iter().cloned());
        self.describe_sources(&compiled.spec, report).await?;
        let budget = Budget::custom(quota, compiled.clone());
        let Settlement { usage, again, .. } = settle(shared, &budget).await?;
        report.unenforced.extend(usage.unmeasured.iter().map(Unmeasured::to_string));
        report.problems.extend(budget.open_watches(shared).await?.readable.iter().flat_map(|watch| watch.problems()));
        report.again = again.or((!report.problems.is_empty() || !usage.unmeasured.is_empty()).then_some(RECHECK));
        report.problems.extend(usage.problems);
        let used = get(&usage.total, AMOUNT);
        let available = at_least_zero(compiled.spec.limit.minus(used));
        report.status.usage = Some(Total { used: Some(used), available: Some(available) });
        report.status.claims = usage.claims;
        report.status.namespaces = quota.namespace().is_empty().then(|| budget.namespaces(&shared.tenancy));
        Ok(())
    }

    /// Reports the sources as `targets`, and the kinds that cannot be counted as problems.
    async fn describe_sources(&self, spec: &Spec, report: &mut Report) -> Result<(), Error> {
        let mut targets = Vec::new();
        for Source { kind, declared, .. } in &spec.sources {
            let mut scope = None;
            match kind.resolve(&self.shared.client).await? {
                Some(resource) if resource.namespaced => scope = Some("namespace".to_owned()),
                Some(_) => report.unenforced.push(format!("{kind} is not namespaced, and is not limited")),
                None => report.problems.push(format!("{kind} is not served")),
            }
            let (group, version) = (kind.group.clone(), kind.version.clone());
            let DeclaredSource { kind, op, path, cel, selectors, .. } = declared.clone();
            targets.push(Target { group, version, kind, op, path, cel, selectors, scope });
        }
        report.status.targets = targets;
        Ok(())
    }
}
