//! Users edit, roll back and delete Applications, while other tools and people change what those deploy.

use super::Group::{self, Applications};
use super::charts;
use super::stage::{Activity, HOME, PLATFORM, ROAMING, Stage};
use super::tenants::placed;
use crate::generate::applied;
use crate::generate::manifests::{
    annotated, claim, component, config_map, custom_kind, failing, job, member_cluster, namespace, never_starting,
    object, policy, stateful_set, workload,
};
use crate::id::{CLAIM, CONFIRM, CRD, EDITED, FINALIZER, Id, KEEP, PUBLISH_VERSION, annotation, items, marks};
use crate::scenario::{Fault, Operation, Step, User, Wait};
use serde_json::{Value, json};

const KINDS: &[&str] = &["Application"];
/// The namespace that the Application `shop` declares for others.
const TEAM: &str = "team";
/// The other namespace in which a topology can place an Application.
const ELSEWHERE: &str = "default";

pub const ACTIVITIES: &[Activity] = &[
    Activity { needs: &[Applications], weight: 10, turn: edit },
    Activity { needs: &[Applications], weight: 2, turn: remove },
    Activity { needs: &[Applications], weight: 3, turn: retire },
    Activity { needs: &[Applications], weight: 1, turn: reach_outside },
    Activity { needs: &[Applications, Group::Rollbacks], weight: 5, turn: roll_back },
    Activity { needs: &[Applications, Group::Waits], weight: 2, turn: supersede },
    Activity { needs: &[Applications, Group::Jobs], weight: 1, turn: restart },
    Activity { needs: &[Applications, Group::Jobs, Group::Drift], weight: 2, turn: cancel_job },
    Activity { needs: &[Applications, Group::Loans, Group::Moves], weight: 2, turn: delete_loan },
    Activity { needs: &[Applications, Group::Definitions], weight: 2, turn: edit_definition },
    Activity { needs: &[Applications, Group::Holds], weight: 1, turn: |stage| stage.decide(KINDS) },
    Activity { needs: &[Applications, Group::Containers], weight: 2, turn: use_containers },
    Activity { needs: &[Applications, Group::Containers], weight: 2, turn: retire_namespace },
    Activity { needs: &[Applications, Group::Schemas], weight: 1, turn: edit_schema },
    Activity { needs: &[Applications, Group::Clusters], weight: 1, turn: join_cluster },
    Activity { needs: &[Applications, Group::Drift], weight: 2, turn: drift },
    Activity { needs: &[Applications, Group::Operators], weight: 2, turn: toggle_finalizer },
    Activity { needs: &[Applications, Group::Placements], weight: 2, turn: edit_placement },
    Activity { needs: &[Applications, Group::Pauses], weight: 1, turn: pause },
    Activity { needs: &[Applications, Group::Autoscalers], weight: 2, turn: scale },
];

pub fn set_up(stage: &mut Stage) -> Vec<Step> {
    let mut steps = Vec::new();
    if stage.has(Group::Definitions) {
        steps.push(applied(definition(PLATFORM, "disk")));
        steps.push(Step::Do(stage.author, Operation::Apply(definition(HOME, "disk"))));
    }
    if stage.has(Group::Schemas) {
        steps.push(applied(custom_kind("Tuning", &["size", "speed"])));
    }
    if stage.has(Group::Clusters) {
        steps.push(applied(namespace("vela-system", json!({}))));
    }
    if stage.has(Group::Growth) {
        let expansion = json!({"allowVolumeExpansion": true});
        steps.push(Step::Do(User::Admin, Operation::Tamper(Id::new("StorageClass", "standard"), expansion)));
    }
    if stage.has(Group::Autoscalers) {
        let target = json!({"apiVersion": "apps/v1", "kind": "Deployment", "name": web().name});
        let spec = json!({"scaleTargetRef": target, "maxReplicas": 5});
        steps.push(applied(object(
            "HorizontalPodAutoscaler",
            &format!("{PLATFORM}/{}", web().name),
            json!({"spec": spec}),
        )));
    }
    if stage.has(Group::Placements) || stage.has(Group::Upgrades) {
        steps.extend([applied(placement(PLATFORM)), stage.declare(relay())]);
    }
    if stage.has(Group::Upgrades) {
        steps.extend(upgrade());
    }
    if stage.has(Group::Loans) {
        steps.push(applied(lender()));
    }
    let mut ids = ids(stage);
    ids.dedup();
    for id in ids {
        let manifest = application(stage, &id);
        steps.extend([Step::Wait(Wait::Idle), stage.declare(manifest)]);
    }
    steps
}

