//! Finds out with dry runs which of a parent's changes to an object can be undone, so that one does not prolong the others.

use client::Error;
use object::Value;

use crate::cluster::{is_denial, is_failed_validation};
use crate::displaced;
use crate::identity::Identity;
use crate::plan::{self, Target};
use crate::removal::Facts;
use crate::run::Work;
use crate::tracking::{self, Operations};

impl Work<'_> {
    /// Returns the patch that restores as many of the values that a permit has displaced as the API server accepts. A claim
    /// cannot shrink, for example.
    pub(crate) async fn plan_restoration(
        &self,
        id: &Identity,
        live: &Value,
        manager: &str,
    ) -> Result<Operations, Error> {
        let values = displaced::restore(live, manager);
        if values.is_empty() {
            return Ok(values);
        }
        let rejection = async |operations: Operations| match self.rehearse(id, live, operations).await {
            Err(error) if is_failed_validation(&error) => Ok(Some(error)),
            response => response.map(|()| None),
        };
        let removals = displaced::remove_additions(live, manager);
        for whole in [[&values[..], &removals].concat(), values.clone()] {
            if rejection(whole.clone()).await?.is_none() {
                return Ok(tracking::guarded(live, whole));
            }
        }
        let mut accepted = if rejection(removals.clone()).await?.is_none() { removals } else { Vec::new() };
        for value in values {
            accepted.insert(0, value);
            if let Some(error) = rejection(accepted.clone()).await? {
                let lost = object::json::to_string(&accepted.remove(0));
                let message = format!("failed to restore a value of {} with {lost}: {error}", id.object());
                self.surroundings.iter().for_each(|it| it.warn("ValueNotRestored", &message));
            }
        }
        Ok(tracking::guarded(live, accepted))
    }

    /// Undoes each change that admission allows by itself, after it has denied them together. A denial may be temporary, so
    /// the rest is left for a retry.
    pub(crate) async fn withdraw_in_part(&self, target: Target<'_>, facts: &Facts) -> Result<(), Error> {
        let (id, manager) = (&target.item.identity, target.manager);
        let Some(live) = &self.cluster.get(id).await? else { return Ok(()) };
        let mut changes = displaced::restore(live, manager);
        if !plan::leaves_fields(live, target, facts, &self.guard.rules) {
            changes.extend(displaced::remove_all_additions(live, manager));
        }
        let mut accepted = Operations::new();
        // If even this fails, the denial is not about a value.
        self.rehearse(id, live, Operations::new()).await?;
        for change in changes {
            accepted.push(change);
            match self.rehearse(id, live, accepted.clone()).await {
                Err(error) if is_denial(&error) || is_failed_validation(&error) => _ = accepted.pop(),
                response => response?,
            }
        }
        if !accepted.is_empty() {
            self.patch_tracking(id, tracking::guarded(live, accepted)).await?;
        }
        let message = format!("admission denies undoing some changes to {}; retrying", id.object());
        self.surroundings.iter().for_each(|it| it.warn("WithdrawalDenied", &message));
        Ok(())
    }

    /// Sends a patch as a dry run.
    async fn rehearse(&self, id: &Identity, live: &Value, operations: Operations) -> Result<(), Error> {
        Work { dry_run: true, ..*self }.patch_tracking(id, tracking::guarded(live, operations)).await.map(drop)
    }
}
