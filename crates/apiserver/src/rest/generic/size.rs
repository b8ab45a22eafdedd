//! The size limit of stored objects. It equals etcd's default, so an object that fits here also fits in a cluster.

use crate::api::response::Outcome;
use crate::registry::Stored;
use crate::rest::Request;
use object::{Status, Value};

/// The default of etcd's `--max-request-bytes`.
const MAX_BYTES: usize = 1536 * 1024;

/// etcd's message for a larger object.
pub const TOO_LARGE: &str = "etcdserver: request is too large";

/// Returns an object that fits in storage. If necessary and `may_drop_owners` is set, its `managedFields` are dropped.
///
/// # Errors
/// 500, with etcd's message, if the object is too large.
pub(super) fn fit(request: &Request<'_>, stored: Stored, may_drop_owners: bool) -> Outcome<Stored> {
    if fits(request, &stored) {
        return Ok(stored);
    }
    let mut object = stored.value(0);
    object.remove_at(&["metadata", "managedFields"]);
    let smaller = Stored::new(&object, stored.fingerprint());
    if may_drop_owners && fits(request, &smaller) {
        return Ok(smaller);
    }
    Err(Status::unknown(TOO_LARGE).into())
}

/// Returns whether an object is within the limit.
pub(super) fn fits(request: &Request<'_>, stored: &Stored) -> bool {
    stored.json().len() <= MAX_BYTES || !request.resource.is_custom() && fits_as_protobuf(&stored.value(0))
}

/// Returns whether an object that has not been sent yet is within the limit.
pub fn fits_in_storage(object: &Value) -> bool {
    object::json::to_vec(object).len() <= MAX_BYTES || fits_as_protobuf(object)
}

/// kube-apiserver stores built-in kinds as protobuf, which is smaller.
fn fits_as_protobuf(object: &Value) -> bool {
    kinds::protobuf::write(object).is_some_and(|bytes| bytes.len() <= MAX_BYTES)
}
