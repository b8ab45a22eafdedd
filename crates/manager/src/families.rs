//! The choice of controllers.

/// The controller families that a manager runs. The default is both.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Families {
    /// Tenants, replications and permits.
    pub tenancy: bool,
    /// Applications and their definitions.
    pub applications: bool,
}

impl Default for Families {
    fn default() -> Self {
        Families { tenancy: true, applications: true }
    }
}
