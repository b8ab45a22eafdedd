//! What each version of an Application has deployed, and which of its operations have failed. Performs no I/O.

use object::{Value, json, map};

use super::record::Record;
use super::tracked::Target;
use crate::api::spec::{list, text};
use crate::tracker::Tracker;

/// Annotation of the root tracker: a JSON list of [`Deployed`], oldest first. The trackers of versions are deleted.
const VERSIONS: &str = "tracker.stanchion.dev/helm-versions";
/// Annotation of a version's tracker: the [`Failure`] of each release that has not been deployed since, as JSON.
const FAILURES: &str = "tracker.stanchion.dev/helm-failures";
/// Annotation of the root tracker: the [`Proven`] records, as JSON.
const PROVEN: &str = "tracker.stanchion.dev/helm-proven";
/// The size of [`VERSIONS`] above which the oldest records are dropped, in bytes. All annotations share 256 KiB.
const MAX_SIZE: usize = 96 << 10;
/// The number of versions that are remembered for one release.
const MAX_VERSIONS: usize = 32;

/// A release as one version of the Application has deployed it. Digests that are unknown are empty, because an earlier
/// manager deployed the version.
#[derive(Clone, Debug, Default, PartialEq)]
pub(super) struct Deployed {
    /// The name of the ApplicationRevision.
    pub version: String,
    pub target: Target,
    /// The digest of the properties that select the chart.
    pub source: String,
    /// The digest of the properties that supply values.
    pub properties: String,
    pub chart_version: String,
    pub chart_digest: String,
    pub values_digest: String,
    /// Helm's revision.
    pub revision: u64,
    /// Its [`Record::fingerprint`]. Helm uses a number again after an uninstallation.
    pub fingerprint: String,
}

impl Deployed {
    pub fn all(root: &Tracker) -> Vec<Self> {
        list(&root.json_annotation(VERSIONS).unwrap_or_default(), &[]).iter().map(Deployed::read).collect()
    }

