//! Trackers that do not fit into one object.
//!
//! The packed entries of such a tracker are cut into *parts*, which are ResourceTrackers without an Application's labels.
//! The tracker lists them in an annotation. Parts never change and are stored before the tracker that lists them, so one
//! write switches from the old entries to the new ones. Its compression type is unknown to earlier releases, which
//! therefore stop instead of taking it for empty.

use std::collections::HashSet;

use client::{Api, DeleteParams, Error};
use object::{Value, json, map};

use super::Tracker;
use super::compression::{self, Compression};
use crate::api::metadata::Object;
use crate::api::{digest, names};

/// Annotation of a tracker: the names of its parts in order, separated by commas.
const PARTS: &str = "tracker.stanchion.dev/parts";
/// Annotation of a part: its Application, as `NAMESPACE/NAME`.
const APPLICATION: &str = "tracker.stanchion.dev/application";
/// Annotation of a part: the resourceVersion of the tracker that the write replaces, or an empty string for a new one.
const BASE: &str = "tracker.stanchion.dev/base-version";
/// The compression type of a tracker with parts. Its `data` is the compression type of the entries.
const CONTINUED: &str = "continued";
/// The type and the compression type of a part.
const PART: &str = "part";

/// The size of the largest tracker without parts: etcd's default limit, less room for what the API server adds.
const MAX_INLINE: usize = (1536 << 10) - (8 << 10);
const PART_BYTES: usize = 1 << 20;
const MAX_PARTS: usize = 16;
/// The number of times that a tracker is read while another writer keeps replacing its parts.
const ATTEMPTS: usize = 3;

/// Returns the Application that a part belongs to, or `None` for a tracker.
pub(crate) fn application_of(object: &Value) -> Option<&str> {
    object.annotation(APPLICATION)
}

/// Returns the names of the parts in the `metadata` of a tracker.
pub(crate) fn listed(metadata: &Value) -> impl Iterator<Item = &str> {
    metadata.str_at(&["annotations", PARTS]).unwrap_or_default().split(',').filter(|name| !name.is_empty())
}

/// Removes the annotations that [`unused`] does not need.
pub(crate) fn reduce_annotations(object: &mut Value) {
    if let Some(annotations) = object.metadata_mut().get_mut("annotations").and_then(Value::as_object_mut) {
        annotations.retain(|key, _| [PARTS, APPLICATION, BASE].contains(&key));
    }
}

/// Returns the parts that none of an Application's `trackers` lists, or can still come to list. Only the controller creates
/// trackers, and it must not be creating one.
pub(crate) fn unused<'a>(parts: &[&'a Value], trackers: &[&Value]) -> Vec<&'a str> {
    let used: HashSet<&str> = trackers.iter().filter_map(|it| it.get("metadata")).flat_map(listed).collect();
    let is_pending = |part: &Value| trackers.iter().any(|it| part.annotation(BASE) == Some(it.resource_version()));
    parts.iter().filter(|part| !used.contains(part.name()) && !is_pending(part)).map(|part| part.name()).collect()
}

/// Deletes parts.
pub(crate) async fn delete(api: &Api, names: Vec<&str>) -> Result<(), Error> {
    for name in names {
        match api.delete("", name, &DeleteParams::default()).await {
            Err(error) if !error.is_not_found() => return Err(error),
            _ => {}
        }
    }
    Ok(())
}

