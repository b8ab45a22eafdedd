//! An owner requests, approves and ends permits that grant access, lend storage and seed a ConfigMap.

use super::Group;
use super::stage::{Activity, HOME, ROAMING, Stage};
use super::tenants::placed;
use crate::generate::applied;
use crate::generate::manifests::{annotated, claim, config_map, object, role_binding};
use crate::id::{EDITED, Id, marks};
use crate::scenario::{Choice, Fault, Operation, Step, User, Wait};
use serde_json::{Value, json};

const GLOBAL: &str = "GlobalResourcePermitTemplate";
const NAMESPACED: &str = "ResourcePermitTemplate";
/// The kind and the name of each template. Its permit has the same name.
const TEMPLATES: [(&str, &str); 3] = [(GLOBAL, "incident"), (GLOBAL, "glance"), (NAMESPACED, "scratch")];
/// A duration in seconds that ends only during the downtime before a restore.
const LONG: u64 = 7200;
const SHORT: u64 = 20;

pub const ACTIVITIES: &[Activity] = &[
    Activity { needs: &[Group::Permits], weight: 6, turn: advance },
    Activity { needs: &[Group::Permits], weight: 3, turn: end },
    Activity { needs: &[Group::Permits, Group::Drift], weight: 2, turn: drift },
    Activity { needs: &[Group::Permits, Group::Failures], weight: 1, turn: obstruct },
    Activity { needs: &[Group::Permits, Group::Failures], weight: 2, turn: end_in_outage },
    Activity { needs: &[Group::Permits, Group::Loans, Group::Moves], weight: 3, turn: move_loan },
];

pub fn set_up(stage: &mut Stage) -> Vec<Step> {
    let limit = annotated(config_map(&format!("{HOME}/limit"), json!({"version": "low"})), marks::RESTING, "low");
    let raise = config_map("limit", json!({"version": "high"}));
    let raise = json!({"targets": [raise], "policy": {"creation": "Merge", "force": true}});
    let blocks = [access("incident", LONG)].into_iter().chain(stage.has(Group::Adoptions).then_some(raise));
    let incident = template(stage, GLOBAL, "incident", LONG, blocks.collect());
    let log = json!({"targets": [config_map("glance-log", json!({"version": "1"}))]});
    let glance = template(stage, GLOBAL, "glance", SHORT, vec![access("glance", SHORT), log]);
    let place = place(stage);
    let note = annotated(config_map(&format!("{place}/scratch-note"), json!({"version": "1"})), marks::HOME, HOME);
    let targets = [claim(&format!("{place}/scratch-disk")), claim("scratch-data"), note];
    let mut blocks = vec![json!({"targets": targets, "policy": {"protect": stage.dice.percent(50)}})];
    if stage.has(Group::Conditions) {
        let seed = annotated(config_map("scratch-seed", json!({"version": "1"})), marks::ONCE, "true");
        let deletion = stage.dice.pick(&["Orphan", "Remove"]);
        let policy = json!({"condition": "object == null", "protect": false, "deletion": deletion});
        blocks.push(json!({"targets": [seed], "policy": policy}));
    }
    let scratch = template(stage, NAMESPACED, &format!("{HOME}/scratch"), LONG, blocks);
    let mut steps = vec![applied(incident), applied(glance), Step::Do(stage.author, Operation::Apply(scratch))];
    steps.extend(stage.has(Group::Adoptions).then(|| applied(limit)));
    steps.extend([Step::Wait(Wait::Idle), request(TEMPLATES[0]), request(TEMPLATES[2])]);
    steps
}

fn advance(stage: &mut Stage) -> Vec<Step> {
    let template = pick(stage);
    let approver = stage.dice.pick(&[User::Admin, User::Member]);
    let approval = Step::Do(approver, Operation::Approve(id(template), Choice::First));
    match stage.dice.below(100) {
        0..35 => vec![request(template)],
        35..65 => vec![request(template), Step::Wait(Wait::Idle), approval],
        _ => vec![approval],
    }
}

