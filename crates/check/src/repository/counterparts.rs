//! Finds the directories that the paths of `--previous` are copies of. Their order and names do not show that.

use super::{Sources, paths};
use crate::input::{Exclusions, files};
use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};

/// Pairs each copy with its original, or with an empty path, which no anchored exclusion matches.
pub(super) fn find(copies: &[PathBuf], current: &Sources) -> Vec<(PathBuf, PathBuf)> {
    if current.exclude.is_empty() {
        return Vec::new();
    }
    let list = |named: &[PathBuf]| -> BTreeSet<_> {
        files::select(named, &Exclusions::default()).paths().iter().map(paths::canonical).collect()
    };
    let earlier = list(copies);
    let present = &list(&current.paths) - &earlier;
    let copies = copies.iter().flat_map(|copy| copy.canonicalize());
    copies.map(|copy| (copy.clone(), original(&copy, &earlier, &present).unwrap_or_default())).collect()
}

/// Returns the directory that has more of a copy's files than any other.
fn original(copy: &Path, earlier: &BTreeSet<PathBuf>, present: &BTreeSet<PathBuf>) -> Option<PathBuf> {
    let mut shared = BTreeMap::<&Path, usize>::new();
    for file in present {
        let is_copied = |top: &&Path| file.strip_prefix(top).is_ok_and(|name| earlier.contains(&copy.join(name)));
        file.ancestors().filter(is_copied).for_each(|top| *shared.entry(top).or_default() += 1);
    }
    let most = *shared.values().max()?;
    shared.retain(|_, count| *count == most);
    shared.keys().next().filter(|_| shared.len() == 1).map(|top| top.to_path_buf())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_files_of_a_copy_identify_its_original() {
        let set = |text: &str| text.split(' ').map(PathBuf::from).collect();
        let present = set("/new/a /new/apps/a /new/apps/b /new/infra/a");
        for (earlier, wanted) in [
            ("/old/a /old/b", Some("/new/apps")),
            ("/old/a /old/apps/a", Some("/new")),
            ("/old/a", None),
            ("/old/c", None),
        ] {
            assert_eq!(original(Path::new("/old"), &set(earlier), &present), wanted.map(PathBuf::from), "{earlier}");
        }
    }
}
