//! The history of the declarations and of the users' deletions.
//!
//! A controller may act on any state since the last calm moment. The ledger therefore remembers whether an object was
//! deletable at some time since then, and forgets that at the next calm moment.

use super::declarations::{Cluster, Condition, Declaration, INPUT_KINDS, declarations, has_release, is_ready, orphans};
use super::obstacles::{End, Obstacle, Record, Standing, obstacle};
use crate::id::{CLAIM, HOLD, Id, MANAGED_BY, ROLLBACKS, TENANT, annotation, is_terminating, items, label, text, uid};
use crate::scenario::{Cascade, Operation, Semantics};
use crate::state::{Commit, State};
use crate::user::{Accepted, FIELD_MANAGERS};
use serde_json::Value;
use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;

/// The parts of an input on which the declarations or the obstacles depend.
const INPUT_FIELDS: [&str; 6] = [
    "/metadata/labels",
    "/metadata/annotations",
    "/metadata/deletionTimestamp",
    "/status/phase",
    "/spec",
    "/properties",
];

pub struct Ledger {
    pub semantics: Semantics,
    pub declarations: Vec<Declaration>,
    /// Whether nothing has happened since the last calm moment.
    pub is_calm: bool,
    pub is_restoring: bool,
    pub was_restored: bool,
    /// Whether an Application has had a Helm release.
    pub has_had_chart: bool,
    /// The images that a ready Pod has had. Each version has its own.
    pub started: BTreeSet<String>,
    entries: BTreeMap<Id, Entry>,
    /// The UIDs of the objects that users have deleted or approved for deletion, and of the namespaces of such Tenants.
    condemned: BTreeSet<String>,
    /// The UIDs of the Applications that users have deleted with `--cascade=orphan`.
    orphaned: BTreeSet<String>,
    /// The Applications whose spec was last changed by a rollback.
    rolled_back: BTreeSet<Id>,
    /// The claims and ConfigMaps that a user has created, which a parent can only adopt.
    foreign: BTreeSet<Id>,
    /// The names of the unmanaged objects that were deleted while they made a condition false. No watch covers those.
    unwatched: BTreeSet<Id>,
}

/// The history of one name in the local cluster.
pub struct Entry {
    /// The records of the parents that have declared the object.
    pub records: BTreeMap<Id, Record>,
    /// The present obstacle to a deletion, unless there was a moment without one.
    pub obstacle: Option<Obstacle>,
    /// Whether a parent has ever had a reason to leave the present object behind.
    pub may_remain: bool,
    /// Whether a policy has kept the present object, or a restore may have lost its record.
    pub was_kept: bool,
}

impl Ledger {
    pub fn new(semantics: Semantics) -> Self {
        Ledger {
            semantics,
            declarations: Vec::new(),
            is_calm: false,
            is_restoring: false,
            was_restored: false,
            has_had_chart: false,
            started: BTreeSet::new(),
            entries: BTreeMap::new(),
            condemned: BTreeSet::new(),
            orphaned: BTreeSet::new(),
            rolled_back: BTreeSet::new(),
            foreign: BTreeSet::new(),
            unwatched: BTreeSet::new(),
        }
    }

    pub fn entries(&self) -> impl Iterator<Item = (&Id, &Entry)> {
        self.entries.iter()
    }

    /// Returns what a parent declares in its own cluster.
    pub fn declarations_of<'a>(&'a self, parent: &'a Id) -> impl Iterator<Item = &'a Declaration> {
        self.declarations.iter().filter(move |it| it.item.parent == *parent && it.cluster == Cluster::Local)
    }

    /// Returns the images among those declarations.
    pub fn images<'a>(&'a self, parent: &'a Id) -> impl Iterator<Item = &'a str> {
        let fields = self.declarations_of(parent).flat_map(|it| &it.item.content);
        fields.filter(|(pointer, _)| pointer.ends_with("/image")).filter_map(|(_, image)| image.as_str())
    }