fn end(stage: &mut Stage) -> Vec<Step> {
    let id = id(pick(stage));
    let operation = match stage.dice.percent(75) {
        true => Operation::Expire(id),
        false if stage.sometimes(Group::Foreground, 50) => Operation::Foreground(id),
        false => Operation::Delete(id),
    };
    vec![Step::Do(stage.dice.pick(&[User::Admin, User::Member]), operation)]
}

/// Returns the steps that replace the permit of a template with a new request.
fn renewal(template: (&str, &str)) -> Vec<Step> {
    let deletion = Step::Do(User::Admin, Operation::Delete(id(template)));
    vec![deletion, Step::Wait(Wait::Idle), request(template), Step::Wait(Wait::Idle)]
}

/// Returns the steps after which the permit of a template is active.
fn activation(template: (&str, &str)) -> Vec<Step> {
    let approval = Step::Do(User::Admin, Operation::Approve(id(template), Choice::First));
    [renewal(template), vec![approval, Step::Wait(Wait::Idle)]].concat()
}

fn end_in_outage(stage: &mut Stage) -> Vec<Step> {
    let template = pick(stage);
    let resource = if template == TEMPLATES[0] { "rolebindings" } else { "configmaps" };
    let outage = Step::Inject(Fault::Outage { resource: resource.to_owned(), seconds: 4 });
    [activation(template), vec![outage, Step::Do(User::Admin, Operation::Expire(id(template)))]].concat()
}

/// Moves a namespace in which an active permit has objects.
fn move_loan(_: &mut Stage) -> Vec<Step> {
    let [arrival, departure] = ["solar", "wind"].map(|tenant| applied(placed(ROAMING, tenant)));
    [vec![arrival], activation(TEMPLATES[2]), vec![departure, Step::Wait(Wait::Recovery)]].concat()
}

/// Takes the name of a target between the request and the approval, so that the activation stops halfway.
fn obstruct(_: &mut Stage) -> Vec<Step> {
    let log = config_map(&format!("{HOME}/glance-log"), json!({"version": "1"}));
    let approval = Step::Do(User::Admin, Operation::Approve(id(TEMPLATES[1]), Choice::First));
    let removal = Step::Do(User::Admin, Operation::Delete(Id::of(&log)));
    [renewal(TEMPLATES[1]), vec![applied(log), approval, Step::Wait(Wait::Recovery), removal]].concat()
}

fn drift(stage: &mut Stage) -> Vec<Step> {
    let is_seed = stage.sometimes(Group::Conditions, 70);
    let path = if is_seed { format!("{HOME}/scratch-seed") } else { format!("{}/scratch-note", place(stage)) };
    vec![Step::Do(User::Member, Operation::Tamper(Id::new("ConfigMap", &path), json!({"data": {"version": EDITED}})))]
}

/// Returns the namespace in which the namespaced template has its note and a second claim.
fn place(stage: &Stage) -> &'static str {
    if stage.has(Group::Loans) { ROAMING } else { HOME }
}

fn pick(stage: &mut Stage) -> (&'static str, &'static str) {
    TEMPLATES[stage.dice.pick(&[0, 1, 2, 2])]
}

fn id((_, name): (&str, &str)) -> Id {
    Id::new("ResourcePermit", &format!("{HOME}/{name}"))
}

fn request((kind, name): (&str, &str)) -> Step {
    let spec = json!({"template": {"kind": kind, "name": name}});
    let permit = object("ResourcePermit", &format!("{HOME}/{name}"), json!({"spec": spec}));
    Step::Do(User::Member, Operation::Apply(permit))
}

fn access(permit: &str, seconds: u64) -> Value {
    let binding = annotated(role_binding(&format!("{permit}-access"), "edit", "carol"), marks::PERMIT, permit);
    json!({"targets": [annotated(binding, marks::SECONDS, &seconds.to_string())]})
}

fn template(stage: &mut Stage, kind: &str, path: &str, seconds: u64, blocks: Vec<Value>) -> Value {
    let approvals = json!({"auto": stage.dice.percent(50)});
    let mut spec = json!({"defaultDuration": format!("{seconds}s"), "approvals": approvals, "resources": blocks});
    if stage.dice.percent(15) {
        spec["keepFor"] = "7d".into();
    }
    object(kind, path, json!({"spec": spec}))
}
