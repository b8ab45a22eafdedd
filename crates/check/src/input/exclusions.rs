//! Decides which paths `--exclude` leaves out.

use pattern::{MatchOptions, Pattern};
use std::path::{Path, PathBuf};

/// Parses a pattern, without repeated slashes and dots.
pub fn exclusion(text: &str) -> Result<Pattern, String> {
    let slash = if text.ends_with('/') { "/" } else { "" };
    let path: PathBuf = Path::new(text).components().collect();
    pattern::parse(&format!("{}{slash}", path.display())).map_err(|error| error.to_string())
}

/// Replaces the leading `./` of a pattern with a directory. Other patterns are unchanged.
pub(crate) fn anchored(pattern: &Pattern, directory: &Path) -> Pattern {
    let absolute = || {
        let rest = pattern.as_str().strip_prefix("./").filter(|rest| !rest.is_empty())?;
        let directory = Pattern::escape(Path::new(".").join(directory).canonicalize().ok()?.to_str()?);
        Pattern::new(&format!("{}/{rest}", directory.trim_end_matches('/'))).ok()
    };
    absolute().unwrap_or_else(|| pattern.clone())
}

/// Anchors the pattern of a flag to the working directory. One that matches nothing there applies to each named directory,
/// so that `check deploy --exclude ./vendor` works as in release 0.4.0.
pub fn anchored_flag(pattern: &Pattern, named: &[PathBuf]) -> Vec<Pattern> {
    if pattern.as_str().starts_with("./") && pattern::paths(pattern.as_str()).is_empty() {
        return named.iter().filter(|path| path.is_dir()).map(|directory| anchored(pattern, directory)).collect();
    }
    vec![anchored(pattern, Path::new("."))]
}

/// The patterns for one revision of a repository.
#[derive(Clone, Debug, Default)]
pub struct Exclusions {
    /// An absolute pattern matches a location, and any other a run of consecutive components.
    pub patterns: Vec<Pattern>,
    /// For an earlier revision, its canonical paths and the current ones that they stand for.
    pub counterparts: Vec<(PathBuf, PathBuf)>,
}

impl From<Vec<Pattern>> for Exclusions {
    fn from(patterns: Vec<Pattern>) -> Self {
        Exclusions { patterns, counterparts: Vec::new() }
    }
}

impl Exclusions {
    pub(crate) fn is_empty(&self) -> bool {
        self.patterns.is_empty()
    }

    /// Returns whether a path, or a directory in it, is left out.
    pub(crate) fn contains(&self, path: &Path) -> bool {
        let options = MatchOptions { require_literal_separator: true, ..MatchOptions::new() };
        self.patterns.iter().any(|pattern| {
            let slash = if pattern.as_str().ends_with('/') { "/" } else { "" };
            let matches = |run: &Path| pattern.matches_with(&format!("{}{slash}", run.display()), options);
            path.ancestors().filter(|end| end.file_name().is_some()).any(|end| {
                let is_match = if pattern.as_str().starts_with('/') {
                    self.location(end, pattern).is_some_and(|it| matches(&it))
                        || self.counterparts.is_empty() && matches(end)
                } else {
                    matches(end) || end.ancestors().skip(1).flat_map(|start| end.strip_prefix(start)).any(matches)
                };
                is_match && (slash.is_empty() || end != path || end.is_dir())
            })
        })
    }

    /// Returns where a path is in the current revision, unless the pattern is for a part of a copy. A link is not followed.
    fn location(&self, path: &Path, pattern: &Pattern) -> Option<PathBuf> {
        let own = Path::new(".").join(path.parent()?).canonicalize().ok()?.join(path.file_name()?);
        let is_for = |copy: &PathBuf| Path::new(pattern.as_str()).parent().is_some_and(|it| it.starts_with(copy));
        if self.counterparts.is_empty()
            || self.counterparts.iter().any(|(copy, current)| is_for(copy) && !current.starts_with(copy))
        {
            return Some(own);
        }
        let mut counterparts = self.counterparts.iter();
        counterparts.find_map(|(copy, current)| Some(current.iter().chain(own.strip_prefix(copy).ok()?).collect()))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_dot_anchors_a_pattern_and_a_slash_selects_directories() {
        let directory = tempfile::tempdir().unwrap();
        let [new, old] = ["new[1]", "new[1]/old"].map(|name| directory.path().canonicalize().unwrap().join(name));
        for (text, path, expected) in [
            ("qa//", "clusters/qa/a.yaml", true),
            ("./qa", "clusters/qa/a.yaml", false),
            ("././qa", "qa/a.yaml", true),
            ("./*/qa", "qa/a.yaml", false),
            ("./[^x]*/qa/", "clusters/qa/a.yaml", true),
            ("./*.yaml", "qa/a.yaml", false),
            ("./", "qa/a.yaml", false),
            ("qa/*/", "qa/a.yaml", false),
            ("qa/*/", "qa/b/a.yaml", true),
        ] {
            for (top, counterparts) in [(&new, vec![]), (&old, vec![(old.clone(), new.clone())])] {
                std::fs::create_dir_all(top.join(path).parent().unwrap()).unwrap();
                let exclusions = Exclusions { patterns: vec![anchored(&exclusion(text).unwrap(), &new)], counterparts };
                assert_eq!(exclusions.contains(&top.join(path)), expected, "{text} {top:?} {path}");
            }
        }
    }

    #[test]
    fn a_flag_prefers_the_working_directory() {
        let directory = tempfile::tempdir().unwrap();
        let excludes = |name: &str| {
            let patterns = anchored_flag(&exclusion(&format!("./{name}")).unwrap(), &[directory.path().to_owned()]);
            Exclusions::from(patterns).contains(&directory.path().join(name))
        };
        assert_eq!(["Cargo.toml", "elsewhere"].map(excludes), [false, true]);
    }
}
