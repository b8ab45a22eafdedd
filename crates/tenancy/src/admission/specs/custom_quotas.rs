//! Validation of CustomQuotas and GlobalCustomQuotas.

use super::super::Context;
use super::super::confinement::is_allowed;
use crate::api::custom_quota::{Kind, Spec};
use crate::api::discovery;
use crate::quota::custom::in_turn;
use crate::quota::usage::quantity;
use crate::shared::Shared;
use client::Resource;
use kinds::read::Read;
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
) -> Result<(), String> {
    let spec = in_turn(shared, quota, || Spec::read(quota)).await?;
    let (quotas, namespace) = (&shared.custom_quotas, request.namespace);
    match request.old {
        Some(old) => check_change(old, quota, &spec)?,
        None if !namespace.is_empty() && quotas.list(namespace).len() >= MAX_PER_NAMESPACE => {
            return Err(format!("a namespace can have at most {MAX_PER_NAMESPACE} CustomQuotas"));
        }
        None => {}
    }
    if !quotas.cache(namespace).is_synced() {
        context
            .warnings
            .push(format!("{} are not enforced until the manager can list and watch them", request.resource));
    }
    for kind in spec.kinds() {
        let resource =
            kind.resolve(&shared.client).await.map_err(|error| format!("failed to discover {kind}: {error}"))?;
        match &resource {
            Some(resource) if !resource.namespaced => return Err(format!("spec.sources: {kind} is not namespaced")),
            Some(resource) => check_watchable(shared, kind, resource).await?,
            None => context.warnings.push(format!("{kind} is not served; the quota applies to it once it is")),
        }
        // The status reports the names and the values of the objects.
        let plural = resource.as_ref().map_or("*", |resource| &resource.plural);
        let list =
            map! { "verb" => "list", "group" => kind.group.as_str(), "resource" => plural, "namespace" => namespace };
        if !is_allowed(shared, request, list).await? {
            return Err(format!(
                "spec.sources: user {:?} cannot list {kind}, which the quota would disclose",
                request.user
            ));
        }
    }
    Ok(())
}

async fn check_watchable(shared: &Shared, kind: &Kind, resource: &Resource) -> Result<(), String> {
    match discovery::is_watchable(&shared.client, resource).await {
        Ok(true) => Ok(()),
        Ok(false) => Err(format!("spec.sources: {kind} cannot be limited, because it cannot be listed and watched")),
        Err(error) => Err(format!("failed to discover {kind}: {error}")),
    }
}

fn check_change(old: &Value, new: &Value, spec: &Spec) -> Result<(), String> {
    let used = quantity(old.sub("status").sub("usage").sub("used"));
    let Some(used) = used.filter(|used| used.sign().is_gt()) else { return Ok(()) };
    let (stored, old, new) = (old, old.sub("spec"), new.sub("spec"));
    let changed = ["sources", "scopeSelectors"].into_iter().find(|field| old.list(field) != new.list(field));
    // An invalid source can always be corrected.
    if let Some(field) = changed.filter(|_| compute(|| Spec::read(stored)).is_ok()) {
        return Err(format!(
            "spec.{field} cannot be changed while usage is recorded (usage: {used}); create a new quota instead"
        ));
    }
    if spec.limit < used && quantity(old.sub("limit")).is_some_and(|previous| spec.limit < previous) {
        return Err(format!(
            "spec.limit cannot be lowered below current usage ({used}); requested limit: {}",
            spec.limit
        ));
    }
    Ok(())
}
