//! Reads a repository as it was at a Git revision.

use ::check::internal::{
    Configuration, Inventory, Sources, git_in, may_be_manifest, may_interfere, unreported_manifests,
};
use object::{Value, yaml};
use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

/// The keys of the configuration file that decide how objects are built.
const BUILD_KEYS: [&str; 4] = ["charts", "namespace", "values", "variables"];
/// The keys that select files. An edit of one can hide only the edits of other files.
const SELECTION_KEYS: [&str; 3] = ["exclude", "paths", "schemas"];

/// Why a revision cannot be read.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    #[error("--base needs files or directories, not standard input")]
    StandardInput,
    #[error("failed to run git: {0}")]
    NoGit(std::io::Error),
    #[error("--base needs a Git work tree: {0}")]
    NoWorkTree(String),
    #[error("--base: {0} is not a commit of this repository; in a shallow clone, fetch it first")]
    UnknownRevision(String),
    #[error("failed to check out the base revision: {0}")]
    Git(String),
    #[error("failed to check out the base revision: {0}")]
    Io(#[from] std::io::Error),
}

/// A temporary copy of the files of one commit.
pub struct Revision {
    /// The commit, abbreviated.
    pub commit: String,
    /// False if the commit is the named one only because the clone has no merge base.
    pub is_merge_base: bool,
    /// The user's name of the revision, and its commit.
    named: (String, String),
    /// The paths of the submodules that have changed since, and of which a version is not available.
    unread: Vec<String>,
    /// The files that a sparse checkout leaves out. The copy lacks them too.
    pub omitted: BTreeSet<String>,
    /// The user's paths that only this revision has.
    pub deleted: Vec<PathBuf>,
    /// The canonical top of the user's work tree.
    pub top: PathBuf,
    /// The top of the copy.
    copy: PathBuf,
    _directory: tempfile::TempDir,
}

impl Revision {
    /// Checks out the commit at which the work tree has diverged from `revision`. A merge changes only what came after it.
    /// A shallow clone may lack that commit, and then `revision` itself is used. The user's index is not touched.
    pub fn check_out(sources: &Sources, revision: &str) -> Result<Self, Error> {
        if sources.paths.iter().any(|path| path == Path::new("-")) {
            return Err(Error::StandardInput);
        }
        let top = work_tree(&sources.paths)?;
        let named = git(&top, &["rev-parse", "--verify", "--end-of-options", &format!("{revision}^{{commit}}")], None)?;
        let named = named.map_err(|_| Error::UnknownRevision(revision.to_owned()))?;
        let merge_base = git(&top, &["merge-base", &named, "HEAD"], None)?;
        let (is_merge_base, commit) = (merge_base.is_ok(), merge_base.unwrap_or_else(|_| named.clone()));

        let directory = tempfile::Builder::new().prefix("stanchion-").tempdir()?;
        let (copy, index) = (directory.path().canonicalize()?.join("base"), directory.path().join("index"));
        std::fs::create_dir_all(copy.join(".git"))?;
        let unread = copy_commit(&top, &commit, &copy, &index)?;
        let omitted = remove_omitted(&top, &copy)?;
        copy_built_dependencies(&top, &copy)?;
        // The remotes decide which sources are this repository.
        let configuration = git(&top, &["rev-parse", "--git-path", "config"], None)?.map_err(Error::Git)?;
        if top.join(&configuration).is_file() {
            std::fs::copy(top.join(configuration), copy.join(".git/config"))?;
        }
        let inner = std::env::current_dir()?.strip_prefix(&top).map(|inner| copy.join(inner)).ok();
        let is_deleted = |path: &&PathBuf| {
            let previous = inner.as_ref().and_then(|inner| inner.join(path).canonicalize().ok());
            path.symlink_metadata().is_err() && previous.is_some_and(|previous| previous.starts_with(&copy))
        };
        Ok(Revision {
            deleted: sources.paths.iter().filter(is_deleted).cloned().collect(),
            commit: commit.chars().take(12).collect(),
            is_merge_base,
            named: (revision.to_owned(), named),
            unread,
            omitted,
            top,
            copy,
            _directory: directory,
        })
    }

