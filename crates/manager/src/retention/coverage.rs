//! Which volumes retention begins to protect.

use super::volume::tenant_of;
use application::api::names::{APP_NAME, APP_NAMESPACE};
use keeper::tracking::MANAGED_BY;
use object::Value;
use std::sync::Arc;

const PROVISIONED_BY: &str = "pv.kubernetes.io/provisioned-by";

/// Returns whether a bound volume is a tenant's or an Application's. `stateful_sets` are those of Applications in the
/// claim's namespace.
pub(super) fn is_covered(
    volume: &Value,
    claim: &Value,
    namespace: Option<&Value>,
    stateful_sets: &[Arc<Value>],
) -> bool {
    if is_ephemeral(claim) || is_declared(volume) {
        return false;
    }
    namespace.and_then(tenant_of).is_some() || application_with(claim, stateful_sets).is_some()
}

/// Returns the Application that has a claim, or the StatefulSet that created it.
pub(super) fn application_with<'a>(claim: &'a Value, stateful_sets: &'a [Arc<Value>]) -> Option<(&'a str, &'a str)> {
    application_of(claim).or_else(|| application_of(stateful_sets.iter().find(|set| creates(set, claim.name()))?))
}

/// Returns the namespace and the name of the Application that manages an object.
pub(super) fn application_of(object: &Value) -> Option<(&str, &str)> {
    object.label(APP_NAMESPACE).zip(object.label(APP_NAME))
}

/// Returns whether the manager itself applies a volume. It would revert another policy as drift.
fn is_declared(volume: &Value) -> bool {
    let is_managed = application_of(volume).is_some() || volume.label(MANAGED_BY).is_some();
    is_managed && volume.annotation(PROVISIONED_BY).is_none()
}

/// Returns whether a claim is the scratch space of a Pod. The name distinguishes it from a claim that a StatefulSet has
/// handed to a Pod when it scaled down.
fn is_ephemeral(claim: &Value) -> bool {
    let owners = claim.at(&["metadata", "ownerReferences"]).and_then(Value::as_array).unwrap_or_default();
    let pods = owners.iter().filter(|owner| owner.str_at(&["kind"]) == Some("Pod"));
    let mut names = pods.filter_map(|pod| pod.str_at(&["name"]));
    names.any(|pod| claim.name().starts_with(&format!("{pod}-")) && !claim.name().ends_with(&format!("-{pod}")))
}

/// Returns whether a claim has the name `TEMPLATE-SET-ORDINAL`, which is all that ties it to a StatefulSet.
fn creates(set: &Value, claim: &str) -> bool {
    let Some((prefix, ordinal)) = claim.rsplit_once('-') else { return false };
    let templates = set.at(&["spec", "volumeClaimTemplates"]).and_then(Value::as_array).unwrap_or_default();
    ordinal.parse::<u32>().is_ok()
        && templates.iter().any(|template| prefix == format!("{}-{}", template.name(), set.name()))
}

#[cfg(test)]
mod tests {
    use super::*;

    const LABELS: &str = "labels: {app.oam.dev/name: shop, app.oam.dev/namespace: a}";

    fn object(metadata: &str) -> Value {
        object::yaml::parse(format!("metadata: {{{metadata}}}").as_bytes()).unwrap()
    }

    #[test]
    fn the_claims_of_tenants_and_applications_are_covered() {
        let set = format!(
            "{{metadata: {{name: db, {LABELS}}}, spec: {{volumeClaimTemplates: [{{metadata: {{name: data}}}}]}}}}"
        );
        let sets = [Arc::new(object::yaml::parse(set.as_bytes()).unwrap())];
        let tenant = "labels: {capsule.clastix.io/tenant: solar}";
        for (volume, claim, namespace, expected) in [
            ("", "name: x", tenant, true),
            ("", "name: x", "", false),
            ("", LABELS, "", true),
            ("", "name: data-db-12", "", true),
            ("", "name: data-db-copy", "", false),
            ("", "name: data-db-2-0", "", false),
            ("", "name: web-scratch, ownerReferences: [{kind: Pod, name: web}]", tenant, false),
            ("", "name: data-db-1, ownerReferences: [{kind: Pod, name: db-1}]", tenant, true),
            (LABELS, "name: x", tenant, false),
        ] {
            let found = is_covered(&object(volume), &object(claim), Some(&object(namespace)), &sets);
            assert_eq!(found, expected, "{volume} {claim} {namespace}");
        }
    }
}
