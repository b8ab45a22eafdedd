//! Online backup: all objects at one revision, as a stream.

mod format;

pub use format::{FormatError, Reader, lines};

use super::Context;
use crate::api::request::RequestInfo;
use crate::api::response::{self, Body, Failure, Outcome, Response};
use crate::auth::UserInfo;
use crate::auth::authorize::{Attributes, Decision};
use crate::registry;
use bytes::Bytes;
use futures_util::{StreamExt, stream};
use http_body_util::StreamBody;
use hyper::body::Frame;
use object::Status;
use store::{ListOptions, Range};

/// The path of the endpoint.
pub const PATH: &str = "/stanchion/v1/export";
/// The response header with the number of objects.
pub const OBJECTS_HEADER: &str = "stanchion-export-objects";
/// The approximate size of the chunks of the response, in bytes.
const CHUNK: usize = 64 * 1024;

/// Streams an export that includes every write acknowledged before the request.
pub(crate) async fn respond(context: &Context, info: &RequestInfo, user: &UserInfo) -> Outcome<Response> {
    // Permission for the URL is not enough: read-only roles often allow all non-resource URLs, but no Secrets.
    let everything = Attributes {
        user,
        verb: "*",
        group: "*",
        version: "*",
        resource: "*",
        subresource: "",
        name: "",
        namespace: "",
        path: "",
    };
    if !matches!(context.rest.authorizer.authorize(everything).await, Decision::Allow(_)) {
        let message =
            format!("User {:?} cannot export the cluster: all verbs on all resources are required", user.name);
        return Err(Status::new(403, "Forbidden", message).into());
    }
    if info.method != http::Method::GET {
        return Err(Failure::no_such_method());
    }
    // The entries share their values with the store, so a slow client does not depend on the history.
    let page = context
        .rest
        .registry
        .store
        .list(&Range::prefix("/registry/"), ListOptions::default())
        .await
        .map_err(registry::read_failure)?;
    let objects = page.entries.len();
    tracing::info!(user = user.name, revision = page.revision, objects, "exporting all objects");
    let mut lines = lines(page.revision, page.entries);
    let chunks = std::iter::from_fn(move || {
        let mut chunk = lines.next()?;
        while chunk.len() < CHUNK
            && let Some(line) = lines.next()
        {
            chunk.extend(line);
        }
        Some(Bytes::from(chunk))
    });
    let frames = stream::iter(chunks).then(|chunk| async {
        tokio::task::yield_now().await;
        Ok(Frame::data(chunk))
    });
    let mut response = response::with_body(200, "application/jsonl", Body::stream(StreamBody::new(frames)));
    response.headers_mut().insert(OBJECTS_HEADER, objects.into());
    Ok(response)
}
