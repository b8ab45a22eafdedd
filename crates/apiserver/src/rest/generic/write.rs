//! The steps that all writes share: metadata handling, admission, validation and storage.

use super::discards::Input;
use super::encode::Versioned;
use super::{permissions, size};
use crate::admission::plugins::{self, RequestAttributes};
use crate::admission::{self, Attributes};
use crate::api::request::deadline;
use crate::api::request::options::{WriteOptions, parse_unsigned};
use crate::api::response::{Failure, Outcome, Warnings};
use crate::registry::ownership::{keep_times_of_noop, restore_invalid_entries};
use crate::registry::strategy::{Checked, Part, Writer};
use crate::registry::{self, Previous, Stored, Written};
use crate::rest::Request;
use crate::rest::hooks::Reservation;
use object::field::{FieldError, Path, Shown as ShownValue};
use object::{Map, Status, Value, go, json, names};
use std::borrow::Cow;
use std::collections::HashSet;
use std::time::Duration;
use store::{Claim, Entry, Expect, Revision, WriteError};

/// The phrase in a warning about a fault that was found after mutating admission.
pub(crate) const AFTER_ADMISSION: &str = " after mutating admission happens";

/// An update of an object, which may also create it.
pub(crate) struct Change<'c> {
    /// The part that is written.
    pub part: Part,
    /// The options of the request.
    pub options: &'c WriteOptions,
    /// Whether a missing object is created.
    pub creates: bool,
    /// The UID that the object must have.
    pub uid: Option<String>,
    /// Whether `managedFields` are still to be computed.
    pub owns: bool,
    /// The view that admission sees, for a write of the `scale` subresource.
    pub scale: Option<&'c dyn View>,
}

impl<'c> Change<'c> {
    /// Returns an update of a part.
    pub fn new(part: Part, options: &'c WriteOptions) -> Self {
        Change { part, options, creates: false, uid: None, owns: true, scale: None }
    }
}

/// Sets the request's namespace in the object. Returns 400 if the object specifies another one.
pub(crate) fn match_namespace(request: &Request<'_>, object: &mut Value) -> Outcome<()> {
    let wanted = if request.resource.namespaced { request.info.namespace.as_str() } else { "" };
    let given = object.namespace();
    if given == wanted {
        return Ok(());
    }
    if wanted.is_empty() {
        object.remove_at(&["metadata", "namespace"]);
    } else if given.is_empty() {
        object.metadata_mut().insert("namespace", wanted);
    } else {
        let message = "the namespace of the provided object does not match the namespace sent on the request";
        return Err(Status::bad_request(message).into());
    }
    Ok(())
}

/// Returns 400 unless the object has the name in the path.
pub(crate) fn match_name(request: &Request<'_>, object: &Value) -> Outcome<()> {
    let wanted = &request.info.name;
    match object.name() {
        "" => {
            let message =
                format!("the name of the object ({wanted} based on URL) was undeterminable: name must be provided");
            Err(Status::bad_request(message).into())
        }
        name if name == wanted => Ok(()),
        name => {
            let message = format!("the name of the object ({name}) does not match the name on the URL ({wanted})");
            Err(Status::bad_request(message).into())
        }
    }
}

/// Removes duplicate owner references with a warning, and removes an empty list.
pub(crate) fn drop_repeated_owners(request: &mut Request<'_>, object: &mut Value, when: &str) {
    let Some(Value::Array(owners)) = object.get_mut("metadata").and_then(|m| m.get_mut("ownerReferences")) else {
        return;
    };
    let repeated = take_repeated(owners);
    if owners.is_empty() {
        object.metadata_mut().remove("ownerReferences");
    }
    if !repeated.is_empty() {
        let uids = repeated.join(", ");
        request.warnings.add(format!(".metadata.ownerReferences contains duplicate entries{when}; API server dedups owner references in 1.20+, and may reject such requests as early as 1.24; please fix your requests; duplicate UID(s) observed: {uids}"));
    }
}

/// Removes duplicate owner references and returns their distinct UIDs.
fn take_repeated(owners: &mut Vec<Value>) -> Vec<String> {
    let (mut seen, mut reported, mut repeated) = (HashSet::new(), HashSet::new(), Vec::new());
    owners.retain(|owner| {
        let is_new = seen.insert(json::to_string(owner));
        let uid = owner.str_at(&["uid"]).unwrap_or_default();
        if !is_new && reported.insert(uid.to_owned()) {
            repeated.push(uid.to_owned());
        }
        is_new
    });
    repeated
}

