//! The OpenAPI documents: one per group version in v3, and a single one in v2. They are built on request and not
//! cached.

mod paths;
mod protobuf;
mod v2;
mod v3;

use super::Context;
use crate::api::request::{Query, RequestInfo};
use crate::api::response::{Body, Response, bytes_of_type, json_value, with_body};
use crate::registry::catalogue::{Catalogue, Group, Version};
use bytes::Bytes;
use http::request::Parts;
use http::{HeaderValue, StatusCode, header};
use object::{Map, Value, json, map};
use ring::digest::{Context as Hasher, SHA512};

/// Returns the response if the path is an OpenAPI document.
pub(crate) fn respond(context: &Context, info: &RequestInfo, parts: &Parts) -> Option<Response> {
    let path = info.path.trim_end_matches('/').strip_prefix("/openapi/")?;
    let catalogue = context.rest.registry.catalogue();
    Some(match path.split_once('/').map_or((path, ""), |(a, b)| (a, b)) {
        ("v2", "") => version_2(context, &catalogue, parts),
        ("v3", "") => json_value(200, &index(context, &catalogue)),
        ("v3", place) => version_3(context, &catalogue, place, parts),
        _ => return None,
    })
}

/// Returns the served paths that belong to no group.
fn pages(context: &Context) -> impl Iterator<Item = &'static str> {
    let identity = context.rest.tokens.accounts.iter().flat_map(|_| v3::IDENTITY_PAGES);
    v3::PAGES.into_iter().chain(identity)
}

/// `/openapi/v3`: where the documents are, each with the hash of its present content.
fn index(context: &Context, catalogue: &Catalogue) -> Value {
    let entry = |place: &str, hash: &str| {
        let url = format!("/openapi/v3/{place}?hash={hash}");
        (place.to_owned(), Value::Object(map! { "serverRelativeURL" => url }))
    };
    let mut paths: Map = pages(context).map(|place| entry(place, &built_in_hash(place))).collect();
    for group in catalogue.groups() {
        if !group.name.is_empty() {
            let place = format!("apis/{}", group.name);
            let (place, value) = entry(&place, &built_in_hash(&place));
            paths.insert(place, value);
        }
        for version in &group.versions {
            let (place, value) = entry(&place_of(group, version), &hash(group, version));
            paths.insert(place, value);
        }
    }
    for backend in context.rest.backends.listed() {
        match backend.observed.load().openapi.clone() {
            Some(entry) => paths.insert(backend.path(), entry),
            None => paths.remove(&backend.path()),
        };
    }
    Value::Object(map! { "paths" => paths })
}

fn place_of(group: &Group, version: &Version) -> String {
    match group.name.as_str() {
        "" => format!("api/{}", version.name),
        name => format!("apis/{name}/{}", version.name),
    }
}

/// Returns the content hash of a document. For CRDs it is derived from their identity, so that nothing is rendered.
fn hash(group: &Group, version: &Version) -> String {
    if !group.custom {
        return built_in_hash(&place_of(group, version));
    }
    let mut hasher = Hasher::new(&SHA512);
    hasher.update(version.name.as_bytes());
    for resource in &version.resources {
        if let Some(definition) = &resource.definition {
            hasher.update(definition.uid.as_bytes());
            hasher.update(&definition.generation.to_be_bytes());
        }
    }
    hexadecimal(hasher)
}

/// The content of a built-in document changes with the program only.
fn built_in_hash(place: &str) -> String {
    let mut hasher = Hasher::new(&SHA512);
    hasher.update(env!("CARGO_PKG_VERSION").as_bytes());
    hasher.update(place.as_bytes());
    hexadecimal(hasher)
}

fn hexadecimal(hasher: Hasher) -> String {
    hasher.finish().as_ref().iter().map(|b| format!("{b:02X}")).collect()
}

