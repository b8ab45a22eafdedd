//! Privilege escalation prevention for writes of roles and bindings.

use super::bootstrap::GROUP;
use crate::api::response::{Failure, Outcome};
use crate::auth::authorize::{Attributes, Authorizer, Decision};
use crate::auth::rbac::rule::{Rule, compact, rules_of, uncovered};
use crate::auth::{MASTERS, UserInfo};
use crate::registry::catalogue::Resource;
use object::{Map, Status, Value, go};
use std::collections::BTreeSet;

/// A write of a role or binding.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Attempt<'a> {
    /// The user.
    pub user: &'a UserInfo,
    /// The resource.
    pub resource: &'a Resource,
    /// The namespace of the path.
    pub namespace: &'a str,
    /// The name in the path; empty for a create.
    pub name: &'a str,
    /// The current object. `None` for a create.
    pub old: Option<&'a Value>,
    /// The new object.
    pub new: &'a Value,
}

/// Returns 403 if the write grants permissions that the user does not have.
pub(crate) async fn check(authorizer: &dyn Authorizer, attempt: Attempt<'_>) -> Outcome<()> {
    if attempt.user.in_group(MASTERS) {
        return Ok(());
    }
    // An update for garbage collection grants nothing.
    if attempt.old.is_some_and(|old| changes_only_owners(old, attempt.new)) {
        return Ok(());
    }
    match attempt.resource.plural.as_str() {
        "roles" | "clusterroles" => role(authorizer, attempt).await,
        "rolebindings" | "clusterrolebindings" => binding(authorizer, attempt).await,
        _ => Ok(()),
    }
}

async fn role(authorizer: &dyn Authorizer, attempt: Attempt<'_>) -> Outcome<()> {
    let Attempt { user, resource, namespace, name, old, new } = attempt;
    let namespace = if resource.namespaced { namespace } else { "" };
    if is_allowed(authorizer, user, "escalate", &resource.plural, namespace, name).await {
        return Ok(());
    }
    confirm(authorizer, attempt, namespace, &rules_of(new)).await?;
    if aggregates(new) || old.is_some_and(aggregates) {
        // An aggregated role can gain any permission.
        if confirm(authorizer, attempt, namespace, &Rule::all()).await.is_err() {
            return Err(forbidden(attempt, "must have cluster-admin privileges to use the aggregationRule"));
        }
    }
    Ok(())
}

/// Returns whether a role has at least one aggregation selector.
fn aggregates(role: &Value) -> bool {
    let selectors = role.at(&["aggregationRule", "clusterRoleSelectors"]).and_then(Value::as_array);
    selectors.is_some_and(|s| !s.is_empty())
}

async fn binding(authorizer: &dyn Authorizer, attempt: Attempt<'_>) -> Outcome<()> {
    let Attempt { user, resource, namespace, new, .. } = attempt;
    let namespace = if resource.namespaced { namespace } else { "" };
    let kind = new.str_at(&["roleRef", "kind"]).unwrap_or_default();
    let role = new.str_at(&["roleRef", "name"]).unwrap_or_default();
    let group = new.str_at(&["roleRef", "apiGroup"]).unwrap_or_default();
    let plural = match kind {
        "ClusterRole" => "clusterroles",
        "Role" => "roles",
        other => {
            let kind = go::quote(other);
            return Err(Status::unknown(format!("unsupported role reference kind: {kind}")).into());
        }
    };
    let named = Attributes {
        user,
        verb: "bind",
        group,
        version: "*",
        resource: plural,
        subresource: "",
        name: role,
        namespace,
        path: "",
    };
    if matches!(authorizer.authorize(named).await, Decision::Allow(_)) {
        return Ok(());
    }
    match authorizer.role(namespace, kind == "ClusterRole", role).await {
        Some(rules) => confirm(authorizer, attempt, namespace, &rules).await,
        None => Err(Status::not_found(attempt.resource.qualified(), role).into()),
    }
}

/// Whether the user may do something with roles.
async fn is_allowed(
    authorizer: &dyn Authorizer,
    user: &UserInfo,
    verb: &str,
    plural: &str,
    namespace: &str,
    name: &str,
) -> bool {
    let attributes = Attributes {
        user,
        verb,
        group: GROUP,
        version: "*",
        resource: plural,
        subresource: "",
        name,
        namespace,
        path: "",
    };
    matches!(authorizer.authorize(attributes).await, Decision::Allow(_))
}

