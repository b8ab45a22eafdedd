//! The state in which a deployer has seen the new files, but not yet its own new settings.

use super::pairing::{Pairing, Revision};
use super::phase::Phase;
use super::{Entry, identity};
use crate::input::Manifest;
use object::Value;
use object::internal::version::Version;

/// The result of building the current files with a deployer's previous settings.
#[derive(Clone, Debug, Default)]
pub(crate) enum Interim {
    /// There is no such state, or it is unknown.
    #[default]
    Absent,
    /// The deployer applies nothing until its new settings arrive.
    Failed,
    /// The deployer of these objects has the previous settings.
    Built(Vec<Manifest>),
}

impl Interim {
    pub fn manifests(&self) -> &[Manifest] {
        if let Interim::Built(manifests) = self { manifests } else { &[] }
    }

    /// Returns whether the build succeeds without an object.
    pub fn lacks(&self, object: &Value) -> bool {
        matches!(self, Interim::Built(_)) && !object.name().is_empty() && self.copies(object).next().is_none()
    }

    fn copies<'a>(&'a self, object: &'a Value) -> impl Iterator<Item = &'a Manifest> {
        self.manifests().iter().filter(move |other| {
            other.name() == object.name() && identity(&other.value, "default") == identity(object, "default")
        })
    }

    /// Returns the current entries with the existing objects in their interim form, unless that changes none of them.
    pub fn entries<'a>(
        old: Revision,
        new: Revision<'a>,
        pairing: &Pairing,
        version: Version,
    ) -> Option<Vec<Entry<'a>>> {
        let mut entries = new.entries.to_vec();
        let mut is_changed = false;
        for (entry, previous) in entries.iter_mut().zip(&pairing.previous) {
            let Entry { index, manifest, deployer } = *entry;
            let phase = manifest.phase.unwrap_or(Phase::Upgrade);
            let applies = |copy: &&Manifest| copy.exists_in(version) && copy.phase.is_none_or(|own| own == phase);
            if let Some(previous) = previous
                && let Some(manifest) = deployer.interim.copies(&manifest.value).find(applies)
                && let Some(deployer) = manifest.deployers.first()
            {
                is_changed |= manifest.value != old.entries[*previous].manifest.value;
                *entry = Entry { index, manifest, deployer };
            }
        }
        is_changed.then_some(entries)
    }
}
