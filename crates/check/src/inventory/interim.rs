//! The state in which a deployer has seen the new files, but not yet its own new settings.

use super::{Deployer, identity};
use crate::input::Manifest;
use object::Value;
use std::sync::Arc;

/// The result of building the current files with a deployer's previous settings.
#[derive(Clone, Debug, Default)]
pub(crate) enum Interim {
    /// There is no such state, or the previous settings could not be built on the previous files either.
    #[default]
    Absent,
    /// The build failed for a reason that the deployer need not share, such as a timeout or a missing remote base.
    Unknown,
    /// The deployer applies nothing with its previous settings.
    Failed,
    /// The deployer with the previous settings, and its objects.
    Built(Arc<Deployer>, Vec<Manifest>),
}

/// A deployer that the change removes from the files. It runs until it is deleted, and forever if it is orphaned.
#[derive(Debug)]
pub(crate) struct Removed {
    pub deployer: Arc<Deployer>,
    pub interim: Interim,
}

impl Interim {
    pub fn manifests(&self) -> &[Manifest] {
        if let Interim::Built(_, manifests) = self { manifests } else { &[] }
    }

    /// Returns its versions of an object.
    pub fn copies<'a>(&'a self, object: &'a Value) -> impl Iterator<Item = &'a Value> {
        let is_copy = move |other: &&Manifest| {
            other.name() == object.name() && identity(&other.value, "default") == identity(object, "default")
        };
        self.manifests().iter().filter(is_copy).map(|copy| &copy.value)
    }

    /// Returns whether the build succeeds without an object.
    pub fn lacks(&self, object: &Value) -> bool {
        matches!(self, Interim::Built(..)) && !object.name().is_empty() && self.copies(object).next().is_none()
    }
}