/// Returns an object in the external form of the request's version.
pub(crate) fn external(request: &Request<'_>, worked: &Value) -> Value {
    as_external(request, worked).into_owned()
}

/// Like [`external`], without a copy where the two forms are one.
pub(crate) fn as_external<'o>(request: &Request<'_>, worked: &'o Value) -> Cow<'o, Value> {
    let strategy = &request.resource.strategy;
    if !strategy.presents() {
        return Cow::Borrowed(worked);
    }
    let mut object = worked.clone();
    strategy.present(&mut object);
    Cow::Owned(object)
}

/// Copies the field ownership of one object to another.
pub(crate) fn copy_ownership(from: &mut Value, to: &mut Value) {
    match from.remove_at(&["metadata", "managedFields"]) {
        Some(entries) => {
            to.metadata_mut().insert("managedFields", entries);
        }
        None => {
            to.remove_at(&["metadata", "managedFields"]);
        }
    }
}

/// Returns 422 if there are validation errors, and passes warnings to the client.
pub(crate) fn reject_invalid(
    request: &mut Request<'_>,
    object: &Value,
    name: &str,
    before: Vec<FieldError>,
    checked: Checked,
) -> Outcome<()> {
    request.warnings.extend(checked.warnings);
    let mut errors = before;
    errors.extend(checked.errors);
    if errors.is_empty() {
        request.warnings.extend(checked.hints);
        return Ok(());
    }
    let mut kind = request.resource.qualified_kind();
    if let Some(own) = object.str_at(&["kind"]).filter(|_| request.resource.is_custom()) {
        // Upstream reports the kind that the object specifies.
        kind.name = own;
        match object.str_at(&["apiVersion"]).unwrap_or_default() {
            "" => {
                return Err(
                    Status::internal("Object 'apiVersion' is missing in 'object has no apiVersion field'").into()
                );
            }
            version => kind.group = version.split_once('/').map_or("", |(group, _)| group),
        }
    }
    Err(Status::invalid(kind, name, &errors).into())
}