    /// Returns the parents that have declared an object and may still manage it.
    pub fn parents(&self, id: &Id) -> impl Iterator<Item = &Id> + use<'_> {
        self.entries.get(id).into_iter().flat_map(|entry| entry.records.keys())
    }

    /// Returns the kind of an object's parent, for the signature of a violation.
    pub fn family(&self, id: &Id) -> &str {
        self.parents(id).next().map_or("no parent", |parent| &parent.kind)
    }

    /// Returns why no parent may delete an object as data.
    pub fn obstacle(&self, id: &Id) -> Option<Obstacle> {
        let entry = self.entries.get(id).filter(|_| !self.foreign.contains(id));
        entry.map_or(Some(Obstacle::Foreign), |entry| entry.obstacle)
    }

    /// Returns whether a parent that still declares an object has certainly applied it.
    pub fn is_managed(&self, id: &Id) -> bool {
        let mut records = self.entries.get(id).into_iter().flat_map(|entry| entry.records.values());
        records.any(|record| record.is_applied && record.end.is_none())
    }

    /// Returns whether a restore may have lost the record of an object that still has the labels of its parent.
    pub fn may_be_forgotten(&self, id: &Id) -> bool {
        self.was_restored && self.entries.get(id).is_some_and(|entry| entry.was_kept)
    }

    /// Returns whether a replication or its object can depend on a change that only a resync notices. A condition has become
    /// true, or a restore has brought back the permissions of a ServiceAccount.
    pub fn awaits_resync(&self, state: &State, id: &Id) -> bool {
        let has_account = |parent: &Id| state.get(parent).is_some_and(|it| it["spec"]["serviceAccount"].is_object());
        self.unwatched.contains(id) || self.was_restored && (has_account(id) || self.parents(id).any(has_account))
    }

    /// Returns whether a user has requested the deletion of the object with this UID.
    pub fn is_condemned(&self, uid: &str) -> bool {
        self.condemned.contains(uid)
    }

    /// Returns whether the namespace of an object is gone, is being deleted, or is about to be.
    pub fn is_doomed(&self, state: &State, id: &Id) -> bool {
        let namespace = state.living(&Id::new("Namespace", &id.namespace));
        !id.namespace.is_empty() && namespace.is_none_or(|namespace| self.is_condemned(uid(namespace)))
    }

    pub fn is_rolled_back(&self, application: &Id) -> bool {
        self.rolled_back.contains(application)
    }

    pub fn operation(&mut self, state: &State, operation: &Operation, accepted: &Accepted) {
        self.is_calm &= matches!(operation, Operation::Preview(_));
        for (object, cascade) in &accepted.deleted {
            let uid = uid(object).to_owned();
            match (text(object, "/kind"), cascade) {
                ("Tenant", Cascade::Orphan) => {}
                ("Application", Cascade::Orphan) if !self.is_condemned(&uid) => _ = self.orphaned.insert(uid),
                // The request still applies to the objects that the earlier deletion has not reached.
                ("Application", Cascade::Orphan) => {
                    for entry in self.entries.values_mut() {
                        entry.may_remain |= entry.records.values().any(|record| record.item.parent_uid == uid);
                    }
                }
                _ => {
                    self.orphaned.remove(&uid);
                    self.condemned.insert(uid);
                }
            }
        }
        self.condemn_members(state);
    }

    /// Notes a commit, and returns whether it may have changed the declarations.
    pub fn commit(&mut self, state: &State, commit: &Commit) -> bool {
        let Commit { id, before, after } = commit;
        self.is_calm = false;
        if let Some(pod) = after.as_deref().filter(|it| it["status"]["containerStatuses"][0]["ready"] == true) {
            self.started.insert(text(pod, "/spec/containers/0/image").to_owned());
        }
        if self.is_restoring {
            return false;
        }
        match (before, after) {
            (None, Some(object)) if [CLAIM, "ConfigMap"].contains(&id.kind.as_str()) && is_from_user(object) => {
                _ = self.foreign.insert(id.clone())
            }
            (Some(object), None) => {
                self.foreign.remove(id);
                let is_skipped =
                    self.declarations.iter().any(|it| it.id == *id && it.item.policy.condition == Condition::Once);
                self.unwatched.extend((is_skipped && label(object, MANAGED_BY).is_empty()).then(|| id.clone()));
                if let Some(entry) = self.entries.get_mut(id) {
                    entry.may_remain = entry.records.values().any(leaves_objects);
                    entry.was_kept &= entry.may_remain;
                    entry.records.values_mut().for_each(|record| record.is_applied = false);
                }
            }
            _ => {}
        }
        let is_input = INPUT_KINDS.contains(&id.kind.as_str()) || id.kind == "Secret" && id.namespace == "vela-system";
        let changes_input = is_input && INPUT_FIELDS.iter().any(|field| commit.changes(field));
        if changes_input {
            self.note_input(state, commit);
        }
        changes_input
    }

    /// Forgets the states on which no controller can act any more.
    pub fn calm(&mut self, state: &State) {
        self.is_calm = true;
        // An Application whose version has not succeeded can still prune for an earlier one.
        let is_unfinished = |id: &Id| id.kind == "Application" && state.get(id).is_some() && !is_ready(state, id);
        let parents: BTreeSet<&Id> = self.declarations.iter().map(|declaration| &declaration.item.parent).collect();
        let ready: BTreeSet<&Id> = parents.into_iter().filter(|parent| is_ready(state, parent)).collect();
        for Declaration { id, cluster, tenant, item } in &self.declarations {
            let is_applied = *cluster == Cluster::Local && ready.contains(&item.parent);
            let Some(entry) = self.entries.get_mut(id).filter(|_| is_applied) else { continue };
            // The parents that have withdrawn the object have handed it over to this one.
            entry
                .records
                .retain(|parent, record| record.end.is_none() || *parent == item.parent || is_unfinished(parent));
            if let Some(record) = entry.records.get_mut(&item.parent) {
                record.keeps = item.policy.keeps;
                record.is_applied = true;
                record.tenants = BTreeSet::from([tenant.clone()]);
            }
        }
        for entry in self.entries.values_mut().filter(|entry| entry.obstacle.is_none()) {
            if !entry.records.keys().any(is_unfinished) {
                entry.obstacle = Some(Obstacle::Declared);
            }
        }
        self.update_obstacles(state);
    }

    pub fn begin_restore(&mut self) {
        self.is_restoring = true;
        self.foreign.clear();
        self.rolled_back.clear();
    }

    pub fn end_restore(&mut self, state: &State) {
        self.is_restoring = false;
        self.was_restored = true;
        self.update_records(state, End::Edit, None);
        // A backup has no inventory of a permit, or of the objects that a replication was about to delete.
        let is_forgotten = |(parent, record): (&Id, &Record)| parent.kind == "ResourcePermit" || record.end.is_some();
        for entry in self.entries.values_mut() {
            entry.may_remain |= entry.records.iter().any(is_forgotten);
            entry.was_kept |= entry.records.iter().any(is_forgotten);
        }
        self.update_obstacles(state);
    }

    fn note_input(&mut self, state: &State, commit: &Commit) {
        let id = &commit.id;
        let [old, new] = [&commit.before, &commit.after].map(|it| it.as_deref().map(|it| annotation(it, ROLLBACKS)));
        // A hold leaves the spec, and so the declarations, as they are.
        let is_held = commit.after.as_deref().is_some_and(|it| !annotation(it, HOLD).is_empty());
        let is_rollback = !is_held && old.is_some() && old != new && new.is_some_and(|record| !record.is_empty());
        let is_edit = !is_rollback && (commit.changes("/spec") || commit.deleted().is_some());
        if is_rollback {
            self.rolled_back.insert(id.clone());
        } else if is_edit {
            self.rolled_back.remove(id);
        }
        if id.kind == "Namespace" && commit.before.is_some() && commit.changes_label(TENANT) {
            // A parent that moves leaves its claims in another tenant too.
            let is_parted =
                |claim: &Id, entry: &Entry| entry.records.keys().chain([claim]).any(|it| it.namespace == id.name);
            let claims =
                self.entries.iter_mut().filter(|(claim, entry)| claim.kind == CLAIM && is_parted(claim, entry));
            claims.for_each(|(_, entry)| entry.may_remain = true);
        }
        if let Some(parent) = &commit.after {
            self.has_had_chart |= items(parent, "/spec/components").iter().any(|it| it["type"] == "helmchart");
            let approved = annotation(parent, "prune.stanchion.dev/approve").split(',');
            self.condemned.extend(approved.filter(|uid| !uid.is_empty()).map(str::to_owned));
            for (object, entry) in self.entries.iter_mut().filter(|(object, _)| orphans(parent, object)) {
                // A replication still renders for a deleted Tenant until its cache shows the deletion.
                let tenant = state.namespace(&object.namespace).map_or("", |namespace| label(namespace, TENANT));
                let is_departing = !tenant.is_empty() && state.living(&Id::new("Tenant", tenant)).is_none();
                if entry.records.contains_key(id) || is_departing {
                    (entry.may_remain, entry.was_kept) = (true, true);
                }
            }
        }
        let end = match id.kind.as_str() {
            "Namespace" | "Tenant" => End::Label,
            "Policy" => End::Policy,
            _ if is_rollback => End::Rollback,
            _ => End::Edit,
        };
        self.condemn_members(state);
        self.update_records(state, end, is_edit.then_some(id));
        self.update_obstacles(state);
    }

    fn condemn_members(&mut self, state: &State) {
        for (_, tenant) in state.of_kind("Tenant") {
            if self.is_condemned(uid(tenant)) {
                let is_owned = |it: &Value| text(it, "/metadata/ownerReferences/0/uid") == uid(tenant);
                let members = state.of_kind("Namespace").filter(|(_, namespace)| is_owned(namespace));
                self.condemned.extend(members.map(|(_, namespace)| uid(namespace).to_owned()));
            }
        }
    }

    /// Reads the declarations again. `end` is the cause of those that have gone, and `edited` a parent with a new spec.
    fn update_records(&mut self, state: &State, end: End, edited: Option<&Id>) {
        for (parent, record) in self.entries.values_mut().flat_map(|entry| &mut entry.records) {
            // A manager that has missed the earlier change attributes the removal to the edit.
            if record.end.is_none() || Some(parent) == edited {
                record.end = Some(end);
            }
            // A new parent of the same name has yet to adopt the object.
            record.is_applied &= state.get(parent).is_some();
            if let Some(owner) = state.living(parent).filter(|it| has_release(it, &record.item)) {
                uid(owner).clone_into(&mut Rc::make_mut(&mut record.item).parent_uid);
            }
        }
        self.declarations = declarations(state);
        for Declaration { id, cluster, tenant, item } in &self.declarations {
            // A rollback renders with recorded definitions, which the model does not know.
            let is_unknown = item.defined_by.is_some() && self.rolled_back.contains(&item.parent);
            if *cluster != Cluster::Local {
                continue;
            }
            let entry = self.entries.entry(id.clone()).or_insert_with(Entry::new);
            let record = entry.records.entry(item.parent.clone()).or_insert_with(|| Record {
                item: item.clone(),
                tenants: BTreeSet::new(),
                keeps: true,
                is_applied: false,
                end: None,
            });
            record.item = item.clone();
            record.keeps &= item.policy.keeps || item.is_pinned && record.is_applied;
            record.end = is_unknown.then_some(End::Rollback);
            if !record.tenants.contains(tenant) {
                record.tenants.insert(tenant.clone());
            }
            entry.may_remain |= leaves_objects(record);
            entry.was_kept |= item.policy.keeps;
        }
    }

    fn update_obstacles(&mut self, state: &State) {
        for (id, entry) in &mut self.entries {
            let mut obstacles = Vec::new();
            for (parent, record) in &entry.records {
                let is_deleted = state.get(parent).is_none_or(is_terminating);
                let is_orphaned = is_deleted && self.orphaned.contains(&record.item.parent_uid);
                let standing = Standing { is_orphaned, is_rolled_back: self.rolled_back.contains(parent) };
                obstacles.push(obstacle(state, self.semantics, id, record, standing));
            }
            let is_temporary = |obstacle: &Obstacle| matches!(obstacle, Obstacle::Declared | Obstacle::Cordoned);
            entry.may_remain |= !obstacles.iter().flatten().all(is_temporary);
            // Before 0.5, a parent knows of the other family's declaration only once that has been applied. Since then, it
            // orphans the object for a parent that cannot inherit it.
            let sees_all = self.semantics == Semantics::V0_5;
            let is_contended = entry.records.keys().zip(&obstacles).any(|(deleter, obstacle)| {
                let is_contender = |(parent, record): (&Id, &Record)| {
                    record.end.is_none() && [parent, deleter].iter().any(|id| id.kind == "Application")
                };
                obstacle.is_none() && entry.records.iter().any(is_contender)
            });
            entry.may_remain |= sees_all && is_contended;
            let is_declared_for = |deleter: &Id| {
                entry.records.iter().zip(&obstacles).any(|((parent, record), obstacle)| {
                    *obstacle == Some(Obstacle::Declared)
                        && (record.is_applied
                            || is_same_family(parent, deleter)
                            || sees_all && !is_permit(parent) && !is_permit(deleter))
                })
            };
            let mut deleters = entry.records.keys().zip(&obstacles).filter(|(_, obstacle)| obstacle.is_none());
            let present = if deleters.any(|(parent, _)| !is_declared_for(parent)) {
                None
            } else if obstacles.contains(&Some(Obstacle::Declared)) {
                Some(Obstacle::Declared)
            } else {
                obstacles.first().copied().flatten()
            };
            entry.obstacle = entry.obstacle.and(present);
        }
    }
}

impl Entry {
    fn new() -> Self {
        Entry { records: BTreeMap::new(), obstacle: Some(Obstacle::Declared), may_remain: false, was_kept: false }
    }
}

fn is_same_family(parent: &Id, other: &Id) -> bool {
    (parent.kind == "Application") == (other.kind == "Application")
}

fn is_permit(parent: &Id) -> bool {
    parent.kind == "ResourcePermit"
}

fn is_from_user(created: &Value) -> bool {
    FIELD_MANAGERS.contains(&text(created, "/metadata/managedFields/0/manager"))
}

/// Returns whether the policy of a record can leave an object behind.
fn leaves_objects(record: &Record) -> bool {
    let policy = record.item.policy;
    policy.keeps || policy.adopts || policy.condition != Condition::None
}
