//! Decoding the object in a request body.

use super::discards::Input;
use crate::api::request::body::{self, Language, Parsed, Text};
use crate::api::request::options::FieldValidation;
use crate::api::response::{Failure, Outcome};
use crate::registry::strategy::{Strategy, unknown_field};
use crate::rest::Request;
use object::{Map, Status, Value, go};
use std::sync::Arc;

/// Decodes the body into the working form. Unknown and duplicate fields are handled as `validation` specifies.
pub(crate) fn read_body(request: &mut Request<'_>, validation: FieldValidation) -> Outcome<Value> {
    let language = body::language(&request.parts.headers)?;
    if language == Language::Protobuf && request.resource.is_custom() {
        return Err(body::unsupported(&["application/json", "application/yaml"]));
    }
    let kind = request.resource.kind.clone();
    let strict = validation != FieldValidation::Ignore;
    let text = request.body.clone();
    let Parsed { value, repeats, issues } = body::parse(&text, language, strict).map_err(|e| {
        if e.starts_with("json: cannot unmarshal number") {
            let version = go::quote(&request.resource.version);
            return Status::bad_request(format!("{kind} in version {version} cannot be handled as a {kind}: {e}"))
                .into();
        }
        body::unrecognized(&kind, &e, &text)
    })?;
    let object = identify(request, value, &text, language)?;
    let (given_kind, given_version) = type_of(&object);
    let cannot = |why: &str| -> Failure {
        let version = given_version.rsplit('/').next().unwrap_or_default();
        let message = format!("{given_kind} in version {} cannot be handled as a {kind}: {why}", go::quote(version));
        Status::bad_request(message).into()
    };
    let expected = request.resource.api_version();
    let json = (language == Language::Json).then_some(Text { json: &text, repeats });
    let input = Input::capture(request, &object);
    // An object of another type is not checked against this schema.
    let strategy = &request.resource.strategy;
    let (object, issues) = match other_version(request, &object) {
        Other::Same => receive(&**strategy, object, json, issues, strict).map_err(|e| cannot(&e))?,
        Other::Kind => receive(&**strategy, object, json, issues, false).map_err(|e| cannot(&e))?,
        Other::Version(other) => receive(&*other, object, json, issues, strict).map_err(|e| cannot(&e))?,
        Other::Unknown => {
            // Every field is unknown to a version without a schema.
            let members = object.as_object().into_iter().flat_map(Map::keys);
            let members = members.filter(|k| strict && !matches!(*k, "apiVersion" | "kind" | "metadata"));
            let repeated = json.map(|text| text.repetitions()).unwrap_or_default();
            let issues = issues.into_iter().chain(repeated).chain(members.map(unknown_field)).collect();
            (object, issues)
        }
    };
    if !strict || !issues.is_empty() {
        input.record_pruned(request);
    }
    match validation {
        FieldValidation::Strict if !issues.is_empty() => return Err(cannot(&body::strict_error(&issues))),
        FieldValidation::Warn => issues.into_iter().for_each(|i| request.warnings.add(i)),
        _ => {}
    }
    if given_version != expected {
        let message = format!(
            "the API version in the data ({given_version}) does not match the expected API version ({expected})"
        );
        return Err(Status::bad_request(message).into());
    }
    Ok(object)
}

/// How the type of a body relates to that of the resource.
enum Other {
    /// The same type.
    Same,
    /// Another kind or group.
    Kind,
    /// Another version of the custom resource, with this strategy.
    Version(Arc<dyn Strategy>),
    /// A version that the custom resource does not have.
    Unknown,
}

fn other_version(request: &Request<'_>, object: &Value) -> Other {
    let resource = &request.resource;
    let (kind, api_version) = type_of(object);
    let (group, version) = api_version.rsplit_once('/').unwrap_or(("", &api_version));
    if kind != resource.kind || group != resource.group {
        return Other::Kind;
    }
    if version == resource.version || !resource.is_custom() {
        return Other::Same;
    }
    match request.catalogue.resource(group, version, &resource.plural) {
        Some(other) => Other::Version(other.strategy.clone()),
        None => Other::Unknown,
    }
}

