//! The inputs of the decision about one object.

use super::is_container;
use crate::identity::ObjectKey;
use crate::managed::has_two_families;
use crate::prune::{Reason, Rules, has_marked_values, holds_values, is_marked, is_parent};
use object::Value;

/// The facts about an object that its parent no longer wants.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Facts {
    /// How the object came to its parent.
    pub ownership: Ownership,
    /// The content that its deletion would destroy.
    pub content: Content,
    /// The reason why it is no longer wanted.
    pub cause: Cause,
    /// The relation of its namespace to the parent.
    pub standing: Standing,
    /// The cordon of its namespace.
    pub cordon: Cordon,
    /// Whether a policy keeps it.
    pub is_kept: bool,
    /// Whether the annotation that keeps data applies to it: its own, or that of its parent.
    pub is_marked: bool,
    /// Whether an heir that is no longer awaited had declared it with the policy `Orphan`.
    pub is_promised: bool,
    /// Who else declares it.
    pub heir: Heir,
    /// Whether a parent that cannot inherit it has applied it too, or declares it.
    pub has_contender: bool,
    /// Whether the parent itself declares it for another tenant.
    pub is_redeclared: bool,
    /// The user's decision about its UID. It counts only while the object is held.
    pub choice: Option<Choice>,
    /// Whether the prune deletes more objects than the user allows.
    pub is_over_limit: bool,
    /// The data that needs it, if it is a Secret.
    pub need: Need,
    /// The objects that would be deleted with it, or would lose their data.
    pub contents: Contents,
}

impl Facts {
    /// Returns the facts about an object that its parent created, and that nothing else concerns.
    pub fn new(content: Content, cause: Cause) -> Self {
        Facts {
            ownership: Ownership::Created,
            content,
            cause,
            standing: Standing::Own,
            cordon: Cordon::None,
            is_kept: false,
            is_marked: false,
            is_promised: false,
            heir: Heir::None,
            has_contender: false,
            is_redeclared: false,
            choice: None,
            is_over_limit: false,
            need: Need::None,
            contents: Contents::Nothing,
        }
    }

    /// Returns the facts that an object and the rules of its parent show.
    pub fn of(rules: &Rules, key: &ObjectKey, object: &Value, cause: Cause) -> Self {
        let content = Content::of(rules, key, object);
        let is_marked = match content {
            Content::Data | Content::Parent | Content::Owner => rules.keeps_data || is_marked(object),
            Content::Plain | Content::Access | Content::Mixed => has_marked_values(key, object),
        };
        Facts { is_marked, has_contender: has_two_families(object), ..Facts::new(content, cause) }
    }

    /// Returns whether the object is data, or would delete data. A parent or an owner in a namespace that has left may
    /// grant access to the former tenant, so it is deleted without its data instead.
    pub fn bears_data(&self) -> bool {
        match self.content {
            Content::Data => true,
            Content::Parent | Content::Owner => self.standing != Standing::Departed,
            Content::Plain | Content::Access | Content::Mixed => false,
        }
    }
}

/// How an object came to its parent.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Ownership {
    /// It is gone, or nothing proves that it is the parent's.
    None,
    /// It existed before, and the parent added fields.
    Adopted,
    /// It existed before, and the parent added values that it has generated.
    Seeded,
    /// The parent created it, or inherited it from its creator.
    Created,
}

/// The content that the deletion of an object would destroy.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Content {
    /// Nothing that cannot be rendered again.
    Plain,
    /// Permissions or a credential.
    Access,
    /// The values for a namespace's former tenant, in one object with the keys of other clients. Those are data once the
    /// parent has withdrawn its own.
    Mixed,
    /// Data, as [`Rules::is_data`] defines it.
    Data,
    /// The data and the access that an Application or a replication may have applied.
    Parent,
    /// The data that a replication's custom resource owns. Any member of the tenant can claim that it does, so these
    /// dependents must not keep the resource in place.
    Owner,
}

impl Content {
    /// Classifies a live object.
    pub fn of(rules: &Rules, key: &ObjectKey, object: &Value) -> Self {
        match (key.group.as_str(), key.kind.as_str()) {
            _ if rules.is_data(key, object) && is_parent(key) => Content::Parent,
            _ if rules.is_data(key, object) => Content::Data,
            ("rbac.authorization.k8s.io", _) | ("", "Secret" | "ServiceAccount") => Content::Access,
            _ => Content::Plain,
        }
    }

    /// Returns whether an object with this content stores data that a password or a key may protect.
    pub fn needs_secrets(self, key: &ObjectKey) -> bool {
        self == Content::Data && !is_container(key) && !holds_values(key)
    }
}

/// The reason why an object is no longer wanted.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Cause {
    /// The user deleted its parent or its whole inventory, or its permit has ended.
    Requested,
    /// The user's edit removed it.
    Edit,
    /// The version to which the user rolled back does not have it.
    Rollback,
    /// A rollback removes it, although it existed before its parent managed it.
    UndoneAdoption,
    /// It is missing from a rendering for another reason, or for an unknown one.
    Unexplained,
    /// The same spec now places it in another namespace.
    Moved,
    /// An earlier prune held it. It stays held until a user decides.
    Held(Reason),
}

/// The relation of an object's namespace to its parent.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Standing {
    /// It is where it was when the object was rendered.
    Own,
    /// It has left or outlived its tenant. The parent withdraws its copies, which may be that tenant's credentials.
    Departed,
    /// It belongs to another tenant, in which the parent may delete nothing.
    Foreign,
    /// It has changed, and the manager has not seen how.
    Unknown,
}

/// How the cordon of a namespace binds a parent.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Cordon {
    /// The namespace has no cordon.
    None,
    /// The parent acts for an administrator, and leaves only data alone.
    OfData,
    /// The parent acts for the tenant.
    OfAll,
}

/// Another parent that declares an object.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Heir {
    /// There is none.
    None,
    /// It has applied the object.
    Ready,
    /// It has yet to apply the object, or cannot be rendered and may declare it.
    Awaited,
    /// The manager has not seen the latest declarations.
    Unknown,
}

/// The decision of a user about a held object.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Choice {
    /// It is to be deleted.
    Approve,
    /// It is to stay, unmanaged.
    Release,
}

/// The data that needs a Secret.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Need {
    /// There is none.
    None,
    /// Claims that outlive their workload or their parent without being held, such as those of a StatefulSet.
    RemainingClaims,
    /// Data whose own removal waits, so that an edit can still undo it.
    WaitingData,
    /// An object that is held.
    HeldData,
    /// A held object that the user has released.
    ReleasedData,
}

/// The objects that would be deleted with another one, such as a Namespace, or would lose their data.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Contents {
    /// No data, or only data that the parent deletes anyway.
    Nothing,
    /// Claims or custom resources that no parent manages.
    Unmanaged,
    /// Claims or custom resources of another parent, or the workload of another that mounts a claim.
    Managed,
    /// The manager is forbidden to read some of them, which may be marked to be kept. Waiting would not change that.
    Forbidden,
    /// They could not be listed.
    Unknown,
    /// Objects that the parent itself still wants, keeps or holds, or that are marked to be kept.
    Staying,
}
