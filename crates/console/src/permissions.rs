//! Finds out which actions on an Application the cluster would reject, so that the page can disable them.

use crate::error::Result;
use crate::parameters::Target;
use application::api::kinds::APPLICATIONS;
use client::resources::NAMESPACES;
use client::{Client, Patch, PatchParams, Resource};
use object::{Value, map};
use tenancy::internal::ops::CORDONED;

const ACCESS_REVIEWS: Resource =
    Resource::known("authorization.k8s.io", "v1", "selfsubjectaccessreviews", "SelfSubjectAccessReview", false);

/// Returns whether the caller can `resume` the workflow, and `edit` the Application to roll back or to decide a deletion.
pub(crate) async fn read(client: &Client, application: &Target) -> Result<Value> {
    let describe = |obstacle: Option<String>| map! { "allowed" => obstacle.is_none(), "reason" => obstacle };
    let (mut resume, edit) =
        tokio::try_join!(obstacle(client, application, "status"), obstacle(client, application, ""))?;
    // A cordon admits an approval, but then rejects the objects of the next step.
    if resume.is_none() && edit.is_some() {
        let namespace = client.api(&NAMESPACES).get("", &application.namespace).await.unwrap_or_default();
        resume = (namespace.label(CORDONED) == Some("true")).then(|| "the namespace is cordoned".to_owned());
    }
    Ok(map! { "resume" => describe(resume), "edit" => describe(edit) }.into())
}

/// Returns why the caller cannot patch a subresource. An empty dry run reveals a rejection by admission, such as a cordon.
async fn obstacle(client: &Client, Target { namespace, name }: &Target, subresource: &str) -> Result<Option<String>> {
    let attributes = map! {
        "verb" => "patch", "group" => &*APPLICATIONS.group, "resource" => &*APPLICATIONS.plural,
        "subresource" => subresource, "namespace" => namespace.as_str(), "name" => name.as_str(),
    };
    let review = map! {
        "apiVersion" => ACCESS_REVIEWS.api_version(), "kind" => &*ACCESS_REVIEWS.kind,
        "spec" => map! { "resourceAttributes" => attributes },
    };
    let review = client.api(&ACCESS_REVIEWS).create("", &review.into()).await?;
    let (resource, params) = match subresource {
        "" => ("applications", PatchParams::default()),
        _ => ("applications/status", PatchParams::status()),
    };
    if review.at(&["status", "allowed"]) != Some(&Value::Bool(true)) {
        return Ok(Some(format!("you need permission to patch {resource} in the namespace {namespace}")));
    }
    let (patch, params) = (Patch::Merge(map! {}.into()), PatchParams { dry_run: true, ..params });
    let outcome = client.api(&APPLICATIONS).patch(namespace, name, &patch, &params).await;
    Ok(outcome.err().filter(client::Error::is_forbidden).map(|error| error.to_string()))
}
