//! Why admission rejects a write, and whether the client should retry it.

use crate::tenant::provisioner::PROBE_CAUSE;
use object::Status;
use runtime::internal::controller::Error;

const PROBE_MESSAGE: &str = "this name is reserved for the check that tenant admission is active";
const INQUIRY_MESSAGE: &str = "this dry run lists the namespaces of an owner; the namespace itself can be created";

/// The reason for rejecting a write.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Rejection {
    /// The write is not allowed.
    Denied(String),
    /// The write could not be checked, and may succeed later.
    Unavailable(String),
    /// The write is the manager's check that admission is active.
    Probe,
    /// The response to an inquiry: the tenants that the sender owns, each with its namespaces.
    Inquiry(Vec<(String, Vec<String>)>),
}

impl Rejection {
    /// Returns the status for the client. `forbidden` builds the one for a denial.
    pub fn into_status(self, forbidden: impl FnOnce(String) -> Status) -> Status {
        match self {
            Rejection::Denied(why) => forbidden(why),
            Rejection::Unavailable(why) => Status::new(503, "ServiceUnavailable", why).retry_after(1),
            Rejection::Inquiry(owned) => {
                owned.iter().fold(forbidden(INQUIRY_MESSAGE.to_owned()), |status, (tenant, names)| {
                    status.with_cause(super::inquiry::CAUSE, tenant, names.join(","))
                })
            }
            Rejection::Probe => forbidden(self.into_message()).with_cause(PROBE_CAUSE, "metadata.name", PROBE_MESSAGE),
        }
    }

    /// Returns the reason alone.
    pub fn into_message(self) -> String {
        match self {
            Rejection::Denied(why) | Rejection::Unavailable(why) => why,
            Rejection::Inquiry(_) => INQUIRY_MESSAGE.to_owned(),
            Rejection::Probe => PROBE_MESSAGE.to_owned(),
        }
    }
}

impl From<String> for Rejection {
    fn from(why: String) -> Self {
        Rejection::Denied(why)
    }
}

impl From<Error> for Rejection {
    fn from(error: Error) -> Self {
        Rejection::Unavailable(error.to_string())
    }
}

impl From<&str> for Rejection {
    fn from(why: &str) -> Self {
        Rejection::Denied(why.to_owned())
    }
}

/// The released interfaces return the reason alone.
impl From<Rejection> for String {
    fn from(rejection: Rejection) -> Self {
        rejection.into_message()
    }
}
