//! The files that Flux leaves out of a source: `.sourceignore`, `spec.ignore`, `spec.sparseCheckout`, its built-in list,
//! symbolic links, submodules and the copy rules of an ArtifactGenerator.
//!
//! Unlike in Git, a later rule can include a file whose directory is excluded.

use super::artifact::CopyRule;
use crate::repository::fields::{is_true, list, text};
use crate::repository::{paths, wildcard, work_tree};
use object::Value;
use std::collections::HashMap;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, OnceLock, PoisonError};

/// The built-in rules of every source.
const OF_GIT: &str = ".git/\n.gitignore\n.gitmodules\n.gitattributes";
/// The rules of a source that has none of its own.
const DEFAULTS: &str = ".github/\n.circleci/\n.travis.yml\n.gitlab-ci.yml\nappveyor.yml\n.drone.yml\ncloudbuild.yaml
codeship-services.yml\ncodeship-steps.yml\n.goreleaser.yml\n.sops.yaml\n.flux.yaml
*.flv\n*.gif\n*.jpeg\n*.jpg\n*.png\n*.tar.gz\n*.wmv\n*.zip";

/// The rules of one source.
pub(in crate::repository) struct Ignore {
    /// The canonical root of the source.
    pub root: PathBuf,
    /// The source's `spec.ignore`, which has the highest precedence.
    pub rules: String,
    /// The directories of a sparse checkout. Empty for a whole one.
    pub checked_out: Vec<PathBuf>,
    /// The rules that select the files of a generated artifact. Empty for any other source.
    pub copied: Vec<CopyRule>,
    /// Whether Flux packs the files itself. The publisher of another kind of source may have resolved its links.
    is_git: bool,
    /// The submodules that Flux does not clone.
    submodules: Vec<PathBuf>,
    has_rule_file: Arc<OnceLock<bool>>,
}

/// The reason why a path is not in a source.
#[derive(Clone, Copy, Debug, thiserror::Error)]
pub(in crate::repository) enum Omission {
    #[error(".sourceignore, spec.ignore or Flux's default leaves it out of the source")]
    Rule,
    #[error("spec.sparseCheckout leaves it out of the source")]
    Sparse,
    #[error("Flux leaves symbolic links out of the source")]
    Link,
    #[error("Flux leaves submodules out of a source without spec.recurseSubmodules")]
    Submodule,
    #[error("the ArtifactGenerator does not copy it to the artifact")]
    Artifact,
}

/// Whether each root has a `.sourceignore` with a rule. Finding out walks the repository, so all sources share the answer.
pub(in crate::repository) type RuleFiles = Mutex<HashMap<PathBuf, Arc<OnceLock<bool>>>>;

impl Ignore {
    /// Returns the rules of a source of a `kind` with this `spec`, which is null if it is unknown.
    pub fn new(root: PathBuf, kind: &str, spec: &Value, known: &RuleFiles) -> Self {
        let has_rule_file =
            known.lock().unwrap_or_else(PoisonError::into_inner).entry(root.clone()).or_default().clone();
        let checked_out = list(spec, &["sparseCheckout"]).iter().filter_map(Value::as_str);
        let checked_out = checked_out.map(|path| root.join(paths::within(path))).collect();
        let is_git = kind == "GitRepository";
        let may_have_submodules =
            spec.is_null() || is_true(spec, &["recurseSubmodules"]) || spec.get("include").is_some();
        let submodules = if is_git && !may_have_submodules { work_tree::submodules(&root) } else { Vec::new() };
        let rules = text(spec, &["ignore"]).to_owned();
        Ignore { root, rules, checked_out, copied: Vec::new(), is_git, submodules, has_rule_file }
    }

    /// Returns whether a file is left out.
    pub fn excludes(&self, file: &Path) -> bool {
        self.omission(file).is_some()
    }

