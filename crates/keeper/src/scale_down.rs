//! Passes a target that would scale the claims of a StatefulSet away to the deletion table.

use client::Error;
use object::Value;

use crate::keeper::Desired;
use crate::managed;
use crate::names::Family;
use crate::plan::Target;
use crate::prune::{KEEP, has_claims};
use crate::removal::scaling::{FIELDS, as_deletion, loses_claims};
use crate::removal::{self, Cause, Contents, Facts, Verdict};
use crate::run::Work;

impl Work<'_> {
    /// Returns why a target must not be applied, if that would delete claims which the table keeps or holds.
    pub(crate) async fn scaling_obstacle(
        &self,
        Target { item, manager, .. }: Target<'_>,
        desired: &Desired,
        live: Option<&Value>,
    ) -> Result<Option<String>, Error> {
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
        let doomed = as_deletion(live);
        let contents = match self.privileged {
            Some(client) => Box::pin(removal::read_contents(client, &key, &doomed, rules, &|_| false, false)).await?,
            // Permits ignore the marks of claims.
            None => Contents::Nothing,
        };
        Ok(match removal::decide(&Facts { contents, ..Facts::of(rules, &key, &doomed, cause) }, self.guard) {
            Verdict::Delete(_) => None,
            Verdict::Hold(reason) => Some(format!(
                "scaling down would delete claims that are held as {}; declare whenScaled: Retain, and delete them yourself",
                reason.name()
            )),
            _ => Some(format!("scaling down would delete claims that are kept; remove the annotation {KEEP} first")),
        })
    }
}
