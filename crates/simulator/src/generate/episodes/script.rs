//! Collects the steps of one episode, and adds its waits and faults.

use crate::dice::Dice;
use crate::generate::applied;
use crate::generate::manifests::{namespace, object, tenant, tenant_namespace};
use crate::id::{Id, KEEP};
use crate::scenario::{Fault, Operation, Order, Promise, Semantics, Step, User, Wait};
use serde_json::{Value, json};

/// The label by which a replication selects the Tenant of its episode.
pub const EPISODE: &str = "episode";

/// The resources that the manager writes in most episodes.
const RESOURCES: [&str; 7] =
    ["configmaps", "persistentvolumeclaims", "namespaces", "rolebindings", "secrets", "resourcetrackers", "tenants"];

pub struct Script {
    /// The name of the episode, its first namespace and its Tenant.
    pub name: &'static str,
    pub dice: Dice,
    /// Whether the promises hold only with `--retain-volumes`.
    pub needs_retention: bool,
    semantics: Semantics,
    fault_dice: Dice,
    /// The chance in percent that the work for an operation meets a fault.
    fault_chance: u32,
    steps: Vec<Step>,
    /// Whether nothing has happened since the last recovery.
    is_recovered: bool,
    is_restorable: bool,
}

impl Script {
    pub fn new(name: &'static str, semantics: Semantics, dice: Dice, fault_dice: Dice, fault_chance: u32) -> Self {
        let steps = vec![Step::Episode(name.to_owned())];
        Script {
            name,
            dice,
            needs_retention: false,
            semantics,
            fault_dice,
            fault_chance,
            steps,
            is_recovered: false,
            is_restorable: true,
        }
    }

    /// Creates the namespace of the episode, or its Tenant with two namespaces.
    pub fn set_up(&mut self, is_in_tenant: bool) {
        if is_in_tenant {
            self.prepare([self.tenant(json!({}))]);
            self.prepare([self.name, &self.second_namespace()].map(|name| tenant_namespace(name, self.name)));
        } else {
            self.prepare([namespace(self.name, json!({}))]);
        }
    }

    /// Notes that the promises depend on something that a backup lacks, such as a status or a terminating object.
    pub fn exclude_restore(&mut self) {
        self.is_restorable = false;
    }

    /// Inserts a restore before one of the recoveries so far, unless that is excluded. The promises must still hold.
    pub fn insert_restore(&mut self) {
        if !self.is_restorable {
            return;
        }
        self.recover();
        let recoveries = (0..self.steps.len()).filter(|index| self.steps[*index] == Step::Wait(Wait::Recovery));
        let index = self.dice.pick(&Vec::from_iter(recoveries));
        let restore = self.restoring(Vec::new());
        self.steps.insert(index, restore);
    }

    /// Restores a backup into a new cluster.
    pub fn restore(&mut self) {
        self.restore_without(Vec::new());
    }

    /// Restores a backup with errors for some objects.
    pub fn restore_without(&mut self, lacks: Vec<Id>) {
        let restore = self.restoring(lacks);
        self.add([restore]);
        self.recover();
    }

    fn restoring(&mut self, lacks: Vec<Id>) -> Step {
        let shuffled = Order::Shuffled(self.dice.below(1000).into());
        Step::Restore { order: self.dice.pick(&[Order::ParentsLast, shuffled, shuffled]), downtime: 0, lacks }
    }

    pub fn finish(mut self) -> Vec<Step> {
        self.recover();
        self.steps
    }

    /// Returns whether the manager runs with `--semantics 0.5`.
    pub fn is_strict(&self) -> bool {
        self.semantics == Semantics::V0_5
    }

    /// Returns the path of an object in the first namespace.
    pub fn path(&self, name: &str) -> String {
        format!("{}/{name}", self.name)
    }

    pub fn second_namespace(&self) -> String {
        format!("{}-b", self.name)
    }

    /// Returns the path of an object in the second namespace.
    pub fn second_path(&self, name: &str) -> String {
        format!("{}/{name}", self.second_namespace())
    }

    /// Returns the ID of an object in the first namespace.
    pub fn id(&self, kind: &str, name: &str) -> Id {
        Id::new(kind, &self.path(name))
    }

    /// Returns a manifest in the first namespace.
    pub fn placed(&self, mut manifest: Value) -> Value {
        manifest["metadata"]["namespace"] = self.name.into();
        manifest
    }

    /// Creates another Tenant, and moves a namespace there.
    pub fn give_away(&mut self, namespace: &str) {
        let name = format!("{}-next", self.name);
        self.prepare([object("Tenant", &name, json!({"spec": {"owners": [{"kind": "User", "name": "bob"}]}}))]);
        self.apply(tenant_namespace(namespace, &name));
    }

    /// Returns a version of the Tenant.
    pub fn tenant(&self, spec: Value) -> Value {
        let mut manifest = tenant(self.name, spec);
        manifest["metadata"]["labels"][EPISODE] = self.name.into();
        manifest
    }

    /// Adds steps as they are, without a wait or a fault.
    pub fn add(&mut self, steps: impl IntoIterator<Item = Step>) {
        self.steps.extend(steps);
        self.is_recovered = false;
    }

    /// Applies objects that do not depend on each other, without a fault.
    pub fn prepare(&mut self, manifests: impl IntoIterator<Item = Value>) {
        self.add(manifests.into_iter().map(applied).chain([Step::Wait(Wait::Idle)]));
    }

