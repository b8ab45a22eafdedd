//! The Pod subresources that a kubelet serves: `log`, `exec`, `attach` and `portforward`.
//!
//! Unless it needs a [`Translation`] or the [`spdy_relay`], an upgraded connection is relayed as it is.

use super::log_options::LogOptions;
use super::translation::Translation;
use super::{simulated_log, spdy_relay};
use crate::api::relay;
use crate::api::response::{Body, Failure, Messages, Outcome, Response};
use crate::api::simulated::is_simulated;
use crate::auth::authorize::Decision;
use crate::auth::request::attributes;
use crate::registry;
use crate::rest::generic::encode;
use crate::rest::generic::read::read;
use crate::rest::kubelets::{Channel, Kubelets, Target};
use crate::rest::{Request, connect};
use bytes::Bytes;
use http::{HeaderMap, header};
use http_body_util::{BodyExt, Limited};
use object::internal::version::gate_enabled;
use object::status::Qualified;
use object::{Status, Value, go};
use url::form_urlencoded::Serializer;

/// The longest error message that is read from a kubelet, in bytes.
const MAX_MESSAGE: usize = 50_000;

/// Finds the Pod's node and relays the request to it. The log of a simulated Pod is served here.
pub(crate) async fn handle(request: &mut Request<'_>) -> Outcome<Response> {
    let subresource = request.info.subresource.as_str();
    let log_options = (subresource == "log").then(|| LogOptions::of(request)).transpose()?;
    if log_options.is_none() {
        connect::admit(request).await?;
        authorize_creation(request).await?;
    }
    let pod = encode::external(request, &read(request).await?).await?;
    let container = if subresource == "portforward" { "" } else { container(&pod, request.text("container"))? };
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
        return simulated_log::respond(request, &pod, container, options).await;
    }
    let (target, path) = (Target::kubelet(request, &node)?, kubelet_path(request, &pod, container)?);
    if subresource != "log" && !request.parts.headers.contains_key(header::UPGRADE) {
        return Err(Status::bad_request("Upgrade request required").into());
    }
    let condition = match &request.rest.kubelets {
        _ if is_simulated(&node) => "when they are simulated",
        None => "without --enable-kubelet-access",
        Some(kubelets) if subresource == "log" => return log(request, kubelets, target, &path).await,
        Some(kubelets) => return stream(request, kubelets, &target, &path).await,
    };
    let why = format!("dial tcp {target}: connecting to nodes is not supported {condition}");
    Err(unreachable(request, &target, &path, why))
}

async fn log(request: &Request<'_>, kubelets: &Kubelets, mut target: Target, path: &str) -> Outcome<Response> {
    if request.query.flag("insecureSkipTLSVerifyBackend") {
        target.channel = Channel::UnverifiedKubelet;
    }
    let sent = kubelets.forward(request, &target, path, HeaderMap::new()).await;
    let response = sent.map_err(|why| unreachable(request, &target, path, why))?;
    if response.status().is_informational() || response.status().is_redirection() {
        return Err(relay::forbidden_redirect());
    }
    let response = target.respond(request, response)?;
    let status = response.status();
    if status.is_success() {
        let (head, body) = response.into_parts();
        let mut response = log_response(body);
        response.extensions_mut().extend(head.extensions);
        return Ok(response);
    }
    let body = Limited::new(response.into_body(), MAX_MESSAGE).collect().await.map(|body| body.to_bytes());
    let message = String::from_utf8_lossy(&body.unwrap_or_default()).trim_end().to_owned();
    Err(Failure::from(match status.as_u16() {
        400 => Status::bad_request(message),
        404 => Status::new(404, "NotFound", message),
        500 => Status::internal(message),
        _ => Status::unknown(format!("the kubelet at {target} responded with {status}: {message}")),
    }))
}

/// Returns the response for a log, which a WebSocket client receives as messages.
pub(super) fn log_response(body: Body) -> Response {
    let mut response = crate::api::response::with_body(200, "text/plain", body);
    response.extensions_mut().insert(Messages::Chunks);
    response
}

