//! Reading one object.

use crate::api::request::options::parse_version;
use crate::api::response::{Outcome, Response};
use crate::registry;
use crate::registry::strategy::Part;
use crate::rest::Request;
use crate::rest::generic::encode::{self, Versioned};
use crate::rest::generic::read::read;
use object::Status;

/// Returns the object that the path names.
pub(crate) async fn get(request: &mut Request<'_>, _part: Part) -> Outcome<Response> {
    if request.query.flag("export") {
        return Err(Status::bad_request("the export parameter, deprecated since v1.14, is no longer supported").into());
    }
    let wanted = request.text("resourceVersion");
    let version = parse_version(wanted).map_err(Status::unknown)?;
    if wanted.is_empty() || request.hooks.computed_objects(&request.resource).is_some() {
        let versioned = read(request).await?;
        return encode::object(request, 200, &versioned).await;
    }
    // Any version from this one on will do.
    request.registry.wait_for(version).await?;
    let entry = request.registry.store.replica().get(&request.key(), None).map_err(registry::read_failure)?;
    let versioned = Versioned::of(entry.ok_or_else(|| request.not_found())?)?;
    encode::object(request, 200, &versioned).await
}
