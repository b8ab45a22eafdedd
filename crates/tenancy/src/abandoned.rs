//! Ends the access that a replication, an Application or a Tenant has granted, once that parent is gone.
//!
//! The parent normally releases its objects itself. But a backup tool can restore one after the parent has been deleted, and the
//! access would then never end. The objects of a parent that a permit has created end at once. For the others, the parent may
//! still be restored.

use crate::api::TENANTS;
use crate::api::labels::{CONTROLLER, ENDS_WITH_PERMIT, ROLE_BINDING, TENANT_LABELS};
use crate::api::metadata::{Field, label_appliers};
use crate::api::resources::Metadata;
use crate::api::tenant::revoking_patch;
use crate::permit::strays::{ADOPTION_POLL, RECHECK, identity, is_adopting, is_disposable, leaving_data, recheck};
use crate::replication::recovery::{
    applier, grants, has_unique_values, has_values, is_claimant, is_in_live_namespace, labelled, parse_manager,
    would_prune,
};
use crate::replication::settings::{SETTINGS, revocation};
use crate::shared::Shared;
use crate::shared::watches::isolated;
use client::cache::Selection;
use client::resources::SECRETS;
use client::{Cache, DeleteParams, PatchParams, Queue, Resource};
use keeper::internal::prune::{Guard, is_parent};
use keeper::internal::removal::{self, Cause, Content, Facts, Heir, Ownership, Verdict};
use keeper::internal::{rebuilt_managers, restore};
use keeper::tracking::{CREATED_BY, MANAGED_BY};
use keeper::{Family, Identity, managed};
use object::{Value, map};
use runtime::internal::confinement::is_confined;
use runtime::internal::controller::{self, Controller, Error, Handle, Live, ignore_gone};
use runtime::internal::resync_after;
use std::sync::{Arc, Weak};
use std::time::Duration;
use tokio::task::JoinSet;

pub(crate) const APPLICATIONS: Resource =
    Resource::known("core.oam.dev", "v1beta1", "applications", "Application", true);
const REVOKED: &str =
    "the owners and bindings were removed, because the permit that created this Tenant is gone; review it";
pub(crate) const APPLICATION_NAME: &str = "app.oam.dev/name";

/// The controller for one kind.
struct Abandoned {
    shared: Arc<Shared>,
    /// Only settings and the objects with a [`Term`] have their labels.
    objects: Arc<Cache>,
}

/// The reason why an object does not outlast its parent.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Term {
    /// A permit has created the parent.
    Permit,
    /// It may grant access, and comes from a backup.
    Restored,
}

/// The state of an object's parent.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Parent {
    /// It manages the object, or is going to.
    Present,
    /// It exists, and has yet to show whether it manages the object.
    Undecided,
    /// It exists, and has given up the object.
    Former,
    /// It does not exist.
    Gone,
}

/// Starts the controller for the objects of one kind that end with a permit. The keeper must have the inventories of all parents.
pub(crate) fn follow_permits(tasks: &mut JoinSet<()>, shared: &Arc<Shared>, resource: &Resource) {
    start(tasks, shared, resource, labelled(ENDS_WITH_PERMIT));
}

/// Starts the controllers for the other objects that grant access, directly or as one of the kinds of `parents`. The keeper
/// must have all inventories.
pub(crate) fn follow_restores(tasks: &mut JoinSet<()>, shared: &Arc<Shared>, parents: &[Resource]) {
    let of_tenancy = format!("{MANAGED_BY} in ({},{CONTROLLER})", Family::Replications.label());
    let of_applications = format!("{APPLICATION_NAME},!{MANAGED_BY}");
    for labels in [of_tenancy, of_applications].map(|labels| format!("{labels},!{ENDS_WITH_PERMIT}")) {
        let others = parents.iter().cloned().chain([SECRETS]).map(|resource| (resource, labelled(&labels)));
        for (resource, selection) in grants(&labels).chain(others) {
            start(tasks, shared, &resource, selection);
        }
    }
    let of_replications = format!("{MANAGED_BY}={},!{ENDS_WITH_PERMIT}", Family::Replications.label());
    for resource in &SETTINGS {
        start(tasks, shared, resource, labelled(&of_replications));
    }
}

