//! Finds the Applications that declare a shared object which is about to be deleted, and have not applied it yet.

use keeper::internal::prune::Guard;
use object::Value;
use runtime::status::{is_deleted, is_observed};

use super::{Controller, is_ignored};
use crate::api::confinement::is_confined;
use crate::api::error::Error;
use crate::api::metadata::Object;
use crate::api::names;
use crate::api::spec;
use crate::api::spec::list;
use crate::api::status::AppPhase;
use crate::gc::garbage::{Garbage, Item};
use crate::policy::Policies;
use crate::tracker::Entry;
use crate::version::{Version, active_publish_version};

/// The objects that an Application shares, as far as they can be rendered in advance.
#[derive(Default)]
struct Declared {
    entries: Vec<Entry>,
    is_complete: bool,
}

impl Controller {
    /// Notes the heir of each shared object that would be deleted.
    ///
    /// The cache shows the edit that caused the sweep, and so every Application that was written before it.
    pub(super) async fn note_heirs(
        &self,
        application: &Value,
        garbage: &mut Garbage,
        guard: &Guard,
    ) -> Result<(), Error> {
        let is_shared = |item: &Item| item.is_candidate() && item.object().annotation(names::SHARED_BY).is_some();
        if !garbage.items.iter().any(is_shared) {
            return Ok(());
        }
        let verdicts = garbage.decide(guard);
        let decided = garbage.items.iter_mut().zip(verdicts);
        let mut doomed =
            Vec::from_iter(decided.filter(|(item, it)| it.is_deletion() && is_shared(item)).map(|it| it.0));
        let is_other = |other: &Value| other.uid() != application.uid();
        for other in self.applications.list().into_iter().filter(|it| is_other(it) && may_share(it)) {
            let is_awaited = |item: &Item| is_worth_awaiting(&other, item) && self.may_join(&other, &item.entry);
            let awaited = Vec::from_iter(doomed.iter_mut().filter(|item| item.heir.is_none() && is_awaited(item)));
            if awaited.is_empty() {
                continue;
            }
            let declared = match self.shared_objects(&other).await {
                Err(error) if error.is_transient() => return Err(error),
                declared => declared.unwrap_or_default(),
            };
            let may_declare = |item: &Item| {
                declared.entries.iter().any(|it| self.is_same(it, &item.entry))
                    || !declared.is_complete && item.is_data() && spec::mentions(&other, &item.entry.identity.name)
            };
            for item in awaited.into_iter().filter(|item| may_declare(item)) {
                item.heir = Some(client::cache::key(&other));
            }
        }
        Ok(())
    }

    /// Returns whether an Application can reach an object. A tenant's member must not delay deletions outside the tenant.
    fn may_join(&self, application: &Value, entry: &Entry) -> bool {
        let tenant = |namespace: &str| self.fleet.tenant_of(namespace).map(|tenant| tenant.name);
        !is_confined(application)
            || tenant(application.namespace()).is_some_and(|own| Some(own) == tenant(&entry.identity.namespace))
    }

    async fn shared_objects(&self, application: &Value) -> Result<Declared, Error> {
        let mut version = Version::resolve(&self.catalogue, application, None).await.map_err(|stopped| stopped.why)?;
        version.load_definitions(&self.catalogue, false).await?;
        let policies = Policies::read(&version.application)?;
        let preview = version.preview(&version.context(&format!("{}-v1", application.name())), &*self.fleet)?;
        let shared = preview.objects.iter().filter(|object| policies.rights(object).shared);
        Ok(Declared { entries: shared.filter_map(Entry::of).collect(), is_complete: preview.omissions.is_empty() })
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

/// Returns whether an Application may still apply an object that it declares. Only data waits for an approval or a repair.
fn is_worth_awaiting(application: &Value, item: &Item) -> bool {
    let is_in = |phase: AppPhase| application.str_at(&["status", "status"]) == Some(phase.name());
    let run = application.str_at(&["status", "workflow", "appRevision"]).unwrap_or_default();
    !is_observed(application)
        || is_in(AppPhase::RunningWorkflow)
        || !["", run].contains(&active_publish_version(application))
        || item.is_data() && !is_in(AppPhase::Running) && !is_in(AppPhase::Unhealthy)
}
