//! Decides what a reconciliation does with the workflow of a version. Performs no I/O.

use jiff::Timestamp;

use super::clusters::cluster_names;
use super::pass::Reported;
use super::resolve::run_key;
use crate::api::names;
use crate::api::revision::Revision;
use crate::api::rollouts::{Outcome, Record};
use crate::api::view::StatusView;
use crate::helm;
use crate::tracker::{Tracker, Trackers};
use crate::workflow::{Run, RunPhase};

/// The state on which the decision is based.
pub(super) struct Observed<'a> {
    pub reported: &'a Reported,
    pub revision: &'a Revision,
    pub trackers: &'a Trackers,
    /// Whether the user has requested a new run.
    pub is_restart_due: bool,
    /// The clusters that the label selectors match, if the version has selectors.
    pub selected: Option<Vec<String>>,
    /// Whether the tracker of the version has objects in clusters that it no longer selects.
    pub has_retired: bool,
    /// Whether the workflow has an approval that no user has waived by requesting the rollback.
    pub needs_approval: bool,
    /// Whether only the record of the rollouts shows that a user has terminated the workflow.
    pub was_terminated: bool,
    /// Whether a rollback replaces the run of the same version.
    pub is_selected_again: bool,
    pub now: Timestamp,
}

/// The action on the workflow.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Rollout {
    /// It runs from its first step.
    Start,
    /// The run in the status continues.
    Continue,
    /// It does not run. The manifests of an earlier rollout are applied from their tracker.
    Restore,
    /// The run in the status has ended.
    Finished,
}

impl Rollout {
    /// Returns whether a new run begins.
    pub fn is_new(self) -> bool {
        matches!(self, Rollout::Start | Rollout::Restore)
    }
}

/// The result of [`decide`].
#[derive(Debug)]
pub(super) struct Decision {
    pub rollout: Rollout,
    pub run: Run,
    /// The selection to record.
    pub selected: Option<Vec<String>>,
    /// The clusters that have left the selection. Their objects stay until the next version.
    pub deselected: Vec<String>,
    /// Whether finished steps have missed a newly selected cluster, so that the workflow runs again after it has ended.
    pub runs_again: bool,
    /// Whether the status has a run of this version that only the trackers show to be outdated. It must be removed before
    /// they change, or a failed write of the status would let it continue.
    pub discards_run: bool,
}

pub(super) fn decide(observed: Observed<'_>) -> Decision {
    // KubeVela's CRD prunes the selection from the status.
    let current = observed.trackers.current.as_ref();
    let recorded = current.and_then(|current| cluster_names(&current.json_annotation(names::SELECTED_CLUSTERS)?));
    let is_in_place = recorded == observed.selected && !observed.has_retired && has_reached_selection(&observed);
    let (mut rollout, mut run) = resume(&observed, is_in_place);
    let Observed { reported, revision, is_restart_due, mut selected, now, .. } = observed;
    let discards_run = reported.is_run_of(revision) && rollout.is_new();
    let last_selected = reported.selected.clone().or(recorded);
    let (added, mut deselected) = match (&selected, &last_selected) {
        (Some(now), Some(last)) => (difference(now, last), difference(last, now)),
        _ => (Vec::new(), Vec::new()),
    };
    // A changed selection belongs to the new version, unless the version is the same.
    if rollout.is_new() {
        deselected.clear();
    }
    let is_terminated = run.phase == RunPhase::Terminated;
    if is_restart_due || !added.is_empty() && run.is_over() && !is_terminated {
        (rollout, run) = (Rollout::Start, Run::new(&run.key, now));
    }
    let runs_again = rollout == Rollout::Continue && !added.is_empty();
    if runs_again {
        (selected, deselected) = (last_selected, Vec::new());
    }
    Decision { rollout, run, selected, deselected, runs_again, discards_run }
}

