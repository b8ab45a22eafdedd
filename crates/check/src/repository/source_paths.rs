//! Decides whether a path that was not found is a mistake, or belongs to another repository.
//!
//! A checkout often has no remote, or that of a fork. So a source also counts as this repository if most of the paths
//! that it is used with exist. A path that the previous revision has found was removed by the change.

use super::helm::Owner;
use super::paths::{self, Names};
use super::{Build, Context};
use crate::coverage::Gap;
use crate::finding::{Finding, Severity};
use crate::input::files;
use object::Value;
use object::internal::spelling::nearest;
use std::collections::{BTreeSet, HashSet};
use std::path::Path;

/// A repository at a revision.
#[derive(Clone, PartialEq)]
pub(super) struct GitSource {
    /// The normalized URL, or the name of a Flux source.
    pub name: String,
    /// The normalized URL.
    pub url: String,
    /// Empty for the default branch.
    pub revision: String,
    /// Whether it is this repository by its name or by a remote of the checkout.
    pub is_own: bool,
    /// Whether it is the default branch of a remote.
    pub is_remote: bool,
    /// Whether a remote of the checkout has the name of its repository, if that can be told.
    pub has_own_name: Option<bool>,
    /// Whether it is another branch than the default one, in a repository that is none of the checkout's remotes.
    pub is_branch_of_fork: bool,
    /// Why its files probably differ from those of the checkout.
    pub mismatch: Option<&'static str>,
    /// The other settings that can add files to it or remove some.
    pub settings: Vec<Value>,
}

/// A path that an object expects in a source.
#[derive(Clone)]
pub(super) struct SourcePath {
    source: GitSource,
    pub path: String,
    /// If it was not found: a finding without a message, with the highest severity that it can have.
    pub missing: Option<Finding>,
}

impl SourcePath {
    /// Returns the URL and the revision of its source, unless that follows the default branch.
    pub fn pin(&self) -> Option<(String, String)> {
        (!self.source.revision.is_empty()).then(|| (self.source.url.clone(), self.source.revision.clone()))
    }
}

impl GitSource {
    /// `file` is any file of the checkout.
    pub fn new(url: &str, revision: &str, file: &str, names: &Names) -> Self {
        let name = normalize(url);
        let is_default = ["", "HEAD", "main", "master"].contains(&revision.trim_start_matches("refs/heads/"));
        let remotes = remotes(file, names);
        let is_own = is_default && remotes.contains(&name);
        // Forks and mirrors keep the last part of the name.
        let is_namesake = |remote: &String| remote.rsplit('/').next() == name.rsplit('/').next();
        let is_known = name.contains('/') && !name.contains(['$', '{']) && !crate::unknown::has_placeholder(&name);
        let is_commit = revision.len() >= 7 && revision.bytes().all(|byte| byte.is_ascii_hexdigit());
        let is_tag = revision.contains('.')
            && revision
                .trim_start_matches("refs/tags/")
                .trim_start_matches('v')
                .starts_with(|c: char| c.is_ascii_digit());
        let has_own_name = (is_known && !remotes.is_empty()).then(|| remotes.iter().any(is_namesake));
        let mismatch = match has_own_name {
            Some(false) => Some("no Git remote of this checkout has the name of the source's repository"),
            Some(true) | None => (is_commit || is_tag).then_some("the source is pinned to a tag or a commit"),
        };
        GitSource {
            has_own_name,
            is_branch_of_fork: !is_default && has_own_name.is_some() && !remotes.contains(&name),
            url: name.clone(),
            name,
            revision: if is_default { "" } else { revision }.to_owned(),
            is_own,
            is_remote: is_own,
            mismatch,
            settings: Vec::new(),
        }
    }

    pub fn found(&self, path: &str) -> SourcePath {
        SourcePath { source: self.clone(), path: path.to_owned(), missing: None }
    }

    /// Returns the record of a path in a field of `owner` that was not found.
    pub fn missing(&self, path: &str, owner: &Owner, field: &str, severity: Severity) -> SourcePath {
        let missing = Some(owner.finding(severity.at_most(severity_of_missing(path)), field, ""));
        SourcePath { source: self.clone(), path: owner.manifest.unknowns.restore(path), missing }
    }
}

