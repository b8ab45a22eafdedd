//! Webhook rules without wildcards, for clusters that reject them.

use object::Value;
use std::collections::{BTreeMap, BTreeSet};

/// The built-in resources that tenant rules concern, and the usual workloads and configuration.
const BUILT_IN: [(&str, &str); 12] = [
    (
        "",
        "configmaps endpoints limitranges namespaces persistentvolumeclaims pods podtemplates replicationcontrollers \
         resourcequotas secrets serviceaccounts services",
    ),
    ("apps", "controllerrevisions daemonsets deployments replicasets statefulsets"),
    ("autoscaling", "horizontalpodautoscalers"),
    ("batch", "cronjobs jobs"),
    ("coordination.k8s.io", "leases"),
    ("discovery.k8s.io", "endpointslices"),
    ("gateway.networking.k8s.io", "gateways grpcroutes httproutes listenersets tcproutes tlsroutes udproutes"),
    ("networking.k8s.io", "ingresses networkpolicies"),
    ("policy", "poddisruptionbudgets"),
    ("rbac.authorization.k8s.io", "clusterrolebindings clusterroles rolebindings roles"),
    ("resource.k8s.io", "resourceclaims resourceclaimtemplates"),
    ("route.openshift.io", "routes"),
];

/// The resources that replace the wildcards of webhook rules, by API group.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ExplicitRules(BTreeMap<String, BTreeSet<String>>);

impl ExplicitRules {
    /// Returns the usual built-in resources, the manager's own, and `extra` ones in the format `RESOURCE[.GROUP]`.
    ///
    /// # Errors
    ///
    /// An extra resource is malformed.
    pub fn new(extra: &[String]) -> Result<Self, String> {
        let mut names: Vec<String> = extra.to_vec();
        if let Some(name) = names.iter().find(|name| !object::names::dns1123_subdomain(name).is_empty()) {
            return Err(format!("{name:?} is not a resource: use the plural and the group, as in widgets.example.com"));
        }
        let own = [tenancy::api::definitions()?, application::api::kinds::definitions()?].concat();
        names.extend(own.iter().map(|crd| crd.name().to_owned()));
        let named = names.iter().map(|name| name.split_once('.').unwrap_or((name, "")));
        let built_in = BUILT_IN.iter().flat_map(|(group, all)| all.split(' ').map(move |resource| (resource, *group)));
        let mut groups: BTreeMap<String, BTreeSet<String>> = BTreeMap::new();
        for (resource, group) in named.chain(built_in) {
            groups.entry(group.to_owned()).or_default().insert(resource.to_owned());
        }
        Ok(ExplicitRules(groups))
    }

    /// Replaces the wildcards in webhooks. Also removes the webhook for Nodes unless they are listed, because clusters
    /// that reject wildcards reject that too.
    pub(crate) fn apply(&self, webhooks: &mut Vec<Value>) {
        webhooks.retain_mut(|webhook| {
            let rules = webhook.get("rules").and_then(Value::as_array).unwrap_or_default();
            let rules: Vec<Value> = rules.iter().flat_map(|rule| self.expand(rule)).collect();
            let has_rules = !rules.is_empty();
            webhook.set_at(&["rules"], rules.into());
            has_rules
        });
    }

    fn expand(&self, rule: &Value) -> Vec<Value> {
        let [groups, patterns] = ["apiGroups", "resources"].map(|field| {
            let items = rule.get(field).and_then(Value::as_array).unwrap_or_default();
            items.iter().filter_map(Value::as_str).collect::<Vec<_>>()
        });
        if !groups.iter().chain(&patterns).any(|text| text.contains('*') || *text == "nodes") {
            return vec![rule.clone()];
        }
        let selected = self.0.iter().filter(|(group, _)| groups.contains(&"*") || groups.contains(&group.as_str()));
        let expanded = selected.filter_map(|(group, resources)| {
            let names = resources.iter().flat_map(|resource| with_subresources(group, resource));
            let names: Vec<String> = names.filter(|name| patterns.iter().any(|it| matches(it, name))).collect();
            (!names.is_empty()).then(|| {
                let mut rule = rule.clone();
                rule.set_at(&["apiGroups"], vec![group.as_str()].into());
                rule.set_at(&["resources"], names.into());
                rule
            })
        });
        expanded.collect()
    }
}

/// Returns a resource and the writable subresources that it may have.
fn with_subresources(group: &str, resource: &str) -> Vec<String> {
    let subresources: &[&str] = match (group, resource) {
        ("", "pods") => &["status", "binding", "ephemeralcontainers", "eviction", "resize"],
        ("", "namespaces") => &["status", "finalize"],
        ("", "serviceaccounts") => &["token"],
        _ => &["status", "scale"],
    };
    let subresources = subresources.iter().map(|subresource| format!("{resource}/{subresource}"));
    std::iter::once(resource.to_owned()).chain(subresources).collect()
}

/// Matches `RESOURCE[/SUBRESOURCE]` against an entry of a rule's `resources`, as the API server does.
fn matches(pattern: &str, name: &str) -> bool {
    let [pattern, name] = [pattern, name].map(|text| text.split_once('/').unwrap_or((text, "")));
    ["*", name.0].contains(&pattern.0) && ["*", name.1].contains(&pattern.1)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Admission;

    /// Returns `WEBHOOK GROUP RESOURCE` for everything that the validating webhooks select.
    fn selected(extra: &[&str]) -> Vec<String> {
        let extra: Vec<String> = extra.iter().map(|&name| name.to_owned()).collect();
        let admission = Admission::default().with_explicit_rules(Some(ExplicitRules::new(&extra).unwrap()));
        let list = |value: &Value, field| value.get(field).and_then(Value::as_array).unwrap().to_vec();
        let mut all = Vec::new();
        for webhook in admission.webhooks("me").1 {
            for rule in list(&webhook, "rules") {
                let (name, group) = (webhook.str_at(&["name"]).unwrap(), list(&rule, "apiGroups").remove(0));
                let entry = |it: &Value| format!("{name} {} {}", group.as_str().unwrap(), it.as_str().unwrap());
                all.extend(list(&rule, "resources").iter().map(entry));
            }
        }
        all
    }

    #[test]
    fn wildcards_are_replaced_by_the_listed_resources() {
        let all = selected(&["widgets.example.com"]);
        assert!(!all.iter().any(|entry| entry.contains('*') || entry.contains("nodes")));
        for (entry, is_selected) in [
            ("protection example.com widgets/status", true),
            ("protection  secrets", true),
            ("rules  pods/ephemeralcontainers", true),
            ("rules  pods/status", false),
            ("rules core.oam.dev applications", true),
            ("subresources apps deployments/scale", true),
            ("subresources  pods/eviction", true),
            ("subresources apps deployments", false),
            ("application-statuses core.oam.dev applications/status", true),
            ("application-statuses apps deployments/status", false),
            ("pool-claims capsule.clastix.io resourcepoolclaims", true),
        ] {
            assert_eq!(all.iter().any(|it| it == entry), is_selected, "{entry}");
        }
        assert!(selected(&["nodes"]).iter().any(|entry| entry == "nodes  nodes/status"));
    }

    #[test]
    fn malformed_resources_are_rejected() {
        for name in ["*", "", "Widget.example.com", "pods/exec", "apps/v1"] {
            assert!(ExplicitRules::new(&[name.to_owned()]).is_err(), "{name}");
        }
    }
}
