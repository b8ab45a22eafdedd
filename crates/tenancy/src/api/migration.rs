//! Preparation of a cluster in which Capsule was installed.

use client::resources::CUSTOM_RESOURCE_DEFINITIONS;
use client::{Client, Error, Patch, PatchParams};
use kinds::read::Read;
use object::{Value, map};

/// Removes Capsule's conversion webhooks and the versions that need them, unless objects are stored in those versions.
/// Returns the definitions whose installed CRD came from elsewhere.
pub async fn prepare<'a>(client: &Client, definitions: &'a [Value]) -> Result<Vec<&'a Value>, Error> {
    let api = client.api(&CUSTOM_RESOURCE_DEFINITIONS);
    let (mut converted, mut inherited) = (Vec::new(), Vec::new());
    for definition in definitions.iter().filter(|definition| definition.sub("spec").text("group") == super::GROUP) {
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
        if !runtime::crds::is_ours(&live) {
            inherited.push(definition);
        }
        if live.str_at(&["spec", "conversion", "strategy"]) == Some("Webhook") {
            converted.push(live);
        }
    }
    for definition in converted {
        tracing::warn!(crd = definition.name(), "removing the conversion webhook and all versions but v1beta2");
        let mut versions = definition.sub("spec").list("versions").to_vec();
        versions.retain(|version| version.text("name") == "v1beta2");
        let spec = map! {
            "conversion" => map! { "strategy" => "None", "webhook" => Value::Null },
            "versions" => versions,
        };
        api.patch("", definition.name(), &Patch::Merge(map! { "spec" => spec }.into()), &PatchParams::default())
            .await?;
    }
    Ok(inherited)
}
