//! A parent that nothing hinders succeeds. The other oracles check only a success that is reported, which a controller that does
//! nothing would pass.

use super::declarations::{Cluster, Declaration, is_paused, is_ready};
use super::delivery::is_writable;
use super::{Facts, Invariant};
use crate::generate::manifests::CLAIM_SIZE;
use crate::id::{
    APPLICATION, CLAIM, HOLD, Id, MANAGED_BY, WAITING, annotation, condition, is_terminating, label, marks, text,
};
use crate::scenario::{Cascade, Operation};
use crate::state::Commit;
use crate::user::Accepted;
use serde_json::Value;
use std::collections::BTreeSet;

/// Parts of the manifests that are forbidden, or whose Pods never start, fail or hang.
const DEFECTS: [&str; 4] = [marks::FORBIDDEN, WAITING, "simulated.stanchion.dev/exit-code", "86400s"];
const PARENTS: [&str; 5] = ["Application", "TenantResource", "GlobalTenantResource", "Tenant", "ResourcePool"];

#[derive(Default)]
pub struct Progress {
    /// The Applications that have met an obstacle since their last edit. A workflow that has failed does not run again.
    hindered: BTreeSet<Id>,
    /// The Applications that have left their objects behind. The state does not show those in a member cluster.
    orphaned: BTreeSet<Id>,
}

impl Progress {
    fn note_obstacles(&mut self, facts: &Facts, is_affected: impl Fn(&Declaration) -> bool) {
        let is_hindered = |declaration: &&Declaration| match declaration.cluster {
            Cluster::Local => is_obstructed(facts, declaration),
            Cluster::Member => self.orphaned.contains(&declaration.item.parent),
        };
        let all = facts.ledger.declarations.iter();
        let of_applications = all.filter(|it| it.item.parent.kind == "Application" && is_affected(it));
        self.hindered.extend(of_applications.filter(is_hindered).map(|it| it.item.parent.clone()));
    }
}

impl Invariant for Progress {
    fn operation(&mut self, _: &Facts, _: &Operation, accepted: &Accepted) {
        let orphaned = accepted.deleted.iter().filter(|(_, cascade)| *cascade == Cascade::Orphan);
        self.orphaned.extend(orphaned.map(|(object, _)| Id::of(object)));
    }

    fn commit(&mut self, facts: &Facts, commit: &Commit) {
        let id = &commit.id;
        if id.kind == "Application" && commit.changes("/spec") {
            self.hindered.remove(id);
            let spec = commit.after.as_deref().map(|it| it["spec"].to_string());
            self.hindered.extend(spec.is_some_and(|spec| has_defect(&spec)).then(|| id.clone()));
        }
        self.note_obstacles(facts, |declaration| declaration.id == *id);
    }

    fn declared(&mut self, facts: &Facts) {
        self.note_obstacles(facts, |_| true);
    }

    fn recovered(&mut self, facts: &Facts) {
        let &Facts { state, ledger, report } = facts;
        self.note_obstacles(facts, |_| true);
        let violate = |id: &Id, why: &str| report.violate(format!("no progress: {}", id.kind), format!("{id} {why}"));
        let parents = PARENTS.into_iter().flat_map(|kind| state.of_kind(kind));
        // A restored parent can wait a day for its objects.
        for (id, parent) in parents.filter(|(_, it)| !is_terminating(it) && !is_paused(it) && !ledger.was_restored) {
            report.count("checked progress");
            if id.kind == "Application" && !self.hindered.contains(id) && !rests(parent) && !is_ready(state, id) {
                violate(id, &format!("has nothing to wait for, but is {}", parent["status"]["status"]));
            }
            if ["Tenant", "ResourcePool"].contains(&id.kind.as_str()) && condition(parent, "Ready") != "True" {
                violate(id, "is not Ready");
            }
            let is_cordoned = id.kind.ends_with("TenantResource") && parent["spec"]["cordoned"] == true;
            if !is_cordoned && parent["status"]["observedGeneration"] != parent["metadata"]["generation"] {
                violate(id, "has a status for an earlier spec");
            }
        }
        for (id, permit) in state.of_kind("ResourcePermit").filter(|(id, _)| !ledger.is_doomed(state, id)) {
            if ["", "Approved"].contains(&text(permit, "/status/phase")) {
                violate(id, "is neither prepared nor activated");
            }
        }
    }
}

/// Returns whether an Application waits for an approval, or runs another version than that of its spec.
fn rests(application: &Value) -> bool {
    application["status"]["status"] == "workflowSuspending"
        || condition(application, "EditPinned") == "True"
        || !annotation(application, HOLD).is_empty()
}

/// Returns whether a manifest cannot succeed, or may not because it resizes a claim.
fn has_defect(manifest: &str) -> bool {
    let resizes = manifest.split(r#""storage":""#).skip(1).any(|size| !size.starts_with(CLAIM_SIZE));
    resizes || DEFECTS.iter().any(|defect| manifest.contains(defect))
}

/// Returns whether an Application cannot apply an object now, or that cannot become healthy.
fn is_obstructed(facts: &Facts, declaration: &Declaration) -> bool {
    let Declaration { id, item, .. } = declaration;
    let Some(object) = facts.state.get(id) else { return !is_writable(facts, declaration) };
    let is_foreign = label(object, APPLICATION) != item.parent.name || !label(object, MANAGED_BY).is_empty();
    // A claim cannot shrink, and the template of a Job cannot change.
    let is_fixed = id.kind == CLAIM && text(object, "/spec/resources/requests/storage") != CLAIM_SIZE
        || id.kind == "Job" && has_defect(&object["spec"].to_string());
    let is_stopped = is_terminating(object) || object["spec"]["paused"] == true;
    is_foreign || is_fixed || is_stopped || !is_writable(facts, declaration)
}
