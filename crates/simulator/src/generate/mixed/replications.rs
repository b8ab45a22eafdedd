//! Users edit, rename and delete replications of every scope and policy.

use super::Group;
use super::stage::{Activity, HOME, PLATFORM, ROAMING, Stage};
use crate::generate::applied;
use crate::generate::manifests::{annotated, claim, config_map, object, role_binding, stateful_set, tenant_namespace};
use crate::id::{CLAIM, CONFIRM, EDITED, Id, marks};
use crate::scenario::{Operation, Semantics, Step, User, Wait};
use serde_json::{Value, json};

const KINDS: &[&str] = &["GlobalTenantResource", "TenantResource"];
/// A namespace of the first tenant that exists only for a while.
const ANNEX: &str = "solar-c";
const ONCE: &str = "object == null";

pub const ACTIVITIES: &[Activity] = &[
    Activity { needs: &[Group::Replications], weight: 9, turn: edit },
    Activity { needs: &[Group::Replications], weight: 2, turn: remove },
    Activity { needs: &[Group::Replications], weight: 3, turn: retire },
    Activity { needs: &[Group::Replications, Group::Renames], weight: 4, turn: rename },
    Activity { needs: &[Group::Replications, Group::Renames, Group::Cordons], weight: 3, turn: abandon_successor },
    Activity { needs: &[Group::Replications, Group::Renames], weight: 2, turn: share },
    Activity { needs: &[Group::Replications, Group::Holds], weight: 1, turn: |stage| stage.decide(KINDS) },
    Activity { needs: &[Group::Replications, Group::Drift], weight: 2, turn: drift },
    Activity { needs: &[Group::Replications, Group::Drift], weight: 1, turn: delete_adopted },
];

/// The replications that declare the same objects. They are named `SERIES-one` and `SERIES-two`.
#[derive(Clone, Copy, PartialEq)]
enum Series {
    Global,
    Local,
    /// A GlobalTenantResource with the scope Tenant.
    Scoped,
    /// A GlobalTenantResource with the scope None.
    Single,
}

impl Series {
    fn name(self) -> &'static str {
        match self {
            Series::Global => "global",
            Series::Local => "local",
            Series::Scoped => "scoped",
            Series::Single => "single",
        }
    }

    fn ids(self) -> [Id; 2] {
        ["one", "two"].map(|number| match self {
            Series::Local => Id::new("TenantResource", &format!("{HOME}/local-{number}")),
            _ => Id::new("GlobalTenantResource", &format!("{}-{number}", self.name())),
        })
    }

    /// Returns the path of one of its objects.
    fn path(self, name: &str) -> String {
        let name = format!("{}-{name}", self.name());
        match self {
            Series::Global | Series::Local => name,
            Series::Scoped => format!("{{{{tenant.name}}}}-b/{name}"),
            Series::Single => format!("{PLATFORM}/{name}"),
        }
    }

    fn pick(stage: &mut Stage) -> Self {
        if stage.sometimes(Group::Scopes, 45) {
            stage.dice.pick(&[Series::Scoped, Series::Scoped, Series::Scoped, Series::Single])
        } else {
            stage.dice.pick(&[Series::Global, Series::Local])
        }
    }
}

pub fn set_up(stage: &mut Stage) -> Vec<Step> {
    let mut steps = vec![Step::Do(User::Member, Operation::Apply(claim(&format!("{HOME}/inherited-data"))))];
    if stage.has(Group::Accounts) {
        steps.push(applied(object("ServiceAccount", &format!("{HOME}/copier"), json!({}))));
        let account = format!("system:serviceaccount:{HOME}:copier");
        steps.extend([HOME, ROAMING].map(|it| applied(role_binding(&format!("{it}/copier"), "admin", &account))));
    }
    if has_sources(stage) {
        let source = |path: &str| {
            object("ConfigMap", path, json!({"metadata": {"labels": {"copy": "yes"}}, "data": {"version": "source"}}))
        };
        let private = annotated(source(&format!("{HOME}/private")), marks::HOME, HOME);
        steps.extend([
            applied(source(&format!("{PLATFORM}/public"))),
            Step::Do(User::Member, Operation::Apply(private)),
        ]);
    }
    let scoped = stage.has(Group::Scopes).then_some(Series::Scoped);
    for series in [Series::Global, Series::Local].into_iter().chain(scoped) {
        let manifest = replication(stage, series, &series.ids()[0]);
        steps.push(stage.declare(manifest));
    }
    steps
}