/// Converts an object to the working form, and appends the strict decoding errors to `issues`.
pub(crate) fn receive(
    strategy: &dyn Strategy,
    mut object: Value,
    text: Option<Text<'_>>,
    mut issues: Vec<String>,
    track: bool,
) -> Result<(Value, Vec<String>), String> {
    match text {
        Some(text) => issues.extend(strategy.receive_text(&mut object, text, track)?),
        None => issues.extend(strategy.receive(&mut object, track)?.iter().map(|path| unknown_field(path))),
    }
    Ok((object, issues))
}

fn type_of(object: &Value) -> (String, String) {
    let text = |key: &str| object.str_at(&[key]).unwrap_or_default().to_owned();
    (text("kind"), text("apiVersion"))
}

/// Checks the `kind` and `apiVersion` of an object. Built-in kinds may omit them.
fn identify(request: &Request<'_>, mut object: Value, text: &[u8], language: Language) -> Outcome<Value> {
    let resource = &request.resource;
    let (_, version) = type_of(&object);
    if version.matches('/').count() > 1 {
        let error = format!("unexpected GroupVersion string: {version}");
        return Err(body::unrecognized(&resource.kind, &error, text));
    }
    if resource.is_custom() {
        if object.str_at(&["kind"]).unwrap_or_default().is_empty() {
            let error = missing_kind(&object, text, language);
            return Err(body::unrecognized(&resource.kind, &error, text));
        }
        return Ok(object);
    }
    if object.is_null() {
        object = Value::Object(Map::new());
    }
    let (kind, version) = type_of(&object);
    if kind.is_empty() {
        object.set_at(&["kind"], Value::from(resource.kind.as_str()));
    }
    // `/v1` spells out the empty name of the core group.
    if version.is_empty() || resource.group.is_empty() && version.strip_prefix('/') == Some(&resource.version) {
        object.set_at(&["apiVersion"], Value::from(resource.api_version()));
    }
    check_registered(request, &object)?;
    Ok(object)
}

/// Returns upstream's message for an object without a kind.
pub(crate) fn missing_kind(object: &Value, text: &[u8], language: Language) -> String {
    let text = match language {
        Language::Json => String::from_utf8_lossy(text).into_owned(),
        Language::Yaml | Language::Protobuf => object::json::to_string(object),
    };
    format!("Object 'Kind' is missing in '{text}'")
}

/// Returns 400 unless the object has the resource's kind.
fn check_registered(request: &Request<'_>, object: &Value) -> Outcome<()> {
    let Some(why) = other_kind(request, object) else { return Ok(()) };
    let (kind, api_version) = type_of(object);
    let version = go::quote(api_version.rsplit_once('/').map_or(&*api_version, |(_, version)| version));
    let wanted = &request.resource.kind;
    Err(Status::bad_request(format!("{kind} in version {version} cannot be handled as a {wanted}: {why}")).into())
}

/// Returns why an object cannot be decoded as the kind of a built-in resource, or `None` if it has that kind.
pub(crate) fn other_kind(request: &Request<'_>, object: &Value) -> Option<String> {
    let resource = &request.resource;
    let (kind, api_version) = type_of(object);
    let (group, version) = api_version.rsplit_once('/').unwrap_or(("", &api_version));
    if group == resource.group && kind == resource.kind && request.catalogue.kind(group, version, &kind).is_some() {
        return None;
    }
    if group == resource.group && kind == resource.kind && request.hooks.decodes_removed_version(version) {
        return None;
    }
    let scheme = request.hooks.scheme();
    Some(match kinds::find_kind(group, version, &kind).filter(|_| scheme.is_none()) {
        Some((_, other)) => {
            if let Some(definition) = other.definition()
                && let Err(error) = kinds::decode(definition, object.clone())
            {
                return Some(error);
            }
            let (from, to) = (format!("{}.{kind}", other.name), format!("core.{}", resource.kind));
            format!("converting ({from}) to ({to}): unknown conversion")
        }
        None => {
            let scheme = scheme.unwrap_or("k8s.io/kubernetes/pkg/api/legacyscheme/scheme.go:30");
            let (kind, version) = (go::quote(&kind), go::quote(&api_version));
            format!("no kind {kind} is registered for version {version} in scheme \"{scheme}\"")
        }
    })
}
