//! The ways in which a run can differ from its references.

use super::symbols::FORMER;
use super::view::shown;
use super::{Id, is_within, mask_paths, redact};
use confidential::Redactor;
use serde::Serialize;
use serde_json::Value;
use std::fmt;

/// Marks the `step` of a failed assertion as an invariant. The variants of [`Symptom`] are a released interface.
const INVARIANT: &str = "invariant:";
/// Precedes the status code in the message of a step that a webhook has denied with an internal error.
pub(crate) const WEBHOOK_ERROR: &str = "an internal error, because its code is";

/// The `status` of an exit that stands for a recovered panic.
const PANIC: &str = "recovered panic";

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
    /// Returns the symptom of an invariant that is false after `commit`.
    pub(crate) fn violation(invariant: &str, commit: String) -> Symptom {
        Symptom::StepFailed { step: format!("{INVARIANT}{invariant}"), message: commit }
    }

    /// Returns the symptom of a panic that the operator's framework has caught.
    pub(crate) fn panic() -> Symptom {
        Symptom::Exited { status: PANIC.to_owned() }
    }

    /// Returns the symptom of a Pod that was stopped, or of such Pods of a workload.
    pub(crate) fn stopped_pods(id: Id) -> Symptom {
        let object = match id.builtin_kind() {
            "Pod" => id,
            _ => Id { group: String::new(), kind: "Pod".to_owned(), name: format!("{}-*", id.name), ..id },
        };
        Symptom::Deleted { object }
    }

    /// Returns the symptom of a field that has an empty or outdated value, where the references have a generated one.
    pub(super) fn not_generated(id: &Id, path: &str, value: &Value) -> Symptom {
        let expected = Some("a newly generated value".to_owned());
        Symptom::Field { object: id.clone(), field: shown(path), actual: Some(value.to_string()), expected }
    }

    /// Returns whether it is only a difference in a status.
    pub(crate) fn is_in_status(&self) -> bool {
        matches!(self, Symptom::Field { field, .. } if is_within(field, "status"))
    }

    /// Returns whether a field has an address or a UID that is no longer valid, unlike in the references.
    pub(crate) fn is_outdated_copy(&self) -> bool {
        matches!(self, Symptom::Field { actual: Some(actual), expected: Some(expected), .. }
            if actual.contains(FORMER) && !expected.contains(FORMER))
    }

    /// Returns the invariant that is violated.
    pub(crate) fn invariant(&self) -> Option<&str> {
        if let Symptom::StepFailed { step, .. } = self { step.strip_prefix(INVARIANT) } else { None }
    }

    /// Returns whether the user could not take a step.
    pub(crate) fn is_rejected_step(&self) -> bool {
        matches!(self, Symptom::StepFailed { .. }) && self.invariant().is_none()
    }

    /// Returns the error of a step that has failed because a webhook has, rather than by a decision.
    pub(crate) fn webhook_failure(&self) -> Option<&str> {
        let Symptom::StepFailed { message, .. } = self else { return None };
        let signs = ["conversion webhook for ", "failed calling webhook ", WEBHOOK_ERROR];
        signs.iter().any(|sign| message.contains(sign)).then_some(message)
    }

    fn field(&self) -> Option<&str> {
        match self {
            Symptom::Regenerated { field, .. } | Symptom::Mismatch { field, .. } | Symptom::Field { field, .. } => {
                Some(field)
            }
            _ => None,
        }
    }

    /// Returns the value of `--ignore` that leaves out the field in every object of its kind.
    pub(crate) fn ignore_pattern(&self) -> Option<String> {
        Some(format!("{}:{}", self.object()?.kind, self.field()?.replace('[', "[[]")))
    }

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

    /// Returns the object that exists too often, and the number of extra copies.
    pub(crate) fn surplus(&self) -> Option<(&Id, usize)> {
        match self {
            Symptom::Count { object, actual, expected } if actual > expected => Some((object, actual - expected)),
            _ => None,
        }
    }

    /// Sorts symptoms, the worst first, and removes duplicates. A wrong status usually follows from another symptom.
    pub(crate) fn sort(symptoms: &mut Vec<Symptom>) {
        symptoms.sort_by(|a, b| (a.is_in_status(), a).cmp(&(b.is_in_status(), b)));
        symptoms.dedup();
    }

    /// Removes the values that were copied from Secrets.
    pub(crate) fn redact(&mut self, secrets: &Redactor) {
        if let Symptom::Regenerated { field: path, .. }
        | Symptom::Mismatch { field: path, .. }
        | Symptom::Field { field: path, .. }
        | Symptom::Unsettled { change: path } = self
        {
            *path = mask_paths(secrets, path);
        }
        let texts = match self {
            Symptom::Field { actual, expected, .. } => [actual.as_mut(), expected.as_mut()],
            Symptom::StepFailed { message, .. } => [Some(message), None],
            _ => return,
        };
        texts.into_iter().flatten().for_each(|text| *text = redact(secrets, text));
    }

    /// Returns the texts that can have the name of an object.
    pub(crate) fn texts_mut(&mut self) -> Vec<&mut String> {
        let (object, mut texts) = match self {
            Symptom::Exited { .. } | Symptom::Silent {} => return Vec::new(),
            Symptom::Unsettled { change } => return vec![change],
            Symptom::StepFailed { step, message } => return vec![step, message],
            Symptom::Deleted { object } | Symptom::Created { object, .. } | Symptom::Count { object, .. } => {
                (object, Vec::new())
            }
            Symptom::Stuck { object, finalizers } => (object, vec![finalizers]),
            Symptom::Regenerated { object, field } => (object, vec![field]),
            Symptom::Mismatch { object, field, other } => (object, vec![field, &mut other.namespace, &mut other.name]),
            Symptom::Field { object, field, actual, expected } => {
                (object, [field].into_iter().chain(actual).chain(expected).collect())
            }
        };
        texts.extend([&mut object.namespace, &mut object.name]);
        texts
    }

    /// Returns whether waiting cannot repair it.
    pub(crate) fn is_final(&self) -> bool {
        match self {
            Symptom::Deleted { .. } => true,
            Symptom::Created { actual, expected, .. } => actual > expected,
            _ => self.invariant().is_some(),
        }
    }

    /// Returns whether one occurrence is too serious for a pass.
    pub(crate) fn is_grave(&self) -> bool {
        self.is_final() || matches!(self, Symptom::Regenerated { .. })
    }

    /// Returns whether a finding with these symptoms, the worst first, reports this harm already.
    pub(crate) fn is_explained_by(&self, symptoms: &[Symptom]) -> bool {
        // Objects that were deleted together have one cause, whichever of them another run loses.
        let is_alike = self.is_final() || symptoms.first().is_some_and(|worst| worst.resembles(self));
        is_alike && symptoms.iter().any(|other| other.is_same_harm(self))
    }

    /// Returns whether both are the same kind of harm to the same field or object.
    pub(crate) fn is_same_harm(&self, other: &Symptom) -> bool {
        self.resembles(other) && self.field() == other.field()
    }

    /// Returns whether both are the same kind of harm to the same object.
    pub(crate) fn resembles(&self, other: &Symptom) -> bool {
        let key = |it: &Symptom| (std::mem::discriminant(it), it.surplus().is_some());
        key(self) == key(other) && self.object() == other.object() && self.invariant() == other.invariant()
    }
}

