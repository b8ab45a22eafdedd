//! Deletes a binding that a permit has granted through a replication or an Application, once that parent is gone.
//!
//! The parent normally deletes its bindings itself. But a backup tool can restore one after the restored parent has been
//! deleted, and the access would then never end.

use super::strays::{RECHECK, identity};
use crate::api::labels::ENDS_WITH_PERMIT;
use crate::api::resources::Metadata;
use crate::api::subject::RBAC;
use crate::shared::Shared;
use crate::shared::watches::isolated;
use client::cache::Selection;
use client::{Cache, DeleteParams, Queue, Resource};
use keeper::Family;
use keeper::internal::prune::Guard;
use keeper::internal::removal::{self, Cause, Content, Facts, Heir, Ownership, Verdict};
use keeper::tracking::{CREATED_BY, MANAGED_BY};
use object::Value;
use runtime::internal::controller::{self, Controller, Error, Handle, Live, ignore_gone};
use runtime::internal::resync_after;
use std::sync::Arc;
use std::time::Duration;
use tokio::task::JoinSet;

const BINDINGS: [Resource; 2] = [
    Resource::known(RBAC, "v1", "rolebindings", "RoleBinding", true),
    Resource::known(RBAC, "v1", "clusterrolebindings", "ClusterRoleBinding", false),
];
const APPLICATIONS: Resource = Resource::known("core.oam.dev", "v1beta1", "applications", "Application", true);

/// The controller for one kind of binding.
struct DerivedBindings {
    shared: Arc<Shared>,
    bindings: Arc<Cache>,
}

/// Starts the controllers. The keeper must have the inventories of all parents.
pub(crate) fn start(tasks: &mut JoinSet<()>, shared: &Arc<Shared>) {
    for resource in &BINDINGS {
        let selection =
            Selection { label_selector: ENDS_WITH_PERMIT.into(), metadata_only: true, ..Selection::default() };
        let bindings = Cache::open(isolated(&shared.client).api(resource), selection);
        let derived = Arc::new(DerivedBindings { shared: shared.clone(), bindings });
        controller::start(tasks, derived, &Queue::default(), 1, &shared.metrics);
    }
}

impl Controller for DerivedBindings {
    const NAME: &'static str = "permit-bindings";
    type State = ();

    fn sources(&self) -> Vec<&Cache> {
        vec![&self.bindings]
    }

    async fn reconcile(&self, handle: &Handle, (): &mut ()) -> Result<Option<Duration>, Error> {
        let (shared, id) = (&*self.shared, identity(handle.api().resource(), handle.seen()));
        let is_listed = || !shared.keeper.claimants(&id.object()).is_empty();
        if is_listed() {
            return Ok(Some(resync_after(RECHECK)));
        }
        let live = handle.confirm().await?;
        let has_parent = match application_of(&live) {
            Some((namespace, name)) => Live::read(&shared.client.api(&APPLICATIONS), namespace, name).await?.is_some(),
            None => is_listed(),
        };
        let facts = Facts {
            ownership: if is_derived(&live) { Ownership::Created } else { Ownership::None },
            heir: if has_parent { Heir::Ready } else { Heir::None },
            ..Facts::new(Content::Access, Cause::Requested)
        };
        let Verdict::Delete(clearance) = removal::decide(&facts, &Guard::default()) else {
            return Ok(Some(resync_after(RECHECK)));
        };
        let Metadata { uid, resource_version, .. } = Metadata::of(&live);
        let params = DeleteParams { resource_version, ..DeleteParams::default() };
        let deleted = removal::delete(&shared.client, &id, &uid, clearance, params).await;
        ignore_gone(deleted.map(drop).map_err(Error::from))?;
        shared.warn(&live, "PermitMissing", "the access has ended, because the parent that a permit created is gone");
        Ok(None)
    }
}

/// Returns the namespace and the name of the Application that manages an object.
fn application_of(object: &Value) -> Option<(&str, &str)> {
    object.label("app.oam.dev/namespace").zip(object.label("app.oam.dev/name"))
}

/// Returns whether a parent that ends with a permit has created a binding, and has not orphaned it.
fn is_derived(binding: &Value) -> bool {
    let is_replicated =
        [CREATED_BY, MANAGED_BY].iter().all(|it| binding.label(it) == Some(Family::Replications.label()));
    binding.label(ENDS_WITH_PERMIT).is_some() && (is_replicated || application_of(binding).is_some())
}
