//! Why admission rejects a write, and whether the client should retry it.

use object::Status;

/// The reason for rejecting a write.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Rejection {
    /// The write is not allowed.
    Denied(String),
    /// The write could not be checked, and may succeed later.
    Unavailable(String),
}

impl Rejection {
    /// Returns the status for the client. `forbidden` builds the one for a denial.
    pub fn into_status(self, forbidden: impl FnOnce(String) -> Status) -> Status {
        match self {
            Rejection::Denied(why) => forbidden(why),
            Rejection::Unavailable(why) => Status::new(503, "ServiceUnavailable", why).retry_after(1),
        }
    }

    /// Returns the reason alone.
    pub fn into_message(self) -> String {
        let (Rejection::Denied(why) | Rejection::Unavailable(why)) = self;
        why
    }
}

impl From<String> for Rejection {
    fn from(why: String) -> Self {
        Rejection::Denied(why)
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
