//! The admission chain: tenancy, then Applications.

use application::admission::{identity, is_application};
use object::Value;
use runtime::admission::{Request, STARTING};
use std::sync::{Arc, OnceLock};

/// The manager's admission chain. Clones share their state.
#[derive(Clone, Debug, Default)]
pub struct Admission {
    pub(crate) tenancy: tenancy::admission::Admission,
    /// The manager's user name, set once the caches have synced.
    user: Arc<OnceLock<String>>,
    authenticates: bool,
}

impl Admission {
    /// Sets whether an Application is deployed with the permissions of the user who wrote it. Disabled by default.
    pub fn authenticating(self, authenticates: bool) -> Self {
        Admission { authenticates, ..self }
    }

    /// Returns whether an Application is deployed with the permissions of the user who wrote it.
    pub fn authenticates(&self) -> bool {
        self.authenticates
    }

    /// Returns whether the caches that decisions depend on have synced.
    pub fn is_ready(&self) -> bool {
        self.user.get().is_some()
    }

    pub(crate) fn set_ready(&self, user: String) {
        self.user.get_or_init(|| user);
    }

    /// Applies defaults and overwrites fields that users may not set. Returns whether the object changed.
    ///
    /// # Errors
    ///
    /// The reason for rejecting the write.
    pub fn mutate(&self, request: &Request<'_>, object: &mut Value) -> Result<bool, String> {
        let mut changed = self.tenancy.mutate(request, object)?;
        if self.authenticates && is_application(request) && self.user.get().ok_or(STARTING)? != request.user {
            changed |= identity::mutate(request, object)?;
        }
        Ok(changed)
    }

    /// Validates a write. `object` is the object to be stored, or `None` for a delete.
    ///
    /// # Errors
    ///
    /// The reason for rejecting the write.
    pub fn validate(&self, request: &Request<'_>, object: Option<&Value>) -> Result<(), String> {
        self.tenancy.validate(request, object)
    }
}
