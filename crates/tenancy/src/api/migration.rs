//! Preparation of a cluster in which Capsule was installed.

use client::resources::CUSTOM_RESOURCE_DEFINITIONS;
use client::{Client, Error, Patch, PatchParams};
use kinds::read::Read;
use object::{Value, map};

/// Checks that replacing the existing CRDs loses no stored objects, then removes their conversion webhooks.
pub async fn prepare(client: &Client, definitions: &[Value]) -> Result<(), Error> {
    let api = client.api(&CUSTOM_RESOURCE_DEFINITIONS);
    let mut converted = Vec::new();
    for definition in definitions {
        let name = definition.name();
        let Some(live) = api.find("", name).await? else { continue };
        if let Some(old) =
            live.sub("status").strings("storedVersions").into_iter().find(|version| *version != "v1beta2")
        {
            return Err(Error::Content(format!(
                "failed to install CRD {name}: objects may still be stored as {old}, which only Capsule can convert; \
                 rewrite them while Capsule runs and remove {old} from status.storedVersions (see \"Migrating from Capsule\")"
            )));
        }
        for version in live.sub("spec").list("versions").iter().filter(|version| version.text("name") != "v1beta2") {
            tracing::warn!(
                crd = name,
                version = version.text("name"),
                "removing a version that is not supported; use v1beta2"
            );
        }
        if live.str_at(&["spec", "conversion", "strategy"]) == Some("Webhook") {
            converted.push(definition);
        }
    }
    for definition in converted {
        let spec = map! {
            "conversion" => map! { "strategy" => "None", "webhook" => Value::Null },
            "versions" => definition.sub("spec").sub("versions").clone(),
        };
        api.patch("", definition.name(), &Patch::Merge(map! { "spec" => spec }.into()), &PatchParams::default())
            .await?;
    }
    Ok(())
}