    /// Returns why a file or a directory is left out. The links in its path must not have been resolved.
    pub fn omission(&self, path: &Path) -> Option<Omission> {
        let overlaps = |directory: &PathBuf| path.starts_with(directory) || directory.starts_with(path);
        let mut steps = path.ancestors().take_while(|step| step.starts_with(&self.root));
        let is_copied = |file: &Path| self.copied.iter().any(|rule| rule.selects(file));
        if !self.copied.is_empty() && !path.is_dir() && !path.strip_prefix(&self.root).is_ok_and(is_copied) {
            Some(Omission::Artifact)
        } else if !self.checked_out.is_empty() && !self.checked_out.iter().any(overlaps) {
            Some(Omission::Sparse)
        } else if self.is_git && steps.any(Path::is_symlink) {
            Some(Omission::Link)
        } else if self.submodules.iter().any(|submodule| path.starts_with(submodule)) {
            Some(Omission::Submodule)
        } else {
            // The rules remove only files.
            (!path.is_dir() && self.has_rule_against(path)).then_some(Omission::Rule)
        }
    }

    fn has_rule_against(&self, file: &Path) -> bool {
        let decide = |directory: &Path, rules: &str| {
            let path: Vec<_> = file.strip_prefix(directory).ok()?.iter().filter_map(|name| name.to_str()).collect();
            rules.lines().rev().find_map(|rule| verdict(rule, &path))
        };
        let in_file = |directory: &Path| {
            decide(directory, &String::from_utf8_lossy(&std::fs::read(directory.join(".sourceignore")).ok()?))
        };
        let mut directories = file.ancestors().skip(1).take_while(|directory| directory.starts_with(&self.root));
        decide(&self.root, &self.rules)
            .or_else(|| directories.find_map(in_file))
            .or_else(|| decide(&self.root, OF_GIT))
            .or_else(|| decide(&self.root, DEFAULTS).filter(|_| !self.has_rules()))
            == Some(true)
    }

    fn has_rules(&self) -> bool {
        let search = || {
            let mut files = paths::expand(&self.root, "**/.sourceignore").into_iter().flat_map(std::fs::read);
            files.any(|text| String::from_utf8_lossy(&text).lines().any(is_rule))
        };
        self.rules.lines().any(is_rule) || *self.has_rule_file.get_or_init(search)
    }
}

fn is_rule(line: &str) -> bool {
    !line.starts_with('#') && !line.trim().is_empty()
}

/// Returns whether a rule excludes or includes a file, if it matches.
fn verdict(rule: &str, path: &[&str]) -> Option<bool> {
    if !is_rule(rule) {
        return None;
    }
    let pattern = rule.strip_prefix('!').unwrap_or(rule);
    let pattern = if pattern.ends_with("\\ ") { pattern } else { pattern.trim_end_matches(' ') };
    let (pattern, path) = match pattern.strip_suffix('/') {
        Some(directory) => (directory, path.split_last()?.1),
        None => (pattern, path),
    };
    let (mut names, mut may_skip, mut has_matched) = (path.iter(), !pattern.contains('/'), false);
    for step in pattern.split('/').filter(|step| !step.is_empty()) {
        let is_match = |name: &&str| wildcard::matches(step, name);
        match step {
            "**" if pattern.contains('/') => may_skip = true,
            _ if step.contains("**") && pattern.contains('/') => return None,
            _ => {
                has_matched = if std::mem::take(&mut may_skip) {
                    names.any(is_match)
                } else {
                    names.next().is_some_and(is_match)
                };
                has_matched.then_some(())?;
            }
        }
    }
    has_matched.then_some(!rule.starts_with('!'))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_last_matching_rule_decides() {
        for (rules, file, expected) in [
            ("/*\n!/apps/web", "apps/web/a.yaml", false),
            ("/*\n!/apps/web", "apps/db/a.yaml", true),
            ("old/ \r\n", "apps/old/a.yaml", true),
            ("a.yaml/\n#a.yaml", "a.yaml", false),
            ("web/*.yaml", "apps/web/a.yaml", false),
            ("apps/**/values*", "apps/web/values.yaml", true),
            ("", "apps/.sops.yaml", true),
            ("# none", "apps/logo.png", true),
            ("*.md", "apps/logo.png", false),
        ] {
            let ignore = Ignore {
                rules: rules.to_owned(),
                ..Ignore::new("/source".into(), "GitRepository", &Value::Null, &RuleFiles::default())
            };
            assert_eq!(ignore.excludes(&ignore.root.join(file)), expected, "{rules} {file}");
        }
    }
}
