//! Follows the operator's log for the failures that controller-runtime catches, which show in no request.

use std::collections::{BTreeMap, BTreeSet};
use std::fs::File;
use std::io::{Read, Seek, SeekFrom};
use std::path::Path;

/// The number of failures in a row from which a reconciliation counts as failing for good. A stale cache causes fewer.
const RETRIES: usize = 4;

#[derive(Default)]
pub(crate) struct LogWatch {
    /// The length of the complete lines that were read.
    offset: u64,
    pub has_panicked: bool,
    /// The number of failed reconciliations since the last change in the cluster, by the name of their resource.
    failures: BTreeMap<String, usize>,
}

/// A line in which controller-runtime reports a failed reconciliation.
pub(crate) struct ReconcilerError<'a> {
    /// The name of the resource.
    pub name: &'a str,
    /// The error, with the escape sequences of the log.
    pub message: Option<&'a str>,
}

impl<'a> ReconcilerError<'a> {
    pub fn parse(line: &'a str) -> Option<Self> {
        // JSON and zap's console format have the first key, and klog has the second.
        let field = |keys: [&str; 2]| {
            let (_, rest) = keys.iter().find_map(|key| line.split_once(key))?;
            let (_, text) = rest.split_once('"')?;
            let (end, _) = text.match_indices('"').find(|(end, _)| !text[..*end].ends_with('\\'))?;
            Some(&text[..end])
        };
        line.contains("Reconciler error").then(|| ReconcilerError {
            name: field(["\"name\":", " name="]).unwrap_or_default(),
            message: field(["\"error\":", " err="]),
        })
    }
}

impl LogWatch {
    /// Reads the lines since the last call.
    pub fn advance(&mut self, log: &Path) {
        let mut bytes = Vec::new();
        if let Ok(mut file) = File::open(log) {
            let _ = file.seek(SeekFrom::Start(self.offset)).and_then(|_| file.read_to_end(&mut bytes));
        }
        let complete = bytes.iter().rposition(|byte| *byte == b'\n').map_or(0, |end| end + 1);
        self.offset += complete as u64;
        String::from_utf8_lossy(&bytes[..complete]).lines().for_each(|line| self.read(line));
    }

    fn read(&mut self, line: &str) {
        self.has_panicked |= line.contains("Observed a panic");
        if let Some(ReconcilerError { name, .. }) = ReconcilerError::parse(line) {
            *self.failures.entry(name.to_owned()).or_default() += 1;
        }
    }

    /// Forgets the failures so far, because the cluster has changed.
    pub fn note_change(&mut self) {
        self.failures.clear();
    }

    /// Returns the names of the resources whose reconciliation has failed at least once since the last change.
    pub fn failed(&self) -> BTreeSet<String> {
        self.failures.keys().cloned().collect()
    }

    /// Returns the names of the resources whose reconciliation keeps failing.
    pub fn failing(&self) -> BTreeSet<String> {
        self.failures.iter().filter(|(_, count)| **count >= RETRIES).map(|(name, _)| name.clone()).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_error_keeps_its_quotation_marks() {
        for line in
            [r#"Reconciler error {"level":"error", "error": "no \"a\""}"#, r#""Reconciler error" err="no \"a\"" b="c""#]
        {
            assert_eq!(ReconcilerError::parse(line).unwrap().message, Some(r#"no \"a\""#));
        }
    }

    #[test]
    fn only_repeated_failures_since_the_last_change_count() {
        for line in [
            r#"ERROR Reconciler error {"Db": {"name":"a","namespace":"b"}, "error": "c"}"#,
            r#"{"msg":"Reconciler error","name":"a"}"#,
            r#"E0102 "Reconciler error" err="c" namespace="b" name="a""#,
        ] {
            let mut watch = LogWatch::default();
            (1..RETRIES).for_each(|_| watch.read(line));
            assert!(watch.failing().is_empty() && watch.failed().contains("a"));
            watch.read(line);
            assert_eq!(Vec::from_iter(watch.failing()), ["a"], "{line}");
            watch.note_change();
            assert!(watch.failing().is_empty());
        }
    }
}