/// Returns the Applications of a world. One that is listed twice is edited more often.
fn ids(stage: &Stage) -> Vec<Id> {
    let platform = |name: &str| Id::new("Application", &format!("{PLATFORM}/{name}"));
    let mut ids = vec![platform("shop"), platform("shop"), Id::new("Application", &format!("{HOME}/site"))];
    ids.extend((stage.has(Group::Containers) || stage.has(Group::Sharing)).then(|| platform("blog")));
    ids.extend(stage.has(Group::Clusters).then(|| platform("edge")));
    ids.extend(stage.has(Group::Placements).then(|| platform("mirror")));
    ids.extend(stage.has(Group::Charts).then(|| [platform("wiki"), platform("wiki")]).into_iter().flatten());
    ids
}

fn pick(stage: &mut Stage) -> Id {
    let mut ids = ids(stage);
    stage.dice.shuffle(&mut ids);
    ids.swap_remove(0)
}

/// Returns the Deployment of the Application `shop`.
fn web() -> Id {
    Id::new("Deployment", &format!("{PLATFORM}/shop-web"))
}

fn edit(stage: &mut Stage) -> Vec<Step> {
    let id = pick(stage);
    let manifest = application(stage, &id);
    let step = stage.edit(manifest);
    match stage.meddle(settings_of(&id)) {
        Some(race) => vec![step, race],
        None => previewed(stage, step),
    }
}

fn roll_back(stage: &mut Stage) -> Vec<Step> {
    let id = pick(stage);
    let step = Step::Do(stage.author_of(&id), Operation::Rollback(id));
    previewed(stage, step)
}

/// A second edit replaces the version for which a user waits, before the manager has seen that.
fn supersede(stage: &mut Stage) -> Vec<Step> {
    let id = pick(stage);
    let [first, second] = [(); 2].map(|()| application(stage, &id));
    let first = match stage.declare(first) {
        Step::Do(user, operation @ Operation::Apply(_)) => Step::Await(user, operation),
        step => step,
    };
    let late = Fault::LateWatch { resource: id.resource(), seconds: 2, expires: true };
    vec![Step::Inject(late), first, stage.declare(second), Step::Wait(Wait::Millis(8000))]
}

/// Sometimes lets the user read a preview before a step, and wait for its result.
fn previewed(stage: &mut Stage, step: Step) -> Vec<Step> {
    let Step::Do(user, operation) = step else { return vec![step] };
    let preview = Step::Do(user, Operation::Preview(Box::new(operation.clone())));
    let is_awaited = !matches!(operation, Operation::Sync(_)) && stage.sometimes(Group::Waits, 70);
    let step = if is_awaited { Step::Await(user, operation) } else { Step::Do(user, operation) };
    if !stage.sometimes(Group::Previews, 60) {
        return vec![step];
    }
    let wait = if stage.dice.percent(15) { Wait::Recovery } else { Wait::Idle };
    vec![Step::Wait(Wait::Idle), preview, step, Step::Wait(wait)]
}

fn remove(stage: &mut Stage) -> Vec<Step> {
    let Some(id) = stage.pick_present(KINDS) else { return Vec::new() };
    let mut steps = Vec::new();
    // The user first drops the rule that keeps her data, but the publish version prevents its deployment.
    let pinned = stage.latest(&id).filter(|manifest| !annotation(manifest, PUBLISH_VERSION).is_empty());
    if let Some(mut policies) = pinned.map(|manifest| items(manifest, "/spec/policies").to_vec()) {
        policies.retain(|policy| policy["type"] != "garbage-collect");
        let edit = Operation::Tamper(id.clone(), json!({"spec": {"policies": policies}}));
        steps.extend((id.namespace == PLATFORM).then_some(Step::Do(User::Admin, edit)));
    }
    steps.push(stage.remove(id));
    steps
}

fn retire(stage: &mut Stage) -> Vec<Step> {
    let id = pick(stage);
    stage.retire(id, "/spec/components", |component| {
        let is_data =
            |object: &Value| [CLAIM, CRD, "Namespace", "StatefulSet"].iter().any(|kind| object["kind"] == *kind);
        items(component, "/properties/objects").first().is_some_and(is_data)
    })
}

fn retire_namespace(stage: &mut Stage) -> Vec<Step> {
    stage.retire(web().sibling("Application", "shop"), "/spec/components", |it| it["name"] == "namespaces")
}

fn restart(stage: &mut Stage) -> Vec<Step> {
    let id = pick(stage);
    vec![Step::Do(stage.author_of(&id), Operation::Restart(id))]
}

