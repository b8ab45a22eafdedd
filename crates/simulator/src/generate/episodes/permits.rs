//! The rules of docs/permit-reference.md.

use super::Episode;
use super::parent::{Parent, claims, with_condition};
use super::script::{Script, seconds};
use crate::generate::manifests::{cluster_role, config_map, namespace, object, role_binding};
use crate::id::Id;
use crate::scenario::{Choice, Operation, Step, User, Wait};
use serde_json::{Value, json};

pub const EPISODES: &[Episode] = &[
    Episode::new("replaced-value", replaced_value),
    Episode::new("overlapping-permits", overlapping_permits),
    Episode::new("revoked-account", revoked_account),
    Episode::new("unfinished-activation", unfinished_activation),
    Episode::new("permit-review", permit_review),
    Episode::new("early-expiry", early_expiry),
    Episode::new("deleted-target", deleted_target),
    Episode::in_tenant("moved-target", moved_target),
    Episode::new("permit-times", permit_times),
    Episode::new("secret-keys", secret_keys),
    Episode::new("permit-policies", permit_policies),
    Episode::new("merged-access", merged_access),
    Episode::new("denied-permit", denied_permit),
    Episode::new("selected-namespaces", selected_namespaces),
    Episode::new("loaded-secret", loaded_secret),
    Episode::new("lent-parent", lent_parent),
];

const TEMPLATE: &str = "GlobalResourcePermitTemplate";
const PERMIT: &str = "ResourcePermit";

/// Returns the template of the permit with a name. It lasts a day unless `spec` has another duration.
fn template(script: &Script, name: &str, mut spec: Value) -> Value {
    if spec["defaultDuration"].is_null() {
        spec["defaultDuration"] = "24h".into();
    }
    object(TEMPLATE, &format!("{}-{name}", script.name), json!({"spec": spec}))
}

fn request(script: &Script, name: &str) -> Value {
    let template = json!({"kind": TEMPLATE, "name": format!("{}-{name}", script.name)});
    object(PERMIT, &script.path(name), json!({"spec": {"template": template}}))
}

fn in_phase(phase: &str) -> Value {
    json!({"status": {"phase": phase}})
}

/// Requests a permit that needs no review, and waits until it is active.
pub fn activate(script: &mut Script, name: &str, mut spec: Value) -> Id {
    script.exclude_restore();
    spec["approvals"] = json!({"auto": true});
    script.prepare([template(script, name, spec)]);
    script.apply(request(script, name));
    let permit = script.id(PERMIT, name);
    script.expect(&permit, in_phase("Active"));
    permit
}

pub fn end(script: &mut Script, permit: &Id) {
    let operation = script.dice.pick(&[Operation::Expire, Operation::Expire, Operation::Foreground]);
    script.act(User::Admin, operation(permit.clone()));
}

fn access() -> Value {
    json!({"targets": [role_binding("access", "edit", "carol")]})
}

/// Creates the ConfigMap `limit` with the version `low`.
fn limit(script: &mut Script) -> Id {
    script.prepare([config_map(&script.path("limit"), json!({"version": "low"}))]);
    script.id("ConfigMap", "limit")
}

/// Returns the spec of a template that replaces the values of existing objects.
pub fn merging(targets: Vec<Value>) -> Value {
    json!({"resources": [{"targets": targets, "policy": {"creation": "Merge", "force": true, "protect": false}}]})
}

/// Returns the spec of a template that replaces the version of [`limit`].
fn raise(version: &str) -> Value {
    merging(vec![config_map("limit", json!({"version": version}))])
}

/// The value that returns after a permit is the last one that someone else has set.
fn replaced_value(script: &mut Script) {
    let limit = limit(script);
    script.stays(&limit);
    let permit = activate(script, "raise", raise("high"));
    script.expect_version(&limit, "high");
    script.patch(&limit, json!({"data": {"version": "medium"}}));
    script.expect_version(&limit, "high");
    end(script, &permit);
    script.expect_version(&limit, "medium");
}

/// A replaced value returns when the last permit that sets it ends.
fn overlapping_permits(script: &mut Script) {
    let limit = limit(script);
    let mut permits = ["first", "second"].map(|name| activate(script, name, raise("high")));
    script.dice.shuffle(&mut permits);
    for (permit, version) in permits.iter().zip(["high", "low"]) {
        end(script, permit);
        script.expect_version(&limit, version);
    }
}

