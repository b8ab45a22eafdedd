//! The discovery documents. The legacy format has one document per group version, and the aggregated format lists all
//! resources at once.

mod aggregated;
mod legacy;
mod merged;

use super::Context;
use crate::api::request::RequestInfo;
use crate::api::response::{Body, Failure, Response, bytes_of_type, json_bytes};
use crate::registry::catalogue::{Catalogue, Group};
use crate::registry::discovery_cache::Page;
use bytes::Bytes;
use http::request::Parts;
use http::{HeaderMap, HeaderValue, StatusCode, header};
use kinds::internal::prerelease::all_groups;
use object::{Status, Value};
use ring::digest::{SHA512, digest};
use std::fmt::Write;
use std::sync::{Arc, OnceLock};

/// The media type of the aggregated form.
const AGGREGATED: &str = "application/json;g=apidiscovery.k8s.io;v=v2;as=APIGroupDiscoveryList";

/// Returns the response if the path is a discovery document. As upstream, any method is accepted.
pub(crate) fn respond(context: &Context, info: &RequestInfo, parts: &Parts) -> Option<Response> {
    let path = info.path.trim_end_matches('/');
    let steps: Vec<&str> = path.strip_prefix('/')?.split('/').collect();
    let (catalogue, backends) = (context.rest.registry.catalogue(), context.rest.backends.listed());
    let groups = || merged::groups(&catalogue, &backends);
    // The catalogue's cache does not cover extension API servers.
    let uncached = OnceLock::new();
    let cache = if backends.is_empty() { &catalogue.pages().groups } else { &uncached };
    let respond = |document: Value| encode(&document, negotiate(&parts.headers).is_ok_and(|format| format.yaml));
    let result = match steps[..] {
        ["api"] => root(parts, &catalogue.pages().core, || aggregated::core(&catalogue), || legacy::versions(context)),
        ["apis"] => root(parts, cache, || aggregated::groups(&groups()), || legacy::groups(&groups())),
        ["api", version] => resources(&catalogue, "", version).map(respond),
        ["apis", name] => match groups().iter().find(|group| group.name == name) {
            Some(group) => Ok(respond(legacy::group(group, true))),
            None => Err(Failure::page_not_found()),
        },
        ["apis", group, version] => resources(&catalogue, group, version).map(respond),
        _ => return None,
    };
    Some(result.unwrap_or_else(Failure::into_response))
}

fn encode(document: &Value, yaml: bool) -> Response {
    if yaml {
        bytes_of_type(200, "application/yaml", object::yaml::to_string(document))
    } else {
        json_bytes(200, legacy::to_json(document))
    }
}

fn resources(catalogue: &Catalogue, group: &str, version: &str) -> Result<Value, Failure> {
    let Some(group) = catalogue.group(group) else { return Err(Failure::page_not_found()) };
    match group.version(version) {
        Some(found) => Ok(legacy::resources(group, found)),
        None if group.custom => Err(Failure::page_not_found()),
        None => Err(Failure::no_such_resource()),
    }
}

/// Returns `/api` or `/apis` in the format that the client prefers.
fn root(
    parts: &Parts,
    page: &OnceLock<Page>,
    aggregated: impl Fn() -> Value,
    legacy: impl Fn() -> Value,
) -> Result<Response, Failure> {
    let format = negotiate(&parts.headers)?;
    if !format.aggregated {
        return Ok(encode(&legacy(), format.yaml));
    }
    if format.yaml {
        return Ok(bytes_of_type(200, &AGGREGATED.replace("json", "yaml"), object::yaml::to_string(&aggregated())));
    }
    let page = page.get_or_init(|| {
        let bytes = Bytes::from(object::json::to_vec(&aggregated()));
        let tag = format!("\"{}\"", hexadecimal(digest(&SHA512, &bytes).as_ref()));
        Page { bytes, tag }
    });
    let known = parts.headers.get(header::IF_NONE_MATCH).is_some_and(|v| v.as_bytes() == page.tag.as_bytes());
    let mut response = bytes_of_type(200, AGGREGATED, if known { Bytes::new() } else { page.bytes.clone() });
    if known {
        *response.status_mut() = StatusCode::NOT_MODIFIED;
        *response.body_mut() = Body::Whole(Bytes::new());
    }
    let headers = response.headers_mut();
    if let Ok(tag) = HeaderValue::from_str(&page.tag) {
        headers.insert(header::ETAG, tag);
    }
    headers.insert(header::VARY, HeaderValue::from_static("Accept"));
    headers.insert(header::CACHE_CONTROL, HeaderValue::from_static("public"));
    Ok(response)
}

#[derive(Default)]
struct Format {
    aggregated: bool,
    yaml: bool,
}

/// Returns the first supported format in the `Accept` header.
fn negotiate(headers: &HeaderMap) -> Result<Format, Status> {
    let accept: Vec<&str> = headers.get_all(header::ACCEPT).iter().filter_map(|v| v.to_str().ok()).collect();
    let accept = accept.join(",");
    if accept.trim().is_empty() {
        return Ok(Format::default());
    }
    for clause in accept.split(',') {
        let mut words = clause.split(';').map(str::trim);
        let media_type = words.next().unwrap_or_default();
        let parameters: Vec<&str> = words.filter(|w| !w.starts_with("q=")).collect();
        let is = |wanted: &str| parameters.contains(&wanted);
        let aggregated = is("g=apidiscovery.k8s.io") && is("v=v2") && is("as=APIGroupDiscoveryList");
        if matches!(media_type, "application/json" | "application/yaml" | "application/*" | "*/*")
            && (aggregated || !parameters.iter().any(|p| p.starts_with("as=")))
        {
            return Ok(Format { aggregated, yaml: media_type == "application/yaml" });
        }
    }
    let types = "application/json, application/yaml, application/vnd.kubernetes.protobuf";
    Err(Status::new(406, "NotAcceptable", format!("only the following media types are accepted: {types}")))
}

/// Returns the groups in discovery order: built-in ones by priority, then those of CRDs by name.
fn in_order(catalogue: &Catalogue) -> impl Iterator<Item = &Arc<Group>> {
    let built_in = all_groups().filter(|g| !g.is_empty()).filter_map(|g| catalogue.group(g));
    let custom = catalogue.groups().filter(|g| g.custom && !all_groups().any(|b| b == g.name));
    built_in.chain(custom)
}

fn hexadecimal(bytes: &[u8]) -> String {
    bytes.iter().fold(String::with_capacity(bytes.len() * 2), |mut out, b| {
        let _ = write!(out, "{b:02X}");
        out
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn prefers(accept: &'static str) -> Option<bool> {
        negotiate(&HeaderMap::from_iter([(header::ACCEPT, HeaderValue::from_static(accept))]))
            .ok()
            .map(|format| format.aggregated)
    }

    #[test]
    fn the_first_supported_format_is_chosen() {
        let v2 = "application/json;g=apidiscovery.k8s.io;v=v2;as=APIGroupDiscoveryList";
        assert_eq!(prefers(v2), Some(true));
        assert_eq!(prefers("application/json;g=apidiscovery.k8s.io;v=v9;as=APIGroupDiscoveryList"), None);
        assert_eq!(
            prefers("application/json;g=apidiscovery.k8s.io;v=v2beta1;as=APIGroupDiscoveryList,application/json"),
            Some(false)
        );
        assert_eq!(prefers("*/*"), Some(false));
        assert_eq!(prefers("text/html"), None);
    }
}
