//! Which cases are known to fail: one file a theme, a case a line, `ID: WHY`. The lists only shrink. Where `WHY` begins with
//! "sometimes", the case depends on which of two goes first, and may pass as well.

use crate::run::Outcome;
use std::collections::BTreeMap;
use std::path::Path;

/// How the reason of a case begins that passes now and then.
const SOMETIMES: &str = "sometimes";

/// The cases of a theme that are known to fail, each with the reason.
#[derive(Debug, Default)]
pub struct KnownFailures(BTreeMap<String, String>);

/// The results of a theme, compared with the expectations.
#[derive(Debug, Default)]
pub struct Verdict {
    /// How many cases passed.
    pub passed: usize,
    /// How many failed as known.
    pub known: usize,
    /// Cases that failed and are not on the list.
    pub unexpected: Vec<String>,
    /// Cases on the list that pass by now and must leave it.
    pub mended: Vec<String>,
}

impl KnownFailures {
    /// Reads a list; a file that is not there is an empty one.
    pub fn read(path: &Path) -> Self {
        let text = std::fs::read_to_string(path).unwrap_or_default();
        let lines = text.lines().filter(|l| !l.trim().is_empty() && !l.starts_with('#'));
        KnownFailures(
            lines
                .map(|l| l.split_once(": ").unwrap_or((l, "")))
                .map(|(id, why)| (id.trim().to_owned(), why.to_owned()))
                .collect(),
        )
    }

    /// Whether a case is on the list.
    pub fn names(&self, id: &str) -> bool {
        self.0.contains_key(id)
    }

    /// Holds outcomes against the list.
    pub fn judge(&self, outcomes: &[Outcome]) -> Verdict {
        let mut verdict = Verdict::default();
        for outcome in outcomes {
            match (outcome.differences.is_empty(), self.0.get(&outcome.id)) {
                (true, None) => verdict.passed += 1,
                (true, Some(why)) if why.starts_with(SOMETIMES) => verdict.passed += 1,
                (true, Some(_)) => verdict.mended.push(outcome.id.clone()),
                (false, Some(_)) => verdict.known += 1,
                (false, None) => verdict.unexpected.push(outcome.id.clone()),
            }
        }
        verdict
    }

    /// Returns the listed cases that are not among `outcomes`.
    pub fn missing(&self, outcomes: &[Outcome]) -> Vec<&str> {
        self.0.keys().map(String::as_str).filter(|id| outcomes.iter().all(|outcome| outcome.id != *id)).collect()
    }

    /// Like [`KnownFailures::shrink`].
    #[deprecated = "use `shrink`: new failures are never added"]
    pub fn write(&self, path: &Path, outcomes: &[Outcome], _why: &str) -> std::io::Result<()> {
        self.shrink(path, outcomes)
    }

    /// Rewrites the list without the cases that pass now. Never adds a case.
    pub fn shrink(&self, path: &Path, outcomes: &[Outcome]) -> std::io::Result<()> {
        let fixed = self.judge(outcomes).mended;
        let lines: Vec<String> =
            self.0.iter().filter(|(id, _)| !fixed.contains(id)).map(|(id, why)| format!("{id}: {why}\n")).collect();
        if lines.is_empty() {
            return match std::fs::remove_file(path) {
                Err(e) if e.kind() != std::io::ErrorKind::NotFound => Err(e),
                _ => Ok(()),
            };
        }
        std::fs::write(path, lines.concat())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn shrinking_removes_fixed_cases_and_adds_none() {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("list.txt");
        std::fs::write(&path, "fixed: a\nflaky: sometimes b\nstill: c\n").unwrap();
        let outcomes = [("fixed", 0), ("flaky", 0), ("still", 1), ("new", 1)].map(|(id, count)| Outcome {
            id: id.to_owned(),
            about: String::new(),
            differences: vec![String::new(); count],
        });
        KnownFailures::read(&path).shrink(&path, &outcomes).unwrap();
        assert_eq!(std::fs::read_to_string(&path).unwrap(), "flaky: sometimes b\nstill: c\n");
        assert_eq!(KnownFailures::read(&path).judge(&outcomes).unexpected, ["new"]);
    }
}
