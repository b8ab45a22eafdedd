//! Neither healing nor a rollback changes the replicas that an autoscaler has set. Only a new version or a restart may.

use super::declarations::is_ready;
use super::{Facts, Invariant};
use crate::id::{Id, uid};
use crate::scenario::Operation;
use crate::user::Accepted;
use std::collections::BTreeMap;

#[derive(Default)]
pub struct Autoscalers {
    scaled: BTreeMap<Id, Scale>,
}

struct Scale {
    uid: String,
    replicas: u64,
}

impl Invariant for Autoscalers {
    fn operation(&mut self, &Facts { state, ledger, .. }: &Facts, operation: &Operation, accepted: &Accepted) {
        match operation {
            Operation::Tamper(id, patch) => {
                let Some(replicas) = patch["spec"]["replicas"].as_u64() else { return };
                self.scaled.remove(id);
                let has_autoscaler = state.get(&id.sibling("HorizontalPodAutoscaler", &id.name)).is_some();
                if has_autoscaler && ledger.is_calm && ledger.parents(id).all(|parent| is_ready(state, parent)) {
                    self.scaled.insert(id.clone(), Scale { uid: uid(&accepted.seen).to_owned(), replicas });
                }
            }
            Operation::Apply(_) | Operation::Sync(_) | Operation::Restart(_) => {
                let edited = operation.id();
                self.scaled.retain(|id, _| ledger.parents(id).all(|parent| *parent != edited));
            }
            _ => {}
        }
    }

    fn calm(&mut self, &Facts { state, report, .. }: &Facts) {
        for (id, scale) in &self.scaled {
            let Some(workload) = state.get(id).filter(|workload| uid(workload) == scale.uid) else { continue };
            report.count("checked autoscaler");
            let replicas = &workload["spec"]["replicas"];
            if *replicas != scale.replicas {
                let detail = format!("{id} has {replicas} replicas, not the autoscaler's {}", scale.replicas);
                report.violate("autoscaler overruled: Deployment", detail);
            }
        }
    }
}
