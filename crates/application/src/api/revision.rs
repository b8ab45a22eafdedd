//! ApplicationRevisions, which record the spec of an Application and the definitions that rendered it.

use client::{Client, Error, ListParams};
use jiff::Timestamp;
use object::{Map, Value, map};

use super::compression::{self, Compression};
use super::kinds::{APPLICATIONS, REVISIONS};
use super::metadata::Object;
use super::rollouts::{Cause, Entry, Outcome, Record};
use super::view::StatusView;
use super::{digest, names};

/// The fields of an ApplicationRevision that the controller reads.
#[derive(Clone, Debug, PartialEq)]
pub struct Revision {
    /// Its name, `APP-vN`.
    pub name: String,
    /// The number in its name.
    pub number: i64,
    /// The digest of its contents.
    pub hash: String,
    /// The publish version, or an empty string.
    pub publish_version: String,
    /// Whether its workflow succeeded.
    pub succeeded: bool,
    /// The object.
    pub object: Value,
}

/// The state of a version at the time of a backup.
#[derive(Clone, Debug)]
pub(crate) struct Restored {
    pub has_succeeded: bool,
    /// The [`Entry::completed_jobs`] of its last rollout.
    pub completed_jobs: Vec<String>,
}

impl Revision {
    /// Reads a revision.
    pub fn read(object: Value) -> Option<Self> {
        let number = object.name().rsplit_once("-v")?.1.parse().ok()?;
        Some(Revision {
            name: object.name().to_owned(),
            number,
            hash: object.label(names::REVISION_HASH).unwrap_or_default().to_owned(),
            publish_version: object.annotation(names::PUBLISH_VERSION).unwrap_or_default().to_owned(),
            succeeded: object.at(&["status", "succeeded"]).and_then(Value::as_bool).unwrap_or_default()
                || object.annotation(names::SUCCEEDED_AT).is_some(),
            object,
        })
    }

    /// Returns whether the latest rollout took place under another UID, which shows that the revision was restored from a backup.
    pub(crate) fn is_restored(&self) -> bool {
        Record::of(&self.object).0.last().is_some_and(|entry| self.is_before_restore(entry))
    }

    /// Returns what the revision had reached before a restore, unless it has succeeded since or has run for another cause.
    pub(crate) fn before_restore(&self) -> Option<Restored> {
        let (earlier, later): (Vec<Entry>, Vec<Entry>) =
            Record::of(&self.object).0.into_iter().partition(|entry| self.is_before_restore(entry));
        let has_succeeded = |entry: &Entry| entry.outcome() == Some(Outcome::Succeeded);
        let is_repeating = later.iter().all(|entry| entry.cause == Cause::Repetition && !has_succeeded(entry));
        let completed_jobs = earlier.last().filter(|_| is_repeating)?.completed_jobs.clone();
        Some(Restored { has_succeeded: earlier.iter().any(has_succeeded), completed_jobs })
    }

    /// Returns whether a rollout of the revision has succeeded. Its metadata is enough for that.
    pub(crate) fn has_ever_succeeded(&self) -> bool {
        self.succeeded_at().is_some() || Record::of(&self.object).last_success().is_some()
    }

    fn is_before_restore(&self, entry: &Entry) -> bool {
        !["", self.object.uid()].contains(&entry.revision_uid.as_str())
    }

    /// Returns when a revision that another has replaced last succeeded. Its metadata is enough for that.
    pub(crate) fn succeeded_at(&self) -> Option<Timestamp> {
        self.object.annotation(names::SUCCEEDED_AT)?.parse().ok()
    }

    /// Returns when the version last succeeded, or else when its workflow ended.
    pub(crate) fn completed_at(&self) -> Option<Timestamp> {
        let time = |path: &[&str]| self.object.str_at(path)?.parse().ok();
        let has_failed_since =
            self.succeeded && matches!(StatusView::of(&self.object).run.phase_name, "failed" | "terminated");
        let ended = time(&["status", "workflow", "endTime"]).filter(|_| !has_failed_since);
        time(&["status", "workflowContext", names::COMPLETED_AT]).max(ended).max(self.succeeded_at())
    }