/// Updates the object that the path names, and returns the status code and the result. `make` builds the new object
/// from the live one, or from `None` if it is missing. Both are in the working form.
pub(crate) async fn change<F>(request: &mut Request<'_>, change: Change<'_>, mut make: F) -> Outcome<(u16, Versioned)>
where
    F: FnMut(&mut Request<'_>, Option<&Value>) -> Outcome<Value>,
{
    let key = request.key();
    let registry = request.registry;
    // A lost race is retried. A stale `resourceVersion` is rejected in the next round.
    loop {
        deadline::check()?;
        let entry = registry.store.get(&key, None).await.map_err(registry::read_failure)?;
        let Some(entry) = entry else {
            if let Some(uid) = &change.uid {
                return Err(uid_mismatch(request, &key, uid, ""));
            }
            if !change.creates {
                return Err(request.not_found());
            }
            let object = make(request, None)?;
            permissions::record_create(request);
            request.authorize_create().await?;
            let created = crate::rest::generic::create::store_new(request, object, change.options, change.owns).await;
            match created {
                Err(Failure::Status(status)) if status.reason == "AlreadyExists" && exists(request, &key).await => {
                    continue;
                }
                created => return Ok((201, created?)),
            }
        };
        let current = registry::stored(&entry)?;
        let live = registry.load(&request.resource, &current, entry.mod_revision).await?;
        let mut object = build_with_ownership(request, &change, &live, &mut make).await?;
        admit(request, &change, &live, &mut object).await?;
        drop_repeated_owners(request, &mut object, AFTER_ADMISSION);
        authorize_content(request, Some(&live), &object).await?;
        if let Some(uid) = &change.uid {
            let live_uid = live.meta_str("uid");
            if uid != live_uid {
                return Err(uid_mismatch(request, &key, uid, live_uid));
            }
        }
        let result = replace(request, &change, &entry, &current, &live, object).await;
        match result {
            Err(Replace::Conflict | Replace::Overtaken) => {}
            Err(Replace::Failed(failure)) => return Err(failure),
            Ok(versioned) => return Ok((200, versioned)),
        }
    }
}

/// Returns whether an object is stored under `key`. A webhook can report `AlreadyExists` without that being so.
async fn exists(request: &Request<'_>, key: &str) -> bool {
    request.registry.store.get(key, None).await.is_ok_and(|entry| entry.is_some())
}

/// The maximum number of times that ownership is recomputed with new webhook conversions. It exceeds the number of
/// steps.
const CONVERSIONS: usize = 16;

/// Builds the new object and computes its `managedFields`.
async fn build_with_ownership<F>(
    request: &mut Request<'_>,
    change: &Change<'_>,
    live: &Value,
    make: &mut F,
) -> Outcome<Value>
where
    F: FnMut(&mut Request<'_>, Option<&Value>) -> Outcome<Value>,
{
    let mut round = 0;
    loop {
        let mut made = make(request, Some(live));
        if let Ok(object) = &mut made {
            own(request, change, live, object);
        }
        round += 1;
        if round > CONVERSIONS || !request.convert_missing().await {
            return made;
        }
    }
}

/// Adds the error of the kind's reference check to the errors of an object that is otherwise valid.
pub(crate) async fn check_references(
    request: &Request<'_>,
    old: Option<&Value>,
    new: &Value,
    errors: &mut Vec<FieldError>,
) {
    if errors.is_empty()
        && let Some(check) = request.hooks.validate_references(request, old, new)
    {
        errors.extend(check.await);
    }
}

/// Checks that the user may write this content.
pub(crate) async fn authorize_content(request: &Request<'_>, old: Option<&Value>, new: &Value) -> Outcome<()> {
    permissions::record_owners(request, old, new);
    match request.hooks.authorize_write(request, old, new) {
        Some(check) => check.await,
        None => Ok(()),
    }
}

enum Replace {
    /// Another write came first.
    Conflict,
    /// Another server allocated values in the meantime.
    Overtaken,
    Failed(Failure),
}

impl<T: Into<Failure>> From<T> for Replace {
    fn from(failure: T) -> Self {
        Replace::Failed(failure.into())
    }
}

fn uid_mismatch(request: &Request<'_>, key: &str, wanted: &str, found: &str) -> Failure {
    let why = format!(
        "StorageError: invalid object, Code: 4, Key: {key}, ResourceVersion: 0, AdditionalErrorMsg: Precondition failed: UID in precondition: {wanted}, UID in object meta: {found}"
    );
    Status::conflict(request.resource.qualified(), &request.info.name, &why).into()
}

/// Computes the `managedFields` after the change.
fn own(request: &Request<'_>, change: &Change<'_>, live: &Value, object: &mut Value) {
    if change.owns {
        // The entries are about to be replaced, so they are moved instead of copied.
        let entries = object.remove_at(&["metadata", "managedFields"]);
        let (live, mut new) = (as_external(request, live), external(request, object));
        if let Some(entries) = entries {
            new.metadata_mut().insert("managedFields", entries);
        }
        let manager = request.manager(&change.options.field_manager);
        let now = request.now.as_second();
        let mut owned = request.resource.strategy.ownership().updated(
            change.part,
            &live,
            new,
            &manager,
            now,
            request.conversions.as_ref(),
        );
        copy_ownership(&mut owned, object);
    }
    keep_times_of_noop(live, object);
}

async fn admit(request: &mut Request<'_>, change: &Change<'_>, live: &Value, object: &mut Value) -> Outcome<()> {
    admission::check_presence(&request.rest.admission, &request.resource, &request.info.namespace).await?;
    plugins::mutate(plugin_attributes(request, change.part, change.options.dry_run, Some(live)), object).await?;
    let admission = request.admission;
    if !admission.mutates(&request.resource) {
        return Ok(());
    }
    let old = seen(request, change, live);
    let mut new = match change.scale {
        Some(view) => view.wanted(),
        None => external(request, object),
    };
    crate::api::generated::add_zero_creation_time(new.metadata_mut());
    let mut warnings = Vec::new();
    let options = options_object("UpdateOptions", change.options);
    let attributes = attributes(request, "UPDATE", change.part, change.options, &options).with_old(&old);
    let changed = deadline::bound(admission.mutate(attributes, Some(&mut new), &mut warnings)).await;
    request.warnings.extend(warnings);
    match (changed?, change.scale) {
        (false, _) => {}
        (true, Some(view)) => view.set(object, &new),
        (true, None) => {
            if let Some(warning) = restore_invalid_entries(object, &mut new) {
                request.warnings.add(warning);
            }
            Input::capture(request, &new).record_pruned(request);
            *object = new;
            request.resource.strategy.adopt(object).map_err(Status::internal)?;
        }
    }
    Ok(())
}

/// Returns an object as admission sees it.
fn seen<'o>(request: &Request<'_>, change: &Change<'_>, object: &'o Value) -> Cow<'o, Value> {
    let sent = as_external(request, object);
    match change.scale {
        Some(view) => Cow::Owned(view.of(&sent)),
        None => sent,
    }
}