    /// Returns the paths whose changes a comparison with the copy does not show, each with the reason and the remedy.
    pub fn uncompared(
        &self,
        sources: &Sources,
        previous: &Inventory,
        current: &Inventory,
        configuration: Option<&Path>,
    ) -> Result<Vec<(String, String)>, Error> {
        let paths = &sources.paths;
        let reason = "the submodule has changed, which can delete data, and its previous commit is not available or its new one is not checked out; fetch and update it";
        let mut found = Vec::from_iter(self.unread.iter().map(|path| (path.clone(), reason.to_owned())));
        let reason = format!(
            "this path is outside the work tree {}; review it alone, or move it to --schemas",
            self.top.display()
        );
        let outside = paths.iter().filter(|path| path.canonicalize().is_ok_and(|path| !path.starts_with(&self.top)));
        found.extend(outside.map(|path| (path.display().to_string(), reason.clone())));
        if !self.omitted.is_empty() {
            let arguments = ["diff", "-z", "--cached", "--name-only", "--no-renames", &self.commit, "--"];
            let staged = git(&self.top, &arguments, None)?.map_err(Error::Git)?;
            let reason = "the change edits this file, but the sparse checkout leaves it out; check it out";
            let unseen =
                staged.split('\0').filter(|file| self.omitted.contains(*file) && may_be_manifest(file.as_ref()));
            found.extend(unseen.map(|file| (file.to_owned(), reason.to_owned())));
        }
        let reason = "the change removes or renames this path, which can delete data; check a directory that both revisions have";
        found.extend(
            self.former_paths(&unreported_manifests(previous, current), paths)
                .iter()
                .map(|path| (path.display().to_string(), reason.to_owned())),
        );
        let arguments = ["diff", "-z", "--name-only", "--no-renames", &self.commit, &self.named.1, "--"];
        let later = git(&self.top, &arguments, None)?.map_err(Error::Git)?;
        if may_interfere(sources, previous, current, &Vec::from_iter(later.split_terminator('\0').map(Path::new))) {
            let reason = "the base has later changes to the inputs of this check, and the merged files can delete data; merge it first";
            found.push((self.named.0.clone(), reason.to_owned()));
        }
        if later.split_terminator('\0').any(|file| may_be_manifest(file.as_ref())) && self.is_unchanged()? {
            let reason = "the checkout is only an earlier commit of the base, and deploying it can delete data; to review a rollback, commit it on top of the base";
            found.push((self.named.0.clone(), reason.to_owned()));
        }
        let in_copy = |path: &PathBuf| {
            Configuration::find(&self.copy.join(path.canonicalize().ok()?.strip_prefix(&self.top).ok()?))
        };
        let deleted = || [PathBuf::from(".")].iter().chain(paths).find_map(in_copy);
        let file = configuration.map_or_else(deleted, |file| file.canonicalize().ok()).unwrap_or_default();
        let Ok(file) = file.strip_prefix(&self.copy).or(file.strip_prefix(&self.top)) else { return Ok(found) };
        let [before, after] = [&self.copy, &self.top]
            .map(|top| yaml::parse(&std::fs::read(top.join(file)).unwrap_or_default()).unwrap_or_default());
        let Some(key) = BUILD_KEYS.iter().chain(&SELECTION_KEYS).find(|key| before.get(key) != after.get(key)) else {
            return Ok(found);
        };
        let arguments = ["diff", "-z", "--name-only", "--no-renames", "--diff-filter=DMT", &self.commit, "--"];
        let edited = git(&self.top, &arguments, None)?.map_err(Error::Git)?;
        let is_built = BUILD_KEYS.contains(key);
        if is_built || edited.split_terminator('\0').any(|other| Path::new(other) != file) {
            let remedy = if is_built { "restore it" } else { "edit it in a change of its own" };
            let reason = format!(
                "both revisions are built with the new value of `{key}`, which can hide a deletion of data; {remedy}"
            );
            found.push((file.display().to_string(), reason));
        }
        Ok(found)
    }

    /// Returns whether the work tree is a clean checkout of this commit.
    fn is_unchanged(&self) -> Result<bool, Error> {
        let run = |arguments: &[&str]| git(&self.top, arguments, None)?.map_err(Error::Git);
        let is_head = run(&["rev-parse", "HEAD"]).is_ok_and(|head| head.starts_with(&self.commit));
        Ok(is_head && run(&["--no-optional-locks", "status", "--porcelain"])?.is_empty())
    }