async fn stream(request: &Request<'_>, kubelets: &Kubelets, target: &Target, path: &str) -> Outcome<Response> {
    let mut headers = relay::request_headers(request.parts);
    for name in request.parts.headers.keys().map(|name| name.as_str()) {
        let is_needed =
            matches!(name, "connection" | "upgrade" | "origin" | "user-agent" | "x-stream-protocol-version");
        if !is_needed && !name.starts_with("sec-websocket-") {
            headers.remove(name);
        }
    }
    let translation = Translation::of(request);
    let headers = if translation.is_some() { Translation::kubelet_headers() } else { headers };
    let sent = kubelets.forward(request, target, path, headers).await;
    let response = sent.map_err(|why| unreachable(request, target, path, why))?;
    match (response.status().as_u16(), translation, relay::upgrade(request.parts)) {
        (101, Some(translation), _) => Ok(translation.start(hyper::upgrade::on(response))),
        (101, None, Some(client)) if spdy_relay::ends_with_status(response.headers()) => {
            let is_client_go = spdy_relay::is_client_go(&request.parts.headers);
            let output = move |node, client| spdy_relay::send_output(node, client, is_client_go);
            Ok(relay::tunnel_with(client.clone(), response, output))
        }
        (code @ 200..400, ..) => Err(Status::unknown(format!("invalid upgrade response: status code {code}")).into()),
        _ => target.respond(request, response),
    }
}

fn unreachable(request: &Request<'_>, target: &Target, path: &str, why: impl std::fmt::Display) -> Failure {
    Failure::from(Status::unknown(match request.info.subresource.as_str() {
        "log" => format!("Get \"https://{target}{path}\": {why}"),
        _ => format!("error dialing backend: {why}"),
    }))
}

/// Returns the path and query in the kubelet's API. Other parameters are dropped, because admission has not seen them.
fn kubelet_path(request: &Request<'_>, pod: &Value, container: &str) -> Outcome<String> {
    let (given, mut query) = (request.query, Serializer::new(String::new()));
    let pod = format!("{}/{}", pod.namespace(), pod.name());
    let path = match request.info.subresource.as_str() {
        "log" => {
            let flags = ["follow", "previous", "timestamps"].into_iter().filter(|name| given.flag(name));
            query.extend_pairs(flags.map(|name| (name, "true")));
            let limits =
                ["limitBytes", "sinceSeconds", "sinceTime", "tailLines"].map(|name| (name, request.text(name)));
            query.extend_pairs(limits.iter().filter(|(_, value)| !value.is_empty()));
            format!("/containerLogs/{pod}/{container}")
        }
        "portforward" => {
            let ports: Vec<&str> = connect::ports(given).collect();
            if let Some(port) = ports.iter().find(|port| port.parse::<u16>().is_err()) {
                return Err(Status::bad_request(format!("invalid port {}", go::quote(port))).into());
            }
            query.extend_pairs((!ports.is_empty()).then(|| ("port", ports.join(","))));
            format!("/portForward/{pod}")
        }
        action => {
            query.extend_pairs(given.all("command").filter(|_| action == "exec").map(|word| ("command", word)));
            let streams = [("stderr", "error"), ("stdin", "input"), ("stdout", "output"), ("tty", "tty")];
            query.extend_pairs(streams.into_iter().filter(|(name, _)| given.flag(name)).map(|(_, name)| (name, "1")));
            format!("/{action}/{pod}/{container}")
        }
    };
    let query = query.finish();
    Ok(if query.is_empty() { path } else { format!("{path}?{query}") })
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

/// Returns the name of the container that a request identifies, or 400.
fn container<'a>(pod: &'a Value, name: &'a str) -> Outcome<&'a str> {
    let of = |list: &str| pod.at(&["spec", list]).and_then(Value::as_array).unwrap_or_default();
    let lists = ["initContainers", "containers", "ephemeralContainers"];
    let names: Vec<&str> = lists.iter().flat_map(|l| of(l)).filter_map(|c| c.str_at(&["name"])).collect();
    let pod_name = pod.name();
    let why = match (name, of("containers")) {
        ("", [only]) => return Ok(only.str_at(&["name"]).unwrap_or_default()),
        ("", []) => format!("a container name must be specified for pod {pod_name}"),
        ("", _) => {
            format!("a container name must be specified for pod {pod_name}, choose one of: [{}]", names.join(" "))
        }
        (name, _) if names.contains(&name) => return Ok(name),
        (name, _) => format!("container {name} is not valid for pod {pod_name}"),
    };
    Err(Status::bad_request(why).into())
}

#[cfg(test)]
mod tests {
    use super::*;
    use object::json;

    fn rejection(pod: &str, container: &str) -> String {
        match super::container(&json::parse(pod.as_bytes()).unwrap(), container) {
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
