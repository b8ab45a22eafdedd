//! Decides what to do with a release. Performs no I/O.

use object::{Value, json};

use super::archive::Chart;
use super::record::{INTERRUPTED, Record};
use super::sha256;
use super::versions::{Deployed, Failure};
use crate::api::spec::{list, text};

pub(super) const DESCRIPTION: &str = "Stanchion sha256:";
/// How often one run of the workflow attempts an operation that writes and then meets an outage.
const MAX_ATTEMPTS: u64 = 3;

/// The stored state of a release.
#[derive(Default)]
pub(super) struct History {
    /// The metadata of its Secrets, oldest first.
    pub secrets: Vec<Value>,
    /// The newest revision that can be read.
    pub latest: Option<Record>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Action {
    /// The deployed revision is the wanted one.
    Keep,
    Install,
    Upgrade,
    /// Helm restores this revision.
    Rollback(u64),
}

/// What follows a failed operation.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Retry {
    /// The step waits, and counts no failure.
    Later,
    /// The step fails, and the workflow's rule for retries applies.
    AsStep,
    /// Only a new run of the workflow repeats it.
    Never,
}

impl Action {
    pub fn verb(self) -> &'static str {
        match self {
            Action::Keep | Action::Upgrade => "upgrade",
            Action::Install => "install",
            Action::Rollback(_) => "rollback",
        }
    }
}

impl History {
    /// Returns whether a failed operation has ended with a rollback, given the history before it.
    pub fn is_rolled_back_since(&self, before: &History) -> bool {
        let is_new = |latest: &Record| before.secrets.iter().all(|secret| secret.name() != latest.secret.name());
        self.latest.as_ref().is_some_and(|latest| {
            is_new(latest) && latest.status() == "deployed" && !latest.description().starts_with(DESCRIPTION)
        })
    }

    /// Returns whether the last operation has failed or was interrupted, even if a rollback has followed.
    pub fn ends_in_failure(&self) -> bool {
        let is_rolled_back = self.latest.as_ref().is_some_and(|latest| latest.description().starts_with("Rollback to"));
        self.secrets.iter().rev().take(1 + usize::from(is_rolled_back)).any(|it| it.label("status") == Some("failed"))
    }

    /// Returns whether an installation has ever completed.
    pub fn was_deployed(&self) -> bool {
        self.secrets.iter().any(|it| matches!(it.label("status"), Some("deployed" | "superseded" | "uninstalling")))
    }
}

/// Returns the description of a revision, which identifies its chart and values. Unlike a label, it is not inherited
/// by the revisions that users create.
pub(super) fn description(chart: &Chart, values: &Value) -> String {
    format!("{DESCRIPTION}{:.32}", sha256(format!("{} {}", chart.digest, json::to_string(values)).as_bytes()))
}

/// Returns whether the manager has rendered a revision from a chart and values.
pub(super) fn is_made_from(record: &Record, chart: &Chart, values: &Value) -> bool {
    // Helm 4 may have lost the values of a revision that release 0.3.0 deployed.
    record.description() == description(chart, values) && record.has_values(values)
}

/// Decides for a release that the version has deployed before. `stored` is the revision with the recorded number, if
/// it exists and may be restored. Returns `None` if the chart is needed.
pub(super) fn restore(recorded: &Deployed, latest: Option<&Record>, stored: Option<&Record>) -> Option<Action> {
    let is_recorded = |record: &&Record| record.fingerprint() == recorded.fingerprint;
    if latest.filter(is_recorded).is_some_and(|latest| latest.status() == "deployed") {
        return Some(Action::Keep);
    }
    stored.filter(is_recorded).map(|stored| Action::Rollback(stored.number()))
}

/// Decides whether a failed operation is repeated. `attempts` counts those that have written, including this one.
pub(super) fn retry(has_written: bool, is_outage: bool, attempts: u64) -> Retry {
    match (has_written, is_outage) {
        (false, false) => Retry::AsStep,
        (false, true) => Retry::Later,
        (true, true) if attempts < MAX_ATTEMPTS => Retry::Later,
        (true, _) => Retry::Never,
    }
}

/// Returns the `post-install` hooks that an incomplete installation still owes, and that an upgrade would not run.
pub(super) fn skipped_hooks(history: &History) -> Vec<String> {
    let is_skipped = |hook: &&Value| {
        let has = |event: &str| list(hook, &["events"]).contains(&event.into());
        has("post-install") && !has("post-upgrade") && hook.str_at(&["last_run", "phase"]) != Some("Succeeded")
    };
    let hooks = history.latest.iter().filter(|_| !history.was_deployed()).flat_map(Record::hooks);
    hooks.filter(is_skipped).map(|hook| format!("{} {}", text(hook, "kind"), text(hook, "name"))).collect()
}

