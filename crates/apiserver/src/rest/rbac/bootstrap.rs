//! The default roles and bindings, which `policy.txt` lists.

use super::aggregation;
use crate::api::response::Outcome;
use crate::auth::rbac::Kind;
use crate::auth::rbac::rule::{Rule, rules_of, uncovered};
use crate::registry::{self, Registry, Stored};
use kinds::read::Read;
use object::internal::version::{self, Span, Version};
use object::{Status, Value, map};
use std::collections::{BTreeMap, HashMap};
use std::sync::{Arc, OnceLock};
use store::{Expect, ListOptions, Range, Write};

const POLICY: &str = include_str!("policy.txt");
/// The group of roles and bindings.
pub(crate) const GROUP: &str = "rbac.authorization.k8s.io";
const API_VERSION: &str = "rbac.authorization.k8s.io/v1";
/// The annotation that allows the server to restore an object.
const AUTOUPDATE: &str = "rbac.authorization.kubernetes.io/autoupdate";
/// The field manager of the default objects.
const MANAGER: &str = "kube-apiserver";

/// An object of the policy.
struct Wanted {
    kind: Kind,
    namespace: String,
    name: String,
    object: Value,
}

/// Creates the missing roles and bindings, restores lost permissions, and brings aggregated roles up to date.
pub(crate) async fn ensure(registry: &Registry, aggregates: bool, kubelet_client: Option<&str>) -> Outcome<()> {
    let mut wanted = policy(version::selected()).map_err(Status::internal)?;
    if let Some(user) = kubelet_client {
        wanted.extend(binding("", user, "ClusterRole", "system:kubelet-api-admin", &[&format!("User:{user}")]));
    }
    let mut there: HashMap<Arc<str>, store::Entry> = HashMap::new();
    for kind in Kind::ALL {
        let page = registry.store.list(&Range::prefix(kind.prefix()), ListOptions::default()).await;
        there.extend(page.map_err(registry::read_failure)?.entries.into_iter().map(|e| (e.key.clone(), e)));
    }
    let mut roles = aggregation::Sources::default();
    for (key, entry) in &there {
        if let Some(name) = key.strip_prefix(Kind::ClusterRole.prefix())
            && let Some(stored) = Stored::read(entry.value.clone())
        {
            roles.put(name, &stored.value(0));
        }
    }
    let (catalogue, earlier) = (registry.catalogue(), EarlierPolicies::default());
    let mut changes = Vec::new();
    for mut wanted in wanted {
        let Some(resource) = catalogue.resource(GROUP, "v1", wanted.kind.plural()) else { continue };
        let key = registry::key(resource, &wanted.namespace, &wanted.name);
        let mut expect = Expect::Absent;
        if let Some(entry) = there.get(key.as_str()) {
            let live = registry::stored(entry)?.value(0);
            let upgraded = earlier.upgraded(&live, &wanted);
            let corrected = reconciled(wanted.kind, upgraded.as_ref().unwrap_or(&live), &wanted.object);
            let Some(object) = corrected.or(upgraded) else { continue };
            (wanted.object, expect) = (object, Expect::Revision(entry.mod_revision));
        }
        if wanted.kind == Kind::ClusterRole {
            roles.put(&wanted.name, &wanted.object);
        }
        changes.push((wanted, resource, key, expect));
    }
    let mut outdated = if aggregates { roles.settle() } else { Vec::new() };
    let mut writes = Vec::new();
    for (Wanted { kind, name, mut object, .. }, resource, key, expect) in changes {
        if kind == Kind::ClusterRole && outdated.contains(&name) {
            outdated.retain(|other| *other != name);
            object.set_at(&["rules"], Value::Array(roles.rules(&name).to_vec()));
        }
        if expect == Expect::Absent {
            object = registry.new_object(resource, object, MANAGER)?;
        }
        let stored = Stored::new(&object, resource.strategy.fingerprint());
        writes.push(Write::put(key, expect, stored.raw().clone()));
    }
    registry.write_bootstrap(writes).await?;
    for name in outdated {
        let key = format!("{}{name}", Kind::ClusterRole.prefix());
        match aggregation::write(registry, &key, &name, roles.rules(&name)).await {
            // The bootstrap is repeated once there is space.
            Err(_) if registry.store.out_of_space().is_some() => {}
            result => result?,
        }
    }
    Ok(())
}

