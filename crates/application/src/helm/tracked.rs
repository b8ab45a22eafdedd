//! What trackers record about releases. Performs no I/O.

use std::collections::HashSet;

use compact_str::CompactString;
use keeper::{Identity, Kind};
use object::{Value, map};

use super::record::{RELEASE_NAME, RELEASE_NAMESPACE, parse_name};
use super::values::Source;
use crate::api::names;
use crate::api::spec::{list, text};
use crate::tracker::{Entry, ResourceKey, Tracker};

/// Annotation of a tracker: the releases of its version, as a JSON list.
pub(super) const RELEASES: &str = "tracker.stanchion.dev/helm-releases";

const MARKER: &str = "helm/";

/// The identity of a release.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Target {
    /// Empty for the Application's cluster.
    pub cluster: CompactString,
    pub namespace: String,
    pub name: String,
}

/// The settings of a release that matter after its step has ended.
#[derive(Clone, Debug, PartialEq)]
pub(super) struct Release {
    pub target: Target,
    pub component: String,
    pub creates_namespace: bool,
    pub skips_hooks: bool,
    pub sources: Vec<Source>,
    /// The digest of the sources' values when the step last ran; empty if it could not read them.
    pub values_digest: String,
}

/// Returns whether a tracker has a release, including one that KubeVela deployed.
pub(crate) fn has_releases(tracker: &Tracker) -> bool {
    tracker.entries.iter().any(|entry| Target::of_record(entry).is_some() && is_of_helmchart(entry))
}

/// Returns whether an entry was recorded for a release, is in its manifest, or is the ConfigMap that describes it.
pub(crate) fn is_of_release(entry: &Entry) -> bool {
    entry.from_trait.starts_with(MARKER)
        || entry.raw.as_ref().is_some_and(|raw| {
            raw.annotation(names::PRODUCER) == Some(names::HELM_PRODUCER)
                || raw.annotation("helm.oam.dev/chart").is_some()
        })
}

/// Returns whether a manifest belongs to a release that is still `wanted`, even if by another component.
pub(crate) fn is_in_wanted_release(manifest: &Value, cluster: &str, wanted: &[ResourceKey]) -> bool {
    Target::of_member(manifest, cluster).is_some_and(|target| wanted.iter().any(|key| target.has_record(key)))
}

/// A `k8s-objects` component may contain a copy of a release Secret.
pub(super) fn is_of_helmchart(entry: &Entry) -> bool {
    !entry.from_trait.is_empty()
}

impl Target {
    /// Returns the release whose Secret an entry stands for.
    pub fn of_record(entry: &Entry) -> Option<Self> {
        let name = release_of(&entry.identity)?.to_owned();
        Some(Target { cluster: entry.cluster.clone(), namespace: entry.identity.namespace.to_string(), name })
    }

    /// Returns the release that an object in a cluster belongs to.
    pub fn of_member(object: &Value, cluster: &str) -> Option<Self> {
        let [namespace, name] = [RELEASE_NAMESPACE, RELEASE_NAME].map(|key| object.annotation(key).map(str::to_owned));
        Some(Target { cluster: cluster.into(), namespace: namespace?, name: name? })
    }

    /// Returns the key of the release in the annotations of trackers.
    pub fn key(&self) -> String {
        format!("{}/{}/{}", self.cluster, self.namespace, self.name)
    }

    /// Returns the ConfigMap that describes the release, which is the workload of a `helmchart` component.
    pub fn summary(&self) -> Identity {
        let name = format!("{}-helm-release", self.name).into();
        Identity { kind: Kind::new("v1", "ConfigMap"), namespace: self.namespace.as_str().into(), name }
    }

    /// Returns whether an entry is for an object of the manifest or for a revision. The root tracker also has hooks.
    pub fn has_entry(&self, entry: &Entry) -> bool {
        entry.cluster == self.cluster
            && !entry.deleted
            && (self.is_record(&entry.identity)
                || entry.from_trait == self.marker()
                || entry.raw.as_ref().is_some_and(|raw| self.is_member(raw)))
    }

    /// Stops healing the selected objects of the release, which stay in the tracker. Returns whether there were any.
    pub fn withdraw(&self, tracker: &mut Tracker, is_selected: impl Fn(&Entry) -> bool) -> bool {
        let mut is_changed = false;
        for entry in tracker.entries.iter_mut().filter(|it| it.raw.is_some() && is_selected(it) && self.has_entry(it)) {
            (entry.raw, entry.component, entry.from_trait) = (None, CompactString::default(), self.marker().into());
            is_changed = true;
        }
        is_changed
    }