fn version_3(context: &Context, catalogue: &Catalogue, place: &str, parts: &Parts) -> Response {
    let page = pages(context).find(|page| *page == place);
    let document = match page {
        Some(page) => Some((Box::new(|| v3::page(page)) as Box<dyn FnOnce() -> Value>, built_in_hash(page))),
        None => document(catalogue, place),
    };
    let Some((document, hash)) = document else {
        // Go's handler responds to an unknown document with an empty body.
        return with_body(404, "text/plain; charset=utf-8", Body::Whole(Bytes::new()));
    };
    let requested = Query::parse(parts.uri.query());
    let requested = requested.get("hash").unwrap_or_default();
    if !requested.is_empty() && requested != hash {
        let mut response = with_body(301, "text/plain; charset=utf-8", Body::Whole(Bytes::new()));
        if let Ok(place) = HeaderValue::from_str(&format!("/openapi/v3/{place}?hash={hash}")) {
            response.headers_mut().insert(header::LOCATION, place);
        }
        return response;
    }
    let tag = format!("\"{hash}\"");
    let mut response = if parts.headers.get(header::IF_NONE_MATCH).is_some_and(|v| v.as_bytes() == tag.as_bytes()) {
        with_body(304, "application/json", Body::Whole(Bytes::new()))
    } else {
        bytes_of_type(200, "application/json", json::to_vec(&document()))
    };
    let headers = response.headers_mut();
    if let Ok(tag) = HeaderValue::from_str(&tag) {
        headers.insert(header::ETAG, tag);
    }
    headers.insert(header::VARY, HeaderValue::from_static("Accept"));
    if requested.is_empty() {
        headers.insert(header::CACHE_CONTROL, HeaderValue::from_static("no-cache"));
    } else {
        // The content under a hash never changes.
        headers.insert(header::CACHE_CONTROL, HeaderValue::from_static("public, immutable"));
        headers.insert(header::EXPIRES, HeaderValue::from_static("Fri, 01 Jan 2100 00:00:00 GMT"));
    }
    response
}

/// The document at a place, still to be rendered, and its hash.
fn document<'c>(catalogue: &'c Catalogue, place: &str) -> Option<(Box<dyn FnOnce() -> Value + 'c>, String)> {
    let steps: Vec<&str> = place.split('/').collect();
    let (group, version) = match steps[..] {
        ["api", version] => ("", version),
        ["apis", group, version] => (group, version),
        ["apis", group] => {
            catalogue.group(group)?;
            let (place, group) = (place.to_owned(), group.to_owned());
            let hash = built_in_hash(&place);
            return Some((Box::new(move || v3::group_page(&group)), hash));
        }
        _ => return None,
    };
    let group = catalogue.group(group)?;
    let version = group.version(version)?;
    Some((Box::new(move || v3::document(group, version)), hash(group, version)))
}

fn version_2(context: &Context, catalogue: &Catalogue, parts: &Parts) -> Response {
    let accept = parts.headers.get(header::ACCEPT).and_then(|v| v.to_str().ok()).unwrap_or_default();
    // Older clients write an @ where newer ones write a dot.
    let first = accept.split(',').next().unwrap_or_default();
    let binary = first.contains("proto-openapi.spec.v2") && first.contains("protobuf");
    if !accept.is_empty() && !["application/json", "/*", "proto-openapi.spec.v2"].iter().any(|ty| accept.contains(ty)) {
        return bytes_of_type(406, "text/plain", Vec::new());
    }
    let mut hasher = Hasher::new(&SHA512);
    for group in catalogue.groups() {
        group.versions.iter().for_each(|version| hasher.update(hash(group, version).as_bytes()));
    }
    let tag = format!("\"{}\"", hexadecimal(hasher));
    let known = parts.headers.get(header::IF_NONE_MATCH).is_some_and(|v| v.as_bytes() == tag.as_bytes());
    let bytes = match (known, binary) {
        (true, _) => Vec::new(),
        (false, true) => protobuf::document(&v2::document(catalogue, pages(context))),
        (false, false) => json::to_vec(&v2::document(catalogue, pages(context))),
    };
    let media_type = if binary { protobuf::MEDIA_TYPE } else { "application/json" };
    let mut response = bytes_of_type(200, media_type, bytes);
    if known {
        *response.status_mut() = StatusCode::NOT_MODIFIED;
    }
    if let Ok(tag) = HeaderValue::from_str(&tag) {
        response.headers_mut().insert(header::ETAG, tag);
    }
    response
}