/// The roles of the Kubernetes versions before the selected one. They are parsed only if a stored role differs.
#[derive(Default)]
struct EarlierPolicies(OnceLock<Vec<Wanted>>);

impl EarlierPolicies {
    /// Returns a role with exactly the wanted rules, if its own come from earlier defaults and no user has edited them.
    /// This also removes the permissions that the selected version no longer grants.
    fn upgraded(&self, live: &Value, wanted: &Wanted) -> Option<Value> {
        let rules = wanted.object.get("rules").filter(|rules| !rules.is_null() && live.get("rules") != Some(*rules))?;
        let managers = live.sub("metadata").list("managedFields").iter();
        let owners = managers.filter(|entry| entry.sub("fieldsV1").has("f:rules")).map(|entry| entry.text("manager"));
        if !owners.eq([MANAGER]) || live.str_at(&["metadata", "annotations", AUTOUPDATE]) == Some("false") {
            return None;
        }
        let earlier = self.0.get_or_init(|| {
            let versions = Version::all().filter(|version| *version < version::selected());
            versions.flat_map(|version| policy(version).unwrap_or_default()).collect()
        });
        let is_same =
            |role: &&Wanted| (role.kind, &role.namespace, &role.name) == (wanted.kind, &wanted.namespace, &wanted.name);
        let defaults: Vec<Rule> =
            earlier.iter().filter(is_same).chain([wanted]).flat_map(|role| rules_of(&role.object)).collect();
        uncovered(&defaults, &rules_of(live)).is_empty().then(|| {
            let mut role = live.clone();
            role.set_at(&["rules"], rules.clone());
            role
        })
    }
}

/// Returns the live object with its missing rules, subjects, labels and annotations added. Returns `None` if it lacks
/// none or has opted out. A binding that refers to another role is recreated.
fn reconciled(kind: Kind, live: &Value, wanted: &Value) -> Option<Value> {
    if live.str_at(&["metadata", "annotations", AUTOUPDATE]) == Some("false") {
        return None;
    }
    let mut out = live.clone();
    for part in ["labels", "annotations"] {
        for (key, value) in wanted.at(&["metadata", part]).and_then(Value::as_object).into_iter().flat_map(|m| m.iter())
        {
            if live.at(&["metadata", part, key]).is_none() {
                out.set_at(&["metadata", part, key], value.clone());
            }
        }
    }
    match kind {
        Kind::ClusterRole | Kind::Role => {
            if wanted.get("aggregationRule").is_some() {
                let selectors = ["aggregationRule", "clusterRoleSelectors"];
                let held = live.at(&selectors).and_then(Value::as_array).unwrap_or_default();
                let mut all = held.to_vec();
                let lacking = wanted.at(&selectors).and_then(Value::as_array).unwrap_or_default().iter();
                all.extend(lacking.filter(|s| !held.contains(s)).cloned());
                if all.len() > held.len() {
                    out.set_at(&selectors, Value::Array(all));
                }
            } else {
                let lacking = uncovered(&rules_of(live), &rules_of(wanted));
                if !lacking.is_empty() {
                    let held = live.get("rules").and_then(Value::as_array).unwrap_or_default();
                    let lacking = crate::auth::rbac::rule::compact(lacking);
                    let rules = held.iter().cloned().chain(lacking.iter().map(Rule::to_value));
                    out.set_at(&["rules"], Value::Array(rules.collect()));
                }
            }
        }
        Kind::ClusterRoleBinding | Kind::RoleBinding => {
            if live.get("roleRef") != wanted.get("roleRef") {
                out.set_at(&["roleRef"], wanted.get("roleRef").cloned().unwrap_or_default());
            }
            let held = live.get("subjects").and_then(Value::as_array).unwrap_or_default();
            let lacking = wanted.get("subjects").and_then(Value::as_array).unwrap_or_default();
            let lacking: Vec<Value> = lacking.iter().filter(|s| !held.contains(s)).cloned().collect();
            if !lacking.is_empty() {
                out.set_at(&["subjects"], Value::Array(held.iter().cloned().chain(lacking).collect()));
            }
        }
    }
    (out != *live).then_some(out)
}

