//! Decides which paths `--exclude` leaves out.

use pattern::{MatchOptions, Pattern};
use std::path::{Path, PathBuf};

/// The patterns, and the paths that the user has named.
#[derive(Clone, Copy, Default)]
pub(crate) struct Exclusions<'a> {
    pub patterns: &'a [Pattern],
    pub named: &'a [PathBuf],
}

impl Exclusions<'_> {
    /// Returns whether a pattern matches a run of consecutive components of a path, which is spelt as in findings.
    pub fn contains(self, path: &Path) -> bool {
        let options = MatchOptions { require_literal_separator: true, ..MatchOptions::new() };
        self.patterns.iter().any(|pattern| {
            let dot = if pattern.as_str().starts_with("./") { "./" } else { "" };
            let slash = if pattern.as_str().ends_with('/') { "/" } else { "" };
            let matches = |start: &Path, end: &Path| {
                let run = end.strip_prefix(start).ok().filter(|run| run.file_name().is_some());
                let run = run.filter(|run| dot.is_empty() || !run.starts_with("."));
                run.is_some_and(|run| pattern.matches_with(&format!("{dot}{}{slash}", run.display()), options))
                    && (dot.is_empty() || self.is_top(start, end))
                    && (slash.is_empty() || end != path || end.is_dir())
            };
            path.ancestors().any(|end| end.ancestors().chain([Path::new("")]).any(|start| matches(start, end)))
        })
    }

    /// Returns whether `./` can stand for `start`. It can be above a named directory, because `./app/test` must also match
    /// in `--previous old/app`.
    fn is_top(self, start: &Path, end: &Path) -> bool {
        self.named.iter().any(|named| named.starts_with(start) && end.starts_with(named) && end != named)
            || std::env::current_dir().is_ok_and(|here| here.join(start) == here)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_dot_anchors_a_pattern_and_a_slash_selects_directories() {
        for (text, named, path, expected) in [
            ("test", ".", "./clusters/test/a.yaml", true),
            ("./test", ".", "./clusters/test/a.yaml", false),
            ("./test", ".", "./test/a.yaml", true),
            ("./test", "clusters/test", "clusters/test/a.yaml", false),
            ("./test", "test/a.yaml", "test/a.yaml", true),
            ("./test", "/repo", "/repo/test/a.yaml", true),
            ("/repo/test", "/repo", "/repo/test/a.yaml", true),
            ("./app/test", "old/app", "old/app/test/a.yaml", true),
            ("./*.yaml", ".", "./app/a.yaml", false),
            ("./*/a.yaml", ".", "./a.yaml", false),
            ("app/*/", ".", "./app/a.yaml", false),
            ("app/*/", ".", "./app/b/a.yaml", true),
        ] {
            let exclusions = Exclusions { patterns: &[pattern::parse(text).unwrap()], named: &[named.into()] };
            assert_eq!(exclusions.contains(Path::new(path)), expected, "{text} {named} {path}");
        }
    }
}
