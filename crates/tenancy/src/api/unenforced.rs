//! Fields that the API server accepts or prunes, and that have no effect.

use super::tenant::Spec;
use super::{configuration, definitions, inherited};
use client::resources::CUSTOM_RESOURCE_DEFINITIONS;
use client::{Client, Error};
use kinds::read::Read;
use object::Value;
use std::collections::HashMap;

/// Logs a warning for each CRD that lacks fields. Returns the messages by resource.
pub async fn inspect_crds(client: &Client) -> Result<HashMap<String, String>, Error> {
    let api = client.api(&CUSTOM_RESOURCE_DEFINITIONS);
    let mut messages = HashMap::new();
    for definition in definitions().map_err(Error::Content)? {
        let Some(mut live) = api.find("", definition.name()).await? else { continue };
        let missing = inherited::add_missing(&mut live, &definition);
        if !missing.is_empty() {
            let message = format!(
                "the CRD {} lacks {}, so the API server drops these fields; start the manager with --install-kinds=true to add them",
                definition.name(),
                missing.join(", ")
            );
            tracing::warn!("{message}");
            messages.insert(definition.sub("spec").sub("names").text("plural").to_owned(), message);
        }
    }
    Ok(messages)
}

/// Returns a message for each field of a Tenant that has no effect.
pub fn of_tenant(spec: &Spec) -> Vec<String> {
    let owners = spec.owners.iter().enumerate();
    let owners = owners.filter(|(_, owner)| !owner.proxy_settings.is_empty());
    owners.map(|(i, _)| format!("spec.owners[{i}].proxySettings has no effect without capsule-proxy")).collect()
}

/// Returns a message for each field of a CapsuleConfiguration that has no effect.
pub fn of_configuration(object: &Value) -> Vec<String> {
    const WEBHOOKS: &str = "the manager's --webhook flags configure its webhooks and certificate";
    const CONNECTION: &str = "impersonated requests use the manager's own connection";
    if object.name() != configuration::NAME {
        return vec![format!("only the CapsuleConfiguration named {:?} takes effect", configuration::NAME)];
    }
    let fields = [
        ("admission", WEBHOOKS),
        ("overrides", WEBHOOKS),
        ("enableTLSReconciler", WEBHOOKS),
        ("cacheInvalidation", "watches keep the caches current"),
        ("impersonation.endpoint", CONNECTION),
        ("impersonation.caSecretName", CONNECTION),
        ("impersonation.caSecretNamespace", CONNECTION),
        ("impersonation.caSecretKey", CONNECTION),
        ("impersonation.skipTlsVerify", CONNECTION),
    ];
    let is_set =
        |path: &str| !matches!(path.split('.').fold(object.sub("spec"), Value::sub), Value::Null | Value::Bool(false));
    fields
        .iter()
        .filter(|(path, _)| is_set(path))
        .map(|(path, why)| format!("spec.{path} has no effect: {why}"))
        .collect()
}
