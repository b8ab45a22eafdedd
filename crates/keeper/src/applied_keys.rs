//! Gives a restored Namespace the field managers of its replications again.
//!
//! Velero restores a Namespace without its `managedFields`, and so becomes the owner of every label. A replication could then
//! neither change nor remove its own. It therefore lists them in an annotation, from which its entry is rebuilt.

use jiff::Timestamp;
use object::{Map, Value, json, map};

use crate::displaced::is_namespace;
use crate::managed;
use crate::names::{APPLIED_KEYS, applied_keys_of, is_keeper_manager, is_replication_manager, is_tracking_label};
use crate::tracking::metadata;

const FIELDS: [&str; 2] = ["labels", "annotations"];

/// Annotates an `object` that a replication is about to apply, if it is a Namespace. A value that another client has set too is
/// left out, because it outlasts the replication.
pub(crate) fn record(object: &mut Value, live: Option<&Value>, manager: &str) {
    if !is_namespace(object) || !is_replication_manager(manager) {
        return;
    }
    let (live, mut record) = (live.unwrap_or(&Value::Null), map! { "manager" => manager });
    for field in FIELDS {
        let is_own = |(key, value): &(&str, &Value)| {
            is_tracking_label(key)
                || live.at(&["metadata", field, key]) != Some(value)
                || owners(live, field, key).into_iter().all(is_keeper_manager)
        };
        record.insert(field, Vec::from_iter(metadata(object, field).filter(is_own).map(|(key, _)| key)));
    }
    object.set_at(&["metadata", "annotations", &applied_keys_of(manager)], json::to_string(&record.into()).into());
}

/// Returns the `managedFields` in which the replications have their keys back from the backup tool, if any has lost them.
pub fn rebuilt_managers(live: &Value) -> Option<Value> {
    let mut all = live.at(&["metadata", "managedFields"]).filter(|_| is_namespace(live))?.as_array()?.to_vec();
    let count = all.len();
    for annotation in applied_key_records(live) {
        let record = live.annotation(annotation).and_then(|text| json::parse(text.as_bytes()).ok()).unwrap_or_default();
        let manager = record.str_at(&["manager"]).unwrap_or_default();
        let restorers = owners(live, "annotations", annotation);
        if annotation != applied_keys_of(manager) || restorers.is_empty() || managed::applied(live, manager).is_some() {
            continue;
        }
        let listed = FIELDS.into_iter().flat_map(|field| {
            let keys = record.get(field).and_then(Value::as_array).unwrap_or_default();
            keys.iter().filter_map(move |key| Some((field, key.as_str()?)))
        });
        // A time before the creation shows that the entry comes from a backup.
        let mut own = Value::from(map! {
            "manager" => manager, "operation" => "Apply", "apiVersion" => "v1", "fieldsType" => "FieldsV1",
            "time" => Timestamp::UNIX_EPOCH.to_string(),
        });
        for (field, key) in listed.chain([("annotations", annotation)]) {
            let path = ["fieldsV1", "f:metadata", &format!("f:{field}"), &format!("f:{key}")];
            for restorer in
                all.iter_mut().filter(|it| it.str_at(&["manager"]).is_some_and(|it| restorers.contains(&it)))
            {
                restorer.remove_at(&path);
            }
            own.set_at(&path, Map::new().into());
        }
        all.push(own);
    }
    (all.len() > count).then(|| all.into())
}

/// Returns the annotations of an object that are such records.
pub fn applied_key_records(object: &Value) -> impl Iterator<Item = &str> {
    metadata(object, "annotations").map(|(key, _)| key).filter(|key| key.starts_with(APPLIED_KEYS))
}

fn owners<'a>(live: &'a Value, field: &str, key: &str) -> Vec<&'a str> {
    managed::owners(live, &["f:metadata", &format!("f:{field}"), &format!("f:{key}")])
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_stored_record_takes_only_its_keys_from_the_backup_tool() {
        let mut live = json::parse(include_bytes!("applied_keys.fixture.json")).unwrap();
        let rebuilt = rebuilt_managers(&live).unwrap();
        live.set_at(&["metadata", "managedFields"], rebuilt);
        assert_eq!(["merged", "own"].map(|key| owners(&live, "labels", key)), [["1x//None/0/"], ["velero"]]);
        assert_eq!(rebuilt_managers(&live), None);
    }
}
