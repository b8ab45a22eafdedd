//! Path arithmetic. Builds work with canonical paths, and findings name files as the user does.

use std::path::{Component, Path, PathBuf};

/// Translates canonical paths into the names that findings use.
pub(super) struct Names {
    /// The canonical and the given form of each directory that the user named.
    roots: Vec<(PathBuf, PathBuf)>,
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
        Names { roots, working_directory: std::env::current_dir().unwrap_or_default() }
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

    /// Returns the top of the repository that contains a file: the Git work tree, or else the working directory or
    /// the outermost directory that the user named.
    pub fn top_of<'p>(&self, file: &'p Path) -> Option<&'p Path> {
        let is_named = |directory: &&Path| self.roots.iter().any(|(root, _)| root == directory);
        let outermost =
            file.ancestors().filter(|directory| *directory == self.working_directory || is_named(directory));
        file.ancestors().find(|directory| directory.join(".git").exists()).or(outermost.last())
    }
}

/// Resolves `.` and `..` without following links, as kustomize does.
pub(super) fn clean(path: &Path) -> PathBuf {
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
    let shared = from.components().zip(to.components()).take_while(|(a, b)| a == b).count();
    from.components().skip(shared).map(|_| Component::ParentDir).chain(to.components().skip(shared)).collect()
}
