//! The change that a permit makes to one object.

use super::review::Secrets;
use crate::api::resources::Policy;
use crate::ops::review::{Preview, for_display};
use inspect::internal::{LineDiff, ObjectKey, mask_pair};
use keeper::{Creation, Deletion};
use object::{Value, map};

/// The effect of a permit on one object.
#[derive(Clone, Debug, PartialEq)]
pub struct Change {
    /// The object.
    pub object: ObjectKey,
    /// The index of its block in `status.request.resources`.
    pub block: usize,
    /// The policy of that block.
    pub policy: BlockPolicy,
    /// The effect on the object.
    pub effect: Effect,
    /// The obstacles that would prevent the change, or have prevented the comparison.
    pub notes: Vec<String>,
    /// The diff of its YAML. It has the whole target unless the live object was read.
    pub diff: LineDiff,
}

/// The effect on an object.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Effect {
    /// It does not exist yet.
    Create,
    /// It exists and differs.
    Change,
    /// It already equals the target.
    Unchanged,
    /// The reviewer may not read it.
    Unknown,
}

/// How the objects of a block are applied and removed.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct BlockPolicy {
    /// Whether an existing object is adopted.
    pub may_exist: bool,
    /// Whether the objects outlast the permit.
    pub is_orphaned: bool,
    /// Whether admission rejects changes by others.
    pub is_protected: bool,
    /// Whether fields are taken from other managers.
    pub is_forced: bool,
    /// The CEL expression on which the apply depends.
    pub condition: Option<String>,
}

impl BlockPolicy {
    fn read(policy: &Policy) -> Self {
        let rules = policy.rules();
        BlockPolicy {
            may_exist: rules.creation == Creation::Merge,
            is_orphaned: rules.deletion == Deletion::Orphan,
            is_protected: rules.protect,
            is_forced: rules.force,
            condition: policy.condition.clone(),
        }
    }
}

impl Change {
    /// Describes the preview of a target of the block with this index and policy.
    pub(super) fn new(block: usize, policy: &Policy, target: &Value, preview: Preview, secrets: Secrets) -> Self {
        let (object, mut notes) = (ObjectKey::of(target), Vec::new());
        let whole = || diff(None, target, secrets);
        let (effect, diff) = match preview {
            Preview::Create => (Effect::Create, whole()),
            Preview::KindNotServed => {
                notes.push(format!("the server does not serve kind {} in {}", object.kind, object.api_version));
                (Effect::Create, whole())
            }
            Preview::Forbidden(error) => {
                notes.push(format!("failed to read the live object: {error}"));
                (Effect::Unknown, whole())
            }
            Preview::Update { live, applied, rejection, must_not_exist } => {
                notes.extend(rejection.map(|error| error.to_string()));
                if must_not_exist {
                    notes.push("the object already exists, and the creation policy does not allow adopting it".into());
                }
                let diff = diff(Some(&live), &applied, secrets);
                (if diff.is_empty() { Effect::Unchanged } else { Effect::Change }, diff)
            }
        };
        Change { object, block, policy: BlockPolicy::read(policy), effect, notes, diff }
    }

    pub(super) fn to_value(&self) -> Value {
        let effect = match self.effect {
            Effect::Create => "create",
            Effect::Change => "change",
            Effect::Unchanged => "unchanged",
            Effect::Unknown => "unknown",
        };
        let policy = map! {
            "mayExist" => self.policy.may_exist, "orphaned" => self.policy.is_orphaned,
            "protected" => self.policy.is_protected, "forced" => self.policy.is_forced,
            "condition" => self.policy.condition.clone(),
        };
        map! {
            "object" => self.object.to_value(), "block" => i64::try_from(self.block).ok(), "policy" => policy,
            "effect" => effect, "notes" => self.notes.clone(), "diff" => self.diff.to_value(),
        }
        .into()
    }
}

fn diff(old: Option<&Value>, new: &Value, secrets: Secrets) -> LineDiff {
    let [mut old, mut new] = [old, Some(new)].map(|it| it.map(|it| for_display(it, None, true)).unwrap_or_default());
    if secrets == Secrets::Masked {
        mask_pair(&mut old, &mut new);
    }
    let [old, new] = [old, new].map(|it| if it.is_null() { String::new() } else { template::yaml::to_string(&it) });
    LineDiff::between(&old, &new)
}
