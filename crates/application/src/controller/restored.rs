//! Delays an Application that a backup tool has restored before its revision and its trackers.
//!
//! They record which Jobs have run, which Helm revisions are trusted, and which version a rollback has selected. A run would store
//! new ones under the same names, and the backup tool would then skip the saved ones.

use std::time::Duration;

use keeper::internal::restore;
use object::{Value, map};
use runtime::internal::controller::Error;

use super::Controller;
use super::edits::annotating;
use super::pass::Pass;
use crate::api::names;
use crate::api::revision::Revision;
use crate::api::status::AppPhase;
use crate::helm;
use crate::tracker::{Tracker, Trackers, parts};
use crate::version::rollback_target;

/// The interval at which the caches are checked. No watch reports a revision or the part of a tracker.
const INTERVAL: Duration = Duration::from_secs(1);

impl Controller {
    /// Returns whether an Application has to wait for a record, and reports that.
    pub(super) fn await_records(&self, pass: &mut Pass<'_>) -> bool {
        let Some(restore) = restore::pending(pass.application, names::RECORDS, self.now()) else { return false };
        let revisions = self.revisions(pass.application);
        let trackers = ["application", "parts"].map(|index| self.trackers.indexed(index, &pass.object.key())).concat();
        let exists =
            |name: &str| revisions.iter().any(|it| it.name == name) || trackers.iter().any(|it| it.name() == name);
        let Some(missing) = restore.records.iter().find(|name| !exists(name)) else { return false };
        let message = format!(
            "waiting until {} for the revision or tracker {missing} to be restored; remove the annotation {} to continue without it",
            restore.until,
            names::RECORDS
        );
        pass.status.phase(AppPhase::Starting);
        pass.status.condition("Ready", false, "Restoring", &message);
        pass.next.poll(restore.left.min(INTERVAL));
        true
    }
}

impl Pass<'_> {
    /// Names the revision and the trackers in the Application, if running it without them would have another result.
    pub async fn name_records(&self, revision: &Revision, trackers: &Trackers) -> Result<(), Error> {
        let stored = Vec::from_iter(trackers.current.iter().chain(&trackers.root).filter(|it| it.is_stored()));
        let is_needed = rollback_target(self.application).is_some() || stored.iter().copied().any(is_irreplaceable);
        let mut records = vec![revision.name.as_str()];
        records.extend(stored.iter().flat_map(|tracker| parts::listed(&tracker.metadata).chain([tracker.name()])));
        let mark = is_needed.then(|| restore::mark(self.application, &records));
        let patch = |latest: &Value| {
            let is_changed = latest.annotation(names::RECORDS) != mark.as_deref();
            is_changed.then(|| annotating(map! { names::RECORDS => mark.clone() }))
        };
        self.object.patch(patch).await
    }
}

/// Returns whether a tracker has run-to-completion workloads, Helm releases, or objects that outlast their version.
fn is_irreplaceable(tracker: &Tracker) -> bool {
    tracker.json_annotation(names::RUNS).is_some()
        || helm::has_releases(tracker)
        || tracker.policies().is_ok_and(|policies| policies.is_some_and(|policies| policies.uses_root()))
}