fn start(tasks: &mut JoinSet<()>, shared: &Arc<Shared>, resource: &Resource, selection: Selection) {
    let reduce: fn(&mut Value) = if SETTINGS.contains(resource) { |_| {} } else { retain_identity };
    let objects = Cache::open_reduced(isolated(&shared.client).api(resource), selection, reduce);
    let abandoned = Arc::new(Abandoned { shared: shared.clone(), objects });
    controller::start(tasks, abandoned, &Queue::default(), 1, &shared.metrics);
}

/// Reduces a cached object that has no [`Term`].
fn retain_identity(object: &mut Value) {
    if Term::of(object).is_none() {
        let needed = ["name", "namespace", "uid", "resourceVersion"];
        object.object_entry("metadata").retain(|field, _| needed.contains(&field));
    }
}

impl Controller for Abandoned {
    const NAME: &'static str = "abandoned-objects";
    const OWNS_STATUS: bool = false;
    type State = ();

    fn sources(&self) -> Vec<&Cache> {
        vec![&self.objects]
    }

    async fn reconcile(&self, handle: &Handle, (): &mut ()) -> Result<Option<Duration>, Error> {
        let (shared, id) = (&*self.shared, identity(handle.api().resource(), handle.seen()));
        if Field::Labels.of(handle.seen()).is_empty() {
            return Ok(None);
        }
        let deadline = restore::deadline(handle.seen()).filter(|_| handle.seen().label(ENDS_WITH_PERMIT).is_none());
        if let Some(deadline) = deadline.filter(|deadline| *deadline > shared.now()) {
            return Ok(Some(deadline.duration_since(shared.now()).unsigned_abs()));
        }
        let key = id.object();
        let mut claimants = shared.keeper.claimants(&key);
        let live = handle.confirm().await?;
        claimants.extend(shared.keeper.claimants(&key));
        let (resource, is_listed) = (handle.api().resource(), !claimants.is_empty());
        if *resource == TENANTS && !is_listed && self.is_abandoned_tenant(&id, &live).await? {
            handle.patch(|tenant| tenant.label(ENDS_WITH_PERMIT).map(|_| revoking_patch(tenant))).await?;
            shared.warn(&live, "PermitMissing", REVOKED);
            return Ok(None);
        }
        if let Some(managers) = rebuilt_managers(&live) {
            patch_version(handle, &live, Some(map! { "metadata" => map! { "managedFields" => managers } }.into()))
                .await?;
            return Ok(Some(Duration::ZERO));
        }
        let Some(term) = Term::of(&live).filter(|_| !self.has_own_values(&id, &live)) else { return Ok(None) };
        let parent = if is_listed { Parent::Present } else { self.find_parent(&id, &live, term).await? };
        let has_parent = matches!(parent, Parent::Present | Parent::Undecided);
        let rules = shared.keeper.guard(&Value::Null).rules;
        let known = leaving_data(Facts::of(&rules, &key, &live, Cause::Requested));
        let is_disposable = match term {
            Term::Permit => is_disposable(&rules, &key, &live),
            // A user may have restored it without its own parent on purpose.
            Term::Restored if is_parent(&key) => parent == Parent::Former,
            // It may as well deny access.
            Term::Restored => key.kind != "NetworkPolicy" && !SETTINGS.contains(resource),
        };
        let facts = Facts {
            ownership: if is_created(&live) { Ownership::Created } else { Ownership::Adopted },
            heir: if has_parent { Heir::Ready } else { Heir::None },
            is_kept: known.content == Content::Data
                || !has_parent && !is_disposable && (is_created(&live) || term != Term::Permit),
            ..known
        };
        let former = former_appliers(shared, &id, &live, term, &claimants).await;
        match removal::decide(&facts, &Guard::default()) {
            Verdict::Delete(_) if is_adopting(&key, &live, shared.now()) => {
                return Ok(Some(ADOPTION_POLL));
            }
            Verdict::Delete(clearance) => {
                let Metadata { uid, resource_version, .. } = Metadata::of(&live);
                let params = DeleteParams { resource_version, ..DeleteParams::default() };
                let deleted = removal::delete(&shared.client, &id, &uid, clearance, params).await;
                ignore_gone(deleted.map(drop).map_err(Error::from))?;
                term.report_end(shared, &live);
                return Ok(None);
            }
            Verdict::Withdraw | Verdict::HandOver
                if term == Term::Permit || is_disposable && !(has_parent && has_values(&id, &live)) =>
            {
                let manager = former.iter().find(|it| is_listed || !managed::owns_provenance(&live, it));
                if let Some(manager) = manager {
                    let Metadata { resource_version, .. } = Metadata::of(&live);
                    let version = Some(resource_version.as_str());
                    removal::withdraw(handle.api().client(), &id, &live, manager, version, &PatchParams::default())
                        .await?;
                    term.report_end(shared, &live);
                    return Ok(Some(Duration::ZERO));
                }
            }
            Verdict::Orphan | Verdict::HandOver if term == Term::Restored && (!has_parent || !former.is_empty()) => {
                patch_version(handle, &live, revocation(resource, &live, &former)).await?;
                let message = "this object was restored from a backup, and its parent no longer manages it; review it";
                shared.warn(&live, "ParentMissing", message);
            }
            _ => {}
        }
        Ok(match (term, parent) {
            (Term::Permit, Parent::Gone) => Some(recheck(&live, shared.now())),
            (Term::Permit, _) | (_, Parent::Undecided) => Some(resync_after(RECHECK)),
            // One parent's claim says nothing about another that has yet to show whether it manages the object.
            (Term::Restored, _) => {
                let others = label_appliers(&live, MANAGED_BY).filter(|manager| !former.contains(manager));
                let mut replications = others.filter_map(|manager| applier(shared, &id, manager));
                replications.any(|(it, _)| is_listed && !is_claimant(&claimants, &it)).then(|| resync_after(RECHECK))
            }
        })
    }
}

