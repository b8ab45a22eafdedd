//! The rules of docs/replication-reference.md.

use super::Episode;
use super::parent::{REPLICATION, with_condition};
use super::script::{EPISODE, Script, blindness, outage, seconds};
use crate::generate::applied;
use crate::generate::manifests::{claim, config_map, namespace, object, role_binding, tenant_namespace};
use crate::id::{CLAIM, EDITED, GENERATED, Id};
use crate::scenario::{Operation, Step, User};
use serde_json::{Value, json};

pub const EPISODES: &[Episode] = &[
    Episode::in_tenant("failed-place", failed_place),
    Episode::in_tenant("failed-dependency", failed_dependency),
    Episode::in_tenant("relabelled-namespace", relabelled_namespace),
    Episode::in_tenant("copied-objects", copied_objects),
    Episode::in_tenant("execution-account", execution_account),
    Episode::in_tenant("field-conflicts", field_conflicts),
    Episode::in_tenant("departed-copies", departed_copies),
    Episode::in_tenant("deselected-copies", deselected_copies),
    Episode::in_tenant("hasty-orphan", hasty_orphan),
    Episode::in_tenant("stopped-replication", stopped_replication),
    Episode::in_tenant("apply-conditions", apply_conditions),
    Episode::in_tenant("secret-updates", secret_updates),
    Episode::in_tenant("changing-protection", changing_protection),
    Episode::in_tenant("missing-namespace", missing_namespace),
    Episode::in_tenant("reused-password", reused_password),
    Episode::in_tenant("tenant-scope", tenant_scope),
    Episode::in_tenant("loaded-sources", loaded_sources),
    Episode::in_tenant("frozen-object", frozen_object),
];

/// The label of a namespace that the templates read.
const TIER: &str = "tier";
/// The value of [`TIER`] for which [`fragile`] cannot be rendered.
const TYPO: &str = "typo";

