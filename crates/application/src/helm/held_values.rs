//! The values that the spec of an Application selected when a hold began. Changing them ends the hold.

use std::slice;

use client::Client;
use object::{Map, Value, json, map};

use super::error::Error;
use super::sources::declared_sources;
use super::{short_digest, values};
use crate::api::spec::text;
use crate::dispatch::record::Slot;
use crate::dispatch::{self, Dispatcher};
use crate::tracker::Tracker;

/// Annotation of the root tracker: the digest of a hold, and the digest of each source at its beginning, as JSON.
const HELD_VALUES: &str = "tracker.stanchion.dev/helm-held-values";

/// Records the values at the beginning of a hold, and later returns a source that has changed since. `hold` is the annotation of
/// the hold; without one, the record is removed. A source that is missing or invalid has not changed.
pub(crate) async fn track_held_values(
    dispatcher: &mut Dispatcher<'_>,
    application: &Value,
    hold: Option<&str>,
) -> Result<Option<String>, dispatch::Error> {
    if hold.is_some() {
        super::inventory::open_root(&mut dispatcher.trackers);
    }
    let Some(root) = dispatcher.trackers.root.as_ref() else { return Ok(None) };
    let stored = root.json_annotation(HELD_VALUES);
    let Some(hold) = hold.filter(|_| !declared_sources(application).is_empty()).map(short_digest) else {
        if stored.is_some() {
            let remove = |root: &mut Tracker| root.metadata.remove_at(&["annotations", HELD_VALUES]).is_some();
            dispatcher.update(Slot::Root, remove).await?;
        }
        return Ok(None);
    };
    let hub = dispatcher.writer.fleet.client_as("", dispatcher.writer.actor)?;
    // An outage must delay neither a rollback nor healing. The next reconciliation reads the sources again.
    let Some(current) = digests(&hub, application).await else { return Ok(None) };
    if let Some(stored) = stored.filter(|stored| text(stored, "hold") == hold) {
        return Ok(changed_source(&stored, &current));
    }
    let record = Value::from(map! { "hold" => hold, "sources" => current });
    dispatcher.update(Slot::Root, |root| root.set_json_annotation(HELD_VALUES, &record)).await?;
    Ok(None)
}

/// Returns the digests of the valid sources, unless a request fails.
async fn digests(hub: &Client, application: &Value) -> Option<Map> {
    let mut digests = Map::new();
    for (source, release_namespace) in declared_sources(application) {
        match values::load(hub, slice::from_ref(&source), application.namespace(), &release_namespace).await {
            Ok(loaded) => {
                let name = format!("key {} of {} {}/{}", source.key, source.kind(), source.namespace, source.name);
                digests.insert(&name, short_digest(&json::to_string(&loaded.merged)));
            }
            Err(Error::Cluster(_)) => return None,
            Err(_) => {}
        }
    }
    Some(digests)
}

fn changed_source(stored: &Value, current: &Map) -> Option<String> {
    current.iter().find(|(name, digest)| stored.at(&["sources", name]) != Some(digest)).map(|(name, _)| name.to_owned())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::helm::yaml;

    #[test]
    fn only_a_new_or_different_source_ends_a_hold() {
        let stored = yaml(r#"{"hold":"0f3a","sources":{"key v of ConfigMap team/a":"01"}}"#);
        for (current, expected) in [
            ("{}", None),
            ("key v of ConfigMap team/a: '01'", None),
            ("key v of ConfigMap team/a: '02'", Some("key v of ConfigMap team/a")),
            ("key v of Secret team/b: '01'", Some("key v of Secret team/b")),
        ] {
            assert_eq!(changed_source(&stored, yaml(current).as_object().unwrap()).as_deref(), expected);
        }
    }
}