/// Returns how the version proceeds if neither a restart nor a new cluster intervenes. `is_in_place` specifies whether its
/// tracker was made for the clusters that are selected today.
fn resume(
    &Observed { reported, revision, trackers, needs_approval, was_terminated, is_selected_again, now, .. }: &Observed<
        '_,
    >,
    is_in_place: bool,
) -> (Rollout, Run) {
    let (key, Reported { run, has_applied, .. }) = (run_key(revision), reported);
    // A version that has applied nothing may have no tracker yet.
    let is_lost = trackers.current.is_none()
        && (*has_applied || run.phase == RunPhase::Succeeded && !trackers.history.is_empty());
    if run.key == key && !is_lost && !is_selected_again && !trackers.is_superseded() {
        return (if run.is_over() { Rollout::Finished } else { Rollout::Continue }, run.clone());
    }
    if was_terminated && !is_selected_again {
        return (Rollout::Start, Run { terminated: true, ..Run::new(key, now) });
    }
    // The root tracker holds only the latest manifests, and `apply-once` heals none. Only Helm can roll a release back.
    let is_whole = |tracker: &Tracker| {
        tracker.entries.iter().all(|entry| entry.raw.is_some() || entry.deleted)
            && !helm::has_releases(tracker)
            && tracker
                .policies()
                .is_ok_and(|policies| policies.is_none_or(|policies| !policies.uses_root() && !policies.apply_once))
            && trackers.root.as_ref().is_none_or(|root| root.entries.len() == root.holds().len())
    };
    let recorded = StatusView::of(&revision.object).run.source.map(Run::read).unwrap_or_default();
    let is_complete = revision.succeeded && !matches!(recorded.phase, RunPhase::Failed | RunPhase::Terminated);
    if is_complete
        && is_in_place
        && !needs_approval
        && !revision.publish_version.is_empty()
        && trackers.current.as_ref().is_some_and(is_whole)
    {
        // With its recorded start, the trackers of later versions would seem to have come from a backup.
        let run =
            Run { key: key.to_owned(), phase: RunPhase::Succeeded, begun: Some(now), ended: Some(now), ..recorded };
        return (Rollout::Restore, run);
    }
    (Rollout::Start, Run::new(key, now))
}

/// Returns whether a version that has succeeded did so in all selected clusters. A later run records its selection in the tracker
/// before it has deployed anything.
fn has_reached_selection(Observed { revision, selected, .. }: &Observed<'_>) -> bool {
    let record = Record::of(&revision.object);
    let has_unfinished_rerun = matches!(&record.0[..], [_, .., latest] if latest.outcome() != Some(Outcome::Succeeded));
    let reached = record.last_success().map_or(&[][..], |success| &success.clusters);
    !has_unfinished_rerun || selected.iter().flatten().all(|cluster| reached.contains(cluster))
}

fn difference(all: &[String], without: &[String]) -> Vec<String> {
    all.iter().filter(|name| !without.contains(name)).cloned().collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_new_cluster_or_a_request_repeats_a_run() {
        let parse = |text: &str| object::yaml::parse(text.as_bytes()).unwrap();
        let revision = Revision::read(parse("{metadata: {name: app-v2}}")).unwrap();
        let trackers = Trackers { current: Some(Tracker::default()), ..Trackers::default() };
        let clusters = |names: &str| names.split_whitespace().map(str::to_owned).collect::<Vec<_>>();
        for (run, is_restart_due, selected, expected) in [
            ("app-v1, status: succeeded", false, "eu", (Rollout::Start, "eu", "", false)),
            ("app-v2, status: succeeded", false, "eu us", (Rollout::Finished, "eu us", "", false)),
            ("app-v2, status: succeeded", false, "eu", (Rollout::Finished, "eu", "us", false)),
            ("app-v2, status: succeeded", false, "asia eu", (Rollout::Start, "asia eu", "us", false)),
            ("app-v2, status: failed", false, "asia eu us", (Rollout::Start, "asia eu us", "", false)),
            ("app-v2, status: terminated", false, "asia eu us", (Rollout::Finished, "asia eu us", "", false)),
            ("app-v2, status: terminated", true, "eu us", (Rollout::Start, "eu us", "", false)),
            ("app-v2, status: executing", false, "asia eu", (Rollout::Continue, "eu us", "", true)),
        ] {
            let decision = decide(Observed {
                reported: &Reported::read(&parse(&format!(
                    "{{status: {{selectedClusters: [eu, us], workflow: {{appRevision: {run}}}}}}}"
                ))),
                revision: &revision,
                trackers: &trackers,
                is_restart_due,
                selected: Some(clusters(selected)),
                has_retired: false,
                needs_approval: false,
                was_terminated: false,
                is_selected_again: false,
                now: Timestamp::UNIX_EPOCH,
            });
            let (recorded, deselected) = (decision.selected.unwrap().join(" "), decision.deselected.join(" "));
            let actual = (decision.rollout, recorded.as_str(), deselected.as_str(), decision.runs_again);
            assert_eq!(actual, expected, "{run} {selected}");
        }
    }
}
