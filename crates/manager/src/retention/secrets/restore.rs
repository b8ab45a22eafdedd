//! Creates the Secrets of a volume again, with the permissions of the user. It overwrites none.

use super::record;
use application::api::names::RESTORED_SECRET;
use client::Client;
use client::resources::SECRETS;
use object::{Value, map};
use runtime::internal::sealing;
use runtime::status::is_deleted;

/// Why the Secrets of a volume are not restored.
#[derive(Debug, thiserror::Error)]
#[allow(missing_docs, reason = "the messages describe the variants")]
pub enum SecretError {
    #[error("the annotation {} is damaged", record::SECRETS)]
    Damaged,
    #[error(
        "the copy of Secret {0} is damaged, or needs the Secret stanchion-sealing-key that sealed it, and permission to list Secrets in all namespaces"
    )]
    Sealed(String),
    #[error("Secret {0} exists with other values")]
    Occupied(String),
    #[error("its Secret {0} was too large to be retained, and has been deleted")]
    TooLarge(String),
    #[error(transparent)]
    Request(#[from] client::Error),
}

/// Restores the Secrets that a volume has for a tenant, and reports a line for each. Returns their number.
pub(in crate::retention) async fn restore(
    client: &Client,
    volume: &Value,
    tenant: &str,
    namespace: &str,
    report: &mut impl FnMut(&str),
) -> Result<usize, SecretError> {
    let mut copies = record::read(volume).map_err(|_| SecretError::Damaged)?;
    copies.retain(|copy| copy.tenant == tenant);
    if copies.is_empty() {
        return Ok(0);
    }
    let keys = sealing::visible_keys(client).await?;
    // A copy that cannot be restored does not hold up the others.
    let mut failure = None;
    // Of several Secrets with one name, the latest gets that name.
    for copy in copies.iter().rev() {
        let Some(sealed) = copy.sealed.as_deref().map(Value::from) else { continue };
        let opened = keys.iter().find_map(|key| key.unseal_retained(tenant, &sealed).ok());
        let Some(mut secret) = opened else {
            failure = Some(SecretError::Sealed(copy.name.clone()));
            continue;
        };
        secret.set_at(&["metadata", "annotations", RESTORED_SECRET], "true".into());
        secret.set_at(&["metadata", "namespace"], namespace.into());
        if provide(client, &secret).await? {
            report(&format!("secret {namespace}/{} has its retained values", copy.name));
            continue;
        }
        // Without labels, no parent takes this Secret for its own.
        let name = format!("{}-retained-{:.8}", format!("{:.200}", copy.name).trim_end_matches('.'), copy.uid);
        secret.set_at(&["metadata"], map! { "namespace" => namespace, "name" => name.as_str() }.into());
        if !provide(client, &secret).await? {
            return Err(SecretError::Occupied(name));
        }
        report(&format!("secret {namespace}/{} has other values; the retained ones are in {name}", copy.name));
    }
    for copy in copies.iter().filter(|copy| copy.sealed.is_none()) {
        let live = client.api(&SECRETS).find(namespace, &copy.name).await?;
        if live.is_none_or(|live| live.meta_str("uid") != copy.uid) {
            failure.get_or_insert(SecretError::TooLarge(copy.name.clone()));
        }
    }
    failure.map_or(Ok(copies.len()), Err)
}

/// Creates a Secret unless its name is taken. Returns whether the Secret of that name has its values.
async fn provide(client: &Client, secret: &Value) -> Result<bool, client::Error> {
    let api = client.api(&SECRETS);
    let Err(error) = api.create(secret.namespace(), secret).await else { return Ok(true) };
    // Admission can reject the request before the server notices that the name is taken.
    let existing = api.find(secret.namespace(), secret.name()).await?.ok_or(error)?;
    Ok(!is_deleted(&existing) && existing.get("data") == secret.get("data"))
}
