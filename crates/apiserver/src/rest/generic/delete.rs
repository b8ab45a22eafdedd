//! Deleting objects.

use super::encode::Versioned;
use super::write;
use crate::admission::Attributes;
use crate::api::generated::time;
use crate::api::request::delete::{DeleteOptions, Propagation};
use crate::api::request::{Verb, deadline};
use crate::api::response::{Failure, Outcome};
use crate::registry::strategy::normalize_grace;
use crate::registry::{self, Previous, Written, place};
use crate::rest::Request;
use crate::rest::hooks::Precondition;
use object::{Status, Value};
use store::{Entry, Expect, WriteError};

/// The result of a delete.
pub(crate) enum Deleted {
    /// The object was removed.
    Removed(Value),
    /// The object remains until its finalizers are removed and its grace period ends.
    Pending(Versioned),
}

/// Deletes an object or marks it for deletion, bypassing admission.
pub(crate) async fn without_admission(request: &Request<'_>, key: &str, options: &DeleteOptions) -> Outcome<()> {
    remove(request, key, options, None).await.map(drop)
}

/// Deletes an object or marks it for deletion. Admission runs only if `warnings` is given.
pub(crate) async fn remove(
    request: &Request<'_>,
    key: &str,
    options: &DeleteOptions,
    mut warnings: Option<&mut Vec<String>>,
) -> Outcome<Deleted> {
    let registry = request.registry;
    let resource = request.resource.clone();
    let (_, name) = place(&resource, key);
    let name = name.to_owned();
    loop {
        let entry = registry.store.get(key, None).await.map_err(registry::read_failure)?;
        let Some(entry) = entry else { return Err(Status::not_found(resource.qualified(), &name).into()) };
        let stored = registry::stored(&entry)?;
        let live = registry.load(&resource, &stored, entry.mod_revision).await?;
        preconditions(request, &live, options)?;
        if let Some(warnings) = warnings.as_deref_mut() {
            deadline::bound(admit(request, &live, &name, options, warnings)).await?;
        }
        let previous = Previous { entry: &entry, object: &live };
        let result = match mark(request, &live, options) {
            Deletion::Later(marked) if marked != live => change(request, previous, marked, options).await,
            Deletion::Later(_) => {
                if !options.dry_run {
                    registry.trace(&resource, Written::Unchanged(previous), entry.mod_revision);
                }
                Ok(Deleted::Pending(Versioned { stored, version: entry.mod_revision }))
            }
            Deletion::Now(last) if last != live => delete_immediately(request, previous, last, options).await,
            Deletion::Now(last) => drop_entry(request, previous, options).await.map(|()| Deleted::Removed(last)),
        };
        match result {
            Err(None) => continue,
            Err(Some(failure)) => return Err(failure),
            Ok(deleted) => return Ok(deleted),
        }
    }
}

/// Returns 409 unless the object meets the preconditions of a delete.
pub(crate) fn preconditions(request: &Request<'_>, live: &Value, options: &DeleteOptions) -> Outcome<()> {
    for (field, expected, key, cause) in [
        ("UID", &options.uid, "uid", "deleted and then recreated"),
        ("ResourceVersion", &options.version, "resourceVersion", "modified"),
    ] {
        let actual = live.meta_str(key);
        let Some(expected) = expected.as_deref().filter(|expected| *expected != actual) else { continue };
        let (resource, name) = (&request.resource, live.name());
        let own = request.hooks.precondition_error(resource, name, Precondition { field, expected, actual });
        let generic = || {
            let why = format!(
                "the {field} in the precondition ({expected}) does not match the {field} in record ({actual}). The object might have been {cause}"
            );
            Status::conflict(resource.qualified_kind(), name, &why)
        };
        return Err(own.unwrap_or_else(generic).into());
    }
    Ok(())
}

async fn admit(
    request: &Request<'_>,
    live: &Value,
    name: &str,
    options: &DeleteOptions,
    warnings: &mut Vec<String>,
) -> Outcome<()> {
    let resource = request.resource.clone();
    if !request.admission.concerns(&resource) {
        return Ok(());
    }
    let old = write::external(request, live);
    // Admission sees no name when a collection is deleted.
    let name = if request.info.verb == Verb::DeleteCollection { "" } else { name };
    let mut given = options.object.clone();
    given.set_at(&["apiVersion"], "meta.k8s.io/v1".into());
    let attributes = Attributes {
        operation: "DELETE",
        resource: &resource,
        subresource: "",
        namespace: live.namespace(),
        name,
        user: request.user,
        dry_run: options.dry_run,
        old: Some(&old),
        options: &given,
        now: request.now,
    };
    request.admission.mutate(attributes, None, warnings).await?;
    request.admission.validate(attributes, None, warnings).await
}

