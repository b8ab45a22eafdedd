//! Finds the other parents that declare an object which is about to be deleted, and have not applied it yet.
//!
//! An Application that shares the object is its heir, and the deletion waits for it. Any other parent can adopt only an
//! unmanaged object, so data is orphaned for such a contender. The manager, the previews and a forced deletion all search here.

use std::sync::Arc;

use keeper::internal::prune::Guard;
use keeper::internal::removal::Facts;
use keeper::internal::{Survey, territory};
use object::Value;
use runtime::status::{is_deleted, is_observed};
use tokio::sync::OnceCell;

use super::removal::Renderer;
use super::{Version, active_publish_version};
use crate::api::confinement::is_confined;
use crate::api::error::Error;
use crate::api::names;
use crate::api::spec;
use crate::api::status::{AppPhase, is_ignored};
use crate::api::view::{SpecView, StatusView};
use crate::dispatch::located;
use crate::gc::garbage::{Garbage, Item};
use crate::policy::Policies;
use crate::tracker::Entry;

/// Another parent that wants an item of the garbage, or may do so.
pub(crate) struct Rival {
    /// The position of the item.
    pub position: usize,
    /// The facts about the item that follow from this parent, with the reason.
    pub survey: Survey,
    /// The key of the Application, if it can inherit the item.
    pub heir: Option<String>,
    /// Whether the item is known to stay for it. An heir may still give up, and an incomplete rendering proves nothing.
    pub is_certain: bool,
}

/// An Application that may have objects left to apply.
pub(crate) struct Pending {
    application: Arc<Value>,
    declared: OnceCell<Declared>,
}

/// The objects of an Application, as far as they can be rendered in advance.
#[derive(Default)]
pub(crate) struct Declared {
    /// Each with whether the Application shares it.
    pub entries: Vec<(Entry, bool)>,
    pub is_complete: bool,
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

/// An Application that declares an object, or may do so.
struct Declarer {
    key: String,
    is_heir: bool,
    is_certain: bool,
}

impl Declarer {
    fn survey(&self, facts: Facts) -> Survey {
        Survey::of_contender(facts, &format!("Application {}", self.key))
    }
}

impl Garbage {
    /// Adds the rivals to the facts about their items. Returns a sentence for each item that stays for a contender.
    pub fn note_rivals(&mut self, rivals: Vec<Rival>) -> Vec<String> {
        let mut kept = Vec::new();
        for Rival { position, survey, heir, .. } in rivals {
            let Some(item) = self.items.get_mut(position) else { continue };
            item.facts = survey.facts;
            item.heir = heir;
            let reason = survey.message.filter(|_| survey.facts.has_contender);
            kept.extend(reason.map(|reason| format!("keeping {}: {reason}", located(&item.entry))));
        }
        if self.items.iter().any(|item| item.facts.has_contender) {
            self.update_needs();
        }
        kept
    }
}

impl Renderer<'_> {
    /// Returns the heir or the contender of each object that would be deleted. `applications` is awaited only if one may have any.
    ///
    /// # Errors
    ///
    /// If the Applications cannot be listed, or rendering one fails for a reason that may pass.
    pub async fn find_rivals(
        &self,
        application: &Value,
        applications: impl Future<Output = client::Result<Vec<Arc<Value>>>>,
        garbage: &Garbage,
        guard: &Guard,
    ) -> Result<Vec<Rival>, Error> {
        let is_shared = |item: &Item| item.object().annotation(names::SHARED_BY).is_some();
        let is_contestable = |item: &Item| guard.rules.is_strict() && item.is_data();
        let is_concerned = |item: &Item| item.is_candidate() && (is_shared(item) || is_contestable(item));
        let mut rivals = Vec::new();
        if !garbage.items.iter().any(is_concerned) {
            return Ok(rivals);
        }
        let key = client::cache::key(application);
        let others = pending(applications.await?.into_iter().filter(|other| client::cache::key(other) != key));
        let replications = self.fleet.limits().boundary.as_ref().map(|boundary| boundary.replications());
        for (position, (item, verdict)) in garbage.items.iter().zip(garbage.decide(guard)).enumerate() {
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
            let (survey, heir, is_certain) = match (self.find_declarer(&others, doomed).await?, replications) {
                (Some(Declarer { key, is_heir: true, .. }), _) => (Survey::of(item.facts), Some(key), false),
                (Some(contender), _) => (contender.survey(item.facts), None, contender.is_certain),
                (None, Some(replications)) => {
                    (replications.survey(&item.entry.identity, item.facts).await?, None, false)
                }
                (None, None) => continue,
            };
            rivals.push(Rival { position, survey, heir, is_certain });
        }
        Ok(rivals)
    }