impl fmt::Display for Symptom {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Symptom::Exited { status } if status == PANIC => write!(f, "The operator panics"),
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
                (Some(actual), Some(expected)) if actual == expected => {
                    write!(f, "{object} has another masked value in {field}")
                }
                (Some(actual), Some(expected)) => {
                    let [actual, expected] = [excerpt(actual, expected), excerpt(expected, actual)];
                    write!(f, "{object} has {field}: {actual} instead of {expected}")
                }
                (Some(actual), None) => write!(f, "{object} has an extra {field}: {}", excerpt(actual, "")),
                (None, _) => write!(f, "{object} lacks {field}"),
            },
            Symptom::Unsettled { change } => write!(f, "The cluster keeps changing ({change})"),
            Symptom::StepFailed { step, message } => match self.invariant() {
                Some(invariant) => write!(f, "The invariant `{invariant}` is violated by {message}"),
                None => write!(f, "The step `{step}` fails ({message})"),
            },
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

#[cfg(test)]
mod tests {
    use super::super::Ignore;
    use super::*;

    #[test]
    fn a_finding_explains_only_the_fields_that_it_lists() {
        let object = Id::of(&serde_json::json!({"kind": "Secret", "metadata": {"name": "a"}}));
        let symptoms =
            ["a", "b", "c"].map(|field| Symptom::Regenerated { object: object.clone(), field: field.into() });
        assert_eq!(symptoms.each_ref().map(|symptom| symptom.is_explained_by(&symptoms[..2])), [true, true, false]);
    }

    #[test]
    fn the_suggested_pattern_ignores_the_field() {
        let object = Id::of(&serde_json::json!({"kind": "ClusterRole", "metadata": {"name": "system:a"}}));
        for field in ["status.retries", "data.a[0]:b"] {
            let symptom = Symptom::Regenerated { object: object.clone(), field: field.to_owned() };
            let ignore: Ignore = symptom.ignore_pattern().unwrap().parse().unwrap();
            assert!(ignore.selects(&object) && ignore.covers_field(&format!(".{field}")), "{field}");
            assert!(!ignore.covers_field(".status.other"));
        }
    }
}
