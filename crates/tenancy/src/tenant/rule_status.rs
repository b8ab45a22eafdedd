//! The RuleStatus of a namespace, and the managed metadata of the objects that already exist in it.
//!
//! `status.rules` records the rules that were last applied, so metadata that is no longer managed can be removed.

use super::metadata::{self, api_groups, entries, of_options, of_rules};
use crate::api::labels::{CONTROLLER, MANAGED_BY};
use crate::api::{RULE_STATUSES, TENANTS, discovery};
use crate::generated::{Generated, ignore_gone};
use crate::shared::Shared;
use crate::status::{ready_status, write_status};
use client::resources::{ENDPOINT_SLICES, PODS, SERVICES};
use client::{Error, ListParams, PatchParams, Resource};
use kinds::read::{Read, list_mut};
use object::Value;
use runtime::status;

/// The name of the RuleStatus in each namespace.
pub const NAME: &str = "capsule-managed-rules";

/// Publishes the rendered `rules` of a namespace. Existing objects are updated if the rules changed or `is_stale` is set.
pub async fn reconcile(
    shared: &Shared,
    generated: &Generated,
    tenant: &Value,
    namespace: &str,
    mut rules: Vec<Value>,
    is_stale: bool,
) -> Result<(), Error> {
    let mut desired = generated.object((&TENANTS, tenant), namespace, NAME, NAME);
    if !rules.is_empty() {
        desired.set_at(&["spec"], rules.clone().into());
    }
    let live = generated.write(&desired).await?;
    for rule in
        rules.iter_mut().filter_map(|rule| rule.get_mut("enforce")).flat_map(|enforce| list_mut(enforce, "metadata"))
    {
        rule.set_at(&["apiGroups"], api_groups(rule).into());
    }
    if is_stale || !status::is_observed(&live) {
        let (old, new) = (bodies(live.sub("status").list("rules")), bodies(&rules));
        for resource in managed_resources(shared, tenant, &[&old[..], &new].concat()).await? {
            update_objects(shared, tenant, &resource, namespace, &old, &new).await?;
        }
    }
    let mut status = ready_status(shared, &live, &[], &[]);
    status.insert("rules", rules);
    write_status(&shared.client.api(&RULE_STATUSES), &live, status).await
}

/// Returns the `enforce` bodies of rules.
pub fn bodies(rules: &[Value]) -> Vec<&Value> {
    rules.iter().map(|rule| rule.sub("enforce")).collect()
}

async fn managed_resources(shared: &Shared, tenant: &Value, rules: &[&Value]) -> Result<Vec<Resource>, Error> {
    let mut resources = vec![PODS, SERVICES, ENDPOINT_SLICES];
    resources.retain(|resource| !of_options(tenant, (&resource.group, &resource.version, &resource.kind)).is_null());
    let rules: Vec<&Value> = rules.iter().flat_map(|enforce| enforce.list("metadata")).collect();
    for rule in rules {
        if !entries(rule).any(|(_, _, policy)| policy.has("managed")) {
            continue;
        }
        for group in api_groups(rule) {
            for kind in rule.strings("kinds") {
                let found = discovery::find_kind(&shared.client, group, kind.trim()).await?;
                resources.extend(found.filter(|found| found.namespaced && !resources.contains(found)));
            }
        }
    }
    Ok(resources)
}

async fn update_objects(
    shared: &Shared,
    tenant: &Value,
    resource: &Resource,
    namespace: &str,
    old: &[&Value],
    new: &[&Value],
) -> Result<(), Error> {
    let kind = (&*resource.group, &*resource.version, &*resource.kind);
    let (old, new) = (of_rules(old, kind, "managed"), of_rules(new, kind, "managed"));
    let params = ListParams { metadata_only: true, ..ListParams::default() };
    let mut result = Ok(());
    for live in discovery::list(&shared.client, resource, namespace, params).await? {
        let mut desired = live.clone();
        metadata::remove(&mut desired, &old);
        metadata::set(&mut desired, of_options(tenant, kind));
        metadata::set(&mut desired, &new);
        if let Some(patch) = metadata::patch(&live, &desired).filter(|_| live.label(MANAGED_BY) != Some(CONTROLLER)) {
            let patched =
                shared.client.api(resource).patch(namespace, live.name(), &patch, &PatchParams::default()).await;
            result = result.and(ignore_gone(patched));
        }
    }
    result
}