impl Abandoned {
    /// Returns whether an object is a restored Secret that stays in any case, because its values may exist nowhere else. A token
    /// does not, and neither does one in another tenant.
    fn has_own_values(&self, id: &Identity, object: &Value) -> bool {
        let is_in_other_tenant =
            || self.has_left_tenant(object) && self.shared.tenancy.tenant_of(object.namespace()).is_some();
        has_values(id, object)
            && object.label(ENDS_WITH_PERMIT).is_none()
            && (has_unique_values(id, object) || !is_in_other_tenant())
    }

    /// Returns whether an object that was made for a tenant has been restored into a live namespace outside it.
    fn has_left_tenant(&self, object: &Value) -> bool {
        let tenancy = &self.shared.tenancy;
        let copied_for =
            || label_appliers(object, MANAGED_BY).find_map(|manager| tenancy.tenant(parse_manager(manager)?.0?));
        let home = application_of(object).and_then(|(namespace, _)| tenancy.tenant_of(namespace));
        let home = home.or_else(|| Some(copied_for()?.name().to_owned()));
        home.is_some()
            && !object.namespace().is_empty()
            && home != tenancy.tenant_of(object.namespace())
            && is_in_live_namespace(&self.shared, object)
    }

    /// Returns whether a Tenant that was to end with a permit has stayed for its data. A permit's own is orphaned first.
    async fn is_abandoned_tenant(&self, id: &Identity, live: &Value) -> Result<bool, Error> {
        let is_of_permit = live.label(MANAGED_BY) == Some(Family::ResourcePermit.label());
        Ok(live.label(ENDS_WITH_PERMIT).is_some()
            && !is_of_permit
            && self.find_parent(id, live, Term::Permit).await? == Parent::Gone)
    }

    /// Finds the parent of an object that no replication and no permit lists.
    async fn find_parent(&self, id: &Identity, live: &Value, term: Term) -> Result<Parent, Error> {
        let shared = &*self.shared;
        if let Some(name) = tenant_of(live) {
            let tenant = Live::read(&shared.client.api(&TENANTS), "", name).await?;
            return Ok(if tenant.is_some() { Parent::Present } else { Parent::Gone });
        }
        let mut appliers = label_appliers(live, MANAGED_BY);
        if term != Term::Permit
            && let Some((replication, item)) = appliers.find_map(|manager| applier(shared, id, manager))
        {
            // A child is not taken back into the inventory, because it would then lose its restored data.
            let is_former = would_prune(shared, &replication, item, live).await;
            return Ok(if is_former { Parent::Former } else { Parent::Undecided });
        }
        let Some((namespace, name)) = application_of(live) else { return Ok(Parent::Gone) };
        Ok(match (Live::read(&shared.client.api(&APPLICATIONS), namespace, name).await?, term) {
            (None, _) => Parent::Gone,
            (Some(application), Term::Restored) if is_confined(&application) && self.has_left_tenant(live) => {
                Parent::Former
            }
            (Some(application), Term::Restored) if !is_replicated(live, MANAGED_BY) => {
                self.application_as_parent(&application, id, live).await?
            }
            (Some(_), _) => Parent::Present,
        })
    }

