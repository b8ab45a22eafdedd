//! Rendering an Application without a cluster.

use object::Value;

use super::Error;
use crate::api::kinds;
use crate::api::metadata::Object;
use crate::api::spec::{list, text};
use crate::definition::catalog::Catalogue;
use crate::helm::Previewer;
use crate::merge::normalize::{is_core, without_bookkeeping};
use crate::render::Context;
use crate::version::Version;
use crate::version::preview::AnyCluster;
pub use crate::version::preview::{Omission, Preview};

/// Validates and renders an Application with the built-in definitions and with the definitions, Policies and Workflows
/// among `files`. Cluster selectors match the local cluster.
///
/// # Errors
///
/// The reason for which admission would reject the Application.
pub async fn render(application: &Value, files: &[Value]) -> Result<Preview, Error> {
    render_with(&Catalogue::offline(files), application).await
}

/// Like [`render`], but downloads and renders Helm charts. Their ConfigMaps and Secrets must be among `files`.
///
/// # Errors
///
/// As for [`render`]. A chart that cannot be rendered is an omission.
#[doc(hidden)]
pub async fn render_with_charts(application: &Value, files: &[Value]) -> Result<Preview, Error> {
    let version = resolve(&Catalogue::offline(files), application).await?;
    let (context, previewer) = (first_context(&version), Previewer { files, installation: None });
    let preview = version.preview_with_charts(&context, &AnyCluster, &previewer).await;
    Ok(presented(&version, preview.map_err(|error| Error::Rejected(error.into()))?.0))
}

pub(super) async fn render_with(catalogue: &Catalogue, application: &Value) -> Result<Preview, Error> {
    preview(&resolve(catalogue, application).await?)
}

/// Returns the validated version of an Application.
pub(super) async fn resolve(catalogue: &Catalogue, application: &Value) -> Result<Version, Error> {
    check_structure(application)?;
    let mut version =
        Version::resolve(catalogue, application, None).await.map_err(|it| Error::Rejected(it.why.into()))?;
    version
        .load_definitions(catalogue, true)
        .await
        .and_then(|()| version.validate())
        .map_err(|error| Error::Rejected(error.to_string()))?;
    Ok(version)
}

/// Renders a version as the first one of its Application.
pub(super) fn preview(version: &Version) -> Result<Preview, Error> {
    Ok(presented(version, version.preview(&first_context(version), &AnyCluster)?))
}

pub(super) fn first_context(version: &Version) -> Context {
    version.context(&format!("{}-v1", version.application.name()))
}

/// Removes the manager's bookkeeping from a preview, and adds the warnings about its version.
fn presented(version: &Version, mut preview: Preview) -> Preview {
    preview.objects = preview.objects.into_iter().map(without_bookkeeping).collect();
    let warnings = [version.placement_warnings(), version.warnings.clone()].concat();
    preview.omissions.extend(warnings.into_iter().map(|message| Omission { component: None, message }));
    preview
}

/// Rejects the unknown fields and wrong types in a spec that the API server would reject before admission.
pub(super) fn check_structure(application: &Value) -> Result<(), Error> {
    let crds = kinds::definitions().map_err(Error::Rejected)?;
    let crd = crds.iter().find(|crd| crd.name() == "applications.core.oam.dev");
    let schema = crd.and_then(|crd| {
        list(crd, &["spec", "versions"]).first()?.at(&["schema", "openAPIV3Schema", "properties", "spec"])
    });
    application
        .spec()
        .zip(schema)
        .map_or(Ok(()), |(spec, schema)| check_field("spec", spec, schema))
        .map_err(Error::Rejected)
}

fn check_field(path: &str, value: &Value, schema: &Value) -> Result<(), String> {
    match (text(schema, "type").as_str(), value, schema.get("properties").or(schema.get("items"))) {
        ("object", Value::Object(fields), Some(known)) => fields.iter().try_for_each(|(key, value)| {
            let path = format!("{path}.{key}");
            check_field(&path, value, known.get(key).ok_or_else(|| format!("unknown field {path:?}"))?)
        }),
        ("array", Value::Array(items), Some(schema)) => items
            .iter()
            .enumerate()
            .try_for_each(|(index, item)| check_field(&format!("{path}[{index}]"), item, schema)),
        (_, Value::Null, _) | ("object", Value::Object(_), None) | ("string", Value::String(_), _) => Ok(()),
        (expected, ..) => Err(format!("{path}: must be of type {expected}")),
    }
}

/// Replaces the values of every Secret in `object`, also of one that is embedded in another object. A value that
/// differs from the one at the same position in `other` is marked with `side`.
pub fn mask_secrets(object: &mut Value, other: Option<&Value>, side: &str) {
    if is_core(object, "Secret") {
        for field in ["data", "stringData"] {
            for (key, value) in
                object.get_mut(field).and_then(Value::as_object_mut).into_iter().flat_map(|it| it.iter_mut())
            {
                let differs = other.and_then(|other| other.at(&[field, key])).is_some_and(|other| other != value);
                *value = if differs { format!("*** ({side})").into() } else { "***".into() };
            }
        }
        object.remove_at(&["metadata", "annotations", "kubectl.kubernetes.io/last-applied-configuration"]);
    }
    match object {
        Value::Object(fields) => {
            fields.iter_mut().for_each(|(key, it)| mask_secrets(it, other.and_then(|other| other.get(key)), side))
        }
        Value::Array(items) => {
            for (index, item) in items.iter_mut().enumerate() {
                mask_secrets(item, other.and_then(|other| other.as_array()?.get(index)), side);
            }
        }
        _ => {}
    }
}
