//! The generic endpoints: the verbs of resources, discovery, OpenAPI and export.
//!
//! This layer names no kind. It reaches a kind's behaviour through the strategy and the hooks of its resource.

mod create;
mod delete;
pub(crate) mod discovery;
pub(crate) mod export;
mod get;
mod list;
pub(crate) mod openapi;
pub(crate) mod openid;
mod other_versions;
mod patch;
mod quote;
mod scale;
mod strategic;
mod update;
pub(crate) mod watch;

use crate::admission::Dispatcher;
use crate::api::request::{Offer, Query, RequestInfo, Shape, Verb, deadline, negotiate, negotiate_among};
use crate::api::response::{Failure, Outcome, Response, Warnings};
use crate::auth::UserInfo;
use crate::registry::catalogue::{Catalogue, Resource};
use crate::registry::strategy::Part;
use crate::rest::generic::encode;
use crate::rest::hooks::Hooks;
use crate::rest::{Request, Rest};
use bytes::Bytes;
use http::request::Parts;
use object::Status;
use std::sync::Arc;

/// Handles a resource request. Returns the response and its warnings.
pub(crate) async fn handle(
    rest: &Rest,
    admission: &dyn Dispatcher,
    parts: &Parts,
    body: Bytes,
    query: &Query,
    info: &RequestInfo,
    user: &UserInfo,
) -> (Outcome<Response>, Warnings) {
    let timeout = match deadline::timeout(info, query) {
        Ok(timeout) => timeout,
        Err(failure) => return (Err(failure), Warnings::default()),
    };
    let registry = &rest.registry;
    let catalogue = registry.catalogue();
    let (resource, hooks) = match find(rest, &catalogue, info) {
        Ok(found) => found,
        Err(failure) => return (Err(failure), other_versions::for_resource(info)),
    };
    let custom = resource.is_custom();
    let offer = Offer { custom, watch: info.verb == Verb::Watch, protobuf: !custom };
    // Resources that are only created are not stored and have no columns.
    let offers = |shape| shape != Shape::Table || resource.verbs != ["create"];
    let negotiated = match info.subresource.as_str() {
        // The Accept header is meant for the proxied server.
        "proxy" if !custom => negotiate(&http::HeaderMap::new(), query, offer),
        _ => negotiate_among(&parts.headers, query, offer, offers),
    };
    let form = match negotiated {
        Ok(form) => form,
        Err(failure) => return (Err(failure), Warnings::default()),
    };
    let changes = matches!(info.verb, Verb::Update | Verb::Patch);
    let conversions = if changes { resource.strategy.ownership().conversions() } else { None };
    let mut request = Request {
        registry,
        rest,
        hooks,
        admission,
        parts,
        body,
        query,
        info,
        user,
        catalogue,
        resource,
        form,
        warnings: Warnings::default(),
        now: (registry.clock)(),
        conversions,
    };
    if !request.resource.deprecation.is_empty() {
        registry.metrics.deprecated(request.resource.labels(), known_subresource(&request));
        request.warnings.add(request.resource.deprecation.clone());
    }
    let outcome = deadline::scope(timeout, dispatch(&mut request)).await;
    other_versions::add_for_fields(&request.resource, outcome.as_ref().err(), &mut request.warnings);
    (outcome, request.warnings)
}

/// Returns the requested subresource if the resource has it, or else an empty string.
fn known_subresource<'r>(request: &'r Request<'_>) -> &'r str {
    request.resource.subresource(&request.info.subresource).map_or("", |subresource| subresource.name.as_str())
}

/// Returns a failure as a response in the requested encoding.
pub(crate) fn error_response(failure: Failure, parts: &Parts, query: &Query) -> Response {
    let Failure::Status(status) = failure else { return failure.into_response() };
    match negotiate(&parts.headers, query, Offer { custom: true, watch: false, protobuf: true }) {
        Ok(form) => encode::status(form, &status),
        // Without an acceptable encoding, the response is meant for a person.
        Err(_) if status.details.is_none() => {
            let value = status.to_value();
            let keys = ["kind", "apiVersion", "metadata", "status", "message", "reason", "code"];
            let line = |key: &&str| Some(format!("  \"{key}\": {}", object::json::to_string(value.get(key)?)));
            let lines: Vec<String> = keys.iter().filter_map(line).collect();
            crate::api::response::json_bytes(status.code, format!("{{\n{}\n}}", lines.join(",\n")))
        }
        Err(_) => Failure::Status(status).into_response(),
    }
}

/// The resource that a path names, as far as its method can be there at all.
fn find<'r>(rest: &'r Rest, catalogue: &Catalogue, info: &RequestInfo) -> Outcome<(Arc<Resource>, &'r dyn Hooks)> {
    let group = catalogue.group(&info.group);
    let builtin = group.is_some_and(|g| !g.custom);
    let resource = group.and_then(|g| g.version(&info.version)).and_then(|v| v.resource(&info.resource));
    let Some(resource) = resource else {
        return Err(if builtin { Failure::no_such_resource() } else { Failure::page_not_found() });
    };
    let (named, hooks) = (info.names_object, rest.hooks(resource));
    if resource.is_custom() {
        let placed = !info.namespace.is_empty() || !resource.namespaced;
        // Across namespaces, only lists and watches exist.
        let across = matches!(info.verb, Verb::List | Verb::Watch) && !named;
        if (resource.namespaced && !placed && !across) || (!resource.namespaced && !info.namespace.is_empty()) {
            return Err(Failure::page_not_found());
        }
        return Ok((resource.clone(), hooks));
    }
    check_builtin(resource, hooks, info, named)?;
    Ok((resource.clone(), hooks))
}

