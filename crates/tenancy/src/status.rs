//! Status updates for Tenants, quotas and the configuration.

use crate::api::CONFIGURATIONS;
use crate::shared::Shared;
use client::{Api, Error};
use kinds::read::Read;
use object::{Map, Value, map};
use runtime::internal::controller::{Handle, ignore_gone};
use runtime::status::{self, Condition};

/// The condition that lists settings without effect. It is absent if there are none.
const ENFORCED: &str = "Enforced";

/// Returns `observedGeneration` and `conditions` of an object after a reconciliation.
pub fn ready_status(shared: &Shared, object: &Value, errors: &[Error], unenforced: &[String]) -> Map {
    let mut messages: Vec<String> = errors.iter().map(Error::to_string).collect();
    messages.sort();
    messages.dedup();
    let mut conditions =
        vec![if errors.is_empty() { Condition::ready() } else { Condition::failed(messages.join("; ")) }];
    let mut old = object.sub("status").list("conditions").to_vec();
    if unenforced.is_empty() {
        old.retain(|condition| condition.text("type") != ENFORCED);
    } else {
        conditions.push(Condition {
            kind: ENFORCED,
            status: Some(false),
            reason: "NotEnforced",
            message: unenforced.join("; "),
        });
    }
    let generation = status::generation(object);
    let conditions = status::with_conditions(Some(&old.into()), &conditions, generation, shared.now());
    map! { "observedGeneration" => generation, "conditions" => conditions }
}

/// Returns the message of an object's condition `Enforced=False`.
pub fn unenforced_message(object: &Value) -> Option<&str> {
    status::condition(object, ENFORCED).map(|condition| condition.text("message"))
}

/// Logs the settings of a limit that have no effect, and records an event, unless its status already lists them.
pub fn report_unenforced(shared: &Shared, limit: &Value, unenforced: &[String]) {
    let message = unenforced.join("; ");
    if !message.is_empty() && unenforced_message(limit) != Some(&message) {
        tracing::warn!(kind = limit.text("kind"), name = client::cache::key(limit), "not fully enforced: {message}");
        shared.warn(limit, "NotEnforced", &message);
    }
}

/// Replaces the status of an object if it differs. It never reaches a successor, and fails with a conflict if another client
/// has changed the status.
pub async fn write_status(api: &Api, object: &Value, status: Map) -> Result<(), Error> {
    let required = if api.resource().kind == CONFIGURATIONS.kind { "tenants" } else { "namespaces" };
    let status = without_empty_lists(status, required);
    if *object.members("status") == status {
        return Ok(());
    }
    Ok(ignore_gone(Handle::new(api, object.clone()).set_status(status).await)?)
}

/// Omits the empty lists of a status, except `required` and `targets`.
pub fn without_empty_lists(mut status: Map, required: &str) -> Map {
    status.retain(|key, value| {
        key == required || key == "targets" || value.as_array().is_none_or(|list| !list.is_empty())
    });
    status
}
