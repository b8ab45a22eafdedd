//! The controller of CustomQuotas and GlobalCustomQuotas: settles their ledgers and reports their usage.

use super::{AMOUNT, at_least_zero, covers, covers_all, detail, mentions};
use crate::api::custom_quota::Spec;
use crate::api::{CUSTOM_QUOTAS, LEDGERS};
use crate::index::is_terminating;
use crate::quota::ledger::Settlement;
use crate::quota::usage::{Unmeasured, get};
use crate::quota::{Budget, ledger};
use crate::shared::Shared;
use crate::shared::watches::{View, isolated};
use crate::status::{ready_status, report_unenforced, write_status};
use client::cache::{Selection, key};
use client::{Cache, Error, Queue};
use kinds::read::Read;
use object::{Map, Value, map};
use runtime::runner::{self, Reconciler};
use runtime::status::is_deleted;
use std::sync::{Arc, OnceLock};
use std::time::Duration;
use tokio::sync::Notify;
use tokio::task::JoinSet;

/// The delay that combines a burst of changes into one measurement.
const DEBOUNCE: Duration = Duration::from_millis(50);
/// How soon a quota is reconciled again while one of its kinds is not served or cannot be watched.
const RECHECK: Duration = Duration::from_secs(10);

/// Runs the controller from the time when the first quota exists.
pub async fn run(shared: Arc<Shared>, queue: Queue, workers: usize) {
    let exists = Arc::new(Notify::new());
    for cache in shared.custom_quotas.caches() {
        let (queue, exists) = (queue.clone(), exists.clone());
        cache.subscribe(move |change| {
            queue.add(change.key());
            exists.notify_one();
        });
    }
    exists.notified().await;
    let (quotas, own) = (Arc::downgrade(&shared.custom_quotas), queue.clone());
    shared.tenancy.namespaces.subscribe(move |change| {
        for quota in quotas.upgrade().map(|quotas| quotas.global.list()).unwrap_or_default() {
            let [was, is] = [&change.old, &change.new].map(|it| it.as_ref().is_some_and(|it| covers(&quota, it)));
            if was != is && !covers_all(&quota) {
                own.add(key(&quota));
            }
        }
    });
    let controller = Controller { shared: shared.clone(), queue: queue.clone(), ledgers: OnceLock::new() };
    let mut tasks = JoinSet::new();
    runner::run(&mut tasks, Arc::new(controller), &queue, workers, &shared.metrics);
    while tasks.join_next().await.is_some() {}
}

/// Queues the quotas that measure from a view, after an object in `namespace` has changed.
pub fn enqueue(shared: &Shared, view: &View, namespace: &str, queue: &Queue) {
    let namespace = shared.tenancy.namespace(namespace);
    for quota in shared.custom_quotas.list(&view.namespace) {
        if mentions(&quota, &view.resource.kind) && namespace.as_ref().is_none_or(|it| covers(&quota, it)) {
            queue.after(key(&quota), DEBOUNCE);
        }
    }
}

/// Returns whether some quota measures from a view.
pub fn needs(shared: &Shared, view: &View) -> bool {
    let (quotas, resource) = (&shared.custom_quotas, &view.resource);
    quotas.list(&view.namespace).iter().filter_map(|quota| quotas.parse(quota).ok()).any(|compiled| {
        let source = compiled.spec.sources_of(&resource.group, &resource.kind).next();
        source.is_some_and(|source| source.kind.version.is_empty() || source.kind.version == resource.version)
            && detail(&compiled.spec, resource) == view.detail
    })
}

struct Controller {
    shared: Arc<Shared>,
    queue: Queue,
    /// The ledgers in all namespaces, from the time when the first CustomQuota exists.
    ledgers: OnceLock<Arc<Cache>>,
}

/// What a reconciliation found.
#[derive(Default)]
struct Report {
    status: Map,
    problems: Vec<String>,
    /// The problems that leave a source or the whole quota without effect.
    unenforced: Vec<String>,
    again: Option<Duration>,
}

impl Reconciler for Controller {
    const NAME: &'static str = "customquotas";

    fn sources(&self) -> Vec<&Cache> {
        self.shared.custom_quotas.caches().into()
    }