/// The objects of a permit are deleted even if its ServiceAccount has lost its permissions.
fn revoked_account(script: &mut Script) {
    let binding =
        role_binding(&script.path("runner"), "admin", &format!("system:serviceaccount:{}:runner", script.name));
    script.prepare([object("ServiceAccount", &script.path("runner"), json!({})), binding.clone()]);
    let account = json!({"name": "runner", "namespace": script.name});
    let permit = activate(script, "incident", json!({"impersonation": account, "resources": [access()]}));
    script.expect_existence(&script.id("RoleBinding", "access"), true);
    script.rejects(User::Admin, Operation::Delete(script.id("ServiceAccount", "runner")), "");
    script.delete(&Id::of(&binding));
    end(script, &permit);
    script.expect_existence(&script.id("RoleBinding", "access"), false);
}

/// The access of a permit ends at its deadline, even if its activation has stopped halfway.
fn unfinished_activation(script: &mut Script) {
    script.exclude_restore();
    let log = config_map(&script.path("log"), json!({}));
    let spec = json!({"defaultDuration": "200s", "resources": [access(), {"targets": [log]}]});
    script.prepare([template(script, "incident", spec)]);
    script.apply(request(script, "incident"));
    script.recover();
    script.prepare([log.clone()]);
    script.stays(&Id::of(&log));
    script.act(User::Admin, Operation::Approve(script.id(PERMIT, "incident"), Choice::First));
    script.add([seconds(200)]);
    script.expect_existence(&script.id("RoleBinding", "access"), false);
}

/// Only another approver activates a permit, which gets the objects that were reviewed, and stays as a record.
fn permit_review(script: &mut Script) {
    script.exclude_restore();
    const ROLE: &str = "simulator-permits";
    let role = cluster_role(ROLE, "capsule.clastix.io", &["resourcepermits", "resourcepermits/status"]);
    let users = [User::Member, User::Neighbour, User::Operator];
    let bindings = users.map(|user| role_binding(&script.path(&format!("{user:?}").to_lowercase()), ROLE, user.name()));
    let approvers = [User::Member, User::Neighbour].map(|user| json!({"kind": "User", "name": user.name()}));
    let version = |script: &Script, version| {
        let approvals = json!({"approvers": approvers, "conditions": ["reviewer.name != requester.name"]});
        let blocks = json!([{"targets": [config_map("note", json!({"version": version}))]}]);
        template(
            script,
            "incident",
            json!({"maxDuration": "24h", "keepFor": "7d", "approvals": approvals, "resources": blocks}),
        )
    };
    script.prepare(bindings.into_iter().chain([role, version(script, "reviewed")]));
    let permit = script.id(PERMIT, "incident");
    let note = script.id("ConfigMap", "note");
    let approval = Operation::Approve(permit.clone(), Choice::First);
    let mut too_long = request(script, "incident");
    too_long["spec"]["duration"] = "25h".into();
    script.rejects(User::Member, Operation::Apply(too_long), "must be at most");
    script.stays_missing(&note);
    script.apply_as_member(request(script, "incident"));
    script.recover();
    script.rejects(User::Member, Operation::Tamper(permit.clone(), json!({"spec": {"duration": "1h"}})), "immutable");
    script.rejects(User::Member, approval.clone(), "condition");
    script.rejects(User::Operator, approval.clone(), "approve");
    script.apply(version(script, "edited"));
    script.lift();
    script.act(User::Neighbour, approval);
    script.expect_version(&note, "reviewed");
    script.act(User::Member, Operation::Expire(permit.clone()));
    script.expect_existence(&note, false);
    script.expect(&permit, in_phase("Expired"));
}

/// An expiry is final, wherever it interrupts the activation.
fn early_expiry(script: &mut Script) {
    script.exclude_restore();
    script.prepare([template(script, "incident", json!({"resources": [access()]}))]);
    let permit = script.id(PERMIT, "incident");
    for nth in 1..=4 {
        script.prepare([request(script, "incident")]);
        script.add([
            Step::Do(User::Admin, Operation::Approve(permit.clone(), Choice::First)),
            Step::Wait(Wait::BeforeWrite(nth)),
            Step::Do(User::Admin, Operation::Expire(permit.clone())),
            Step::Wait(Wait::Idle),
        ]);
        script.expect_existence(&script.id("RoleBinding", "access"), false);
        script.expect_existence(&permit, false);
    }
}

