//! The revisions of a release, as `helm history` shows them. The result has no values and no manifests.

use std::collections::BTreeSet;

use client::resources::SECRETS;
use client::{Client, ListParams};
use confidential::Redactor;
use object::{Value, map};

use super::plan::DESCRIPTION;
use super::record::Record;
use super::tracked::Target;
use crate::api::metadata::Object;
use crate::tracker::Trackers;

/// Returns the cluster, the namespace and the name of each release.
pub(crate) fn releases(trackers: &Trackers) -> BTreeSet<[String; 3]> {
    let entries = trackers.iter().filter(|tracker| !tracker.is_archived()).flat_map(|tracker| &tracker.entries);
    entries.filter_map(Target::of_record).map(|it| [it.cluster.to_string(), it.namespace, it.name]).collect()
}

/// Reads the revisions from Helm's Secrets, newest first.
pub(crate) async fn revisions(client: &Client, namespace: &str, release: &str) -> client::Result<Vec<Value>> {
    let params = ListParams { label_selector: format!("owner=helm,name={release}"), ..ListParams::default() };
    let secrets = client.api(&SECRETS).list(namespace, &params).await?.items;
    let mut revisions: Vec<Value> = secrets.into_iter().map(describe).collect();
    revisions.sort_by_key(|it| std::cmp::Reverse(it.get("number").and_then(Value::as_int)));
    Ok(revisions)
}

fn describe(secret: Value) -> Value {
    let number: i64 = secret.label("version").and_then(|it| it.parse().ok()).unwrap_or_default();
    let created = secret.creation_timestamp().to_owned();
    let record = Record::read(secret);
    let chart = |key| record.as_ref().map_or("", |it| it.chart(key));
    map! {
        "number" => number, "created" => created, "status" => record.as_ref().map_or("unreadable", Record::status),
        "chart" => chart("name"), "chartVersion" => chart("version"), "appVersion" => chart("appVersion"),
        "description" => record.as_ref().map(description).unwrap_or_default(),
    }
    .into()
}

/// Returns the description, unless it is only the manager's digest. That of a failure can quote values and Secrets.
fn description(record: &Record) -> String {
    if record.description().starts_with(DESCRIPTION) {
        return String::new();
    }
    let mut redactor = Redactor::default();
    redactor.note_values(&record.values());
    record.objects().unwrap_or_default().iter().for_each(|object| redactor.note_secrets(object));
    redactor.redact(record.description())
}