    /// Returns the record of this version that has the same release and properties.
    pub fn find<'a>(&self, all: &'a [Self]) -> Option<&'a Self> {
        all.iter().find(|it| {
            (&it.version, &it.target) == (&self.version, &self.target)
                && (it.source.is_empty() || (&it.source, &it.properties) == (&self.source, &self.properties))
        })
    }

    /// Returns the records of this version for the same release and properties in other clusters.
    pub fn siblings<'a>(&self, all: &'a [Self]) -> Vec<&'a Self> {
        let is_sibling = |it: &&Self| {
            (&it.version, &it.source, &it.properties) == (&self.version, &self.source, &self.properties)
                && (&it.target.namespace, &it.target.name) == (&self.target.namespace, &self.target.name)
                && it.target.cluster != self.target.cluster
        };
        all.iter().filter(is_sibling).collect()
    }

    /// Returns a record of this version that has resolved the same chart, in any cluster.
    pub fn find_chart<'a>(&self, all: &'a [Self]) -> Option<&'a Self> {
        self.find(all).or_else(|| all.iter().find(|it| (&it.version, &it.source) == (&self.version, &self.source)))
    }

    /// Returns the record of this version if it leaves the release as it is, provided that an earlier version with the same
    /// source and values has deployed the `latest` revision. A chart that has left its repository cannot be compared itself.
    pub fn unchanged(&self, all: &[Self], latest: &Record) -> Option<Self> {
        let fingerprint = (latest.status() == "deployed").then(|| latest.fingerprint())?;
        let earlier = all.iter().rfind(|it| {
            (&it.target, &it.source, &it.values_digest) == (&self.target, &self.source, &self.values_digest)
                && it.fingerprint == fingerprint
        })?;
        Some(Deployed { version: self.version.clone(), properties: self.properties.clone(), ..earlier.clone() })
    }

    /// Returns the record with a revision of Helm.
    pub fn at(self, record: &Record) -> Self {
        Deployed { revision: record.number(), fingerprint: record.fingerprint(), ..self }
    }

    /// Adds or replaces the record. Returns whether that changed the tracker.
    pub fn store(self, root: &mut Tracker) -> bool {
        let mut all = Deployed::all(root);
        if all.contains(&self) {
            return false;
        }
        all.retain(|it| (&it.version, &it.target) != (&self.version, &self.target));
        let mut surplus = (all.iter().filter(|it| it.target == self.target).count() + 1).saturating_sub(MAX_VERSIONS);
        all.retain(|it| {
            let is_dropped = it.target == self.target && surplus > 0;
            surplus -= usize::from(is_dropped);
            !is_dropped
        });
        all.push(self);
        store_all(root, &all)
    }

    /// Removes the records of a version. Returns whether it had any.
    pub fn forget(root: &mut Tracker, version: &str) -> bool {
        let (dropped, kept): (Vec<_>, Vec<_>) = Deployed::all(root).into_iter().partition(|it| it.version == version);
        !dropped.is_empty() && store_all(root, &kept)
    }

    fn read(record: &Value) -> Self {
        let field = |key| text(record, key);
        Deployed {
            version: field("appRevision"),
            target: Target { cluster: field("cluster").into(), namespace: field("namespace"), name: field("name") },
            source: field("source"),
            properties: field("properties"),
            chart_version: field("chartVersion"),
            chart_digest: field("chartDigest"),
            values_digest: field("valuesDigest"),
            revision: number(record, "revision"),
            fingerprint: field("fingerprint"),
        }
    }

    fn to_value(&self) -> Value {
        map! {
            "appRevision" => self.version.as_str(),
            "cluster" => self.target.cluster.as_str(),
            "namespace" => self.target.namespace.as_str(),
            "name" => self.target.name.as_str(),
            "source" => self.source.as_str(),
            "properties" => self.properties.as_str(),
            "chartVersion" => self.chart_version.as_str(),
            "chartDigest" => self.chart_digest.as_str(),
            "valuesDigest" => self.values_digest.as_str(),
            "revision" => i64::try_from(self.revision).unwrap_or_default(),
            "fingerprint" => self.fingerprint.as_str(),
        }
        .into()
    }
}

/// The records with which the current version last succeeded. A later rollout of the same version replaces its records before it
/// has an outcome, and a rollback must not restore one that has failed.
#[derive(Debug, Default, PartialEq)]
pub(super) struct Proven {
    /// The start of the rollout that succeeded.
    rollout: String,
    pub records: Vec<Deployed>,
}

impl Proven {
    pub fn of(root: &Tracker) -> Self {
        let stored = root.json_annotation(PROVEN).unwrap_or_default();
        Proven {
            rollout: text(&stored, "rollout"),
            records: list(&stored, &["releases"]).iter().map(Deployed::read).collect(),
        }
    }

    /// Prepares the records for a rollout of a `version`. The version that it replaces or selects gets its proven records back, unless it has
    /// succeeded again since. `last_success` returns the start of a version's latest rollout that succeeded, and `may_change`
    /// is set if this one can deploy other values or charts. Returns whether that changed the tracker.
    pub fn update(
        root: &mut Tracker,
        version: &str,
        may_change: bool,
        last_success: &dyn Fn(&str) -> Option<String>,
    ) -> bool {
        let stored = Proven::of(root);
        let mut is_changed = false;
        if let Some(earlier) = stored.records.first().map(|record| record.version.clone()) {
            let is_latest = last_success(&earlier).as_ref() == Some(&stored.rollout);
            if is_latest && earlier == version && may_change {
                return false;
            }
            for record in stored.records.into_iter().filter(|_| is_latest) {
                record.store(root);
            }
            is_changed = root.metadata.remove_at(&["annotations", PROVEN]).is_some();
        }
        let mut records = Deployed::all(root);
        records.retain(|record| record.version == version);
        let rollout = last_success(version).filter(|_| may_change && !records.is_empty());
        rollout.is_some_and(|rollout| Proven { rollout, records }.store(root)) || is_changed
    }

