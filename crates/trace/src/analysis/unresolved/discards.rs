//! Input that the server discarded, and that no later write stored.

use super::finalizers::names;
use super::{Kind, Problem};
use crate::analysis::ObjectRef;
use crate::analysis::call::{Call, change_of};
use crate::analysis::client::{ClientId, Identity};
use crate::record::{Action, Change, Effect, Request};
use crate::remarks::Remarks;
use std::collections::{BTreeMap, HashMap};

/// The number of fields that a problem names.
const MAX_NAMED: usize = 5;
/// The values that typed clients send for the fields that they have not set.
const ZERO_VALUES: [&str; 6] = ["0", "false", "\"\"", "[]", "{}", "null"];

/// The discarded input of each object. It outlasts the object, which a failed test usually deletes.
#[derive(Default)]
pub(super) struct Discards(HashMap<ObjectRef, Vec<Discard>>);

struct Discard {
    cause: Cause,
    client: ClientId,
    identity: Identity,
    /// The requested changes by path. Those of pruned fields have no values.
    fields: BTreeMap<String, Change>,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Cause {
    NotInSchema,
    StatusInMainResource,
    OutsideSubresource,
    NotWritable,
}

impl Discards {
    pub fn observe(&mut self, call: Call<'_>, effect: &Effect, remarks: &Remarks) {
        let request = call.request;
        if !self.0.is_empty() {
            self.resolve(call, effect);
        }
        if request.builtin || effect.action == Action::Deleted || effect.resource != request.resource {
            return;
        }
        let pruned =
            remarks.pruned.iter().map(|path| (Cause::NotInSchema, Change { path: path.clone(), ..Change::default() }));
        let ignored =
            remarks.ignored.iter().filter_map(|change| Some((cause(request, effect, change)?, change.clone())));
        for (cause, change) in pruned.chain(ignored) {
            let path = change.path.clone();
            let (discards, Call { client, identity, .. }) = (self.0.entry(ObjectRef::of(effect)).or_default(), call);
            match discards.iter_mut().find(|discard| discard.cause == cause && discard.identity == identity) {
                Some(discard) if discard.fields.len() >= Remarks::LIMIT => {}
                Some(discard) => _ = discard.fields.insert(path, change),
                None => discards.push(Discard { cause, client, identity, fields: BTreeMap::from([(path, change)]) }),
            }
        }
    }

    pub fn problems(&self) -> impl Iterator<Item = Problem> {
        self.0.iter().flat_map(|(object, discards)| discards.iter().map(move |discard| discard.problem(object)))
    }

    fn resolve(&mut self, call: Call<'_>, effect: &Effect) {
        let object = ObjectRef::of(effect);
        let Some(discards) = self.0.get_mut(&object) else { return };
        discards.retain_mut(|discard| {
            let is_stored = |wanted: &Change, change: &Change| {
                let path = wanted.path.as_str();
                if path == "metadata.finalizers" {
                    return change.path == path && has_finalizers(change, wanted);
                }
                // Pruning leaves the parent of a field, so a change of the parent proves nothing.
                is_within(&change.path, path) || discard.cause != Cause::NotInSchema && is_within(path, &change.path)
            };
            discard.fields.retain(|_, wanted| !effect.changes.iter().any(|change| is_stored(wanted, change)));
            let is_resent = discard.cause == Cause::StatusInMainResource
                && discard.identity == call.identity
                && call.request.subresource == "status";
            !(discard.fields.is_empty() || is_resent)
        });
        if discards.is_empty() {
            self.0.remove(&object);
        }
    }
}

impl Discard {
    fn problem(&self, object: &ObjectRef) -> Problem {
        let advice = match self.cause {
            Cause::NotInSchema => "The server drops fields that the schema lacks. Correct the name, or update the CRD.",
            Cause::StatusInMainResource => "The main resource ignores the status. Write the status subresource.",
            Cause::OutsideSubresource => "A subresource ignores changes to other fields. Write the main resource.",
            Cause::NotWritable => "Only the server or a subresource sets this field, or its feature gate is disabled.",
        };
        let kind = if self.cause == Cause::NotInSchema { Kind::PrunedField } else { Kind::IgnoredChange };
        let mut named: Vec<_> = self.fields.keys().take(MAX_NAMED).map(String::as_str).collect();
        named.extend((self.fields.len() > MAX_NAMED).then_some("and others"));
        let (subject, client, object) = (named.join(", "), Some(self.client), object.clone());
        Problem { kind, subject, client, object, owners: vec![], cause: String::new(), details: vec![], advice }
    }
}

/// Returns why a change was ignored, or `None` if correct clients send such changes in passing.
fn cause(request: &Request, effect: &Effect, change: &Change) -> Option<Cause> {
    if change.new.as_deref().is_some_and(|value| ZERO_VALUES.contains(&value)) && !is_within(&change.path, "metadata") {
        return None;
    }
    match (request.subresource.as_str(), is_within(&change.path, "status")) {
        // A controller updates its finalizer with the object in which it is preparing the status.
        ("", true) if effect.action == Action::Updated && change_of(effect, "metadata.finalizers").is_some() => None,
        ("", true) => Some(Cause::StatusInMainResource),
        ("", false) | (_, true) => Some(Cause::NotWritable),
        // A controller updates the status with an object whose spec it has defaulted in memory.
        _ if request.verb == "update" && !is_within(&change.path, "metadata") => None,
        _ => Some(Cause::OutsideSubresource),
    }
}

/// Returns whether a change leaves the finalizers that `wanted` adds, and none that it removes. Clients share the list.
fn has_finalizers(change: &Change, wanted: &Change) -> bool {
    let [old, new, stored] = [&wanted.old, &wanted.new, &change.new].map(names);
    let mut affected = old.iter().chain(&new).filter(|name| old.contains(name) != new.contains(name));
    affected.all(|name| stored.contains(name) == new.contains(name))
}

fn is_within(path: &str, parent: &str) -> bool {
    path.strip_prefix(parent).is_some_and(|rest| rest.is_empty() || rest.starts_with(['.', '[']))
}
