//! Direct writes by the server itself, which bypass admission and validation.

use super::catalogue::Resource;
use super::{Previous, Registry, Stored, Written};
use crate::api::generated::{time, uid};
use crate::api::response::Outcome;
use crate::registry;
use object::Value;
use store::{Expect, Write, WriteError};

impl Registry {
    /// Sets the UID and the creation time of an object that the server creates, and assigns its fields to `manager`.
    pub(crate) fn new_object(&self, resource: &Resource, mut object: Value, manager: &str) -> Outcome<Value> {
        let now = (self.clock)();
        let meta = object.metadata_mut();
        meta.insert("uid", uid()?);
        meta.insert("creationTimestamp", time(now));
        Ok(resource.strategy.ownership().created(object, manager, now.as_second()))
    }

    /// Writes bootstrap objects in one round trip. An object that another server wrote first is left unchanged.
    pub(crate) async fn write_bootstrap(&self, writes: Vec<Write>) -> Outcome<()> {
        for result in self.store.write_all(writes).await {
            match result {
                Ok(_) | Err(WriteError::Conflict { .. }) => {}
                // The server has to start on full storage, so that objects can be read and deleted.
                Err(error) if self.store.out_of_space().is_some() && self.store.replica().stats().keys > 0 => {
                    tracing::error!(%error, "failed to write a built-in object; retrying once there is space");
                }
                Err(error) => return Err(registry::write_failure(&error)),
            }
        }
        Ok(())
    }

    /// Updates a stored object and retries on conflicts. `change` returns `None` to leave it unchanged. Returns the
    /// resulting object and its revision, or `None` if it does not exist.
    pub(crate) async fn rewrite<F>(&self, key: &str, mut change: F) -> Outcome<Option<(Value, u64)>>
    where
        F: FnMut(&Value) -> Option<Value>,
    {
        loop {
            let entry = self.store.get(key, None).await.map_err(registry::read_failure)?;
            let Some(entry) = entry else { return Ok(None) };
            let stored = registry::stored(&entry)?;
            let object = stored.value(entry.mod_revision);
            let Some(new) = change(&object) else { return Ok(Some((object, entry.mod_revision))) };
            let stored = Stored::new(&new, stored.fingerprint());
            let write = Write::put(entry.key.clone(), Expect::Revision(entry.mod_revision), stored.raw().clone());
            match self.store.write(write).await {
                Ok(version) => {
                    self.trace_direct(
                        key,
                        Written::Updated(Previous { entry: &entry, object: &object }, &new),
                        version,
                    );
                    return Ok(Some((new, version)));
                }
                Err(WriteError::Conflict { .. }) => {}
                Err(error) => return Err(registry::write_failure(&error)),
            }
        }
    }

    /// Deletes an object, or marks it for deletion if it has finalizers. Returns whether it is gone. With a `uid`, another
    /// object of the same name is left unchanged.
    pub(crate) async fn delete_or_mark(&self, key: &str, uid: Option<&str>) -> Outcome<bool> {
        loop {
            let entry = self.store.get(key, None).await.map_err(registry::read_failure)?;
            let Some(entry) = entry else { return Ok(true) };
            let stored = registry::stored(&entry)?;
            let meta = stored.metadata();
            if uid.is_some_and(|uid| stored.uid().as_deref() != Some(uid)) {
                return Ok(true);
            }
            let holds = meta.get("finalizers").and_then(Value::as_array).is_some_and(|f| !f.is_empty());
            if holds && meta.get("deletionTimestamp").is_some_and(|t| !t.is_null()) {
                return Ok(false);
            }
            let (object, expect) = (stored.value(0), Expect::Revision(entry.mod_revision));
            let marked = holds.then(|| terminating(object.clone(), time((self.clock)())));
            let previous = Previous { entry: &entry, object: &object };
            let (write, written) = match &marked {
                Some(marked) => {
                    let value = Stored::new(marked, stored.fingerprint()).raw().clone();
                    (Write::put(entry.key.clone(), expect, value), Written::Updated(previous, marked))
                }
                None => (Write::delete(entry.key.clone(), expect), Written::Deleted(previous, None)),
            };
            match self.store.write(write).await {
                Ok(version) => {
                    self.trace_direct(key, written, version);
                    return Ok(!holds);
                }
                Err(WriteError::Conflict { .. }) => {}
                Err(error) => return Err(registry::write_failure(&error)),
            }
        }
    }
}

fn terminating(mut object: Value, time: String) -> Value {
    let meta = object.metadata_mut();
    meta.insert("deletionTimestamp", time);
    meta.insert("deletionGracePeriodSeconds", 0);
    if let Some(generation) = meta.get("generation").and_then(Value::as_int).filter(|g| *g > 0) {
        meta.insert("generation", generation + 1);
    }
    object
}
