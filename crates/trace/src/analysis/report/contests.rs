//! Contested fields: two writers that each restore their own value.

use super::Update;
use super::activity::{Activity, Origin};
use super::finding::{Kind, Symptom};
use super::series::{DOUBTFUL, INDISTINGUISHABLE, Series};
use crate::analysis::call::hash;
use crate::analysis::client::{ClientId, Identity};
use crate::record::{Change, PatchType};

/// Bounds the state of an object whose field names keep changing.
const MAX_FIELDS: usize = 32;

/// The contested fields of one object.
#[derive(Default)]
pub(super) struct Contests {
    /// The recently changed fields, least recent first.
    fields: Vec<Field>,
}

/// The author of a change. Two controllers in one process can differ in nothing but the form of their requests.
#[derive(Clone, Copy)]
struct Writer {
    client: ClientId,
    identity: Identity,
    patch: Option<PatchType>,
    is_watching: bool,
    has_read: bool,
}

struct Field {
    path_hash: u64,
    /// The hash of the value before the last change.
    previous: u64,
    writer: Writer,
    reverts: Option<Box<Reverts>>,
}

/// The changes that have returned a field to its previous value.
struct Reverts {
    path: String,
    /// The reverts between two distinguishable writers, and those writers.
    between_writers: Series,
    rivals: [Writer; 2],
    /// The consecutive reverts by watching clients, whether or not they are distinguishable.
    streak: Series,
}

impl Contests {
    /// Counts an update, and returns its origin.
    pub fn observe(&mut self, update: &Update<'_>, activity: &Activity) -> Origin {
        let Update { call, is_watching, has_read, .. } = *update;
        let writer =
            Writer { client: call.client, identity: call.identity, patch: call.request.patch, is_watching, has_read };
        let mut origin = Origin::of(call);
        for change in update.effect.changes.iter().filter(|change| change.old != change.new).take(MAX_FIELDS) {
            let (path_hash, previous) = (hash(&change.path), hash(&change.old));
            let mut field = Field { path_hash, previous, writer, reverts: None };
            if let Some(index) = self.fields.iter().position(|field| field.path_hash == path_hash) {
                field = self.fields.remove(index);
                origin = origin.max(field.observe(change, writer, activity));
                (field.previous, field.writer) = (previous, writer);
            }
            self.push(field);
        }
        origin
    }

    fn push(&mut self, field: Field) {
        if self.fields.len() == MAX_FIELDS {
            let peak = |field: &Field| field.reverts.as_ref().map(|r| r.between_writers.peak.max(r.streak.peak));
            let least = (0..MAX_FIELDS).min_by_key(|index| peak(&self.fields[*index]));
            self.fields.remove(least.unwrap_or_default());
        }
        self.fields.push(field);
    }

    /// Returns the contests. `is_looping` means that the object's writes are known not to be a test's.
    pub fn symptoms(&self, threshold: u64, is_looping: bool) -> Vec<Symptom> {
        let mut symptoms: Vec<Symptom> = Vec::new();
        for reverts in self.fields.iter().filter_map(|field| field.reverts.as_deref()) {
            let [a, b] = reverts.rivals;
            // A client without a watch that contends with a controller may be a test that causes drift.
            let factor = if a.is_watching == b.is_watching { 1 } else { DOUBTFUL };
            let count = if reverts.between_writers.peak >= threshold * factor {
                reverts.between_writers.peak
            } else if reverts.streak.peak >= threshold * if is_looping { DOUBTFUL } else { INDISTINGUISHABLE } {
                reverts.streak.peak
            } else {
                continue;
            };
            let is_same_contest =
                |s: &&mut Symptom| s.clients == [a.client, b.client] || s.clients == [b.client, a.client];
            match symptoms.iter_mut().find(is_same_contest) {
                Some(symptom) => symptom.fields.push(reverts.path.clone()),
                None => symptoms.push(Symptom {
                    kind: Kind::ContestedField,
                    clients: vec![a.client, b.client],
                    fields: vec![reverts.path.clone()],
                    count,
                }),
            }
        }
        symptoms
    }
}

impl Field {
    fn observe(&mut self, change: &Change, writer: Writer, activity: &Activity) -> Origin {
        if hash(&change.new) != self.previous {
            if let Some(reverts) = &mut self.reverts {
                reverts.between_writers.interrupt();
                reverts.streak.interrupt();
            }
            return Origin::Edit;
        }
        let rivals = [self.writer, writer];
        let new = || Reverts {
            path: change.path.clone(),
            between_writers: Series::default(),
            rivals,
            streak: Series::default(),
        };
        let reverts = self.reverts.get_or_insert_with(|| Box::new(new()));
        if rivals.iter().all(|rival| rival.is_watching && !rival.has_read) {
            reverts.streak.repeat(activity.causes_of_revert(Origin::Revert));
        }
        if !are_rivals(self.writer, writer) {
            return Origin::Revert;
        }
        let peak = reverts.between_writers.peak;
        reverts.between_writers.repeat(activity.causes_of_revert(Origin::Reaction));
        if reverts.between_writers.peak > peak {
            reverts.rivals = rivals;
        }
        Origin::Reaction
    }
}

/// Returns whether two writers are evidently separate, and neither is a test that waits for the other.
fn are_rivals(a: Writer, b: Writer) -> bool {
    if a.identity != b.identity {
        true
    } else if b.is_watching {
        (a.client != b.client || a.patch != b.patch) && !a.has_read && !b.has_read
    } else {
        a.client != b.client
    }
}
