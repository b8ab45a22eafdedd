//! The rules of a kind. Generic code calls the kind's [`Strategy`] wherever the content of an object matters.
//!
//! An object has three forms: *external*, as clients of the request's version see it; *working*, as the strategy handles
//! it during a request; and *stored*. The working form is the external one for custom resources, and the stored one for
//! built-in kinds.

mod custom;

pub(crate) use custom::{Custom, at, storage_version};

use crate::api::request::body::Text;
use crate::api::table::Column;
use crate::auth::UserInfo;
use jiff::Timestamp;
use kinds::Issue;
use object::Value;
use object::field::FieldError;
use std::borrow::Cow;

/// Which part of an object a request writes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Part {
    /// The object itself.
    Main,
    /// The subresource `status`.
    Status,
    /// The `scale` subresource, translated into an update of the object.
    Scale,
    /// The subresource `finalize` of namespaces.
    Finalize,
    /// Another subresource that takes the whole object, for example `approval`.
    Other(&'static str),
}

impl Part {
    /// The subresource's name; empty for the object itself.
    pub fn name(self) -> &'static str {
        match self {
            Part::Main => "",
            Part::Status => "status",
            Part::Scale => "scale",
            Part::Finalize => "finalize",
            Part::Other(name) => name,
        }
    }
}

/// The result of validation.
#[derive(Clone, Debug, Default)]
pub struct Checked {
    /// The errors that make the object invalid.
    pub errors: Vec<FieldError>,
    /// Warnings that are returned even if the object is invalid.
    pub warnings: Vec<String>,
    /// Warnings that are returned only for a valid object.
    pub hints: Vec<String>,
}

/// The user and the time of a write.
#[derive(Clone, Copy, Debug)]
pub struct Writer<'a> {
    /// The user.
    pub user: &'a UserInfo,
    /// The time of the request.
    pub now: Timestamp,
}

/// Upstream's words for a field that a type does not have.
pub fn unknown_field(path: &str) -> String {
    Issue::Unknown(path.to_owned()).to_string()
}

