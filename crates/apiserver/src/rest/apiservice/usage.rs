//! The resource metrics API of simulated nodes, `metrics.k8s.io`. The usage of a container is that of its annotation.

use super::{Backend, Observed};
use crate::api::request::{Query, RequestInfo, Verb};
use crate::api::response::{Failure, Outcome, Response, json_value};
use crate::api::simulated::{DOMAIN, USAGE, Usage, annotation, is_simulated};
use crate::api::webhooks::{Peer, Transport};
use crate::registry::{self, Registry};
use arc_swap::ArcSwap;
use kinds::read::Read;
use object::selector::{Fields, Labels};
use object::status::Qualified;
use object::{Map, Status, Value, map};
use std::collections::HashMap;
use store::{ListOptions, Range};

const GROUP: &str = "metrics.k8s.io";
const VERSION: &str = "v1beta1";
const API_VERSION: &str = "metrics.k8s.io/v1beta1";
/// The period that a sample covers. An autoscaler ignores the CPU usage of a Pod that has been ready for less.
const WINDOW: &str = "1s";

/// Returns the entry for routing and discovery, with the priorities of metrics-server.
pub(super) fn backend() -> Backend {
    Backend {
        group: GROUP.to_owned(),
        version: VERSION.to_owned(),
        spec: map! { "groupPriorityMinimum" => 100, "versionPriority" => 100 }.into(),
        observed: ArcSwap::from_pointee(Observed { available: true, resources: resources(), ..Observed::default() }),
        uid: String::new(),
        peer: Peer::Host(String::new(), 0),
        transport: Ok(Transport::plain()),
    }
}

fn resources() -> Value {
    let resource = |name: &str, kind: &str, namespaced: bool| {
        map! { "name" => name, "singularName" => "", "kind" => kind, "namespaced" => namespaced, "verbs" => vec!["get", "list"] }
    };
    let resources = vec![resource("nodes", "NodeMetrics", false), resource("pods", "PodMetrics", true)];
    map! { "apiVersion" => "v1", "kind" => "APIResourceList", "groupVersion" => API_VERSION, "resources" => resources }
        .into()
}

/// Responds to an authorized request.
pub(crate) async fn respond(registry: &Registry, info: &RequestInfo, query: &Query) -> Outcome<Response> {
    if !info.is_resource {
        let is_discovery = info.path.starts_with("/apis/");
        return if is_discovery { Ok(json_value(200, &resources())) } else { Err(Failure::page_not_found()) };
    }
    let kind = match (info.resource.as_str(), info.subresource.as_str()) {
        ("nodes", "") if info.namespace.is_empty() => "NodeMetrics",
        ("pods", "") => "PodMetrics",
        _ => return Err(Failure::no_such_resource()),
    };
    let qualified = Qualified { group: GROUP, name: &info.resource };
    if !matches!(info.verb, Verb::Get | Verb::List) {
        return Err(Status::method_not_supported(qualified, info.verb.name()).into());
    }
    let labels = Labels::parse(query.get("labelSelector").unwrap_or_default()).map_err(Status::bad_request)?;
    let fields = Fields::parse(query.get("fieldSelector").unwrap_or_default()).map_err(Status::bad_request)?;
    let is_selected = |object: &Value| {
        let field = |path: &str| object.str_at(&Vec::from_iter(path.split('.'))).unwrap_or_default().to_owned().into();
        (!info.names_object || object.name() == info.name) && labels.matches_object(object) && fields.matches(field)
    };
    let measured = match kind {
        "PodMetrics" => of_pods(registry, &info.namespace, &labels, is_selected).await?,
        _ => of_nodes(registry, is_selected).await?,
    };
    let now = crate::api::generated::time((registry.clock)());
    let mut items = measured.into_iter().map(|(object, mut item)| {
        let mut metadata = object.members("metadata").clone();
        metadata.retain(|key, _| matches!(key, "name" | "namespace" | "labels"));
        metadata.insert("creationTimestamp", now.clone());
        item.insert("metadata", metadata);
        item.insert("timestamp", now.clone());
        item.insert("window", WINDOW);
        item
    });
    let (kind, mut body) = match info.names_object {
        true => (kind.to_owned(), items.next().ok_or_else(|| Status::not_found(qualified, &info.name))?),
        false => (format!("{kind}List"), map! { "metadata" => Map::new(), "items" => items.collect::<Vec<Map>>() }),
    };
    body.insert("apiVersion", API_VERSION);
    body.insert("kind", kind);
    Ok(json_value(200, &body.into()))
}