/// Reads a stored tracker together with its parts.
///
/// # Errors
///
/// [`Error::Content`] if the tracker is damaged or a part is missing, otherwise the API server's.
pub(crate) async fn read(api: &Api, stored: &Value) -> Result<Tracker, Error> {
    let damaged = |why: String| Error::Content(format!("resourcetracker {}: {why}", stored.name()));
    let mut newer = None;
    for _ in 0..ATTEMPTS {
        let object = newer.as_ref().unwrap_or(stored);
        if object.str_at(&["spec", "compression", "type"]) != Some(CONTINUED) {
            return Tracker::read(object).map_err(damaged);
        }
        let mut parts = Vec::new();
        for name in listed(object.get("metadata").unwrap_or(&Value::Null)).take(MAX_PARTS).collect::<Vec<_>>() {
            parts.extend(api.find("", name).await?);
        }
        let why = match join(object, &parts) {
            Ok(tracker) => return Ok(tracker),
            Err(why) => why,
        };
        let again = api.get("", object.name()).await?;
        if again.resource_version() == object.resource_version() {
            return Err(damaged(why));
        }
        newer = Some(again);
    }
    Err(Error::Transport(format!("resourcetracker {} keeps changing while it is read", stored.name())))
}

fn join(stored: &Value, parts: &[Value]) -> Result<Tracker, String> {
    let mut data = String::new();
    for name in listed(stored.get("metadata").unwrap_or(&Value::Null)) {
        let slice =
            parts.iter().find(|part| part.name() == name).and_then(|it| it.str_at(&["spec", "compression", "data"]));
        let slice = slice.filter(|slice| name.ends_with(&digest::hex(&(*slice).into())));
        data += slice.ok_or_else(|| format!("its part {name} is missing or damaged"))?;
    }
    if data.is_empty() {
        return Err(format!("annotation {PARTS} is missing"));
    }
    let compression = stored.str_at(&["spec", "compression", "data"]).unwrap_or_default();
    let mut whole = stored.clone();
    whole.set_at(&["spec", "compression"], map! { "type" => compression, "data" => data }.into());
    Tracker::read(&whole)
}

/// A tracker in the form in which it is stored.
pub(crate) struct Split {
    /// The tracker, which must be written after [`Split::store_parts`].
    pub tracker: Value,
    /// The parts that the stored tracker does not have yet.
    added: Vec<Value>,
    /// The parts that only the stored tracker has.
    removed: Vec<String>,
}

impl Split {
    /// Splits a tracker if it does not fit into one object.
    ///
    /// # Errors
    ///
    /// If it exceeds the limit.
    pub fn of(tracker: &Tracker) -> Result<Self, Error> {
        let mut object = tracker.to_value();
        object.remove_at(&["metadata", "annotations", PARTS]);
        let (mut names, mut added) = (Vec::new(), Vec::new());
        if json::to_vec(&object).len() > MAX_INLINE {
            let data = match object.remove_at(&["spec", "managedResources"]) {
                Some(entries) => compression::pack(Compression::None, &entries),
                None => object.str_at(&["spec", "compression", "data"]).unwrap_or_default().to_owned(),
            };
            if data.len() > MAX_PARTS * PART_BYTES {
                let limit = (MAX_PARTS * PART_BYTES) >> 20;
                let why = format!("the manifests exceed the limit of {limit} MiB as stored; split the Application");
                return Err(Error::Content(why));
            }
            for slice in data.as_bytes().chunks(PART_BYTES) {
                let slice = Value::from(String::from_utf8_lossy(slice).into_owned());
                let content = digest::hex(&slice);
                let known = listed(&tracker.metadata).find(|name| name.ends_with(&content));
                names.push(known.map(str::to_owned).unwrap_or_else(|| {
                    let part = part(tracker, &content, slice);
                    let name = part.name().to_owned();
                    added.push(part);
                    name
                }));
            }
            let compression = map! { "type" => CONTINUED, "data" => tracker.compression.name() };
            object.set_at(&["spec", "compression"], compression.into());
            object.set_at(&["metadata", "annotations", PARTS], names.join(",").into());
        }
        let removed = listed(&tracker.metadata).map(str::to_owned).filter(|name| !names.contains(name)).collect();
        Ok(Split { tracker: object, added, removed })
    }

    /// Stores the new parts.
    pub async fn store_parts(&self, api: &Api) -> Result<(), Error> {
        for part in &self.added {
            match api.create("", part).await {
                // An earlier attempt has stored the same content.
                Err(error) if !error.is_already_exists() => return Err(error),
                _ => {}
            }
        }
        Ok(())
    }

