//! Validates custom resources against JSON schemas.

use super::{keywords, layout, structural};
use crate::finding::{Cause, Diagnostic, Severity};
use crate::input::type_of;
use object::internal::spelling::distance;
use object::{Value, json, yaml};
use runtime::json_schema;
use std::collections::HashMap;
use std::error::Error;
use std::path::Path;
use std::sync::{Arc, Mutex, PoisonError};

type Type<'a> = (&'a str, &'a str, &'a str);
/// The schema of a type if there is one, or why its file is unusable.
type Lookup = Result<Option<Schema>, String>;

/// The JSON schemas in a set of locations, each read on first use.
pub(crate) struct JsonSchemas<'a> {
    templates: &'a [String],
    known: Mutex<HashMap<[String; 3], Arc<Lookup>>>,
}

enum Schema {
    /// It is equivalent to a version of a CRD.
    Structural {
        version: Box<schema::Version>,
        requires_status: bool,
    },
    General(Value),
}

impl<'a> JsonSchemas<'a> {
    pub fn new(templates: &'a [String]) -> Self {
        JsonSchemas { templates, known: Mutex::default() }
    }

    pub fn is_empty(&self) -> bool {
        self.templates.is_empty()
    }

    /// Returns the diagnostics of an object, or `None` if its type has no schema.
    pub fn validate(&self, object: &Value) -> Option<Vec<Diagnostic>> {
        match &*self.lookup(type_of(object)) {
            Ok(None) => None,
            Ok(Some(Schema::Structural { version, requires_status })) => {
                Some(validate_structural(version, *requires_status, object.clone()))
            }
            Ok(Some(Schema::General(schema))) => Some(validate_general(schema, object)),
            Err(cause) => Some(vec![Diagnostic::new(Severity::Unreadable, "", cause)]),
        }
    }