/// The rules of a kind in one version.
pub trait Strategy: Send + Sync + 'static {
    /// Converts a client's object to the working form: checks types, drops unknown fields and sets defaults. Returns
    /// the paths of unknown fields if `track` is true. The error is Go's message.
    fn receive(&self, object: &mut Value, track: bool) -> Result<Vec<String>, String>;

    /// Like [`Strategy::receive`], for an object parsed from JSON text. Returns the strict decoding errors in
    /// upstream's words.
    fn receive_text(&self, object: &mut Value, text: Text<'_>, track: bool) -> Result<Vec<String>, String> {
        let unknown = self.receive(object, track)?;
        let mut issues = if track { text.repetitions() } else { Vec::new() };
        issues.extend(unknown.iter().map(|path| unknown_field(path)));
        Ok(issues)
    }

    /// Like [`Strategy::receive`], for the result of a strategic merge patch, which upstream decodes with other rules
    /// and messages. Returns the strict decoding errors.
    fn receive_unstructured(&self, object: &mut Value) -> Result<Vec<String>, String> {
        let unknown = self.receive(object, true)?;
        Ok(unknown.iter().map(|path| unknown_field(path)).collect())
    }

    /// Converts the result of an apply to the working form. Nulls remain, so that validation can reject them. The error
    /// is upstream's message.
    fn complete(&self, object: &mut Value) -> Result<(), String> {
        self.receive_unstructured(object).map(drop)
    }

    /// Like [`Strategy::receive`], for the result of mutating admission. Custom resources are not pruned, so that
    /// validation reports their faults.
    fn adopt(&self, object: &mut Value) -> Result<(), String> {
        self.receive(object, false).map(drop)
    }

    /// Converts from the working form to the external form.
    fn present(&self, object: &mut Value);

    /// Whether [`Strategy::present`] does anything at all.
    fn presents(&self) -> bool {
        false
    }

    /// Converts from the stored form of any version to the working form, without conversion webhooks.
    fn load(&self, object: &mut Value);

    /// Applies the current schema of its storage version to a stored object. This is the half of [`Strategy::load`]
    /// before the conversion webhook.
    fn restore(&self, object: &mut Value) {
        let _ = object;
    }

    /// Prunes the result of a conversion webhook to this version. This is the second half of [`Strategy::load`].
    fn coerce(&self, object: &mut Value) {
        let _ = object;
    }

    /// Converts from the working form to the stored form. Returns the fingerprint of the schema that was applied.
    fn save(&self, object: &mut Value) -> u64;

    /// Identifies the schema of this version. An object stored with the same fingerprint is served unchanged, except
    /// for `apiVersion`.
    fn fingerprint(&self) -> u64;

    /// Returns warnings about a new object as the client wrote it.
    fn warnings_before(&self, object: &Value) -> Vec<String> {
        let _ = object;
        Vec::new()
    }

    /// Returns `old`, spelled like `new` wherever the kind treats two spellings as equal.
    fn comparable<'o>(&self, old: &'o Value, new: &Value) -> Cow<'o, Value> {
        let _ = new;
        Cow::Borrowed(old)
    }

    /// Sets the fields that the server owns in a new object.
    fn prepare_create(&self, object: &mut Value, writer: Writer<'_>);

    /// Sets or restores the fields that an update of `part` cannot change.
    fn prepare_update(&self, object: &mut Value, old: &Value, part: Part, writer: Writer<'_>);

    /// Checks an object that is to be created.
    fn validate(&self, object: &Value) -> Checked;

    /// Validates the replacement of `old`.
    fn validate_update(&self, object: &Value, old: &Value, part: Part) -> Checked;

    /// Checks that a field selector may use a field other than `metadata.name` and `metadata.namespace`. The error is
    /// the message for the client.
    fn knows_field(&self, field: &str) -> Result<(), String>;

    /// Returns the value of a selectable field. The object is in the working form.
    fn field<'o>(&self, object: &'o Value, field: &str) -> Cow<'o, str>;

    /// Returns the only path that [`Strategy::field`] reads for a field, if that is known, so that the rest of the object
    /// need not be parsed.
    fn field_path<'a>(&'a self, field: &'a str) -> Option<Vec<&'a str>> {
        let _ = field;
        None
    }

    /// The columns of tables.
    fn columns(&self) -> Vec<Column>;

    /// Returns the table cells of an object in the working form.
    fn cells(&self, object: &Value, now: Timestamp) -> Vec<Value>;

    /// Returns the completion condition of an object's table row, if it has completed. The object is in the working
    /// form.
    fn ended(&self, object: &Value) -> Option<kinds::Ended> {
        let _ = object;
        None
    }

    /// Returns whether tables are sorted by [`Strategy::rank`].
    fn is_ranked(&self) -> bool {
        false
    }

    /// Returns the key by which table rows are sorted before their names. The object is in the working form.
    fn rank(&self, object: &Value) -> i64 {
        let _ = object;
        0
    }

    /// Returns the field ownership rules of the kind.
    fn ownership(&self) -> &super::ownership::Kind;

    /// Returns whether an update creates a missing object.
    fn creates_on_update(&self) -> bool {
        false
    }

    /// Whether an update may leave the version out.
    fn allows_unconditional_update(&self) -> bool {
        false
    }

    /// Whether a delete without a policy leaves dependents alone.
    fn orphans_by_default(&self) -> bool {
        false
    }

    /// Whether objects may have dependents at all, so that a delete's policy about them counts.
    fn has_dependents(&self) -> bool {
        true
    }

    /// Returns the grace period in seconds, given the requested one. `None` if the kind has no graceful deletion.
    fn grace(&self, object: &Value, asked: Option<i64>) -> Option<i64> {
        let _ = (object, asked);
        None
    }

    /// Returns whether a delete responds with the deleted object instead of a `Status`.
    fn returns_deleted(&self) -> bool {
        false
    }

    /// Returns whether a terminating object remains although it has no `metadata.finalizers`.
    fn holds(&self, object: &Value) -> bool {
        let _ = object;
        false
    }

    /// Returns the lifetime of an object in seconds, or 0 if it never expires.
    fn expires(&self) -> u64 {
        0
    }

    /// Returns the paths of the `scale` subresource, if the kind has one.
    fn scale(&self) -> Option<ScalePaths> {
        None
    }
}

/// Where `scale` finds its numbers, as paths of member names.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ScalePaths {
    /// The replicas that are wanted.
    pub spec: Vec<String>,
    /// The observed replicas.
    pub status: Vec<String>,
    /// The label selector as text (custom resources) or as an object (built-in kinds).
    pub selector: Option<Vec<String>>,
}

/// A negative period is the shortest.
pub(crate) fn normalize_grace(grace: i64) -> i64 {
    if grace < 0 { 1 } else { grace }
}
