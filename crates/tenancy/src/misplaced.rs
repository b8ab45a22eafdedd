//! Finds the objects that a backup brings into a namespace that has changed its tenant since.
//!
//! The tenant label of a saved object records where it was, until the next write replaces it. Admission reads it while the manager
//! runs, and [`sweep`] before the controllers start.

use crate::abandoned::{APPLICATION_NAME, APPLICATIONS, application_of};
use crate::api::TENANT_RESOURCES;
use crate::api::labels::{FORMER_TENANT, RELABEL, TENANT_LABELS};
use crate::api::resources::Metadata;
use crate::index::TENANT_LABEL;
use crate::permit::strays::identity;
use crate::replication::recovery::{has_unique_values, is_in_live_namespace};
use crate::shared::Shared;
use client::resources::{PERSISTENT_VOLUME_CLAIMS, ROLE_BINDINGS, SECRETS};
use client::{Client, Error, ListParams, Resource};
use keeper::guard::delete_if_unchanged;
use keeper::internal::prune::{GENERATED, Guard};
use keeper::internal::removal::{self, Cause, Facts, Standing, Verdict};
use keeper::internal::velero::Source;
use keeper::internal::{moves, restore};
use keeper::tracking::{CREATED_BY, MANAGED_BY};
use object::Value;
use runtime::internal::{Semantics, for_each_served};

/// The kinds that [`sweep`] reads, because they have credentials or may declare some.
const KINDS: [Resource; 4] = [SECRETS, REVISIONS, APPLICATIONS, TENANT_RESOURCES];
const REVISIONS: Resource =
    Resource::known("core.oam.dev", "v1beta1", "applicationrevisions", "ApplicationRevision", true);

/// Returns the explanation for users if an object belongs to another tenant than that of a `namespace`.
pub(crate) fn explain(shared: &Shared, kind: &str, object: &Value, namespace: &str, source: Source) -> Option<String> {
    let Some(current) = shared.tenancy.tenant_of(namespace) else {
        // Nothing would confine the Applications and replications that its subjects create there.
        let widens_access = kind == ROLE_BINDINGS.kind && !shared.trust.is_guarded(namespace);
        return widens_access.then(|| explain_binding(shared, object, namespace, source)).flatten();
    };
    let saved = object.label(TENANT_LABEL)?;
    let namespace = shared.tenancy.namespace(namespace).filter(|_| current != saved)?;
    let is_data = kind == PERSISTENT_VOLUME_CLAIMS.kind || object.annotation(GENERATED) == Some("true");
    let is_misplaced = match moves::has_moved(&namespace) {
        // Data moves with its namespace.
        true if is_data && moves::former_tenants(&namespace).any(|former| former == saved) => false,
        // Release 0.4.0 lets a backup tool clone a namespace for another tenant.
        false if shared.semantics < Semantics::V0_5 && source < Source::SameName => {
            kind == SECRETS.kind && is_managed(object) && !is_data
        }
        // An Application goes with its objects, because it would replace those that it lacks.
        _ => is_managed(object) || object.label(restore::RESTORE_NAME).is_some() || has_run(kind, object),
    };
    is_misplaced
        .then(|| format!("this object was made for tenant {saved:?}, but its namespace belongs to tenant {current:?}"))
}

/// Returns why a RoleBinding in an ordinary `namespace` may be a tenant's.
fn explain_binding(shared: &Shared, binding: &Value, namespace: &str, source: Source) -> Option<String> {
    if let Some(saved) = binding.label(TENANT_LABEL) {
        let is_restored = TENANT_LABELS.iter().all(|key| binding.label(key) == Some(saved))
            && (source > Source::Unknown || shared.semantics >= Semantics::V0_5);
        return is_restored
            .then(|| format!("this object was made for tenant {saved:?}, but its namespace has no tenant"));
    }
    // It has lost those labels when its namespace left.
    let namespace = shared.tenancy.namespace(namespace)?;
    let is_misplaced = if moves::has_moved(&namespace) {
        // A namespace from the same backup shows that it had been made ordinary by then.
        source > Source::Unknown && namespace.label(restore::RESTORE_NAME) != binding.label(restore::RESTORE_NAME)
    } else {
        binding.label(FORMER_TENANT).is_some()
    };
    is_misplaced
        .then(|| "this object may have been made for tenant members, but its namespace has no tenant".to_owned())
}