    async fn sync(&self, key: &str) -> Result<Option<Duration>, Error> {
        let (shared, quotas) = (&self.shared, &self.shared.custom_quotas);
        let found = quotas.caches().into_iter().find_map(|cache| Some((cache.get_key(key)?, cache.api()?)));
        let Some((quota, api)) = found.filter(|(quota, _)| !is_deleted(quota)) else { return Ok(None) };
        // No ledger can be created there.
        if shared.tenancy.namespace(quota.namespace()).is_some_and(|namespace| is_terminating(&namespace)) {
            return Ok(None);
        }
        if !quota.namespace().is_empty() {
            self.ledgers.get_or_init(|| self.watch_ledgers());
        }
        let mut report = Report { status: quota.members("status").clone(), ..Report::default() };
        report.status.get_or_insert("targets", || Value::Array(Vec::new()));
        let outcome = self.measure(&quota, &mut report).await;
        let problems = report.unenforced.iter().cloned().chain(report.problems);
        let errors: Vec<Error> = problems.map(Error::Content).chain(outcome.clone().err()).collect();
        report_unenforced(shared, &quota, &report.unenforced);
        for (field, value) in ready_status(shared, &quota, &errors, &report.unenforced).iter() {
            report.status.insert(field, value.clone());
        }
        write_status(api, &quota, report.status).await?;
        outcome.map(|()| report.again)
    }
}

impl Controller {
    /// Another replica's reservation has to expire even if its object never appears.
    fn watch_ledgers(&self) -> Arc<Cache> {
        let ledgers = Cache::open(isolated(&self.shared.client).api(&LEDGERS), Selection::default());
        let queue = self.queue.clone();
        ledgers.subscribe(move |change| {
            let (ledger, target) = (change.object(), change.object().sub("spec").sub("targetRef"));
            if target.text("kind") == CUSTOM_QUOTAS.kind && (change.is_deletion() || ledger::has_reservations(ledger)) {
                queue.after(format!("{}/{}", ledger.namespace(), target.text("name")), DEBOUNCE);
            }
        });
        ledgers
    }

    async fn measure(&self, quota: &Arc<Value>, report: &mut Report) -> Result<(), Error> {
        let shared = &self.shared;
        let compiled = match shared.custom_quotas.parse(quota) {
            Ok(compiled) => compiled,
            Err(problem) => {
                // Recorded usage would keep the sources from being corrected.
                report.status.retain(|field, _| !matches!(field, "usage" | "claims"));
                report.unenforced.push(format!("the quota is not enforced: {problem}"));
                return Ok(());
            }
        };
        report.unenforced.extend(compiled.spec.problems.iter().cloned());
        self.describe_sources(quota, &compiled.spec, report).await?;
        let budget = Budget::custom(quota, compiled.clone());
        let Settlement { usage, again, .. } = ledger::settle(shared, &budget).await?;
        report.unenforced.extend(usage.unmeasured.iter().map(Unmeasured::to_string));
        report.problems.extend(budget.open_watches(shared).await?.readable.iter().flat_map(|watch| watch.problems()));
        report.again = again.or((!report.problems.is_empty() || !usage.unmeasured.is_empty()).then_some(RECHECK));
        report.problems.extend(usage.problems);
        let used = get(&usage.total, AMOUNT);
        let available = at_least_zero(compiled.spec.limit.minus(used));
        report.status.insert("usage", map! { "used" => used.to_string(), "available" => available.to_string() });
        report.status.insert("claims", usage.claims);
        if quota.namespace().is_empty() {
            report.status.insert("namespaces", budget.namespaces(&shared.tenancy));
        }
        Ok(())
    }

    /// Reports the sources as `targets`, and the kinds that cannot be counted as problems.
    async fn describe_sources(&self, quota: &Value, spec: &Spec, report: &mut Report) -> Result<(), Error> {
        let declared = quota.sub("spec").list("sources");
        let mut targets: Vec<Value> = spec.sources.iter().filter_map(|it| declared.get(it.index).cloned()).collect();
        for (target, source) in targets.iter_mut().zip(&spec.sources) {
            let kind = &source.kind;
            target.remove_at(&["apiVersion"]);
            target.set_at(&["group"], kind.group.as_str().into());
            target.set_at(&["version"], kind.version.as_str().into());
            match kind.resolve(&self.shared.client).await? {
                Some(resource) if resource.namespaced => target.set_at(&["scope"], "namespace".into()),
                Some(_) => report.unenforced.push(format!("{kind} is not namespaced, and is not limited")),
                None => report.problems.push(format!("{kind} is not served")),
            }
        }
        report.status.insert("targets", targets);
        Ok(())
    }
}