/// Under the rules of 0.4, the manual lets a tenant's object be a source for all tenants.
fn has_sources(stage: &Stage) -> bool {
    stage.has(Group::Sources) && stage.semantics == Semantics::V0_5
}

/// Edits the present replication of a series. Sometimes, a second one declares the same objects.
fn edit(stage: &mut Stage) -> Vec<Step> {
    let series = Series::pick(stage);
    let mut ids = series.ids();
    if stage.is_present(&ids[1]) != stage.sometimes(Group::Renames, 15) {
        ids.reverse();
    }
    let manifest = replication(stage, series, &ids[0]);
    let path = series.path("settings").replace("{{tenant.name}}", "solar");
    let settings = Id::new("ConfigMap", &if path.contains('/') { path } else { format!("{HOME}/{path}") });
    [stage.edit(manifest)].into_iter().chain(stage.meddle(settings)).collect()
}

fn remove(stage: &mut Stage) -> Vec<Step> {
    stage.pick_present(KINDS).map(|id| stage.remove(id)).into_iter().collect()
}

fn rename(stage: &mut Stage) -> Vec<Step> {
    let mut ids = Series::pick(stage).ids();
    if !stage.is_present(&ids[0]) {
        ids.reverse();
    }
    let [old, new] = ids;
    let Some(manifest) = stage.latest(&old).filter(|_| stage.is_present(&old)).cloned() else { return Vec::new() };
    let mut steps = vec![stage.declare(named(manifest, &new))];
    steps.extend(stage.dice.percent(50).then_some(Step::Wait(Wait::Idle)));
    steps.push(stage.remove(old));
    steps
}

/// Lets a second replication adopt all objects of a series with the policy Orphan, and then deletes both in any order.
fn share(stage: &mut Stage) -> Vec<Step> {
    let mut ids = Series::pick(stage).ids();
    let Some(first) = stage.latest(&ids[0]).filter(|_| stage.is_present(&ids[0])) else { return Vec::new() };
    let mut second = named(first.clone(), &ids[1]);
    for block in second["spec"]["resources"].as_array_mut().into_iter().flatten() {
        (block["policy"]["creation"], block["policy"]["deletion"]) = ("Merge".into(), "Orphan".into());
    }
    let mut steps = vec![stage.declare(second)];
    stage.dice.shuffle(&mut ids);
    steps.extend(ids.into_iter().flat_map(|id| [Step::Wait(Wait::Idle), stage.remove(id)]));
    steps
}

fn retire(stage: &mut Stage) -> Vec<Step> {
    let Some(id) = stage.pick_present(KINDS) else { return Vec::new() };
    stage.retire(id, "/spec/resources", |block| block["rawItems"][0]["kind"] == CLAIM)
}

/// Prepares a cordoned successor in another namespace, which would keep all objects. After the present replication, that
/// namespace is deleted too.
fn abandon_successor(stage: &mut Stage) -> Vec<Step> {
    let Some(old) = stage.pick_present(&["TenantResource"]) else { return Vec::new() };
    let Some(mut spec) = stage.latest(&old).map(|manifest| manifest["spec"].clone()) else { return Vec::new() };
    spec["cordoned"] = true.into();
    spec.as_object_mut().and_then(|fields| fields.remove("serviceAccount"));
    for block in spec["resources"].as_array_mut().into_iter().flatten() {
        block["policy"]["deletion"] = "Orphan".into();
    }
    let successor = object("TenantResource", &format!("{ANNEX}/successor"), json!({"spec": spec}));
    let idle = || Step::Wait(Wait::Idle);
    let deletion = Step::Do(User::Admin, Operation::Delete(Id::new("Namespace", ANNEX)));
    let namespace = applied(tenant_namespace(ANNEX, "solar"));
    vec![namespace, idle(), applied(successor), stage.remove(old), idle(), deletion]
}

