//! Passes a target that would scale the claims of a StatefulSet away to the deletion table.

use client::Error;
use object::Value;

use crate::keeper::Desired;
use crate::managed;
use crate::names::Family;
use crate::plan::Target;
use crate::policy::Deletion;
use crate::prune::{KEEP, has_claims};
use crate::removal::scaling::{FIELDS, as_deletion, loses_claims};
use crate::removal::{self, Cause, Contents, Facts, Heir, Obstacle, Verdict};
use crate::run::{Done, Work};

impl Work<'_> {
    /// Returns the failure of a target whose apply would delete claims that the table does not release.
    pub(crate) async fn scaling_obstacle(
        &self,
        Target { item, manager, .. }: Target<'_>,
        desired: &Desired,
        live: Option<&Value>,
    ) -> Result<Option<Done>, Error> {
        let key = item.identity.object();
        let Some(live) = live.filter(|live| has_claims(&key, live)) else { return Ok(None) };
        // A server-side apply resets an omitted field only if it was the parent's, and not an autoscaler's.
        let mut result = desired.object.clone();
        let mut is_drift = false;
        for field in FIELDS.into_iter().filter(|field| !managed::owns_in_spec(live, manager, field)) {
            match (live.at(&["spec", field]), desired.object.at(&["spec", field])) {
                (Some(value), None) => result.set_at(&["spec", field], value.clone()),
                (value, declared) => is_drift |= value.is_some() && value != declared,
            }
        }
        if !loses_claims(&key, live, &result) {
            return Ok(None);
        }
        let rules = &self.guard.rules;
        // Only a raw item has its numbers in the spec. A template or a source can change without an edit.
        let is_raw = self.parent.family == Family::Replications && desired.origin.contains("raw");
        let cause = match (rules.is_strict(), is_raw && !is_drift) {
            (false, _) => Cause::Requested,
            (true, true) => Cause::Edit,
            (true, false) => Cause::Unexplained,
        };
        let doomed = as_deletion(live, &desired.object);
        let contents = match self.privileged {
            // A marked claim may not be back yet.
            _ if self.restoring(item).is_some() => Contents::Unknown,
            Some(client) => Box::pin(removal::read_contents(client, &key, &doomed, rules, &|_| false, false)).await?,
            // Permits ignore the marks of claims.
            None => Contents::Nothing,
        };
        let is_kept = rules.is_strict() && desired.policy.deletion == Deletion::Orphan;
        let mut facts = Facts { contents, is_kept, ..Facts::of(rules, &key, &doomed, cause) };
        // The field managers show both parents only after the first write.
        facts.has_contender |=
            managed::has_application(live) || managed::other_replications(live, manager).next().is_some();
        if let Some(surroundings) = self.surroundings {
            // The StatefulSet stays with its parent, so no heir has to be found.
            let staying = Facts { heir: Heir::Ready, cause: Cause::Requested, ..facts };
            facts.cordon = surroundings.survey(item, &doomed, staying, false).await?.facts.cordon;
        }
        let verdict = removal::decide(&facts, self.guard);
        let message = match verdict {
            Verdict::Delete(_) => return Ok(None),
            Verdict::Wait(obstacle) => {
                format!("scaling down would delete claims: {}", obstacle.message(&item.identity))
            }
            Verdict::Hold(reason) => format!(
                "scaling down would delete claims that are held as {}; declare whenScaled: Retain, and delete them yourself",
                reason.name()
            ),
            _ => format!(
                "scaling down would delete claims that are kept; remove the annotation {KEEP} or the policy Orphan first, or scale it through its other parent"
            ),
        };
        let retry_after = (verdict == Verdict::Wait(Obstacle::Unknown)).then(|| self.retry_delay(item));
        Ok(Some(Done { retry_after, ..self.failed(item.clone(), &message) }))
    }
}
