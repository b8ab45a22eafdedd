//! The harm that the next sync or upgrade does to an object, whenever it comes and whatever triggers it.

use super::{Entry, Method, Operation, Packaging, Removal, Retained, Tool, Update};
use crate::repository::fields::given;

/// A standing hazard with its cause. A later variant is worse.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Hazard {
    /// The server rejects a replacement, which lacks the fields that the cluster has set.
    Rejection(&'static str),
    /// A rollout that fails deletes the object.
    DeletionOnFailure(&'static str),
    /// Each sync replaces the values that its chart generates.
    Regeneration,
    /// Each rollout deletes the object.
    Deletion(&'static str),
}

impl Hazard {
    fn rank(self) -> u8 {
        match self {
            Hazard::Rejection(_) => 0,
            Hazard::DeletionOnFailure(_) => 1,
            Hazard::Regeneration => 2,
            Hazard::Deletion(_) => 3,
        }
    }
}

impl Entry<'_> {
    /// Returns its hazard if that is worse than the hazard of its previous version.
    pub fn added_hazard(&self, before: Option<&Entry>) -> Option<Hazard> {
        let hazard = self.hazard()?;
        before.and_then(Entry::hazard).is_none_or(|known| known.rank() < hazard.rank()).then_some(hazard)
    }

    /// Returns whether an update to this version replaces one of the values that a chart has generated for `rendered`.
    pub fn replaces_passwords_of(&self, rendered: &Entry) -> bool {
        let (object, keys) = (&self.manifest.value, &rendered.manifest.regenerated);
        let retained = Retained::of(self.deployer, object);
        rendered.has_password()
            && !self.deployer.runs_as_hook(object)
            && keys.iter().any(|key| !retained.keeps_value(object, key))
    }

    /// Returns whether any sync of its deployer renders and applies it again. Helm does so only if the release changes,
    /// unless that follows each commit.
    pub fn is_rendered_by_each_sync(&self) -> bool {
        self.deployer.tool == Tool::Argo && !self.deployer.skips_unchanged()
            || self.deployer.packaging.as_ref().is_some_and(Packaging::follows_revision)
    }

    /// Returns the worst effect of a rollout that does not edit the object. It depends on one revision only.
    fn hazard(&self) -> Option<Hazard> {
        let Entry { manifest, deployer, .. } = *self;
        let object = &manifest.value;
        if deployer.request(manifest).update == Update::Skip {
            return None;
        }
        if let Some(cause) = deployer.recreation(object, object, Operation::Upgrade) {
            return Some(Hazard::Deletion(cause));
        }
        let is_hook = deployer.runs_as_hook(object);
        let ends = manifest.ends_with_revision || manifest.is_transient && deployer.tracks(manifest);
        if ends && !is_hook && deployer.deletes(object, Removal::Prune) {
            return Some(Hazard::Deletion("the next rendering of its chart has no object of this name"));
        }
        if self.is_rendered_by_each_sync() && self.replaces_passwords_of(self) {
            return Some(Hazard::Regeneration);
        }
        if let Some(cause) =
            deployer.deletion_on_failure(object, self, Operation::Upgrade).filter(|_| deployer.tracks(manifest))
        {
            return Some(Hazard::DeletionOnFailure(cause));
        }
        let is_replaced = deployer.update_method(manifest) == Method::Replace || deployer.may_replace_in_upgrades();
        let lacks = |key| object.at(&["spec", key]).is_none();
        let cause = match manifest.kind() {
            "PersistentVolumeClaim" if given(object, &["spec", "volumeName"]).is_none() => "once it is bound",
            // Helm sends a Job again only in an upgrade, which often gives it another name.
            "Job" if deployer.tool == Tool::Argo && lacks("selector") && lacks("ttlSecondsAfterFinished") => {
                "because it lacks the generated selector"
            }
            _ => return None,
        };
        (is_replaced && !deployer.skips_unchanged() && !is_hook).then_some(Hazard::Rejection(cause))
    }
}
