//! The state that the activities of a mixed world share: its groups, its Git repository and the users' earlier
//! manifests.

use super::Group;
use crate::dice::Dice;
use crate::generate::manifests::annotated;
use crate::id::{APPLY_SET, CONFIRM, EDITED, Id, TRACKING};
use crate::scenario::{Cascade, Decision, Fault, Operation, Point, Semantics, Step, User, Wait};
use serde_json::{Value, json};
use std::collections::{BTreeMap, BTreeSet};

/// The namespace of the first tenant that has its parents.
pub const HOME: &str = "solar-a";
/// The namespace of the first tenant that moves most often.
pub const ROAMING: &str = "solar-b";
/// The namespace of the second tenant.
pub const ABROAD: &str = "wind-b";
/// The administrators' namespace, which is in no tenant.
pub const PLATFORM: &str = "apps";

/// Something that users do.
pub struct Activity {
    /// The groups that a world must have.
    pub needs: &'static [Group],
    /// The share of the turns, relative to the other activities.
    pub weight: usize,
    /// Returns the steps, or none if the activity is not possible now.
    pub turn: fn(&mut Stage) -> Vec<Step>,
}

pub struct Stage {
    pub dice: Dice,
    pub semantics: Semantics,
    /// Who writes the parents in the first tenant.
    pub author: User,
    pub has_restored: bool,
    groups: Vec<Group>,
    /// The objects that the GitOps tool declares.
    repository: BTreeSet<Id>,
    /// The manifests of each parent, oldest first.
    versions: BTreeMap<Id, Vec<Value>>,
    /// The parents that were declared and have not been removed since.
    present: BTreeSet<Id>,
}

impl Stage {
    pub fn new(mut dice: Dice, groups: Vec<Group>, semantics: Semantics) -> Self {
        Stage {
            author: dice.pick(&[User::Admin, User::Member]),
            dice,
            semantics,
            has_restored: false,
            groups,
            repository: BTreeSet::new(),
            versions: BTreeMap::new(),
            present: BTreeSet::new(),
        }
    }

    pub fn has(&self, group: Group) -> bool {
        self.groups.contains(&group)
    }

    /// Returns true with a chance in percent if the world has a group.
    pub fn sometimes(&mut self, group: Group, chance: u32) -> bool {
        self.has(group) && self.dice.percent(chance)
    }

    /// Returns one of the present parents of some kinds.
    pub fn pick_present(&mut self, kinds: &[&str]) -> Option<Id> {
        let parents: Vec<&Id> = self.present.iter().filter(|id| kinds.contains(&id.kind.as_str())).collect();
        (!parents.is_empty()).then(|| self.dice.pick(&parents).clone())
    }

    pub fn is_present(&self, id: &Id) -> bool {
        self.present.contains(id)
    }

    pub fn latest(&self, id: &Id) -> Option<&Value> {
        self.versions.get(id)?.last()
    }

    /// Returns who writes a parent.
    pub fn author_of(&self, id: &Id) -> User {
        match id.namespace.as_str() {
            HOME => self.author,
            ROAMING => User::Member,
            _ => User::Admin,
        }
    }

    /// Returns the step that declares a new version of a parent. Sometimes, the user undoes the last edit instead.
    pub fn edit(&mut self, manifest: Value) -> Step {
        let earlier = self.versions.get(&Id::of(&manifest)).and_then(|versions| versions.iter().nth_back(1)).cloned();
        let manifest = earlier.filter(|_| self.dice.percent(12)).unwrap_or(manifest);
        self.declare(manifest)
    }

    /// Returns the step that declares a parent. An administrator uses the GitOps tool if the world has one.
    pub fn declare(&mut self, mut manifest: Value) -> Step {
        let id = Id::of(&manifest);
        let user = self.author_of(&id);
        self.versions.entry(id.clone()).or_default().push(manifest.clone());
        self.present.insert(id.clone());
        if user != User::Admin || !self.has(Group::Gitops) {
            return Step::Do(user, Operation::Apply(manifest));
        }
        manifest["metadata"]["labels"][TRACKING] = APPLY_SET.into();
        self.repository.insert(id);
        Step::Do(user, Operation::Sync(manifest))
    }

    /// Returns the step that removes a parent, with any of the world's cascade modes.
    pub fn remove(&mut self, id: Id) -> Step {
        self.present.remove(&id);
        if self.repository.remove(&id) {
            return self.prune();
        }
        let user = self.author_of(&id);
        let operation = match self.cascade() {
            Cascade::Background => Operation::Delete(id),
            Cascade::Foreground => Operation::Foreground(id),
            Cascade::Orphan => Operation::Orphan(id),
        };
        Step::Do(user, operation)
    }

    /// Sometimes returns a step in which a user edits a ConfigMap while its parent writes it.
    pub fn meddle(&mut self, config_map: Id) -> Option<Step> {
        let point = self.dice.pick(&[Point::BeforeSending, Point::BeforeResponding, Point::BeforeResponding]);
        let edit = Operation::Tamper(config_map, json!({"data": {"version": EDITED}}));
        self.sometimes(Group::Drift, 30).then_some(Step::Race(point, User::Admin, edit))
    }

    pub fn prune(&mut self) -> Step {
        let keep = self.repository.iter().cloned().collect();
        Step::Do(User::Admin, Operation::Prune { keep, cascade: self.cascade() })
    }

    /// Returns the steps in which a user removes some data from a parent, and then often decides about what it holds.
    /// `list` points to the parent's components or blocks, of which those that are `is_data` may leave.
    pub fn retire(&mut self, id: Id, list: &str, is_data: fn(&Value) -> bool) -> Vec<Step> {
        let Some(mut manifest) = self.latest(&id).filter(|_| self.is_present(&id)).cloned() else { return Vec::new() };
        let Some(parts) = manifest.pointer_mut(list).and_then(Value::as_array_mut) else { return Vec::new() };
        let count = parts.len();
        parts.retain(|part| !is_data(part) || self.dice.percent(35));
        if parts.len() == count {
            return Vec::new();
        }
        // A publish version would hide the edit.
        if let Some(version) = manifest.pointer_mut("/metadata/annotations/app.oam.dev~1publishVersion") {
            *version = format!("p{}", self.dice.serial()).into();
        }
        if self.sometimes(Group::Holds, 70) {
            manifest = annotated(manifest, CONFIRM, "true");
        }
        let mut steps = vec![Step::Wait(Wait::Idle), self.declare(manifest), Step::Wait(Wait::Idle)];
        if self.sometimes(Group::Failures, 50) {
            let resource = "persistentvolumes".to_owned();
            steps.insert(1, Step::Inject(Fault::Unreadable { resource, seconds: 2 }));
        }
        if self.has(Group::Holds) {
            steps.push(self.decision(id));
        }
        steps
    }

    /// Returns the step that decides about the objects that a present parent of some kinds holds.
    pub fn decide(&mut self, kinds: &[&str]) -> Vec<Step> {
        self.pick_present(kinds).map(|id| self.decision(id)).into_iter().collect()
    }

    fn decision(&mut self, id: Id) -> Step {
        let decision = self.dice.pick(&[Decision::Delete, Decision::DeleteOne, Decision::Release]);
        Step::Do(self.author_of(&id), Operation::Decide(id, decision))
    }

    fn cascade(&mut self) -> Cascade {
        if self.sometimes(Group::Foreground, 60) {
            Cascade::Foreground
        } else if self.sometimes(Group::Orphaning, 40) {
            Cascade::Orphan
        } else {
            Cascade::Background
        }
    }
}
