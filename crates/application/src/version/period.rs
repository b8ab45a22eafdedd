//! The wait of garbage collection for the period of automatic rollbacks. Performs no I/O.

use jiff::{SignedDuration, Timestamp};
use keeper::internal::removal::{Cause, Verdict};
use object::Value;

use crate::api::auto_rollback::AutoRollback;
use crate::api::revision::Revision;
use crate::api::rollouts::{self, Entry, Outcome, Record};
use crate::api::status::{PRUNE_PENDING, UNPROVEN};
use crate::api::view::StatusView;
use crate::dispatch::located;
use crate::gc::garbage::{Found, Garbage, Item};
use crate::helm;

/// The most objects that a message names.
const LISTED: usize = 10;

/// Returns the objects with data that the `verdicts` delete.
pub(crate) fn lost_data<'a>(garbage: &'a Garbage, verdicts: &'a [Verdict]) -> impl Iterator<Item = &'a Item> {
    let deleted = garbage.items.iter().zip(verdicts).filter(|(_, verdict)| verdict.is_deletion());
    deleted.map(|(item, _)| item).filter(|item| item.is_candidate() && item.is_data())
}

/// Returns the data and the Helm revisions that an automatic rollback may find gone after a prune.
///
/// A prune that has begun continues, so an object counts even if it only waits or could not be read. The user has decided
/// about a held one.
fn endangered<'a>(garbage: &'a Garbage, verdicts: &'a [Verdict]) -> impl Iterator<Item = &'a Item> {
    let may_go = |verdict: &Verdict| verdict.is_deletion() || matches!(verdict, Verdict::Wait(_));
    let is_needed =
        |item: &&Item| item.is_data() || helm::is_revision(&item.entry) || matches!(item.found, Found::Failed(_));
    let leaving = garbage.items.iter().zip(verdicts).filter_map(move |(item, verdict)| may_go(verdict).then_some(item));
    leaving.filter(|item| item.is_candidate() && !matches!(item.cause, Cause::Held(_))).filter(is_needed)
}

/// Returns whether a prune waits for the end of the period.
pub(crate) fn delays(garbage: &Garbage, verdicts: &[Verdict]) -> bool {
    endangered(garbage, verdicts).next().is_some()
}

/// Returns the message about a prune that waits.
pub(crate) fn describe(garbage: &Garbage, verdicts: &[Verdict]) -> String {
    let data = endangered(garbage, verdicts).filter(|item| !helm::is_revision(&item.entry));
    let data = Vec::from_iter(data.take(LISTED).map(|item| located(&item.entry)));
    let parts = if data.is_empty() { "a Helm release".to_owned() } else { data.join(", ") };
    format!("the objects of earlier versions, including {parts}, are pruned once a version has stayed healthy")
}

/// Returns whether an Application reports that its workflow has succeeded, but its prune waits.
pub(crate) fn is_pending(reported: &StatusView<'_>) -> bool {
    let is_unproven = reported.condition("Ready").is_some_and(|ready| ready.reason == UNPROVEN);
    reported.run.has_succeeded() && (is_unproven || reported.condition(PRUNE_PENDING).is_some())
}

/// Returns the part of the period that remains if a rollout with this `cause` succeeds `now`. A new version has no `revision`.
pub(crate) fn remainder(
    application: &Value,
    revision: Option<&Revision>,
    cause: rollouts::Cause,
    now: Timestamp,
) -> Option<SignedDuration> {
    let mut record = revision.map(|revision| Record::of(&revision.object)).unwrap_or_default();
    record.begin(Entry::new(now, cause, String::new()));
    record.close(Outcome::Succeeded, now, "");
    AutoRollback::of(application).ok()??.probation_left(&record, None, now)
}