    /// Returns whether a tracker shows an adoption that has not succeeded yet.
    pub fn is_being_adopted(&self, tracker: &Tracker) -> bool {
        let is_borrowed = |it: &Entry| it.skip_gc && it.component.is_empty() && self.is_record(&it.identity);
        tracker.entries.iter().any(|entry| entry.cluster == self.cluster && is_borrowed(entry))
    }

    /// Subjects the adopted objects of a release to garbage collection. Returns whether that changed the tracker.
    pub fn complete_adoption(&self, tracker: &mut Tracker) -> bool {
        let own = tracker.entries.iter_mut().filter(|it| it.component.is_empty() && self.has_entry(it));
        own.fold(false, |is_changed, entry| std::mem::take(&mut entry.skip_gc) | is_changed)
    }

    pub fn is_record(&self, id: &Identity) -> bool {
        release_of(id) == Some(&self.name) && id.namespace == self.namespace
    }

    pub fn has_record(&self, ResourceKey { cluster, object }: &ResourceKey) -> bool {
        (cluster, object.kind.as_str(), object.namespace.as_str()) == (&self.cluster, "Secret", &self.namespace)
            && parse_name(&object.name).is_some_and(|(release, _)| release == self.name)
    }

    pub fn is_member(&self, object: &Value) -> bool {
        object.annotation(RELEASE_NAME) == Some(&self.name)
            && object.annotation(RELEASE_NAMESPACE) == Some(&self.namespace)
    }

    /// Returns the `trait` of the entries that were recorded for the release and not dispatched.
    pub fn marker(&self) -> String {
        format!("{MARKER}{}/{}", self.namespace, self.name)
    }

    /// Marks the objects that have left the release as deleted, which hands them to garbage collection. Returns whether
    /// there were any.
    pub fn retire_members(&self, tracker: &mut Tracker, wanted: &HashSet<ResourceKey>) -> bool {
        let is_dropped =
            |it: &&Entry| self.has_entry(it) && !self.is_record(&it.identity) && !wanted.contains(&it.key());
        let dropped: Vec<Entry> = tracker.entries.iter().filter(is_dropped).cloned().collect();
        dropped.iter().fold(false, |is_changed, entry| tracker.record_deletion(entry) | is_changed)
    }

    /// Forgets the revisions that Helm has deleted, and stops healing all but the `latest`. Returns whether that changed
    /// anything.
    pub fn retire_records(&self, tracker: &mut Tracker, latest: &str, existing: &HashSet<ResourceKey>) -> bool {
        let is_old =
            |it: &Entry| it.cluster == self.cluster && self.is_record(&it.identity) && it.identity.name != latest;
        let count = tracker.entries.len();
        tracker.entries.retain(|entry| !is_old(entry) || existing.contains(&entry.key()));
        let mut is_changed = count != tracker.entries.len();
        for entry in tracker.entries.iter_mut().filter(|entry| is_old(entry) && !entry.component.is_empty()) {
            (entry.raw, entry.component, entry.from_trait) = (None, CompactString::default(), self.marker().into());
            is_changed = true;
        }
        is_changed
    }
}

fn release_of(id: &Identity) -> Option<&str> {
    let is_secret = id.kind.kind == "Secret" && id.kind.group.is_empty();
    parse_name(&id.name).filter(|_| is_secret).map(|(release, _)| release)
}

impl Release {
    /// Returns the releases that the steps of a tracker's version have begun to deploy.
    pub fn all(tracker: &Tracker) -> Vec<Self> {
        list(&tracker.json_annotation(RELEASES).unwrap_or_default(), &[]).iter().map(Release::read).collect()
    }

    /// Replaces the releases of a tracker. Returns whether they changed.
    pub fn store_all(tracker: &mut Tracker, releases: &[Self]) -> bool {
        tracker.set_json_annotation(RELEASES, &Value::Array(releases.iter().map(Release::to_value).collect()))
    }

    /// Adds or replaces the release in a tracker. Returns whether that changed it.
    pub fn store(self, tracker: &mut Tracker) -> bool {
        let mut all = Release::all(tracker);
        all.retain(|other| other.target != self.target);
        all.push(self);
        all.sort_by(|a, b| a.target.cmp(&b.target));
        Release::store_all(tracker, &all)
    }

