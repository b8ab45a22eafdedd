//! The Pods of a workload, and the reasons why they are not ready.

use client::resources::PODS;
use object::{Value, map};

use crate::api::metadata::Object;
use crate::api::pod::containers;
use crate::api::spec::list;
use crate::health::diagnosis::Diagnosis;
use crate::health::pods::{MAX_READ, belongs_to, diagnose, selection};
use crate::health::rejection;
use crate::ops::clusters::{Clusters, Unreadable, in_time, key};
use crate::tracker::Entry;

/// The most Pods that a result has for one workload.
const MAX_SHOWN: usize = 50;

/// The Pods of one workload.
#[derive(Default)]
pub(super) struct Pods {
    /// The Pods, least healthy first.
    pub shown: Vec<Value>,
    /// The number of further Pods.
    pub omitted: usize,
    /// The diagnosis of the least healthy Pod.
    pub worst: Option<Diagnosis>,
    /// The reason why the list is incomplete.
    pub message: String,
}

/// Lists the Pods of a live object. Returns `None` if it is no workload.
pub(super) async fn of(clusters: Clusters<'_>, entry: &Entry, workload: &Value) -> Option<Pods> {
    let params = selection(workload)?;
    let listed = in_time(async {
        let client = clusters.fleet.client_as(&entry.cluster, None)?;
        let mut listed = client.api(&PODS).list(workload.namespace(), &params).await?;
        listed.items.retain(|pod| belongs_to(pod, workload));
        let worst = rejection::or_worst_pod(&client, workload, &listed.items).await;
        Ok((listed, worst))
    });
    let (listed, worst) = match listed.await {
        Ok(listed) => listed,
        Err(Unreadable::NotVisible(message) | Unreadable::Failed(message)) => {
            return Some(Pods { message, ..Pods::default() });
        }
    };
    let mut all: Vec<(Diagnosis, &Value)> = listed.items.iter().map(|pod| (diagnose(pod), pod)).collect();
    all.sort_by_key(|(diagnosis, _)| std::cmp::Reverse(diagnosis.state));
    let is_complete = listed.continue_token.is_empty();
    Some(Pods {
        shown: all.iter().take(MAX_SHOWN).map(|(diagnosis, pod)| describe(entry, pod, diagnosis)).collect(),
        omitted: all.len().saturating_sub(MAX_SHOWN),
        worst,
        message: if is_complete { String::new() } else { format!("only the first {MAX_READ} Pods were read") },
    })
}

fn describe(workload: &Entry, pod: &Value, diagnosis: &Diagnosis) -> Value {
    let identity = keeper::Identity::of(pod).unwrap_or_default();
    let ready = containers(pod).filter(|container| container.is_ready && !container.is_init).count();
    map! {
        "key" => key(&Entry { identity, cluster: workload.cluster.clone(), ..Entry::default() }),
        "uid" => pod.uid(),
        "health" => diagnosis.state,
        "phase" => pod.phase().unwrap_or_default(),
        "reason" => diagnosis.reason.as_str(),
        "message" => diagnosis.message.as_str(),
        "ready" => format!("{ready}/{}", list(pod, &["spec", "containers"]).len()),
        "restarts" => containers(pod).map(|container| container.restarts).fold(0, i64::saturating_add),
        "node" => pod.str_at(&["spec", "nodeName"]).unwrap_or_default(),
        "created" => pod.creation_timestamp(),
    }
    .into()
}