/// Returns each selected Pod that has a running simulated container, with the field of its metrics.
async fn of_pods(
    registry: &Registry,
    namespace: &str,
    labels: &Labels,
    is_selected: impl Fn(&Value) -> bool,
) -> Outcome<Vec<(Value, Map)>> {
    let prefix = if namespace.is_empty() { "pods/".to_owned() } else { format!("pods/{namespace}/") };
    let mut measured = Vec::new();
    for_each(registry, &prefix, Some(labels), |pod| {
        let containers = containers(&pod).map(|(name, usage)| map! { "name" => name, "usage" => quantities(usage) });
        let containers: Vec<Map> = containers.collect();
        if !containers.is_empty() && is_selected(&pod) {
            measured.push((pod, map! { "containers" => containers }));
        }
    })
    .await?;
    Ok(measured)
}

/// Returns each selected simulated node, with the sum of its Pods' usage.
async fn of_nodes(registry: &Registry, is_selected: impl Fn(&Value) -> bool) -> Outcome<Vec<(Value, Map)>> {
    let mut totals: HashMap<String, Usage> = HashMap::new();
    for_each(registry, "pods/", None, |pod| {
        let total = totals.entry(pod.sub("spec").text("nodeName").to_owned()).or_default();
        for (_, usage) in containers(&pod) {
            total.millicores = total.millicores.saturating_add(usage.millicores);
            total.bytes = total.bytes.saturating_add(usage.bytes);
        }
    })
    .await?;
    let mut measured = Vec::new();
    for_each(registry, "nodes/", None, |node| {
        if is_simulated(&node) && is_selected(&node) {
            let usage = quantities(totals.get(node.name()).copied().unwrap_or_default());
            measured.push((node, map! { "usage" => usage }));
        }
    })
    .await?;
    Ok(measured)
}

/// Decodes the stored objects under a prefix that match a selector, one at a time.
async fn for_each(
    registry: &Registry,
    prefix: &str,
    labels: Option<&Labels>,
    mut each: impl FnMut(Value),
) -> Outcome<()> {
    let range = Range::prefix(format!("/registry/{prefix}"));
    for entry in registry.store.list(&range, ListOptions::default()).await.map_err(registry::read_failure)?.entries {
        let stored = registry::stored(&entry)?;
        if labels.is_none_or(|labels| labels.matches(stored.labels().as_ref())) {
            each(stored.value(0));
        }
    }
    Ok(())
}

/// Returns the running simulated containers of a Pod, with their usage. The kubelet reports an invalid annotation.
fn containers(pod: &Value) -> impl Iterator<Item = (&str, Usage)> {
    let running = |list: &'static str| {
        let statuses = pod.sub("status").list(list).iter();
        let running =
            statuses.filter(|it| it.sub("state").has("running") && it.text("containerID").starts_with("simulated:"));
        running.map(|status| status.text("name"))
    };
    let regular = running("containerStatuses").map(|name| (name, annotation(pod, USAGE, name)));
    let sidecars =
        running("initContainerStatuses").map(|name| (name, pod.annotation(&format!("{DOMAIN}/{USAGE}.{name}"))));
    regular.chain(sidecars).map(|(name, text)| (name, text.and_then(|text| text.parse().ok()).unwrap_or_default()))
}

fn quantities(Usage { millicores, bytes }: Usage) -> Map {
    let memory = if bytes % 1024 == 0 { format!("{}Ki", bytes / 1024) } else { bytes.to_string() };
    let canonical = |text: String| kinds::quantity::Quantity::printed(&text).unwrap_or(text);
    map! { "cpu" => canonical(format!("{millicores}m")), "memory" => canonical(memory) }
}