    fn read(release: &Value) -> Self {
        let flag = |value: &Value, key| value.get(key) == Some(&Value::Bool(true));
        let source = |source: &Value| Source {
            is_secret: text(source, "kind") == "Secret",
            namespace: text(source, "namespace"),
            name: text(source, "name"),
            key: text(source, "key"),
            is_optional: flag(source, "optional"),
        };
        let [cluster, namespace, name] = ["cluster", "namespace", "name"].map(|key| text(release, key));
        Release {
            target: Target { cluster: cluster.into(), namespace, name },
            component: text(release, "component"),
            creates_namespace: flag(release, "createNamespace"),
            skips_hooks: flag(release, "skipHooks"),
            sources: list(release, &["valuesFrom"]).iter().map(source).collect(),
            values_digest: text(release, "valuesDigest"),
        }
    }

    fn to_value(&self) -> Value {
        let source = |source: &Source| {
            map! {
                "kind" => source.kind(),
                "namespace" => source.namespace.as_str(),
                "name" => source.name.as_str(),
                "key" => source.key.as_str(),
                "optional" => source.is_optional,
            }
        };
        map! {
            "cluster" => self.target.cluster.as_str(),
            "namespace" => self.target.namespace.as_str(),
            "name" => self.target.name.as_str(),
            "component" => self.component.as_str(),
            "createNamespace" => self.creates_namespace,
            "skipHooks" => self.skips_hooks,
            "valuesFrom" => self.sources.iter().map(source).collect::<Vec<_>>(),
            "valuesDigest" => self.values_digest.as_str(),
        }
        .into()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::helm::yaml;

    fn fixture() -> Tracker {
        Tracker::read(&yaml(include_str!("fixtures/tracker.yaml"))).unwrap()
    }

    #[test]
    fn the_stored_format_is_read_and_written_unchanged() {
        let mut tracker = fixture();
        let [release] = <[Release; 1]>::try_from(Release::all(&tracker)).unwrap();
        assert_eq!((release.target.marker().as_str(), release.creates_namespace), ("helm/team/web", true));
        assert_eq!((release.sources[0].kind(), release.values_digest.as_str()), ("Secret", "0123"));
        assert!(has_releases(&tracker));
        assert!(!release.store(&mut tracker));
        let keys: Vec<ResourceKey> = tracker.entries.iter().map(Entry::key).collect();
        let claim = tracker.entries[3].to_object();
        assert!(is_in_wanted_release(&claim, "", &keys) && !is_in_wanted_release(&claim, "", &keys[2..]));
    }

    #[test]
    fn withdrawn_objects_are_tracked_but_not_healed() {
        let mut tracker = fixture();
        let (target, count) = (Release::all(&tracker).remove(0).target, tracker.entries.len());
        assert!(target.withdraw(&mut tracker, |_| true) && !target.withdraw(&mut tracker, |_| true));
        assert!(tracker.entries.len() == count && tracker.entries.iter().all(|it| it.raw.is_none() && !it.deleted));
    }

    #[test]
    fn an_adoption_retains_the_release_until_it_is_complete() {
        let mut tracker = fixture();
        let target = Release::all(&tracker).remove(0).target;
        assert!(!target.is_being_adopted(&tracker));
        tracker.entries.iter_mut().for_each(|entry| entry.skip_gc = true);
        assert!(target.is_being_adopted(&tracker));
        assert!(target.complete_adoption(&mut tracker) && !target.is_being_adopted(&tracker));
        let collected: Vec<_> = tracker.entries.iter().filter(|it| !it.skip_gc).map(|it| &*it.identity.name).collect();
        assert_eq!(collected, ["sh.helm.release.v1.web.v1", "kept"]);
    }

    #[test]
    fn only_what_has_left_the_release_is_retired() {
        let mut tracker = fixture();
        let target = Release::all(&tracker).remove(0).target;
        let stays = |entry: &&Entry| ["kept", "sh.helm.release.v1.web.v2"].contains(&entry.identity.name.as_str());
        let wanted = tracker.entries.iter().filter(stays).map(Entry::key).collect();
        assert!(target.retire_members(&mut tracker, &wanted));
        assert!(target.retire_records(&mut tracker, "sh.helm.release.v1.web.v3", &wanted));
        let left: Vec<_> =
            tracker.entries.iter().map(|it| (it.identity.name.as_str(), it.deleted, it.raw.is_some())).collect();
        let expected = [
            ("sh.helm.release.v1.web.v2", false, false),
            ("kept", false, false),
            ("dropped", true, false),
            ("elsewhere", false, false),
            ("unrelated", false, false),
        ];
        assert_eq!(left, expected);
    }
}