/// Deletes the misplaced objects that were restored while no manager ran. Values that exist nowhere else stay, and so does a
/// tenant's own Application with its objects.
pub(crate) async fn sweep(shared: &Shared) -> Result<(), Error> {
    let rules = shared.keeper.guard(&Value::Null).rules;
    for resource in &KINDS {
        for (object, reason) in list_restored(shared, resource).await? {
            let id = identity(resource, &object);
            let is_kept = has_unique_values(&id, &object) || is_of_own_application(&shared.client, &object).await?;
            let facts = Facts {
                standing: Standing::Departed,
                is_kept,
                ..Facts::of(&rules, &id.object(), &object, Cause::Requested)
            };
            let outcome = match removal::decide(&facts, &Guard::default()) {
                Verdict::Delete(clearance) => {
                    let Metadata { uid, resource_version, .. } = Metadata::of(&object);
                    let params = delete_if_unchanged(&uid, &resource_version);
                    match removal::delete(&shared.client, &id, &uid, clearance, params).await {
                        Ok(_) => "it was deleted".to_owned(),
                        Err(error) => format!("failed to delete it: {error}"),
                    }
                }
                _ => "review it".to_owned(),
            };
            shared.warn(&object, "ParentMissing", &format!("{reason}; {outcome}"));
        }
    }
    Ok(())
}

/// Lists the misplaced objects with their explanations. While a move is under way, the label of another tenant proves nothing.
async fn list_restored(shared: &Shared, resource: &Resource) -> Result<Vec<(Value, String)>, Error> {
    let is_settled = |name: &str| shared.tenancy.namespace(name).is_some_and(|it| it.annotation(RELABEL).is_none());
    let mut found = Vec::new();
    for parent in [CREATED_BY.to_owned(), format!("!{CREATED_BY},{APPLICATION_NAME}")] {
        let label_selector = format!("{parent},{TENANT_LABEL}");
        let params = ListParams { label_selector, metadata_only: true, limit: 500, ..ListParams::default() };
        let note = |object: Value| {
            let is_restored = is_settled(object.namespace()) && is_in_live_namespace(shared, &object);
            found.extend(
                explain(shared, &resource.kind, &object, object.namespace(), Source::Unknown)
                    .filter(|_| is_restored)
                    .map(|reason| (object, reason)),
            );
        };
        match for_each_served(&shared.client.api(resource), "", params, note).await {
            // A manager without the controllers of Applications need not be allowed to read them.
            Err(error) if error.is_forbidden() && resource.group == APPLICATIONS.group => {}
            listed => listed?,
        }
    }
    Ok(found)
}

/// Returns whether an object belongs to an Application in its namespace that has no parent.
async fn is_of_own_application(client: &Client, object: &Value) -> Result<bool, Error> {
    let is_at_home = application_of(object).is_none_or(|(home, _)| home == object.namespace());
    let Some(name) = object.label(APPLICATION_NAME).filter(|_| is_at_home) else { return Ok(false) };
    Ok(client.api(&APPLICATIONS).find(object.namespace(), name).await?.is_some_and(|it| !is_managed(&it)))
}

fn is_managed(object: &Value) -> bool {
    object.label(APPLICATION_NAME).is_some() || object.label(CREATED_BY).and(object.label(MANAGED_BY)).is_some()
}

/// Returns whether an object is an Application that was read from a cluster.
fn has_run(kind: &str, object: &Value) -> bool {
    kind == APPLICATIONS.kind && Metadata::of(object).finalizers.iter().any(|it| it.starts_with("app.oam.dev/"))
}
