//! The rules of docs/replication-reference.md.

use super::Episode;
use super::parent::{REPLICATION, with_condition};
use super::script::{EPISODE, Script};
use crate::generate::manifests::{config_map, object, role_binding};
use crate::id::{EDITED, Id};
use crate::scenario::{Operation, Step, User};
use serde_json::{Value, json};

pub const EPISODES: &[Episode] = &[
    Episode::in_tenant("failed-place", failed_place),
    Episode::in_tenant("failed-dependency", failed_dependency),
    Episode::in_tenant("relabelled-namespace", relabelled_namespace),
    Episode::in_tenant("copied-objects", copied_objects),
    Episode::in_tenant("execution-account", execution_account),
    Episode::in_tenant("field-conflicts", field_conflicts),
];

/// The label of a namespace that the templates read.
const TIER: &str = "tier";
/// The value of [`TIER`] for which [`fragile`] cannot be rendered.
const TYPO: &str = "typo";

/// Returns a GlobalTenantResource for the tenant of an episode.
fn replication(script: &Script, name: &str, blocks: Value) -> Value {
    let selector = json!({"matchLabels": {EPISODE: script.name}});
    let spec = json!({"resyncPeriod": "24h", "tenantSelector": selector, "resources": blocks});
    object(REPLICATION, &format!("{}-{name}", script.name), json!({"spec": spec}))
}

fn settings(version: &str) -> Value {
    config_map("settings", json!({"version": version}))
}

/// Returns the ID of an object in each namespace.
fn copies(script: &Script, kind: &str, name: &str) -> [Id; 2] {
    [script.path(name), script.second_path(name)].map(|path| Id::new(kind, &path))
}

fn fragile(items: &[Value]) -> Value {
    let template = format!(
        r#"{{{{ if eq (index .namespace.metadata.labels "{TIER}" | default "") "{TYPO}" }}}}{{{{ fail "unknown tier" }}}}{{{{ end }}}}"#
    );
    json!([{"rawItems": items, "generators": [{"template": template}]}])
}

/// Sets the tier of the second namespace.
fn relabel(script: &mut Script, tier: &str) {
    script.patch(&Id::new("Namespace", &script.second_namespace()), json!({"metadata": {"labels": {TIER: tier}}}));
}

/// Nothing is applied or pruned in a namespace that cannot be rendered, and the others are not affected.
fn failed_place(script: &mut Script) {
    let [first, second] = copies(script, "ConfigMap", "settings");
    let [first_extra, second_extra] = copies(script, "ConfigMap", "extra");
    script.apply(replication(script, "main", fragile(&[settings("1"), config_map("extra", json!({}))])));
    script.expect_version(&second, "1");
    script.stays(&second);
    relabel(script, TYPO);
    let edited = replication(script, "main", fragile(&[settings("2")]));
    script.apply(edited.clone());
    script.expect(&Id::of(&edited), with_condition("Ready", "False"));
    script.expect_version(&first, "2");
    script.expect_version(&second, "1");
    script.expect_existence(&first_extra, false);
    script.expect_existence(&second_extra, true);
    relabel(script, "gold");
    script.expect_version(&second, "2");
    script.expect_existence(&second_extra, false);
}

/// A replication waits where its dependency has failed, but still revokes access there.
fn failed_dependency(script: &mut Script) {
    let base = replication(script, "base", fragile(&[config_map("base", json!({}))]));
    let dependent = |script: &Script, version, user| {
        let items = [settings(version), role_binding("visitors", "view", user)];
        let mut manifest = replication(script, "main", json!([{"rawItems": items}]));
        manifest["spec"]["dependsOn"] = json!([{"name": base["metadata"]["name"]}]);
        manifest
    };
    let [first, second] = copies(script, "ConfigMap", "settings");
    script.apply(base.clone());
    script.apply(dependent(script, "1", "carol"));
    script.expect_version(&second, "1");
    relabel(script, TYPO);
    script.expect(&Id::of(&base), with_condition("Ready", "False"));
    script.apply(dependent(script, "2", "dave"));
    script.expect_version(&first, "2");
    script.expect_version(&second, "1");
    script
        .expect_not(&Id::new("RoleBinding", &script.second_path("visitors")), json!({"subjects": [{"name": "carol"}]}));
    relabel(script, "gold");
    script.expect_version(&second, "2");
}

