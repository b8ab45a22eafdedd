//! Distinguishes a controller from its test, by who creates the objects.
//!
//! A test creates objects without an owner. They, and everything that they own, have that test as their author.

use super::Call;
use crate::analysis::call::hash;
use crate::analysis::client::Identity;
use crate::record::Effect;
use std::collections::{HashMap, HashSet};

#[derive(Default)]
pub(super) struct Authors {
    /// The author of each existing object, by the hash of its UID.
    by_uid: HashMap<u64, Identity>,
    /// The resources, as hashes, of which a client has created an object without an owner.
    resources: HashSet<(Identity, u64)>,
    /// The clients that have written the status of another author's object.
    controllers: HashSet<Identity>,
}

impl Authors {
    pub fn created(&mut self, call: Call<'_>, effect: &Effect) {
        let author = if effect.owner.is_empty() {
            self.resources.insert((call.identity, resource(effect)));
            (!call.request.builtin).then_some(call.identity)
        } else {
            self.by_uid.get(&hash(&effect.owner)).copied()
        };
        self.by_uid.extend(author.map(|author| (hash(&effect.uid), author)));
    }

    pub fn deleted(&mut self, effect: &Effect) {
        self.by_uid.remove(&hash(&effect.uid));
    }

    /// Observes an update by a client that watches the resource, and returns whether it is separate from the test.
    pub fn updated(&mut self, call: Call<'_>, effect: &Effect) -> bool {
        let is_separate = self.by_uid.get(&hash(&effect.uid)).is_some_and(|author| *author != call.identity)
            && !self.resources.contains(&(call.identity, resource(effect)));
        if is_separate && effect.changes.iter().any(|change| change.path.starts_with("status.")) {
            self.controllers.insert(call.identity);
        }
        is_separate
    }

    pub fn is_controller(&self, call: Call<'_>) -> bool {
        self.controllers.contains(&call.identity)
    }
}

fn resource(effect: &Effect) -> u64 {
    hash(&(&effect.group, &effect.resource))
}
