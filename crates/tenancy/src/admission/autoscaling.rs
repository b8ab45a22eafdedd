//! Scaling of protected objects by HorizontalPodAutoscalers.
//!
//! The autoscaler's controller acts for any user who can create an autoscaler. Its writes are checked, rather than those
//! of autoscalers, because an autoscaler can be older than the protection of its target.

use super::protection::protectors;
use super::rejection::Rejection;
use crate::api::discovery;
use crate::resources::boundary::is_restricted;
use crate::shared::Shared;
use client::{ListParams, Resource};
use keeper::ObjectKey;
use kinds::read::Read;
use object::Value;
use runtime::admission::Request;

/// The usernames of the controller, with and without `--use-service-account-credentials`.
pub(super) const AUTOSCALER_USERS: [&str; 2] =
    ["system:serviceaccount:kube-system:horizontal-pod-autoscaler", "system:kube-controller-manager"];
const AUTOSCALERS: Resource =
    Resource::known("autoscaling", "v2", "horizontalpodautoscalers", "HorizontalPodAutoscaler", true);

/// Checks a write to `scale`. Every autoscaler of a protected object must be protected too, by the same parent or by an
/// unrestricted one.
pub(super) async fn validate(shared: &Shared, request: &Request<'_>) -> Result<(), Rejection> {
    let parents_of = |group: &str, kind: &str, name: &str| {
        let [group, kind, namespace, name] = [group, kind, request.namespace, name].map(Into::into);
        protectors(shared, &ObjectKey { group, kind, namespace, name })
    };
    let parents = parents_of(request.group, request.kind, request.name);
    let Some(parent) = parents.first().filter(|_| AUTOSCALER_USERS.contains(&request.user)) else { return Ok(()) };
    let mut autoscalers = discovery::list(&shared.client, &AUTOSCALERS, request.namespace, ListParams::default())
        .await
        .map_err(|error| Rejection::Unavailable(format!("failed to list HorizontalPodAutoscalers: {error}")))?;
    autoscalers.retain(|autoscaler| {
        let target = autoscaler.sub("spec").sub("scaleTargetRef");
        target.text("name") == request.name && target.text("kind").eq_ignore_ascii_case(request.kind)
    });
    let is_trusted = |autoscaler: &Value| {
        parents_of(&AUTOSCALERS.group, &AUTOSCALERS.kind, autoscaler.name()).iter().any(|own| {
            !is_restricted(own) || parents.iter().any(|parent| parent.meta_str("uid") == own.meta_str("uid"))
        })
    };
    if !autoscalers.is_empty() && autoscalers.iter().all(is_trusted) {
        return Ok(());
    }
    let (kind, name) = (parent.text("kind"), client::cache::key(parent));
    Err(format!(
        "the object is protected by {kind} {name}, which must also protect each HorizontalPodAutoscaler that targets it"
    )
    .into())
}