/// A copy whose name follows a label of its namespace is replaced when that changes.
fn relabelled_namespace(script: &mut Script) {
    let name = format!(r#"{{{{ index .namespace.metadata.labels "{TIER}" | default "none" }}}}"#);
    let template = format!("apiVersion: v1\nkind: ConfigMap\nmetadata:\n  name: {name}\n");
    script.apply(replication(script, "main", json!([{"generators": [{"template": template}]}])));
    let [untouched, old] = copies(script, "ConfigMap", "none");
    script.expect_existence(&old, true);
    script.stays(&untouched);
    relabel(script, "gold");
    script.expect_existence(&old.sibling("ConfigMap", "gold"), true);
    script.expect_existence(&old, false);
}

/// A request refreshes a copy, and replaces one that is immutable.
fn copied_objects(script: &mut Script) {
    let source = |version| {
        let fields = json!({"metadata": {"labels": {"copy": "yes"}}, "immutable": true, "data": {"version": version}});
        object("ConfigMap", "default/source", fields)
    };
    let item = json!({"apiVersion": "v1", "kind": "ConfigMap", "namespace": "default", "selector": {"matchLabels": {"copy": "yes"}}});
    let manifest = replication(script, "main", json!([{"namespacedItems": [item]}]));
    let ids = copies(script, "ConfigMap", "source");
    script.prepare([source("1")]);
    script.apply(manifest.clone());
    ids.iter().for_each(|id| script.expect_version(id, "1"));
    script.add([Step::Do(User::Admin, Operation::Delete(Id::of(&source("1"))))]);
    script.prepare([source("2")]);
    let request =
        json!({"metadata": {"annotations": {"reconcile.projectcapsule.dev/requestedAt": "2030-01-01T00:00:00Z"}}});
    script.patch(&Id::of(&manifest), request);
    ids.iter().for_each(|id| script.expect_version(id, "2"));
}

/// An execution account may change the protected objects of its own replication, and no others.
fn execution_account(script: &mut Script) {
    let namespaces = [script.name.to_owned(), script.second_namespace()];
    let bindings = namespaces.map(|name| role_binding(&format!("{name}/operator"), "admin", User::Operator.name()));
    script.prepare(bindings.into_iter().chain([object("ServiceAccount", "kube-system/operator", json!({}))]));
    let mut own = replication(script, "own", json!([{"rawItems": [config_map("own", json!({"version": "1"}))]}]));
    own["spec"]["serviceAccount"] = json!({"name": "operator", "namespace": "kube-system"});
    script.apply(own);
    script.apply(replication(script, "other", json!([{"rawItems": [settings("1")]}])));
    let [own, other] = ["own", "settings"].map(|name| script.id("ConfigMap", name));
    script.expect_version(&own, "1");
    let edit = json!({"data": {"version": EDITED}});
    for user in [User::Operator, User::Member, User::Admin] {
        script.rejects(user, Operation::Tamper(other.clone(), edit.clone()), "protected by");
        script.rejects(user, Operation::Delete(other.clone()), "protected by");
    }
    script.act(User::Operator, Operation::Tamper(own.clone(), edit));
    script.expect_version(&own, "1");
}

/// A replication adopts only with `Merge`, and takes another manager's field only with `force`.
fn field_conflicts(script: &mut Script) {
    let [taken, free] = copies(script, "ConfigMap", "settings");
    script.prepare([config_map(&script.path("settings"), json!({"version": "own"}))]);
    script.stays(&taken);
    for (creation, force, version) in [("Owner", true, "own"), ("Merge", false, "own"), ("Merge", true, "1")] {
        let blocks = json!([{"rawItems": [settings("1")], "policy": {"creation": creation, "force": force}}]);
        let manifest = replication(script, "main", blocks);
        script.apply(manifest.clone());
        script.expect_version(&taken, version);
        script.expect_version(&free, "1");
        script.expect(&Id::of(&manifest), with_condition("Ready", if version == "own" { "False" } else { "True" }));
    }
}