fn cancel_job(_: &mut Stage) -> Vec<Step> {
    vec![Step::Do(User::Admin, Operation::Delete(Id::new("Job", &format!("{PLATFORM}/shop-migration"))))]
}

/// Returns an administrator's Application that deploys into another namespace of its tenant, and is then only healed.
fn lender() -> Value {
    let loan = annotated(config_map(&format!("{ROAMING}/loan"), json!({"version": "1"})), marks::HOME, HOME);
    let spec = json!({"components": [component("loan", vec![annotated(loan, marks::TENANT, "solar")])]});
    object("Application", &format!("{HOME}/lender"), json!({"spec": spec}))
}

fn delete_loan(stage: &mut Stage) -> Vec<Step> {
    let deletion = Step::Do(User::Admin, Operation::Delete(Id::new("ConfigMap", &format!("{ROAMING}/loan"))));
    vec![applied(placed(ROAMING, stage.dice.pick(&["solar", "wind", "wind"]))), Step::Wait(Wait::Idle), deletion]
}

/// A member declares an object in a namespace that may not be her tenant's.
fn reach_outside(stage: &mut Stage) -> Vec<Step> {
    let is_loan = stage.dice.percent(50) && stage.has(Group::Loans);
    let path = format!("{}/stray", if is_loan { HOME } else { PLATFORM });
    let stray = annotated(config_map(&path, json!({"version": stage.dice.serial().to_string()})), marks::HOME, ROAMING);
    let spec = json!({"components": [component("stray", vec![stray])]});
    vec![stage.declare(object("Application", &format!("{ROAMING}/stray"), json!({"spec": spec})))]
}

fn edit_definition(stage: &mut Stage) -> Vec<Step> {
    let (user, namespace) = stage.dice.pick(&[(User::Admin, PLATFORM), (stage.author, HOME)]);
    vec![Step::Do(user, Operation::Apply(definition(namespace, stage.dice.pick(&["disk", "volume"]))))]
}

fn use_containers(stage: &mut Stage) -> Vec<Step> {
    let database = object("Database", &format!("{PLATFORM}/manual"), json!({"spec": {"size": "1"}}));
    let data = if stage.dice.percent(50) { database } else { claim(&format!("{TEAM}/own-data")) };
    let data = if stage.sometimes(Group::Marks, 60) { annotated(data, KEEP, "true") } else { data };
    let mut steps = vec![applied(data)];
    if stage.dice.percent(30) {
        steps.extend([Step::Wait(Wait::Idle), stage.remove(web().sibling("Application", "shop"))]);
    }
    steps
}

fn edit_schema(stage: &mut Stage) -> Vec<Step> {
    let fields: &[&str] = if stage.dice.percent(50) { &["size"] } else { &["size", "speed"] };
    // No watch reports a change of the schema, so the user then writes the object again, as a storage migration does.
    let patch = json!({"metadata": {"annotations": {"migration": stage.dice.serial().to_string()}}});
    let migration = Operation::Tamper(Id::new("Tuning", &format!("{PLATFORM}/shop")), patch);
    vec![applied(custom_kind("Tuning", fields)), Step::Do(User::Admin, migration)]
}

fn join_cluster(stage: &mut Stage) -> Vec<Step> {
    let mut secret = member_cluster();
    secret["metadata"]["labels"]["region"] = stage.dice.pick(&["edge", "edge", "edge", "retired"]).into();
    vec![applied(secret)]
}

fn settings(stage: &mut Stage) -> Id {
    settings_of(&pick(stage))
}

fn settings_of(application: &Id) -> Id {
    let namespace = if application.name == "mirror" { ELSEWHERE } else { &application.namespace };
    Id::new("ConfigMap", &format!("{namespace}/{}-settings", application.name))
}

fn drift(stage: &mut Stage) -> Vec<Step> {
    let id = settings(stage);
    let is_edit = stage.dice.percent(70);
    let operation =
        if is_edit { Operation::Tamper(id, json!({"data": {"version": EDITED}})) } else { Operation::Delete(id) };
    vec![Step::Do(User::Admin, operation)]
}

fn toggle_finalizer(stage: &mut Stage) -> Vec<Step> {
    let finalizers = stage.dice.subset(&[FINALIZER], 40);
    vec![Step::Do(User::Operator, Operation::Tamper(settings(stage), json!({"metadata": {"finalizers": finalizers}})))]
}

