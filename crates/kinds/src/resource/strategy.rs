//! The rules for writing a resource, where kinds differ.

use crate::expressions::Compiler;
use jiff::Timestamp;
use object::Value;
use object::field::FieldError;
use object::names::{self, NameCheck};

/// How writes move the generation.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Generation {
    /// The kind does not track a generation. Any value from the creation remains unchanged.
    None,
    /// It is 1 from the start and counts the changes of these top-level parts (`spec`, `metadata.annotations`).
    Counts(&'static [&'static [&'static str]]),
    /// It is set to 1 by the create and stays.
    One,
    /// It is left alone at the start, and counts the changes of these parts.
    Later(&'static [&'static [&'static str]]),
}

/// The default propagation policy of a deletion.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Propagation {
    /// They are collected afterwards.
    Background,
    /// They are let go.
    Orphan,
    /// The kind has no dependents, so any policy is ignored.
    Unsupported,
}

/// The user and the time of a request.
#[derive(Clone, Copy, Debug)]
pub struct Context<'a> {
    /// The time of the request.
    pub now: Timestamp,
    /// The requesting user.
    pub user: Option<&'a User>,
}

/// A user, as the authenticators made them out.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct User {
    /// The name.
    pub name: String,
    /// The unique id; often empty.
    pub uid: String,
    /// The groups.
    pub groups: Vec<String>,
    /// The user's extra attributes.
    pub extra: Vec<(String, Vec<String>)>,
}

/// The metadata validation that upstream runs for one kind, in addition to that of all kinds.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct MetadataChecks {
    /// Whether a create validates the metadata. Otherwise the name only has to be a path segment, which is reported if
    /// there is no other error.
    pub create: bool,
    /// The released name of [`MetadataChecks::repeats`].
    pub anew: usize,
    /// Whether an update validates the changes.
    pub update: bool,
    /// Whether an update through `/status` validates the changes.
    pub status: bool,
}

impl MetadataChecks {
    /// Each write is validated once, as for most kinds.
    pub const ONCE: MetadataChecks = MetadataChecks { create: true, anew: 0, update: true, status: true };
    /// An update also repeats the validation of a create.
    pub(crate) const REPEATED: MetadataChecks = Self::repeating(1);
    /// Only the validation that all kinds share.
    pub(crate) const GENERIC: MetadataChecks =
        MetadataChecks { create: false, update: false, status: false, ..Self::ONCE };

    /// Returns [`MetadataChecks::ONCE`] with this number of [repeats](MetadataChecks::repeats).
    pub(crate) const fn repeating(repeats: usize) -> Self {
        MetadataChecks { anew: repeats, ..Self::ONCE }
    }

    /// Returns how often an update repeats the validation of a create. Each repeat reports its errors again.
    pub const fn repeats(self) -> usize {
        self.anew
    }
}

