//! Applications: the fields that their errors come from, and their validation for `stanchion app`.

use crate::field;
use crate::finding::{Cause, Diagnostic, Finding, Severity};
use crate::inventory::Request;
use crate::pipeline::{self, Job, Target};
use crate::platform::Rendering;
use crate::sandbox::{Sandbox, StartError};
use crate::validate::Options;
use application::api::names::COMPONENT;
use application::internal::review::Review;
use object::Value;

/// Validates rendered Applications as [`crate::validate`] does, and returns the findings of each. The objects in
/// `files`, such as CRDs and namespaces, apply to them.
pub fn validate_applications(
    reviewed: &[(&Value, Review)],
    files: &[Value],
    options: &Options,
) -> Result<Vec<Vec<Finding>>, StartError> {
    let all: Vec<Value> = reviewed.iter().map(|(application, _)| *application).chain(files).map(portable).collect();
    let (objects, context) = all.split_at(reviewed.len());
    let (objects, context) = (objects.iter().map(|it| (it, Request::default())).collect(), context.iter().collect());
    let network = &crate::settings::Network::default();
    let job = Job {
        network,
        objects,
        context,
        old: Vec::new(),
        templates: &[],
        options,
        target: Target::Assumed,
        is_review: false,
        is_thorough: false,
    };
    let renderings: Vec<_> = reviewed.iter().map(|(application, review)| rendering(application, review)).collect();
    let diagnostics = pipeline::diagnose_rendered(&Sandbox::start(&options.namespace, network)?, &job, &renderings);
    let findings = reviewed.iter().zip(diagnostics).map(|((application, _), diagnostics)| {
        let finding = |Diagnostic { severity, field, message, .. }| Finding {
            kind: "Application".to_owned(),
            name: application.name().to_owned(),
            field,
            ..Finding::in_file(severity, "", 0, message)
        };
        diagnostics.into_iter().map(finding).collect()
    });
    Ok(findings.collect())
}

/// Returns an object without the preconditions that only its own cluster can meet.
fn portable(object: &Value) -> Value {
    let mut object = object.clone();
    for key in ["resourceVersion", "uid"] {
        object.remove_at(&["metadata", key]);
    }
    object
}

/// Returns the diagnostics and the objects of a review.
pub(crate) fn rendering(application: &Value, review: &Review) -> Rendering {
    let unknown = review.unknown.iter().map(|it| Diagnostic::new(Severity::Warning, &it.field, it.to_string()));
    let unknown = unknown.map(|warning| warning.caused_by(Cause::UnknownField));
    // The Application is valid under both meanings, so these hints never fail a check.
    let changed = review.changed_meanings.iter().map(|it| Diagnostic::new(Severity::Note, "spec", it));
    let mut rendering = Rendering { diagnostics: unknown.chain(changed).collect(), objects: Vec::new() };
    match &review.preview {
        Ok(preview) => {
            let notes = preview.omissions.iter().map(|part| Diagnostic::new(Severity::Note, "spec", &part.message));
            rendering.diagnostics.extend(notes);
            rendering.objects.clone_from(&preview.objects);
        }
        Err(error) => {
            let cause = error.to_string();
            for warning in rendering.diagnostics.iter_mut().filter(|warning| rejects(&cause, &warning.field)) {
                warning.message = warning.message.replace(" and ignores it", "");
            }
            let field = origin_of_failure(application, &cause).unwrap_or_else(|| "spec".to_owned());
            rendering.diagnostics.push(Diagnostic::new(Severity::Error, &field, cause));
        }
    }
    rendering
}

/// Returns whether a rendering error says that the property at `field` is not allowed.
fn rejects(cause: &str, field: &str) -> bool {
    field.split_once(".properties").is_some_and(|(_, path)| cause.contains(&format!("properties{path}: not allowed")))
}

/// Returns the field of an Application that a field of a rendered object comes from: the only property with that
/// value, or else the component.
pub(crate) fn origin(application: &Value, rendered: &Value, field: &str) -> String {
    let component =
        rendered.label(COMPONENT).and_then(|name| entry(application, "spec", &["components"], "name", name));
    let Some((path, component)) = component else { return "spec".to_owned() };
    let wanted = field::dotted(field);
    let value = field::leaves("", rendered).into_iter().find(|(path, _)| field::dotted(path) == wanted);
    let Some((_, value)) = value else { return path };
    let mut sources = field::leaves(&path, component);
    sources.retain(|(_, source)| *source == value);
    if sources.len() > 1 {
        sources.retain(|(path, _)| field::dotted(path).ends_with(&wanted));
    }
    if let [(source, _)] = &sources[..] { source.clone() } else { path }
}

/// Reads the field from a message such as `component web: definition scaler: properties.replicas: ...`.
fn origin_of_failure(application: &Value, cause: &str) -> Option<String> {
    if let Some(quoted) = cause.strip_prefix("unknown field ") {
        return Some(quoted.trim_matches('"').to_owned());
    }
    let mut parts = cause.split(": ");
    let (mut path, mut owner) = match parts.next().map(|first| (first, first.split_once(' ')))? {
        (path, None) if path.starts_with("spec") => return Some(path.to_owned()),
        (_, Some(("component", name))) => entry(application, "spec", &["components"], "name", name)?,
        (_, Some(("policy", name))) => entry(application, "spec", &["policies"], "name", name)?,
        (_, Some(("step", name))) => entry(application, "spec", &["workflow", "steps"], "name", name)?,
        _ => return None,
    };
    for part in parts {
        if let Some((_, rest)) = part.split_once("definition ") {
            let (name, is_missing) = rest.split_once(" not found").map_or((rest, false), |(name, _)| (name, true));
            (path, owner) = entry(owner, &path, &["traits"], "type", name).unwrap_or((path, owner));
            if is_missing {
                return Some(format!("{path}.type"));
            }
        } else if let Some(rest) = part.strip_prefix("properties").or(part.strip_prefix("parameter")) {
            return Some(format!("{path}.properties{}", rest.split(' ').next().unwrap_or_default()));
        } else if part == "dependsOn" {
            return Some(format!("{path}.dependsOn"));
        }
    }
    Some(path)
}

/// Finds the item whose `key` is `wanted` in a list of `parent`, or of its spec, and returns it with its path.
fn entry<'a>(parent: &'a Value, path: &str, list: &[&str], key: &str, wanted: &str) -> Option<(String, &'a Value)> {
    let items = parent.get("spec").unwrap_or(parent).at(list)?.as_array()?;
    let (index, item) = items.iter().enumerate().find(|(_, item)| item.str_at(&[key]) == Some(wanted))?;
    Some((format!("{path}.{}[{index}]", list.join(".")), item))
}
