//! Follows the operator's log for the failures that controller-runtime catches, which show in no request.

use super::streak::Streak;
use std::collections::{BTreeMap, BTreeSet};
use std::fs::File;
use std::io::{Read, Seek, SeekFrom};
use std::path::Path;
use std::time::Duration;

#[derive(Default)]
pub(crate) struct LogWatch {
    /// The length of the complete lines that were read.
    offset: u64,
    pub has_panicked: bool,
    /// The failed reconciliations, by the name of their resource.
    failures: BTreeMap<String, Streak>,
    /// The operator's idle time since the last change.
    quiet: Duration,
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
            let streak = Streak::extend(self.failures.get(name).copied(), self.quiet);
            self.failures.insert(name.to_owned(), streak);
        }
    }

    /// Sets the operator's idle time since the last change, which is zero right after one.
    pub fn set_quiet(&mut self, quiet: Duration) {
        self.quiet = quiet;
        if quiet.is_zero() {
            self.failures.clear();
        }
    }

    /// Returns whether a failure since the last change may still turn out to recur.
    pub fn is_undecided(&self) -> bool {
        self.failures.values().any(|streak| !streak.recurs(self.quiet))
    }

    /// Returns the names of the resources whose reconciliation keeps failing.
    pub fn failing(&self) -> BTreeSet<String> {
        self.failures.iter().filter(|(_, streak)| streak.recurs(self.quiet)).map(|(name, _)| name.clone()).collect()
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
    fn only_a_failure_that_keeps_recurring_at_rest_counts() {
        for line in [
            r#"ERROR Reconciler error {"Db": {"name":"a","namespace":"b"}, "error": "c"}"#,
            r#"{"msg":"Reconciler error","name":"a"}"#,
            r#"E0102 "Reconciler error" err="c" namespace="b" name="a""#,
        ] {
            // Each `x` is a failure, each `.` is 100ms of idle time, and `!` is a change.
            for (events, is_failing) in [
                ("x.x..x....x.......", true),
                ("x..........x.....", true),
                ("xxxxxx.x.", false),
                ("x...x.........", false),
                ("x...x!.", false),
            ] {
                let mut watch = LogWatch::default();
                for event in events.chars() {
                    match event {
                        'x' => watch.read(line),
                        '!' => watch.set_quiet(Duration::ZERO),
                        _ => watch.set_quiet(watch.quiet + Duration::from_millis(100)),
                    }
                }
                assert_eq!(watch.failing().contains("a"), is_failing, "{events} {line}");
            }
        }
    }
}
