//! Installation of CustomResourceDefinitions.

use crate::status;
use client::{Client, Error, Patch, PatchParams, Resource};
use object::Value;
use std::time::Duration;

const CRDS: Resource =
    Resource::known("apiextensions.k8s.io", "v1", "customresourcedefinitions", "CustomResourceDefinition", false);
/// The field manager of the CRDs that Stanchion installs. Upgrades recognize them by it.
const MANAGER: &str = "projectcapsule.dev/controller";
/// How long to wait for new CRDs to become established.
const TIMEOUT: Duration = Duration::from_secs(60);

/// Returns the objects in the `definitions` field of an embedded YAML file.
///
/// # Errors
///
/// The file is not YAML or lacks that field.
pub fn parse(file: &[u8]) -> Result<Vec<Value>, String> {
    match object::yaml::parse(file)?.remove_at(&["definitions"]) {
        Some(Value::Array(all)) => Ok(all),
        _ => Err("the file contains no list of CRDs".to_owned()),
    }
}

/// Creates missing CRDs, upgrades those that Stanchion installed, and waits until they are established. A CRD whose
/// schema came from elsewhere is left as it is.
///
/// # Errors
///
/// The server rejects a request.
pub async fn install(client: &Client, all: &[Value]) -> Result<(), Error> {
    let api = client.api(&CRDS);
    let mut applied = Vec::new();
    for crd in all {
        let live = api.find("", crd.name()).await?;
        if live.as_ref().is_some_and(|live| !is_ours(live)) {
            tracing::info!(crd = crd.name(), "using the existing CRD");
            continue;
        }
        let apply = Patch::Apply { object: crd.clone(), manager: MANAGER.to_owned(), force: live.is_some() };
        if !is_established(&api.patch("", crd.name(), &apply, &PatchParams::default()).await?) {
            applied.push(crd.name());
        }
    }
    let deadline = tokio::time::Instant::now() + TIMEOUT;
    for crd in applied {
        while !is_established(&api.get("", crd).await?) {
            if tokio::time::Instant::now() > deadline {
                tracing::warn!(crd, "the CRD is not established; see its status conditions");
                break;
            }
            tokio::time::sleep(Duration::from_millis(100)).await;
        }
    }
    Ok(())
}

/// Returns whether Stanchion installed a CRD's schema. `spec.versions` is atomic, so anyone who changes a schema takes over
/// the whole field.
#[doc(hidden)]
pub fn is_ours(crd: &Value) -> bool {
    let entries = crd.at(&["metadata", "managedFields"]).and_then(Value::as_array).unwrap_or_default();
    entries.iter().any(|entry| {
        entry.str_at(&["manager"]) == Some(MANAGER)
            && entry.str_at(&["operation"]) == Some("Apply")
            && entry.at(&["fieldsV1", "f:spec", "f:versions"]).is_some()
    })
}

fn is_established(crd: &Value) -> bool {
    status::condition(crd, "Established").is_some_and(|condition| condition.str_at(&["status"]) == Some("True"))
}