/// Parts of an object, each as the names on the way to it.
pub type Parts = &'static [&'static [&'static str]];

/// The validation of a kind with expressions. It takes the object, the old object of an update, and the compiler.
pub type CompiledChecks = fn(&Value, Option<&Value>, &mut dyn Compiler) -> Vec<FieldError>;

/// The rules for writing a resource. The hooks see the stored form, decoded and defaulted.
#[derive(Clone, Copy, Debug)]
pub struct Strategy {
    /// The rule for names.
    pub name: NameCheck,
    /// The validation of the metadata.
    pub metadata: MetadataChecks,
    /// Whether an update of an absent object makes it.
    pub create_on_update: bool,
    /// Whether an update without a resourceVersion is taken.
    pub unconditional_update: bool,
    /// How the generation moves.
    pub generation: Generation,
    /// The fields that updates of the main resource leave unchanged and cannot own, such as `status`.
    pub reset: Parts,
    /// Whether creates drop the fields that updates leave unchanged. Nodes are created with their status.
    pub drops_on_create: bool,
    /// The fields that updates of `/status` leave unchanged and cannot own. `metadata` as a whole stands for the
    /// labels, annotations, finalizers, owner references and deletion timestamp.
    pub reset_status: Parts,
    /// The path of a workload's Pod template. It is empty for other kinds.
    pub template: &'static [&'static str],
    /// The default propagation policy.
    pub propagation: Propagation,
    /// Whether deletion is graceful, as for Pods.
    pub graceful: bool,
    /// Whether a deletion returns the object instead of a Status.
    pub returns_deleted: bool,
    /// Drops the fields of disabled features, unless the old object uses them. The old object is null for a create.
    pub drop_disabled: fn(&mut Value, &Value),
    /// Changes an object to be created.
    pub prepare_create: fn(&mut Value, &Context<'_>),
    /// Changes an updated object, given the old one.
    pub prepare_update: fn(&mut Value, &Value, &Context<'_>),
    /// Changes an object updated through `/status`, given the old one.
    pub prepare_status: fn(&mut Value, &Value, &Context<'_>),
    /// Checks everything but metadata of an object to be created.
    pub validate: fn(&Value) -> Vec<FieldError>,
    /// Checks everything but metadata of an update: new and old object.
    pub validate_update: fn(&Value, &Value) -> Vec<FieldError>,
    /// Checks everything but metadata of a kind with expressions, in place of `validate` and `validate_update`.
    pub compiled: Option<CompiledChecks>,
    /// Checks an update through `/status`: new and old object.
    pub validate_status: fn(&Value, &Value) -> Vec<FieldError>,
    /// The warning for a deletion that leaves the propagation to the default; empty where there is none.
    pub delete_warning: &'static str,
    /// Warnings for a create (no old object) or an update.
    pub warnings: fn(&Value, Option<&Value>) -> Vec<String>,
    /// Warnings about an object to be created as its author wrote it, before it is prepared; given however it ends.
    pub warnings_before: fn(&Value) -> Vec<String>,
    /// Warnings for an update through `/status`.
    pub status_warnings: fn(&Value) -> Vec<String>,
}

const STATUS: Parts = &[&["status"]];
const SPEC: Parts = &[&["spec"]];

impl Strategy {
    /// The rules that most kinds follow: names are DNS subdomains, updates need no resourceVersion, no generation.
    pub const PLAIN: Strategy = Strategy {
        name: names::dns1123_subdomain,
        metadata: MetadataChecks::ONCE,
        create_on_update: false,
        unconditional_update: true,
        generation: Generation::None,
        reset: &[],
        drops_on_create: true,
        reset_status: &[],
        template: &[],
        propagation: Propagation::Background,
        graceful: false,
        returns_deleted: false,
        delete_warning: "",
        drop_disabled: |_, _| {},
        prepare_create: |_, _| {},
        prepare_update: |_, _, _| {},
        prepare_status: |_, _, _| {},
        validate: |_| Vec::new(),
        validate_update: |_, _| Vec::new(),
        compiled: None,
        validate_status: |_, _| Vec::new(),
        warnings: |_, _| Vec::new(),
        warnings_before: |_| Vec::new(),
        status_warnings: |_| Vec::new(),
    };

    /// [`Strategy::PLAIN`] with a status of its own and a generation that counts the changes of `spec`.
    pub const WITH_STATUS: Strategy =
        Strategy { generation: Generation::Counts(SPEC), reset: STATUS, reset_status: SPEC, ..Strategy::PLAIN };
}

/// The fields that a status write leaves unchanged if [`Strategy::reset_status`] names `metadata`.
/// (`ResetObjectMetaForStatus`)
pub(crate) const METADATA_OF_OTHERS: Parts = &[
    &["metadata", "labels"],
    &["metadata", "annotations"],
    &["metadata", "finalizers"],
    &["metadata", "ownerReferences"],
    &["metadata", "deletionTimestamp"],
];
