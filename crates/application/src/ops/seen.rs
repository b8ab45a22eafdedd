//! Preconditions: a write applies only to the state that the user saw.
//!
//! The manager changes the resourceVersion with every status update. So a digest of the fields on which a write depends
//! can stand in for it.

use keeper::internal::prune::{APPROVE, DELETION_HELD, RELEASE};
use object::{Value, map};

use super::OperationError;
use super::workflow::suspended_steps;
use crate::api::metadata::Object;
use crate::api::spec::text;
use crate::api::view::StatusView;
use crate::api::{digest, names};

/// The state of an Application that a user saw.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Seen {
    /// Its UID.
    pub uid: String,
    /// Its resourceVersion, or an empty string.
    pub resource_version: String,
    /// The digest from the same result, or an empty string. It permits changes that do not affect the write.
    pub digest: String,
}

/// A part of an Application that has a digest of its own.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Aspect {
    /// What the user declared, and the revision that it became. Every write depends on it.
    Declaration,
    /// The objects that are applied or held.
    Inventory,
    /// The run of the workflow, and where it waits.
    Suspension,
    /// The held objects that a user wants to keep.
    Releases,
}

impl Aspect {
    const ALL: [Aspect; 4] = [Aspect::Declaration, Aspect::Inventory, Aspect::Suspension, Aspect::Releases];

    fn description(self) -> &'static str {
        match self {
            Aspect::Declaration => "its spec, metadata or revision",
            Aspect::Inventory => "the set of its objects",
            Aspect::Suspension => "the state of its workflow",
            Aspect::Releases => "the decision about its held objects",
        }
    }

    fn digest(self, application: &Value) -> String {
        let at = |path: &[&str]| application.at(path).cloned().unwrap_or_default();
        let fields = match self {
            Aspect::Declaration => {
                // The manager writes the first three. The last one has the spec, for which the generation stands.
                let ignored = [APPROVE, RELEASE, names::ROLLBACK_TO, super::mask::KUBECTL_LAST_APPLIED];
                let mut annotations = at(&["metadata", "annotations"]).as_object().cloned().unwrap_or_default();
                annotations.retain(|key, _| !ignored.contains(&key) && !names::BOOKKEEPING.contains(&key));
                let metadata = ["generation", "labels", "deletionTimestamp"].map(|key| at(&["metadata", key]));
                [&metadata[..], &[annotations.into(), at(&["status", "latestRevision", "name"])]].concat()
            }
            Aspect::Inventory => {
                let held = StatusView::of(application).message(DELETION_HELD);
                vec![at(&["status", "appliedResources"]), held.into()]
            }
            Aspect::Suspension => {
                let run = ["appRevision", "startTime", "suspend"].map(|key| at(&["status", "workflow", key]));
                [&run[..], &[suspended_steps(&at(&["status", "workflow"])).into()]].concat()
            }
            Aspect::Releases => vec![application.annotation(RELEASE).into()],
        };
        format!("{:012x}", digest::of(&fields.into()) >> 16)
    }
}

impl Seen {
    /// Reads the field `seen` of a result. Returns `None` without a UID, or with neither a version nor a digest.
    pub fn read(seen: &Value) -> Option<Seen> {
        let [uid, resource_version, digest] = ["uid", "resourceVersion", "digest"].map(|key| text(seen, key));
        let is_complete = !uid.is_empty() && !(resource_version.is_empty() && digest.is_empty());
        is_complete.then_some(Seen { uid, resource_version, digest })
    }

    /// Returns the field `seen` of a result.
    pub(super) fn describe(application: &Value) -> Value {
        map! {
            "uid" => application.uid(),
            "resourceVersion" => application.resource_version(),
            "digest" => Aspect::ALL.map(|aspect| aspect.digest(application)).join("-"),
        }
        .into()
    }

    /// Fails if the declaration or `aspect` of an Application differs from what the user saw.
    pub(super) fn check(&self, application: &Value, aspect: Aspect) -> Result<(), OperationError> {
        let conflict = |what: &str| {
            Err(OperationError::Conflict(format!("application {:?} {what}; review it again", application.name())))
        };
        if self.uid != application.uid() {
            return conflict("has been replaced by another one of the same name");
        }
        if self.resource_version == application.resource_version() {
            return Ok(());
        }
        let digests: Vec<&str> = self.digest.split('-').collect();
        if digests.len() != Aspect::ALL.len() {
            return conflict("has changed since you saw it");
        }
        let mut relevant =
            Aspect::ALL.into_iter().zip(digests).filter(|(it, _)| [Aspect::Declaration, aspect].contains(it));
        match relevant.find(|(it, digest)| it.digest(application) != *digest) {
            Some((changed, _)) => conflict(&format!("has changed in {} since you saw it", changed.description())),
            None => Ok(()),
        }
    }
}

/// What the first attempt of a write decided. After a conflict, a further attempt may only repeat that decision.
#[derive(Default)]
pub(super) struct Intent(std::sync::OnceLock<(String, Value)>);

impl Intent {
    /// Fails if an earlier attempt concerned another Application of the same name, or made another decision.
    pub fn confirm(&self, application: &Value, decision: impl Into<Value>) -> Result<(), OperationError> {
        let current = (application.uid().to_owned(), decision.into());
        if *self.0.get_or_init(|| current.clone()) == current {
            return Ok(());
        }
        let name = application.name();
        Err(OperationError::Conflict(format!("application {name:?} changed during the request; review it again")))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use Aspect::{Inventory, Releases, Suspension};

    fn parse(text: &str) -> Value {
        object::yaml::parse(text.as_bytes()).unwrap()
    }

    #[test]
    fn only_a_change_that_affects_a_write_conflicts() {
        let before = parse(
            "{metadata: {uid: a, resourceVersion: '1', generation: 1},
              status: {workflow: {suspend: true, steps: [{name: one, phase: suspending}]}}}",
        );
        let seen = Seen::read(&Seen::describe(&before)).unwrap();
        let all = [Inventory, Suspension, Releases];
        for (change, conflicts) in [
            ("status: {services: [{healthy: true}], conditions: [{type: Ready}]}", &all[..0]),
            ("status: {workflow: {steps: [{name: one, phase: suspending, message: still}]}}", &[]),
            ("metadata: {annotations: {prune.stanchion.dev/approve: x}}", &[]),
            ("metadata: {annotations: {prune.stanchion.dev/release: x}}", &[Releases]),
            ("status: {workflow: {steps: [{name: two, phase: suspending}]}}", &[Suspension]),
            ("status: {workflow: {startTime: later}}", &[Suspension]),
            ("status: {appliedResources: [{name: data}]}", &[Inventory]),
            ("status: {latestRevision: {name: app-v2}}", &all),
            ("metadata: {annotations: {app.oam.dev/publishVersion: two}}", &all),
            ("metadata: {generation: 2}", &all),
            ("metadata: {uid: b}", &all),
        ] {
            let mut after = patch::merge::apply(before.clone(), parse(change));
            after.set_at(&["metadata", "resourceVersion"], "2".into());
            let found: Vec<Aspect> = all.into_iter().filter(|aspect| seen.check(&after, *aspect).is_err()).collect();
            assert_eq!(found, conflicts, "{change}");
            let without_digest = Seen { digest: String::new(), ..seen.clone() };
            assert!(
                without_digest.check(&before, Inventory).is_ok() && without_digest.check(&after, Inventory).is_err()
            );
        }
        assert_eq!(Seen::read(&parse("{uid: a}")), None);
    }
}
