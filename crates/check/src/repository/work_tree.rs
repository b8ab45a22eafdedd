//! Distinguishes the paths that a commit of the work tree would have from those that exist only on this disk.

use super::process;
use std::collections::{BTreeSet, HashMap};
use std::ffi::OsStr;
use std::os::unix::ffi::OsStrExt;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::{Mutex, PoisonError};
use std::time::Duration;

/// The files that Git tracks or would add, by the top of their work tree.
pub(super) struct WorkTrees {
    /// The entry is `None` if Git cannot list the files, as in the copy of a previous revision.
    listings: Mutex<HashMap<PathBuf, Option<BTreeSet<PathBuf>>>>,
    timeout: Duration,
}

impl WorkTrees {
    pub fn new(timeout: Duration) -> Self {
        WorkTrees { listings: Mutex::default(), timeout }
    }

    /// Returns whether a path below `top` is a file that Git does not ignore, or a directory with such a file.
    pub fn has(&self, top: &Path, path: &Path) -> bool {
        let mut listings = self.listings.lock().unwrap_or_else(PoisonError::into_inner);
        match listings.entry(top.to_owned()).or_insert_with(|| self.list(top)) {
            // Git lists a submodule or a link without its content.
            Some(files) if !path.ancestors().any(|ancestor| files.contains(ancestor)) => {
                let mut below = files.range(path.to_owned()..).take_while(|file| file.starts_with(path));
                below.any(|file| has_file(&top.join(file)))
            }
            _ => has_file(&top.join(path)),
        }
    }

    /// Returns whether a canonical path has files, but only such that Git ignores.
    pub fn ignores(&self, path: &Path) -> bool {
        let top = path.ancestors().find(|directory| directory.join(".git").exists());
        top.is_some_and(|top| path.strip_prefix(top).is_ok_and(|inner| !self.has(top, inner))) && has_file(path)
    }

    fn list(&self, top: &Path) -> Option<BTreeSet<PathBuf>> {
        let mut git = git_in(top);
        git.args(["ls-files", "-z", "--cached", "--others", "--exclude-standard"]);
        // Git must not use a repository above `top`.
        git.env("GIT_CEILING_DIRECTORIES", top.parent().unwrap_or(top));
        let output = process::run(&mut git, self.timeout).ok()?;
        let names = output.split(|byte| *byte == 0).filter(|name| !name.is_empty());
        Some(names.map(|name| PathBuf::from(OsStr::from_bytes(name))).collect())
    }
}

/// Returns a Git command for the repository that has a directory. A running hook would otherwise select its own.
pub fn git_in(directory: &Path) -> Command {
    let mut git = Command::new("git");
    git.current_dir(directory);
    for variable in ["GIT_COMMON_DIR", "GIT_DIR", "GIT_INDEX_FILE", "GIT_WORK_TREE"] {
        git.env_remove(variable);
    }
    git
}

/// Returns the text of a work tree's Git configuration. In a linked work tree or a submodule, `.git` names another directory.
pub(super) fn configuration(top: &Path) -> Option<String> {
    let mut directory = top.join(".git");
    if let Ok(link) = std::fs::read_to_string(&directory) {
        directory = top.join(link.strip_prefix("gitdir:")?.trim());
    }
    if let Ok(common) = std::fs::read_to_string(directory.join("commondir")) {
        directory.push(common.trim());
    }
    std::fs::read_to_string(directory.join("config")).ok()
}

/// Returns the directories that the `.gitmodules` of a work tree lists.
pub(super) fn submodules(top: &Path) -> Vec<PathBuf> {
    let text = std::fs::read_to_string(top.join(".gitmodules")).unwrap_or_default();
    text.lines().filter_map(|line| line.trim().strip_prefix("path = ")).map(|path| top.join(path)).collect()
}

/// Returns whether a path is a file or a link, or a directory that contains one.
pub(super) fn has_file(path: &Path) -> bool {
    let mut entries = std::iter::once(path).flat_map(std::fs::read_dir).flatten().flatten();
    path.symlink_metadata().is_ok_and(|metadata| !metadata.is_dir() || entries.any(|entry| has_file(&entry.path())))
}
