//! The size limit of stored objects. It equals etcd's default, so an object that fits here also fits in a cluster.

use crate::api::response::Outcome;
use crate::registry::Stored;
use crate::rest::Request;
use object::Status;

/// The default of etcd's `--max-request-bytes`.
const MAX_BYTES: usize = 1536 * 1024;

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
    Err(Status::unknown("etcdserver: request is too large").into())
}

/// Returns whether an object is within the limit. kube-apiserver stores built-in kinds as protobuf, which is smaller.
pub(super) fn fits(request: &Request<'_>, stored: &Stored) -> bool {
    let protobuf_fits = || kinds::protobuf::write(&stored.value(0)).is_some_and(|bytes| bytes.len() <= MAX_BYTES);
    stored.json().len() <= MAX_BYTES || !request.resource.is_custom() && protobuf_fits()
}