    fn store(&self, root: &mut Tracker) -> bool {
        let releases = Vec::from_iter(self.records.iter().map(Deployed::to_value));
        let stored = map! { "rollout" => self.rollout.as_str(), "releases" => releases }.into();
        // The records of a very large fleet do not fit twice.
        json::to_vec(&stored).len() < MAX_SIZE / 2 && root.set_json_annotation(PROVEN, &stored)
    }
}

fn store_all(root: &mut Tracker, all: &[Deployed]) -> bool {
    let mut size = 0;
    let fits = |record: &Value| {
        size += json::to_vec(record).len() + 1;
        size < MAX_SIZE
    };
    let mut newest: Vec<Value> = all.iter().rev().map(Deployed::to_value).take_while(fits).collect();
    newest.reverse();
    root.set_json_annotation(VERSIONS, &newest.into())
}

fn number(value: &Value, key: &str) -> u64 {
    value.get(key).and_then(Value::as_int).and_then(|number| number.try_into().ok()).unwrap_or_default()
}

/// An operation that has failed after it had written something.
#[derive(Clone, Debug, Default, PartialEq)]
pub(super) struct Failure {
    /// The digest of its properties and values.
    pub inputs: String,
    pub message: String,
    pub attempts: u64,
    /// Whether it is repeated only after a restart or an edit.
    pub is_final: bool,
    pub is_rollback: bool,
}

impl Failure {
    pub fn of(tracker: &Tracker, target: &Target) -> Option<Self> {
        tracker.json_annotation(FAILURES)?.get(&target.key()).map(Failure::read)
    }

    /// Returns whether a rollback of any release has failed.
    pub fn has_rollback(tracker: &Tracker) -> bool {
        let all = tracker.json_annotation(FAILURES).unwrap_or_default();
        all.as_object().is_some_and(|all| all.iter().any(|(_, failure)| Failure::read(failure).is_rollback))
    }

    /// Returns whether that changed the tracker.
    pub fn store(&self, tracker: &mut Tracker, target: &Target) -> bool {
        let failure = map! {
            "inputs" => self.inputs.as_str(),
            "message" => self.message.as_str(),
            "attempts" => i64::try_from(self.attempts).unwrap_or_default(),
            "final" => self.is_final,
            "rollback" => self.is_rollback,
        };
        let mut all = tracker.json_annotation(FAILURES).unwrap_or_default();
        all.set_at(&[&target.key()], failure.into());
        tracker.set_json_annotation(FAILURES, &all)
    }

    /// Removes the failure of a release. Returns whether it had one.
    pub fn remove(tracker: &mut Tracker, target: &Target) -> bool {
        let mut all = tracker.json_annotation(FAILURES).unwrap_or_default();
        all.remove_at(&[&target.key()]).is_some() && tracker.set_json_annotation(FAILURES, &all)
    }

    /// Allows every failed operation to run again. Returns whether that changed the tracker.
    pub fn reopen(tracker: &mut Tracker) -> bool {
        let Some(Value::Object(mut all)) = tracker.json_annotation(FAILURES) else { return false };
        for failure in all.values_mut() {
            failure.set_at(&["final"], false.into());
            failure.set_at(&["attempts"], 0_i64.into());
        }
        tracker.set_json_annotation(FAILURES, &all.into())
    }

    /// Removes all failures. Returns whether there were any.
    pub fn clear(tracker: &mut Tracker) -> bool {
        tracker.metadata.remove_at(&["annotations", FAILURES]).is_some()
    }

