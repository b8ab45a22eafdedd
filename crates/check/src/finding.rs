//! The results of a check.

/// How a finding affects the verdict.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Severity {
    /// The input cannot be read.
    Unreadable,
    /// The server would reject the object, or a CRD change is breaking.
    Error,
    /// The server would accept the object with a warning, or some input was not validated.
    Warning,
    /// The object has no schema.
    Unchecked,
    /// Information only.
    Note,
}

impl Severity {
    /// Returns the lower of two severities.
    pub(crate) fn at_most(self, limit: Severity) -> Severity {
        if (self as u8) < limit as u8 { limit } else { self }
    }

    /// Returns the level shown in reports.
    pub fn name(self) -> &'static str {
        match self {
            Severity::Unreadable | Severity::Error => "error",
            Severity::Warning => "warning",
            Severity::Unchecked | Severity::Note => "note",
        }
    }
}

/// A message about a field of an object, before it is located in a file.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Diagnostic {
    pub severity: Severity,
    pub field: String,
    pub message: String,
    pub cause: Cause,
}

/// The diagnostics whose severity depends on more than the server's response.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Cause {
    Other,
    /// The server drops the field with a warning.
    UnknownField,
    /// Server-side apply rejects the field.
    UndeclaredField,
    /// A JSON schema lacks the field.
    UnlistedField,
    /// Another Kubernetes version has the field.
    FieldOfOtherVersion,
    /// The newest Kubernetes version accepts the object.
    RelaxedRule,
    /// Another Kubernetes version has the API.
    ApiOfOtherVersion,
    /// The group has CRDs, but none for this kind.
    MissingKind,
    /// A catalog's schema has a rule that versions of a CRD often differ in: an enum, a required field or a CEL rule.
    CatalogRule,
    /// The server does not accept what a controller creates from an object's templates, such as a workload's Pods.
    RejectedTemplate,
    /// The server advises the author of a controller to give its finalizer another name.
    FinalizerName,
    /// Another object lacks what this one refers to.
    Reference,
    /// It concerns the difference from the previous version.
    Update,
    /// The object was validated as a new one, although it has a previous version.
    UncheckedUpdate,
    /// The update is rejected, and the object is created again.
    Recreated,
    /// The server rejects the update, but not for a fault that the object has by itself.
    RejectedUpdate,
    /// No CRD allows the metadata of an object without a schema.
    InvalidMetadata,
    /// The patch of a client-side update cannot be computed or applied.
    FailedMerge,
    /// The server rejects the update, unless an unknown value equals the one that it replaces.
    UnknownUpdate,
    /// The object was not validated, because of an unknown value.
    NoStandIn,
    /// A change adds or edits an object that has no schema.
    UncheckedChange,
}

impl Cause {
    /// Returns whether it cannot precede the change, because an unchanged object is not updated.
    pub fn needs_update(self) -> bool {
        matches!(self, Cause::Update | Cause::UncheckedUpdate | Cause::UncheckedChange)
    }

    pub fn is_unknown_field(self) -> bool {
        matches!(self, Cause::UnknownField | Cause::UndeclaredField | Cause::UnlistedField | Cause::FieldOfOtherVersion)
    }
}

impl Diagnostic {
    pub fn new(severity: Severity, field: &str, message: impl Into<String>) -> Self {
        Diagnostic { severity, field: field.to_owned(), message: message.into(), cause: Cause::Other }
    }

    pub fn caused_by(self, cause: Cause) -> Self {
        Diagnostic { cause, ..self }
    }

    /// Returns a validation error. That of a `oneOf` or a similar keyword names its field only in the detail.
    pub fn invalid(field: &str, detail: &str) -> Self {
        let quoted = detail.strip_prefix("Invalid value: \"\": \"").and_then(|rest| rest.split_once("\" must "));
        let named = quoted.filter(|_| field == "<nil>").map_or(field, |(path, _)| path);
        Diagnostic::new(Severity::Error, named, format!("{field}: {detail}"))
    }
}

/// A message about a place in the input. Strings that do not apply are empty.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Finding {
    /// The severity.
    pub severity: Severity,
    /// The file name.
    pub file: String,
    /// The line, starting at 1; 0 for the whole file.
    pub line: usize,
    /// The text of the line; empty for Secrets.
    pub excerpt: String,
    /// The object's index in [`crate::input::Input::manifests`].
    pub manifest: Option<usize>,
    /// The object's kind.
    pub kind: String,
    /// The object's name.
    pub name: String,
    /// The field path, as the server reports it.
    pub field: String,
    /// The message.
    pub message: String,
}

impl Finding {
    const NO_OBJECTS: &str = "no objects found";

    /// Returns a finding about a file, or about one of its lines.
    #[doc(hidden)]
    pub fn in_file(severity: Severity, file: &str, line: usize, message: impl Into<String>) -> Self {
        let (file, message) = (file.to_owned(), message.into());
        let (excerpt, kind, name, field) = Default::default();
        Finding { severity, file, line, excerpt, manifest: None, kind, name, field, message }
    }

    /// Returns the warning about an input that the user has named, and that is empty.
    pub(crate) fn no_objects(file: &str) -> Self {
        Finding::in_file(Severity::Warning, file, 0, Self::NO_OBJECTS)
    }

    /// Returns whether an input could not be read, or is as empty as the output of a command that has failed.
    #[doc(hidden)]
    pub fn is_missing_input(&self) -> bool {
        self.severity == Severity::Unreadable || self.message == Self::NO_OBJECTS
    }
}

/// All findings of a check.
#[derive(Debug, Default)]
pub struct Outcome {
    /// The number of files read.
    pub files: usize,
    /// The number of CRDs.
    pub definitions: usize,
    /// The number of other objects.
    pub objects: usize,
    /// Findings about files, followed by findings about objects in input order.
    pub findings: Vec<Finding>,
    /// The severities that fail the check.
    pub failing: Vec<Severity>,
}

impl Outcome {
    /// Counts the findings of one severity.
    pub fn count(&self, severity: Severity) -> usize {
        self.findings.iter().filter(|finding| finding.severity == severity).count()
    }

    /// Returns whether a finding fails the check.
    pub fn fails(&self, finding: &Finding) -> bool {
        self.failing.contains(&finding.severity)
    }

    /// Returns 2 if some input is unreadable, 1 if the check failed, and otherwise 0.
    pub fn exit_code(&self) -> u8 {
        if self.count(Severity::Unreadable) > 0 { 2 } else { self.findings.iter().any(|f| self.fails(f)).into() }
    }
}
