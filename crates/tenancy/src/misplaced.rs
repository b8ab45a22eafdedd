//! Finds the Secrets that a backup brings into a namespace that has changed its tenant since.
//!
//! The tenant label of a saved object records where it was, until the next write replaces it. Admission reads it while the manager
//! runs, and [`sweep`] before the controllers start.

use crate::abandoned::{APPLICATION_NAME, application_of};
use crate::api::resources::Metadata;
use crate::index::TENANT_LABEL;
use crate::permit::strays::identity;
use crate::replication::recovery::{has_unique_values, is_in_live_namespace};
use crate::shared::Shared;
use client::resources::SECRETS;
use client::{Error, ListParams};
use keeper::guard::delete_if_unchanged;
use keeper::internal::prune::{Guard, is_generated};
use keeper::internal::removal::{self, Cause, Facts, Standing, Verdict};
use keeper::tracking::{CREATED_BY, MANAGED_BY};
use object::Value;
use runtime::internal::for_each_listed;

/// Returns the explanation for users if a parent has provided a Secret to another tenant than that of a `namespace`. A generated
/// password belongs to the data there instead, and an Application in the namespace moves with it.
pub(crate) fn explain(shared: &Shared, secret: &Value, namespace: &str) -> Option<String> {
    let (saved, current) = secret.label(TENANT_LABEL).zip(shared.tenancy.tenant_of(namespace))?;
    let is_copy = secret.label(CREATED_BY).is_some() && secret.label(MANAGED_BY).is_some();
    let is_deployed = application_of(secret).is_some_and(|(home, _)| home != namespace);
    let is_provided = (is_copy || is_deployed) && !is_generated(&identity(&SECRETS, secret).object(), secret);
    (is_provided && saved != current)
        .then(|| format!("this Secret was made for tenant {saved:?}, but its namespace belongs to tenant {current:?}"))
}

/// Deletes the misplaced Secrets that were restored while no manager ran, unless they have values that exist nowhere else.
pub(crate) async fn sweep(shared: &Shared) -> Result<(), Error> {
    let rules = shared.keeper.guard(&Value::Null).rules;
    for parent in [CREATED_BY, APPLICATION_NAME] {
        let label_selector = format!("{parent},{TENANT_LABEL}");
        let params = ListParams { label_selector, metadata_only: true, limit: 500, ..ListParams::default() };
        let mut found = Vec::new();
        let note = |secret: Value| {
            let reason = explain(shared, &secret, secret.namespace()).filter(|_| is_in_live_namespace(shared, &secret));
            found.extend(reason.map(|reason| (secret, reason)));
        };
        for_each_listed(&shared.client.api(&SECRETS), "", params, note).await?;
        for (secret, reason) in found {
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
