//! The records of a trace. Empty strings, empty lists, zeros and `false` are omitted from the file.

use serde::{Deserialize, Serialize};

/// The format version that this crate writes and reads. Adding a field does not change it.
pub const VERSION: u32 = 1;

/// One run of a server, from its start to its exit.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct Run {
    /// Identifies the run in its directory. IDs sort by start time.
    pub id: String,
    /// The start time, in microseconds since the Unix epoch.
    pub started: i64,
    /// The process ID.
    pub pid: u32,
    /// Identifies the store. Runs with the same value served the same objects, as after a restart.
    pub store: String,
    /// The rules of the faults file.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub fault_rules: Vec<FaultRule>,
}

/// A rule of the faults file.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct FaultRule {
    /// The rule's position in the file, from 1.
    pub rule: u32,
    /// The line on which the rule starts.
    pub line: u32,
    /// The fault that it injects.
    pub kind: FaultKind,
}

/// A request and its result. A watch is recorded when it starts.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct Request {
    /// The position in the run, from 1, in order of completion. [`Effect::after`] orders concurrent writes.
    pub seq: u64,
    /// When the request arrived, in microseconds since the Unix epoch.
    pub time: i64,
    /// How long it took, in microseconds.
    pub micros: u64,
    /// The user that the request was authorized as, after impersonation.
    pub user: String,
    /// The authenticated user, if that impersonated `user`.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub impersonator: String,
    /// The `User-Agent` header.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub agent: String,
    /// The `fieldManager` parameter. Without one, the field manager is the user agent up to the first slash.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub manager: String,
    /// Whether the client is part of the server: its loopback client, a built-in controller or the embedded manager.
    #[serde(skip_serializing_if = "is_default")]
    pub builtin: bool,
    /// The verb as RBAC sees it. For a non-resource request, the HTTP method in lower case.
    pub verb: String,
    /// The API group; empty for the core group.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub group: String,
    /// The API version.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub version: String,
    /// The plural name of the resource; empty for a non-resource request.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub resource: String,
    /// The subresource.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub subresource: String,
    /// The namespace as RBAC sees it: a request for the Namespace `x` has the namespace `x`.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub namespace: String,
    /// The name as RBAC sees it. A create has none; see `effects` and `body_name`.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub name: String,
    /// The name in the body of a create that failed, if the response specifies it.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub body_name: String,
    /// The path of a non-resource request.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub path: String,
    /// Whether the request was a dry run, which has no effects.
    #[serde(skip_serializing_if = "is_default")]
    pub dry_run: bool,
    /// The type of a patch.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub patch: Option<PatchType>,
    /// The HTTP status that the client received, or 499 if it stopped waiting.
    pub code: u16,
    /// The `reason` of an error, such as `Conflict` or `AlreadyExists`.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub reason: String,
    /// The message of an error. It is truncated, and omitted if it could quote a masked value.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub message: String,
    /// The objects that the request wrote, or left unchanged although it was a write.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub effects: Vec<Effect>,
    /// The permissions that the request needs in addition to its own verb and resource.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub also_needs: Vec<Permission>,
    /// The injected fault.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub fault: Option<Fault>,
}

/// The type of a patch.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub enum PatchType {
    /// A JSON patch.
    Json,
    /// A JSON merge patch.
    Merge,
    /// A strategic merge patch.
    Strategic,
    /// Server-side apply.
    Apply,
}

/// The effect of a request on one object.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct Effect {
    /// The action on the object.
    pub action: Action,
    /// The object's API group.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub group: String,
    /// The plural name of the object's resource.
    pub resource: String,
    /// The object's kind.
    pub kind: String,
    /// The object's namespace; empty if it is cluster-scoped.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub namespace: String,
    /// The object's name.
    pub name: String,
    /// The object's UID.
    pub uid: String,
    /// The resourceVersion before the request; 0 for a new object.
    #[serde(skip_serializing_if = "is_default")]
    pub before: u64,
    /// The resourceVersion after the request, or the revision of the deletion.
    pub after: u64,
    /// The UID of the object's controller, or else of its first owner.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub owner: String,
    /// The changed fields. A new object lists its fields two levels deep, such as `spec.template`.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub changes: Vec<Change>,
    /// The number of further changes, which exceeded the size limit.
    #[serde(skip_serializing_if = "is_default")]
    pub omitted: u32,
}

/// The action on an object.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub enum Action {
    /// It was created.
    Created,
    /// It was updated. A delete that only sets `metadata.deletionTimestamp` is an update too.
    Updated,
    /// The write was a no-op.
    #[default]
    Unchanged,
    /// It was removed from the store, by a delete or by an update that removed its last finalizer.
    Deleted,
}

/// A changed field.
///
/// `metadata.resourceVersion` and `metadata.generation` are never listed. `metadata.managedFields` is listed, without
/// values, only if nothing else changed.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Change {
    /// The field, such as `spec.containers[name=app].image`, `spec.rules[0].host` or `metadata.labels["a.io/b"]`.
    /// A list of scalars is one field. So is a list whose items were only reordered; its values are the items' keys.
    pub path: String,
    /// The previous value, unless the field was added.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub old: Option<FieldValue>,
    /// The new value, unless the field was removed.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub new: Option<FieldValue>,
}

/// A field's value as text. Within one run, two values are equal if their texts are.
///
/// The text is compact JSON, or the start of it followed by `<cut DIGEST>`, or `<masked DIGEST>`.
pub type FieldValue = String;

/// A permission, in the terms of RBAC.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Permission {
    /// The verb.
    pub verb: String,
    /// The API group.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub group: String,
    /// The plural name of the resource.
    pub resource: String,
    /// The subresource.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub subresource: String,
    /// The namespace.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub namespace: String,
    /// The object's name.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub name: String,
    /// Whether only clusters that enable OwnerReferencesPermissionEnforcement, such as OpenShift, require it.
    #[serde(rename = "ownerReferences", skip_serializing_if = "is_default")]
    pub owner_references: bool,
}

/// A fault that was injected into a request.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Fault {
    /// The [`FaultRule::rule`] that injected it.
    pub rule: u32,
    /// The fault.
    pub kind: FaultKind,
}

/// The faults that a server can inject.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum FaultKind {
    /// 409, as if another client had written first.
    Conflict,
    /// 429.
    TooManyRequests,
    /// 500.
    InternalError,
    /// The request was handled late.
    Delay,
    /// The write was stored, but the client received an error.
    LostResponse,
    /// The watch delivers its events late.
    LateWatch,
    /// The watch ends with 410.
    ExpiredWatch,
}

impl FaultKind {
    /// Returns the name that faults files and traces use.
    pub fn name(self) -> &'static str {
        match self {
            FaultKind::Conflict => "conflict",
            FaultKind::TooManyRequests => "too-many-requests",
            FaultKind::InternalError => "internal-error",
            FaultKind::Delay => "delay",
            FaultKind::LostResponse => "lost-response",
            FaultKind::LateWatch => "late-watch",
            FaultKind::ExpiredWatch => "expired-watch",
        }
    }
}

pub(crate) fn is_default<T: Default + PartialEq>(value: &T) -> bool {
    *value == T::default()
}
