//! The `create` verb.

use crate::api::request::options::{self, WriteOptions};
use crate::api::response::{self, Outcome, Response};
use crate::rest::Request;
use crate::rest::generic::create::{is_verdict_only, store_new};
use crate::rest::generic::{decode, encode, write};

/// Creates the object in the body.
pub(crate) async fn create(request: &mut Request<'_>) -> Outcome<Response> {
    let options = WriteOptions::read(request.query, options::Write::Create)?;
    let mut object = decode::read_body(request, options.validation)?;
    write::match_namespace(request, &mut object)?;
    write::drop_repeated_owners(request, &mut object, "");
    let shown = store_new(request, object, &options, true).await?;
    if is_verdict_only(request, &options) {
        return Ok(response::json_bytes(201, ""));
    }
    encode::object(request, 201, &shown).await
}