    /// Returns what an Application is to a restored object. Only the controller of Applications can read their trackers.
    async fn application_as_parent(&self, application: &Value, id: &Identity, live: &Value) -> Result<Parent, Error> {
        let applications = self.shared.contenders.lock().as_ref().and_then(Weak::upgrade);
        let Some(applications) = applications else { return Ok(Parent::Undecided) };
        Ok(match applications.claim_of(application, id, live).await? {
            Heir::Ready => Parent::Present,
            Heir::Awaited | Heir::Unknown => Parent::Undecided,
            Heir::None => Parent::Former,
        })
    }
}

impl Term {
    /// Returns the term of an object that one of the parents manages, unless it has none.
    fn of(object: &Value) -> Option<Self> {
        if !is_replicated(object, MANAGED_BY) && application_of(object).is_none() && tenant_of(object).is_none() {
            return None;
        }
        match object.label(ENDS_WITH_PERMIT) {
            Some(_) => Some(Term::Permit),
            None => restore::last_saved_write(object).map(|_| Term::Restored),
        }
    }

    fn report_end(self, shared: &Shared, object: &Value) {
        let (reason, cause) = match self {
            Term::Permit => ("PermitMissing", "the parent that a permit created is gone"),
            Term::Restored => {
                ("ParentMissing", "the object was restored from a backup, and its parent no longer manages it")
            }
        };
        shared.warn(object, reason, &format!("the access has ended, because {cause}"));
    }
}

/// Sends a patch that rests on the field managers of one version of an object. A later version is reconciled by itself.
async fn patch_version(handle: &Handle, live: &Value, patch: Option<Value>) -> Result<(), Error> {
    let version = |object: &Value| Metadata::of(object).resource_version;
    handle.patch(|latest| patch.clone().filter(|_| version(latest) == version(live))).await
}

/// Returns the field managers of the replications that the `term` concerns, and that are gone or have given up an object without
/// orphaning it. A child would take the removal of its parent's fields for an edit, so it does not count as given up.
async fn former_appliers<'a>(
    shared: &Shared,
    id: &Identity,
    live: &'a Value,
    term: Term,
    claimants: &[Arc<str>],
) -> Vec<&'a str> {
    let mut former = Vec::new();
    for manager in label_appliers(live, MANAGED_BY) {
        let is_former = match (applier(shared, id, manager), term) {
            (None, Term::Permit) => label_appliers(live, ENDS_WITH_PERMIT).any(|other| other == manager),
            (None, Term::Restored) => true,
            (Some(_), Term::Permit) => false,
            (Some((replication, item)), Term::Restored) => {
                !is_parent(&id.object())
                    && !is_claimant(claimants, &replication)
                    && !shared.keeper.is_leaving(&id.object(), manager)
                    && would_prune(shared, &replication, item, live).await
            }
        };
        if is_former && parse_manager(manager).is_some() {
            former.push(manager);
        }
    }
    former
}

/// Returns the namespace and the name of the Application in this cluster that manages an object.
pub(crate) fn application_of(object: &Value) -> Option<(&str, &str)> {
    let is_local = matches!(object.label("app.oam.dev/cluster"), None | Some("" | "local"));
    object.label("app.oam.dev/namespace").zip(object.label(APPLICATION_NAME)).filter(|_| is_local)
}

/// Returns the Tenant that has generated a RoleBinding.
fn tenant_of(object: &Value) -> Option<&str> {
    let is_generated = object.label(MANAGED_BY) == Some(CONTROLLER) && object.label(ROLE_BINDING).is_some();
    TENANT_LABELS.iter().find_map(|key| object.label(key)).filter(|_| is_generated)
}

/// Returns whether a tracking label names the replications.
fn is_replicated(object: &Value, label: &str) -> bool {
    object.label(label) == Some(Family::Replications.label())
}

/// Returns whether the parent of an object has created it, and has not orphaned it.
fn is_created(object: &Value) -> bool {
    let is_copy = is_replicated(object, CREATED_BY) && is_replicated(object, MANAGED_BY);
    is_copy || application_of(object).is_some() || tenant_of(object).is_some()
}
