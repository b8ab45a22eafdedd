//! Keeps a request with wrong parameters from leaving a permit behind.

use super::decision::transition;
use crate::api::PERMITS;
use crate::api::permit::Permit;
use crate::permit::Phase;
use crate::permit::render::{missing_parameter, render};
use crate::permit::template::PermitTemplate;
use crate::resources::block::parse;
use crate::resources::render::Moment;
use client::{Client, DeleteParams, Patch, PatchParams, Result};
use object::{Map, Value};

/// Renders a template for a permit that a dry run returned, and returns the problem if a parameter is missing.
/// A template with a context is not checked, because the requester may be unable to read it.
pub fn check_parameters(template: &Value, permit: &Value) -> Option<String> {
    let template = PermitTemplate::read(template).ok().filter(|template| template.context.is_empty())?;
    let snapshot = render(&template, permit, &Map::new(), &Moment::at(clock::now()));
    snapshot.problems.into_iter().find(|problem| missing_parameter(problem).is_some())
}

/// Returns whether the controller could not render a new permit with its parameters.
pub fn is_unrenderable(permit: &Value) -> bool {
    let status = parse::<Permit>(permit).unwrap_or_default().status;
    status.phase == Phase::Created && status.ready().is_some_and(|ready| ready.reason == "TemplateRenderingFailed")
}

/// Deletes this version of a permit. A caller who may not delete permits expires it instead.
///
/// # Errors
///
/// The permit has changed, or the caller may do neither.
pub async fn withdraw(client: &Client, permit: &Value) -> Result<()> {
    let (api, version) = (client.api(&PERMITS), permit.meta_str("resourceVersion"));
    let params = DeleteParams { resource_version: version.to_owned(), ..DeleteParams::background() };
    match api.delete(permit.namespace(), permit.name(), &params.with_uid(permit.meta_str("uid"))).await {
        Err(error) if error.is_forbidden() => {
            let mut patch = transition(Phase::Expired, Some("withdrawn, because it cannot be rendered"));
            patch.set_at(&["metadata", "resourceVersion"], version.into());
            api.patch(permit.namespace(), permit.name(), &Patch::Merge(patch), &PatchParams::status()).await.map(drop)
        }
        deleted => deleted.map(drop),
    }
}