/// Checks the route of a built-in kind: 404 for an unknown path, and 405 for an unsupported method.
fn check_builtin(resource: &Resource, hooks: &dyn Hooks, info: &RequestInfo, named: bool) -> Outcome<()> {
    let in_namespace = !info.namespace.is_empty() && !hooks.is_own_namespace();
    let across = resource.namespaced && !in_namespace;
    if !resource.namespaced && in_namespace || across && (!info.name.is_empty() && named) {
        return Err(Failure::no_such_resource());
    }
    // The path after `proxy` belongs to the proxied server.
    if !info.rest.is_empty() && info.subresource != "proxy" {
        return Err(Failure::no_such_resource());
    }
    // The permission to watch must not open a stream.
    if info.watch_path && info.is_stream() {
        return Err(Failure::no_such_resource());
    }
    let verbs: &[&str] = match info.subresource.as_str() {
        // A create-only resource has no named objects.
        "" if resource.verbs == ["create"] && !info.name.is_empty() => return Err(Failure::no_such_resource()),
        "" => resource.verbs,
        name => match resource.subresource(name) {
            Some(subresource) => subresource.verbs,
            None => return Err(Failure::no_such_resource()),
        },
    };
    let has = |verb: &str| verbs.contains(&verb);
    let method = &info.method;
    let collection = info.name.is_empty() || !named;
    let allowed = match info.verb {
        _ if matches!(*method, http::Method::HEAD | http::Method::OPTIONS) => named && info.subresource == "proxy",
        Verb::Other => false,
        Verb::Get | Verb::List | Verb::Watch if collection => has("list") || has("watch"),
        Verb::Get | Verb::Watch | Verb::List => has("get"),
        Verb::Create if info.subresource.is_empty() => collection && has("create"),
        verb => has(verb.name()) && (collection == (verb == Verb::DeleteCollection)),
    };
    // Across namespaces a collection is only read.
    let allowed = allowed
        && !(across && !matches!(info.verb, Verb::List | Verb::Watch | Verb::Get) && resource.verbs != ["create"]);
    if allowed { Ok(()) } else { Err(Failure::no_such_method()) }
}

/// Runs the handler for the path and the verb. Each handler is boxed, because the future of every request would
/// otherwise be as large as the largest one.
async fn dispatch(request: &mut Request<'_>) -> Outcome<Response> {
    if let Some(handler) = request.hooks.handler(request) {
        return handler(request).await;
    }
    let part = part(request)?;
    check_names(request)?;
    let verb = request.info.verb;
    if part == Part::Scale {
        return Box::pin(scale::handle(request)).await;
    }
    match verb {
        Verb::Get if deadline::remaining().is_some() => Box::pin(deadline::bound(get::get(request, part))).await,
        Verb::Get => get::get(request, part).await,
        Verb::List => Box::pin(deadline::bound(list::list(request))).await,
        Verb::Watch if request.info.names_object && !request.info.watch_path => get::get(request, part).await,
        Verb::Watch => Box::pin(watch::watch(request)).await,
        Verb::Create if part == Part::Main => Box::pin(create::create(request)).await,
        Verb::Update => Box::pin(update::update(request, part)).await,
        Verb::Patch => Box::pin(patch::patch(request, part)).await,
        Verb::Delete if part == Part::Main => Box::pin(delete::delete(request)).await,
        Verb::DeleteCollection => Box::pin(delete::delete_collection(request)).await,
        _ => Err(Status::method_not_supported(request.resource.qualified(), verb.name()).into()),
    }
}

/// The part of the object that the path names.
fn part(request: &Request<'_>) -> Outcome<Part> {
    let info = request.info;
    let resource = &request.resource;
    if info.subresource.is_empty() {
        return Ok(Part::Main);
    }
    // Upstream reports the object as not found when a custom resource has no such subresource.
    let Some(subresource) = resource.subresource(&info.subresource).filter(|_| info.rest.is_empty()) else {
        return Err(request.not_found());
    };
    let verb = info.verb.name();
    if resource.is_custom() && !subresource.verbs.contains(&verb) {
        return Err(Status::method_not_supported(resource.qualified(), verb).into());
    }
    Ok(match info.subresource.as_str() {
        "status" => Part::Status,
        "scale" => Part::Scale,
        name => request.hooks.part(name).ok_or_else(Failure::no_such_resource)?,
    })
}

/// 400 for a name or namespace that can be in no path.
fn check_names(request: &Request<'_>) -> Outcome<()> {
    let info = request.info;
    if info.names_object {
        let complaints = object::names::path_segment(&info.name);
        if !complaints.is_empty() {
            let name = object::go::quote(&info.name);
            return Err(
                Status::bad_request(format!("Name parameter invalid: {name}: {}", complaints.join("; "))).into()
            );
        }
    } else if matches!(info.verb, Verb::Update | Verb::Delete) {
        return Err(Status::bad_request("name must be provided").into());
    }
    Ok(())
}

/// The state of the endpoints.
pub(crate) struct Context {
    pub rest: Arc<Rest>,
    /// The `host:port` that discovery documents publish.
    pub external_address: String,
}
