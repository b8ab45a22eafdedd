//! Decides whether an object stays with its deployer, which for a root is not in the repository.
//!
//! Something applies the directory of a root, or one above it, and is assumed to prune. Its path and its settings are
//! unknown, so an object stays with it only if that holds for all of them.

use super::{Review, has_path};
use crate::input::files;
use crate::inventory::pairing::Revision;
use crate::inventory::{Deployer, Entry, Tool};
use std::path::{Path, PathBuf};

impl<'a> Review<'a> {
    /// Returns whether the previous deployer of an object has no reason to prune it, if `new` applies it after the change.
    pub(super) fn keeps_deployer(&self, before: &Entry<'a>, new: &Deployer) -> bool {
        let old = before.deployer;
        if old.tool != Tool::User {
            let has_same_release = [old.tool, new.tool] == [Tool::Helm; 2] && old.record_name() == new.record_name();
            return old.lasting_name() == new.lasting_name() || has_same_release;
        }
        // Input without a place in the repository, such as a pipe, stands for all that its deployer applies.
        let has_place = new.tool != Tool::User || new.root_file.is_some();
        let Some(root) = old.root_file.as_deref().filter(|_| has_place) else { return true };
        let is_beside = |file: &PathBuf| file.parent() == root.parent();
        let is_in_place = new.has_read(root)
            || new.root_file.as_ref().is_some_and(is_beside)
            || files::is_plain(root) && new.files.iter().any(is_beside);
        if is_in_place && !self.bypasses_new_kustomization(root, new) {
            return true;
        }
        // A deployer fails if its path no longer exists, and one of a higher directory still has the object.
        let is_left =
            |directory: &&Path| !new.root_file.iter().chain(&new.files).any(|file| file.starts_with(directory));
        root.ancestors().skip(1).take_while(is_left).last().is_some_and(|outermost| !has_path(self.files, outermost))
            && self.is_renamed(before, root, new)
    }

    /// Returns whether `new` is the removed root of an object under another path, rather than another environment. Its
    /// directory must be new. If a second root has the object too, the names tell them apart, so the name must stay.
    fn is_renamed(&self, before: &Entry<'a>, root: &Path, new: &Deployer) -> bool {
        let directory = new.top().root_file.as_deref().and_then(Path::parent);
        let directory_of = |entry: &Entry<'a>| entry.deployer.root_file.as_deref().and_then(Path::parent);
        let is_twin = |other: &Entry<'a>| {
            self.identity(other) == self.identity(before)
                && directory_of(other).is_some_and(|it| Some(it) != root.parent())
        };
        let mut deployed = self.old.entries.iter().filter(|other| !other.deployer.is_unused());
        let has_name = directory.and_then(Path::file_name) == root.parent().and_then(Path::file_name);
        !deployed.any(|other| directory_of(other) == directory || !has_name && is_twin(other))
    }

    /// Returns whether the change adds a kustomization beside a plain root, and `new` applies that file in another way. The
    /// deployer of the directory then builds the kustomization instead.
    fn bypasses_new_kustomization(&self, root: &Path, new: &Deployer) -> bool {
        let is_bypassed = |file: PathBuf| {
            let is_read = |revision: Revision| revision.deployers.iter().any(|other| other.files.contains(&file));
            !new.files.contains(&file) && is_read(self.new) && !is_read(self.old)
        };
        let mut beside = files::KUSTOMIZATIONS.iter().map(|name| root.with_file_name(name));
        new.tool != Tool::User && files::is_plain(root) && beside.any(is_bypassed)
    }
}