fn drift(stage: &mut Stage) -> Vec<Step> {
    if stage.dice.percent(20) {
        return vec![Step::Do(User::Member, Operation::Delete(Id::new(CLAIM, &format!("{HOME}/inherited-data"))))];
    }
    let series = stage.dice.pick(&[Series::Global, Series::Local]);
    let name = if stage.sometimes(Group::Conditions, 50) { "seed" } else { "settings" };
    let id = Id::new("ConfigMap", &format!("{HOME}/{}", series.path(name)));
    let is_edit = stage.dice.percent(70);
    let operation =
        if is_edit { Operation::Tamper(id, json!({"data": {"version": EDITED}})) } else { Operation::Delete(id) };
    vec![Step::Do(User::Member, operation)]
}

/// An owner deletes her own ConfigMap after a replication has merged a key into it.
fn delete_adopted(_: &mut Stage) -> Vec<Step> {
    let own = config_map(&format!("{HOME}/guest"), json!({"own": "1"}));
    let spec = json!({"resyncPeriod": "24h", "resources": [adoption(config_map("guest", json!({"version": "1"})))]});
    let host = applied(object("TenantResource", &format!("{HOME}/host"), json!({"spec": spec})));
    let deletion = Step::Do(User::Member, Operation::Delete(Id::of(&own)));
    vec![Step::Do(User::Member, Operation::Apply(own)), host, Step::Wait(Wait::Idle), deletion]
}

fn replication(stage: &mut Stage, series: Series, id: &Id) -> Value {
    let mut spec = json!({"resyncPeriod": "24h", "resources": blocks(stage, series)});
    if stage.sometimes(Group::Cordons, 12) {
        spec["cordoned"] = true.into();
    }
    match series {
        Series::Local if stage.sometimes(Group::Accounts, 70) => spec["serviceAccount"] = json!({"name": "copier"}),
        Series::Local => {}
        Series::Single => spec["scope"] = "None".into(),
        Series::Global | Series::Scoped => {
            let labels = if stage.dice.percent(75) { json!({"plan": "full"}) } else { json!({"team": "solar"}) };
            spec["tenantSelector"] = json!({"matchLabels": labels});
            spec["scope"] = if series == Series::Scoped { "Tenant" } else { "Namespace" }.into();
        }
    }
    let manifest = named(object(&id.kind, &format!("{}/{}", id.namespace, id.name), json!({"spec": spec})), id);
    if stage.sometimes(Group::Holds, 60) { annotated(manifest, CONFIRM, "true") } else { manifest }
}

/// Gives a replication a name. Only the first of a series forces its fields, because two that do would never settle.
fn named(mut manifest: Value, id: &Id) -> Value {
    manifest["metadata"]["name"] = id.name.as_str().into();
    if id.name.ends_with("two") {
        for block in manifest["spec"]["resources"].as_array_mut().into_iter().flatten() {
            block["policy"]["force"] = false.into();
        }
    }
    manifest
}

