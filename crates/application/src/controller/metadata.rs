//! Stores the labels and annotations that policies add to an Application.

use client::events::EventType;
use keeper::tracking::{PROTECTED_BY, PROTECTION_PREFIX};
use object::{Map, Value};

use super::pass::Pass;
use super::resolve::Declared;
use super::{Controller, is_edited};
use crate::api::error::Error;
use crate::api::metadata::Object;
use crate::version::Version;

impl Controller {
    /// Adds the labels and annotations of the transformed Application to the stored one. A failure is only reported.
    pub(super) async fn store_policy_metadata(
        &self,
        pass: &mut Pass<'_>,
        Declared { version, revision, .. }: &Declared,
    ) {
        let (application, mut added) = (pass.application, Value::Null);
        for part in ["labels", "annotations"] {
            let entries = version.application.at(&["metadata", part]).and_then(Value::as_object);
            for (key, value) in entries.into_iter().flat_map(Map::iter) {
                if application.at(&["metadata", part, key]) != Some(value) && !is_reserved(key) {
                    added.set_at(&["metadata", part, key], value.clone());
                }
            }
        }
        // Admission exempts the manager, so a policy could otherwise edit a protected Application.
        if added.is_null() || is_protected(application) {
            return;
        }
        // A policy that reads what it writes could change the Application forever.
        let updated = patch::merge::apply(application.clone(), added.clone());
        let again = Version::resolve(&self.catalogue, &updated, version.is_recorded.then_some(revision)).await;
        let outcome = match again {
            Ok(again) if again.application == version.application => {
                let patch = |latest: &Value| (!is_edited(application, latest)).then(|| added.clone());
                pass.object.patch(patch).await.map_err(Error::from)
            }
            Err(stopped) if stopped.why.is_transient() => Err(stopped.why),
            _ => Err("they would change the output of the policies".into()),
        };
        if let Err(why) = outcome {
            if why.is_transient() {
                pass.retry(60);
            }
            let message = format!("failed to store the labels and annotations of policies: {why}");
            self.record_event(application, EventType::Warning, "FailedPolicy", &message);
        }
    }
}

/// Returns whether a key instructs a controller. A policy must not choose, for example, the user to impersonate.
fn is_reserved(key: &str) -> bool {
    ["oam.dev/", "stanchion.dev/", "projectcapsule.dev/", "capsule.clastix.io/"]
        .iter()
        .any(|domain| key.contains(domain))
}

fn is_protected(application: &Value) -> bool {
    let labels = application.labels();
    labels.into_iter().flat_map(Map::keys).any(|key| key == PROTECTED_BY || key.starts_with(PROTECTION_PREFIX))
}