/// Returns the options of a write as an object, for admission.
pub(crate) fn options_object(kind: &str, options: &WriteOptions) -> Value {
    let mut out = object::map! { "kind" => kind, "apiVersion" => "meta.k8s.io/v1" };
    if options.dry_run {
        out.insert("dryRun", vec!["All"]);
    }
    if !options.field_manager.is_empty() {
        out.insert("fieldManager", options.field_manager.as_str());
    }
    if !options.given_validation.is_empty() {
        out.insert("fieldValidation", options.given_validation.as_str());
    }
    Value::Object(out)
}

/// Returns the attributes of a write for the built-in plugins.
pub(crate) fn plugin_attributes<'a>(
    request: &'a Request<'_>,
    part: Part,
    dry_run: bool,
    old: Option<&'a Value>,
) -> RequestAttributes<'a> {
    RequestAttributes {
        context: &request.rest.admission,
        resource: &request.resource,
        subresource: part.name(),
        namespace: if request.resource.namespaced { &request.info.namespace } else { "" },
        user: request.user,
        dry_run,
        old,
        now: request.now,
    }
}

/// Reserves the cluster-wide values that an object needs, and sets them in it.
pub(crate) async fn allocate(
    request: &Request<'_>,
    old: Option<&Value>,
    object: &mut Value,
    dry_run: bool,
) -> Outcome<Reservation> {
    match request.hooks.allocate(request, old, object, dry_run) {
        Some(allocation) => allocation.await,
        None => Ok(Reservation::default()),
    }
}

/// Returns the attributes of a write for the admission chain.
pub(crate) fn attributes<'a>(
    request: &'a Request<'_>,
    operation: &'static str,
    part: Part,
    options: &WriteOptions,
    object: &'a Value,
) -> Attributes<'a> {
    Attributes {
        operation,
        resource: &request.resource,
        subresource: part.name(),
        namespace: if request.resource.namespaced { &request.info.namespace } else { "" },
        name: &request.info.name,
        user: request.user,
        dry_run: options.dry_run,
        old: None,
        options: object,
        now: request.now,
    }
}

/// Validates and stores the replacement of the current object.
async fn replace(
    request: &mut Request<'_>,
    change: &Change<'_>,
    entry: &Entry,
    current: &Stored,
    live: &Value,
    mut object: Value,
) -> Result<Versioned, Replace> {
    let resource = request.resource.clone();
    check_version(request, change, entry.mod_revision, &mut object)?;
    match_namespace(request, &mut object)?;
    let writer = Writer { user: request.user, now: request.now };
    keep_system_fields(&mut object, live);
    let input = Input::capture(request, &object);
    resource.strategy.prepare_update(&mut object, live, change.part, writer);
    input.record_ignored(request, Some(live), &object);
    // Ownership was computed before fields were dropped and reset, which may have undone the only change.
    keep_times_of_noop(&resource.strategy.comparable(live, &object), &mut object);
    let mut checked = resource.strategy.validate_update(&object, live, change.part);
    if matches!(change.part, Part::Main | Part::Status) {
        check_references(request, Some(live), &object, &mut checked.errors).await;
    }
    // Upstream checks metadata for all kinds, as of a new object and as of a changed one, and again for the kind.
    let (empty, path) = (Map::new(), Path::ROOT.child("metadata"));
    let (meta, live_meta) = (object.metadata().unwrap_or(&empty), live.metadata().unwrap_or(&empty));
    let mut before = object::metadata::validate(meta, resource.namespaced, names::path_segment, &path);
    before.extend(object::metadata::validate_update(meta, live_meta, &path));
    let name = live.name().to_owned();
    reject_invalid(request, &object, &name, before, checked)?;
    let reservation = allocate(request, Some(live), &mut object, change.options.dry_run).await?;
    let mut warnings = Vec::new();
    let verdict = plugins::validate(
        plugin_attributes(request, change.part, change.options.dry_run, Some(live)),
        &object,
        &mut warnings,
    )
    .await;
    request.warnings.extend(warnings);
    verdict?;
    if request.admission.concerns(&resource) {
        let (old, new) = (seen(request, change, live), seen(request, change, &object));
        let mut warnings = Vec::new();
        let options = options_object("UpdateOptions", change.options);
        let attributes = attributes(request, "UPDATE", change.part, change.options, &options).with_old(&old);
        let verdict = deadline::bound(request.admission.validate(attributes, Some(&new), &mut warnings)).await;
        request.warnings.extend(warnings);
        verdict?;
    }
    let charge =
        plugins::charge(plugin_attributes(request, change.part, change.options.dry_run, Some(live)), &object).await?;
    let replaced = store_update(request, change, entry, current, live, object, reservation.claim.clone()).await;
    if replaced.is_err() {
        charge.refund().await;
    }
    replaced
}