fn blocks(stage: &mut Stage, series: Series) -> Vec<Value> {
    let in_namespaces = matches!(series, Series::Global | Series::Local);
    let version = stage.dice.below(3).to_string();
    let settings = |name: &str| {
        let settings = config_map(&series.path(name), json!({"version": version}));
        if series == Series::Single { settings } else { annotated(settings, marks::TENANT, "{{tenant.name}}") }
    };
    let mut blocks = vec![block(stage, vec![settings("settings")])];
    // Only a resync would notice that another parent has created the object, and so has made the condition true.
    if !stage.has(Group::Renames) && stage.sometimes(Group::Conditions, 30) {
        blocks[0]["policy"]["condition"] =
            stage.dice.pick(&["object != null", "now > timestamp('2020-01-01T00:00:00Z')"]).into();
    }
    if stage.sometimes(Group::Conditions, 80) {
        let mut seed = block(stage, vec![annotated(settings("seed"), marks::ONCE, "true")]);
        seed["policy"]["condition"] = ONCE.into();
        blocks.push(seed);
    }
    if stage.dice.percent(80) {
        let mut database = database(stage, series, in_namespaces);
        if in_namespaces && (stage.has(Group::Statefulsets) || stage.dice.percent(60)) {
            database["namespaceSelector"] = json!({"matchLabels": {"part": "b"}});
        }
        blocks.push(database);
    }
    if series == Series::Local && stage.dice.percent(30) {
        let selector = json!({"matchLabels": {"part": "a"}});
        let items = [claim("inherited-data")];
        blocks.push(json!({"rawItems": items, "namespaceSelector": selector, "policy": {"creation": "Merge", "protect": stage.dice.percent(40)}}));
    }
    if series == Series::Local && stage.has(Group::Applications) && stage.sometimes(Group::Adoptions, 70) {
        blocks.push(adoption(claim("site-data")));
    }
    if series == Series::Scoped && stage.sometimes(Group::Namespaces, 80) {
        blocks.push(json!({"rawItems": [tenant_namespace("{{tenant.name}}-tools", "{{tenant.name}}")]}));
    }
    if series == Series::Global && has_sources(stage) {
        let item = json!({"apiVersion": "v1", "kind": "ConfigMap", "selector": {"matchLabels": {"copy": "yes"}}});
        blocks.push(json!({"namespacedItems": [item]}));
    }
    stage.dice.shuffle(&mut blocks);
    blocks
}

/// Returns a replication for a world that has no other, which only adopts the claim of an Application.
pub fn adopter() -> Value {
    let spec = json!({"resyncPeriod": "24h", "resources": [adoption(claim("site-data"))]});
    object("TenantResource", &format!("{HOME}/adopter"), json!({"spec": spec}))
}

fn adoption(object: Value) -> Value {
    let selector = json!({"matchLabels": {"part": "a"}});
    let policy = json!({"creation": "Merge", "protect": false});
    json!({"rawItems": [object], "namespaceSelector": selector, "policy": policy})
}

/// Returns a block with a claim. It can also have a StatefulSet, and a password that is generated once.
fn database(stage: &mut Stage, series: Series, in_namespaces: bool) -> Value {
    let password = (in_namespaces && stage.has(Group::Passwords)).then(|| series.path("password"));
    let mut items = vec![claim(&series.path("data"))];
    if let Some(password) = &password {
        items[0] = annotated(items[0].take(), marks::PASSWORD, password);
    }
    if in_namespaces && stage.has(Group::Statefulsets) {
        let when_deleted = if series == Series::Local && stage.has(Group::Leftovers) { "Retain" } else { "Delete" };
        items.push(stateful_set(&series.path("db"), when_deleted, password.as_deref()));
    }
    let mut block = block(stage, items);
    if let Some(password) = &password {
        let secret = object("Secret", password, json!({"stringData": {"password": "{{ randAlphaNum 12 }}"}}));
        block["generators"] = json!([{"template": annotated(secret, marks::ONCE, "true").to_string()}]);
        block["policy"]["condition"] = ONCE.into();
    }
    block
}

fn block(stage: &mut Stage, items: Vec<Value>) -> Value {
    let dice = &mut stage.dice;
    let policy = json!({
        "creation": if dice.percent(50) { "Merge" } else { "Owner" },
        "deletion": if dice.percent(20) { "Orphan" } else { "Remove" },
        "protect": dice.percent(60),
        "force": dice.percent(40),
    });
    json!({"rawItems": items, "policy": policy})
}
