//! Held objects: those that the deletion guard did not let a prune delete.
//!
//! Their entries are in the root tracker, without a manifest, and an annotation gives the reason. They are therefore
//! neither healed nor collected, not even by KubeVela, until the Application is deleted.

use std::collections::BTreeMap;

use compact_str::CompactString;
use keeper::internal::prune::Reason;
use object::{Map, Value};

use super::{Entry, ResourceKey, Tracker, Trackers};

/// Annotation of a root tracker: `REASON UID` for each held entry, as a JSON object.
const HELD: &str = "tracker.stanchion.dev/held";

/// The record of a held object.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Hold {
    /// The reason why it is held.
    pub reason: Reason,
    /// Its UID, or an empty string if its cluster has been unreachable since then.
    pub uid: String,
}

impl Hold {
    /// Returns the item of `status.heldDeletions.objects` for a held entry.
    pub(crate) fn to_status(&self, entry: &Entry) -> Value {
        let mut item =
            Entry { identity: entry.identity.clone(), cluster: entry.cluster.clone(), ..Entry::default() }.to_value();
        item.set_at(&["uid"], self.uid.as_str().into());
        item.set_at(&["reason"], self.reason.name().into());
        item
    }

    /// Reads an item of `status.heldDeletions.objects`.
    pub(crate) fn from_status(item: &Value) -> Option<(Entry, Hold)> {
        let hold = Hold { reason: Reason::read(item.str_at(&["reason"])?), uid: item.str_at(&["uid"])?.to_owned() };
        Some((Entry::read(item)?, hold))
    }
}

impl Tracker {
    /// Returns the records of the held entries.
    pub(crate) fn holds(&self) -> BTreeMap<ResourceKey, Hold> {
        let Some(all) = self.json_annotation(HELD) else { return BTreeMap::new() };
        let hold = |key: ResourceKey| {
            let (reason, uid) = all.str_at(&[&record_key(&key)])?.split_once(' ')?;
            Some((key, Hold { reason: Reason::read(reason), uid: uid.to_owned() }))
        };
        self.entries.iter().filter(|entry| !entry.deleted).map(Entry::key).filter_map(hold).collect()
    }

    /// Replaces the records of the held entries. Returns whether they changed.
    pub(crate) fn set_holds(&mut self, holds: &BTreeMap<ResourceKey, Hold>) -> bool {
        if holds.is_empty() {
            return self.metadata.remove_at(&["annotations", HELD]).is_some();
        }
        let record =
            |(key, hold): (_, &Hold)| (record_key(key), Value::from(format!("{} {}", hold.reason.name(), hold.uid)));
        self.set_json_annotation(HELD, &holds.iter().map(record).collect::<Map>().into())
    }

    /// Replaces the cluster names of all entries.
    pub(crate) fn rename_clusters(&mut self, rename: impl Fn(&str) -> CompactString) {
        let renamed = |(key, hold): (ResourceKey, _)| (ResourceKey { cluster: rename(&key.cluster), ..key }, hold);
        let holds = self.holds().into_iter().map(renamed).collect();
        for entry in &mut self.entries {
            entry.cluster = rename(&entry.cluster);
        }
        self.set_holds(&holds);
    }
}

impl Trackers {
    /// Returns the held objects.
    pub(crate) fn held(&self) -> Vec<(&Entry, Hold)> {
        let Some(root) = &self.root else { return Vec::new() };
        let mut holds = root.holds();
        root.entries.iter().filter_map(|entry| Some((entry, holds.remove(&entry.key())?))).collect()
    }
}

fn record_key(ResourceKey { object, cluster }: &ResourceKey) -> String {
    format!("{cluster}/{}/{}/{}/{}", object.group, object.kind, object.namespace, object.name)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_stored_hold_is_read_and_follows_its_cluster() {
        let stored = object::json::parse(include_bytes!("held.fixture.json")).unwrap();
        let mut trackers = Trackers { root: Some(Tracker::read(&stored).unwrap()), ..Trackers::default() };
        trackers.root.as_mut().unwrap().rename_clusters(|name| name.replace("eu", "europe").into());
        let held = trackers.held();
        let [(entry, hold)] = held.as_slice() else { panic!("{held:?}") };
        assert_eq!((entry.cluster.as_str(), entry.identity.name.as_str()), ("europe", "data"));
        assert_eq!(*hold, Hold { reason: Reason::Moved, uid: "5d3c1c0e-6c0b-4a57-9a53-0c2f0e6f1b11".to_owned() });
        assert_eq!(trackers.kept(true).keys().map(|key| key.object.name.as_str()).collect::<Vec<_>>(), ["settings"]);
    }
}
