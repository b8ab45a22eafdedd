//! Finds the failing Pods of releases. Workflow steps do not wait for them; `healthStatus` and `options.wait` do that.

use object::Value;
use runtime::status::is_deleted;

use crate::api::metadata::Object;
use crate::api::names;
use crate::api::pod::containers;
use crate::api::spec::list;
use crate::dispatch::named;
use crate::health::survey;
use crate::tracker::Entry;

/// A workload of a release that is not ready.
pub(crate) struct Unready<'a> {
    pub entry: &'a Entry,
    /// Why one of its Pods fails. Without it, they may still be starting.
    pub failure: Option<String>,
}

/// Returns the workloads of releases that are known not to be ready.
pub(crate) fn unready_workloads<'a>(objects: &[survey::Unready<'a>]) -> Vec<Unready<'a>> {
    let is_workload = |entry: &Entry| {
        let kind = &entry.identity.kind;
        (kind.group == "apps" && matches!(kind.kind.as_str(), "Deployment" | "StatefulSet" | "DaemonSet"))
            && entry.raw.as_ref().is_some_and(|raw| raw.annotation(names::PRODUCER) == Some(names::HELM_PRODUCER))
    };
    let describe = |it: &survey::Unready<'a>| {
        let failure = it.pods.iter().find_map(failure).map(|reason| format!("{}: {reason}", named(it.entry)));
        Unready { entry: it.entry, failure }
    };
    objects.iter().filter(|it| is_workload(it.entry)).map(describe).collect()
}

/// Returns whether the properties of a component make its step wait for an object of its release.
pub(crate) fn is_awaited(properties: &Value, object: &Value) -> bool {
    let is_set = |option| properties.at(&["options", option]) == Some(&Value::Bool(true));
    let is_listed = |check: &Value| {
        let field = |name| check.str_at(&["resource", name]);
        field("kind") == Some(object.kind()) && field("name").is_none_or(|name| name == object.name())
    };
    object.annotation(names::PRODUCER) == Some(names::HELM_PRODUCER)
        && (is_set("wait") || is_set("atomic") || list(properties, &["healthStatus"]).iter().any(is_listed))
}

/// Returns why a container of a Pod cannot start or has crashed.
fn failure(pod: &Value) -> Option<String> {
    let mut unready = containers(pod).filter(|container| !is_deleted(pod) && !container.is_ready);
    unready.find_map(|container| {
        let obstacle = container.obstacle().map(|waiting| waiting.reason);
        let reason = obstacle.or(container.crash().map(|_| "CrashLoopBackOff"))?;
        Some(format!("container {} is in {reason}", container.name))
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_step_awaits_the_objects_that_its_properties_select() {
        let parse = |text: &str| object::yaml::parse(text.as_bytes()).unwrap();
        let mut web = parse("{kind: Deployment, metadata: {name: web}}");
        web.set_at(&["metadata", "annotations", names::PRODUCER], names::HELM_PRODUCER.into());
        for (properties, expected) in [
            ("options: {wait: false}", false),
            ("options: {wait: true}", true),
            ("healthStatus: [{resource: {kind: Deployment}}]", true),
            ("healthStatus: [{resource: {kind: Deployment, name: db}}]", false),
        ] {
            assert_eq!(is_awaited(&parse(properties), &web), expected, "{properties}");
        }
    }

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
