//! Finds the other parents that declare an object which is about to be deleted, and have not applied it yet.
//!
//! An Application that shares the object is its heir, and the deletion waits for it. Any other parent can adopt only an
//! unmanaged object, so data is orphaned for such a contender.

use std::sync::Arc;

use client::ListParams;
use client::events::EventType;
use keeper::internal::prune::Guard;
use keeper::internal::removal::{Facts, Heir};
use keeper::internal::restore;
use keeper::internal::{Contenders, Search, Survey};
use keeper::{Answer, Identity};
use object::Value;
use runtime::internal::controller::Live;
use runtime::status::{generation, is_deleted, is_observed};
use tokio::sync::OnceCell;

use super::{Controller, is_ignored};
use crate::api::confinement::is_confined;
use crate::api::error::Error;
use crate::api::kinds::APPLICATIONS;
use crate::api::metadata::Object;
use crate::api::names;
use crate::api::spec;
use crate::api::status::{AppPhase, ORPHANED};
use crate::api::view::{SpecView, StatusView};
use crate::dispatch::located;
use crate::gc::garbage::{Garbage, Item};
use crate::policy::{Collect, Policies};
use crate::tracker::{Entry, load};
use crate::version::{Version, active_publish_version};

/// An Application that may have objects left to apply.
struct Pending {
    application: Arc<Value>,
    declared: OnceCell<Declared>,
}

/// The objects of an Application, as far as they can be rendered in advance.
#[derive(Default)]
struct Declared {
    /// Each with whether the Application shares it.
    entries: Vec<(Entry, bool)>,
    is_complete: bool,
}

/// An object that is about to be deleted.
#[derive(Clone, Copy)]
struct Doomed<'a> {
    entry: &'a Entry,
    /// The namespace of the Application that prunes it, or an empty string for a replication.
    home: &'a str,
    is_data: bool,
    /// Whether an Application that shares it can inherit it.
    has_heirs: bool,
    /// Whether it stays for any other parent that declares it.
    has_contenders: bool,
}

/// An Application that declares an object, by its key.
enum Declarer {
    Heir(String),
    Contender(String),
}

impl Controller {
    /// Notes the heir or the contender of each object that would be deleted.
    ///
    /// The cache shows the edit that caused the sweep, and so every Application that was written before it.
    pub(super) async fn note_heirs(
        &self,
        application: &Value,
        garbage: &mut Garbage,
        guard: &Guard,
    ) -> Result<(), Error> {
        let is_shared = |item: &Item| item.object().annotation(names::SHARED_BY).is_some();
        let is_contestable = |item: &Item| guard.rules.is_strict() && item.is_data();
        let is_concerned = |item: &Item| item.is_candidate() && (is_shared(item) || is_contestable(item));
        if !garbage.items.iter().any(is_concerned) {
            return Ok(());
        }
        let others = pending(self.applications.list().into_iter().filter(|other| other.uid() != application.uid()));
        let replications = self.fleet.limits().boundary.as_ref().map(|boundary| boundary.replications());
        let verdicts = garbage.decide(guard);
        for (item, verdict) in garbage.items.iter_mut().zip(verdicts) {
            if !verdict.is_deletion() || !is_concerned(item) {
                continue;
            }
            let doomed = Doomed {
                entry: &item.entry,
                home: application.namespace(),
                is_data: item.is_data(),
                has_heirs: is_shared(item),
                has_contenders: is_contestable(item),
            };
            let replications = replications.as_ref().filter(|_| doomed.has_contenders && item.entry.cluster.is_empty());
            let survey = match (self.find_declarer(&others, doomed).await?, replications) {
                (Some(Declarer::Heir(key)), _) => {
                    item.heir = Some(key);
                    continue;
                }
                (Some(Declarer::Contender(key)), _) => Survey::of_contender(item.facts, &format!("Application {key}")),
                (None, Some(replications)) => replications.survey(&item.entry.identity, item.facts).await?,
                (None, None) => continue,
            };
            item.facts = survey.facts;
            if let Some(reason) = survey.message.filter(|_| survey.facts.has_contender) {
                let message = format!("keeping {}: {reason}", located(&item.entry));
                self.record_event(application, EventType::Warning, ORPHANED, &message);
            }
        }
        if garbage.items.iter().any(|item| item.facts.has_contender) {
            garbage.update_needs();
        }
        Ok(())
    }

