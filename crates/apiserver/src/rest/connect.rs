//! Requests that are handed on to a pod, a service or a node: `exec`, `attach`, `portforward`, `proxy`. Admission sees
//! them as CONNECT, with their parameters as the object.

use super::Request;
use crate::admission::Attributes;
use crate::api::request::Query;
use crate::api::response::Outcome;
use crate::registry::catalogue::Subresource;
use object::{Map, Value, map};

/// Runs the admission chain on a CONNECT request.
pub(crate) async fn admit(request: &mut Request<'_>) -> Outcome<()> {
    let admission = request.admission;
    let resource = request.resource.clone();
    if !request.info.names_object || !admission.concerns(&resource) {
        return Ok(());
    }
    let Some(subresource) = resource.subresource(&request.info.subresource) else { return Ok(()) };
    let mut options = parameters(request, subresource);
    let attributes = Attributes {
        operation: "CONNECT",
        resource: &resource,
        subresource: &request.info.subresource,
        namespace: if resource.namespaced { &request.info.namespace } else { "" },
        name: &request.info.name,
        user: request.user,
        dry_run: false,
        old: None,
        options: &Value::Null,
        now: request.now,
    };
    let mut warnings = Vec::new();
    let mut outcome = admission.mutate(attributes, Some(&mut options), &mut warnings).await.map(drop);
    if outcome.is_ok() {
        outcome = admission.validate(attributes, Some(&options), &mut warnings).await;
    }
    request.warnings.extend(warnings);
    outcome
}

/// Returns the query parameters as upstream's options object.
fn parameters(request: &Request<'_>, subresource: &Subresource) -> Value {
    let mut options = map! {
        "kind" => subresource.kind.as_str(),
        "apiVersion" => crate::api::api_version(&subresource.group, &subresource.version),
    };
    let query = request.query;
    let set_flags = |options: &mut Map| {
        for name in ["stdin", "stdout", "stderr", "tty"].into_iter().filter(|name| query.flag(name)) {
            options.insert(name, true);
        }
        if let Some(container) = query.get("container").filter(|c| !c.is_empty()) {
            options.insert("container", container);
        }
    };
    match subresource.name.as_str() {
        "exec" => {
            set_flags(&mut options);
            let command: Vec<Value> = query.all("command").map(Value::from).collect();
            options.insert("command", Some(command).filter(|c| !c.is_empty()).map_or(Value::Null, Value::Array));
        }
        "attach" => set_flags(&mut options),
        "portforward" => {
            let ports: Vec<Value> = ports(query).filter_map(|p| p.parse::<i64>().ok()).map(Value::Int).collect();
            if !ports.is_empty() {
                options.insert("ports", ports);
            }
        }
        _ => {
            let path = path(request);
            if !path.is_empty() {
                options.insert("path", path);
            }
        }
    }
    Value::Object(options)
}

/// Returns the ports of a `portforward` request.
pub(super) fn ports(query: &Query) -> impl Iterator<Item = &str> {
    query.all("ports").flat_map(|ports| ports.split(',')).filter(|port| !port.is_empty())
}

/// Returns the path after `proxy`.
pub(super) fn path(request: &Request<'_>) -> String {
    let mut path = String::new();
    for part in request.info.rest.iter() {
        path.push('/');
        path.push_str(part);
    }
    if request.info.path.ends_with('/') && !path.ends_with('/') {
        path.push('/');
    }
    path
}
