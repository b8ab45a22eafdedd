//! Path arithmetic. Builds work with canonical paths, and findings name files as the user does.

pub(super) use super::expansion::{children, expand, is_pattern};
use super::work_tree::has_file;
use std::path::{Component, Path, PathBuf};

/// Translates canonical paths into the names that findings use.
pub(crate) struct Names {
    /// The canonical and the given form of each directory that the user named.
    roots: Vec<(PathBuf, PathBuf)>,
    /// The canonical form of each file and directory that the user named.
    named: Vec<PathBuf>,
    /// The paths in which roots are searched: the named ones, or the work tree that has them.
    checked: Vec<PathBuf>,
    /// Whether the paths outside the named directories are relative to the working directory.
    is_relative: bool,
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
        let named: Vec<_> = paths.iter().flat_map(|path| path.canonicalize()).collect();
        let is_relative = roots.iter().any(|(_, given)| given.is_relative());
        let working_directory = std::env::current_dir().unwrap_or_default();
        Names { roots, checked: named.clone(), named, is_relative, working_directory }
    }

    /// Adds the rest of a work tree to the checked paths. `selected` are the files to which the named paths lead, also
    /// through links.
    pub fn widened(mut self, top: &Path, selected: impl Iterator<Item = PathBuf>) -> Names {
        let linked = Vec::from_iter(selected.filter(|path| !self.is_named(path)));
        self.named.extend(linked);
        self.checked.retain(|path| !path.starts_with(top));
        self.checked.push(top.to_owned());
        // The previous revision can lack the named paths, and must still have the same names.
        self.is_relative = self.working_directory.starts_with(top);
        self
    }

    pub fn of(&self, path: &Path) -> String {
        let named = self.roots.iter().find_map(|(root, given)| Some(given.join(path.strip_prefix(root).ok()?)));
        let name = named.unwrap_or_else(|| match self.is_relative {
            true => relative(&self.working_directory, path),
            false => path.to_owned(),
        });
        match name.components().as_path().display().to_string() {
            name if name.is_empty() => ".".to_owned(),
            name => name,
        }
    }

    /// Returns whether the working directory is a subdirectory of a canonical one.
    pub fn runs_below(&self, directory: &Path) -> bool {
        self.working_directory != directory && self.working_directory.starts_with(directory)
    }

    /// Returns the absolute form of a name, without following links.
    pub fn locate(&self, name: &Path) -> PathBuf {
        clean(&self.working_directory.join(name))
    }

    /// Returns the canonical form of the user's paths.
    pub fn named(&self) -> &[PathBuf] {
        &self.named
    }

    /// Returns the canonical paths in which roots are searched.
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
    pub fn is_named(&self, path: &Path) -> bool {
        self.named.iter().any(|named| path.starts_with(named))
    }

    /// Returns whether roots are searched in a canonical path.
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
