//! Publishes the parameter schema of a definition in a ConfigMap, where `vela show` and VelaUX read it.

use client::resources::CONFIG_MAPS;
use client::{Client, Error};
use object::{Map, Value, json, map};

use super::kind::DefinitionKind;
use crate::api::metadata::Object;

const NAME_LABEL: &str = "definition.oam.dev/name";

/// Returns the name of the ConfigMap of a definition or a DefinitionRevision.
pub fn name(kind: DefinitionKind, owner: &str) -> String {
    format!("{}-schema-{owner}", kind.name().to_lowercase())
}

/// Creates or updates the ConfigMap of `owner`, a definition or a DefinitionRevision. It is deleted with its owner.
pub async fn publish(client: &Client, kind: DefinitionKind, owner: &Value, schema: &Value) -> Result<(), Error> {
    let (api, name) = (client.api(&CONFIG_MAPS), name(kind, owner.name()));
    let mut labels: Map = owner.labels().cloned().unwrap_or_default();
    // The definition may belong to an Application; the ConfigMap does not.
    labels.retain(|key, _| !key.starts_with("app.oam.dev/"));
    labels.insert("definition.oam.dev", "schema");
    labels.insert(NAME_LABEL, if owner.name().len() <= 63 { owner.name() } else { "" });
    let reference = map! {
        "apiVersion" => owner.api_version(),
        "kind" => owner.kind(),
        "name" => owner.name(),
        "uid" => owner.uid(),
        "controller" => true,
    };
    let desired = Value::from(map! {
        "metadata" => map! { "name" => name.as_str(), "labels" => labels, "ownerReferences" => vec![reference] },
        "data" => map! { "openapi-v3-json-schema" => json::to_string(schema) },
    });
    match api.find(owner.namespace(), &name).await? {
        None => drop(api.create(owner.namespace(), &desired).await?),
        Some(live) if live.label(NAME_LABEL).is_none() => {
            tracing::warn!(
                namespace = owner.namespace(),
                name,
                "failed to publish a parameter schema: an unrelated ConfigMap has its name"
            );
        }
        Some(live) => {
            let updated = patch::merge::apply(live.clone(), desired);
            if updated != live {
                api.update(&updated).await?;
            }
        }
    }
    Ok(())
}