/// Returns the normalized URLs of the remotes of the checkout that has `file`.
pub(super) fn remotes(file: &str, names: &Names) -> Vec<String> {
    let configuration = names.top(file).and_then(|top| super::work_tree::configuration(&top));
    let urls = configuration.iter().flat_map(|text| text.lines()).filter_map(|it| it.trim().strip_prefix("url = "));
    urls.filter(|url| url.contains(':') && !url.starts_with("file:")).map(normalize).collect()
}

/// Returns the highest severity of a missing path, which a variable or Flux's bootstrap may explain.
pub(super) fn severity_of_missing(path: &str) -> Severity {
    if crate::unknown::has_placeholder(path) || path.contains('$') {
        Severity::Note
    } else if super::flux::is_bootstrap_output(Path::new(path)) {
        Severity::Warning
    } else {
        Severity::Error
    }
}

/// Returns the host and the path of a Git URL, without credentials.
pub(super) fn normalize(url: &str) -> String {
    let address = url.rsplit("://").next().unwrap_or(url).rsplit('@').next().unwrap_or(url);
    address.trim_end_matches('/').trim_end_matches(".git").replace(':', "/").to_lowercase()
}

/// Adds a finding for each path of a build that was not found, and returns the sources of the others. `all` are the
/// paths of all builds.
pub(super) fn report(build: &mut Build, all: &[SourcePath], context: &Context<'_>) -> BTreeSet<(String, String)> {
    let mut revisions = BTreeSet::new();
    for SourcePath { source, path, missing } in &std::mem::take(&mut build.source_paths) {
        let settings = object::json::to_string(&source.settings.clone().into());
        let revision = (format!("{} {} {settings}", source.url, source.revision), path.clone());
        let Some(finding) = missing else {
            revisions.insert(revision);
            continue;
        };
        let [found, absent] = [false, true].map(|is_missing| {
            let same = all.iter().filter(|it| it.source == *source && it.missing.is_some() == is_missing);
            same.map(|it| &it.path).collect::<HashSet<_>>().len()
        });
        let (is_external, similar) = context.names.top(&finding.file).map_or((true, None), |top| inspect(&top, path));
        let is_proven = source.is_remote
            || source.is_own && similar.is_some()
            || found > absent
            || found == absent && source.revision.is_empty();
        let was_found = context.previous.iter().any(|old| old.revisions.contains(&revision));
        let severity = match finding.severity {
            _ if is_external || source.mismatch.is_some() && !source.is_own => Severity::Note,
            limit if was_found => limit,
            limit if is_proven && source.is_branch_of_fork => limit.at_most(Severity::Warning),
            limit if is_proven || limit == Severity::Note => limit,
            _ if source.is_own || similar.is_some() && source.revision.is_empty() => Severity::Warning,
            _ => Severity::Note,
        };
        let hint = similar.map(|name| format!("; did you mean {name}?")).unwrap_or_default();
        let with = |text: String| Finding { severity, message: text + &hint + &finding.message, ..finding.clone() };
        match severity {
            Severity::Error => build.findings.push(with(format!("the path {path:?} does not exist"))),
            Severity::Warning => {
                build.gap(Gap::OtherRepository, with(format!("not checked: the path {path:?} does not exist")))
            }
            _ => {
                let message =
                    format!("not checked: the path {path:?} of the source {} is not in this repository", source.name);
                build.gap(Gap::OtherRepository, with(message));
            }
        }
    }
    revisions
}

/// Returns whether a path is a source's root or in a submodule, and an existing path that differs in one similar name.
fn inspect(top: &Path, written: &str) -> (bool, Option<String>) {
    let path = paths::within(written);
    let is_external = path.as_os_str().is_empty()
        || super::work_tree::submodules(top).iter().any(|submodule| top.join(&path).starts_with(submodule));
    let similar = path.ancestors().filter(|part| !top.join(part).exists()).last().and_then(|absent| {
        let siblings = std::fs::read_dir(top.join(absent.parent()?)).ok()?.flatten();
        let siblings: Vec<String> = siblings.filter_map(|entry| entry.file_name().into_string().ok()).collect();
        let name = nearest(files::name(absent), siblings.iter().map(String::as_str))?;
        let corrected = paths::clean(&absent.with_file_name(name).join(path.strip_prefix(absent).ok()?));
        top.join(&corrected).exists().then(|| corrected.display().to_string())
    });
    (is_external, similar)
}