/// Returns the roles and bindings of a Kubernetes version. An error names the line.
fn policy(version: Version) -> Result<Vec<Wanted>, String> {
    let mut out: Vec<Wanted> = Vec::new();
    let mut bindings: Vec<Wanted> = Vec::new();
    // Whether this version has the object that the next rules belong to.
    let mut has_object = true;
    for (i, line) in POLICY.lines().enumerate() {
        let bad = || format!("failed to parse line {} of the policy: {line}", i + 1);
        let (is_rule, (span, text)) = (line.starts_with(' '), Span::split_off(line.trim_start()));
        has_object = if is_rule { has_object } else { span.contains(version) };
        let words: Vec<&str> = text.split_whitespace().collect();
        match (is_rule, &words[..]) {
            _ if !has_object || !span.contains(version) => {}
            (_, [] | ["#", ..]) => {}
            (true, words) => {
                let rule = rule(words).ok_or_else(bad)?;
                let role = out.last_mut().ok_or_else(bad)?;
                if let Some(Value::Array(rules)) = role.object.get_mut("rules") {
                    rules.push(rule.to_value());
                }
            }
            (false, ["ClusterRole", name, options @ ..]) => out.push(cluster_role(name, options)),
            (false, ["Role", place]) => {
                let (namespace, name) = place.split_once('/').ok_or_else(bad)?;
                let mut object = new("Role", name, map! {}, Some(Vec::new()));
                object.metadata_mut().insert("namespace", namespace);
                out.push(Wanted { kind: Kind::Role, namespace: namespace.to_owned(), name: name.to_owned(), object });
            }
            (false, ["Controller", name]) => {
                let role = format!("system:controller:{name}");
                out.push(cluster_role(&role, &[]));
                let subject = format!("ServiceAccount:kube-system/{name}");
                bindings.push(binding("", &role, "ClusterRole", &role, &[&subject]).ok_or_else(bad)?);
            }
            (false, ["ClusterRoleBinding", name, subjects @ ..]) => {
                bindings.push(binding("", name, "ClusterRole", name, subjects).ok_or_else(bad)?);
            }
            (false, ["RoleBinding", place, role, subjects @ ..]) => {
                let (namespace, name) = place.split_once('/').ok_or_else(bad)?;
                bindings.push(binding(namespace, name, "Role", role, subjects).ok_or_else(bad)?);
            }
            _ => return Err(bad()),
        }
    }
    for role in &mut out {
        // Upstream shows no rules as null.
        if role.object.get("rules").and_then(Value::as_array).is_some_and(<[Value]>::is_empty) {
            role.object.set_at(&["rules"], Value::Null);
        }
    }
    out.extend(bindings);
    Ok(out)
}

fn cluster_role(name: &str, options: &[&str]) -> Wanted {
    let mut labels = map! {};
    let mut from = None;
    for option in options {
        match option.split_once('=') {
            Some(("to", role)) => {
                labels.insert(format!("{GROUP}/aggregate-to-{role}"), "true");
            }
            Some(("from", role)) => from = Some(format!("{GROUP}/aggregate-to-{role}")),
            _ => {}
        }
    }
    let mut object = new("ClusterRole", name, labels, Some(Vec::new()));
    if let Some(label) = from {
        let mut wanted = map! {};
        wanted.insert(label, "true");
        let selector = Value::Object(map! { "matchLabels" => wanted });
        object.set_at(&["aggregationRule", "clusterRoleSelectors"], Value::Array(vec![selector]));
    }
    Wanted { kind: Kind::ClusterRole, namespace: String::new(), name: name.to_owned(), object }
}

