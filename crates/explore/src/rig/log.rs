//! Follows the operator's log for the failures that controller-runtime and kopf catch, which show in no request.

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
    /// The last outcome of each handler of kopf in this step, by the names of its resource and of itself.
    handlers: BTreeMap<(String, String), Outcome>,
    /// The operator's idle time since the last change.
    quiet: Duration,
}

/// A line in which controller-runtime or kopf reports a failed reconciliation.
pub(crate) struct ReconcilerError<'a> {
    /// The name of the resource.
    pub name: &'a str,
    /// The error, with the escape sequences of the log.
    pub message: Option<&'a str>,
}

impl<'a> ReconcilerError<'a> {
    pub fn parse(line: &'a str) -> Option<Self> {
        if let Some(HandlerResult { name, outcome, message, .. }) = HandlerResult::parse(line) {
            return (outcome != Outcome::Done).then_some(ReconcilerError { name, message: Some(message) });
        }
        // JSON and zap's console format have the first key, and klog has the second.
        let field = |keys: [&str; 2]| keys.iter().find_map(|key| quoted_after(line, key));
        line.contains("Reconciler error").then(|| ReconcilerError {
            name: field(["\"name\":", " name="]).unwrap_or_default(),
            message: field(["\"error\":", " err="]),
        })
    }
}

/// A line such as `[default/db] Handler 'create' succeeded.`
struct HandlerResult<'a> {
    name: &'a str,
    handler: &'a str,
    outcome: Outcome,
    /// The text after the name of the handler.
    message: &'a str,
}

/// How a call of a handler has ended.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Outcome {
    /// It has succeeded, or its errors are ignored.
    Done,
    /// It has asked to be called again.
    Postponed,
    /// kopf retries it, but only after a minute.
    Failed,
    Abandoned,
}

impl Outcome {
    fn of(message: &str) -> Option<Outcome> {
        let starts = |start: &str| message.starts_with(start);
        match () {
            () if starts("succeeded") || starts("failed with an exception and will ignore") => Some(Outcome::Done),
            () if !starts("failed") => None,
            () if starts("failed temporarily") => Some(Outcome::Postponed),
            () if starts("failed permanently") || message.contains("will stop") => Some(Outcome::Abandoned),
            () => Some(Outcome::Failed),
        }
    }
}

impl<'a> HandlerResult<'a> {
    fn parse(line: &'a str) -> Option<Self> {
        let (start, rest) = line.split_once("Handler '")?;
        let (handler, message) = rest.split_once("' ")?;
        let prefixed = start.strip_suffix("] ").and_then(|start| start.rsplit(['[', '/']).next());
        let name = prefixed.or_else(|| quoted_after(line.split_once("\"object\":")?.1, "\"name\":"))?;
        Some(HandlerResult { name, handler, outcome: Outcome::of(message)?, message })
    }
}

/// Returns the text within the quotation marks that follow a key.
fn quoted_after<'a>(line: &'a str, key: &str) -> Option<&'a str> {
    let (_, text) = line.split_once(key)?.1.split_once('"')?;
    let (end, _) = text.match_indices('"').find(|(end, _)| !text[..*end].ends_with('\\'))?;
    Some(&text[..end])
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
        if let Some(result) = HandlerResult::parse(line).filter(|result| result.outcome != Outcome::Postponed) {
            self.handlers.insert((result.name.to_owned(), result.handler.to_owned()), result.outcome);
        }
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

    /// Returns the names of the resources whose reconciliation keeps failing at the end of a step. A fault excuses a
    /// handler that kopf will retry.
    pub fn end_step(&mut self, has_fault: bool) -> BTreeSet<String> {
        let counts = |outcome| outcome == Outcome::Abandoned || outcome == Outcome::Failed && !has_fault;
        let handlers = std::mem::take(&mut self.handlers).into_iter().filter(|(_, outcome)| counts(*outcome));
        let recurring = self.failures.iter().filter(|(_, streak)| streak.recurs(self.quiet));
        recurring.map(|(name, _)| name.clone()).chain(handlers.map(|((name, _), _)| name)).collect()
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
    fn a_handler_of_kopf_fails_until_it_succeeds() {
        for format in [
            "[2027-01-09 10:14:56,168] kopf.objects [ERROR   ] [default/a] Handler 'create' OUTCOME",
            r#"{"message": "Handler 'create' OUTCOME", "object": {"kind": "Db", "name": "a"}}"#,
        ] {
            for (outcomes, has_fault, is_failing) in [
                ("failed permanently: no size", true, true),
                ("failed with an exception. Will retry.", false, true),
                ("failed with an exception. Will retry.", true, false),
                ("failed with an exception. Will retry.|succeeded.", false, false),
                ("failed with an exception and will stop now: no size", true, true),
                ("failed with an exception and will ignore it: no size", false, false),
                ("failed temporarily: not ready", false, false),
            ] {
                let mut watch = LogWatch::default();
                outcomes.split('|').for_each(|outcome| watch.read(&format.replace("OUTCOME", outcome)));
                assert_eq!(watch.end_step(has_fault).contains("a"), is_failing, "{outcomes} {format}");
                assert!(watch.end_step(has_fault).is_empty());
            }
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
                assert_eq!(watch.end_step(false).contains("a"), is_failing, "{events} {line}");
            }
        }
    }
}
