//! Pods that wait with a reason.

use super::{Kind, LONG_WAIT, Problem};
use crate::analysis::ObjectRef;
use crate::analysis::call::{change_of, is_workload, new_text, starts_deletion};
use crate::record::{Action, Change, Effect};
use serde::Deserialize;
use std::collections::{BTreeMap, HashMap};

const SCHEDULED: &str = "status.conditions[type=PodScheduled]";
/// The reasons for which every container waits at first.
const STARTING: [&str; 2] = ["ContainerCreating", "PodInitializing"];
/// The length of the longest chain of built-in owners, such as a ReplicaSet and its Deployment.
const MAX_OWNERS: usize = 2;

#[derive(Default)]
pub(super) struct Pods {
    /// The Pods that are not terminating, by UID.
    pods: HashMap<String, Pod>,
    /// The workloads by UID, each with the UID of its owner.
    workloads: HashMap<String, (ObjectRef, String)>,
    /// The problems of the Pods that were deleted after a long wait.
    deleted: Vec<Problem>,
}

#[derive(Default)]
struct Pod {
    object: ObjectRef,
    owners: Vec<ObjectRef>,
    created: i64,
    is_bound: bool,
    /// The waits, by the path of their container status or condition.
    waits: BTreeMap<String, Wait>,
    /// The last FailedMount Event. The Pod's status does not have this cause.
    mount: Option<Wait>,
}

#[derive(Default)]
struct Wait {
    reason: String,
    message: String,
}

impl Pods {
    pub fn observe(&mut self, time: i64, effect: &Effect) {
        match (effect.group.as_str(), effect.resource.as_str(), effect.action) {
            ("", "pods", _) => self.pod(time, effect),
            ("", "events", Action::Created) => self.event(effect),
            (_, _, Action::Created) if is_workload(effect) => {
                self.workloads.insert(effect.uid.clone(), (ObjectRef::of(effect), effect.owner.clone()));
            }
            (_, _, Action::Deleted) => drop(self.workloads.remove(&effect.uid)),
            _ => {}
        }
    }

    pub fn problems(self) -> impl Iterator<Item = Problem> {
        self.pods.into_values().filter_map(Pod::problem).chain(self.deleted)
    }

    fn pod(&mut self, time: i64, effect: &Effect) {
        if effect.action == Action::Deleted || starts_deletion(effect) {
            let pod = self.pods.remove(&effect.uid).filter(|pod| time.saturating_sub(pod.created) >= LONG_WAIT);
            if let Some(mut problem) = pod.and_then(Pod::problem) {
                problem.details.push("the Pod waited until it was deleted".to_owned());
                self.deleted.push(problem);
            }
            return;
        }
        let new = || Pod { object: ObjectRef::of(effect), created: time, ..Pod::default() };
        let pod = self.pods.entry(effect.uid.clone()).or_insert_with(new);
        if pod.owners.len() < MAX_OWNERS && self.workloads.contains_key(&effect.owner) {
            let owners = std::iter::successors(self.workloads.get(&effect.owner), |(_, uid)| self.workloads.get(uid));
            pod.owners = owners.take(MAX_OWNERS).map(|(owner, _)| owner.clone()).collect();
        }
        pod.is_bound |= change_of(effect, "spec.nodeName").is_some();
        effect.changes.iter().for_each(|change| pod.apply(change));
    }

    fn event(&mut self, effect: &Effect) {
        if let Some(reason @ "FailedMount") = new_text(effect, "reason")
            && let Some(pod) = new_text(effect, "involvedObject.uid").and_then(|uid| self.pods.get_mut(uid))
        {
            let message = change_of(effect, "message").and_then(|change| change.new.as_deref()).unwrap_or_default();
            pod.mount = Some(Wait { reason: reason.to_owned(), message: leading_string(message) });
        }
    }
}

impl Pod {
    fn apply(&mut self, change: &Change) {
        // A new Pod has a condition only if it has scheduling gates.
        let path = if change.path == "status.conditions" { SCHEDULED } else { &change.path };
        let Some((item, field)) = path.find(']').map(|end| path.split_at(end + 1)) else { return };
        let lists = ["status.containerStatuses[", "status.initContainerStatuses[", SCHEDULED];
        if !lists.iter().any(|list| item.starts_with(list)) {
            return;
        }
        let (value, wait) = (change.new.as_deref().unwrap_or_default(), self.waits.entry(item.to_owned()).or_default());
        match field {
            "" => {
                let state = if item == SCHEDULED { value } else { after_key(value, "waiting") };
                let [reason, message] = ["reason", "message"].map(|key| leading_string(after_key(state, key)));
                *wait = Wait { reason, message };
            }
            ".reason" | ".state.waiting.reason" => wait.reason = leading_string(value),
            ".message" | ".state.waiting.message" => wait.message = leading_string(value),
            _ => {}
        }
        if wait.reason.is_empty() && wait.message.is_empty() {
            self.waits.remove(item);
        }
    }

    fn problem(mut self) -> Option<Problem> {
        if self.is_bound {
            self.waits.remove(SCHEDULED);
        }
        let mount = self.mount.filter(|_| !self.waits.is_empty());
        let wait = self.waits.into_values().find(|wait| !STARTING.contains(&wait.reason.as_str())).or(mount)?;
        let owner = self.owners.last().map(|owner| format!("owner: {owner}"));
        Some(Problem {
            kind: Kind::WaitingPod,
            // The reason follows the message, so the trace can have cut it off.
            subject: if wait.reason.is_empty() { "Waiting".to_owned() } else { wait.reason },
            client: None,
            object: self.object,
            owners: self.owners,
            cause: wait.message.clone(),
            details: owner.into_iter().chain(Some(wait.message).filter(|message| !message.is_empty())).collect(),
            advice: "The Pod cannot become ready. Correct its template, or create what it needs.",
        })
    }
}

/// Returns the text after a key in JSON, which cannot be parsed whole because it may be cut.
fn after_key<'a>(json: &'a str, key: &str) -> &'a str {
    json.split_once(&format!("\"{key}\":")).map_or("", |(_, rest)| rest)
}

/// Returns the JSON string at the start of a text, or the text itself if that string is cut.
fn leading_string(json: &str) -> String {
    String::deserialize(&mut serde_json::Deserializer::from_str(json)).unwrap_or_else(|_| json.to_owned())
}
