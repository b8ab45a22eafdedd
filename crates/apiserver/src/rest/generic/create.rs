//! Creating objects.

use super::discards::Input;
use super::encode::Versioned;
use super::{size, write};
use crate::admission::plugins::{self, Charge};
use crate::api::generated::{random_suffix, time, uid};
use crate::api::request::options::{WriteOptions, parse_unsigned};
use crate::api::request::{VerdictOnly, deadline};
use crate::api::response::Outcome;
use crate::registry::ownership::restore_invalid_entries;
use crate::registry::strategy::{Part, Writer};
use crate::registry::{self, Stored, Written};
use crate::rest::Request;
use crate::rest::hooks::Reservation;
use futures_util::future::OptionFuture;
use object::internal::version::Behavior;
use object::{Status, Value};
use store::{Expect, WriteError};

/// The maximum number of attempts to generate an unused name.
const TRIES: usize = 8;
/// The maximum length of the prefix of a generated name.
const MAX_PREFIX: usize = 58;

pub(crate) fn is_verdict_only(request: &Request<'_>, options: &WriteOptions) -> bool {
    options.dry_run && request.parts.extensions.get::<VerdictOnly>().is_some()
}

/// Admits, validates and stores a new object. `owns` is whether its `managedFields` are still to be computed.
pub(crate) async fn store_new(
    request: &mut Request<'_>,
    mut object: Value,
    options: &WriteOptions,
    owns: bool,
) -> Outcome<Versioned> {
    let resource = request.resource.clone();
    if resource.definition.as_ref().is_some_and(|d| d.terminating) {
        let why = "create not allowed while custom resource definition is terminating";
        if Behavior::TerminatingCrdForbidsCreate.is_active() {
            return Err(Status::forbidden(resource.qualified(), object.name(), why).into());
        }
        let mut status = Status::method_not_supported(resource.qualified(), "create");
        status.message = why.to_owned();
        return Err(status.into());
    }
    write::match_namespace(request, &mut object)?;
    if owns || Behavior::AppliedCreatesWipeMetadata.is_active() {
        // Earlier versions of kube-apiserver keep these when an apply creates the object.
        for key in ["deletionTimestamp", "deletionGracePeriodSeconds"] {
            object.remove_at(&["metadata", key]);
        }
    }
    let is_ownership_unseen = is_verdict_only(request, options)
        && !request.admission.concerns(&resource)
        && object.at(&["metadata", "managedFields"]).is_none();
    if owns && !is_ownership_unseen {
        let manager = request.manager(&options.field_manager);
        let sent = write::external(request, &object);
        let mut owned = resource.strategy.ownership().created(sent, &manager, request.now.as_second());
        write::copy_ownership(&mut owned, &mut object);
    }
    let name = object.name().to_owned();
    write::check_namespace_accepts(request, &name).await?;
    plugins::mutate(write::plugin_attributes(request, Part::Main, options.dry_run, None), &mut object).await?;
    let option_values = write::options_object("CreateOptions", options);
    if request.admission.mutates(&resource) {
        let mut sent = write::external(request, &object);
        let mut warnings = Vec::new();
        let attributes = write::attributes(request, "CREATE", Part::Main, options, &option_values).with_name(&name);
        let changed = deadline::bound(request.admission.mutate(attributes, Some(&mut sent), &mut warnings)).await;
        request.warnings.extend(warnings);
        let changed = changed?;
        if changed {
            if let Some(warning) = restore_invalid_entries(&object, &mut sent) {
                request.warnings.add(warning);
            }
            Input::capture(request, &sent).record_pruned(request);
            object = sent;
            resource.strategy.adopt(&mut object).map_err(Status::internal)?;
            write::match_namespace(request, &mut object)?;
        }
    }
    write::drop_repeated_owners(request, &mut object, write::AFTER_ADMISSION);
    write::authorize_content(request, None, &object).await?;
    let version = object.meta_str("resourceVersion").to_owned();
    let prefix = object.meta_str("generateName").to_owned();
    let generates = object.name().is_empty() && !prefix.is_empty();
    // The strategy may copy the name into labels.
    if generates {
        object.metadata_mut().insert("name", generate(&prefix)?);
    }
    prepare(request, &mut object)?;
    let mut charge = Charge::default();
    let named = Named { options, owns, version, prefix: generates.then_some(prefix), option_values };
    let outcome = store_named(request, object, &named, &mut charge).await;
    if outcome.is_err() {
        charge.refund().await;
    }
    outcome
}

/// The parameters of a create.
struct Named<'o> {
    options: &'o WriteOptions,
    owns: bool,
    /// The version that the client sent.
    version: String,
    /// The `generateName` prefix, if the name is generated.
    prefix: Option<String>,
    /// The options as admission sees them.
    option_values: Value,
}

