//! The `Synced` condition. It is present, and false, only while reconciling an object keeps failing.

use crate::status::{self, Condition};
use client::decode::check_readable;
use client::{Api, Error, Patch, PatchParams};
use object::{Value, map};

const SYNCED: &str = "Synced";

/// Returns whether an object's status reports an error.
pub(crate) fn has_error(object: &Value) -> bool {
    status::condition(object, SYNCED).is_some_and(|condition| condition.str_at(&["status"]) == Some("False"))
}

/// Sets the condition to an error, or removes it.
pub(crate) async fn update(api: &Api, cached: &Value, error: Option<String>) -> Result<(), Error> {
    let (namespace, name) = (cached.namespace(), cached.name());
    let live = if check_readable(cached).is_ok() { api.find(namespace, name).await? } else { Some(cached.clone()) };
    let Some(live) = live else { return Ok(()) };
    let old = live.at(&["status", "conditions"]);
    let reported = status::condition(&live, SYNCED).and_then(|condition| condition.str_at(&["message"]));
    let conditions = match error {
        message if message.as_deref() == reported => return Ok(()),
        Some(message) => {
            let condition = Condition { kind: SYNCED, status: Some(false), reason: "ReconcileError", message };
            status::with_conditions(old, &[condition], status::generation(&live), clock::now())
        }
        None => {
            let all = old.and_then(Value::as_array).unwrap_or_default().iter();
            Value::Array(all.filter(|condition| condition.str_at(&["type"]) != Some(SYNCED)).cloned().collect())
        }
    };
    let patch = map! {
        "metadata" => map! { "resourceVersion" => live.meta_str("resourceVersion") },
        "status" => map! { "conditions" => conditions },
    };
    api.patch(namespace, name, &Patch::Merge(patch.into()), &PatchParams::status()).await.map(drop)
}
