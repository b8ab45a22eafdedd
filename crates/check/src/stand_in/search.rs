//! Searches for values under which the server accepts the unknown fields of an object.
//!
//! The search ignores the rejection of an update, so that both versions of an object get the same stand-ins.

use super::field::{Field, fields, fill, reason};
use super::{errors, is_follow_up, stops_validation, subject};
use crate::finding::{Cause, Diagnostic};
use crate::input::origin::scalar_text;
use crate::sandbox::{Mode, Verdict};
use object::Value;
use std::cmp::Reverse;
use std::collections::HashSet;

/// Decoding reports few errors at a time, so an object can need many attempts.
const MAX_ATTEMPTS: usize = 64;
const MAX_NAMESAKES: usize = 4;

/// An error that a value can cause.
struct Fault<'a> {
    path: Vec<String>,
    error: &'a Diagnostic,
}

/// Returns the unknown fields of an object with their stand-ins, and the verdict on those.
pub(super) fn stand_ins(object: &Value, mode: Mode, submit: impl Fn(&Value, Mode) -> Verdict) -> (Vec<Field>, Verdict) {
    let (mut fields, mut verdict) = (fields(object), submit(object, mode));
    for _ in 0..MAX_ATTEMPTS {
        let found = faults(&verdict, object, &fields);
        let mut has_advanced = false;
        for field in &mut fields {
            let own = found.iter().find(|fault| field.is_rejected_at(&fault.path));
            has_advanced |= own.is_some_and(|fault| field.advance(fault.error));
        }
        if !has_advanced {
            let helps = |trial: &Vec<Field>| {
                let verdict = submit(&fill(object, trial), Mode::DryRun);
                is_progress(&found, &faults(&verdict, object, trial), trial)
            };
            let Some(better) = trials(object, &fields, &found).take(MAX_ATTEMPTS).find(helps) else { break };
            fields = better;
        }
        verdict = submit(&fill(object, &fields), mode);
    }
    (fields, verdict)
}

fn faults<'a>(verdict: &'a Verdict, object: &Value, fields: &[Field]) -> Vec<Fault<'a>> {
    let of_object = errors(verdict).filter(|error| error.cause != Cause::RejectedUpdate);
    of_object.map(|error| Fault { path: subject(error, object, fields), error }).collect()
}

/// Returns other values for the fields, starting with those closest to a fault. A stand-in that is valid by itself can
/// conflict with another field, as a limit does with a request.
fn trials<'a>(object: &'a Value, fields: &'a [Field], faults: &'a [Fault]) -> impl Iterator<Item = Vec<Field>> + 'a {
    let closeness = |field: &Field| {
        let of_values = faults.iter().filter(|fault| !fault.error.cause.is_unknown_field());
        of_values.map(|fault| field.shared_steps(&fault.path)).max().unwrap_or(0)
    };
    let mut suspects = Vec::from_iter(fields.iter().filter(|field| field.is_open() && closeness(field) > 0));
    suspects.sort_by_key(|field| Reverse(closeness(field)));
    let namesakes = move |field: &Field| {
        let is_quoted = |text: String| faults.iter().any(|it| it.error.message.contains(&format!("\"{text}\"")));
        let mut values = field.namesakes(object);
        values.sort_by_cached_key(|value| (!scalar_text(value).is_some_and(is_quoted), scalar_text(value)));
        values.dedup();
        values.into_iter().take(MAX_NAMESAKES)
    };
    let with = move |choices: Vec<(&Field, Value)>| {
        let mut trial = fields.to_vec();
        for (field, value) in choices {
            trial.iter_mut().filter(|it| it.is_open() && it.is_twin_of(field)).for_each(|it| it.choose(value.clone()));
        }
        trial
    };
    // A selector matches only once all of its labels do.
    let together = Vec::from_iter(suspects.iter().filter_map(|field| Some((*field, namesakes(field).next()?))));
    let singles = suspects.into_iter().flat_map(move |field| {
        // The error of a structure may not name the text that causes it.
        let absent = field.has_own_text() && faults.iter().any(|fault| field.is_child_of(&fault.path));
        namesakes(field)
            .chain(field.candidates(object))
            .chain(absent.then_some(Value::Null))
            .map(move |value| vec![(field, value)])
    });
    (together.len() > 1).then_some(together).into_iter().chain(singles).map(with)
}

/// Returns whether a trial has removed a fault. It may add others only if they were hidden, and are not about its own values.
fn is_progress(before: &[Fault], after: &[Fault], trial: &[Field]) -> bool {
    let key = |fault: &Fault| (fault.error.field.clone(), reason(fault.error));
    let [old, new] = [before, after].map(|faults| faults.iter().map(key).collect::<HashSet<_>>());
    let was_hidden = before.iter().any(|fault| stops_validation(fault.error) || is_follow_up(fault.error));
    let is_own = |fault: &Fault| trial.iter().any(|field| !field.is_open() && field.is_rejected_at(&fault.path));
    let mut added = after.iter().filter(|fault| !old.contains(&key(fault)));
    !old.is_subset(&new) && added.all(|fault| was_hidden && !is_own(fault))
}