/// Returns a GlobalTenantResource for the tenant of an episode.
pub fn replication(script: &Script, name: &str, blocks: Value) -> Value {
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
    let tier = format!(r#"index .namespace.metadata.labels "{TIER}" | default """#);
    let template = format!(r#"{{{{ if eq ({tier}) "{TYPO}" }}}}{{{{ fail "unknown tier" }}}}{{{{ end }}}}"#);
    json!([{"rawItems": items, "generators": [{"template": template}]}])
}

/// Sets the tier of the second namespace.
fn relabel(script: &mut Script, tier: &str) {
    script.patch(&Id::new("Namespace", &script.second_namespace()), json!({"metadata": {"labels": {TIER: tier}}}));
}

/// Nothing is applied or pruned in a namespace that cannot be rendered, and the others are not affected.
fn failed_place(script: &mut Script) {
    script.exclude_restore();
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
        let items = [settings(version), role_binding("visitors", "view", user), role_binding(user, "edit", user)];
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
    script.expect_existence(&Id::new("RoleBinding", &script.second_path("carol")), false);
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
    let selector = json!({"matchLabels": {"copy": "yes"}});
    let item = json!({"apiVersion": "v1", "kind": "ConfigMap", "namespace": "default", "selector": selector});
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

/// A namespace that leaves loses its copies, even those of a cordoned replication, but keeps data and users' keys.
fn departed_copies(script: &mut Script) {
    let items = [settings("1"), config_map("extended", json!({"version": "1"})), claim("data")];
    let manifest = replication(script, "main", json!([{"rawItems": items, "policy": {"protect": false}}]));
    let [plain, extended, data] = items.map(|item| Id { namespace: script.second_namespace(), ..Id::of(&item) });
    script.apply(manifest.clone());
    script.expect_existence(&data, true);
    script.stays(&data);
    script.act(User::Member, Operation::Tamper(extended.clone(), json!({"data": {"own": "1"}})));
    if script.dice.percent(60) {
        script.patch(&Id::of(&manifest), json!({"spec": {"cordoned": true}}));
    }
    if script.dice.percent(70) {
        script.apply(namespace(&script.second_namespace(), json!({})));
    } else {
        script.give_away(&script.second_namespace());
    }
    script.expect_existence(&plain, false);
    script.expect(&extended, json!({"data": {"own": "1", "version": null}}));
}

/// A label that deselects a namespace prunes its copies. With `--semantics 0.5`, data is held.
fn deselected_copies(script: &mut Script) {
    let selector = json!({"matchExpressions": [{"key": TIER, "operator": "DoesNotExist"}]});
    script.apply(replication(
        script,
        "main",
        json!([{"rawItems": [settings("1"), claim("data")], "namespaceSelector": selector}]),
    ));
    let [_, copy] = copies(script, "ConfigMap", "settings");
    let [untouched, data] = copies(script, CLAIM, "data");
    script.expect_existence(&data, true);
    script.stays(&untouched);
    relabel(script, TYPO);
    script.expect_existence(&copy, false);
    script.expect_existence(&data, script.is_strict());
}

/// An edit that sets `Orphan` and one that removes the item keep the data, even if the manager sees only the second.
fn hasty_orphan(script: &mut Script) {
    let version = |script: &Script, items: &[Value], deletion| {
        replication(script, "main", json!([{"rawItems": items, "policy": {"deletion": deletion}}]))
    };
    let items = [settings("1"), claim("data")];
    let data = copies(script, CLAIM, "data");
    script.apply(version(script, &items, "Remove"));
    script.expect_existence(&data[1], true);
    data.iter().for_each(|id| script.stays(id));
    script.add([outage("globaltenantresources/status", 4), blindness("globaltenantresources", 4)]);
    script.add([
        applied(version(script, &items, "Orphan")),
        applied(version(script, &items[..1], "Orphan")),
        seconds(5),
    ]);
}

/// A replication applies nothing while it is cordoned or lacks a dependency, and catches up afterwards.
fn stopped_replication(script: &mut Script) {
    let version = |script: &Script, version| replication(script, "main", json!([{"rawItems": [settings(version)]}]));
    let base = replication(script, "base", json!([]));
    let [copy, _] = copies(script, "ConfigMap", "settings");
    let mut dependent = version(script, "1");
    dependent["spec"]["dependsOn"] = json!([{"name": base["metadata"]["name"]}]);
    script.apply(dependent);
    script.expect_existence(&copy, false);
    script.apply(base);
    script.expect_version(&copy, "1");
    let mut cordoned = version(script, "2");
    cordoned["spec"]["cordoned"] = true.into();
    script.apply(cordoned);
    script.expect_version(&copy, "1");
    script.apply(version(script, "2"));
    script.expect_version(&copy, "2");
}

/// A condition decides for each live object, and one that fails writes nothing.
fn apply_conditions(script: &mut Script) {
    let version = |script: &Script, version, condition| {
        let policy = json!({"condition": condition, "protect": false});
        replication(script, "main", json!([{"rawItems": [settings(version)], "policy": policy}]))
    };
    let [edited, untouched] = copies(script, "ConfigMap", "settings");
    script.apply(version(script, "1", "object == null"));
    script.expect_version(&edited, "1");
    script.patch(&edited, json!({"data": {"version": EDITED}}));
    for (number, condition, expected) in
        [("2", "object.data.missing == 'x'", "1"), ("3", "object.data.version == '1'", "3")]
    {
        script.apply(version(script, number, condition));
        script.expect_version(&untouched, expected);
        script.expect_version(&edited, EDITED);
    }
}

/// A key of a Secret goes with its declaration, and a user's key stays.
fn secret_updates(script: &mut Script) {
    let version = |script: &Script, data: Value| {
        let secret = object("Secret", "credentials", json!({"stringData": data}));
        replication(script, "main", json!([{"rawItems": [secret], "policy": {"protect": false}}]))
    };
    let [secret, _] = copies(script, "Secret", "credentials");
    script.apply(version(script, json!({"old": "old", "kept": "old"})));
    script.expect_existence(&secret, true);
    script.act(User::Member, Operation::Tamper(secret.clone(), json!({"data": {"own": "b2xk"}})));
    script.apply(version(script, json!({"kept": "new"})));
    script.expect(&secret, json!({"data": {"old": null, "kept": "bmV3", "own": "b2xk"}}));
}

/// Protection follows the policy, and ends for an orphan. `pruningOnDelete: false` orphans too.
fn changing_protection(script: &mut Script) {
    let version = |script: &Script, policy: Value| {
        replication(script, "main", json!([{"rawItems": [settings("1")], "policy": policy}]))
    };
    let [copy, _] = copies(script, "ConfigMap", "settings");
    let edit = |note| Operation::Tamper(copy.clone(), json!({"data": {"note": note}}));
    script.apply(version(script, json!({"protect": false})));
    script.expect_existence(&copy, true);
    script.stays(&copy);
    script.act(User::Member, edit("1"));
    let mut orphaning = version(script, json!({"protect": true, "deletion": "Orphan"}));
    if script.dice.percent(50) {
        orphaning = replication(script, "main", json!([{"rawItems": [settings("1")]}]));
        orphaning["spec"]["pruningOnDelete"] = false.into();
    }
    script.apply(orphaning.clone());
    script.recover();
    script.rejects(User::Member, edit("2"), "protected by");
    script.delete(&Id::of(&orphaning));
    script.expect_version(&copy, "1");
    script.act(User::Member, edit("3"));
}

/// An object that names a missing namespace is created with it, and again with its successor.
fn missing_namespace(script: &mut Script) {
    let name = format!("{}-c", script.name);
    let item = config_map(&format!("{name}/settings"), json!({"version": "1"}));
    let mut manifest = replication(script, "main", json!([{"rawItems": [item]}]));
    manifest["spec"]["scope"] = script.dice.pick(&["None", "Tenant"]).into();
    script.apply(manifest.clone());
    script.expect(&Id::of(&manifest), with_condition("Ready", if script.is_strict() { "False" } else { "True" }));
    for _ in 0..2 {
        script.apply(tenant_namespace(&name, script.name));
        script.expect_version(&Id::of(&item), "1");
        script.delete(&Id::new("Namespace", &name));
        script.expect_existence(&Id::new("Namespace", &name), false);
    }
}

/// Returns a block that generates the Secret `password`, and afterwards takes its value from the live object.
pub fn reusing_block() -> Value {
    let source = json!({"apiVersion": "v1", "kind": "Secret", "name": "password", "index": "old", "optional": true});
    let key = "{{ if .old }}{{ (index .old 0).data.key }}{{ else }}{{ randAlphaNum 12 | b64enc }}{{ end }}";
    let template = object("Secret", "password", json!({"data": {"key": key}})).to_string();
    json!({"context": {"resources": [source]}, "generators": [{"template": template}], "policy": {"protect": false}})
}

/// A Secret that reuses its own value counts as data, so it stays in a namespace that leaves.
fn reused_password(script: &mut Script) {
    let [_, password] = copies(script, "Secret", "password");
    let [_, copy] = copies(script, "ConfigMap", "settings");
    script.apply(replication(script, "main", json!([reusing_block(), {"rawItems": [settings("1")]}])));
    script.expect(&password, json!({"metadata": {"annotations": {GENERATED: "true"}}}));
    script.stays(&password);
    let value = json!({"data": {"key": "c2F2ZWQ="}});
    script.patch(&password, value.clone());
    script.expect(&password, value.clone());
    script.apply(namespace(&script.second_namespace(), json!({})));
    script.expect_existence(&copy, false);
    script.expect(&password, value);
}

/// With the scope `Tenant`, an object is rendered once, and not into the namespace of another tenant.
fn tenant_scope(script: &mut Script) {
    let [home, moved] =
        ["{{tenant.name}}", "{{tenant.name}}-b"].map(|it| config_map(&format!("{it}/settings"), json!({})));
    let role = object("ClusterRole", "simulator-{{tenant.name}}", json!({}));
    let mut manifest = replication(script, "main", json!([{"rawItems": [home, moved, role]}]));
    manifest["spec"]["scope"] = "Tenant".into();
    let [first, second] = copies(script, "ConfigMap", "settings");
    let role = Id::new("ClusterRole", &format!("simulator-{}", script.name));
    script.apply(manifest.clone());
    [&first, &second, &role].into_iter().for_each(|id| script.expect_existence(id, true));
    script.stays(&first);
    script.give_away(&script.second_namespace());
    script.expect_existence(&second, false);
    script.lift();
    script.delete(&Id::of(&manifest));
    script.expect_existence(&role, false);
}

/// A member's replication loads objects of its own namespace, and none from outside its tenant.
fn loaded_sources(script: &mut Script) {
    let source = |namespace: &str, version| config_map(&format!("{namespace}/origin"), json!({"version": version}));
    let loading = |script: &Script, namespace: &str| {
        let reference =
            json!({"apiVersion": "v1", "kind": "ConfigMap", "name": "origin", "namespace": namespace, "index": "all"});
        let template = settings("{{ (index .all 0).data.version }}").to_string();
        let block = json!({"context": {"resources": [reference]}, "generators": [{"template": template}]});
        object("TenantResource", &script.path("main"), json!({"spec": {"resyncPeriod": "24h", "resources": [block]}}))
    };
    let ids = copies(script, "ConfigMap", "settings");
    script.prepare([source(script.name, "own"), source("default", "foreign")]);
    ids.iter().for_each(|id| script.never(id, json!({"data": {"version": "foreign"}})));
    script.apply(loading(script, script.name));
    ids.iter().for_each(|id| script.expect_version(id, "own"));
    ids.iter().for_each(|id| script.stays(id));
    script.apply(loading(script, "default"));
    script.expect(&script.id("TenantResource", "main"), with_condition("Ready", "False"));
}

/// An immutable object that a replication has not copied is never replaced, unless an administrator deletes it.
fn frozen_object(script: &mut Script) {
    script.exclude_restore();
    let frozen = |script: &Script, version| {
        let mut item = settings(version);
        item["immutable"] = true.into();
        replication(script, "main", json!([{"rawItems": [item]}]))
    };
    let [first, second] = copies(script, "ConfigMap", "settings");
    script.apply(frozen(script, "1"));
    script.expect_version(&first, "1");
    script.stays(&first);
    script.apply(frozen(script, "2"));
    script.expect(&Id::of(&frozen(script, "2")), with_condition("Ready", "False"));
    script.delete(&second);
    script.expect_version(&second, "2");
}
