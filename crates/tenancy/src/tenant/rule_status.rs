//! The RuleStatus of a namespace, and the managed metadata of the objects that already exist in it.

use super::keys::Keys;
use super::metadata;
use crate::api::labels::{CONTROLLER, MANAGED_BY};
use crate::api::metadata::Metadata;
use crate::api::rule::{GroupVersionKind, Rendered, managed};
use crate::api::tenant::Tenant;
use crate::api::{RULE_STATUSES, discovery};
use crate::generated::Generated;
use crate::shared::Shared;
use crate::status::{ready_status, write_status};
use client::resources::{ENDPOINT_SLICES, PODS, SERVICES};
use client::{Client, ListParams, Resource};
use object::Value;
use runtime::internal::controller::{Error, Handle, ignore_gone};
use runtime::status::generation;

/// The name of the RuleStatus in each namespace.
pub const NAME: &str = "capsule-managed-rules";

/// The rules to publish in a namespace.
pub struct Publication {
    /// The RuleStatus, without its status.
    pub object: Value,
    pub rules: Vec<Rendered>,
    /// Every key that may have been applied.
    pub applied: Keys,
    pub updates_objects: bool,
}

impl Publication {
    /// Writes the RuleStatus. Its status comes last, because it replaces the record of what has to be withdrawn. `handle` is
    /// that of the Tenant.
    pub async fn execute(
        &self,
        shared: &Shared,
        generated: &Generated,
        handle: &Handle,
        tenant: &Tenant,
    ) -> Result<(), Error> {
        let stored = generated.write(&self.object).await?;
        if !self.applied.contains(&Keys::published(&stored)) {
            return Err(Error::Stale(format!("RuleStatus {}", client::cache::key(&stored))));
        }
        if self.updates_objects {
            update_objects(&shared.client, stored.namespace(), &self.applied, tenant, &self.rules).await?;
            // Admission has restored a withdrawn key if a later version of the Tenant manages it again.
            let withdraws = !Keys::of(&Metadata::default(), &self.rules).contains(&self.applied.on_objects());
            if withdraws && generation(&*handle.confirm().await?) != generation(handle.seen()) {
                return Err(Error::Stale(handle.describe()));
            }
        }
        let mut status = ready_status(shared, &stored, &[], &[]);
        status.insert("rules", self.rules.iter().map(Rendered::to_status).collect::<Vec<_>>());
        Ok(write_status(&shared.client.api(&RULE_STATUSES), &stored, status).await?)
    }
}

/// Returns the resources to which a Tenant's `podOptions` and `serviceOptions` add metadata.
pub fn resources_with_options(tenant: &Tenant) -> Vec<Resource> {
    [PODS, SERVICES, ENDPOINT_SLICES].into_iter().filter(|it| tenant.added_metadata(kind(it)).is_some()).collect()
}

/// Replaces the `applied` keys of the objects in a namespace with the metadata that a Tenant and its rules specify.
pub async fn update_objects(
    client: &Client,
    namespace: &str,
    applied: &Keys,
    tenant: &Tenant,
    rules: &[Rendered],
) -> Result<(), Error> {
    let mut resources = resources_with_options(tenant);
    let keys = applied.union(&Keys::of(&Metadata::default(), rules)).on_objects();
    for (group, kind) in keys.kinds() {
        let found = discovery::find_kind(client, group, kind).await?;
        resources.extend(found.filter(|found| found.namespaced && !resources.contains(found)));
    }
    let mut result = Ok(());
    for resource in &resources {
        let (api, kind) = (client.api(resource), kind(resource));
        let (old, new) =
            (applied.on(kind), tenant.added_metadata(kind).cloned().unwrap_or_default().with(managed(rules, kind)));
        let update = |object: &Value| {
            let mut desired = object.clone();
            old.remove_from(&mut desired);
            new.set_on(&mut desired);
            metadata::patch(object, &desired).filter(|_| object.label(MANAGED_BY) != Some(CONTROLLER))
        };
        let params = ListParams { metadata_only: true, ..ListParams::default() };
        for object in discovery::list(client, resource, namespace, params).await? {
            let object = Handle::new(&api, object);
            result = result.and(ignore_gone(object.patch(&update).await));
        }
    }
    result
}

fn kind(resource: &Resource) -> GroupVersionKind<'_> {
    (&*resource.group, &*resource.version, &*resource.kind)
}