fn pause(stage: &mut Stage) -> Vec<Step> {
    vec![Step::Do(User::Admin, Operation::Tamper(web(), json!({"spec": {"paused": stage.dice.percent(70)}})))]
}

fn scale(stage: &mut Stage) -> Vec<Step> {
    vec![Step::Do(User::Admin, Operation::Tamper(web(), json!({"spec": {"replicas": stage.dice.pick(&[2, 3])}})))]
}

fn application(stage: &mut Stage, id: &Id) -> Value {
    let release = stage.dice.serial();
    let name = |part: &str| format!("{}-{part}", id.name);
    let mut settings = config_map(&name("settings"), json!({"version": release.to_string()}));
    if stage.author_of(id) == User::Member {
        settings = annotated(settings, marks::HOME, &id.namespace);
    }
    let mut components = vec![component(&name("settings"), vec![settings])];
    let (key, value) = if id.name == "shop" { ("propagation", "orphan") } else { ("strategy", "never") };
    let mut names = vec![name("archive")];
    names.extend((id.name == "shop" && stage.has(Group::Orphaning)).then(|| "common".to_owned()));
    let kept = json!({"selector": {"componentNames": names}, key: value});
    let mut policies = vec![policy("garbage-collect", "garbage-collect", json!({"rules": [kept]}))];
    if id.name == "edge" {
        policies.push(policy("hub", "topology", json!({"clusters": ["local"]})));
        policies.push(policy(
            "edge",
            "topology",
            json!({"clusterLabelSelector": {"region": "edge"}, "allowEmpty": true}),
        ));
    } else if id.name == "wiki" {
        components.extend(stage.dice.percent(88).then(|| charts::component(stage, &id.name, release)));
    } else {
        components.extend(data_components(stage, id));
    }
    if id.name == "mirror" {
        policies.push(policy("place", "topology", json!({"clusters": ["local"], "namespace": ELSEWHERE})));
    }
    if id.name == "site" && stage.has(Group::Adoptions) {
        let rules = json!({"rules": [{"selector": {"resourceNames": ["site-data"]}}]});
        policies.push(policy("take-over", "take-over", rules));
    }
    if id.name == "shop" {
        components.extend(workload_components(stage, release));
    }
    if ["shop", "blog"].contains(&id.name.as_str()) && stage.has(Group::Sharing) {
        let rules = json!({"rules": [{"selector": {"resourceNames": ["common-data"]}}]});
        policies.push(policy("shared-resource", "shared-resource", rules));
        components.extend(stage.dice.percent(60).then(|| component("common", vec![claim("common-data")])));
    }

    let mut annotations = json!({});
    if stage.sometimes(Group::Pins, 65) {
        annotations[PUBLISH_VERSION] = format!("p{release}").into();
    }
    if stage.sometimes(Group::Holds, 40) {
        annotations[CONFIRM] = "true".into();
    }
    let metadata = json!({"labels": {"release": release.to_string()}, "annotations": annotations});
    let spec = json!({"components": components, "policies": policies});
    object("Application", &format!("{}/{}", id.namespace, id.name), json!({"metadata": metadata, "spec": spec}))
}

/// Gives the revision of [`relay`] inputs that now render elsewhere than its objects are, as an upgrade of the manager can.
fn upgrade() -> [Step; 3] {
    let revision = Id::new("ApplicationRevision", &format!("{PLATFORM}/relay-v1"));
    let patch = json!({"spec": {"policies": {"site": {"properties": {"namespace": ELSEWHERE}}}}});
    let rewrite = Step::Do(User::Admin, Operation::Tamper(revision, patch));
    [Step::Wait(Wait::Idle), rewrite, applied(placement(ELSEWHERE))]
}

fn edit_placement(stage: &mut Stage) -> Vec<Step> {
    vec![applied(placement(stage.dice.pick(&[PLATFORM, ELSEWHERE])))]
}

/// Returns the Policy that chooses the namespace of [`relay`].
fn placement(namespace: &str) -> Value {
    let properties = json!({"clusters": ["local"], "namespace": namespace});
    object("Policy", &format!("{PLATFORM}/site"), json!({"type": "topology", "properties": properties}))
}

/// Returns an Application whose spec never changes.
fn relay() -> Value {
    let objects = vec![claim("relay-queue"), config_map("relay-settings", json!({"version": "1"}))];
    let step = json!({"name": "deploy", "type": "deploy", "properties": {"policies": ["site"]}});
    let spec = json!({"components": [component("relay", objects)], "workflow": {"steps": [step]}});
    object("Application", &format!("{PLATFORM}/relay"), json!({"spec": spec}))
}

