//! Deletions that wait for a finalizer.

use super::failures::Failures;
use super::{Kind, LONG_WAIT, Problem, Roles};
use crate::analysis::call::{Call, change_of, starts_deletion};
use crate::analysis::client::{ClientId, Clients, Identity};
use crate::analysis::{ObjectRef, Time};
use crate::record::{Action, Effect};
use std::collections::{HashMap, HashSet};

/// The time in microseconds that a working finalizer may take, because suites stop right after their last delete.
const GRACE: i64 = 2_000_000;

#[derive(Default)]
pub(super) struct Finalizers {
    /// The objects that have finalizers or are terminating, by UID.
    objects: HashMap<String, Guarded>,
    /// The finalizers that were removed from a terminating object.
    working: HashSet<String>,
    /// The waits that a test ended by removing the finalizer of another client.
    forced: Vec<Wait>,
}

#[derive(Default)]
struct Guarded {
    object: ObjectRef,
    /// The revision of `finalizers`, because concurrent requests are recorded in any order.
    revision: u64,
    finalizers: Vec<Finalizer>,
    deleted_at: Option<i64>,
}

struct Finalizer {
    name: String,
    added_by: Option<(ClientId, Identity)>,
}

struct Wait {
    object: ObjectRef,
    finalizer: Finalizer,
    since: i64,
    removed_by: Option<Identity>,
}

impl Finalizers {
    pub fn observe(&mut self, call: Call<'_>, effect: &Effect, roles: &Roles) {
        if starts_deletion(effect) {
            guarded(&mut self.objects, effect).deleted_at = Some(call.request.time);
        }
        if let Some(change) = change_of(effect, "metadata.finalizers") {
            let object = guarded(&mut self.objects, effect);
            for finalizer in object.replace(call, effect.after, &names(&change.old), &names(&change.new)) {
                let Some(since) = object.deleted_at else { break };
                let is_forced = roles.tests.contains(&call.identity)
                    && finalizer.added_by.is_some_and(|(_, identity)| !roles.tests.contains(&identity));
                if !is_forced {
                    self.working.insert(finalizer.name);
                } else if call.request.time.saturating_sub(since) >= LONG_WAIT {
                    let (object, removed_by) = (object.object.clone(), Some(call.identity));
                    self.forced.push(Wait { object, finalizer, since, removed_by });
                }
            }
        }
        if effect.action == Action::Deleted {
            self.objects.remove(&effect.uid);
        }
    }

    /// Returns the problems of a cluster whose last request arrived at the time `end`.
    pub fn problems(self, end: i64, failures: &Failures, clients: &Clients<'_>) -> Vec<Problem> {
        let mut waits = self.forced;
        for Guarded { object, finalizers, deleted_at, .. } in self.objects.into_values() {
            let Some(since) = deleted_at else { continue };
            let is_late =
                end.saturating_sub(since) >= GRACE || failures.last_write(&object.namespace, since, clients).is_some();
            let pending = finalizers.into_iter().filter(|finalizer| is_late || !self.working.contains(&finalizer.name));
            waits.extend(pending.map(|finalizer| Wait { object: object.clone(), finalizer, since, removed_by: None }));
        }
        waits.into_iter().map(|wait| wait.problem(failures, clients)).collect()
    }
}

impl Guarded {
    /// Applies a change of the finalizers, and returns those that it removes.
    fn replace(&mut self, call: Call<'_>, revision: u64, old: &[&str], new: &[&str]) -> Vec<Finalizer> {
        let mut removed = Vec::new();
        if revision >= self.revision {
            (self.revision, removed) = (revision, std::mem::take(&mut self.finalizers));
            for name in new {
                let known = removed.iter().position(|it| it.name == *name).map(|index| removed.remove(index));
                self.finalizers.push(known.unwrap_or_else(|| Finalizer { name: (*name).to_owned(), added_by: None }));
            }
        }
        for finalizer in &mut self.finalizers {
            if new.contains(&finalizer.name.as_str()) && !old.contains(&finalizer.name.as_str()) {
                finalizer.added_by = Some((call.client, call.identity));
            }
        }
        removed
    }
}

impl Wait {
    fn problem(self, failures: &Failures, clients: &Clients<'_>) -> Problem {
        let Wait { object, finalizer: Finalizer { name, added_by }, since, removed_by } = self;
        let until = removed_by.map(|test| format!(", until {} removed the finalizer", clients.describe(test)));
        let mut details = vec![format!("terminating since {}{}", Time(since), until.unwrap_or_default())];
        let failure = failures.last_write(&object.namespace, since, clients);
        details.extend(failure.iter().map(|text| format!("since then, {text}")));
        let advice = if name.starts_with("kubernetes.io/") || matches!(name.as_str(), "foregroundDeletion" | "orphan") {
            "A built-in controller removes this finalizer. Under envtest, it runs only with STANCHION_CONTROLLERS."
        } else {
            "The object remains until its controller removes the finalizer through the main resource."
        };
        let client = added_by.map(|(client, _)| client);
        Problem {
            kind: Kind::PendingFinalizer,
            subject: name,
            client,
            object,
            owners: vec![],
            cause: failure.unwrap_or_default(),
            details,
            advice,
        }
    }
}

fn guarded<'a>(objects: &'a mut HashMap<String, Guarded>, effect: &Effect) -> &'a mut Guarded {
    objects.entry(effect.uid.clone()).or_insert_with(|| Guarded { object: ObjectRef::of(effect), ..Guarded::default() })
}

/// Returns the names in a JSON list that may be cut. The name of a finalizer has no quotes or escapes.
pub(super) fn names(list: &Option<String>) -> Vec<&str> {
    list.as_deref().unwrap_or_default().split('"').skip(1).step_by(2).collect()
}
