//! The Roles and ClusterRoles among a set of manifests.

use super::Access;
use object::{Value, json};
use serde::{Deserialize, Serialize};

const GROUP: &str = "rbac.authorization.k8s.io/";

/// A rule of a role.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase", deny_unknown_fields)]
pub struct Rule {
    /// The API groups.
    #[serde(skip_serializing_if = "Vec::is_empty", deserialize_with = "nullable")]
    pub api_groups: Vec<String>,
    /// The resources, each with an optional subresource.
    #[serde(skip_serializing_if = "Vec::is_empty", deserialize_with = "nullable")]
    pub resources: Vec<String>,
    /// The names to which the rule is restricted.
    #[serde(skip_serializing_if = "Vec::is_empty", deserialize_with = "nullable")]
    pub resource_names: Vec<String>,
    /// The paths of non-resource requests.
    #[serde(rename = "nonResourceURLs", skip_serializing_if = "Vec::is_empty", deserialize_with = "nullable")]
    pub non_resource_urls: Vec<String>,
    /// The verbs.
    pub verbs: Vec<String>,
}

fn nullable<'de, D: serde::Deserializer<'de>>(deserializer: D) -> Result<Vec<String>, D::Error> {
    Option::deserialize(deserializer).map(Option::unwrap_or_default)
}

impl Rule {
    /// Splits the rule into one rule for each resource and for each path.
    pub(super) fn per_resource(&self) -> Vec<Rule> {
        let one = |item: &String| vec![item.clone()];
        let base = Rule { verbs: self.verbs.clone(), ..Rule::default() };
        let mut rules: Vec<_> =
            self.non_resource_urls.iter().map(|url| Rule { non_resource_urls: one(url), ..base.clone() }).collect();
        let base = Rule { resource_names: self.resource_names.clone(), ..base };
        for group in &self.api_groups {
            rules.extend(self.resources.iter().map(|resource| Rule {
                api_groups: one(group),
                resources: one(resource),
                ..base.clone()
            }));
        }
        rules
    }
}

/// A Role or a ClusterRole.
#[derive(Clone, Debug)]
pub struct Role {
    /// The position of its manifest in the input of [`parse_roles`].
    pub manifest: usize,
    /// `KIND/NAME`.
    pub name: String,
    /// The rules.
    pub rules: Vec<Rule>,
    /// The namespaces in which the role applies, if it does not apply to the whole cluster. An empty name stands for any.
    pub(super) namespaces: Option<Vec<String>>,
}

impl Role {
    pub(super) fn applies_to(&self, access: &Access) -> bool {
        let is_inside = |namespace: &String| namespace.is_empty() || *namespace == access.namespace;
        self.namespaces
            .as_ref()
            .is_none_or(|namespaces| !access.namespace.is_empty() && namespaces.iter().any(is_inside))
    }
}

/// A role that cannot be parsed.
#[derive(Debug, thiserror::Error)]
#[error("invalid {role}: {message}")]
pub struct RoleError {
    /// The position of its manifest.
    pub manifest: usize,
    /// The field that is invalid.
    pub field: String,
    role: String,
    message: String,
}

/// Returns the roles among manifests. A ClusterRole that only RoleBindings refer to applies in their namespaces.
pub fn parse_roles(manifests: &[&Value]) -> Result<Vec<Role>, RoleError> {
    let mut roles = Vec::new();
    for (manifest, value) in manifests.iter().enumerate() {
        let namespaces = match kind(value) {
            "Role" => Some(vec![value.namespace().to_owned()]),
            "ClusterRole" => bound_namespaces(value.name(), manifests),
            _ => continue,
        };
        let name = format!("{}/{}", kind(value), value.name());
        let rules = parse_rules(value).map_err(|(field, message)| RoleError {
            manifest,
            field,
            role: name.clone(),
            message,
        })?;
        roles.push(Role { manifest, name, rules, namespaces });
    }
    Ok(roles)
}

/// Returns the rules of a role, or the invalid field and the reason.
fn parse_rules(role: &Value) -> Result<Vec<Rule>, (String, String)> {
    let rules = match role.get("rules") {
        None | Some(Value::Null) => &[][..],
        Some(rules) => rules.as_array().ok_or_else(|| ("rules".to_owned(), "rules must be a list".to_owned()))?,
    };
    let parse = |(index, rule)| {
        let invalid = |message: String| (format!("rules[{index}]"), format!("rules[{index}]: {message}"));
        let parsed = serde_json::from_str(&json::to_string(rule)).and_then(serde_json::from_value::<Rule>);
        let rule = parsed.map_err(|error| invalid(error.to_string()))?;
        if rule.verbs.is_empty() || rule.per_resource().is_empty() {
            return Err(invalid(
                "a rule needs verbs, and either apiGroups and resources or nonResourceURLs".to_owned(),
            ));
        }
        let names_resources = [&rule.api_groups, &rule.resources, &rule.resource_names].iter().any(|l| !l.is_empty());
        if !rule.non_resource_urls.is_empty() && names_resources {
            return Err(invalid("a rule cannot apply to both resources and nonResourceURLs".to_owned()));
        }
        if !rule.non_resource_urls.is_empty() && kind(role) == "Role" {
            return Err(invalid("only a ClusterRole can have nonResourceURLs".to_owned()));
        }
        Ok(rule)
    };
    rules.iter().enumerate().map(parse).collect()
}

fn bound_namespaces(cluster_role: &str, manifests: &[&Value]) -> Option<Vec<String>> {
    let mut namespaces = Vec::new();
    for binding in manifests {
        let refers = |field| binding.str_at(&["roleRef", field]).unwrap_or_default();
        match kind(binding) {
            _ if refers("kind") != "ClusterRole" || refers("name") != cluster_role => {}
            "RoleBinding" => namespaces.push(binding.namespace().to_owned()),
            "ClusterRoleBinding" => return None,
            _ => {}
        }
    }
    (!namespaces.is_empty()).then_some(namespaces)
}

/// Returns the kind of an RBAC object, and an empty string for any other.
fn kind(value: &Value) -> &str {
    let is_rbac = value.str_at(&["apiVersion"]).is_some_and(|version| version.starts_with(GROUP));
    value.str_at(&["kind"]).filter(|_| is_rbac).unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn non_resource_urls_need_their_own_rule_in_a_cluster_role() {
        for (kind, fields, expected) in [
            ("ClusterRole", "", None),
            ("ClusterRole", "apiGroups: [''], resources: [pods]", Some("both resources and nonResourceURLs")),
            ("ClusterRole", "resourceNames: [a]", Some("both resources and nonResourceURLs")),
            ("Role", "", Some("only a ClusterRole")),
        ] {
            let rule = format!("{{verbs: [get], nonResourceURLs: [/metrics], {fields}}}");
            let text = format!("{{apiVersion: {GROUP}v1, kind: {kind}, rules: [{rule}]}}");
            let error = parse_roles(&[&object::yaml::parse(text.as_bytes()).unwrap()]).err();
            assert_eq!(error.is_some(), expected.is_some(), "{text}");
            assert!(error.zip(expected).is_none_or(|(error, part)| error.message.contains(part)), "{text}");
        }
    }
}