fn binding(namespace: &str, name: &str, role_kind: &str, role: &str, subjects: &[&str]) -> Option<Wanted> {
    let kind = if namespace.is_empty() { Kind::ClusterRoleBinding } else { Kind::RoleBinding };
    let text = if namespace.is_empty() { "ClusterRoleBinding" } else { "RoleBinding" };
    let mut object = new(text, name, map! {}, None);
    if !namespace.is_empty() {
        object.metadata_mut().insert("namespace", namespace);
    }
    object.set_at(&["roleRef"], Value::Object(map! { "apiGroup" => GROUP, "kind" => role_kind, "name" => role }));
    let subjects: Option<Vec<Value>> = subjects.iter().map(|s| subject(s)).collect();
    let subjects = subjects?;
    if !subjects.is_empty() {
        object.set_at(&["subjects"], Value::Array(subjects));
    }
    Some(Wanted { kind, namespace: namespace.to_owned(), name: name.to_owned(), object })
}

fn subject(text: &str) -> Option<Value> {
    let (kind, name) = text.split_once(':')?;
    Some(Value::Object(match kind {
        "User" | "Group" => map! { "apiGroup" => GROUP, "kind" => kind, "name" => name },
        "ServiceAccount" => {
            let (namespace, name) = name.split_once('/')?;
            map! { "kind" => kind, "name" => name, "namespace" => namespace }
        }
        _ => return None,
    }))
}

fn new(kind: &str, name: &str, mut labels: object::Map, rules: Option<Vec<Value>>) -> Value {
    labels.insert("kubernetes.io/bootstrapping", "rbac-defaults");
    let mut annotations = map! {};
    annotations.insert(AUTOUPDATE, "true");
    let mut out = map! {
        "apiVersion" => API_VERSION,
        "kind" => kind,
        "metadata" => map! { "name" => name, "labels" => labels, "annotations" => annotations },
    };
    if let Some(rules) = rules {
        out.insert("rules", Value::Array(rules));
    }
    Value::Object(out)
}