/// Returns whether the user has asked to go on after an incomplete installation. No failed step reports one that was
/// interrupted or has met an outage. A restart resets the attempts of a `failure`.
pub(super) fn is_acknowledged(latest: &Record, failure: Option<&Failure>) -> bool {
    match failure {
        Some(failure) if !failure.is_final => failure.attempts == 0,
        _ => latest.description() != INTERRUPTED,
    }
}

/// A running operation, compared with what its component declares now.
#[derive(Clone, Copy, Debug)]
pub(super) struct Running {
    pub action: Action,
    pub has_written: bool,
    pub runs_hook: bool,
    /// Whether the properties or values have changed.
    pub is_outdated: bool,
    /// Whether the user has rolled back from the version that started it.
    pub is_rolled_back: bool,
}

impl Running {
    /// Returns whether to kill the operation instead of waiting for it. The next one would replace a running hook, and
    /// would never run the remaining hooks of an installation.
    pub fn is_interrupted(self) -> bool {
        self.is_rolled_back
            || self.is_outdated && (!self.has_written || !self.runs_hook && self.action != Action::Install)
    }
}

/// Decides for a release that is not pending. `is_own` specifies whether its latest revision belongs to the Application,
/// and `has_objects` whether any object of a manifest exists.
pub(super) fn decide(history: &History, is_own: bool, has_objects: bool, chart: &Chart, values: &Value) -> Action {
    // An installation replaces the hooks that created keys and claims. It is repeated only while nothing can use those.
    let is_installed = |latest: &&Record| latest.status() != "uninstalled" && (history.was_deployed() || has_objects);
    let Some(latest) = history.latest.as_ref().filter(is_installed) else { return Action::Install };
    let is_current = match latest.description().starts_with(DESCRIPTION) {
        true => is_made_from(latest, chart, values),
        // KubeVela or a rollback deployed it. An upgrade would generate its random values again, and might restart Pods.
        false => is_own && latest.is_rendered_from(chart, values),
    };
    if is_current && latest.status() == "deployed" { Action::Keep } else { Action::Upgrade }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::helm::record::tests::record;
    use crate::helm::yaml;

    fn chart(digest: &str) -> Chart {
        Chart { digest: digest.into(), name: "a".into(), version: "1.0.0".into(), ..Chart::default() }
    }

    fn history(statuses: &[&str], description: &str) -> History {
        let content = |status| {
            let rest = "chart: {metadata: {name: a, version: 1.0.0}}, config: {x: 1}";
            record(&format!("{{info: {{status: {status}, description: '{description}'}}, {rest}}}"))
        };
        let secrets = statuses.iter().map(|it| yaml(&format!("metadata: {{labels: {{status: {it}}}}}"))).collect();
        History { secrets, latest: statuses.last().map(content) }
    }

    #[test]
    fn only_a_successful_upgrade_ends_a_failure() {
        for (statuses, description, expected) in [
            (["deployed", "failed"], INTERRUPTED, true),
            (["failed", "deployed"], "Rollback to 1", true),
            (["failed", "deployed"], DESCRIPTION, false),
            (["superseded", "deployed"], "Rollback to 1", false),
        ] {
            assert_eq!(history(&statuses, description).ends_in_failure(), expected, "{statuses:?} {description}");
        }
    }

    #[test]
    fn a_release_is_upgraded_when_its_digest_changes() {
        let (values, same) = (yaml("x: 1"), description(&chart("one"), &yaml("x: 1")));
        for (statuses, digest, expected) in [
            (&[][..], "one", Action::Install),
            (&["failed", "failed"], "one", Action::Install),
            (&["superseded", "uninstalled"], "one", Action::Install),
            (&["deployed"], "one", Action::Keep),
            (&["deployed"], "two", Action::Upgrade),
            (&["deployed", "failed"], "one", Action::Upgrade),
        ] {
            assert_eq!(
                decide(&history(statuses, &same), true, false, &chart(digest), &values),
                expected,
                "{statuses:?}"
            );
        }
    }

    #[test]
    fn a_release_with_objects_is_never_installed_again() {
        let decide = |statuses| decide(&history(statuses, "Interrupted"), true, true, &chart(""), &yaml("x: 1"));
        assert_eq!(decide(&["failed"]), Action::Upgrade);
        assert_eq!(decide(&["superseded", "uninstalled"]), Action::Install);
        assert_eq!(decide(&[]), Action::Install);
    }

    #[test]
    fn install_hooks_are_not_skipped_unnoticed() {
        let hooks = "[{kind: Job, name: owed, events: [post-install]}, {events: [post-install, post-upgrade]}, \
                     {events: [post-install], last_run: {phase: Succeeded}}, {events: [pre-install]}]";
        let latest =
            |description| record(&format!("{{info: {{status: failed, description: {description}}}, hooks: {hooks}}}"));
        let skipped = |statuses| skipped_hooks(&History { latest: Some(latest("a")), ..history(statuses, "") });
        assert_eq!((skipped(&["failed"]), skipped(&["deployed", "failed"])), (vec!["Job owed".to_owned()], Vec::new()));
        for (description, failure, expected) in [
            (INTERRUPTED, None, false),
            (INTERRUPTED, Some((0, false)), true),
            ("timeout", None, true),
            ("outage", Some((1, false)), false),
        ] {
            let failure = failure.map(|(attempts, is_final)| Failure { attempts, is_final, ..Failure::default() });
            assert_eq!(is_acknowledged(&latest(description), failure.as_ref()), expected, "{description} {failure:?}");
        }
    }

    #[test]
    fn only_the_recorded_revision_is_restored() {
        let revision = |status, manifest| record(&format!("{{info: {{status: {status}}}, manifest: {manifest}}}"));
        let (old, new) = (revision("superseded", "old"), revision("deployed", "new"));
        let recorded = Deployed::default().at(&old);
        for (latest, stored, expected) in [
            (Some(&revision("deployed", "old")), None, Some(Action::Keep)),
            (Some(&new), Some(&old), Some(Action::Rollback(1))),
            (Some(&revision("failed", "old")), Some(&old), Some(Action::Rollback(1))),
            (Some(&new), Some(&new), None),
            (Some(&new), None, None),
            (None, None, None),
        ] {
            assert_eq!(restore(&recorded, latest, stored), expected);
        }
    }

    #[test]
    fn an_operation_that_has_written_is_repeated_only_after_an_outage() {
        for (has_written, is_outage, attempts, expected) in [
            (false, false, 0, Retry::AsStep),
            (false, true, 9, Retry::Later),
            (true, false, 1, Retry::Never),
            (true, true, 2, Retry::Later),
            (true, true, 3, Retry::Never),
        ] {
            assert_eq!(retry(has_written, is_outage, attempts), expected, "{has_written} {is_outage} {attempts}");
        }
    }

    #[test]
    fn an_edit_waits_for_hooks_but_a_rollback_does_not() {
        for (action, facts, expected) in [
            (Action::Upgrade, "written", false),
            (Action::Upgrade, "written outdated", true),
            (Action::Upgrade, "written outdated hook", false),
            (Action::Upgrade, "written hook back", true),
            (Action::Install, "written outdated", false),
            (Action::Install, "outdated", true),
        ] {
            let [has_written, runs_hook, is_outdated, is_rolled_back] =
                ["written", "hook", "outdated", "back"].map(|fact| facts.contains(fact));
            let running = Running { action, has_written, runs_hook, is_outdated, is_rolled_back };
            assert_eq!(running.is_interrupted(), expected, "{action:?} {facts}");
        }
    }

    #[test]
    fn a_release_that_lost_its_values_is_upgraded() {
        let (chart, values) = (chart("one"), yaml("{x: 1, y: 2}"));
        let history = history(&["deployed"], &description(&chart, &values));
        assert_eq!(decide(&history, true, false, &chart, &values), Action::Upgrade);
    }

    #[test]
    fn an_unchanged_release_of_kubevela_is_kept() {
        let (history, values) = (history(&["deployed"], "Install complete"), yaml("x: 1"));
        assert_eq!(decide(&history, true, false, &chart(""), &values), Action::Keep);
        assert_eq!(decide(&history, false, false, &chart(""), &values), Action::Upgrade);
        assert_eq!(decide(&history, true, false, &chart(""), &yaml("x: 2")), Action::Upgrade);
        let edited = Chart { templates: [("templates/a".into(), "d".into())].into(), ..chart("") };
        assert_eq!(decide(&history, true, false, &edited, &values), Action::Upgrade);
    }
}
