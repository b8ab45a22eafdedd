//! The record of a run-to-completion workload, which the annotation `runs` of a tracker stores.

use std::collections::BTreeMap;

use object::{Map, Value, map};

use super::digest;
use super::metadata::Object;
use super::spec::{list, text};

/// The records of a tracker by workload.
pub(crate) type Runs = BTreeMap<String, Run>;

/// The run of a workload for one revision.
#[derive(Clone, Debug, Default, PartialEq)]
pub(crate) struct Run {
    pub revision: String,
    /// The fields that health checks read, once the workload has finished.
    pub outcome: Option<Value>,
    /// Whether the finished workload still has the finalizer.
    pub is_held: bool,
    /// Whether it has to show a result. A workload of a chart otherwise counts as succeeded once it is absent.
    pub is_due: bool,
    /// The digest of its Pod template, unless the workload is deleted when it has finished.
    pub template: Option<String>,
    /// The UID that the tracker had when the finished workload was seen, or an empty string if it never was. A restore from a
    /// backup changes that UID.
    pub seen_in: Option<String>,
}

impl Run {
    /// Returns the record of a workload that has not finished.
    pub fn of(manifest: &Value, revision: &str) -> Self {
        let template = manifest.at(&["spec", "template"]).or(manifest.spec()).filter(|_| !has_ttl(manifest));
        Run { revision: revision.to_owned(), template: template.map(digest::hex), ..Run::default() }
    }

    /// Returns whether the workload had succeeded, and would still exist but for a restore. Backup tools omit finished workloads.
    pub fn is_omitted(&self, tracker_uid: &str) -> bool {
        self.template.is_some() && self.seen_in.as_deref().is_some_and(|uid| uid != tracker_uid) && self.has_succeeded()
    }

    /// Returns whether the workload has finished without a failure.
    pub fn has_succeeded(&self) -> bool {
        let has_failed = |outcome: &Value| {
            outcome.phase() == Some("Failed")
                || list(outcome, &["status", "conditions"]).iter().any(|it| text(it, "type") == "Failed")
        };
        self.outcome.as_ref().is_some_and(|outcome| !has_failed(outcome))
    }

    /// Returns whether the workload has failed, or still has to show a result. Its next run is due in both cases.
    pub fn owes_success(&self) -> bool {
        (self.is_due || self.outcome.is_some()) && !self.has_succeeded()
    }

    fn read(stored: &Value) -> Self {
        let optional = |key| stored.str_at(&[key]).map(str::to_owned);
        Run {
            revision: text(stored, "revision"),
            outcome: stored.get("outcome").cloned(),
            is_held: stored.get("held").is_some(),
            is_due: stored.get("due").is_some(),
            template: optional("template"),
            seen_in: optional("seenIn"),
        }
    }

    fn to_map(&self) -> Map {
        let mut stored = map! {
            "revision" => self.revision.as_str(),
            "outcome" => self.outcome.clone(),
            "held" => self.is_held.then_some(true),
            "due" => self.is_due.then_some(true),
            "template" => self.template.as_deref(),
            "seenIn" => self.seen_in.as_deref(),
        };
        stored.retain(|_, value| !value.is_null());
        stored
    }
}

/// Reads the value of the annotation.
pub(crate) fn read(stored: &Value) -> Runs {
    stored.as_object().into_iter().flat_map(Map::iter).map(|(key, run)| (key.to_string(), Run::read(run))).collect()
}

/// Returns the value of the annotation.
pub(crate) fn to_value(runs: &Runs) -> Value {
    let stored: Map = runs.iter().map(|(key, run)| (key.as_str(), Value::from(run.to_map()))).collect();
    stored.into()
}

/// Returns whether an object is a Job.
pub(crate) fn is_job(object: &Value) -> bool {
    object.api_version() == "batch/v1" && object.kind() == "Job"
}

/// Returns whether an object is a Job that is deleted when it has finished.
pub(crate) fn has_ttl(object: &Value) -> bool {
    is_job(object) && object.at(&["spec", "ttlSecondsAfterFinished"]).is_some_and(|ttl| !ttl.is_null())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_stored_success_of_another_tracker_is_omitted() {
        let stored = object::json::parse(include_bytes!("runs.fixture.json")).unwrap();
        let runs = read(&stored);
        let omitted = |uid| Vec::from_iter(runs.iter().filter(|(_, run)| run.is_omitted(uid)).map(|(key, _)| &**key));
        assert_eq!(omitted("7c1f"), ["/Job/shop/inherited"]);
        assert_eq!(omitted("restored"), ["/Job/shop/inherited", "/Job/shop/migrate"]);
        let owing = runs.iter().filter(|(_, run)| run.owes_success()).map(|(key, _)| &**key);
        assert_eq!(Vec::from_iter(owing), ["/Job/shop/chart", "/Job/shop/failed"]);
        assert_eq!(to_value(&runs), stored);
    }
}
