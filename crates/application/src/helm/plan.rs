//! Decides what to do with a release. Performs no I/O.

use object::{Value, json};

use super::archive::Chart;
use super::record::Record;
use super::sha256;

const DESCRIPTION: &str = "Stanchion sha256:";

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
}

impl History {
    /// Returns whether a failed operation has ended with a rollback, given the history before it.
    pub fn is_rolled_back_since(&self, before: &History) -> bool {
        let is_new = |latest: &Record| before.secrets.iter().all(|secret| secret.name() != latest.secret.name());
        self.latest.as_ref().is_some_and(|latest| {
            is_new(latest) && latest.status() == "deployed" && !latest.description().starts_with(DESCRIPTION)
        })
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

/// Decides for a release that is not pending. `is_own` specifies whether its latest revision belongs to the Application.
pub(super) fn decide(history: &History, is_own: bool, chart: &Chart, values: &Value) -> Action {
    // An installation that never completed is repeated, because an upgrade would not run its hooks.
    let Some(latest) = history.latest.as_ref().filter(|it| it.status() != "uninstalled" && history.was_deployed())
    else {
        return Action::Install;
    };
    let is_current = match latest.description().starts_with(DESCRIPTION) {
        // Helm 4 may have lost the values of a revision that release 0.3.0 deployed.
        true => latest.description() == description(chart, values) && latest.has_values(values),
        // KubeVela deployed it. An upgrade would generate its random values again, and might restart Pods.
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
            assert_eq!(decide(&history(statuses, &same), true, &chart(digest), &values), expected, "{statuses:?}");
        }
    }

    #[test]
    fn a_release_that_lost_its_values_is_upgraded() {
        let (chart, values) = (chart("one"), yaml("{x: 1, y: 2}"));
        let history = history(&["deployed"], &description(&chart, &values));
        assert_eq!(decide(&history, true, &chart, &values), Action::Upgrade);
    }

    #[test]
    fn an_unchanged_release_of_kubevela_is_kept() {
        let (history, values) = (history(&["deployed"], "Install complete"), yaml("x: 1"));
        assert_eq!(decide(&history, true, &chart(""), &values), Action::Keep);
        assert_eq!(decide(&history, false, &chart(""), &values), Action::Upgrade);
        assert_eq!(decide(&history, true, &chart(""), &yaml("x: 2")), Action::Upgrade);
        let edited = Chart { templates: [("templates/a".into(), "d".into())].into(), ..chart("") };
        assert_eq!(decide(&history, true, &edited, &values), Action::Upgrade);
    }
}