/// A permit heals what it has created, but does not recreate what it has only adopted.
fn deleted_target(script: &mut Script) {
    let limit = limit(script);
    let mut spec = raise("high");
    spec["resources"][0]["targets"] =
        json!([config_map("limit", json!({"version": "high"})), config_map("note", json!({}))]);
    let permit = activate(script, "raise", spec);
    let note = script.id("ConfigMap", "note");
    script.delete(&note);
    script.expect_existence(&note, true);
    script.delete(&limit);
    script.expect_existence(&limit, false);
    script.expect(&permit, with_condition("Ready", "False"));
}

/// A permit withdraws its access from another namespace of its tenant when that moves, and keeps the rest.
fn moved_target(script: &mut Script) {
    let lent = role_binding(&script.second_path("access"), "edit", "carol");
    activate(script, "incident", json!({"resources": [access(), {"targets": [lent]}]}));
    script.expect_existence(&Id::of(&lent), true);
    script.stays(&script.id("RoleBinding", "access"));
    script.give_away(&script.second_namespace());
    script.expect_existence(&Id::of(&lent), false);
}

/// A permit grants nothing before its start time, and its requested duration takes precedence over the default.
fn permit_times(script: &mut Script) {
    script.exclude_restore();
    let binding = script.id("RoleBinding", "access");
    script.prepare([template(script, "incident", json!({"approvals": {"auto": true}, "resources": [access()]}))]);
    let requesting = |script: &Script, key: &str, value: &str| {
        let mut permit = request(script, "incident");
        permit["spec"][key] = value.into();
        permit
    };
    script.stays_missing(&binding);
    script.apply(requesting(script, "startTime", "2999-01-01T00:00:00Z"));
    script.recover();
    script.act(User::Admin, Operation::Expire(script.id(PERMIT, "incident")));
    script.lift();
    script.apply(requesting(script, "duration", "200s"));
    script.expect_existence(&binding, true);
    script.add([seconds(200)]);
    script.expect_existence(&binding, false);
}

/// A permit adds a key to a Secret until it ends. With `--semantics 0.5`, it does not replace one.
fn secret_keys(script: &mut Script) {
    let path = script.path("credentials");
    let secret = |key: &str, value| object("Secret", &path, json!({"data": {key: value}}));
    let writing = |target| {
        let block = json!({"targets": [target], "policy": {"creation": "Merge", "force": true}});
        json!({"approvals": {"auto": true}, "resources": [block]})
    };
    let id = Id::new("Secret", &path);
    script.prepare([secret("own", "b2xk")]);
    let permit = activate(script, "add", writing(secret("added", "bmV3")));
    script.expect(&id, json!({"data": {"own": "b2xk", "added": "bmV3"}}));
    end(script, &permit);
    script.expect(&id, json!({"data": {"own": "b2xk", "added": null}}));
    if script.is_strict() {
        script.never(&id, json!({"data": {"own": "bmV3"}}));
        script.prepare([template(script, "replace", writing(secret("own", "bmV3")))]);
        script.apply(request(script, "replace"));
    }
}

/// A permit protects its objects, renders its parameters, and leaves only what its policy orphans.
fn permit_policies(script: &mut Script) {
    script.exclude_restore();
    let note = config_map("note", json!({"version": "{{ .ticket }}"}));
    let blocks =
        json!([{"targets": [note]}, {"targets": [config_map("report", json!({}))], "policy": {"deletion": "Orphan"}}]);
    let approvals = json!({"auto": true, "conditions": ["request.spec.reason == 'incident'"]});
    script.prepare([template(script, "incident", json!({"approvals": approvals, "resources": blocks}))]);
    let [note, report] = ["note", "report"].map(|name| script.id("ConfigMap", name));
    let mut permit = request(script, "incident");
    permit["spec"]["params"] = json!({"ticket": "first"});
    permit["spec"]["reason"] = "curiosity".into();
    script.rejects(User::Admin, Operation::Apply(permit.clone()), "condition");
    permit["spec"]["reason"] = "incident".into();
    script.apply(permit.clone());
    script.expect_version(&note, "first");
    script.stays(&report);
    script.rejects(User::Admin, Operation::Delete(note.clone()), "protected");
    end(script, &Id::of(&permit));
    script.expect_existence(&note, false);
    script.patch(&report, json!({"data": {"version": "reviewed"}}));
}