/// Validates and stores a complete object. A generated name that is taken is generated again.
async fn store_named(
    request: &mut Request<'_>,
    mut object: Value,
    named: &Named<'_>,
    charge: &mut Charge,
) -> Outcome<Versioned> {
    let (resource, registry) = (request.resource.clone(), request.registry);
    let Named { options, owns, version, prefix, option_values } = named;
    let (generates, admits) = (prefix.is_some(), request.admission.concerns(&resource));
    let hooks = request.hooks;
    let mut reservation = Reservation::default();
    let bare = (hooks.allocates() && !options.dry_run).then(|| object.clone());
    let mut allocates = true;
    for attempt in 1.. {
        if let Some(prefix) = prefix.as_ref().filter(|_| attempt > 1) {
            object.metadata_mut().insert("name", generate(prefix)?);
        }
        let name = object.name().to_owned();
        if attempt == 1 {
            let mut checked = resource.strategy.validate(&object);
            write::check_references(request, None, &object, &mut checked.errors).await;
            write::reject_invalid(request, &object, &name, Vec::new(), checked)?;
        }
        if std::mem::take(&mut allocates) {
            reservation = write::allocate(request, None, &mut object, options.dry_run).await?;
            if options.dry_run {
                // Nothing is reserved, so other writers need not wait.
                reservation = Reservation::default();
            }
        }
        if attempt == 1 {
            let mut warnings = Vec::new();
            let plugin_attributes = write::plugin_attributes(request, Part::Main, options.dry_run, None);
            let verdict = plugins::validate(plugin_attributes, &object, &mut warnings).await;
            request.warnings.extend(warnings);
            verdict?;
        }
        if admits {
            let sent = write::as_external(request, &object);
            let mut warnings = Vec::new();
            let attributes = write::attributes(request, "CREATE", Part::Main, options, option_values);
            let attributes = attributes.with_name(&name);
            let verdict = deadline::bound(request.admission.validate(attributes, Some(&sent), &mut warnings)).await;
            request.warnings.extend(warnings);
            verdict?;
            // A webhook can outlast the deletion of the namespace, whose successor would then inherit the object.
            write::check_namespace_accepts(request, &name).await?;
        }
        if attempt == 1 {
            let plugin_attributes = write::plugin_attributes(request, Part::Main, options.dry_run, None);
            *charge = plugins::charge(plugin_attributes, &object).await?;
        }
        let key = registry::key(&resource, object.namespace(), &name);
        let begin = hooks.begin_create();
        let is_needed_still = generates || begin.is_some();
        let saved = if is_needed_still { object.clone() } else { std::mem::take(&mut object) };
        let (stored, saved) = match is_verdict_only(request, options) {
            true => (Stored::new(&Value::Null, 0), saved),
            false => registry.save_with_value(&resource, saved).await?,
        };
        if options.dry_run {
            let there = registry.store.get(&key, None).await.map_err(registry::read_failure)?;
            return match there {
                None => Ok(Versioned { stored, version: 0 }),
                Some(entry) => Err(already_exists(request, &name, &entry).into()),
            };
        }
        if *owns && parse_unsigned(version).is_ok_and(|v| v != 0) {
            return Err(Status::unknown("resourceVersion should not be set on objects to be created").into());
        }
        let stored = size::fit(request, stored, *owns)?;
        deadline::check()?;
        let transaction = OptionFuture::from(begin).await;
        let kept = match &transaction {
            Some(transaction) => &registry.save(&resource, transaction.complete(&object)).await?,
            None => &stored,
        };
        let put = write::put(request, key.as_str().into(), Expect::Absent, kept);
        match registry.store.write_claimed(put, reservation.claim.clone()).await {
            Ok(version) => {
                registry.trace(&resource, Written::Created(&saved), version);
                match transaction {
                    Some(transaction) => transaction.commit(key).await,
                    None => request.committed(&resource, &key).await,
                }
                return Ok(Versioned { stored, version });
            }
            Err(WriteError::Conflict { current: Some(entry) }) if !generates || attempt >= TRIES => {
                return Err(already_exists(request, &name, &entry).into());
            }
            Err(WriteError::Conflict { .. }) => {}
            // The other server made progress, so the retries end eventually.
            Err(WriteError::Overtaken) => {
                (reservation, allocates) = (Reservation::default(), true);
                object = bare.clone().unwrap_or_default();
            }
            Err(error) => return Err(registry::write_failure(&error)),
        }
    }
    Err(Status::internal("failed to generate a name").into())
}

/// Sets the fields that the server owns, whatever the client sent.
fn prepare(request: &mut Request<'_>, object: &mut Value) -> Outcome<()> {
    request.warnings.extend(request.resource.strategy.warnings_before(object));
    let meta = object.metadata_mut();
    for key in ["selfLink", "resourceVersion"] {
        meta.remove(key);
    }

    // The strategy may copy the UID into selectors.
    meta.insert("creationTimestamp", time(request.now));
    meta.insert("uid", uid()?);
    let writer = Writer { user: request.user, now: request.now };
    let input = Input::capture(request, object);
    request.resource.strategy.prepare_create(object, writer);
    input.record_ignored(request, None, object);
    Ok(())
}

/// Returns a random name with the given prefix.
fn generate(prefix: &str) -> Outcome<String> {
    let mut end = prefix.len().min(MAX_PREFIX);
    while !prefix.is_char_boundary(end) {
        end -= 1;
    }
    let start = prefix.get(..end).unwrap_or_default();
    Ok(format!("{start}{}", random_suffix()?))
}

fn already_exists(request: &Request<'_>, name: &str, entry: &store::Entry) -> Status {
    let mut status = Status::already_exists(request.resource.qualified(), name);
    let is_terminating =
        Stored::read(entry.value.clone()).is_some_and(|s| s.metadata().contains_key("deletionTimestamp"));
    if is_terminating {
        status.message = format!("object is being deleted: {}", status.message);
    }
    status
}