    /// Returns the removed paths with manifests that the same command may have named before the change. A new path can be
    /// any of them under another name, and a pattern such as `apps/*` names only those that remain.
    fn former_paths<'a>(&self, unreported: &[&'a Path], paths: &[PathBuf]) -> BTreeSet<&'a Path> {
        let checked = Vec::from_iter(paths.iter().flat_map(|path| path.canonicalize()));
        let has_new =
            checked.iter().flat_map(|path| path.strip_prefix(&self.top)).any(|path| !self.copy.join(path).exists());
        let is_visible = |path: &Path| !path.iter().any(|name| name.as_encoded_bytes().starts_with(b"."));
        let fits_pattern = |removed: &Path| {
            let siblings = std::fs::read_dir(self.top.join(removed).with_file_name("")).into_iter().flatten().flatten();
            let siblings = siblings.filter(|it| is_visible(it.file_name().as_ref())).map(|it| it.path());
            let is_directory = self.copy.join(removed).is_dir();
            let mut alike = siblings
                .filter(|it| if is_directory { it.is_dir() } else { it.extension() == removed.extension() })
                .peekable();
            alike.peek().is_some() && alike.all(|sibling| checked.iter().any(|path| path.starts_with(&sibling)))
        };
        let outermost = |file: &'a Path| file.ancestors().take_while(|path| !self.top.join(path).exists()).last();
        let mut removed = BTreeSet::from_iter(unreported.iter().copied().filter_map(outermost));
        removed.retain(|path| has_new || fits_pattern(path));
        removed
    }

    /// Returns the starts of absolute file names in the copy and in the work tree.
    pub fn prefixes(&self) -> Vec<String> {
        [&self.copy, &self.top].map(|top| format!("{}/", top.display())).into()
    }

    /// Calls `read` with the same sources in the copy. The working directory is changed meanwhile, so that relative paths,
    /// and with them the names of files and clusters, are the same in both revisions.
    pub fn read<T>(&self, current: &Sources, read: impl FnOnce(&Sources) -> T) -> Result<T, Error> {
        let working_directory = std::env::current_dir()?;
        let counterpart = |path: &Path| Some(self.copy.join(path.strip_prefix(&self.top).ok()?));
        let inner = counterpart(&working_directory);
        // A path that the revision lacks is new, and is left out.
        let moved = |path: &PathBuf| {
            let canonical = path.canonicalize().ok()?;
            let Some(copy) = counterpart(&canonical) else { return Some(canonical) };
            // A link can have another target in the revision.
            let own = inner.as_ref().and_then(|inner| inner.join(path).canonicalize().ok());
            let is_same = own.is_some_and(|own| own.starts_with(&self.copy));
            if is_same { Some(path.clone()) } else { Some(copy).filter(|copy| copy.exists()) }
        };
        inner.iter().try_for_each(std::fs::create_dir_all)?;
        let all = |paths: &[PathBuf]| paths.iter().filter_map(moved).collect::<Vec<_>>();
        let mut sources = Sources {
            paths: [all(&current.paths), self.deleted.clone()].concat(),
            reserved: all(&current.reserved),
            schemas: all(&current.schemas),
            values: all(&current.values),
            work_tree: Some(self.copy.clone()),
            ..current.clone()
        };
        sources.charts.retain_mut(|chart| {
            let had_values = !chart.values.is_empty();
            chart.values = all(&chart.values);
            let is_new_release = had_values && chart.values.is_empty();
            moved(&chart.path).map(|path| chart.path = path).is_some() && !is_new_release
        });
        inner.iter().try_for_each(std::env::set_current_dir)?;
        let result = read(&sources);
        std::env::set_current_dir(working_directory)?;
        Ok(result)
    }
}

/// Returns the canonical top of the work tree to review. Of those that have one of the paths, that is the outermost one,
/// preferably with the working directory. A submodule is a part of its superproject, unless the command runs within it.
fn work_tree(paths: &[PathBuf]) -> Result<PathBuf, Error> {
    let working_directory = std::env::current_dir()?;
    let (mut tops, mut failure) = (Vec::<PathBuf>::new(), String::new());
    for path in paths.iter().map(|path| Path::new(".").join(path)) {
        let inside = path.ancestors().find(|path| path.is_dir()).unwrap_or(Path::new(".")).canonicalize()?;
        if tops.iter().any(|top| inside.starts_with(top) && working_directory.starts_with(top)) {
            continue;
        }
        let mut top = match git(&inside, &["rev-parse", "--show-toplevel"], None)? {
            Ok(top) => Path::new(&top).canonicalize()?,
            Err(message) => {
                failure = message;
                continue;
            }
        };
        while !working_directory.starts_with(&top)
            && let Ok(outer) = git(&top, &["rev-parse", "--show-superproject-working-tree"], None)?
            && !outer.is_empty()
        {
            top = Path::new(&outer).canonicalize()?;
        }
        tops.push(top);
    }
    let rank = |top: &PathBuf| (!working_directory.starts_with(top), top.iter().count());
    tops.into_iter().min_by_key(rank).ok_or(Error::NoWorkTree(failure))
}