    /// Performs an operation, and waits for the work that it causes.
    pub fn act(&mut self, user: User, operation: Operation) {
        if self.fault_dice.percent(self.fault_chance) {
            let steps = disturbed(&mut self.fault_dice, user, operation);
            self.add(steps);
            self.recover();
        } else {
            self.add([Step::Do(user, operation), Step::Wait(Wait::Idle)]);
        }
    }

    pub fn apply(&mut self, manifest: Value) {
        self.act(User::Admin, Operation::Apply(manifest));
    }

    pub fn apply_as_member(&mut self, manifest: Value) {
        self.act(User::Member, Operation::Apply(manifest));
    }

    pub fn patch(&mut self, id: &Id, patch: Value) {
        self.act(User::Admin, Operation::Tamper(id.clone(), patch));
    }

    pub fn delete(&mut self, id: &Id) {
        self.act(User::Admin, Operation::Delete(id.clone()));
    }

    /// Sets the annotation that keeps data, and promises that it has that effect.
    pub fn mark(&mut self, id: &Id) {
        self.stays(id);
        self.add([
            Step::Do(User::Admin, Operation::Tamper(id.clone(), json!({"metadata": {"annotations": {KEEP: "true"}}}))),
            Step::Wait(Wait::Idle),
        ]);
    }

    /// Waits until the controllers have finished all their work.
    pub fn recover(&mut self) {
        if !std::mem::replace(&mut self.is_recovered, true) {
            self.steps.push(Step::Wait(Wait::Recovery));
        }
    }

    /// Adds a promise without a wait.
    pub fn promise(&mut self, promise: Promise) {
        self.steps.push(Step::Expect(promise));
    }

    /// Promises that an object matches a pattern after a recovery.
    pub fn expect(&mut self, id: &Id, pattern: Value) {
        self.recover();
        self.promise(Promise::Is(id.clone(), pattern));
    }

    pub fn expect_not(&mut self, id: &Id, pattern: Value) {
        self.recover();
        self.promise(Promise::IsNot(id.clone(), pattern));
    }

    pub fn expect_existence(&mut self, id: &Id, exists: bool) {
        self.expect(id, if exists { json!({}) } else { Value::Null });
    }

    /// Promises that a ConfigMap has a value of the key `version` after a recovery.
    pub fn expect_version(&mut self, id: &Id, version: &str) {
        self.expect(id, json!({"data": {"version": version}}));
    }

    pub fn never(&mut self, id: &Id, pattern: Value) {
        self.promise(Promise::Never(id.clone(), pattern));
    }

    /// Promises that an object exists, and is not deleted.
    pub fn stays(&mut self, id: &Id) {
        self.never(id, Value::Null);
    }

    /// Promises that an object is not created.
    pub fn stays_missing(&mut self, id: &Id) {
        self.never(id, json!({}));
    }

    /// Ends the lasting promises after a recovery.
    pub fn lift(&mut self) {
        self.recover();
        self.promise(Promise::Lift);
    }

    /// Promises that the server rejects a manifest of the member after a recovery.
    pub fn denies(&mut self, manifest: Value, words: &str) {
        self.recover();
        self.rejects(User::Member, Operation::Apply(manifest), words);
    }

    /// Promises that the server rejects an operation now, with a message that contains some words.
    pub fn rejects(&mut self, user: User, operation: Operation, words: &str) {
        self.promise(Promise::Rejects(user, operation, words.to_owned()));
    }
}

pub fn seconds(seconds: u64) -> Step {
    Step::Wait(Wait::Millis(seconds * 1000))
}

pub fn outage(resource: &str, seconds: u64) -> Step {
    Step::Inject(Fault::Outage { resource: resource.to_owned(), seconds })
}

/// Returns the fault after which the manager sees only the latest state of a resource.
pub fn blindness(resource: &str, seconds: u64) -> Step {
    Step::Inject(Fault::LateWatch { resource: resource.to_owned(), seconds, expires: true })
}

/// Returns the steps of an operation whose work meets one fault.
fn disturbed(dice: &mut Dice, user: User, operation: Operation) -> Vec<Step> {
    let own = operation.id().resource();
    let other = dice.pick(&RESOURCES);
    let resource = dice.pick(&[&own, other]).to_owned();
    let act = Step::Do(user, operation);
    let nth = dice.small(12);
    let hold = Step::Wait(dice.pick(&[Wait::BeforeWrite(nth), Wait::AfterWrite(nth)]));
    let during = |fault, act| vec![Step::Inject(fault), act, seconds(5)];
    match dice.below(8) {
        0 => vec![act, Step::Wait(Wait::AfterWrite(nth)), Step::Inject(Fault::LoseResponse), seconds(1)],
        1 | 2 => vec![act, hold, Step::Inject(Fault::Crash { seconds: 1 }), seconds(20)],
        3 => vec![act, hold, Step::Inject(Fault::PauseLeader { seconds: 25 }), seconds(30)],
        4 => during(Fault::FailRequest { nth: 1 + dice.below(30), code: 500 }, act),
        5 => during(Fault::Outage { resource: resource + dice.pick(&["", "/status"]), seconds: 4 }, act),
        6 => during(Fault::Unreadable { resource, seconds: 4 }, act),
        _ => during(Fault::LateWatch { resource, seconds: 4, expires: dice.percent(50) }, act),
    }
}
