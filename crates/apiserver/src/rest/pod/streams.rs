//! The pod subresources that a kubelet serves: `log`, `exec`, `attach` and `portforward`. This server connects to no
//! node, so it returns only the responses that need none, and the logs of simulated Pods.

use super::log_options::LogOptions;
use super::simulated_log;
use crate::api::response::{Body, Outcome, Response};
use crate::api::simulated::is_simulated;
use crate::auth::authorize::Decision;
use crate::auth::request::attributes;
use crate::registry;
use crate::rest::generic::encode;
use crate::rest::generic::read::read;
use crate::rest::{Request, connect};
use bytes::Bytes;
use object::internal::version::gate_enabled;
use object::status::Qualified;
use object::{Status, Value};

/// Responds for an unscheduled Pod and with a simulated log. Otherwise reports the node as unreachable.
pub(crate) async fn handle(request: &mut Request<'_>) -> Outcome<Response> {
    let subresource = request.info.subresource.as_str();
    let log_options = (subresource == "log").then(|| LogOptions::of(request)).transpose()?;
    if log_options.is_none() {
        connect::admit(request).await?;
        authorize_creation(request).await?;
    }
    let pod = encode::external(request, &read(request).await?).await?;
    if subresource != "portforward" {
        check_container(&pod, request.text("container"))?;
    }
    let node = pod.str_at(&["spec", "nodeName"]).unwrap_or_default();
    if node.is_empty() {
        if subresource == "log" {
            return Ok(crate::api::response::with_body(204, "text/plain", Body::Whole(Bytes::new())));
        }
        return Err(Status::bad_request(format!("pod {} does not have a host assigned", pod.name())).into());
    }
    let key = format!("/registry/nodes/{node}");
    let Some(entry) = request.registry.store.get(&key, None).await.map_err(registry::read_failure)? else {
        return Err(Status::not_found(Qualified { group: "", name: "nodes" }, node).into());
    };
    let node = registry::stored(&entry)?.value(0);
    if let Some(options) = log_options.filter(|_| is_simulated(&node)) {
        let only = pod.at(&["spec", "containers"]).and_then(|all| all.as_array()?.first()?.str_at(&["name"]));
        let container = Some(request.text("container")).filter(|name| !name.is_empty()).or(only);
        return simulated_log::respond(request, &pod, container.unwrap_or_default(), options).await;
    }
    let address = node_address(&node, "").map_err(Status::unknown)?;
    let why = format!("dial tcp {address}: connecting to nodes is not supported");
    if subresource == "log" {
        let container = request.text("container");
        let place = format!("{}/{}/{container}", request.info.namespace, pod.name());
        return Err(Status::unknown(format!("Get \"https://{address}/containerLogs/{place}\": {why}")).into());
    }
    if !request.parts.headers.contains_key(http::header::UPGRADE) {
        return Err(Status::bad_request("Upgrade request required").into());
    }
    Err(Status::unknown(format!("error dialing backend: {why}")).into())
}

/// Requires the `create` permission for a stream that a WebSocket client opens with GET.
async fn authorize_creation(request: &Request<'_>) -> Outcome<()> {
    let info = request.info;
    if info.verb.name() == "create" || !gate_enabled("AuthorizePodWebsocketUpgradeCreatePermission") {
        return Ok(());
    }
    match request.rest.admission.authorizer.authorize(attributes(info, request.user, "create")).await {
        Decision::Allow(_) => Ok(()),
        Decision::Deny(reason) => Err(Status::forbidden(request.resource.qualified(), &info.name, &reason).into()),
    }
}

/// Returns the address of a node's kubelet, or upstream's error. An empty port selects the node's own.
pub(crate) fn node_address(node: &Value, port: &str) -> Result<String, String> {
    // In the order of `--kubelet-preferred-address-types`.
    const PREFERRED: [&str; 5] = ["Hostname", "InternalDNS", "InternalIP", "ExternalDNS", "ExternalIP"];
    let addresses = node.at(&["status", "addresses"]).and_then(Value::as_array).unwrap_or_default();
    let of = |ty: &&str| addresses.iter().find(|a| a.str_at(&["type"]) == Some(ty));
    let found = PREFERRED.iter().find_map(of).and_then(|a| a.str_at(&["address"]));
    let Some(address) = found else {
        let known = addresses.iter().map(|a| {
            let text = |key: &str| a.str_at(&[key]).unwrap_or_default();
            format!("{{{} {}}}", text("type"), text("address"))
        });
        let known: Vec<String> = known.collect();
        return Err(format!("no preferred addresses found; known addresses: [{}]", known.join(" ")));
    };
    let own = node.at(&["status", "daemonEndpoints", "kubeletEndpoint", "Port"]).and_then(Value::as_int);
    let own = own.filter(|p| *p != 0).unwrap_or(10250).to_string();
    Ok(format!("{address}:{}", if port.is_empty() { &own } else { port }))
}

/// Returns 400 unless the request identifies one container.
fn check_container(pod: &Value, name: &str) -> Outcome<()> {
    let of = |list: &str| pod.at(&["spec", list]).and_then(Value::as_array).unwrap_or_default();
    let lists = ["initContainers", "containers", "ephemeralContainers"];
    let names: Vec<&str> = lists.iter().flat_map(|l| of(l)).filter_map(|c| c.str_at(&["name"])).collect();
    let pod_name = pod.name();
    let why = match (name, of("containers").len()) {
        ("", 1) => return Ok(()),
        ("", 0) => format!("a container name must be specified for pod {pod_name}"),
        ("", _) => {
            format!("a container name must be specified for pod {pod_name}, choose one of: [{}]", names.join(" "))
        }
        (name, _) if names.contains(&name) => return Ok(()),
        (name, _) => format!("container {name} is not valid for pod {pod_name}"),
    };
    Err(Status::bad_request(why).into())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::api::response::Failure;
    use object::json;

    fn rejection(pod: &str, container: &str) -> String {
        match check_container(&json::parse(pod.as_bytes()).unwrap(), container) {
            Err(Failure::Status(status)) => status.message,
            _ => String::new(),
        }
    }

    #[test]
    fn a_container_name_is_required_among_several() {
        let one = r#"{"metadata":{"name":"p"},"spec":{"containers":[{"name":"a"}]}}"#;
        let two = r#"{"metadata":{"name":"p"},"spec":{"initContainers":[{"name":"i"}],"containers":[{"name":"a"},{"name":"b"}]}}"#;
        assert_eq!(rejection(one, ""), "");
        assert_eq!(rejection(two, "i"), "");
        assert_eq!(rejection(two, ""), "a container name must be specified for pod p, choose one of: [i a b]");
        assert_eq!(rejection(one, "z"), "container z is not valid for pod p");
    }
}
