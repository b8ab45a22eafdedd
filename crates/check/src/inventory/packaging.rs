//! The version under which Flux packages a local chart.

use crate::repository::fields::{given, list, text};
use object::Value;

/// The spec of a HelmChart, or of its template in a HelmRelease.
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct Packaging(pub Value);

impl Packaging {
    /// Returns an example of the build metadata that Flux puts in the version: a commit, the HelmChart's generation, or both.
    pub fn build_metadata(&self, is_later_commit: bool) -> Option<String> {
        let has_values = !list(&self.0, &["valuesFiles"]).is_empty() || given(&self.0, &["valuesFile"]).is_some();
        let commit = if is_later_commit { "decafdecafde" } else { "c0ffeec0ffee" };
        match (self.follows_revision(), has_values) {
            (true, true) => Some(format!("{commit}.1")),
            (true, false) => Some(commit.to_owned()),
            (false, true) => Some("1".to_owned()),
            (false, false) => None,
        }
    }

    /// Returns whether the build metadata stays the same in a commit that changes the spec to `new`.
    pub fn keeps_version_for(&self, new: &Packaging) -> bool {
        self.build_metadata(false).or(new.build_metadata(false)).is_none() || self == new && !new.follows_revision()
    }

    /// Returns whether Flux packages the chart again for each commit.
    pub fn follows_revision(&self) -> bool {
        text(&self.0, &["reconcileStrategy"]) == "Revision"
    }
}
