//! The number of writes, and the sources of those without effect. These are information, not findings.

use super::Call;
use crate::analysis::Client;
use crate::analysis::client::{Clients, Identity};
use crate::analysis::object::qualified;
use crate::record::{Action, Effect};
use serde::Serialize;
use std::cmp::Reverse;
use std::collections::BTreeMap;

/// The writes of one client to one resource that changed nothing.
#[derive(Debug, Serialize)]
pub struct NoOpSource {
    /// The client.
    pub client: Client,
    /// The verb.
    pub verb: String,
    /// `RESOURCE[.GROUP][/SUBRESOURCE]`.
    pub resource: String,
    /// The number of writes.
    pub count: u64,
}

#[derive(Default)]
pub(super) struct Totals {
    pub writes: u64,
    pub no_op_writes: u64,
    sources: BTreeMap<(Identity, String, String), u64>,
}

impl Totals {
    pub fn count(&mut self, Call { request, identity, .. }: Call<'_>, effect: &Effect) {
        self.writes += 1;
        if effect.action == Action::Unchanged {
            self.no_op_writes += 1;
            let resource = qualified(&effect.resource, &effect.group, &request.subresource);
            *self.sources.entry((identity, resource, request.verb.clone())).or_default() += 1;
        }
    }

    /// Returns the sources with at least `minimum` writes, largest first.
    pub fn no_op_sources(&self, minimum: u64, clients: &Clients<'_>) -> Vec<NoOpSource> {
        let mut sources = Vec::new();
        for ((identity, resource, verb), &count) in self.sources.iter().filter(|(_, count)| **count >= minimum) {
            sources.push(NoOpSource {
                client: clients.describe(*identity),
                verb: verb.clone(),
                resource: resource.clone(),
                count,
            });
        }
        sources.sort_by_key(|source| Reverse(source.count));
        sources
    }
}
