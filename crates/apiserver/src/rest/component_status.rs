//! ComponentStatuses, which are computed on request and never stored.

use super::hooks::Hooks;
use crate::registry::Stored;
use crate::registry::catalogue::Resource;
use object::{Value, map};

/// Returns the status of the only component: the store, under upstream's name.
fn statuses(resource: &Resource) -> Vec<(&'static str, Stored)> {
    let healthy = map! { "type" => "Healthy", "status" => "True", "message" => "ok" };
    let mut metadata = crate::api::generated::empty_metadata();
    metadata.insert("name", "etcd-0");
    let status = map! {
        "apiVersion" => "v1",
        "kind" => "ComponentStatus",
        "metadata" => metadata,
        "conditions" => vec![healthy],
    };
    let fingerprint = resource.strategy.fingerprint();
    vec![("etcd-0", Stored::new(&Value::Object(status), fingerprint))]
}

pub(super) struct ComponentStatuses;

impl Hooks for ComponentStatuses {
    fn computed_objects(&self, resource: &Resource) -> Option<Vec<(&'static str, Stored)>> {
        Some(statuses(resource))
    }
}
