//! Path arithmetic. Builds work with canonical paths, and findings name files as the user does.

pub(super) use super::expansion::{children, expand, is_pattern};
use super::work_tree::has_file;
use std::path::{Component, Path, PathBuf};

/// Translates canonical paths into the names that findings use.
pub(crate) struct Names {
    /// The canonical and the given form of each directory that the user named.
    roots: Vec<(PathBuf, PathBuf)>,
    /// The canonical form of each file and directory that the user named.
    checked: Vec<PathBuf>,
    working_directory: PathBuf,
}

impl Names {
    pub fn new(paths: &[PathBuf]) -> Names {
        let root = |path: &PathBuf| {
            let directory = if path.is_dir() { path } else { path.parent()? };
            Some((Path::new(".").join(directory).canonicalize().ok()?, directory.to_owned()))
        };
        let mut roots: Vec<_> = paths.iter().filter_map(root).collect();
        roots.dedup();
        let checked = paths.iter().flat_map(|path| path.canonicalize()).collect();
        Names { roots, checked, working_directory: std::env::current_dir().unwrap_or_default() }
    }

    pub fn of(&self, path: &Path) -> String {
        let named = self.roots.iter().find_map(|(root, given)| Some(given.join(path.strip_prefix(root).ok()?)));
        let name = named.unwrap_or_else(|| match self.roots.iter().all(|(_, given)| given.is_absolute()) {
            true => path.to_owned(),
            false => relative(&self.working_directory, path),
        });
        match name.components().as_path().display().to_string() {
            name if name.is_empty() => ".".to_owned(),
            name => name,
        }
    }

    /// Returns the canonical form of the user's paths.
    pub fn checked(&self) -> &[PathBuf] {
        &self.checked
    }

    /// Returns the closest directory that contains all of the user's paths.
    pub fn common_directory(&self) -> &Path {
        let contains_all = |directory: &&Path| self.roots.iter().all(|(root, _)| root.starts_with(directory));
        self.roots.first().and_then(|(first, _)| first.ancestors().find(contains_all)).unwrap_or(Path::new("/"))
    }

    /// Returns whether a file, as findings name it, is a pipe or one that the user has named.
    pub fn is_named_file(&self, file: &str) -> bool {
        let is_only_named =
            |path: PathBuf| self.checked.contains(&path) && path.parent().is_none_or(|it| !self.is_checked(it));
        Path::new(file).canonicalize().map_or(true, is_only_named)
    }

    /// Returns whether the user's paths include a canonical path.
    pub fn is_checked(&self, path: &Path) -> bool {
        self.checked.iter().any(|named| path.starts_with(named))
    }

    /// Returns the directories that can be the root of a GitOps source, which is not always that of the repository:
    /// each one above `file`, from the top down.
    pub fn possible_roots(&self, file: &str) -> Vec<PathBuf> {
        let file = canonical(file);
        let Some(top) = self.top_of(&file) else { return Vec::new() };
        let roots: Vec<_> = file.ancestors().skip(1).filter(|root| root.starts_with(top)).collect();
        roots.into_iter().rev().map(Path::to_owned).collect()
    }

    /// Returns one of the [possible roots](Self::possible_roots), and the canonical form of the first of `paths` below
    /// it that is wanted. A directory without files is not found, because Git cannot commit it.
    pub fn find(&self, file: &str, paths: &[PathBuf], is_wanted: impl Fn(&Path) -> bool) -> Option<(PathBuf, PathBuf)> {
        let roots = self.possible_roots(file);
        let pairs = roots.iter().flat_map(|root| paths.iter().map(move |path| (root, root.join(path))));
        pairs
            .filter_map(|(root, path)| Some((root.to_owned(), path.canonicalize().ok()?)))
            .find(|(_, path)| is_wanted(path) && has_file(path))
    }

    /// Returns whether a source's root is a guess: a subdirectory of a Git work tree that is checked as a whole.
    pub fn is_guessed_root(&self, root: &Path) -> bool {
        let top = root.ancestors().find(|directory| directory.join(".git").exists());
        top.is_some_and(|top| top != root && self.is_checked(top))
    }

    /// Like [`Self::top_of`], for a file as findings name it.
    pub fn top(&self, file: &str) -> Option<PathBuf> {
        self.top_of(&Path::new(file).canonicalize().ok()?).map(Path::to_owned)
    }

    /// Returns the top of the repository that contains a file: the Git work tree, or else the working directory or
    /// the outermost directory that the user named.
    fn top_of<'p>(&self, file: &'p Path) -> Option<&'p Path> {
        let is_named = |directory: &&Path| self.roots.iter().any(|(root, _)| root == directory);
        let outermost =
            file.ancestors().filter(|directory| *directory == self.working_directory || is_named(directory));
        file.ancestors().find(|directory| directory.join(".git").exists()).or(outermost.last())
    }
}

/// Resolves `.` and `..` without following links, as kustomize does.
pub(crate) fn clean(path: &Path) -> PathBuf {
    let mut out = PathBuf::new();
    for component in path.components() {
        match component {
            Component::ParentDir => drop(out.pop()),
            Component::CurDir => {}
            other => out.push(other),
        }
    }
    out
}

/// Returns the path from one absolute path to another.
pub(super) fn relative(from: &Path, to: &Path) -> PathBuf {
    let shared = shared_depth(from, to);
    from.components().skip(shared).map(|_| Component::ParentDir).chain(to.components().skip(shared)).collect()
}

/// Returns the number of leading components that two paths have in common.
pub(super) fn shared_depth(a: &Path, b: &Path) -> usize {
    a.components().zip(b.components()).take_while(|(a, b)| a == b).count()
}

/// Returns the canonical form of a path, or an empty path if it does not exist.
pub(super) fn canonical(path: impl AsRef<Path>) -> PathBuf {
    path.as_ref().canonicalize().unwrap_or_default()
}

/// Returns whether a path exists in a directory, or may do so once its unknown parts have values.
pub(super) fn may_exist(directory: &Path, written: &str) -> bool {
    crate::unknown::has_placeholder(written) || directory.join(written).exists()
}

pub(super) fn is_hidden_directory(path: &Path) -> bool {
    path.file_name().is_some_and(|name| name.as_encoded_bytes().starts_with(b".")) && path.is_dir()
}

/// Returns a path of a source, relative to its root.
pub(super) fn within(written: &str) -> PathBuf {
    clean(Path::new(written.trim_start_matches('/')))
}