    /// Adds the Applications that want the data of a replication to the facts about it.
    ///
    /// # Errors
    ///
    /// If rendering one fails for a reason that may pass.
    pub async fn survey_for_replication(
        &self,
        others: &[Pending],
        entry: &Entry,
        facts: Facts,
    ) -> Result<Survey, Error> {
        let doomed = Doomed { entry, home: "", is_data: true, has_heirs: false, has_contenders: true };
        Ok(self.find_declarer(others, doomed).await?.map_or(Survey::of(facts), |declarer| declarer.survey(facts)))
    }

    /// Returns an Application that declares an object, or may do so. An heir takes precedence.
    async fn find_declarer(&self, others: &[Pending], doomed: Doomed<'_>) -> Result<Option<Declarer>, Error> {
        let mut contender: Option<Declarer> = None;
        for Pending { application, declared } in others {
            let may_inherit = doomed.has_heirs && may_share(application);
            if !(may_inherit || doomed.has_contenders)
                || !is_worth_awaiting(application, doomed.is_data)
                || !self.may_join(application, doomed.entry).await?
            {
                continue;
            }
            let declared = declared.get_or_try_init(|| self.declared_by(application)).await?;
            let rendered = declared.entries.iter().find(|(entry, _)| self.is_same(entry, doomed.entry));
            let is_named = spec::mentions(application, &doomed.entry.identity.name);
            let may_declare = !declared.is_complete && doomed.is_data;
            let is_certain = rendered.is_some();
            let declarer = |is_heir| Declarer { key: client::cache::key(application), is_heir, is_certain };
            if may_inherit && rendered.map_or(may_declare && is_named, |(_, is_shared)| *is_shared) {
                return Ok(Some(declarer(true)));
            }
            let is_surer = contender.as_ref().is_none_or(|known| is_certain && !known.is_certain);
            if doomed.has_contenders && is_surer && (is_certain || may_declare && is_near(application, doomed)) {
                contender = Some(declarer(false));
            }
        }
        Ok(contender)
    }

    /// Returns whether an Application can reach an object. A tenant's member must not delay deletions outside the tenant.
    async fn may_join(&self, application: &Value, entry: &Entry) -> client::Result<bool> {
        let (home, namespace) = (application.namespace(), entry.identity.namespace.as_str());
        if !is_confined(application) || namespace.is_empty() {
            return Ok(!is_confined(application));
        }
        if !self.fleet.is_preview() {
            let tenant = |namespace: &str| self.fleet.tenant_of(namespace).map(|tenant| tenant.name);
            return Ok(tenant(home).is_some_and(|own| Some(own) == tenant(namespace)));
        }
        // A command has no caches, and its user may not see the namespaces.
        match territory::share_tenant(self.client, home, namespace).await {
            Err(error) if error.is_forbidden() => Ok(home == namespace),
            shared => shared,
        }
    }

    /// Renders an Application. One that is invalid has an incomplete rendering without objects.
    pub async fn declared_by(&self, application: &Value) -> Result<Declared, Error> {
        match self.render_declared(application).await {
            Err(error) if error.is_transient() => Err(error),
            declared => Ok(declared.unwrap_or_default()),
        }
    }

    async fn render_declared(&self, application: &Value) -> Result<Declared, Error> {
        let mut version = Version::resolve(self.catalogue, application, None).await.map_err(|stopped| stopped.why)?;
        version.load_definitions(self.catalogue, false).await?;
        let policies = Policies::read(&version.application)?;
        let preview = version.preview(&version.context(&format!("{}-v1", application.name())), self.fleet)?;
        let entry = |object: &Value| Some((Entry::of(object)?, policies.rights(object).shared));
        let entries = preview.objects.iter().filter_map(entry).collect();
        Ok(Declared { entries, is_complete: preview.omissions.is_empty() })
    }

    /// Returns whether a rendered entry names a recorded one. A rendered cluster-scoped object still has a namespace.
    pub fn is_same(&self, rendered: &Entry, recorded: &Entry) -> bool {
        let (ours, theirs) = (recorded.identity.object(), rendered.identity.object());
        (&ours.group, &ours.kind, &ours.name) == (&theirs.group, &theirs.kind, &theirs.name)
            && (ours.namespace.is_empty() || ours.namespace == theirs.namespace)
            && self.fleet.name_now(&rendered.cluster) == recorded.cluster
    }
}

/// Returns the Applications that may still apply data.
pub(crate) fn pending(applications: impl IntoIterator<Item = Arc<Value>>) -> Vec<Pending> {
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
