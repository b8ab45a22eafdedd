//! CustomQuotas and GlobalCustomQuotas as budgets with a single amount.

pub mod controller;
pub mod metrics;

use super::usage::Usage;
use super::{Budget, Source};
use crate::api::amounts::Amounts;
use crate::api::custom_quota::{CountedObject, Spec};
use crate::api::quota::QuotaSpec;
use crate::shared::Shared;
use crate::shared::custom_quotas::Compiled;
use crate::shared::watches::{Detail, View};
use client::{Client, Error, Resource};
use kinds::quantity::Quantity;
use kinds::read::Read;
use object::Value;
use runtime::runner::compute;
use std::sync::Arc;

/// The name of a custom quota's amount in its ledger.
pub const AMOUNT: &str = "value";
/// The most objects that `status.claims` lists, which keeps a quota far below the size limit of an object.
const MAX_CLAIMS: usize = 500;
/// The most objects whose problems the Ready condition reports.
const MAX_PROBLEMS: usize = 5;
const MAX_PROBLEM_LENGTH: usize = 1500;

impl Budget {
    /// Returns the budget of a CustomQuota or GlobalCustomQuota.
    pub fn custom(quota: &Arc<Value>, compiled: Arc<Compiled>) -> Self {
        let hard = amounts(Some(compiled.spec.limit));
        Budget { hard, ..Budget::new(Source::Custom(compiled), quota, QuotaSpec::default()) }
    }
}

/// Parses or evaluates a quota for a request. The requests of a namespace take turns, so that expensive expressions delay
/// no other namespace.
pub async fn in_turn<T>(shared: &Shared, quota: &Value, work: impl FnOnce() -> T) -> T {
    let _guard = match quota.namespace() {
        "" => None,
        namespace => Some(shared.quotas.ledger_locks.lock(namespace).await),
    };
    compute(work)
}

/// Returns whether a quota of either kind applies in a namespace.
pub fn covers(quota: &Value, namespace: &Value) -> bool {
    match quota.namespace() {
        "" => covers_all(quota) || super::covers(quota, namespace),
        own => own == namespace.name(),
    }
}

/// Returns whether a quota is a GlobalCustomQuota without namespace selectors.
pub fn covers_all(quota: &Value) -> bool {
    quota.namespace().is_empty() && quota.sub("spec").list("namespaceSelectors").is_empty()
}

/// Returns whether a quota has a source with this `kind`, without parsing it.
pub fn mentions(quota: &Value, kind: &str) -> bool {
    quota.sub("spec").list("sources").iter().any(|source| source.text("kind") == kind)
}

/// Returns an amount in the form of a ledger. It is never absent, so that it can be compared with a negative one.
pub fn amounts(amount: Option<Quantity>) -> Amounts {
    Amounts::from([(AMOUNT.to_owned(), amount.unwrap_or(Quantity::of_integer(0)))])
}

/// Returns how much of a resource's objects a quota reads.
pub fn detail(spec: &Spec, resource: &Resource) -> Detail {
    if spec.reads_content(&resource.group, &resource.kind) { Detail::Content } else { Detail::Labels }
}

/// Returns the views of the served, namespaced kinds of a quota. A CustomQuota reads only its own namespace.
pub(super) async fn views(client: &Client, quota: &Value, spec: &Spec) -> Result<Vec<View>, Error> {
    let mut views = Vec::new();
    for kind in spec.kinds() {
        if let Some(resource) = kind.resolve(client).await?.filter(|resource| resource.namespaced) {
            views.push(View { detail: detail(spec, &resource), namespace: quota.namespace().to_owned(), resource });
        }
    }
    Ok(views)
}

/// Returns the amount of an object, and adds its claim or problem to `usage`.
pub(super) fn count(compiled: &Compiled, usage: &mut Usage, resource: &Resource, id: &str, object: &Value) -> Amounts {
    let version = object.meta_str("resourceVersion");
    let known = compiled.evaluations.lock().get(id).filter(|(known, _)| known == version).map(|(_, it)| it.clone());
    let evaluation = known.unwrap_or_else(|| {
        let evaluation = compiled.spec.evaluate(&resource.group, &resource.kind, object);
        compiled.evaluations.lock().insert(id.to_owned(), (version.to_owned(), evaluation.clone()));
        evaluation
    });
    if let Some(problem) = evaluation.problem.filter(|_| usage.problems.len() < MAX_PROBLEMS) {
        let problem = format!("{} {}: {problem}", resource.kind, client::cache::key(object));
        usage.problems.push(problem.chars().take(MAX_PROBLEM_LENGTH).collect());
    }
    if let Some(amount) = evaluation.amount.filter(|_| usage.claims.len() < MAX_CLAIMS) {
        let [group, version, kind, namespace, name, uid] = [
            &*resource.group,
            &*resource.version,
            &*resource.kind,
            object.namespace(),
            object.name(),
            object.meta_str("uid"),
        ]
        .map(str::to_owned);
        usage.claims.push(CountedObject {
            group,
            version,
            kind,
            namespace,
            name,
            uid,
            usage: Some(at_least_zero(amount)),
        });
    }
    amounts(evaluation.amount)
}

/// Completes a measurement: the total is never negative, and objects that are gone are forgotten.
pub(super) fn finish(compiled: &Compiled, usage: &mut Usage) {
    usage.total.values_mut().for_each(|total| *total = at_least_zero(*total));
    compiled.evaluations.lock().retain(|id, _| usage.by_object.contains_key(id));
}

/// Returns an amount, or zero if it is negative.
pub fn at_least_zero(amount: Quantity) -> Quantity {
    if amount.sign().is_lt() { Quantity::of_integer(0) } else { amount }
}