fn data_components(stage: &mut Stage, id: &Id) -> Vec<Value> {
    let name = |part: &str| format!("{}-{part}", id.name);
    let has_containers = stage.has(Group::Containers);
    let mut components = Vec::new();
    if stage.dice.percent(65) {
        let key = object("Secret", &name("key"), json!({"stringData": {"key": "example"}}));
        let mut objects = vec![annotated(claim(&name("data")), marks::PASSWORD, &name("key")), key];
        objects.extend(stage.has(Group::Holds).then(|| claim(&name("logs"))));
        components.push(component(&name("data"), objects));
    }
    if id.name == "blog" && has_containers && stage.dice.percent(50) {
        components.push(component(&name("archive"), vec![claim(&format!("{TEAM}/{}", name("archive")))]));
    } else if stage.dice.percent(30) {
        components.push(component(&name("archive"), vec![claim(&name("archive"))]));
    }
    if id.name != "blog" && stage.sometimes(Group::Definitions, 85) {
        components.push(json!({"name": name("store"), "type": "store"}));
    }
    if id.name == "mirror" {
        return components;
    }
    if id.name == "blog" {
        let database = object("Database", "posts", json!({"spec": {"size": "1"}}));
        components.extend(stage.sometimes(Group::Containers, 70).then(|| component("posts", vec![database])));
        return components;
    }
    if stage.sometimes(Group::Statefulsets, 70) {
        let password = name("password");
        let when_deleted = if id.name == "shop" { "Retain" } else { "Delete" };
        let secret = object("Secret", &password, json!({"stringData": {"password": "example"}}));
        let objects = vec![stateful_set(&name("db"), when_deleted, Some(&password)), secret];
        components.push(component(&name("db"), objects));
    }
    if id.name == "shop" && stage.sometimes(Group::Containers, 70) {
        components.push(component("kinds", vec![custom_kind("Database", &["size"])]));
    }
    if id.name == "shop" && stage.sometimes(Group::Containers, 70) {
        components.push(component("namespaces", vec![namespace(TEAM, json!({}))]));
        let uploads = component("uploads", vec![claim(&format!("{TEAM}/uploads"))]);
        components.extend(stage.dice.percent(60).then_some(uploads));
    }
    components
}

fn workload_components(stage: &mut Stage, release: u32) -> Vec<Value> {
    let mut components = Vec::new();
    let groups = [Group::Growth, Group::Failures, Group::Pauses, Group::Autoscalers];
    if groups.into_iter().any(|group| stage.has(group)) || stage.dice.percent(30) {
        let mut objects = vec![workload("Deployment", &web().name, &format!("web:{release}"))];
        if stage.sometimes(Group::Failures, 30) {
            objects[0] = never_starting(objects[0].take());
        }
        if stage.has(Group::Growth) {
            let mut cache = claim("shop-cache");
            cache["spec"]["resources"]["requests"]["storage"] = format!("{}Gi", 1 + release / 4).into();
            objects.push(cache);
        }
        components.push(component("web", objects));
    }
    if stage.sometimes(Group::Jobs, 60) {
        let seconds = if stage.sometimes(Group::Failures, 25) { 24 * 3600 } else { 2 };
        let migration = annotated(job("shop-migration", seconds), "release", &release.to_string());
        let migration = if stage.sometimes(Group::Failures, 25) { failing(migration) } else { migration };
        components.push(component("migration", vec![migration]));
    }
    if stage.has(Group::Schemas) {
        let spec = json!({"size": release.to_string(), "speed": "high"});
        components.push(component("tuning", vec![object("Tuning", "shop", json!({"spec": spec}))]));
    }
    components
}

/// Returns the definition of the type `store`, which renders the claim `COMPONENT-SUFFIX`, and a ConfigMap that is named
/// after its namespace.
fn definition(namespace: &str, suffix: &str) -> Value {
    let output = claim(&format!("COMPONENT-{suffix}")).to_string().replace("COMPONENT", r"\(context.name)");
    let index = config_map("NAME", json!({})).to_string().replace("NAME", r"\(context.name)-\(context.namespace)");
    let template = format!("output: {output}\noutputs: index: {index}\nparameter: {{}}\n");
    let schematic = json!({"cue": {"template": template}});
    let spec = json!({"workload": {"type": "autodetects.core.oam.dev"}, "schematic": schematic});
    annotated(
        object("ComponentDefinition", &format!("{namespace}/store"), json!({"spec": spec})),
        marks::SUFFIX,
        suffix,
    )
}