/// A rule; its lists are sorted.
fn rule(words: &[&str]) -> Option<Rule> {
    let sorted = |text: &str| {
        let words: BTreeMap<String, ()> = text.split(',').map(|w| (w.to_owned(), ())).collect();
        words.into_keys().collect::<Vec<String>>()
    };
    let words_of =
        |text: &str, long: fn(&str) -> &str| sorted(&text.split(',').map(long).collect::<Vec<_>>().join(","));
    let verbs = |text: &str| {
        words_of(text, |verb| match verb {
            "read" => "get,list,watch",
            "write" => "create,delete,deletecollection,patch,update",
            verb => verb,
        })
    };
    let groups = |text: &str| words_of(text, |group| if group == "core" { "" } else { group });
    Some(match words {
        ["events"] => Rule {
            verbs: verbs("create,patch,update"),
            groups: groups("core,events.k8s.io"),
            resources: sorted("events"),
            ..Rule::default()
        },
        [v, "paths", paths] => Rule { verbs: verbs(v), paths: sorted(paths), ..Rule::default() },
        [v, g, r] => Rule { verbs: verbs(v), groups: groups(g), resources: sorted(r), ..Rule::default() },
        [v, g, r, names] => {
            Rule { verbs: verbs(v), groups: groups(g), resources: sorted(r), names: sorted(names), ..Rule::default() }
        }
        _ => return None,
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use object::json;

    fn find(kind: Kind, name: &str) -> Value {
        policy(Version::DEFAULT).unwrap().into_iter().find(|w| w.kind == kind && w.name == name).unwrap().object
    }

    #[test]
    fn the_policy_reads_as_upstream_writes_it() {
        assert_eq!(
            json::to_string(find(Kind::ClusterRole, "cluster-admin").get("rules").unwrap()),
            r#"[{"apiGroups":["*"],"resources":["*"],"verbs":["*"]},{"nonResourceURLs":["*"],"verbs":["*"]}]"#
        );
        let edit = find(Kind::ClusterRole, "edit");
        assert_eq!(edit.str_at(&["metadata", "labels", "rbac.authorization.k8s.io/aggregate-to-admin"]), Some("true"));
        assert_eq!(edit.get("rules"), Some(&Value::Null));
        assert_eq!(
            json::to_string(
                find(Kind::ClusterRoleBinding, "system:controller:ttl-controller").get("subjects").unwrap()
            ),
            r#"[{"kind":"ServiceAccount","name":"ttl-controller","namespace":"kube-system"}]"#
        );
    }

    #[test]
    fn every_binding_has_its_role() {
        for version in Version::all() {
            let all = policy(version).unwrap();
            let (roles, bindings): (Vec<_>, Vec<_>) =
                all.iter().partition(|w| matches!(w.kind, Kind::ClusterRole | Kind::Role));
            for binding in bindings {
                let role = binding.object.str_at(&["roleRef", "name"]).unwrap();
                let exists = roles.iter().any(|w| w.name == role && w.namespace == binding.namespace);
                assert!(exists, "{version}: {}: {role}", binding.name);
            }
        }
    }

    #[test]
    fn lost_permissions_are_restored_and_added_ones_retained() {
        let wanted = find(Kind::ClusterRole, "system:node-problem-detector");
        let mut live = wanted.clone();
        let own = json::parse(br#"[{"apiGroups":[""],"resources":["pods"],"verbs":["get"]}]"#).unwrap();
        live.set_at(&["rules"], own);
        let corrected = reconciled(Kind::ClusterRole, &live, &wanted).unwrap();
        assert!(uncovered(&rules_of(&corrected), &rules_of(&wanted)).is_empty());
        assert_eq!(corrected.get("rules").and_then(Value::as_array).unwrap()[0].str_at(&["verbs"]), None);
        live.set_at(&["metadata", "annotations", AUTOUPDATE], Value::from("false"));
        assert!(super::reconciled(Kind::ClusterRole, &live, &wanted).is_none());
    }

    async fn start(store: &Arc<dyn store::Store>) {
        crate::Server::new(store.clone(), crate::server::Options::default()).await.unwrap();
    }

    async fn read(store: &Arc<dyn store::Store>, key: &str) -> Value {
        let entry = store.get(key, None).await.unwrap().unwrap();
        Stored::read(entry.value).unwrap().value(0)
    }

    #[tokio::test]
    async fn a_restart_restores_only_missing_objects() {
        let store: Arc<dyn store::Store> = Arc::new(store::Embedded::in_memory(store::Options::default()));
        start(&store).await;
        let revision = store.revision();
        start(&store).await;
        assert_eq!(store.revision(), revision);
        let key = "/registry/clusterrolebindings/system:discovery";
        store.write(Write::delete(key, Expect::Any)).await.unwrap();
        start(&store).await;
        assert_eq!(store.revision(), revision + 2);
        assert_eq!(read(&store, key).await.str_at(&["roleRef", "name"]), Some("system:discovery"));
    }

    #[tokio::test]
    async fn admin_aggregates_edit_and_edit_aggregates_view() {
        let store: Arc<dyn store::Store> = Arc::new(store::Embedded::in_memory(store::Options::default()));
        start(&store).await;
        let rules = |role: Value| rules_of(&role);
        let admin = rules(read(&store, "/registry/clusterroles/admin").await);
        let edit = rules(read(&store, "/registry/clusterroles/edit").await);
        let view = rules(read(&store, "/registry/clusterroles/view").await);
        assert!(!view.is_empty() && uncovered(&edit, &view).is_empty() && uncovered(&admin, &edit).is_empty());
        assert!(!uncovered(&view, &edit).is_empty() && !uncovered(&edit, &admin).is_empty());
    }
}
