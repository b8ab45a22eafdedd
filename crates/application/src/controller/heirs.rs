//! Delays the deletion of a shared object while another Application that declares it has not joined yet.

use keeper::internal::removal::Verdict;
use object::Value;
use runtime::status::{is_deleted, is_observed};

use super::{Controller, is_ignored};
use crate::api::confinement::is_confined;
use crate::api::error::Error;
use crate::api::names;
use crate::api::spec::list;
use crate::api::status::AppPhase;
use crate::dispatch::located;
use crate::gc::garbage::{Garbage, Item};
use crate::gc::sweep::Waiting;
use crate::policy::Policies;
use crate::tracker::Entry;
use crate::version::{Version, active_publish_version};

/// Returns the items that a sweep would delete.
pub(super) fn doomed<'a>(garbage: &'a Garbage, verdicts: &[Verdict]) -> Vec<&'a Item> {
    let decided = garbage.items.iter().zip(verdicts);
    decided.filter(|(item, verdict)| verdict.is_deletion() && item.is_candidate()).map(|(item, _)| item).collect()
}

impl Controller {
    /// Returns what a sweep has to wait for, if another Application is about to share one of the `doomed` objects.
    ///
    /// The cache shows the edit that caused the sweep, and so every Application that was written before it.
    pub(super) async fn await_heirs(
        &self,
        application: &Value,
        mut doomed: Vec<&Item>,
    ) -> Result<Option<Waiting>, Error> {
        doomed.retain(|item| item.object().annotation(names::SHARED_BY).is_some());
        if doomed.is_empty() {
            return Ok(None);
        }
        for other in self.applications.list() {
            let is_in = |phase: AppPhase| other.str_at(&["status", "status"]) == Some(phase.name());
            let run = other.str_at(&["status", "workflow", "appRevision"]).unwrap_or_default();
            let is_deploying = !is_observed(&other)
                || is_in(AppPhase::RunningWorkflow)
                || !["", run].contains(&active_publish_version(&other));
            // Only data is worth waiting for an approval.
            let is_awaited = |item: &Item| is_deploying || is_in(AppPhase::Suspending) && item.is_data();
            let mut items = doomed.iter().filter(|item| is_awaited(item) && self.may_join(&other, &item.entry));
            if other.meta_str("uid") == application.meta_str("uid")
                || !may_share(&other)
                || items.clone().next().is_none()
            {
                continue;
            }
            let declared = match self.shared_objects(&other).await {
                Err(error) if error.is_transient() => return Err(error),
                declared => declared.unwrap_or_default(),
            };
            if let Some(item) = items.find(|item| declared.iter().any(|it| self.is_same(it, &item.entry))) {
                let (heir, object) = (client::cache::key(&other), located(&item.entry));
                let message = format!("Waiting for Application {heir} to take over {object}.");
                return Ok(Some(Waiting { message, is_away: false }));
            }
        }
        Ok(None)
    }

    /// Returns whether an Application can reach an object. A tenant's member must not delay deletions outside the tenant.
    fn may_join(&self, application: &Value, entry: &Entry) -> bool {
        let tenant = |namespace: &str| self.fleet.tenant_of(namespace).map(|tenant| tenant.name);
        !is_confined(application)
            || tenant(application.namespace()).is_some_and(|own| Some(own) == tenant(&entry.identity.namespace))
    }

    /// Returns the objects that the spec of an Application shares, as far as they can be rendered in advance.
    async fn shared_objects(&self, application: &Value) -> Result<Vec<Entry>, Error> {
        let mut version = Version::resolve(&self.catalogue, application, None).await.map_err(|stopped| stopped.why)?;
        version.load_definitions(&self.catalogue, false).await?;
        let policies = Policies::read(&version.application)?;
        let preview = version.preview(&version.context(&format!("{}-v1", application.name())), &*self.fleet)?;
        Ok(preview.objects.iter().filter(|object| policies.rights(object).shared).filter_map(Entry::of).collect())
    }

    /// Returns whether a rendered entry names a recorded one. A rendered cluster-scoped object still has a namespace.
    fn is_same(&self, rendered: &Entry, recorded: &Entry) -> bool {
        let (ours, theirs) = (recorded.identity.object(), rendered.identity.object());
        (&ours.group, &ours.kind, &ours.name) == (&theirs.group, &theirs.kind, &theirs.name)
            && (ours.namespace.is_empty() || ours.namespace == theirs.namespace)
            && self.fleet.name_now(&rendered.cluster) == recorded.cluster
    }
}

/// Returns whether an Application is reconciled and has a `shared-resource` policy.
fn may_share(application: &Value) -> bool {
    let mut policies = list(application, &["spec", "policies"]).iter();
    policies.any(|it| it.str_at(&["type"]) == Some("shared-resource"))
        && !is_deleted(application)
        && !is_ignored(application)
}
