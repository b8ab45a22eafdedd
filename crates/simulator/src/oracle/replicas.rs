//! A ReplicaSet or a Job never has more active Pods than it has requested, and a workload gets the Pods of its template.
//!
//! A controller that does not see its own writes creates a surplus, which it later deletes, so the final state hides it.

use super::declarations::{never_starts, selects};
use super::{Facts, Invariant};
use crate::id::{is_terminating, text, uid};
use crate::state::Commit;
use serde_json::Value;
use std::collections::BTreeMap;

#[derive(Default)]
pub struct Replicas {
    /// The highest count in any version of each owner, by its UID. The controller may still act on an old version.
    highest: BTreeMap<String, u64>,
}

fn owner(pod: &Value) -> &str {
    text(pod, "/metadata/ownerReferences/0/uid")
}

fn is_active(pod: &Value) -> bool {
    !is_terminating(pod) && !matches!(text(pod, "/status/phase"), "Succeeded" | "Failed")
}

impl Invariant for Replicas {
    fn commit(&mut self, &Facts { state, report, .. }: &Facts, commit: &Commit) {
        let Some(object) = commit.after.as_deref() else { return };
        if matches!(commit.id.kind.as_str(), "ReplicaSet" | "Job") {
            let wanted = object["spec"]["replicas"].as_u64().or(object["spec"]["parallelism"].as_u64());
            let highest = self.highest.entry(uid(object).to_owned()).or_default();
            *highest = wanted.unwrap_or_default().max(*highest);
        }
        let is_new_pod = commit.id.kind == "Pod" && commit.before.is_none();
        let Some(wanted) = self.highest.get(owner(object)).filter(|_| is_new_pod) else { return };
        report.count("checked surplus Pods");
        let active = state.of_kind("Pod").filter(|(_, pod)| owner(pod) == owner(object) && is_active(pod)).count();
        // Without the response, a controller cannot know the generated name of a Pod, and cannot wait for it.
        let lost = report.counter("fault LoseResponse");
        if active as u64 > wanted + lost {
            report.violate(
                "surplus Pods",
                format!("with {}, its owner has {active} Pods instead of {wanted}", commit.id),
            );
        }
    }

    fn recovered(&mut self, &Facts { state, ledger, report }: &Facts) {
        const IMAGE: &str = "/spec/containers/0/image";
        for (id, workload) in state.of_kind("Deployment").chain(state.of_kind("StatefulSet")) {
            let spec = &workload["spec"];
            if is_terminating(workload)
                || ledger.is_doomed(state, id)
                || spec["paused"] == true
                || never_starts(workload)
            {
                continue;
            }
            report.count("checked Pods of a workload");
            let pods = state.of_kind("Pod").filter(|(pod, _)| pod.namespace == id.namespace).map(|(_, pod)| pod);
            let pods = pods.filter(|pod| is_active(pod) && selects(&spec["selector"], pod));
            let images: Vec<&str> = pods.map(|pod| text(pod, IMAGE)).collect();
            if spec["replicas"] != images.len() || images.iter().any(|image| *image != text(&spec["template"], IMAGE)) {
                report.violate(format!("wrong Pods: {}", id.kind), format!("{id} runs {images:?}"));
            }
        }
    }
}