    fn read(failure: &Value) -> Self {
        let flag = |key| failure.get(key) == Some(&Value::Bool(true));
        Failure {
            inputs: text(failure, "inputs"),
            message: text(failure, "message"),
            attempts: number(failure, "attempts"),
            is_final: flag("final"),
            is_rollback: flag("rollback"),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::helm::yaml;

    fn fixture(name: &str) -> Tracker {
        Tracker::read(yaml(include_str!("fixtures/annotations.yaml")).get(name).unwrap()).unwrap()
    }

    #[test]
    fn the_stored_formats_are_read_and_written_unchanged() {
        let (mut root, mut version) = (fixture("root"), fixture("version"));
        let all = Deployed::all(&root);
        let summary: Vec<_> = all.iter().map(|it| (&*it.version, &*it.chart_version, it.revision)).collect();
        assert_eq!(summary, [("shop-v1", "0.9.0", 1), ("shop-v2", "1.0.0", 2)]);
        assert!(!store_all(&mut root, &all));
        let failure = Failure::of(&version, &all[1].target).unwrap();
        assert_eq!((failure.attempts, failure.is_final, Failure::has_rollback(&version)), (1, true, true));
        assert!(!failure.store(&mut version, &all[1].target));
        assert!(Failure::reopen(&mut version) && Failure::has_rollback(&version));
        assert!(Failure::of(&version, &all[1].target).is_some_and(|it| !it.is_final && it.attempts == 0));
        assert!(Failure::remove(&mut version, &all[1].target) && !Failure::has_rollback(&version));
        assert!(Failure::clear(&mut version) && Failure::of(&version, &all[1].target).is_none());
    }

    #[test]
    fn a_version_is_left_with_the_records_of_its_last_success() {
        let stored = object::json::parse(include_bytes!("fixtures/proven.json")).unwrap();
        for (latest, expected) in [("2026-12-31T10:00:00Z", 2), ("2026-12-31T11:00:00Z", 3)] {
            let mut root = fixture("root");
            assert!(Proven::update(&mut root, "shop-v2", true, &|_| Some("2026-12-31T10:00:00Z".to_owned())));
            assert_eq!(root.json_annotation(PROVEN).unwrap(), stored);
            Deployed { revision: 3, ..Deployed::all(&root).remove(1) }.store(&mut root);
            assert!(!Proven::update(&mut root, "shop-v2", true, &|_| Some("2026-12-31T10:00:00Z".to_owned())));
            assert!(Proven::update(&mut root, "shop-v3", true, &|it| (it == "shop-v2").then(|| latest.to_owned())));
            assert_eq!((Deployed::all(&root)[1].revision, Proven::of(&root)), (expected, Proven::default()));
        }
    }

    #[test]
    fn a_new_cluster_gets_the_chart_but_not_the_revision() {
        let all = Deployed::all(&fixture("root"));
        let (legacy, known) = (&all[0], &all[1]);
        let elsewhere = Target { cluster: "east".into(), ..known.target.clone() };
        for (wanted, own, chart) in [
            (known.clone(), Some(known), Some(known)),
            (Deployed { target: elsewhere, ..known.clone() }, None, Some(known)),
            (Deployed { properties: "other".into(), ..known.clone() }, None, Some(known)),
            (Deployed { source: "other".into(), ..known.clone() }, None, None),
            (Deployed { version: "shop-v3".into(), ..known.clone() }, None, None),
            (Deployed { version: "shop-v1".into(), ..known.clone() }, Some(legacy), Some(legacy)),
        ] {
            assert_eq!((wanted.find(&all), wanted.find_chart(&all)), (own, chart), "{wanted:?}");
        }
    }

    #[test]
    fn the_oldest_records_are_dropped() {
        let mut root = fixture("root");
        let known = Deployed::all(&root).remove(1);
        (3..50).for_each(|it| assert!(Deployed { version: format!("shop-v{it}"), ..known.clone() }.store(&mut root)));
        assert_eq!((Deployed::all(&root).len(), &*Deployed::all(&root)[0].version), (MAX_VERSIONS, "shop-v18"));
        assert!(Deployed::forget(&mut root, "shop-v49") && !Deployed::forget(&mut root, "shop-v49"));
        store_all(&mut root, &vec![known; 1000]);
        assert!(json::to_vec(&root.json_annotation(VERSIONS).unwrap()).len() <= MAX_SIZE);
    }
}