    /// Returns an Application that declares an object, or may do so. An heir takes precedence.
    async fn find_declarer(&self, others: &[Pending], doomed: Doomed<'_>) -> Result<Option<Declarer>, Error> {
        let mut contender = None;
        for Pending { application, declared } in others {
            let may_inherit = doomed.has_heirs && may_share(application);
            if !(may_inherit || doomed.has_contenders)
                || !is_worth_awaiting(application, doomed.is_data)
                || !self.may_join(application, doomed.entry)
            {
                continue;
            }
            let declared = declared.get_or_try_init(|| self.declared_by(application)).await?;
            let rendered = declared.entries.iter().find(|(entry, _)| self.is_same(entry, doomed.entry));
            let is_named = spec::mentions(application, &doomed.entry.identity.name);
            let may_declare = !declared.is_complete && doomed.is_data;
            let key = || client::cache::key(application);
            if may_inherit && rendered.map_or(may_declare && is_named, |(_, is_shared)| *is_shared) {
                return Ok(Some(Declarer::Heir(key())));
            }
            if doomed.has_contenders && (rendered.is_some() || may_declare && is_near(application, doomed)) {
                contender.get_or_insert_with(key);
            }
        }
        Ok(contender.map(Declarer::Contender))
    }

    /// Returns whether an Application can reach an object. A tenant's member must not delay deletions outside the tenant.
    fn may_join(&self, application: &Value, entry: &Entry) -> bool {
        let tenant = |namespace: &str| self.fleet.tenant_of(namespace).map(|tenant| tenant.name);
        !is_confined(application)
            || tenant(application.namespace()).is_some_and(|own| Some(own) == tenant(&entry.identity.namespace))
    }

    /// Renders an Application. One that is invalid has an incomplete rendering without objects.
    async fn declared_by(&self, application: &Value) -> Result<Declared, Error> {
        match self.render_declared(application).await {
            Err(error) if error.is_transient() => Err(error),
            declared => Ok(declared.unwrap_or_default()),
        }
    }

    async fn render_declared(&self, application: &Value) -> Result<Declared, Error> {
        let mut version = Version::resolve(&self.catalogue, application, None).await.map_err(|stopped| stopped.why)?;
        version.load_definitions(&self.catalogue, false).await?;
        let policies = Policies::read(&version.application)?;
        let preview = version.preview(&version.context(&format!("{}-v1", application.name())), &*self.fleet)?;
        let entry = |object: &Value| Some((Entry::of(object)?, policies.rights(object).shared));
        let entries = preview.objects.iter().filter_map(entry).collect();
        Ok(Declared { entries, is_complete: preview.omissions.is_empty() })
    }

    /// Returns whether a rendered entry names a recorded one. A rendered cluster-scoped object still has a namespace.
    fn is_same(&self, rendered: &Entry, recorded: &Entry) -> bool {
        let (ours, theirs) = (recorded.identity.object(), rendered.identity.object());
        (&ours.group, &ours.kind, &ours.name) == (&theirs.group, &theirs.kind, &theirs.name)
            && (ours.namespace.is_empty() || ours.namespace == theirs.namespace)
            && self.fleet.name_now(&rendered.cluster) == recorded.cluster
    }

    /// Returns all Applications with their latest specs. The cache may lag behind the edit of another kind.
    async fn latest_applications(&self) -> Result<Vec<Arc<Value>>, client::Error> {
        let api = self.client.api(&APPLICATIONS);
        let params = ListParams { metadata_only: true, ..ListParams::default() };
        let mut all = Vec::new();
        for live in Live::list(&api, "", &params).await? {
            let is_current =
                |cached: &Arc<Value>| cached.uid() == live.uid() && generation(cached) == generation(&live);
            match self.applications.get(live.namespace(), live.name()).filter(is_current) {
                Some(cached) => all.push(cached),
                None => all.extend(api.find(live.namespace(), live.name()).await?.map(Arc::new)),
            }
        }
        Ok(all)
    }
}

#[doc(hidden)]
impl Contenders for Controller {
    fn search(self: Arc<Self>) -> Box<dyn Search> {
        Box::new(Applications { controller: self, pending: OnceCell::new() })
    }

