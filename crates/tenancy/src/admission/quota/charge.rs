//! Reserves the share of a write in all its budgets, or in none.

use super::super::rejection::Rejection;
use super::{Charge, TOO_MANY_NAMESPACES, Warnings, check_resource_quotas, custom, rejected};
use crate::api::amounts::{Amounts, get};
use crate::api::quota::{QuotaStatus, ResourceQuota};
use crate::quota::batch::{Action, Batches, Verdict};
use crate::quota::reservation::Claim;
use crate::quota::sources::is_lasting;
use crate::quota::{Budget, Source, ledger};
use crate::shared::Shared;
use futures_util::future::join_all;
use object::Value;
use runtime::admission::{Request, wait_until};
use std::sync::Arc;
use std::time::Duration;
use tokio::time::{Instant, timeout, timeout_at};

/// How long a write waits while only reservations are in its way. It outlasts those of a rejected write.
const RESERVATION_TIMEOUT: Duration = Duration::from_millis(2500);
/// How long a write waits for a full budget's ledger to report an earlier deletion. Only a list could show that there was
/// none, and admission sends no lists.
const DELETION_TIMEOUT: Duration = Duration::from_millis(100);
/// How long a write that fits a budget waits for its namespace's share to rise.
const SHARE_TIMEOUT: Duration = Duration::from_secs(1);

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
    dry_run: bool,
    warnings: &mut Warnings,
) -> Result<(), Rejection> {
    let mut held = Held { shared, batches, charges: Vec::new() };
    let native = if dry_run { Ok(()) } else { check_resource_quotas(shared, request, object).await };
    let is_final = dry_run || native.is_err();
    if is_final || charges.len() > 1 {
        for charge in &charges {
            if held.submit(request, charge, Action::Check, warnings).await? == Outcome::NameTaken {
                return Ok(());
            }
        }
    }
    if dry_run {
        return Ok(());
    }
    if native.is_err() {
        // The budgets have room, which the ResourceQuotas of the namespace may not show yet.
        let _ = timeout(SHARE_TIMEOUT, wait_until(|| charges.iter().all(|it| fits_share(shared, it)))).await;
        check_resource_quotas(shared, request, object).await?;
    }
    // A CustomQuota comes first, so that its failure costs no other namespace anything.
    charges.sort_by_key(|(budget, _)| budget.owner.namespace().is_empty());
    for charge in charges {
        let outcome = held.submit(request, &charge, Action::Reserve, warnings).await;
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
        warnings: &mut Warnings,
    ) -> Result<Outcome, Rejection> {
        let mut result = self.batches.submit(self.shared, budget, claim, action).await;
        let started = Instant::now();
        while let Ok(Verdict::Exceeded { is_only_reserved, version, .. }) = result {
            let deadline = started + if is_only_reserved { RESERVATION_TIMEOUT } else { DELETION_TIMEOUT };
            // Namespaces are counted with a list, which is never behind.
            if Instant::now() >= deadline || !is_only_reserved && budget.counts_namespaces() {
                break;
            }
            let _ = timeout_at(deadline, ledger::changed(self.shared, budget, version)).await;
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
                warnings.unenforced(name, &error.to_string());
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

/// Returns whether the cached ResourceQuota with a namespace's share of a budget has room for a claim, if there is one.
fn fits_share(shared: &Shared, (budget, claim): &Charge) -> bool {
    let share =
        budget.share_name().and_then(|name| shared.quotas.resource_quotas().get(&claim.object.namespace, &name));
    let QuotaStatus { hard, used } = share.map(|share| ResourceQuota::stored(&share).status).unwrap_or_default();
    claim.delta.iter().all(|(name, delta)| hard.get(name).is_none_or(|hard| delta.plus(get(&used, name)) <= *hard))
}

async fn exists(shared: &Shared, request: &Request<'_>, claim: &Claim) -> bool {
    let Ok(Some(resource)) = shared.client.resource_of(&claim.object.api_version, request.kind).await else {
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
