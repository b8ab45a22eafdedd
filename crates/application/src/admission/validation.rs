//! Validation of Applications before they are stored.

use client::Client;
use object::Value;
use runtime::admission::Request;
use runtime::status::is_deleted;

use super::{Checks, is_application};
use crate::api::error::Error;
use crate::api::metadata::Object;
use crate::api::revision::Revision;
use crate::api::semantics::{self, Semantics};
use crate::api::{names, status};
use crate::cue_template::meter;
use crate::definition::catalog::{Catalogue, Known};
use crate::version::{self, Version};

/// Validates a write of an Application by resolving and rendering it. Other writes pass.
///
/// Definitions are read from the API server, so one that was created by the previous request is found.
///
/// # Errors
///
/// The reason for rejecting the write.
pub async fn validate(client: &Client, request: &Request<'_>, object: &Value, checks: Checks) -> Result<(), String> {
    Ok(validate_with_warnings(client, request, object, checks).await.map(drop)?)
}

/// Runs [`validate`], and returns the warnings for the response.
///
/// # Errors
///
/// The reason for rejecting the write.
pub async fn validate_with_warnings(
    client: &Client,
    request: &Request<'_>,
    object: &Value,
    checks: Checks,
) -> Result<Vec<String>, Error> {
    if !is_application(request) || is_deleted(object) {
        return Ok(Vec::new());
    }
    if request.old.is_none_or(|old| old.annotation(names::PAUSED_UNTIL) != object.annotation(names::PAUSED_UNTIL)) {
        status::check_pause_end(object)?;
    }
    let mut application = object.clone();
    application.set_at(&["metadata", "namespace"], request.namespace.into());
    // An invalid Application can still be labelled, repaired step by step while it is terminating, and finalized.
    if let Some(old) = request.old.filter(|old| is_same_version(old, object)) {
        if old.annotation(semantics::ANNOTATION) != object.annotation(semantics::ANNOTATION) {
            Semantics::select(object).map_err(|error| format!("annotation {}: {error}", semantics::ANNOTATION))?;
        }
        return Ok(Vec::new());
    }
    // Only the manager adds its finalizer, so the Application comes from a backup. What it refers to may be restored after it.
    if request.old.is_none() && object.finalizers().contains(&names::FINALIZER) {
        return match check(client, &application, None, &[], checks).await {
            Err(error) if !error.is_retried() => {
                Ok(vec![format!("the restored Application cannot be deployed yet: {error}")])
            }
            checked => checked,
        };
    }
    let mut pinned = None;
    if request.old.is_some() {
        let revisions = Revision::list(client, &application).await.map_err(unreadable)?;
        pinned = version::pinned_revision(client, &application, &revisions).await.map_err(unreadable)?;
    }
    let Some(pinned) = pinned else { return check(client, &application, None, &[], checks).await };
    // A rollback uses the recorded definitions, which may no longer exist in the cluster.
    if request.old.is_some_and(|old| old.spec() == object.spec()) || version::has_spec_of(object, &pinned) {
        return check(client, &application, Some(&pinned), &[], checks).await;
    }
    // The edit has no effect before the next publish version, which is validated again. Until then, it may still refer
    // to what the revision recorded.
    let error = match check(client, &application, None, &[], checks).await {
        Err(error) => error,
        warnings => return warnings,
    };
    check(client, &application, None, &Known::read(&pinned.object).sources(), checks).await.map_err(|_| error)
}

fn unreadable(error: client::Error) -> Error {
    Error::within("failed to validate the Application", error)
}

/// Resolves and renders an Application. `sources` take precedence over the objects in the cluster.
async fn check(
    client: &Client,
    application: &Value,
    recorded: Option<&Revision>,
    sources: &[Value],
    checks: Checks,
) -> Result<Vec<String>, Error> {
    let catalogue = Catalogue::uncached(client, application.namespace(), sources).await.map_err(unreadable)?;
    let mut version = Version::resolve(&catalogue, application, recorded).await.map_err(|stopped| stopped.why)?;
    if version.is_recorded {
        return Ok(Vec::new());
    }
    version.load_definitions(&catalogue, true).await?;
    let validated = runtime::runner::offload(move || {
        if checks.required_parameters {
            meter::scope(|| version.check_required_parameters())?;
        }
        version.validate().map(|()| version.meaning_warnings())
    });
    validated.await.map_err(|error| format!("failed to validate the Application: {error}"))?
}

fn is_same_version(old: &Value, new: &Value) -> bool {
    old.spec() == new.spec()
        && [names::PUBLISH_VERSION, names::AUTO_UPDATE, names::AUTO_ROLLBACK, names::AUTO_ROLLBACK_PERIOD]
            .iter()
            .all(|key| old.annotation(key) == new.annotation(key))
}
