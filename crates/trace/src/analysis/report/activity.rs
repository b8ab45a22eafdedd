//! The events on a server that can explain why a client writes again.

use super::Call;
use super::series::find_or_push;
use crate::analysis::client::Identity;
use crate::analysis::faults::is_injected_error;
use crate::record::FaultKind;
use std::collections::HashMap;

/// The kinds of change. Each can explain only repetitions of an earlier kind, or two loops would excuse each other.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Class {
    /// Only timestamps in the status changed.
    StatusTimestamps,
    /// A controller that is evidently not the test made the change.
    Controller,
    /// A controller appears to have changed state that it manages.
    Managed,
    /// Any other change.
    Progress,
}

/// The circumstances of a change, in descending order of explanatory power.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Origin {
    /// A client wrote a new value.
    Edit,
    /// A client returned a field to its previous value.
    Revert,
    /// A client reverted another writer's change, or a built-in controller acted. A contest causes both.
    Reaction,
}

impl Origin {
    pub fn of(call: Call<'_>) -> Origin {
        if call.request.builtin { Origin::Reaction } else { Origin::Edit }
    }
}

struct Watch {
    group: String,
    resource: String,
    is_late: bool,
}

/// Running totals of changes, and the watches of each client.
#[derive(Default)]
pub(super) struct Activity {
    status_timestamps: u64,
    controller: u64,
    managed: u64,
    progress: u64,
    /// The parts of `progress` with these origins.
    edits: u64,
    reverts: u64,
    watches: HashMap<Identity, Vec<Watch>>,
}

impl Activity {
    pub fn observe(&mut self, call: Call<'_>) {
        let request = call.request;
        let fault = request.fault.map(|fault| fault.kind);
        if request.verb == "watch" {
            let watch = find_or_push(
                self.watches.entry(call.identity).or_default(),
                |watch| watch.resource == request.resource && watch.group == request.group,
                || Watch { group: request.group.clone(), resource: request.resource.clone(), is_late: false },
            );
            watch.is_late |= fault == Some(FaultKind::LateWatch);
        } else if is_injected_error(request) {
            // The client retries the whole reconciliation.
            self.count(Class::Progress, Origin::Edit);
        }
    }

    pub fn count(&mut self, class: Class, origin: Origin) {
        match class {
            Class::StatusTimestamps => self.status_timestamps += 1,
            Class::Controller => self.controller += 1,
            Class::Managed => self.managed += 1,
            Class::Progress => {
                self.progress += 1;
                self.edits += u64::from(origin == Origin::Edit);
                self.reverts += u64::from(origin == Origin::Revert);
            }
        }
    }

    /// Returns the total of the changes that can explain a change of this class.
    pub fn causes_of(&self, class: Class) -> u64 {
        match class {
            Class::StatusTimestamps => self.progress + self.managed + self.controller,
            Class::Controller => self.progress + self.managed,
            Class::Managed | Class::Progress => self.progress,
        }
    }

    /// Returns the total of the changes that can explain a write without effect.
    pub fn changes(&self) -> u64 {
        self.progress + self.managed + self.controller + self.status_timestamps
    }

    /// Returns the total of the changes that can explain a revert of this origin.
    pub fn causes_of_revert(&self, origin: Origin) -> u64 {
        self.edits + if origin == Origin::Reaction { self.reverts } else { 0 }
    }

    /// Returns whether the client watches the resource of the request.
    pub fn is_watching(&self, call: Call<'_>) -> bool {
        self.watch(call).is_some()
    }

    /// Returns whether an injected fault has delayed the client's cache of the request's resource.
    pub fn has_stale_cache(&self, call: Call<'_>) -> bool {
        self.watch(call).is_some_and(|watch| watch.is_late)
    }

    fn watch(&self, Call { request, identity, .. }: Call<'_>) -> Option<&Watch> {
        let watches = self.watches.get(&identity)?;
        watches.iter().find(|watch| watch.resource == request.resource && watch.group == request.group)
    }
}