    /// Deletes the replaced parts after the tracker has been written. The controller collects any that remain.
    pub async fn delete_replaced(&self, api: &Api) {
        _ = delete(api, self.removed.iter().map(String::as_str).collect()).await;
    }
}

/// Returns a part. Its name depends on the version that the write replaces, so a later write never reuses a part that
/// another writer is about to delete.
fn part(tracker: &Tracker, content: &str, slice: Value) -> Value {
    let application = format!("{}/{}", tracker.label(names::APP_NAMESPACE), tracker.label(names::APP_NAME));
    let base = tracker.text(&["resourceVersion"]);
    let write = digest::hex(&vec![application.as_str(), tracker.name(), base].into());
    let annotations = map! { APPLICATION => application, BASE => base };
    let compression = map! { "type" => PART, "data" => slice };
    map! {
        "apiVersion" => "core.oam.dev/v1beta1",
        "kind" => "ResourceTracker",
        "metadata" => map! { "name" => format!("part-{write}-{content}"), "annotations" => annotations },
        "spec" => map! { "type" => PART, "applicationGeneration" => 0_i64, "compression" => compression },
    }
    .into()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::tracker::{Entry, Owner};

    fn tracker(kibibytes: usize) -> Tracker {
        let owner = Owner { namespace: "default", name: "web", uid: "u1" };
        let mut tracker = Tracker::versioned(owner, 1, "web-v1", "", Compression::None);
        let object = map! {
            "apiVersion" => "v1",
            "kind" => "ConfigMap",
            "metadata" => map! { "name" => "a" },
            "data" => map! { "k" => "x".repeat(kibibytes << 10) },
        };
        tracker.record(Entry::of(&object.into()));
        tracker
    }

    #[test]
    fn only_a_tracker_that_does_not_fit_has_parts() {
        assert_eq!(Split::of(&tracker(1500)).unwrap().tracker, tracker(1500).to_value());
        let Split { tracker: stored, added, .. } = Split::of(&tracker(1600)).unwrap();
        assert_eq!(added.len(), 3);
        assert!(Tracker::read(&stored).is_err());
        assert!(join(&stored, &added[1..]).unwrap_err().contains("is missing or damaged"));
        let mut joined = join(&stored, &added).unwrap();
        assert_eq!(joined.entries, tracker(1600).entries);

        let unchanged = Split::of(&joined).unwrap();
        assert_eq!((unchanged.added.len(), unchanged.removed.len()), (0, 0));
        joined.entries.clear();
        let shrunk = Split::of(&joined).unwrap();
        assert_eq!((shrunk.removed.len(), shrunk.tracker.annotation(PARTS)), (3, None));
    }

    #[test]
    fn a_part_is_unused_once_its_write_can_no_longer_succeed() {
        let part = |name: &str, base: &str| -> Value {
            map! { "metadata" => map! { "name" => name, "annotations" => map! { BASE => base } } }.into()
        };
        let tracker =
            map! { "metadata" => map! { "resourceVersion" => "7", "annotations" => map! { PARTS => "used" } } };
        let parts = [&part("used", "5"), &part("pending", "7"), &part("lost", "5")];
        assert_eq!(unused(&parts, &[&tracker.into()]), ["lost"]);
        assert_eq!(unused(&parts, &[]).len(), 3);
    }

    #[test]
    fn the_stored_format_is_read() {
        let stored = json::parse(include_bytes!("parts.fixture.json")).unwrap();
        let (tracker, parts) = stored.as_array().unwrap().split_first().unwrap();
        let tracker = join(tracker, parts).unwrap();
        let names: Vec<&str> = tracker.entries.iter().map(|entry| entry.identity.name.as_str()).collect();
        assert_eq!((tracker.compression, names), (Compression::Gzip, vec!["first", "second"]));
        assert_eq!(application_of(&parts[0]), Some("default/web"));
    }
}
