//! The change of one object. The values of Secrets are masked.

use inspect::internal::{LineDiff, mask_pair};
use keeper::internal::prune::Reason;
use keeper::internal::removal::Verdict;
use object::{Value, map};

use super::clusters::{Unreadable, key};
use super::mask::{KUBECTL_LAST_APPLIED, SecretValues};
use crate::api::names;
use crate::merge::normalize;
use crate::tracker::Entry;

/// What the manager would do with an object.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Action {
    /// It is created.
    Create,
    /// It is patched or replaced.
    Update,
    /// It is deleted and created again.
    Recreate,
    /// Garbage collection deletes it.
    Delete,
    /// It stays, but the Application no longer manages it.
    Orphan,
    /// It cannot be read or applied, for this reason.
    Error(String),
}

/// The predicted outcome for an object.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Effect {
    /// The manager acts on it.
    Action(Action),
    /// The deletion guard holds it.
    Hold(Reason),
    /// The caller may not read it, for this reason.
    NotVisible(String),
}

/// An object with its states before and after an effect.
#[derive(Clone, Debug)]
pub(super) struct Change {
    /// The object, without its manifest.
    pub entry: Entry,
    pub effect: Effect,
    pub before: Option<Value>,
    pub after: Option<Value>,
    /// Whether the effect is an error that the manager would get too.
    pub is_rejected: bool,
}

impl Change {
    /// Returns the change that a verdict about a live object leads to, once its obstacles are gone.
    pub fn of_verdict(entry: &Entry, live: &Value, verdict: Verdict) -> Option<Self> {
        match verdict {
            Verdict::Leave => None,
            Verdict::Hold(reason) => Some(Change::bare(entry, Effect::Hold(reason))),
            Verdict::Orphan | Verdict::HandOver | Verdict::Withdraw => {
                Some(Change::bare(entry, Effect::Action(Action::Orphan)))
            }
            Verdict::Delete(_) | Verdict::Wait(_) => Change::new(entry, Action::Delete, Some(live.clone()), None),
        }
    }

    /// Returns a change without states.
    pub fn bare(entry: &Entry, effect: Effect) -> Self {
        Change { entry: Entry { raw: None, ..entry.clone() }, effect, before: None, after: None, is_rejected: false }
    }

    /// Returns the change of an object whose state is unknown.
    pub fn unknown(entry: &Entry, why: Unreadable) -> Self {
        match why {
            Unreadable::NotVisible(why) => Change::bare(entry, Effect::NotVisible(why)),
            Unreadable::Failed(why) => Change::bare(entry, Effect::Action(Action::Error(why))),
        }
    }

    /// Returns a change with masked states, or `None` for an update of nothing but bookkeeping.
    pub fn new(entry: &Entry, action: Action, before: Option<Value>, after: Option<Value>) -> Option<Self> {
        let [mut before, mut after] = [before, after].map(|state| state.map(displayed).unwrap_or_default());
        if action == Action::Update && before == after {
            return None;
        }
        if super::is_application(&before) || super::is_application(&after) {
            SecretValues::default().mask_pair(&mut before, &mut after);
        } else {
            mask_pair(&mut before, &mut after);
        }
        let [before, after] = [before, after].map(|state| Some(state).filter(|state| !state.is_null()));
        Some(Change { before, after, ..Change::bare(entry, Effect::Action(action)) })
    }

    /// Returns the change as it appears in results.
    pub fn to_value(&self) -> Value {
        let (action, reason, message) = match &self.effect {
            Effect::Action(Action::Create) => ("create", "", String::new()),
            Effect::Action(Action::Update) => ("update", "", String::new()),
            Effect::Action(Action::Recreate) => ("recreate", "", String::new()),
            Effect::Action(Action::Delete) => ("delete", "", String::new()),
            Effect::Action(Action::Orphan) => ("orphan", "", String::new()),
            Effect::Action(Action::Error(why)) => ("error", "", why.clone()),
            Effect::Hold(reason) => ("hold", reason.name(), reason.to_string()),
            Effect::NotVisible(why) => ("notVisible", "", why.clone()),
        };
        map! {
            "object" => key(&self.entry),
            "component" => self.entry.component.clone(),
            "action" => action,
            "reason" => reason,
            "message" => message,
            "diff" => line_diff(self.before.as_ref(), self.after.as_ref()),
        }
        .into()
    }
}

/// Returns the lines in which two values differ as YAML.
pub(super) fn line_diff(before: Option<&Value>, after: Option<&Value>) -> Value {
    let [before, after] = [before, after].map(|state| state.map(template::yaml::to_string).unwrap_or_default());
    LineDiff::between(&before, &after).to_value()
}

/// Removes the status, and the metadata that changes with every version.
fn displayed(mut object: Value) -> Value {
    object.remove_at(&["status"]);
    for label in [names::APP_REVISION, names::REVISION_HASH] {
        object.remove_at(&["metadata", "labels", label]);
    }
    for annotation in [names::PUBLISH_VERSION, KUBECTL_LAST_APPLIED] {
        object.remove_at(&["metadata", "annotations", annotation]);
    }
    normalize::without_bookkeeping(normalize::manifest(object))
}
