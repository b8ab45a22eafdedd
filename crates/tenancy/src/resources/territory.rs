//! Which namespaces the clean-up of a tenant's objects may touch.

use crate::shared::Shared;
use keeper::Answer;
use keeper::internal::{Location, Territory, territory};
use std::sync::Arc;

/// The namespaces as seen from that of a parent.
pub(crate) struct TenantTerritory {
    shared: Arc<Shared>,
    home: String,
}

impl TenantTerritory {
    pub fn new(shared: &Arc<Shared>, home: &str) -> Self {
        TenantTerritory { shared: shared.clone(), home: home.to_owned() }
    }
}

impl Territory for TenantTerritory {
    fn locate<'a>(&'a self, namespace: &'a str) -> Answer<'a, Location> {
        let was_in_tenant = || self.shared.trust.is_guarded(namespace);
        Box::pin(territory::locate(&self.shared.client, &self.home, namespace, was_in_tenant))
    }
}
