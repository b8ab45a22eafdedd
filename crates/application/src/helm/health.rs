//! Finds the failing Pods of releases. Workflow steps do not wait for them; `healthStatus` and `options.wait` do that.

use client::ListParams;
use client::resources::PODS;
use object::Value;
use runtime::status::is_deleted;

use crate::api::names;
use crate::api::spec::{list, text};
use crate::dispatch::write::Writer;
use crate::dispatch::{Dispatcher, named};
use crate::tracker::Entry;

/// The most Pods that are read for one workload.
const MAX_PODS: u32 = 100;
/// The reasons for which a container waits during a normal start.
const STARTING: [&str; 2] = ["ContainerCreating", "PodInitializing"];

/// A workload of a release that is not ready.
pub(crate) struct Unready<'a> {
    pub entry: &'a Entry,
    /// Why one of its Pods fails. Without it, they may still be starting.
    pub failure: Option<String>,
}

/// Returns the workloads of releases that are known not to be ready.
pub(crate) async fn unready_workloads<'a>(dispatcher: &'a Dispatcher<'_>) -> Vec<Unready<'a>> {
    let is_workload = |entry: &&Entry| {
        let kind = &entry.identity.kind;
        (kind.group == "apps" && matches!(kind.kind.as_str(), "Deployment" | "StatefulSet" | "DaemonSet"))
            && entry.raw.as_ref().is_some_and(|raw| raw.annotation(names::PRODUCER) == Some(names::HELM_PRODUCER))
    };
    let (writer, mut all) = (dispatcher.writer, Vec::new());
    let workloads: Vec<&Entry> = dispatcher.kept().into_values().filter(is_workload).collect();
    for entry in workloads {
        let Ok(Some(live)) = writer.read(entry).await else { continue };
        if !crate::health::of(&live).healthy {
            let failure = pods(writer, entry, &live).await.unwrap_or_default().iter().find_map(failure);
            all.push(Unready { entry, failure: failure.map(|reason| format!("{}: {reason}", named(entry))) });
        }
    }
    all
}

/// Returns the Pods that have the labels of a workload's template, if the Application may list them.
async fn pods(writer: Writer<'_>, entry: &Entry, workload: &Value) -> Option<Vec<Value>> {
    let labels = workload.at(&["spec", "selector", "matchLabels"]);
    let labels = labels.or(workload.at(&["spec", "template", "metadata", "labels"]))?.as_object()?;
    let terms: Vec<String> =
        labels.iter().filter_map(|(key, value)| Some(format!("{key}={}", value.as_str()?))).collect();
    let params = ListParams { label_selector: terms.join(","), limit: MAX_PODS, ..ListParams::default() };
    let client = writer.fleet.client_as(&entry.cluster, writer.actor).ok()?;
    let mut pods = client.api(&PODS).list(workload.namespace(), &params).await.ok()?.items;
    // The Pods of hooks often have the same labels.
    pods.retain(|pod| list(pod, &["metadata", "ownerReferences"]).iter().any(|it| text(it, "apiVersion") == "apps/v1"));
    Some(pods)
}

/// Returns why a container of a Pod cannot start or has crashed.
fn failure(pod: &Value) -> Option<String> {
    let containers =
        ["initContainerStatuses", "containerStatuses"].into_iter().flat_map(|it| list(pod, &["status", it]));
    let mut unready = containers.filter(|it| !is_deleted(pod) && it.get("ready") != Some(&Value::Bool(true)));
    unready.find_map(|container| {
        let waiting = container.str_at(&["state", "waiting", "reason"]).filter(|it| !STARTING.contains(it));
        let has_crashed = |state: &str| {
            container.at(&[state, "terminated", "exitCode"]).and_then(Value::as_int).is_some_and(|it| it != 0)
        };
        let reason = waiting.or((has_crashed("state") || has_crashed("lastState")).then_some("CrashLoopBackOff"))?;
        Some(format!("container {} is in {reason}", text(container, "name")))
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_starting_container_is_no_failure() {
        for (status, expected) in [
            ("state: {waiting: {reason: ContainerCreating}}", None),
            ("state: {running: {}}", None),
            ("ready: true, lastState: {terminated: {exitCode: 1}}", None),
            ("state: {waiting: {reason: ImagePullBackOff}}", Some("ImagePullBackOff")),
            ("state: {running: {}}, lastState: {terminated: {exitCode: 1}}", Some("CrashLoopBackOff")),
        ] {
            let pod = crate::helm::yaml(&format!("status: {{containerStatuses: [{{name: main, {status}}}]}}"));
            assert_eq!(failure(&pod), expected.map(|it| format!("container main is in {it}")), "{status}");
        }
    }
}
