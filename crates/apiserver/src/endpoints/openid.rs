//! OpenID discovery and the key set for ServiceAccount tokens.

use super::Context;
use crate::api::request::RequestInfo;
use crate::api::response::{Response, bytes_of_type, json_value};
use http::request::Parts;
use http::{HeaderValue, Method, header};
use object::json;

/// Returns the response if the path is one of these documents.
pub(crate) fn respond(context: &Context, info: &RequestInfo, parts: &Parts) -> Option<Response> {
    let accounts = context.rest.tokens.accounts.as_ref()?;
    if parts.method != Method::GET {
        return None;
    }
    let mut response = match info.path.trim_end_matches('/') {
        "/openid/v1/jwks" => {
            bytes_of_type(200, "application/jwk-set+json", json::to_string(&accounts.key_set()).into_bytes())
        }
        "/.well-known/openid-configuration" => json_value(200, &accounts.discovery(context.external_address.as_str())),
        _ => return None,
    };
    response.headers_mut().insert(header::CACHE_CONTROL, HeaderValue::from_static("public, max-age=3600"));
    Some(response)
}
