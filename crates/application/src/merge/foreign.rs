//! Fields that other clients own.
//!
//! A three-way patch removes a whole map or list when the manifest no longer mentions it, including the entries that
//! others added. [`preserve`] narrows such a removal to the entries that the Application applied.

use kinds::PatchSchema;
use object::{Map, Value, json};

use crate::api::metadata::Object;
use crate::api::names::MANAGER;
use crate::api::spec::text;

/// The field managers of Kubernetes' own controllers.
const CONTROL_PLANE: [&str; 2] = ["kube-controller-manager", "kube-scheduler"];

/// The other field managers of an object, each with its field set (`fieldsV1`) at one position in the object.
#[derive(Clone, Default)]
pub(crate) struct Owners<'a>(Vec<(&'a str, &'a Value)>);

impl<'a> Owners<'a> {
    /// Returns the other managers at the root of a live object.
    pub fn of(live: &'a Value) -> Self {
        let entries = live.managed_fields();
        let sets = entries.iter().filter_map(|entry| Some((entry.str_at(&["manager"])?, entry.get("fieldsV1")?)));
        Owners(sets.filter(|(manager, _)| *manager != MANAGER).collect())
    }

    /// Descends into a field.
    pub fn field(&self, name: &str) -> Self {
        let key = format!("f:{name}");
        Owners(self.0.iter().filter_map(|(manager, set)| Some((*manager, set.get(&key)?))).collect())
    }

    /// Descends into an item of an associative list.
    pub fn item(&self, item: &Value) -> Self {
        let selects = |key: &str| {
            let fields = key.strip_prefix("k:").and_then(|fields| json::parse(fields.as_bytes()).ok());
            let fields = fields.as_ref().and_then(Value::as_object);
            fields.is_some_and(|fields| fields.iter().all(|(name, value)| item.get(name) == Some(value)))
        };
        let below = |set: &'a Value| Some(set.as_object()?.iter().find(|(key, _)| selects(key))?.1);
        Owners(self.0.iter().filter_map(|(manager, set)| Some((*manager, below(set)?))).collect())
    }

    /// Returns whether a manager owns this position as one atomic value.
    pub fn is_atomic(&self) -> bool {
        self.0.iter().any(|(_, set)| set.as_object().is_some_and(Map::is_empty))
    }

    /// Returns the managers that own this position or something below it.
    pub fn names(&self) -> impl Iterator<Item = &'a str> {
        self.0.iter().map(|(manager, _)| *manager)
    }
}

/// Returns whether a live object may have fields of other clients that stay away once they are removed. Controllers put their
/// own fields and finalizers back, so a replacement for their sake would repeat forever.
pub(super) fn may_have_edits(live: &Value) -> bool {
    let entries = live.managed_fields();
    let reports_status = |entry: &&Value| entry.str_at(&["subresource"]) == Some("status");
    let controllers = entries.iter().filter(reports_status).map(|entry| text(entry, "manager"));
    let controllers = Vec::from_iter(controllers.chain(CONTROL_PLANE.map(str::to_owned)));
    entries.is_empty()
        || Owners::of(live).0.iter().any(|(manager, set)| {
            let has_only = |set: &Value, key| set.as_object().is_some_and(|fields| fields.keys().eq([key]));
            let is_finalizer =
                has_only(set, "f:metadata") && set.get("f:metadata").is_some_and(|it| has_only(it, "f:finalizers"));
            !is_finalizer && controllers.iter().all(|controller| controller != manager)
        })
}

/// Adds an empty map or list to `modified` wherever it drops one that also holds entries of others.
///
/// `original` is the last applied manifest. `schema` is `None` for custom resources.
pub(crate) fn preserve(
    original: &Map,
    modified: &mut Map,
    live: &Map,
    schema: Option<PatchSchema>,
    owners: &Owners<'_>,
) {
    let empty = Map::new();
    for (key, live) in live.iter() {
        let (schema, owners) = (schema.and_then(|schema| schema.field(key)), owners.field(key));
        let before = original.get(key).unwrap_or(&Value::Null);
        let is_declared = original.contains_key(key) || modified.contains_key(key);
        match (modified.get_mut(key), live) {
            (Some(Value::Object(now)), Value::Object(live)) => {
                preserve(before.as_object().unwrap_or(&empty), now, live, schema, &owners);
            }
            (Some(Value::Array(now)), Value::Array(live)) => {
                let Some(schema) = schema.filter(|schema| !schema.merge_key().is_empty()) else { continue };
                for item in now {
                    let is_same = |other: &&Value| other.get(schema.merge_key()) == item.get(schema.merge_key());
                    let before = before.as_array().unwrap_or_default().iter().find(is_same);
                    let Some(live) = live.iter().find(is_same) else { continue };
                    if let (Some(now), Some(fields)) = (item.as_object_mut(), live.as_object()) {
                        let before = before.and_then(Value::as_object).unwrap_or(&empty);
                        preserve(before, now, fields, Some(schema.item()), &owners.item(live));
                    }
                }
            }
            (None | Some(Value::Null), _) if is_declared => {
                if let Some(placeholder) = placeholder(key, before, live, schema, &owners) {
                    modified.insert(key, placeholder);
                }
            }
            _ => {}
        }
    }
}

/// Returns the value that removes only `before` from `live`, or `None` if the whole field can be removed.
fn placeholder(
    key: &str,
    before: &Value,
    live: &Value,
    schema: Option<PatchSchema>,
    owners: &Owners<'_>,
) -> Option<Value> {
    match live {
        Value::Array(items) => {
            let schema = schema.filter(|schema| schema.strategy().contains("merge"))?;
            let identity = |item: &Value| item.get(schema.merge_key()).unwrap_or(item).clone();
            let ours: Vec<Value> = before.as_array().unwrap_or_default().iter().map(identity).collect();
            items.iter().any(|item| !ours.contains(&identity(item))).then(|| Value::Array(Vec::new()))
        }
        Value::Object(fields) => {
            let structure = schema.and_then(PatchSchema::definition);
            // A part of a probe, of a union or of a structure with required fields would be invalid.
            let is_unit = structure.is_some_and(|it| key.ends_with("Probe") || it.required().next().is_some())
                || schema.is_some_and(|schema| schema.strategy().contains("retainKeys"));
            if is_unit {
                return None;
            }
            // In a structure, a field without another owner is a default.
            let is_map = schema.is_some() && structure.is_none();
            let is_foreign =
                |name: &str| before.get(name).is_none() && (is_map || owners.field(name).names().next().is_some());
            let mut kept = Map::new();
            preserve(before.as_object().unwrap_or(&Map::new()), &mut kept, fields, schema, owners);
            (!kept.is_empty() || fields.keys().any(is_foreign)).then(|| kept.into())
        }
        _ => None,
    }
}