    /// Reads a complete revision, and decompresses it if KubeVela compressed it.
    ///
    /// # Errors
    ///
    /// [`Error::Content`] if it is damaged or holds no Application.
    pub fn decode(mut object: Value) -> Result<Self, Error> {
        let name = object.name().to_owned();
        let damaged = |why: &str| Error::Content(format!("failed to read ApplicationRevision {name}: {why}"));
        let field = |key| object.str_at(&["spec", "compression", key]).unwrap_or_default();
        if !field("type").is_empty() || !field("data").is_empty() {
            // The visible spec is only a placeholder without components.
            let spec = Compression::read(field("type")).and_then(|kind| compression::unpack(kind, field("data")));
            object.set_at(&["spec"], spec.map_err(|why| damaged(&why))?);
        }
        if object.at(&["spec", "application", "spec", "components"]).and_then(Value::as_array).is_none() {
            return Err(damaged("spec.application.spec.components is missing"));
        }
        Revision::read(object).ok_or_else(|| damaged("its name does not end in a revision number"))
    }

    /// Gets and decodes a revision. Returns `None` if the name is empty or not found.
    pub(crate) async fn fetch(client: &Client, namespace: &str, name: &str) -> Result<Option<Self>, Error> {
        if name.is_empty() {
            return Ok(None);
        }
        client.api(&REVISIONS).find(namespace, name).await?.map(Revision::decode).transpose()
    }

    /// Lists the revisions of an Application, oldest first, without decoding them.
    pub(crate) async fn list(client: &Client, application: &Value) -> Result<Vec<Self>, Error> {
        let label_selector = format!("{}={}", names::APP_NAME, application.name());
        let params = ListParams { label_selector, ..ListParams::default() };
        let all = client.api(&REVISIONS).list(application.namespace(), &params).await?.items;
        let mut all: Vec<Revision> = all.into_iter().filter_map(Revision::read).collect();
        all.sort_by_key(|revision| revision.number);
        Ok(all)
    }

    /// Returns the snapshot of the Application in a decoded revision.
    pub(crate) fn application(&self) -> &Value {
        self.object.at(&["spec", "application"]).unwrap_or(&Value::Null)
    }

    /// Returns the spec of the Application, or null if the revision is damaged.
    pub fn spec(&self) -> Value {
        let decoded = Revision::decode(self.object.clone()).ok();
        decoded.and_then(|decoded| decoded.application().get("spec").cloned()).unwrap_or_default()
    }
}

/// Returns the digest that identifies a revision. It covers the spec, and the Workflow and the `policies` that the spec names.
pub fn hash(application: &Value, workflow: Option<&Value>, policies: &Map) -> String {
    let spec = application.get("spec").cloned().unwrap_or_default();
    let steps = workflow.and_then(|workflow| workflow.get("steps")).cloned().unwrap_or_default();
    let mut declared = map! { "spec" => spec, "steps" => steps };
    if !policies.is_empty() {
        let content = |policy: &Value| ["type", "properties"].map(|key| policy.get(key).cloned().unwrap_or_default());
        let policies = policies.iter().map(|(name, policy)| (name, Value::Array(content(policy).into())));
        declared.insert("policies", policies.collect::<Map>());
    }
    if let Some(count) = application.annotation(names::VALUES_REVISION) {
        declared.insert("values", count);
    }
    digest::hex(&declared.into())
}

/// Returns the highest revision number that an Application or a definition has recorded. Its revisions may be restored after it.
pub(crate) fn last_number(owner: &Value) -> i64 {
    let number = owner.annotation(names::LAST_REVISION).and_then(|text| text.split(' ').next());
    number.and_then(|text| text.parse::<u32>().ok()).map_or(0, i64::from)
}

/// Returns whether an Application or a definition has yet to record a revision number. The first revision needs no record,
/// because it would be created with the same contents.
pub(crate) fn is_unrecorded(owner: &Value, number: i64) -> bool {
    u32::try_from(number).is_ok() && number > last_number(owner).max(1)
}

