//! Request bodies of subresources that have their own kind, such as `token`, `eviction` and `binding`.

use crate::api::request::body::{self, Language};
use crate::api::request::options::FieldValidation;
use crate::api::response::{Failure, Outcome, Response};
use crate::rest::Request;
use object::status::Qualified;
use object::{Map, Status, Value, go, json};

/// The kind of a subresource's body.
#[derive(Clone, Copy, Debug)]
pub(crate) struct SubresourceKind {
    /// The group.
    pub group: &'static str,
    /// The kind.
    pub name: &'static str,
    /// The accepted versions. The first one is the default.
    pub versions: &'static [&'static str],
}

impl SubresourceKind {
    /// The kind for messages.
    pub fn qualified(&self) -> Qualified<'static> {
        Qualified { group: self.group, name: self.name }
    }

    fn api_version(&self) -> String {
        crate::api::api_version(self.group, self.versions.first().copied().unwrap_or_default())
    }
}

/// Decodes the body as an object of that kind in its first version. Unknown and duplicate fields are handled as
/// `validation` specifies.
pub(crate) fn read(request: &mut Request<'_>, wanted: SubresourceKind, validation: FieldValidation) -> Outcome<Value> {
    let name = wanted.name;
    let language = body::language(&request.parts.headers)?;
    let text = request.body.clone();
    let strict = validation != FieldValidation::Ignore;
    let parsed = body::parse(&text, language, strict).map_err(|e| body::unrecognized(name, &e, &text))?;
    let mut object = if parsed.value.is_null() { Value::Object(Map::new()) } else { parsed.value };
    let expected = wanted.api_version();
    for (key, value) in [("kind", name), ("apiVersion", &expected)] {
        if object.str_at(&[key]).unwrap_or_default().is_empty() && object.as_object().is_some() {
            object.set_at(&[key], Value::from(value));
        }
    }
    let text_of = |key: &str| object.str_at(&[key]).unwrap_or_default().to_owned();
    let (kind, api_version) = (text_of("kind"), text_of("apiVersion"));
    let (group, version) = api_version.rsplit_once('/').unwrap_or(("", &api_version));
    let cannot = |why: &str| -> Failure {
        let version = go::quote(version);
        Status::bad_request(format!("{kind} in version {version} cannot be handled as a {name}: {why}")).into()
    };
    if kind != name || group != wanted.group || !wanted.versions.contains(&version) {
        if kinds::find_kind(group, version, &kind).is_some() {
            return Err(cannot(&format!("converting ({version}.{kind}) to ({group}.{name}): unknown conversion")));
        }
        let (kind, version) = (go::quote(&kind), go::quote(&api_version));
        let scheme = "k8s.io/kubernetes/pkg/api/legacyscheme/scheme.go:30";
        return Err(cannot(&format!("no kind {kind} is registered for version {version} in scheme \"{scheme}\"")));
    }
    let definition = kinds::definitions().of_kind(group, wanted.versions.first().copied().unwrap_or_default(), name);
    let definition = definition.ok_or_else(|| Failure::from(Status::internal(format!("{name} is not registered"))))?;
    object.set_at(&["apiVersion"], expected.as_str().into());
    let decoded = match language {
        Language::Json => kinds::decode_text(definition, object, &text, parsed.repeats),
        _ => kinds::decode(definition, object),
    };
    let decoded = decoded.map_err(|e| cannot(&e))?;
    let reported = decoded.issues.iter().map(ToString::to_string);
    let issues: Vec<String> = parsed.issues.into_iter().chain(reported).collect();
    match validation {
        FieldValidation::Strict if !issues.is_empty() => return Err(cannot(&body::strict_error(&issues))),
        FieldValidation::Warn => issues.into_iter().for_each(|i| request.warnings.add(i)),
        _ => {}
    }
    let mut object = decoded.object;
    crate::api::generated::add_zero_creation_time(object.metadata_mut());
    Ok(object)
}

/// Returns 201 with a `Success` status.
pub(crate) fn success(request: &Request<'_>) -> Response {
    super::encode::finish(request.form, 201, json::to_vec(&Status::new(201, "", "").to_value()))
}
