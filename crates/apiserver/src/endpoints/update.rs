//! Replacing objects.

use crate::api::request::options::{self, WriteOptions};
use crate::api::response::{Outcome, Response};
use crate::registry::strategy::Part;
use crate::rest::Request;
use crate::rest::generic::write::{self, Change};
use crate::rest::generic::{decode, encode};

/// Replaces the object that the path names with the one in the body.
pub(crate) async fn update(request: &mut Request<'_>, part: Part) -> Outcome<Response> {
    let options = WriteOptions::read(request.query, options::Write::Update)?;
    let mut object = decode::read_body(request, options.validation)?;
    write::match_namespace(request, &mut object)?;
    write::match_name(request, &object)?;
    write::drop_repeated_owners(request, &mut object, "");
    let uid = Some(object.meta_str("uid").to_owned()).filter(|uid| !uid.is_empty());
    let creates = part == Part::Main && request.resource.strategy.creates_on_update();
    let change = Change { creates, uid, ..Change::new(part, &options) };
    let (code, shown) = write::change(request, change, |_, _| Ok(object.clone())).await?;
    encode::object(request, code, &shown).await
}
