//! Defaulting and validation of definitions before they are stored.

use client::Client;
use object::Value;
use runtime::admission::{Request, rule};

use super::Checks;
use crate::api::error::Error;
use crate::api::kinds::{APPLICATIONS, DEFINITION_REVISIONS};
use crate::api::metadata::Object;
use crate::api::names;
use crate::definition::kind::DefinitionKind;
use crate::definition::{revisions, validation, workload};

/// Returns the webhook rule for writes of some kinds of definitions.
pub(super) fn writes(kinds: &[DefinitionKind]) -> Value {
    let resources = kinds.iter().map(|kind| kind.resource().plural.to_string());
    rule(&APPLICATIONS.group, resources.collect(), &["CREATE", "UPDATE"])
}

/// Returns whether a request writes a definition, as opposed to a subresource or another kind.
pub fn is_definition(request: &Request<'_>) -> bool {
    kind_of(request).is_some()
}

fn kind_of(request: &Request<'_>) -> Option<DefinitionKind> {
    if (request.group, request.subresource) != (&*APPLICATIONS.group, "") {
        return None;
    }
    DefinitionKind::ALL.into_iter().find(|kind| kind.resource().plural == request.resource)
}

/// Defaults `spec.workload.type` of a new or changed ComponentDefinition. Returns whether the object changed.
///
/// # Errors
///
/// If discovery fails.
pub async fn mutate(client: &Client, request: &Request<'_>, object: &mut Value) -> Result<bool, String> {
    Ok(default_workload(client, request, object).await?)
}

/// Runs [`mutate`], and returns an error that shows whether it is transient.
#[doc(hidden)]
pub async fn default_workload(client: &Client, request: &Request<'_>, object: &mut Value) -> Result<bool, Error> {
    let keeps = |path: &[&str]| request.old.is_some_and(|old| old.at(path) == object.at(path));
    // A client that never set the type does not update it with the kind.
    let is_stale = keeps(&workload::TYPE) && request.old.and_then(workload::declared) != workload::declared(object);
    let is_set = object.at(&workload::TYPE).is_some_and(|it| it.as_str() != Some(""));
    let is_malformed = object.at(&["spec", "workload"]).is_some_and(|it| it.as_object().is_none());
    if kind_of(request) != Some(DefinitionKind::Component) || keeps(&["spec"]) || is_malformed || is_set && !is_stale {
        return Ok(false);
    }
    match workload::resource(client, object).await.map_err(failed)? {
        Some(resource) => object.set_at(&workload::TYPE, workload::type_of(&resource).into()),
        // Its CRD may be installed later.
        None if workload::declared(object).is_some() => return Ok(object.remove_at(&workload::TYPE).is_some()),
        None => object.set_at(&workload::TYPE, workload::AUTODETECT.into()),
    }
    Ok(true)
}

/// Validates a new or changed definition. Other writes pass.
///
/// # Errors
///
/// The reason for rejecting the write. A compilation error has its line.
pub async fn validate(client: &Client, request: &Request<'_>, object: &Value, checks: Checks) -> Result<(), String> {
    Ok(check(client, request, object, checks).await?)
}

/// Runs [`validate`], and returns an error that shows whether it is transient.
#[doc(hidden)]
pub async fn check(client: &Client, request: &Request<'_>, object: &Value, checks: Checks) -> Result<(), Error> {
    let version = object.annotation(names::DEFINITION_REVISION);
    let is_same = |old: &Value| old.spec() == object.spec() && old.annotation(names::DEFINITION_REVISION) == version;
    let Some(of) = kind_of(request).filter(|_| !request.old.is_some_and(is_same)) else { return Ok(()) };
    let definition = object.clone();
    let compiled = runtime::runner::offload(move || {
        validation::validate(&definition)?;
        if checks.resources_exist && !is_of_addon(&definition) {
            validation::output_kinds(&definition).map_err(String::from)
        } else {
            Ok(Vec::new())
        }
    });
    for (api_version, kind) in compiled.await.map_err(|error| failed(error.to_string()))?? {
        if workload::served(client, &api_version, &kind).await.map_err(failed)?.is_none() {
            return Err(format!("resource type not found on cluster: {api_version}/{kind}").into());
        }
    }
    if let Some(given) = object.str_at(&workload::TYPE).filter(|it| !["", workload::AUTODETECT].contains(it))
        && let Some(resource) = workload::resource(client, object).await.map_err(failed)?
        && given != workload::type_of(&resource)
    {
        let expected = workload::type_of(&resource);
        return Err(format!(
            "spec.workload.type: must be {expected:?} to match spec.workload.definition, not {given:?}"
        )
        .into());
    }
    if let Some(name) = version.map(|version| revisions::revision_name(object.name(), version))
        && let Some(revision) =
            client.api(&DEFINITION_REVISIONS).find(request.namespace, &name).await.map_err(failed)?
        && !revisions::holds(of, &revision, object)
    {
        return Err(revisions::immutable(&name).into());
    }
    Ok(())
}

/// Returns whether a definition belongs to an addon, which may install its CRDs afterwards.
fn is_of_addon(definition: &Value) -> bool {
    let owners = crate::api::spec::list(definition, &["metadata", "ownerReferences"]).iter();
    let mut owners = owners.filter_map(|owner| owner.str_at(&["name"])).chain(definition.label(names::APP_NAME));
    definition.annotation(names::ADDON).is_some() || owners.any(|name| name.starts_with("addon-"))
}

fn failed(error: impl Into<Error>) -> Error {
    Error::within("failed to validate the definition", error)
}
