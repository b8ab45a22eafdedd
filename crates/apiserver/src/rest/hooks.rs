//! The points at which a kind extends the generic operations.

use super::Request;
use super::generic::delete::Deletion;
use crate::api::request::delete::DeleteOptions;
use crate::api::response::{Outcome, Response};
use crate::registry::Stored;
use crate::registry::catalogue::Resource;
use crate::registry::strategy::Part;
use futures_util::future::BoxFuture;
use object::field::FieldError;
use object::{Status, Value};
use store::Claim;

/// Handles a request instead of the generic verbs.
pub(crate) type Handler = for<'a> fn(&'a mut Request<'_>) -> BoxFuture<'a, Outcome<Response>>;

/// The work of an asynchronous hook. A kind without that hook returns `None`, and so allocates nothing.
pub(crate) type Pending<'a, T> = Option<BoxFuture<'a, T>>;

/// The behaviour of a kind that involves other objects or the request. Rules about the object alone belong to the
/// kind's `Strategy`.
pub(crate) trait Hooks: Sync {
    /// Returns the kind's own handler for a request, if it has one.
    fn handler(&self, _request: &Request<'_>) -> Option<Handler> {
        None
    }

    /// Returns the part that a subresource other than `status` and `scale` writes.
    fn part(&self, _subresource: &str) -> Option<Part> {
        None
    }

    /// Returns whether the path of an object repeats its name in the place of the namespace.
    fn is_own_namespace(&self) -> bool {
        false
    }

    /// Returns the scheme that upstream's decoding errors name, if the kind is not in the common one.
    fn scheme(&self) -> Option<&'static str> {
        None
    }

    /// Returns whether a body may have a version that is no longer served.
    fn decodes_removed_version(&self, _version: &str) -> bool {
        false
    }

    /// Returns all objects with their names, if they are computed instead of stored.
    fn computed_objects(&self, _resource: &Resource) -> Option<Vec<(&'static str, Stored)>> {
        None
    }

    /// Checks that the user may write this content, after mutating admission.
    fn authorize_write<'a>(
        &'a self,
        _request: &'a Request<'_>,
        _old: Option<&'a Value>,
        _new: &'a Value,
    ) -> Pending<'a, Outcome<()>> {
        None
    }

    /// Checks the references of an object that is otherwise valid.
    fn validate_references<'a>(
        &'a self,
        _request: &'a Request<'_>,
        _old: Option<&'a Value>,
        _new: &'a Value,
    ) -> Pending<'a, Option<FieldError>> {
        None
    }

    /// Returns whether [`Hooks::allocate`] does anything.
    fn allocates(&self) -> bool {
        false
    }

    /// Reserves cluster-wide values, such as addresses, and sets them in a valid object.
    fn allocate<'a>(
        &'a self,
        _request: &'a Request<'_>,
        _old: Option<&'a Value>,
        _object: &'a mut Value,
        _dry_run: bool,
    ) -> Pending<'a, Outcome<Reservation>> {
        None
    }

    /// Starts a transaction around the write that creates an object.
    fn begin_create(&self) -> Pending<'_, Box<dyn CreateTransaction<'_> + '_>> {
        None
    }

    /// Runs after every committed write of an object, before the response is sent.
    fn committed<'a>(&'a self, _request: &'a Request<'_>, _resource: &'a Resource, _key: &'a str) -> Pending<'a, ()> {
        None
    }

    /// Returns why the object that the path names must never be deleted.
    fn delete_protection(&self, _request: &Request<'_>) -> Option<&'static str> {
        None
    }

    /// Returns a warning about the options of a delete.
    fn delete_warning(&self, _options: &DeleteOptions) -> Option<&'static str> {
        None
    }

    /// Returns the kind's own error for a precondition of a delete that does not hold.
    fn precondition_error(&self, _resource: &Resource, _name: &str, _failed: Precondition<'_>) -> Option<Status> {
        None
    }

    /// Returns the effect of a delete on an object, if the generic rules do not apply.
    fn mark_deleted(&self, _request: &Request<'_>, _live: &Value, _options: &DeleteOptions) -> Option<Deletion> {
        None
    }

    /// Runs after [`Hooks::committed`] when a request has removed an object from the store.
    fn removed<'a>(&'a self, _request: &'a Request<'_>, _key: &'a str) -> Pending<'a, ()> {
        None
    }
}

/// The hooks of a kind that needs none.
pub(super) struct NoHooks;

impl Hooks for NoHooks {}

/// A precondition of a delete.
#[derive(Clone, Copy)]
pub(crate) struct Precondition<'a> {
    /// `UID` or `ResourceVersion`.
    pub field: &'static str,
    pub expected: &'a str,
    pub actual: &'a str,
}

/// The values that an object was allocated. They stay reserved until this is dropped.
#[derive(Default)]
pub(crate) struct Reservation {
    /// Makes the write fail if another server has allocated in the meantime.
    pub claim: Option<Claim>,
    _lock: Option<Box<dyn Send + Sync>>,
}

impl Reservation {
    pub fn new(claim: Option<Claim>, lock: impl Send + Sync + 'static) -> Self {
        Reservation { claim, _lock: Some(Box::new(lock)) }
    }
}

/// Exclusive access to a kind's state while an object is created.
pub(crate) trait CreateTransaction<'a>: Send + Sync {
    /// Returns the object to store. The response has the object as it was before.
    fn complete(&self, object: &Value) -> Value;

    /// Runs instead of [`Hooks::committed`] once the object is stored.
    fn commit(self: Box<Self>, key: String) -> BoxFuture<'a, ()>;
}
