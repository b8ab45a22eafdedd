//! Reserves the share of a write in all its budgets, or in none.

use super::super::Context;
use super::super::rejection::Rejection;
use super::{Charge, TOO_MANY_NAMESPACES, check_resource_quotas, custom, rejected};
use crate::quota::batch::{Action, Batches, Verdict};
use crate::quota::reservation::Claim;
use crate::quota::sources::is_lasting;
use crate::quota::usage::{Amounts, get};
use crate::quota::{Budget, Source};
use crate::shared::Shared;
use futures_util::future::join_all;
use kinds::read::Read;
use object::Value;
use runtime::admission::Request;
use std::sync::Arc;
use std::time::Duration;

/// The waits of a write that does not fit, in milliseconds. The first lets the watches report a deletion. The others apply
/// while only reservations are in its way, and outlast those of a rejected write.
const WAITS: [u64; 5] = [100, 200, 400, 800, 1000];

#[derive(PartialEq)]
enum Outcome {
    Fits,
    /// The write does not fit, but the server is going to respond with AlreadyExists.
    NameTaken,
}

/// The reservations that a write has made so far. Dropping it releases them.
struct Held<'a> {
    shared: &'a Arc<Shared>,
    batches: &'a Batches,
    charges: Vec<Charge>,
}

/// A write that is going to be rejected must not hold a share of any budget.
pub(super) async fn charge(
    shared: &Arc<Shared>,
    batches: &Batches,
    request: &Request<'_>,
    object: &Value,
    mut charges: Vec<Charge>,
    context: &mut Context<'_>,
) -> Result<(), Rejection> {
    let mut held = Held { shared, batches, charges: Vec::new() };
    let native = if context.dry_run { Ok(()) } else { check_resource_quotas(shared, request, object).await };
    let is_final = context.dry_run || native.is_err();
    if is_final || charges.len() > 1 {
        for charge in &charges {
            if held.submit(request, charge, Action::Check, context).await? == Outcome::NameTaken {
                return Ok(());
            }
        }
    }
    // The share of a namespace may have risen while the check waited.
    if context.dry_run || native.is_err() && check_resource_quotas(shared, request, object).await.is_err() {
        return Ok(native?);
    }
    // A CustomQuota comes first, so that its failure costs no other namespace anything.
    charges.sort_by_key(|(budget, _)| budget.owner.namespace().is_empty());
    for charge in charges {
        let outcome = held.submit(request, &charge, Action::Reserve, context).await;
        if outcome != Ok(Outcome::Fits) {
            // After a failure, the reservation expires.
            join_all(held.release()).await;
            return outcome.map(drop);
        }
        held.charges.push(charge);
    }
    rejected::follow(shared, batches, request, object, std::mem::take(&mut held.charges));
    Ok(())
}

impl Held<'_> {
    async fn submit(
        &self,
        request: &Request<'_>,
        (budget, claim): &Charge,
        action: Action,
        context: &mut Context<'_>,
    ) -> Result<Outcome, Rejection> {
        let mut result = self.batches.submit(self.shared, budget, claim, action).await;
        for (i, wait) in WAITS.into_iter().enumerate() {
            let Ok(Verdict::Exceeded { is_only_reserved, .. }) = result else { break };
            // Namespaces are counted with a list, which is never behind.
            if !is_only_reserved && (i > 0 || budget.counts_namespaces()) {
                break;
            }
            tokio::time::sleep(Duration::from_millis(wait)).await;
            result = self.batches.submit(self.shared, budget, claim, action).await;
        }
        let name = budget.owner.name();
        match result {
            Ok(Verdict::Done) => Ok(Outcome::Fits),
            // Like a ResourceQuota, a custom quota is checked before the name.
            Ok(Verdict::Exceeded { .. })
                if request.old.is_none() && !budget.is_custom() && exists(self.shared, request, claim).await =>
            {
                Ok(Outcome::NameTaken)
            }
            Ok(Verdict::Exceeded { current, .. }) => Err(exceeded(budget, request, &current, &claim.delta).into()),
            // A quota that is older than the manager's permissions must not block its kind.
            Ok(Verdict::Unmeasured(error)) if is_lasting(&error) => {
                context.warnings.retain(|earlier| !earlier.starts_with(&format!("the quota {name} is not ")));
                context.warnings.push(format!("the quota {name} is not enforced: {error}"));
                Ok(Outcome::Fits)
            }
            Ok(Verdict::Unmeasured(error)) | Err(error) => {
                Err(Rejection::Unavailable(format!("failed to reserve quota of {name}: {error}")))
            }
        }
    }

    /// Queues the releases, and returns their results.
    fn release(&mut self) -> Vec<impl Future<Output = Result<Verdict, client::Error>> + use<>> {
        let release = |(budget, claim): Charge| self.batches.submit(self.shared, &budget, &claim, Action::Release);
        std::mem::take(&mut self.charges).into_iter().map(release).collect()
    }
}

impl Drop for Held<'_> {
    fn drop(&mut self) {
        drop(self.release());
    }
}

async fn exists(shared: &Shared, request: &Request<'_>, claim: &Claim) -> bool {
    let Ok(Some(resource)) = shared.client.resource_of(claim.object.text("apiVersion"), request.kind).await else {
        return false;
    };
    shared.client.api(&resource).get_metadata(request.namespace, request.name).await.is_ok()
}

fn exceeded(budget: &Budget, request: &Request<'_>, current: &Amounts, delta: &Amounts) -> String {
    let details = delta.iter().filter_map(|(name, requested)| {
        let (current, hard) = (get(current, name), get(&budget.hard, name));
        let projected = requested.plus(current);
        let over = projected.minus(hard);
        (projected > hard).then(|| format!("{name} (requested={requested}, current={current}, projected={projected}, hard={hard}, exceededBy={over})"))
    });
    let (name, details) = (budget.owner.name(), details.collect::<Vec<_>>().join("; "));
    match &budget.source {
        Source::Global => format!("resource exceeds GlobalResourceQuota {name:?}: {details}"),
        Source::Item(i) => format!("exceeded quota: capsule-{name}-{i}, shared by the tenant's namespaces: {details}"),
        Source::Count(resource) => format!("resource {resource} has reached quota limit: {details}"),
        Source::Namespaces => TOO_MANY_NAMESPACES.to_owned(),
        Source::Custom(_) => custom::exceeded(budget, request, current, delta),
    }
}