/// A permit withdraws only its own subject from a binding, and only its own key from an object.
fn merged_access(script: &mut Script) {
    let mut binding = role_binding(&script.path("visitors"), "view", "dave");
    let settings = config_map(&script.path("settings"), json!({"own": "1"}));
    let ids = [&binding, &settings].map(Id::of);
    script.prepare([binding.clone(), settings]);
    ids.iter().for_each(|id| script.stays(id));
    binding["subjects"][0]["name"] = "carol".into();
    let targets = [binding, config_map("settings", json!({"added": "1"}))];
    let block = json!({"targets": targets, "policy": {"creation": "Merge", "force": true}});
    let permit = activate(script, "incident", json!({"resources": [block]}));
    script.expect(&ids[0], json!({"subjects": [{"name": "carol"}]}));
    end(script, &permit);
    script.expect(&ids[0], json!({"subjects": [{"name": "dave"}]}));
    script.expect_not(&ids[0], json!({"subjects": [{"name": "carol"}]}));
    script.expect(&ids[1], json!({"data": {"own": "1", "added": null}}));
}

/// A denied permit grants nothing, and cannot be approved afterwards.
fn denied_permit(script: &mut Script) {
    script.exclude_restore();
    let permit = script.id(PERMIT, "incident");
    script.prepare([template(script, "incident", json!({"resources": [access()]}))]);
    script.stays_missing(&script.id("RoleBinding", "access"));
    script.apply(request(script, "incident"));
    script.recover();
    script.act(User::Admin, Operation::Deny(permit.clone()));
    script.expect(&permit, in_phase("Denied"));
    script.rejects(User::Admin, Operation::Approve(permit, Choice::First), "");
}

/// A template is available only in the namespaces that it selects, and only with parameters that its schema accepts.
fn selected_namespaces(script: &mut Script) {
    script.exclude_restore();
    let schema = json!({"type": "object", "properties": {"user": {"type": "string", "enum": ["carol"]}}});
    let text = role_binding("access", "edit", "{{ .params.user }}").to_string();
    let spec = json!({
        "approvals": {"auto": true}, "namespaceSelectors": [{"matchLabels": {"incident": "true"}}],
        "paramSchema": schema, "resources": [{"template": text}],
    });
    let requesting = |script: &Script, user| {
        let mut permit = request(script, "incident");
        permit["spec"]["params"] = json!({"user": user});
        Operation::Apply(permit)
    };
    script.prepare([template(script, "incident", spec)]);
    script.recover();
    script.rejects(User::Admin, requesting(script, "carol"), "not available");
    script.apply(namespace(script.name, json!({"incident": "true"})));
    script.recover();
    script.rejects(User::Admin, requesting(script, "dave"), "user");
    script.act(User::Admin, requesting(script, "carol"));
    script.expect(&script.id("RoleBinding", "access"), json!({"subjects": [{"name": "carol"}]}));
}

/// A permit copies a Secret that its template has loaded and heals the copy, but does not show the value.
fn loaded_secret(script: &mut Script) {
    let values = json!({"data": {"key": "ZXhhbXBsZS1rZXk="}});
    let source = json!({"apiVersion": "v1", "kind": "Secret", "name": "login", "index": "logins"});
    let text = "{apiVersion: v1, kind: Secret, metadata: {name: copy}, data: {key: '{{ (index .context.resources.logins 0).data.key }}'}}";
    let blocks = json!([{"template": text, "policy": {"protect": false}}]);
    let copy = script.id("Secret", "copy");
    script.prepare([object("Secret", &script.path("login"), values.clone())]);
    let snapshot = |target| json!({"status": {"request": {"resources": [{"targets": [target]}]}}});
    script.never(&script.id(PERMIT, "incident"), snapshot(values.clone()));
    let permit = activate(script, "incident", json!({"context": {"resources": [source]}, "resources": blocks}));
    script.expect(&permit, snapshot(json!({"kind": "Secret"})));
    script.delete(&copy);
    script.expect(&copy, values);
    end(script, &permit);
    script.expect_existence(&copy, false);
}

/// The parent that a permit has created ends with it, and its marked data stays.
fn lent_parent(script: &mut Script) {
    let parent = Parent::pick(script);
    let [data] = claims(script, ["data"]);
    let objects = [role_binding(&script.path("access"), "edit", "carol"), data];
    let [access, data] = objects.each_ref().map(Id::of);
    let permit = activate(script, "incident", json!({"resources": [{"targets": [parent.declaring(&objects)]}]}));
    script.expect_existence(&access, true);
    script.mark(&data);
    end(script, &permit);
    [&access, &parent.id].into_iter().for_each(|id| script.expect_existence(id, false));
}
