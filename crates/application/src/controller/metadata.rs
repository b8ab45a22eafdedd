//! Stores the labels and annotations that policies add to an Application.

use client::events::EventType;
use keeper::tracking::{PROTECTED_BY, PROTECTION_PREFIX};
use object::{Map, Value};

use super::Controller;
use super::resolve::Declared;
use crate::version::Version;

impl Controller {
    /// Adds the labels and annotations of the transformed Application to the stored one. A failure is only reported.
    pub(super) async fn store_policy_metadata(
        &self,
        application: &Value,
        Declared { version, revision, .. }: &Declared,
    ) {
        let mut added = Value::Null;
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
        let outcome = if again.is_ok_and(|again| again.application == version.application) {
            self.patch(application, added).await.map_err(|error| error.to_string())
        } else {
            Err("they would change the output of the policies".to_owned())
        };
        if let Err(why) = outcome {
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
    let labels = application.at(&["metadata", "labels"]).and_then(Value::as_object);
    labels.into_iter().flat_map(Map::keys).any(|key| key == PROTECTED_BY || key.starts_with(PROTECTION_PREFIX))
}
