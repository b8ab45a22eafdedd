//! Validation of CustomQuotas and GlobalCustomQuotas.

use super::super::Context;
use super::super::rejection::Rejection;
use crate::api::custom_quota::{Declaration, Kind, Spec, Total};
use crate::api::discovery;
use crate::quota::custom::in_turn;
use crate::shared::Shared;
use crate::shared::administrators::is_allowed;
use client::{Error, Resource};
use object::{Value, map};
use runtime::admission::Request;
use runtime::runner::compute;

/// The most CustomQuotas in one namespace. Each write there is evaluated for all of them.
const MAX_PER_NAMESPACE: usize = 64;

/// Checks a new or changed `spec`.
pub(super) async fn review(
    shared: &Shared,
    request: &Request<'_>,
    quota: &Value,
    context: &mut Context<'_>,
) -> Result<(), Rejection> {
    let spec = in_turn(shared, quota, || Spec::read(quota)).await?;
    let (quotas, namespace) = (&shared.quotas.custom, request.namespace);
    match request.old {
        Some(old) => check_change(old, quota, &spec)?,
        None if !namespace.is_empty() && quotas.list(namespace).len() >= MAX_PER_NAMESPACE => {
            return Err(format!("a namespace can have at most {MAX_PER_NAMESPACE} CustomQuotas").into());
        }
        None => {}
    }
    if !quotas.cache(namespace).is_synced() {
        context
            .warnings
            .push(format!("{} are not enforced until the manager can list and watch them", request.resource));
    }
    for kind in spec.kinds() {
        let resource = kind.resolve(&shared.client).await.map_err(|error| undiscovered(kind, &error))?;
        match &resource {
            Some(resource) if !resource.namespaced => {
                return Err(format!("spec.sources: {kind} is not namespaced").into());
            }
            Some(resource) => check_watchable(shared, kind, resource).await?,
            None => context.warnings.push(format!("{kind} is not served; the quota applies to it once it is")),
        }
        // The status reports the names and the values of the objects.
        let plural = resource.as_ref().map_or("*", |resource| &resource.plural);
        let list =
            map! { "verb" => "list", "group" => kind.group.as_str(), "resource" => plural, "namespace" => namespace };
        if !is_allowed(&shared.client, request, list).await? {
            return Err(format!(
                "spec.sources: user {:?} cannot list {kind}, which the quota would disclose",
                request.user
            )
            .into());
        }
    }
    Ok(())
}

async fn check_watchable(shared: &Shared, kind: &Kind, resource: &Resource) -> Result<(), Rejection> {
    match discovery::is_watchable(&shared.client, resource).await.map_err(|error| undiscovered(kind, &error))? {
        true => Ok(()),
        false => Err(format!("spec.sources: {kind} cannot be limited, because it cannot be listed and watched").into()),
    }
}

fn undiscovered(kind: &Kind, error: &Error) -> Rejection {
    Rejection::Unavailable(format!("failed to discover {kind}: {error}"))
}

fn check_change(stored: &Value, new: &Value, spec: &Spec) -> Result<(), String> {
    let Some(used) = Total::of(stored).used.filter(|used| used.sign().is_gt()) else { return Ok(()) };
    let [old, new] = [stored, new].map(|quota| Declaration::of(quota).unwrap_or_default());
    let changed = (old.sources != new.sources).then_some("sources");
    let changed = changed.or((old.scope_selectors != new.scope_selectors).then_some("scopeSelectors"));
    // An invalid source can always be corrected.
    if let Some(field) = changed.filter(|_| compute(|| Spec::read(stored)).is_ok()) {
        return Err(format!(
            "spec.{field} cannot be changed while usage is recorded (usage: {used}); create a new quota instead"
        ));
    }
    if spec.limit < used && old.limit.is_some_and(|previous| spec.limit < previous) {
        return Err(format!(
            "spec.limit cannot be lowered below current usage ({used}); requested limit: {}",
            spec.limit
        ));
    }
    Ok(())
}