/// Stores a validated object in place of the current one.
async fn store_update(
    request: &mut Request<'_>,
    change: &Change<'_>,
    entry: &Entry,
    current: &Stored,
    live: &Value,
    object: Value,
    claim: Option<Claim>,
) -> Result<Versioned, Replace> {
    let registry = request.registry;
    let resource = request.resource.clone();
    let stays = !object.meta_list("finalizers").is_empty() || resource.strategy.holds(&object);
    let saved = registry.save_with_value(&resource, object).await;
    if saved.is_err() {
        // Upstream converts before it validates, so a failed conversion has no warnings.
        request.warnings = Warnings::default();
    }
    let (stored, object) = saved?;
    deadline::check()?;
    let is_terminating = !live.meta_str("deletionTimestamp").is_empty();
    let grace = live.at(&["metadata", "deletionGracePeriodSeconds"]).and_then(Value::as_int).unwrap_or(0);
    if change.options.dry_run {
        return Ok(Versioned { stored, version: entry.mod_revision });
    }
    let previous = Previous { entry, object: live };
    if is_terminating && grace == 0 && !stays {
        return remove(request, previous, &object).await.map(|()| Versioned { stored, version: entry.mod_revision });
    }
    if stored.json() == current.json() {
        registry.trace(&resource, Written::Unchanged(previous), entry.mod_revision);
        return Ok(Versioned { stored, version: entry.mod_revision });
    }
    // An object that was stored before the limit applied stays updatable.
    let stored = if size::fits(request, current) { size::fit(request, stored, change.owns)? } else { stored };
    let write = put(request, entry.key.clone(), Expect::Revision(entry.mod_revision), &stored);
    match registry.store.write_claimed(write, claim).await {
        Ok(version) => {
            registry.trace(&resource, Written::Updated(previous, &object), version);
            request.committed(&resource, &entry.key).await;
            Ok(Versioned { stored, version })
        }
        Err(WriteError::Conflict { .. }) => Err(Replace::Conflict),
        Err(WriteError::Overtaken) => Err(Replace::Overtaken),
        Err(error) => Err(registry::write_failure(&error).into()),
    }
}

/// Returns the write of a stored object, with the kind's expiry.
pub(crate) fn put(request: &Request<'_>, key: store::Key, expect: Expect, stored: &Stored) -> store::Write {
    let write = store::Write::put(key, expect, stored.raw().clone());
    match request.resource.strategy.expires() {
        0 => write,
        seconds => {
            // A time to live of 0 keeps objects forever.
            let ttl = request.registry.event_ttl.unwrap_or(Duration::from_secs(seconds));
            match clock::system_time().checked_add(ttl).filter(|_| !ttl.is_zero()) {
                Some(end) => write.expiring(end),
                None => write,
            }
        }
    }
}

/// Removes a terminating object whose last finalizer was removed.
async fn remove(request: &Request<'_>, previous: Previous<'_>, last: &Value) -> Result<(), Replace> {
    let (registry, entry) = (request.registry, previous.entry);
    let write = store::Write::delete(entry.key.clone(), Expect::Revision(entry.mod_revision));
    match registry.store.write(write).await {
        Ok(version) => {
            registry.trace(&request.resource, Written::Deleted(previous, Some(last)), version);
            request.removed(&entry.key).await;
            Ok(())
        }
        Err(WriteError::Conflict { .. }) => Err(Replace::Conflict),
        Err(error) => Err(registry::write_failure(&error).into()),
    }
}

