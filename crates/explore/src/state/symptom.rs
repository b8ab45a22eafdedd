//! The ways in which a run can differ from its references.

use super::Id;
use confidential::Redactor;
use serde::Serialize;
use std::fmt;

/// One difference from the references. The variants are ordered from the most to the least serious.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(tag = "type", rename_all = "kebab-case")]
#[allow(missing_docs, reason = "the Display implementation describes each variant")]
pub enum Symptom {
    Exited { status: String },
    Silent {},
    Deleted { object: Id },
    Regenerated { object: Id, field: String },
    Created { object: Id, actual: usize, expected: usize },
    Stuck { object: Id, finalizers: String },
    Count { object: Id, actual: usize, expected: usize },
    Mismatch { object: Id, field: String, other: Id },
    Field { object: Id, field: String, actual: Option<String>, expected: Option<String> },
    Unsettled { change: String },
    StepFailed { step: String, message: String },
}

impl Symptom {
    pub(crate) fn object(&self) -> Option<&Id> {
        match self {
            Symptom::Deleted { object }
            | Symptom::Regenerated { object, .. }
            | Symptom::Created { object, .. }
            | Symptom::Stuck { object, .. }
            | Symptom::Count { object, .. }
            | Symptom::Mismatch { object, .. }
            | Symptom::Field { object, .. } => Some(object),
            Symptom::Exited { .. } | Symptom::Silent {} | Symptom::Unsettled { .. } | Symptom::StepFailed { .. } => {
                None
            }
        }
    }

    /// Removes the values that were copied from Secrets.
    pub(crate) fn redact(&mut self, secrets: &Redactor) {
        let texts = match self {
            Symptom::Field { actual, expected, .. } => [actual.as_mut(), expected.as_mut()],
            Symptom::StepFailed { message, .. } => [Some(message), None],
            _ => return,
        };
        texts.into_iter().flatten().for_each(|text| *text = secrets.redact(text));
    }

    /// Returns whether waiting cannot repair it.
    pub(crate) fn is_final(&self) -> bool {
        matches!(self, Symptom::Deleted { .. } | Symptom::Created { .. })
    }

    /// Returns whether both are the same kind of harm to the same object.
    pub(crate) fn resembles(&self, other: &Symptom) -> bool {
        let key = |it: &Symptom| {
            (std::mem::discriminant(it), matches!(it, Symptom::Count { actual, expected, .. } if actual > expected))
        };
        key(self) == key(other) && self.object() == other.object()
    }
}

impl fmt::Display for Symptom {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Symptom::Exited { status } => write!(f, "The operator exits ({status})"),
            Symptom::Silent {} => write!(f, "The operator sends no request after it starts"),
            Symptom::Deleted { object } => write!(f, "{object} is deleted"),
            Symptom::Regenerated { object, field } => write!(f, "{object} gets a new value for {field}"),
            Symptom::Created { object, actual, expected } => {
                write!(f, "{object} is created {} instead of {}", times(*actual), times(*expected))
            }
            Symptom::Stuck { object, finalizers } => write!(f, "The deletion of {object} is stuck on {finalizers}"),
            Symptom::Count { object, actual: 0, .. } => write!(f, "{object} is missing"),
            Symptom::Count { object, expected: 0, .. } => write!(f, "{object} is left behind"),
            Symptom::Count { object, actual, expected } => {
                write!(f, "{object} exists {} instead of {}", times(*actual), times(*expected))
            }
            Symptom::Mismatch { object, field, other } => write!(f, "{object} disagrees with {other} about {field}"),
            Symptom::Field { object, field, actual, expected } => match (actual.as_deref(), expected.as_deref()) {
                (Some(actual), Some(expected)) if expected.ends_with("-*\"") && !actual.contains('*') => {
                    write!(
                        f,
                        "{object} has {field}: {} instead of the name of an existing {expected}",
                        excerpt(actual, "")
                    )
                }
                (Some(actual), Some(expected)) => {
                    let [actual, expected] = [excerpt(actual, expected), excerpt(expected, actual)];
                    write!(f, "{object} has {field}: {actual} instead of {expected}")
                }
                (Some(actual), None) => write!(f, "{object} has an extra {field}: {}", excerpt(actual, "")),
                (None, _) => write!(f, "{object} lacks {field}"),
            },
            Symptom::Unsettled { change } => write!(f, "The cluster keeps changing ({change})"),
            Symptom::StepFailed { step, message } => write!(f, "The step `{step}` fails ({message})"),
        }
    }
}

fn times(count: usize) -> String {
    match count {
        1 => "once".to_owned(),
        2 => "twice".to_owned(),
        _ => format!("{count} times"),
    }
}

/// Shortens a long value to the part where it starts to differ from another.
fn excerpt(value: &str, other: &str) -> String {
    const WIDTH: usize = 70;
    let shared = value.bytes().zip(other.bytes()).take_while(|(a, b)| a == b).count();
    let start = if value.len() <= WIDTH { 0 } else { value.floor_char_boundary(shared.saturating_sub(WIDTH / 3)) };
    let end = value.floor_char_boundary(start + WIDTH);
    let dots = |is_cut| if is_cut { "..." } else { "" };
    format!("{}{}{}", dots(start > 0), &value[start..end], dots(end < value.len()))
}
