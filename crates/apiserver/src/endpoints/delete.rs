//! The `delete` and `deletecollection` verbs.

use super::list;
use crate::api::request::delete::DeleteOptions;
use crate::api::request::options::ListOptions;
use crate::api::response::{Failure, Outcome, Response};
use crate::rest::Request;
use crate::rest::generic::delete::{Deleted, remove};
use crate::rest::generic::encode::{self, Versioned};
use futures_util::{StreamExt, stream};
use object::status::Details;
use object::{Status, Value};
use std::pin::pin;
use std::sync::atomic::{AtomicBool, Ordering};
use store::Entry;

/// How many objects of a collection are deleted side by side.
const DELETES: usize = 64;

/// Deletes the object that the path names.
pub(crate) async fn delete(request: &mut Request<'_>) -> Outcome<Response> {
    let options = DeleteOptions::read(&request.parts.headers, &request.body, request.query)?;
    if let Some(reason) = request.hooks.delete_protection(request) {
        return Err(Status::forbidden(request.resource.qualified(), &request.info.name, reason).into());
    }
    warn(request, &options);
    let key = request.key();
    let mut warnings = Vec::new();
    let deleted = remove(request, &key, &options, Some(&mut warnings)).await;
    request.warnings.extend(warnings);
    match deleted? {
        Deleted::Pending(versioned) => {
            // Only clients that use the deprecated option are told that the deletion is still in progress.
            let cascades = options.object.get("orphanDependents") == Some(&Value::Bool(false));
            encode::object(request, if cascades { 202 } else { 200 }, &versioned).await
        }
        Deleted::Removed(object) => {
            let resource = &request.resource;
            if resource.strategy.returns_deleted() {
                let version = object.meta_str("resourceVersion").parse().unwrap_or(0);
                let stored = request.registry.save(resource, object).await?;
                return encode::object(request, 200, &Versioned { stored, version }).await;
            }
            let details = Details {
                name: request.info.name.clone(),
                group: resource.group.clone(),
                kind: resource.plural.clone(),
                uid: object.meta_str("uid").to_owned(),
                ..Details::default()
            };
            let mut status = Status { details: Some(details), ..Status::new(200, "", "") }.to_value();
            // Upstream reports a code only for failures.
            status.remove_at(&["code"]);
            Ok(encode::finish(request.form, 200, object::json::to_vec(&status)))
        }
    }
}

/// Deletes the matching objects of a collection and returns them.
pub(crate) async fn delete_collection(request: &mut Request<'_>) -> Outcome<Response> {
    let options = DeleteOptions::read(&request.parts.headers, &request.body, request.query)?;
    let list_options = ListOptions::read(request.query, false)?;
    warn(request, &options);
    let listed = list::collect(request, &list_options).await?;
    let (outcome, warnings) = remove_all(request, &listed.entries, &options).await;
    request.warnings.extend(warnings);
    outcome?;
    list::respond_with(request, listed).await
}

/// Deletes objects concurrently, so that they share commits, and skips those that are already gone. No delete starts
/// after a failure. Returns the first failure and the admission warnings.
async fn remove_all(request: &Request<'_>, entries: &[Entry], options: &DeleteOptions) -> (Outcome<()>, Vec<String>) {
    // Admission sees one object at a time, as it does upstream.
    let is_admitted = request.admission.concerns(&request.resource);
    let failed = AtomicBool::new(false);
    let keys: Vec<store::Key> = entries.iter().map(|entry| entry.key.clone()).collect();
    let keys = keys.into_iter().take_while(|_| !failed.load(Ordering::Relaxed));
    let deletes = keys.map(|key| async move {
        let mut warnings = Vec::new();
        let outcome = remove(request, &key, options, Some(&mut warnings)).await;
        (outcome.map(drop), warnings)
    });
    let mut deletes = pin!(stream::iter(deletes).buffered(if is_admitted { 1 } else { DELETES }));
    let (mut outcome, mut warned) = (Ok(()), Vec::new());
    // Running deletes complete even after a failure, because their hooks follow the commit.
    while let Some((deleted, warnings)) = deletes.next().await {
        warned.extend(warnings);
        match deleted {
            Err(Failure::Status(status)) if status.reason == "NotFound" => {}
            Err(failure) => {
                failed.store(true, Ordering::Relaxed);
                outcome = outcome.and(Err(failure));
            }
            Ok(()) => {}
        }
    }
    (outcome, warned)
}

fn warn(request: &mut Request<'_>, options: &DeleteOptions) {
    if let Some(warning) = request.hooks.delete_warning(options) {
        request.warnings.add(warning);
    }
}