/// Writes the files of a commit to `copy`, with the submodules whose commits the work tree at `top` has. Returns the paths of
/// the changed submodules that lack that commit, or whose present one is not checked out.
fn copy_commit(top: &Path, commit: &str, copy: &Path, index: &Path) -> Result<Vec<String>, Error> {
    let run = |arguments: &[&str]| git(top, arguments, Some(index))?.map_err(Error::Git);
    run(&["read-tree", "--no-sparse-checkout", commit])?;
    run(&["checkout-index", "--all", &format!("--prefix={}/", copy.display())])?;
    let entries = run(&["ls-files", "-z", "--stage"])?;
    let mut unread = Vec::new();
    for (commit, path) in entries.split('\0').filter_map(|entry| entry.strip_prefix("160000 ")?.split_once(" 0\t")) {
        let submodule = top.join(path);
        let recorded = git(top, &["rev-parse", "--verify", &format!(":0:{path}")], None)?;
        let is_changed = recorded.as_deref() != Ok(commit);
        let is_available =
            submodule.join(".git").exists() && git(&submodule, &["cat-file", "-e", commit], None)?.is_ok();
        if is_available {
            let nested = copy_commit(&submodule, commit, &copy.join(path), index)?;
            unread.extend(nested.into_iter().map(|inner| format!("{path}/{inner}")));
        }
        if is_changed && (!is_available || git(&submodule, &["rev-parse", "HEAD"], None)? != recorded) {
            unread.push(path.to_owned());
        }
    }
    Ok(unread)
}

/// Removes the files that a sparse checkout leaves out from the copy, and returns them. The change has not deleted them.
fn remove_omitted(top: &Path, copy: &Path) -> Result<BTreeSet<String>, Error> {
    let entries = git(top, &["ls-files", "-z", "-t"], None)?.map_err(Error::Git)?;
    let skipped = entries.split('\0').filter_map(|entry| entry.strip_prefix("S "));
    let omitted = BTreeSet::from_iter(skipped.filter(|file| !top.join(file).exists()).map(str::to_owned));
    for path in omitted.iter().map(|file| copy.join(file)) {
        if path.symlink_metadata().is_ok_and(|metadata| !metadata.is_dir()) {
            std::fs::remove_file(path)?;
        }
    }
    Ok(omitted)
}

/// Copies the archives of `helm dependency build`, which Git does not track, for each chart whose dependencies are the
/// same in both revisions. A local dependency is built from each revision's own directory instead.
fn copy_built_dependencies(top: &Path, copy: &Path) -> Result<(), Error> {
    let dependencies = |file: PathBuf| yaml::parse(&std::fs::read(file).ok()?).ok()?.remove_at(&["dependencies"]);
    let is_missing = |archive: &&Path| {
        let Some(chart) = archive.ancestors().nth(2) else { return false };
        let [before, after] = [copy, top].map(|top| {
            ["Chart.yaml", "requirements.yaml", "Chart.lock"].map(|name| dependencies(top.join(chart).join(name)))
        });
        // The lock file is often untracked too.
        let is_same = before[..2] == after[..2] && (before[2].is_none() || before[2] == after[2]);
        let mut listed = before.iter().flatten().filter_map(Value::as_array).flatten();
        is_same
            && !listed.any(|dependency| is_built_locally(archive, dependency))
            && before.iter().any(Option::is_some)
            && !copy.join(chart).join("charts").exists()
    };
    let untracked =
        git(top, &["ls-files", "-z", "--others", "--", ":(glob)**/charts/*.tgz"], None)?.map_err(Error::Git)?;
    let archives: Vec<&Path> = untracked.split('\0').map(Path::new).filter(is_missing).collect();
    for archive in archives {
        std::fs::create_dir_all(copy.join(archive).with_file_name(""))?;
        std::fs::copy(top.join(archive), copy.join(archive))?;
    }
    Ok(())
}

/// Returns whether an archive is that of a dependency with a `file://` path.
fn is_built_locally(archive: &Path, dependency: &Value) -> bool {
    let [name, repository] = ["name", "repository"].map(|key| dependency.str_at(&[key]).unwrap_or_default());
    let file = archive.file_name().and_then(|file| file.to_str());
    let version = file.and_then(|file| file.strip_prefix(name)?.strip_prefix('-'));
    repository.starts_with("file://")
        && version.is_some_and(|version| version.starts_with(|c: char| c.is_ascii_digit()))
}

/// Returns Git's output, or its error message.
fn git(directory: &Path, arguments: &[&str], index: Option<&Path>) -> Result<Result<String, String>, Error> {
    let mut command = git_in(directory);
    command.args(arguments).envs(index.map(|index| ("GIT_INDEX_FILE", index)));
    let output = command.output().map_err(Error::NoGit)?;
    let text = |bytes: &[u8]| String::from_utf8_lossy(bytes).trim_end().to_owned();
    Ok(if output.status.success() { Ok(text(&output.stdout)) } else { Err(text(&output.stderr)) })
}