/// When an object is removed, and its state until then.
pub(crate) enum Deletion {
    /// Immediately, with this final state.
    Now(Value),
    /// Later, with this state until then.
    Later(Value),
}

/// Returns the effect of a delete on an object.
fn mark(request: &Request<'_>, live: &Value, options: &DeleteOptions) -> Deletion {
    if let Some(end) = request.hooks.mark_deleted(request, live, options) {
        return end;
    }
    let resource = &request.resource;
    let is_terminating = !live.meta_str("deletionTimestamp").is_empty();
    let finalizers = finalizers(request, live, options);
    let grace = resource.strategy.grace(live, options.grace);
    if is_terminating && grace.is_some() {
        return shortened(live, options.grace, finalizers);
    }
    let now = finalizers.is_empty() && grace.unwrap_or(0) == 0;
    if now && grace.is_none() {
        return Deletion::Now(live.clone());
    }
    let grace = grace.unwrap_or(0);
    let mut object = live.clone();
    let meta = object.metadata_mut();
    if !finalizers.is_empty() {
        meta.insert("finalizers", finalizers);
    }
    if !is_terminating {
        let end = request.now.saturating_add(jiff::SignedDuration::from_secs(grace)).unwrap_or(request.now);
        meta.insert("deletionTimestamp", time(end));
        // Starting the deletion counts as a new generation.
        if let Some(generation) = meta.get("generation").and_then(Value::as_int).filter(|g| *g > 0) {
            meta.insert("generation", generation + 1);
        }
    }
    let before = meta.get("deletionGracePeriodSeconds").and_then(Value::as_int);
    meta.insert("deletionGracePeriodSeconds", before.filter(|_| is_terminating).map_or(grace, |b| b.min(grace)));
    if now { Deletion::Now(object) } else { Deletion::Later(object) }
}

/// Returns the effect of another delete on a terminating object. Its grace period can only shrink, and nothing else
/// changes while that period runs.
fn shortened(live: &Value, requested: Option<i64>, finalizers: Vec<String>) -> Deletion {
    const GRACE: &str = "deletionGracePeriodSeconds";
    let held = normalize_grace(live.at(&["metadata", GRACE]).and_then(Value::as_int).unwrap_or(0));
    let requested = requested.map(normalize_grace);
    let left = match requested {
        _ if held == 0 => 0,
        Some(requested) if requested < held => requested,
        _ => return Deletion::Later(live.clone()),
    };
    let is_last = left == 0 && finalizers.is_empty();
    if held == 0 && is_last {
        return Deletion::Now(live.clone());
    }
    let mut object = live.clone();
    let end = live.meta_str("deletionTimestamp").parse::<jiff::Timestamp>();
    let meta = object.metadata_mut();
    if let Some(end) = end.ok().and_then(|end| end.checked_sub(jiff::SignedDuration::from_secs(held - left)).ok()) {
        meta.insert("deletionTimestamp", time(end));
    }
    meta.insert(GRACE, left);
    if finalizers.is_empty() {
        meta.remove("finalizers");
    } else {
        meta.insert("finalizers", finalizers);
    }
    if is_last { Deletion::Now(object) } else { Deletion::Later(object) }
}

/// Returns the finalizers after a delete. Those of the garbage collector follow the propagation policy.
pub(crate) fn finalizers(request: &Request<'_>, live: &Value, options: &DeleteOptions) -> Vec<String> {
    const ORPHAN: &str = "orphan";
    const FOREGROUND: &str = "foregroundDeletion";
    let mut out: Vec<String> = live.meta_list("finalizers").into_iter().map(str::to_owned).collect();
    let has = |name: &str| out.iter().any(|f| f == name);
    let (orphan, foreground) = match options.propagation {
        _ if !request.resource.strategy.has_dependents() => (false, false),
        Some(Propagation::Orphan) => (true, false),
        Some(Propagation::Foreground) => (false, true),
        Some(Propagation::Background) => (false, false),
        None if has(ORPHAN) || has(FOREGROUND) => (has(ORPHAN), has(FOREGROUND)),
        None => (request.resource.strategy.orphans_by_default(), false),
    };
    let before = (has(ORPHAN), has(FOREGROUND));
    if before == (orphan, foreground) {
        return out;
    }
    out.retain(|f| f != ORPHAN && f != FOREGROUND);
    if orphan {
        out.push(ORPHAN.to_owned());
    }
    if foreground {
        out.push(FOREGROUND.to_owned());
    }
    out
}

