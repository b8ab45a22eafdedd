//! An approval covers only the objects that it named.

use super::{Facts, Invariant};
use crate::id::{APPLICATION, Id, annotation, items, label, marks, text, uid};
use crate::scenario::Operation;
use crate::state::Commit;
use crate::user::Accepted;
use std::collections::BTreeSet;

/// A ConfigMap with `data.gate` is written only after that step was approved in a run of the same `data.release`.
#[derive(Default)]
pub struct Gates {
    /// Pairs of a step and a release.
    approved: BTreeSet<(String, String)>,
}

impl Invariant for Gates {
    fn operation(&mut self, &Facts { state, .. }: &Facts, operation: &Operation, accepted: &Accepted) {
        let Some(step) = &accepted.step else { return };
        let run = text(&accepted.seen, "/status/workflow/appRevision");
        let (name, _hash) = run.split_once(':').unwrap_or((run, ""));
        let application = operation.id();
        for (id, revision) in state.of_kind("ApplicationRevision") {
            let is_own = id.namespace == application.namespace && label(revision, APPLICATION) == application.name;
            if !is_own || id.name != name && revision["metadata"]["annotations"]["app.oam.dev/publishVersion"] != run {
                continue;
            }
            for component in items(revision, "/spec/application/spec/components") {
                let release = text(component, "/properties/objects/0/data/release");
                self.approved.insert((step.clone(), release.to_owned()));
            }
        }
    }

    fn commit(&mut self, &Facts { report, .. }: &Facts, commit: &Commit) {
        let Some(object) = commit.after.as_deref().filter(|_| commit.id.kind == "ConfigMap") else { return };
        let (step, release) = (text(object, "/data/gate"), text(object, "/data/release"));
        if step.is_empty() {
            return;
        }
        report.count("checked workflow approval");
        if !self.approved.contains(&(step.to_owned(), release.to_owned())) {
            let detail = format!("{} has release {release}, whose step {step} nobody approved", commit.id);
            report.violate("unapproved: workflow step", detail);
        }
    }
}

/// A permit's RoleBinding is created only while the permit that was approved exists, unless its template approves it.
#[derive(Default)]
pub struct Permits {
    approved: BTreeSet<String>,
}

impl Invariant for Permits {
    fn operation(&mut self, _: &Facts, operation: &Operation, accepted: &Accepted) {
        if matches!(operation, Operation::Approve(..)) {
            self.approved.insert(uid(&accepted.seen).to_owned());
        }
    }

    fn commit(&mut self, &Facts { state, ledger, report }: &Facts, commit: &Commit) {
        let Commit { id, before: None, after: Some(binding) } = commit else { return };
        let permit = id.name.strip_prefix("granted-by-").unwrap_or(annotation(binding, marks::PERMIT));
        let template = state.get(&Id::new("GlobalResourcePermitTemplate", permit));
        if id.kind != "RoleBinding"
            || ledger.is_restoring
            || template.is_none_or(|it| it["spec"]["approvals"]["auto"] == true)
        {
            return;
        }
        report.count("checked permit approval");
        let permit = Id { kind: "ResourcePermit".to_owned(), namespace: id.namespace.clone(), name: permit.to_owned() };
        if !state.get(&permit).is_some_and(|permit| self.approved.contains(uid(permit))) {
            report.violate(
                "unapproved: permit",
                format!("{id} was created, but {permit} is not the one that was approved"),
            );
        }
    }
}
