//! Decides where a cluster may lag behind Git, because a deployer does not apply an edit.
//!
//! A review takes the previous revision for the state of the cluster. A setting that prevents a deletion counts only if it
//! must have arrived there.

use super::deployer::SYNC_OPTIONS;
use super::request::FLUX_SKIPS;
use super::{Deployer, RESOURCE_POLICY, Retained, Tool, may_have_flux_option};
use crate::proof::Doubt;
use crate::repository::fields::{is_true, list, text};
use crate::unknown::may_equal;
use object::Value;

pub(super) const FLUX_PRUNE: &[&str] = &["spec", "prune"];
pub(super) const ARGO_PRUNE: &[&str] = &["spec", "syncPolicy", "automated", "prune"];
pub(super) const FINALIZERS: &[&str] = &["metadata", "finalizers"];

impl Deployer {
    /// Returns whether it may leave a field of an existing object as it is, whatever Git has.
    pub fn may_skip(&self, object: &Value, field: &[&str]) -> bool {
        // A suspended source keeps its last revision.
        let mut settings = self.settings.iter().map(|setting| &setting.value).chain([&*self.object]);
        let is_suspended = settings.any(|setting| is_true(setting, &["spec", "suspend"]));
        match self.tool {
            Tool::User => false,
            Tool::Flux => {
                is_suspended || FLUX_SKIPS.iter().any(|(name, value)| may_have_flux_option(object, name, value))
            }
            Tool::Helm => is_suspended,
            // An edit of only ignored fields starts no sync.
            Tool::Argo => self.ignores(object) || Retained::ignored(self, object).covers(field),
            Tool::ArgoSet => {
                let policy = text(&self.object, &["spec", "syncPolicy", "applicationsSync"]);
                ["create-only", "create-delete"].iter().any(|wanted| may_equal(policy, wanted))
                    || !list(&self.object, &["spec", "ignoreApplicationDifferences"]).is_empty()
            }
        }
    }

    /// Returns whether an object in the cluster may lack the annotations that protect it in Git.
    pub fn may_lack_protection(&self, object: &Value) -> bool {
        [SYNC_OPTIONS, RESOURCE_POLICY].iter().any(|key| self.may_skip(object, &["metadata", "annotations", key]))
    }

    /// Returns whether its parent may leave one of its own fields as it is.
    pub fn may_have_earlier(&self, field: &[&str]) -> bool {
        self.parent.as_deref().is_some_and(|parent| parent.may_skip(&self.object, field))
    }

    /// Returns whether the settings that decide on its deletions may be earlier ones.
    pub fn may_be_outdated(&self) -> bool {
        [FLUX_PRUNE, ARGO_PRUNE, FINALIZERS].iter().any(|field| self.may_have_earlier(field))
    }

    /// Returns whether its copy of an object makes up for one that `other` loses. A parked or a suspended deployer may apply
    /// nothing, so it counts only beside an equally doubtful one.
    pub fn stands_in_for(&self, other: &Deployer) -> bool {
        self.doubt < Some(Doubt::Suspended) || self.doubt <= other.doubt
    }

    /// Returns whether it is an Application that applies no edit until someone syncs it.
    pub fn syncs_by_hand(&self) -> bool {
        let automated = self.object.at(&["spec", "syncPolicy", "automated"]).filter(|it| !it.is_null());
        self.tool == Tool::Argo && automated.is_none_or(|it| it.get("enabled") == Some(&Value::Bool(false)))
    }
}