/// Stores the object that is marked for deletion. `Err(None)` means retry.
async fn change(
    request: &Request<'_>,
    previous: Previous<'_>,
    object: Value,
    options: &DeleteOptions,
) -> Result<Deleted, Option<Failure>> {
    let (registry, entry) = (request.registry, previous.entry);
    let (stored, object) = registry.save_with_value(&request.resource, object).await.map_err(Some)?;
    if options.dry_run {
        return Ok(Deleted::Pending(Versioned { stored, version: entry.mod_revision }));
    }
    let write = write::put(request, entry.key.clone(), Expect::Revision(entry.mod_revision), &stored);
    let version = write_entry(request, write).await?;
    registry.trace(&request.resource, Written::Updated(previous, &object), version);
    request.committed(&request.resource, &entry.key).await;
    Ok(Deleted::Pending(Versioned { stored, version }))
}

/// Deletes an object whose grace period is zero. It is marked first, so that watches see both events. `Err(None)` means
/// retry.
async fn delete_immediately(
    request: &Request<'_>,
    previous: Previous<'_>,
    last: Value,
    options: &DeleteOptions,
) -> Result<Deleted, Option<Failure>> {
    let entry = previous.entry;
    match change(request, previous, last.clone(), options).await? {
        Deleted::Pending(Versioned { version, .. }) if !options.dry_run => {
            let marked = Entry { mod_revision: version, ..entry.clone() };
            match drop_entry(request, Previous { entry: &marked, object: &last }, options).await {
                // Another client, such as a kubelet, may see the mark and delete the object first.
                Err(None) => {
                    let left = request.registry.store.get(&entry.key, None).await;
                    let left = left.map_err(|error| Some(registry::read_failure(error)))?;
                    if left.is_none() { Ok(Deleted::Removed(last)) } else { Err(None) }
                }
                dropped => dropped.map(|()| Deleted::Removed(last)),
            }
        }
        _ => Ok(Deleted::Removed(last)),
    }
}

/// Removes the object from the store. `Err(None)` means retry.
async fn drop_entry(
    request: &Request<'_>,
    previous: Previous<'_>,
    options: &DeleteOptions,
) -> Result<(), Option<Failure>> {
    if !options.dry_run {
        let entry = previous.entry;
        let write = store::Write::delete(entry.key.clone(), Expect::Revision(entry.mod_revision));
        let version = write_entry(request, write).await?;
        request.registry.trace(&request.resource, Written::Deleted(previous, None), version);
        request.removed(&entry.key).await;
    }
    Ok(())
}

async fn write_entry(request: &Request<'_>, write: store::Write) -> Result<u64, Option<Failure>> {
    request.registry.store.write(write).await.map_err(|error| match error {
        WriteError::Conflict { .. } => None,
        error => Some(registry::write_failure(&error)),
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use object::json;

    #[test]
    fn the_time_of_an_object_that_is_being_stopped_gets_shorter_only() {
        let pod = |second: u32, grace: i64, more: &str| {
            format!(
                r#"{{"metadata":{{"deletionGracePeriodSeconds":{grace},"deletionTimestamp":"2020-01-01T00:00:{second:02}Z"{more},"name":"p"}}}}"#
            )
        };
        const HELD: &str = r#","finalizers":["a.io/b"]"#;
        for (live, requested, finalizers, now, wanted) in [
            (pod(40, 30, ""), None, vec![], false, pod(40, 30, "")),
            (pod(40, 30, ""), Some(30), vec![], false, pod(40, 30, "")),
            (pod(40, 30, ""), Some(60), vec!["a.io/b"], false, pod(40, 30, "")),
            (pod(40, 30, ""), Some(10), vec![], false, pod(20, 10, "")),
            (pod(40, 30, ""), Some(-5), vec![], false, pod(11, 1, "")),
            (pod(40, 30, ""), Some(0), vec![], true, pod(10, 0, "")),
            (pod(40, 30, HELD), Some(0), vec!["a.io/b"], false, pod(10, 0, HELD)),
            (pod(40, 0, ""), Some(5), vec![], true, pod(40, 0, "")),
            (pod(40, 0, ""), None, vec!["a.io/b"], false, pod(40, 0, HELD)),
        ] {
            let live = json::parse(live.as_bytes()).unwrap();
            let finalizers = finalizers.into_iter().map(str::to_owned).collect();
            let (is_now, object) = match shortened(&live, requested, finalizers) {
                Deletion::Now(object) => (true, object),
                Deletion::Later(object) => (false, object),
            };
            assert_eq!((is_now, json::to_string(&object)), (now, wanted), "{requested:?}");
        }
    }
}
