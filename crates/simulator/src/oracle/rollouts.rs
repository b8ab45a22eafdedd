//! The outcome of a rollout is written once, and is true. A version that misses its deadline is rolled back, and no other.
//! A paused Application is left alone.

use super::declarations::{is_paused, is_ready, never_starts};
use super::{Facts, Invariant};
use crate::id::{APPLICATION, AUTO_ROLLBACK, EDITED, HOLD, Id, annotation, condition, items, label, text, uid};
use crate::scenario::Semantics;
use crate::state::{Commit, State};
use serde_json::Value;
use std::collections::BTreeSet;

const RECORD: &str = "app.stanchion.dev/rollouts";

#[derive(Default)]
pub struct Rollouts {
    /// The UIDs of the Applications that have had a working version at a calm moment.
    proven: BTreeSet<String>,
    /// The Applications that have been paused since a calm moment.
    paused: BTreeSet<Id>,
}

impl Invariant for Rollouts {
    fn commit(&mut self, facts: &Facts, commit: &Commit) {
        let id = &commit.id;
        let Some(object) = commit.after.as_deref() else {
            self.paused.remove(id);
            return;
        };
        let is_frozen = || self.paused.contains(&id.sibling("Application", label(object, APPLICATION)));
        match id.kind.as_str() {
            "ApplicationRevision" => check_record(facts, commit, object),
            "Application" if !is_paused(object) => _ = self.paused.remove(id),
            "ConfigMap" if commit.changes("/data") && object["data"]["version"] != EDITED && is_frozen() => {
                facts.report.violate("written during a pause: ConfigMap", format!("{id} has changed"));
            }
            _ => {}
        }
    }

    fn calm(&mut self, &Facts { state, ledger, .. }: &Facts) {
        for (id, application) in state.of_kind("Application") {
            self.paused.extend(is_paused(application).then(|| id.clone()));
            let has_run = ledger.images(id).all(|image| ledger.started.contains(image));
            if has_run && is_ready(state, id) && condition(application, "Ready") == "True" {
                self.proven.insert(uid(application).to_owned());
            }
        }
    }

    fn recovered(&mut self, &Facts { state, ledger, report }: &Facts) {
        let guarded = state.of_kind("Application").filter(|(_, it)| !annotation(it, AUTO_ROLLBACK).is_empty());
        for (id, application) in guarded.filter(|(id, it)| state.living(id).is_some() && !is_paused(it)) {
            report.count("checked automatic rollback");
            let workloads = ledger.declarations_of(id).filter(|it| it.id.kind == "Deployment");
            let is_down = workloads.filter_map(|it| state.get(&it.id)).any(never_starts);
            if is_down && self.proven.contains(uid(application)) && !is_insisted_on(state, id, application) {
                report.violate("not rolled back: Application", format!("{id} stays at a version that cannot start"));
            }
            // A fault can delay a good version beyond its deadline.
            if !annotation(application, HOLD).is_empty() && !has_failing_component(application) && !report.has_faults()
            {
                report.violate("rolled back without a cause: Application", format!("{id} holds back a good version"));
            }
        }
    }
}

/// Returns whether the spec of an Application has a workload that never starts.
pub fn has_failing_component(application: &Value) -> bool {
    items(application, "/spec/components").iter().flat_map(|it| items(it, "/properties/objects")).any(never_starts)
}

/// Returns whether a user has deployed a version again that the manager has rolled back, which it does only once.
fn is_insisted_on(state: &State, id: &Id, application: &Value) -> bool {
    let revision = state.get(&id.sibling("ApplicationRevision", text(application, "/status/latestRevision/name")));
    annotation(application, HOLD).is_empty() && revision.into_iter().flat_map(record).any(|it| it["reverted"] == true)
}

fn check_record(&Facts { ledger, report, .. }: &Facts, Commit { id, before, .. }: &Commit, revision: &Value) {
    let entries = record(revision);
    for earlier in before.iter().flat_map(|before| record(before)).filter(|it| !text(it, "/outcome").is_empty()) {
        report.count("checked rollout");
        if entries.iter().any(|it| it["started"] == earlier["started"] && it["outcome"] != earlier["outcome"]) {
            report.violate("outcome rewritten: rollout", format!("{id} no longer shows {}", earlier["outcome"]));
        }
    }
    let application = &revision["spec"]["application"];
    // Otherwise a version succeeds without its Pods.
    let awaits_pods = ledger.semantics == Semantics::V0_5 || !annotation(application, AUTO_ROLLBACK).is_empty();
    if awaits_pods && has_failing_component(application) && entries.iter().any(|it| it["outcome"] == "succeeded") {
        report.violate("false success: rollout", format!("{id} has succeeded, although its Pods cannot start"));
    }
}

fn record(revision: &Value) -> Vec<Value> {
    serde_json::from_str(annotation(revision, RECORD)).unwrap_or_default()
}