/// Returns the latest revision with a digest or a publish version, so that reverting an edit selects the earlier revision. A
/// known publish version selects its revision regardless of the digest.
///
/// # Errors
///
/// The number for a new revision, if none matches.
pub fn find<'a>(revisions: &'a [Revision], hash: &str, publish_version: &str) -> Result<&'a Revision, i64> {
    let is_same = |revision: &&Revision| {
        revision.publish_version == publish_version && (!publish_version.is_empty() || revision.hash == hash)
    };
    let newest = |revision: &&Revision| revision.number;
    let next = || revisions.iter().map(|revision| revision.number).max().unwrap_or_default() + 1;
    revisions.iter().filter(is_same).max_by_key(newest).ok_or_else(next)
}

/// Returns a new revision of an Application. `definitions` has the fields that record its definitions, such as `componentDefinitions`.
pub fn new(application: &Value, number: i64, hash: &str, definitions: Map) -> Value {
    let mut spec = map! { "application" => snapshot(application) };
    for (key, value) in definitions {
        spec.insert(key, value);
    }
    let labels = map! {
        names::APP_NAME => application.name(),
        names::APP_NAMESPACE => application.namespace(),
        names::REVISION_HASH => hash,
    };
    let mut metadata = map! {
        "name" => format!("{}-v{number}", application.name()),
        "namespace" => application.namespace(),
        "labels" => labels,
        "ownerReferences" => vec![owner(application)],
    };
    if let Some(version) = application.annotation(names::PUBLISH_VERSION).filter(|version| !version.is_empty()) {
        metadata.insert("annotations", map! { names::PUBLISH_VERSION => version });
    }
    map! {
        "apiVersion" => APPLICATIONS.api_version(),
        "kind" => "ApplicationRevision",
        "metadata" => metadata,
        "spec" => spec,
    }
    .into()
}

/// Returns an object with only the fields that KubeVela's CRD allows inside a revision.
pub(crate) fn snapshot(object: &Value) -> Value {
    let mut object = object.clone();
    object.remove_at(&["status"]);
    object.remove_at(&["metadata", "annotations", "kubectl.kubernetes.io/last-applied-configuration"]);
    object.metadata_mut().retain(|key, _| ["name", "namespace", "labels", "annotations"].contains(&key));
    object
}

/// Returns whether a revision has no owner reference.
pub(crate) fn is_ownerless(revision: &Value) -> bool {
    owners(revision).is_empty()
}

/// Returns the API version, the kind, the name and the UID of each owner of a revision.
pub(crate) fn owners(revision: &Value) -> Vec<[&str; 4]> {
    let references = revision.at(&["metadata", "ownerReferences"]).and_then(Value::as_array).unwrap_or_default();
    references
        .iter()
        .map(|owner| ["apiVersion", "kind", "name", "uid"].map(|key| owner.str_at(&[key]).unwrap_or_default()))
        .collect()
}

/// Returns the owner reference of an Application's revisions.
pub(crate) fn owner(application: &Value) -> Value {
    map! {
        "apiVersion" => APPLICATIONS.api_version(),
        "kind" => "Application",
        "name" => application.name(),
        "uid" => application.uid(),
        "controller" => true,
    }
    .into()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn revision(number: i64, hash: &str, publish_version: &str) -> Revision {
        Revision {
            name: format!("app-v{number}"),
            number,
            hash: hash.into(),
            publish_version: publish_version.into(),
            succeeded: true,
            object: Value::Null,
        }
    }

    #[test]
    fn an_earlier_revision_is_found_again() {
        let known = [revision(1, "a", ""), revision(2, "b", ""), revision(3, "a", "x")];
        for (hash, publish_version, expected) in [
            ("a", "", Ok("app-v1")),
            ("b", "", Ok("app-v2")),
            ("c", "", Err(4)),
            // A published version is what it was, whatever is declared now.
            ("c", "x", Ok("app-v3")),
            ("a", "y", Err(4)),
        ] {
            let found = find(&known, hash, publish_version).map(|revision| revision.name.as_str());
            assert_eq!(found, expected, "{hash} {publish_version}");
        }
        assert_eq!(find(&[], "a", ""), Err(1));
    }
}