    fn claim_of<'a>(&'a self, application: &'a Value, id: &'a Identity, live: &'a Value) -> Answer<'a, Heir> {
        Box::pin(async move {
            let stored = load::list(&self.client, application).await?;
            let trackers = load::decode(&self.client, application.namespace(), &stored).await?;
            let active = Vec::from_iter(trackers.iter().filter(|tracker| tracker.is_active(&trackers)));
            if active.is_empty() {
                return Ok(Heir::Unknown);
            }
            let object = Entry { identity: id.clone(), ..Entry::default() };
            let mut entries = active.into_iter().flat_map(|tracker| &tracker.entries);
            if entries.any(|entry| !entry.deleted && self.is_same(entry, &object)) {
                return Ok(Heir::Ready);
            }
            // Only a tracker from before a restore lists an object that has outlived its version.
            let outlives = |it: Policies| it.collect.keep_legacy || it.collects(live) != Collect::OnUpdate;
            if restore::last_saved_write(application).is_some()
                && Policies::for_deletion(application).is_ok_and(outlives)
            {
                return Ok(Heir::Unknown);
            }
            let declared = self.declared_by(application).await.map_err(unrendered)?;
            let is_declared = declared.entries.iter().any(|(entry, _)| self.is_same(entry, &object));
            let may_declare = !declared.is_complete && spec::mentions(application, &id.name);
            Ok(if is_declared || may_declare { Heir::Awaited } else { Heir::None })
        })
    }
}

fn unrendered(error: Error) -> client::Error {
    client::Error::Transport(format!("failed to render an Application: {error}"))
}

/// The Applications, for one prune of a replication.
struct Applications {
    controller: Arc<Controller>,
    pending: OnceCell<Vec<Pending>>,
}

impl Search for Applications {
    fn survey<'a>(&'a self, id: &'a Identity, facts: Facts) -> Answer<'a, Survey> {
        Box::pin(async move {
            let list = || async { self.controller.latest_applications().await.map(pending) };
            let others = self.pending.get_or_try_init(list).await?;
            let entry = Entry { identity: id.clone(), ..Entry::default() };
            let doomed = Doomed { entry: &entry, home: "", is_data: true, has_heirs: false, has_contenders: true };
            match self.controller.find_declarer(others, doomed).await {
                Ok(Some(Declarer::Heir(key) | Declarer::Contender(key))) => {
                    Ok(Survey::of_contender(facts, &format!("Application {key}")))
                }
                Ok(None) => Ok(Survey::of(facts)),
                Err(error) => Err(unrendered(error)),
            }
        })
    }
}

/// Returns the Applications that may still apply data.
fn pending(applications: impl IntoIterator<Item = Arc<Value>>) -> Vec<Pending> {
    let active = applications.into_iter().filter(|other| !is_deleted(other) && is_worth_awaiting(other, true));
    active.map(|application| Pending { application, declared: OnceCell::new() }).collect()
}

/// Returns whether an Application may deploy to the place of an object. Its spec need not have the object's name, which a
/// chart or an input can supply.
fn is_near(application: &Value, Doomed { entry, home, .. }: Doomed<'_>) -> bool {
    match entry.identity.namespace.as_str() {
        "" => application.namespace() == home || spec::mentions(application, &entry.identity.name),
        namespace => application.namespace() == namespace || spec::mentions(application, namespace),
    }
}

/// Returns whether an Application is reconciled and has a `shared-resource` policy.
fn may_share(application: &Value) -> bool {
    SpecView::of(application).policies.iter().any(|policy| policy.kind == "shared-resource") && !is_ignored(application)
}

/// Returns whether an Application may still apply an object that it declares. Only data waits for an approval or a repair.
fn is_worth_awaiting(application: &Value, is_data: bool) -> bool {
    let reported = StatusView::of(application);
    let is_in = |phase: AppPhase| reported.is_in(phase);
    !is_observed(application)
        || is_in(AppPhase::RunningWorkflow)
        || !["", reported.run.key].contains(&active_publish_version(application))
        || is_data && !is_in(AppPhase::Running) && !is_in(AppPhase::Unhealthy)
}
