//! Reads Velero's Restores. A restored object shows neither the name that its namespace had, nor whether others were rejected.

use client::{Client, Error, ListParams, Resource};
use jiff::Timestamp;
use object::Value;
use runtime::internal::for_each_served;

use crate::restore::{Arrival, PATIENCE_AFTER_REJECTION, RESTORE_NAME, created, end_of_wait};
use crate::skip::instructions;

const RESTORES: Resource = Resource::known("velero.io", "v1", "restores", "Restore", true);
const LABEL_LENGTH: usize = 63;
/// The part of a longer name that Velero keeps in a label, before a hash.
const PREFIX_LENGTH: usize = 57;

/// The namespace in which an object was saved, in the order of the evidence that it is the present one.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Source {
    /// The object may be a user's copy.
    Unknown,
    /// The restore makes a clone.
    OtherName,
    /// It had the name of the object's new namespace.
    SameName,
}

/// Returns where an object was saved, if Velero is restoring it into a `namespace`. Another Restore of the same name cannot make
/// it pass for a clone.
///
/// # Errors
///
/// The Restores cannot be listed.
pub async fn source(client: &Client, object: &Value, namespace: &str) -> Result<Option<Source>, Error> {
    let Some(label) = object.label(RESTORE_NAME) else { return Ok(None) };
    let all = list(client).await?;
    let running = all.iter().filter(|restore| is_named(restore, label) && completion(restore).is_none());
    Ok(running.map(|it| if renames_to(it, namespace) { Source::OtherName } else { Source::SameName }).max())
}

/// The reason why a parent does not create data: a Restore may still bring it, or may have been refused it.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error(
    "the Restore {restore} is still running or has errors; repeat it before {until}, or delete it to end the waits of all \
     parents; {}",
    instructions(namespace)
)]
pub struct Incomplete {
    restore: String,
    until: Timestamp,
    namespace: String,
}

/// Finds the Restores for which one parent waits. It lists them only once, and only within a day of a restore.
#[derive(Debug)]
pub struct Search {
    parent: Arrival,
    now: Timestamp,
    listed: Option<Vec<Value>>,
}

impl Search {
    /// Begins a search.
    pub fn new(parent: Arrival, now: Timestamp) -> Self {
        Search { parent, now, listed: None }
    }

    /// Returns the Restore that has brought back the parent or a `namespace`, but possibly not the data there.
    ///
    /// # Errors
    ///
    /// The Restores cannot be listed, although the manager is allowed to.
    pub async fn incomplete(&mut self, client: &Client, namespace: &Value) -> Result<Option<Incomplete>, Error> {
        let (parent, now, since) = (&self.parent, self.now, created(namespace).unwrap_or_default());
        let for_parent = parent.waits_until(now).filter(|_| !parent.is_skipped(namespace.name()));
        let for_namespace = parent.start_in(namespace).and_then(|it| end_of_wait(it, PATIENCE_AFTER_REJECTION, now));
        if self.listed.is_none() && for_parent.or(for_namespace).is_some() {
            self.listed = Some(match list(client).await {
                Err(error) if error.is_forbidden() => Vec::new(),
                listed => listed?,
            });
        }
        let explain = |restore: &Value| {
            // The backup has no data of a later parent or namespace. An edit proves nothing, because tools make them too.
            let start =
                created(restore).filter(|_| completion(restore).is_none_or(|it| it >= since.max(parent.created)))?;
            let until = for_parent.filter(|_| start <= parent.created).or(for_namespace.filter(|_| start <= since))?;
            Some(Incomplete { restore: client::cache::key(restore), until, namespace: namespace.name().to_owned() })
        };
        Ok(self.listed.iter().flatten().filter(|restore| may_lack_objects(restore)).find_map(explain))
    }
}

async fn list(client: &Client) -> Result<Vec<Value>, Error> {
    let mut all = Vec::new();
    for_each_served(&client.api(&RESTORES), "", ListParams::default(), |restore| all.push(restore)).await?;
    Ok(all)
}

fn may_lack_objects(restore: &Value) -> bool {
    restore.str_at(&["status", "phase"]).is_some_and(|phase| phase == "InProgress" || phase.ends_with("Failed"))
}

fn completion(restore: &Value) -> Option<Timestamp> {
    restore.str_at(&["status", "completionTimestamp"])?.parse().ok()
}

fn is_named(restore: &Value, label: &str) -> bool {
    let name = restore.name();
    name == label || name.len() > LABEL_LENGTH && name.get(..PREFIX_LENGTH) == label.get(..PREFIX_LENGTH)
}

fn renames_to(restore: &Value, namespace: &str) -> bool {
    let mapping = restore.at(&["spec", "namespaceMapping"]).and_then(Value::as_object);
    mapping.is_some_and(|all| all.iter().any(|(from, to)| from != namespace && to.as_str() == Some(namespace)))
}
