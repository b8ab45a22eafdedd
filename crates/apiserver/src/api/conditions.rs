//! Status conditions that the server writes.

use object::Value;

/// Sets a condition. `lastTransitionTime` changes only with the status.
pub(crate) fn set_condition(
    conditions: &mut Vec<Value>,
    ty: &str,
    status: &str,
    reason: &str,
    message: &str,
    now: &str,
) {
    let held = conditions.iter_mut().find(|c| c.str_at(&["type"]) == Some(ty));
    let mut since = now.to_owned();
    if let Some(held) = &held
        && held.str_at(&["status"]) == Some(status)
        && let Some(time) = held.str_at(&["lastTransitionTime"])
    {
        since = time.to_owned();
    }
    let condition = Value::Object(object::map! {
        "type" => ty, "status" => status, "reason" => reason, "message" => message, "lastTransitionTime" => since,
    });
    match held {
        Some(held) => *held = condition,
        None => conditions.push(condition),
    }
}
