//! Drift as data: the fields that differ now, and the corrections that the manager has reported.

use client::resources::EVENTS;
use client::{Client, ListParams};
use object::{Value, map};

use crate::api::metadata::Object;
use crate::api::spec::text;
use crate::api::status::{DRIFT_CORRECTED, condition};
use crate::dispatch::drift::{Field, differences};
use crate::ops::change::Change;
use crate::ops::clusters::key;
use crate::ops::messages::{self, Correction};
use crate::ops::resources;
use crate::tracker::{Entry, Trackers};

/// The most corrections in a result.
const MAX_CORRECTIONS: usize = 20;

/// Returns an item for each field that `change` would restore in the `live` object.
pub(super) fn fields(change: &Change, live: Option<&Value>) -> Vec<Value> {
    let item = |field: &str, desired: Value, live: Value, manager: &str, time: &str| {
        let object = key(&change.entry);
        map! { "object" => object, "field" => field, "desired" => desired, "live" => live, "manager" => manager, "time" => time }
    };
    let (Some(live), Some(before), Some(after)) = (live, &change.before, &change.after) else {
        return vec![item("", Value::Null, Value::Null, "", "").into()];
    };
    let describe = |field: Field<'_>| {
        let writes = live.managed_fields().iter();
        let writes = writes.map(|write| (text(write, "time"), text(write, "manager")));
        let (time, manager) = writes.filter(|(_, it)| field.managers.contains(&it.as_str())).max().unwrap_or_default();
        item(&field.path, field.after.clone(), field.before.clone(), &manager, &time).into()
    };
    differences(live, before, after).into_iter().map(describe).collect()
}

/// Returns the latest corrections, newest first. Without Events, only the last one is known.
pub(super) async fn corrections(client: &Client, application: &Value, trackers: &Trackers) -> Vec<Value> {
    let Some(last) = condition(application, DRIFT_CORRECTED) else { return Vec::new() };
    let field_selector = format!("involvedObject.uid={},reason={DRIFT_CORRECTED}", application.uid());
    let params = ListParams { field_selector, limit: 500, ..ListParams::default() };
    let events =
        client.api(&EVENTS).list(application.namespace(), &params).await.map(|it| it.items).unwrap_or_default();
    let repeats = |event: &Value| event.get("count").and_then(Value::as_int).unwrap_or(1);
    let mut all: Vec<_> =
        events.iter().map(|it| (text(it, "lastTimestamp"), text(it, "message"), repeats(it))).collect();
    // Events expire and are rate-limited.
    let (time, message) = (text(last, "lastTransitionTime"), text(last, "message"));
    match all.iter_mut().find(|(_, reported, _)| reported.ends_with(&message)) {
        Some((reported, ..)) => *reported = time.max(reported.clone()),
        None => all.push((time, message, 1)),
    }
    all.sort();
    let describe = |(time, message, count): (String, String, i64)| {
        let Correction { identity, fields, managers } = messages::correction(&message)?;
        let object = key(&locate(Entry { identity, ..Entry::default() }, trackers));
        Some(
            map! { "object" => object, "fields" => fields, "managers" => managers, "time" => time, "count" => count }
                .into(),
        )
    };
    all.into_iter().rev().filter_map(describe).take(MAX_CORRECTIONS).collect()
}

/// Completes an object that a message names with the cluster and the API group from the trackers.
fn locate(named: Entry, trackers: &Trackers) -> Entry {
    let name = |entry: &Entry| crate::dispatch::named(entry);
    let mut namesakes = resources::entries(trackers).filter(|entry| name(entry) == name(&named));
    let Some(first) = namesakes.next() else { return named.clone() };
    let is_unique = namesakes.all(|other| other.cluster == first.cluster);
    let cluster = if is_unique { first.cluster.clone() } else { "*".into() };
    Entry { identity: first.identity.clone(), cluster, ..Entry::default() }
}