    /// Returns the errors that a valid object has under server-side apply, which keeps the nulls that other requests drop.
    pub fn validate_nulls(&self, object: &Value) -> Vec<Diagnostic> {
        let Ok(Some(Schema::Structural { version, .. })) = &*self.lookup(type_of(object)) else { return Vec::new() };
        let mut object = object.clone();
        object.remove_at(&["status"]);
        if version.complete(&mut object).is_err() {
            return Vec::new();
        }
        let errors = version.validate(&object).errors.into_iter().map(|error| error.to_string());
        let diagnostic = |message: String| {
            let (field, detail) = message.split_once(": ")?;
            detail.starts_with(r#"Invalid value: "null""#).then(|| Diagnostic::invalid(field, detail))
        };
        errors.filter_map(diagnostic).collect()
    }

    /// Returns the errors that a valid object has as an update of `old`, such as a change of an immutable field.
    pub fn validate_update(&self, object: &Value, old: &Value) -> Vec<Diagnostic> {
        let Ok(Some(Schema::Structural { version, .. })) = &*self.lookup(type_of(object)) else { return Vec::new() };
        let [mut new, mut old] = [object.clone(), old.clone()];
        for object in [&mut new, &mut old] {
            // The catalog may lack the previous version, and a difference of its name is no fault.
            object.set_at(&["apiVersion"], format!("{}/{}", version.group, version.version).into());
            if version.receive(object, false).is_err() {
                return Vec::new();
            }
        }
        let errors = version.validate_update(&new, &old).errors.into_iter().map(|error| error.to_string());
        // Only a server has the metadata and the status that an update needs.
        let errors = errors.filter(|message| !message.starts_with("metadata") && !message.starts_with("status"));
        let diagnostic = |message: String| {
            let (field, detail) = message.split_once(": ").unwrap_or(("<nil>", &message));
            Diagnostic::invalid(field, detail).caused_by(Cause::RejectedUpdate)
        };
        errors.map(diagnostic).collect()
    }

    /// Returns a warning if a catalog's directory for the object's group has a kind that is one edit away from its own.
    pub fn misspelt_kind(&self, object: &Value) -> Option<Diagnostic> {
        let (group, _, kind) = type_of(object);
        // The group comes from a manifest, and must not lead to another directory.
        let group = Some(group).filter(|group| group.starts_with(char::is_alphanumeric))?;
        let catalogs = self.templates.iter().filter_map(|template| template.split_once("{{.Group}}/"));
        let files = catalogs.flat_map(|(root, _)| std::fs::read_dir(format!("{root}{group}"))).flatten().flatten();
        let kinds = files.filter_map(|file| Some(file.file_name().to_str()?.split_once('_')?.0.to_owned()));
        let (edits, similar) = kinds.map(|known| (distance(&known, &kind.to_lowercase()), known)).min()?;
        let message = format!("the schemas of {group} have no kind {kind}, but they have {similar}");
        (edits == 1).then(|| Diagnostic::new(Severity::Warning, "kind", message).caused_by(Cause::Reference))
    }

    fn lookup(&self, (group, version, kind): Type) -> Arc<Lookup> {
        let find = || {
            let files = self.templates.iter().flat_map(|template| layout::files(template, (group, version, kind)));
            let mut schemas = files.map(|file| {
                read(&file, (group, version, kind))
                    .map_err(|cause| format!("failed to read the schema {}: {cause}", file.display()))
            });
            Arc::new(schemas.find_map(Result::transpose).transpose())
        };
        let mut known = self.known.lock().unwrap_or_else(PoisonError::into_inner);
        known.entry([group, version, kind].map(str::to_owned)).or_insert_with(find).clone()
    }
}

/// Returns `None` if the file describes a kind of another group. Most file names have only a part of the group.
fn read(file: &Path, (group, version, kind): Type) -> Result<Option<Schema>, Box<dyn Error>> {
    let schema = json::parse(yaml::decode(&std::fs::read(file)?)?.as_bytes()).map_err(|error| error.to_string())?;
    let types = schema.get("x-kubernetes-group-version-kind").and_then(Value::as_array).unwrap_or_default();
    if !types.is_empty() && types.iter().all(|named| named.str_at(&["group"]) != Some(group)) {
        return Ok(None);
    }
    keywords::check(&schema)?;
    let Some(recovered) = structural::recover(&schema) else {
        json_schema::check_schema_at(&schema, "schema")?;
        return Ok(Some(Schema::General(schema)));
    };
    let schema = schema::Structural::new(&recovered)?;
    let requires_status = schema.root().required().iter().any(|name| name == "status");
    let [group, version, kind] = [group, version, kind].map(str::to_owned);
    let version = schema::Version { group, version, kind, schema, ..schema::Version::default() };
    Ok(Some(Schema::Structural { version: Box::new(version), requires_status }))
}

/// Validates a create. A JSON schema has no scope and no subresources, so neither can cause an error.
fn validate_structural(version: &schema::Version, requires_status: bool, mut object: Value) -> Vec<Diagnostic> {
    let unknown = match version.receive(&mut object, true) {
        Ok(unknown) => unknown,
        Err(error) => return vec![Diagnostic::new(Severity::Error, "metadata", error.to_string())],
    };
    object.remove_at(&["metadata", "namespace"]);
    if !requires_status {
        object.remove_at(&["status"]);
    }
    if object.name().is_empty() && !object.meta_str("generateName").is_empty() {
        object.set_at(&["metadata", "name"], "generated".into());
    }
    let errors = version.validate(&object).errors.into_iter().map(|error| error.to_string()).map(|message| {
        let (field, detail) = message.split_once(": ").unwrap_or(("<nil>", &message));
        let is_about_format = detail.contains(" in body ") || field.starts_with("metadata");
        Diagnostic::invalid(field, detail).caused_by(if is_about_format { Cause::Other } else { Cause::CatalogRule })
    });
    unknown.iter().map(|field| unknown_field(field)).chain(errors).collect()
}

fn validate_general(schema: &Value, object: &Value) -> Vec<Diagnostic> {
    let diagnostic = |error: String| {
        let message = error.trim_start_matches(['.', ':', ' ']);
        match message.split_once(": ").filter(|_| error.starts_with('.')) {
            Some((field, "not allowed")) => unknown_field(field),
            located => Diagnostic::new(Severity::Error, located.map_or("", |(field, _)| field), message),
        }
    };
    json_schema::errors(schema, object, "").into_iter().map(diagnostic).collect()
}

fn unknown_field(field: &str) -> Diagnostic {
    let message = format!("unknown field {}", object::go::quote(field));
    Diagnostic::new(Severity::Warning, field, message).caused_by(Cause::UnlistedField)
}
