//! Each namespace of a Tenant has its limits, policies and labels.

use super::{Facts, Invariant};
use crate::id::{CORDONED, Id, MANAGED_BY, is_terminating, items, label};

pub struct Tenants;

impl Invariant for Tenants {
    fn recovered(&mut self, &Facts { state, report, .. }: &Facts) {
        for (id, namespace) in state.of_kind("Namespace").filter(|(_, namespace)| !is_terminating(namespace)) {
            let Some(tenant) = state.get(&Id::new("Tenant", state.tenant_of(&id.name))) else { continue };
            report.count("checked namespace of a tenant");
            for (kind, list) in
                [("NetworkPolicy", "/spec/networkPolicies/items"), ("LimitRange", "/spec/limitRanges/items")]
            {
                let inside = state.of_kind(kind).filter(|(object, _)| object.namespace == id.name);
                let actual = inside.filter(|(_, object)| label(object, MANAGED_BY) == "controller").count();
                let declared = items(tenant, list).len();
                if actual != declared {
                    report.violate(
                        format!("differs from its Tenant: {kind}"),
                        format!("{id} has {actual}, not {declared}"),
                    );
                }
            }
            let additional = tenant["spec"]["namespaceOptions"]["additionalMetadata"]["labels"].as_object();
            let additional = additional.into_iter().flatten().map(|(key, value)| (key.as_str(), value.as_str()));
            let cordon = (CORDONED, (tenant["spec"]["cordoned"] == true).then_some("true"));
            for (key, declared) in additional.chain([cordon]) {
                if label(namespace, key) != declared.unwrap_or_default() {
                    report.violate("differs from its Tenant: Namespace", format!("{id} has the wrong label {key}"));
                }
            }
        }
    }
}