/// 403 unless the user has all of `wanted` in the namespace.
async fn confirm(authorizer: &dyn Authorizer, attempt: Attempt<'_>, namespace: &str, wanted: &[Rule]) -> Outcome<()> {
    let user = attempt.user;
    let held = authorizer.rules(user, namespace).await;
    let lacking = uncovered(&held.rules, wanted);
    if lacking.is_empty() {
        return Ok(());
    }
    let lines: BTreeSet<String> = compact(lacking).iter().map(Rule::describe).collect();
    let groups: Vec<String> = user.groups.iter().map(|g| go::quote(g)).collect();
    let mut why = format!(
        "user {} (groups=[{}]) is attempting to grant RBAC permissions not currently held:\n{}",
        go::quote(&user.name),
        groups.join(" "),
        lines.into_iter().collect::<Vec<_>>().join("\n")
    );
    if !held.errors.is_empty() {
        // Upstream reads from storage here, so the error names the resource instead of the kind.
        let errors: Vec<String> = held.errors.iter().map(|e| e.replacen("role.", "roles.", 1)).collect();
        why = format!("{why}; resolution errors: [{}]", object::field::aggregate(&errors));
    }
    Err(forbidden(attempt, &why))
}

fn forbidden(attempt: Attempt<'_>, why: &str) -> Failure {
    Status::forbidden(attempt.resource.qualified(), attempt.new.name(), why).into()
}

/// Returns whether only finalizers and owner references change.
fn changes_only_owners(old: &Value, new: &Value) -> bool {
    fn kept(map: &Map, skipped: &[&str]) -> Vec<(String, Value)> {
        // An empty value equals an absent one.
        let says = |v: &Value| match v {
            Value::Array(items) => !items.is_empty(),
            Value::Object(members) => !members.is_empty(),
            other => !other.is_null(),
        };
        let members = map.iter().filter(|(k, v)| !skipped.contains(k) && says(v));
        members.map(|(k, v)| (k.to_owned(), v.clone())).collect()
    }
    let empty = Map::new();
    let body = |v: &Value| kept(v.as_object().unwrap_or(&empty), &["metadata"]);
    let meta = |v: &Value| {
        kept(v.metadata().unwrap_or(&empty), &["finalizers", "ownerReferences", "managedFields", "selfLink"])
    };
    body(old) == body(new) && meta(old) == meta(new)
}

#[cfg(test)]
mod tests {
    use super::*;
    use object::json;

    fn value(text: &str) -> Value {
        json::parse(text.as_bytes()).unwrap()
    }

    #[test]
    fn garbage_collection_updates_are_recognized() {
        let old = value(r#"{"metadata":{"name":"a","finalizers":["x"],"resourceVersion":"7"},"rules":[]}"#);
        for (new, helps) in [
            (r#"{"metadata":{"name":"a","resourceVersion":"7"},"rules":[]}"#, true),
            (r#"{"metadata":{"name":"a","resourceVersion":"7","ownerReferences":[{}]}}"#, true),
            (r#"{"metadata":{"name":"a","resourceVersion":"7"},"rules":[{}]}"#, false),
            (r#"{"metadata":{"name":"a","resourceVersion":"7","labels":{"l":"1"}},"rules":[]}"#, false),
            // A write that names no version, or another, is not of this object.
            (r#"{"metadata":{"name":"a"},"rules":[]}"#, false),
            (r#"{"metadata":{"name":"a","resourceVersion":"8"},"rules":[]}"#, false),
        ] {
            assert_eq!(changes_only_owners(&old, &value(new)), helps, "{new}");
        }
    }

    #[test]
    fn a_role_aggregates_with_a_selector() {
        for (role, wanted) in [
            ("{}", false),
            (r#"{"aggregationRule":null}"#, false),
            (r#"{"aggregationRule":{}}"#, false),
            (r#"{"aggregationRule":{"clusterRoleSelectors":[]}}"#, false),
            (r#"{"aggregationRule":{"clusterRoleSelectors":[{}]}}"#, true),
        ] {
            assert_eq!(aggregates(&value(role)), wanted, "{role}");
        }
    }
}
