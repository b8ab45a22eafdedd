//! The ServiceAccount plugin.

use super::{Plugin, RequestAttributes};
use crate::api::generated::random_suffix;
use crate::api::response::Outcome;
use kinds::admission::service_account as rules;
use object::{Value, go};
use std::time::Duration;

/// The number of lookups of the default ServiceAccount, and the delay between them.
const TRIES: usize = 10;
const PAUSE: Duration = Duration::from_millis(100);

/// Sets the ServiceAccount of a new pod, with its token volume and image pull secrets.
pub(super) async fn complete(attributes: RequestAttributes<'_>, pod: &mut Value) -> Outcome<()> {
    if !attributes.creates() || !attributes.has(Plugin::ServiceAccount) || rules::is_mirror(pod) {
        return Ok(());
    }
    let name = rules::account_of(pod);
    let account = find(attributes, pod, &name).await?;
    rules::equip(pod, &account, &random_suffix()?);
    Ok(())
}

/// Rejects a pod that uses Secrets which its ServiceAccount does not allow.
pub(super) async fn check(attributes: RequestAttributes<'_>, pod: &Value) -> Outcome<()> {
    let debugs = attributes.old.is_some() && attributes.subresource == "ephemeralcontainers";
    if !(attributes.creates() || debugs) || !attributes.has(Plugin::ServiceAccount) {
        return Ok(());
    }
    if rules::is_mirror(pod) {
        let rejection = rules::mirror_refusal(pod).filter(|_| !debugs);
        return rejection.map_or(Ok(()), |why| Err(attributes.forbid(pod, why)));
    }
    let name = pod.str_at(&["spec", "serviceAccountName"]).unwrap_or_default();
    if name.is_empty() {
        let why = format!("no service account specified for pod {}/{}", attributes.namespace, pod.name());
        return if debugs { Ok(()) } else { Err(attributes.forbid(pod, &why)) };
    }
    let account = find(attributes, pod, name).await?;
    if rules::enforces(&account)
        && let Some(why) = rules::secret_refusal(pod, &account, debugs)
    {
        return Err(attributes.forbid(pod, &why));
    }
    Ok(())
}

/// Returns the ServiceAccount, waiting briefly for the default one to be created.
async fn find(attributes: RequestAttributes<'_>, pod: &Value, name: &str) -> Outcome<Value> {
    let namespace = attributes.namespace;
    let key = format!("/registry/serviceaccounts/{namespace}/{name}");
    let tries = if name == rules::DEFAULT { TRIES } else { 1 };
    for attempt in 1..=tries {
        if let Some(account) = attributes.get(&key).await? {
            return Ok(account);
        }
        if attempt < tries {
            tokio::time::sleep(PAUSE).await;
        }
    }
    let quoted = go::quote(name);
    let why = format!("error looking up service account {namespace}/{name}: serviceaccount {quoted} not found");
    Err(attributes.forbid(pod, &why))
}
