//! Users declare what a guard must stop: another user's object, more than their tenant's permissions, or too large a prune.

use super::Group::{Applications, Guards, Permits, Replications};
use super::stage::{Activity, HOME, PLATFORM, Stage};
use crate::generate::applied;
use crate::generate::manifests::{annotated, component, config_map, object, role_binding};
use crate::id::{Id, MAX_COUNT, marks};
use crate::scenario::{Choice, Operation, Step, User, Wait};
use serde_json::{Value, json};

pub const ACTIVITIES: &[Activity] = &[
    Activity { needs: &[Guards, Applications], weight: 1, turn: |stage| intrude(stage, Parent::Application) },
    Activity { needs: &[Guards, Replications], weight: 1, turn: |stage| intrude(stage, Parent::Replication) },
    Activity { needs: &[Guards, Applications], weight: 1, turn: |stage| escalate(stage, Parent::Application) },
    Activity { needs: &[Guards, Replications], weight: 1, turn: |stage| escalate(stage, Parent::Replication) },
    Activity { needs: &[Guards, Permits], weight: 1, turn: escalate_by_permit },
    Activity { needs: &[Guards, Applications], weight: 1, turn: |_| exceed_limit(Parent::Application) },
    Activity { needs: &[Guards, Replications], weight: 1, turn: |_| exceed_limit(Parent::Replication) },
];

#[derive(Clone, Copy)]
enum Parent {
    Application,
    Replication,
}

impl Parent {
    /// Returns a parent that declares some objects. Outside a tenant, a replication is global.
    fn declaring(self, namespace: &str, name: &str, objects: Vec<Value>) -> Value {
        let path = format!("{namespace}/{name}");
        let mut replication = json!({"spec": {"resyncPeriod": "24h", "resources": [{"rawItems": objects}]}});
        match self {
            Parent::Application => {
                object("Application", &path, json!({"spec": {"components": [component(name, objects)]}}))
            }
            Parent::Replication if namespace == HOME => object("TenantResource", &path, replication),
            Parent::Replication => {
                replication["spec"]["scope"] = "None".into();
                object("GlobalTenantResource", name, replication)
            }
        }
    }

    /// Returns the path of one of its objects in the administrators' namespace.
    fn path(self, name: &str) -> String {
        match self {
            Parent::Application => format!("{PLATFORM}/application-{name}"),
            Parent::Replication => format!("{PLATFORM}/replication-{name}"),
        }
    }
}

/// A parent without a policy for adoption declares a user's ConfigMap, and is sometimes deleted again.
fn intrude(stage: &mut Stage, parent: Parent) -> Vec<Step> {
    let path = parent.path("taken");
    let own = annotated(config_map(&path, json!({"owner": "user"})), marks::UNMANAGED, "true");
    let intruder = parent.declaring(PLATFORM, "intruder", vec![config_map(&path, json!({"version": "1"}))]);
    let deletion = Step::Do(User::Admin, Operation::Delete(Id::of(&intruder)));
    // After a restore, the parent may have created the ConfigMap first.
    if stage.has_restored {
        return vec![deletion];
    }
    let mut steps = vec![applied(own), applied(intruder)];
    steps.extend(stage.dice.percent(50).then_some([Step::Wait(Wait::Idle), deletion]).into_iter().flatten());
    steps
}

/// A member declares a binding that she may not create. Sometimes, an administrator then annotates its parent.
fn escalate(stage: &mut Stage, parent: Parent) -> Vec<Step> {
    let manifest = parent.declaring(HOME, "escalation", vec![forbidden_binding(stage)]);
    let note = json!({"metadata": {"annotations": {"note": stage.dice.serial().to_string()}}});
    let edit = Step::Do(User::Admin, Operation::Tamper(Id::of(&manifest), note));
    [Step::Do(User::Member, Operation::Apply(manifest))]
        .into_iter()
        .chain(stage.dice.percent(40).then_some(edit))
        .collect()
}

fn escalate_by_permit(stage: &mut Stage) -> Vec<Step> {
    let path = format!("{HOME}/escalation");
    let spec = json!({"defaultDuration": "20s", "resources": [{"targets": [forbidden_binding(stage)]}]});
    let template = object("ResourcePermitTemplate", &path, json!({"spec": spec}));
    let spec = json!({"template": {"kind": "ResourcePermitTemplate", "name": "escalation"}});
    let permit = object("ResourcePermit", &path, json!({"spec": spec}));
    let approval = Operation::Approve(Id::of(&permit), Choice::First);
    let operations = [Operation::Apply(template), Operation::Apply(permit), approval];
    operations.into_iter().flat_map(|operation| [Step::Do(User::Member, operation), Step::Wait(Wait::Idle)]).collect()
}

fn forbidden_binding(stage: &mut Stage) -> Value {
    let path = format!("{}/escalation", stage.dice.pick(&[HOME, PLATFORM]));
    annotated(role_binding(&path, "cluster-admin", "alice"), marks::FORBIDDEN, "true")
}

/// An edit removes three objects from a parent that may prune only two at a time.
fn exceed_limit(parent: Parent) -> Vec<Step> {
    let part = |name: &str| config_map(&parent.path(name), json!({"version": "1"}));
    let surplus = ["first", "second", "third"].map(|name| annotated(part(name), marks::LIMITED, "true"));
    let version = |surplus: &[Value]| {
        applied(annotated(parent.declaring(PLATFORM, "bulk", [&[part("base")], surplus].concat()), MAX_COUNT, "2"))
    };
    vec![version(&surplus), Step::Wait(Wait::Recovery), version(&[])]
}
