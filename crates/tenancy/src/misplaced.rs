//! Finds the credentials that a backup brings into a namespace that has changed its tenant since.
//!
//! The tenant label of a saved object records where it was, until the next write replaces it. Admission reads it while the manager
//! runs, and [`sweep`] before the controllers start.

use crate::abandoned::{APPLICATION_NAME, APPLICATIONS, application_of};
use crate::api::resources::Metadata;
use crate::index::TENANT_LABEL;
use crate::permit::strays::identity;
use crate::replication::recovery::{has_unique_values, is_in_live_namespace};
use crate::shared::Shared;
use client::resources::{PERSISTENT_VOLUME_CLAIMS, SECRETS};
use client::{Client, Error, ListParams};
use keeper::guard::delete_if_unchanged;
use keeper::internal::prune::{Guard, is_generated};
use keeper::internal::removal::{self, Cause, Facts, Standing, Verdict};
use keeper::tracking::{CREATED_BY, MANAGED_BY};
use object::Value;
use runtime::internal::for_each_listed;

/// Returns the explanation for users if a parent has provided an object to another tenant than that of a `namespace`.
pub(crate) async fn explain(shared: &Shared, object: &Value, namespace: &str) -> Result<Option<String>, Error> {
    let Some((saved, current)) = differing_tenants(shared, object, namespace) else { return Ok(None) };
    let message = format!("this object was made for tenant {saved:?}, but its namespace belongs to tenant {current:?}");
    Ok(Box::pin(is_provided(&shared.client, object, namespace)).await?.then_some(message))
}

fn differing_tenants<'a>(shared: &Shared, object: &'a Value, namespace: &str) -> Option<(&'a str, String)> {
    object.label(TENANT_LABEL).zip(shared.tenancy.tenant_of(namespace)).filter(|(saved, current)| saved != current)
}

/// Returns whether an object belongs to its tenant, as opposed to the data or an Application in its namespace, which move with that.
async fn is_provided(client: &Client, object: &Value, namespace: &str) -> Result<bool, Error> {
    if is_generated(&identity(&SECRETS, object).object(), object) {
        return Ok(false);
    }
    if object.label(CREATED_BY).is_some() && object.label(MANAGED_BY).is_some() {
        return Ok(true);
    }
    let Some((home, name)) = application_of(object) else { return Ok(false) };
    // A chart may have generated its values.
    let is_of_chart = object.annotation("meta.helm.sh/release-name").is_some() || object.label("owner") == Some("helm");
    if home != namespace && !is_of_chart {
        return Ok(true);
    }
    let first = ListParams { metadata_only: true, limit: 1, ..ListParams::default() };
    let has_data = !client.api(&PERSISTENT_VOLUME_CLAIMS).list(namespace, &first).await?.items.is_empty();
    Ok(!has_data && (home != namespace || client.api(&APPLICATIONS).find(home, name).await?.is_none()))
}

/// Deletes the misplaced Secrets that were restored while no manager ran, unless they have values that exist nowhere else.
pub(crate) async fn sweep(shared: &Shared) -> Result<(), Error> {
    let rules = shared.keeper.guard(&Value::Null).rules;
    for parent in [CREATED_BY, APPLICATION_NAME] {
        let label_selector = format!("{parent},{TENANT_LABEL}");
        let params = ListParams { label_selector, metadata_only: true, limit: 500, ..ListParams::default() };
        let mut found = Vec::new();
        let note = |secret: Value| {
            let is_suspect = differing_tenants(shared, &secret, secret.namespace()).is_some();
            found.extend((is_suspect && is_in_live_namespace(shared, &secret)).then_some(secret));
        };
        for_each_listed(&shared.client.api(&SECRETS), "", params, note).await?;
        for secret in found {
            let Some(reason) = explain(shared, &secret, secret.namespace()).await? else { continue };
            let id = identity(&SECRETS, &secret);
            let known = Facts::of(&rules, &id.object(), &secret, Cause::Requested);
            let facts = Facts { standing: Standing::Departed, is_kept: has_unique_values(&id, &secret), ..known };
            let outcome = match removal::decide(&facts, &Guard::default()) {
                Verdict::Delete(clearance) => {
                    let Metadata { uid, resource_version, .. } = Metadata::of(&secret);
                    let params = delete_if_unchanged(&uid, &resource_version);
                    match removal::delete(&shared.client, &id, &uid, clearance, params).await {
                        Ok(_) => "it was deleted".to_owned(),
                        Err(error) => format!("failed to delete it: {error}"),
                    }
                }
                _ => "review it".to_owned(),
            };
            shared.warn(&secret, "ParentMissing", &format!("{reason}; {outcome}"));
        }
    }
    Ok(())
}