/// Checks that the client's resource version is the current one.
fn check_version(request: &Request<'_>, change: &Change<'_>, current: Revision, object: &mut Value) -> Outcome<()> {
    let given = object.meta_str("resourceVersion");
    let version = if given.is_empty() {
        0
    } else {
        let parsing = format!("strconv.ParseUint: parsing {}: ", go::quote(given));
        parse_unsigned(given).map_err(|why| Failure::from(Status::unknown(format!("{parsing}{why}"))))?
    };
    if version == current {
        return Ok(());
    }
    if version != 0 {
        return Err(Status::modified(request.resource.qualified(), &request.info.name).into());
    }
    if request.resource.strategy.allows_unconditional_update() || change.part == Part::Scale {
        object.metadata_mut().insert("resourceVersion", current.to_string());
        return Ok(());
    }
    let path = Path::ROOT.child("metadata");
    let path = path.child("resourceVersion");
    let error = FieldError::invalid(
        &path,
        ShownValue::go_or_json(|| "0x0".to_owned(), &Value::Int(0)),
        "must be specified for an update",
    );
    Err(Status::invalid(request.resource.qualified(), &request.info.name, &[error]).into())
}

/// Copies the metadata that clients cannot change, or have omitted, from the current object.
fn keep_system_fields(object: &mut Value, live: &Value) {
    let meta = object.metadata_mut();
    meta.remove("selfLink");
    let Some(old) = live.metadata() else { return };
    let mut keep = |key: &str, only_missing: bool| match old.get(key) {
        Some(value) if !only_missing || meta.get(key).is_none_or(|v| v.is_null() || v.as_str() == Some("")) => {
            meta.insert(key, value.clone());
        }
        None if !only_missing => {
            meta.remove(key);
        }
        _ => {}
    };
    keep("uid", true);
    keep("creationTimestamp", false);
    keep("generation", false);
    if old.get("deletionTimestamp").is_some_and(|t| !t.is_null()) {
        keep("deletionTimestamp", false);
        keep("deletionGracePeriodSeconds", true);
    }
}

/// Rejects a new object in a namespace that is missing or terminating.
pub(crate) async fn check_namespace_accepts(request: &Request<'_>, name: &str) -> Outcome<()> {
    admission::check_namespace(&request.rest.admission, &request.resource, &request.info.namespace, name).await
}

/// A subresource that presents part of an object to admission as an object of another kind.
pub(crate) trait View: Sync {
    /// Returns the view of an object.
    fn of(&self, object: &Value) -> Value;

    /// Returns the view that the client sent.
    fn wanted(&self) -> Value;

    /// Applies a view that admission has changed to the object.
    fn set(&self, object: &mut Value, view: &Value);
}

/// Runs the admission chain on an object that is not stored, and returns the result.
pub(crate) async fn admitted(
    request: &mut Request<'_>,
    part: Part,
    mut object: Value,
    options: &WriteOptions,
) -> Outcome<Value> {
    let admission = request.admission;
    if !admission.concerns(&request.resource) {
        return Ok(object);
    }
    let given = options_object("CreateOptions", options);
    let mut warnings = Vec::new();
    let name = if request.info.name.is_empty() { object.name() } else { &request.info.name }.to_owned();
    let attributes = attributes(request, "CREATE", part, options, &given).with_name(&name);
    let mut outcome = admission.mutate(attributes, Some(&mut object), &mut warnings).await.map(drop);
    if outcome.is_ok() {
        outcome = admission.validate(attributes, Some(&object), &mut warnings).await;
    }
    request.warnings.extend(warnings);
    outcome.map(|()| object)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn duplicate_owners_are_removed_from_a_long_list() {
        let owner = |uid: usize, name: &str| {
            let mut owner = Value::Object(Map::new());
            owner.set_at(&["uid"], Value::from(uid.to_string()));
            owner.set_at(&["name"], Value::from(name));
            owner
        };
        let mut owners: Vec<Value> = (0..50_000).map(|i| owner(i, "a")).collect();
        owners.extend([owner(7, "a"), owner(1, "a"), owner(1, "b"), owner(7, "a")]);
        assert_eq!(take_repeated(&mut owners), ["7", "1"]);
        assert_eq!(owners.len(), 50_001);
    }
}
