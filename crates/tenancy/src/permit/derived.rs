//! Ends the access that a permit has granted through a replication or an Application, once that parent is gone.
//!
//! The parent normally releases its objects itself. But a backup tool can restore one after the restored parent has been
//! deleted, and the access would then never end.

use super::strays::{ADOPTION_POLL, RECHECK, identity, is_adopting, is_disposable, recheck};
use crate::api::labels::ENDS_WITH_PERMIT;
use crate::api::metadata::label_appliers;
use crate::api::resources::Metadata;
use crate::replication::recovery::{applier, parse_manager};
use crate::shared::Shared;
use crate::shared::watches::isolated;
use client::cache::Selection;
use client::{Cache, DeleteParams, PatchParams, Queue, Resource};
use keeper::internal::prune::{Guard, is_parent};
use keeper::internal::removal::{self, Cause, Content, Facts, Heir, Ownership, Verdict};
use keeper::tracking::{CREATED_BY, MANAGED_BY};
use keeper::{Family, Identity, managed};
use object::Value;
use runtime::internal::controller::{self, Controller, Error, Handle, Live, ignore_gone};
use runtime::internal::resync_after;
use std::sync::Arc;
use std::time::Duration;
use tokio::task::JoinSet;

const APPLICATIONS: Resource = Resource::known("core.oam.dev", "v1beta1", "applications", "Application", true);
const ENDED: &str = "the access has ended, because the parent that a permit created is gone";

/// The controller for one kind.
struct Derived {
    shared: Arc<Shared>,
    objects: Arc<Cache>,
}

/// Starts the controller for a kind. The keeper must have the inventories of all parents.
pub(super) fn start(tasks: &mut JoinSet<()>, shared: &Arc<Shared>, resource: &Resource) {
    let selection = Selection { label_selector: ENDS_WITH_PERMIT.into(), metadata_only: true, ..Selection::default() };
    let objects = Cache::open(isolated(&shared.client).api(resource), selection);
    let derived = Arc::new(Derived { shared: shared.clone(), objects });
    controller::start(tasks, derived, &Queue::default(), 1, &shared.metrics);
}

impl Controller for Derived {
    const NAME: &'static str = "permit-derived-objects";
    type State = ();

    fn sources(&self) -> Vec<&Cache> {
        vec![&self.objects]
    }

    async fn reconcile(&self, handle: &Handle, (): &mut ()) -> Result<Option<Duration>, Error> {
        let (shared, id) = (&*self.shared, identity(handle.api().resource(), handle.seen()));
        if !is_replicated(handle.seen(), MANAGED_BY) && application_of(handle.seen()).is_none() {
            return Ok(None);
        }
        let key = id.object();
        let was_listed = !shared.keeper.claimants(&key).is_empty();
        let live = handle.confirm().await?;
        let is_listed = was_listed || !shared.keeper.claimants(&key).is_empty();
        let has_parent = match application_of(&live).filter(|_| !is_listed) {
            Some((namespace, name)) => Live::read(&shared.client.api(&APPLICATIONS), namespace, name).await?.is_some(),
            None => is_listed,
        };
        let rules = shared.keeper.guard(&Value::Null).rules;
        let known = Facts::of(&rules, &key, &live, Cause::Requested);
        let facts = Facts {
            ownership: if is_created(&live) { Ownership::Created } else { Ownership::Adopted },
            heir: if has_parent { Heir::Ready } else { Heir::None },
            is_kept: known.content == Content::Data
                || is_created(&live) && !has_parent && !is_disposable(&rules, &key, &live),
            ..known
        };
        match removal::decide(&facts, &Guard::default()) {
            Verdict::Delete(_) if is_parent(&key) && is_adopting(&live, shared.now()) => {
                return Ok(Some(ADOPTION_POLL));
            }
            Verdict::Delete(clearance) => {
                let Metadata { uid, resource_version, .. } = Metadata::of(&live);
                let params = DeleteParams { resource_version, ..DeleteParams::default() };
                let deleted = removal::delete(&shared.client, &id, &uid, clearance, params).await;
                ignore_gone(deleted.map(drop).map_err(Error::from))?;
                shared.warn(&live, "PermitMissing", ENDED);
                return Ok(None);
            }
            Verdict::Withdraw | Verdict::HandOver => {
                let manager =
                    abandoned(shared, &id, &live).find(|it| is_listed || !managed::owns_provenance(&live, it));
                if let Some(manager) = manager {
                    let Metadata { resource_version, .. } = Metadata::of(&live);
                    let version = Some(resource_version.as_str());
                    removal::withdraw(handle.api().client(), &id, &live, manager, version, &PatchParams::default())
                        .await?;
                    shared.warn(&live, "PermitMissing", ENDED);
                    return Ok(Some(Duration::ZERO));
                }
            }
            Verdict::Leave | Verdict::Orphan | Verdict::Wait(_) | Verdict::Hold(_) => {}
        }
        Ok(Some(if has_parent { resync_after(RECHECK) } else { recheck(&live, shared.now()) }))
    }
}

/// Returns the field managers of the replications that end with a permit, have not orphaned an object, and are gone.
fn abandoned<'a>(shared: &'a Shared, id: &'a Identity, live: &'a Value) -> impl Iterator<Item = &'a str> {
    label_appliers(live, ENDS_WITH_PERMIT).filter(move |manager| {
        parse_manager(manager).is_some()
            && label_appliers(live, MANAGED_BY).any(|other| other == *manager)
            && applier(shared, id, manager).is_none()
    })
}

/// Returns the namespace and the name of the Application in this cluster that manages an object.
fn application_of(object: &Value) -> Option<(&str, &str)> {
    let is_local = matches!(object.label("app.oam.dev/cluster"), None | Some("" | "local"));
    object.label("app.oam.dev/namespace").zip(object.label("app.oam.dev/name")).filter(|_| is_local)
}

/// Returns whether a tracking label names the replications.
fn is_replicated(object: &Value, label: &str) -> bool {
    object.label(label) == Some(Family::Replications.label())
}

/// Returns whether a parent that ends with a permit has created an object, and has not orphaned it.
fn is_created(object: &Value) -> bool {
    let is_copy = is_replicated(object, CREATED_BY) && is_replicated(object, MANAGED_BY);
    object.label(ENDS_WITH_PERMIT).is_some() && (is_copy || application_of(object).is_some())
}
