//! Listing held objects, and deciding about them.

use client::{Client, Patch, PatchParams};
use keeper::internal::prune::{self, APPROVE, RELEASE};
use object::{Value, map};

use super::clusters::key;
use super::seen::{Aspect, Seen};
use super::{Error, OperationError, messages, namespaced, resources, update};
use crate::api::kinds::APPLICATIONS;
use crate::api::metadata::Object;
use crate::api::{spec, status};
use crate::tracker::held::Hold;
use crate::tracker::{Entry, Trackers};

/// The word that stands for the UIDs of all objects that are held at this moment.
const ALL: &str = "all";

/// The held objects of an Application.
#[derive(Clone, Debug, Default)]
pub struct Held {
    /// The objects that the user can see.
    pub objects: Vec<(Entry, Hold)>,
    /// The number of further objects. Without access to ResourceTrackers, only those that the status lists are known.
    pub omitted: usize,
}

impl Held {
    pub(super) fn of(application: &Value, trackers: &Trackers) -> Self {
        if namespaced::are_inferred(trackers) {
            return Held::reported(application).unwrap_or_else(|| messages::held(application));
        }
        Held { objects: trackers.held().into_iter().map(|(entry, hold)| (entry.clone(), hold)).collect(), omitted: 0 }
    }

    /// Reads `status.heldDeletions`. An earlier release leaves the field behind when it removes the condition.
    fn reported(application: &Value) -> Option<Self> {
        let held = status::condition(application, prune::DELETION_HELD)
            .and(application.at(&["status", status::HELD_DELETIONS]))?;
        let objects: Vec<_> = spec::list(held, &["objects"]).iter().filter_map(Hold::from_status).collect();
        let count = usize::try_from(held.get("count")?.as_int()?).ok()?;
        Some(Held { omitted: count.saturating_sub(objects.len()), objects })
    }

    /// Returns the objects as they appear in a status, with the decisions that the manager has not executed yet.
    pub(super) fn describe(&self, application: &Value) -> Vec<Value> {
        let describe = |(entry, hold): &(Entry, Hold)| {
            let mut decisions = [(RELEASE, "released"), (APPROVE, "approved")].into_iter();
            let decision = decisions.find(|(key, _)| prune::uids(application, key).any(|uid| uid == hold.uid));
            Value::from(map! {
                "object" => key(entry),
                "uid" => hold.uid.as_str(),
                "reason" => hold.reason.name(),
                "message" => hold.reason.to_string(),
                "decision" => decision.map_or("", |(_, word)| word),
            })
        };
        self.objects.iter().map(describe).collect()
    }

    /// Returns the UIDs to approve and to release, with `all` expanded.
    fn select(
        &self,
        name: &str,
        approve: &[String],
        release: &[String],
        is_seen: bool,
    ) -> Result<[Vec<String>; 2], OperationError> {
        let held: Vec<&String> = self.objects.iter().map(|(_, hold)| &hold.uid).filter(|uid| !uid.is_empty()).collect();
        let expand = |own: &[String], other: &[String]| match own.iter().any(|uid| uid == ALL) {
            false => Ok(own.to_vec()),
            true if is_seen => Err(format!("{ALL:?} could include objects that you have not seen; specify UIDs")),
            true if self.omitted > 0 => Err(format!(
                "{ALL:?} requires permission to list ResourceTrackers if so many objects are held; specify UIDs"
            )),
            true => Ok(held.iter().copied().filter(|uid| !other.contains(uid)).cloned().collect()),
        };
        let approved = expand(approve, release).map_err(OperationError::rejected)?;
        let released = expand(release, approve).map_err(OperationError::rejected)?;
        // Only a UID can be that of an omitted object. The annotation would split a text with a comma.
        let may_be_omitted = |uid: &str| self.omitted > 0 && !is_seen && !uid.is_empty() && !uid.contains(',');
        if let Some(uid) = approved.iter().chain(&released).find(|uid| !held.contains(uid) && !may_be_omitted(uid)) {
            let why = format!("application {name:?} holds no object with UID {uid}");
            return Err(if is_seen { OperationError::Conflict(why) } else { OperationError::rejected(why) });
        }
        if let Some(uid) = approved.iter().find(|uid| released.contains(uid)) {
            return Err(OperationError::rejected(format!(
                "the object with UID {uid} cannot be both deleted and released"
            )));
        }
        Ok([approved, released])
    }
}

/// Returns the held objects of an Application.
///
/// # Errors
///
/// If its trackers cannot be read.
pub async fn list(client: &Client, application: &Value) -> Result<Held, Error> {
    Ok(Held::of(application, &resources::trackers(client, application).await?))
}

/// Asks the manager to delete the held objects with the UIDs in `approve`, and to release those in `release`. Returns
/// the UIDs in both groups.
///
/// # Errors
///
/// If a UID is not that of a held object or is in both groups, the Application is not as `seen`, or a request fails.
pub async fn decide(
    client: &Client,
    application: &Value,
    approve: &[String],
    release: &[String],
    seen: Option<&Seen>,
) -> Result<[Vec<String>; 2], OperationError> {
    let (namespace, name) = (application.namespace(), application.name());
    let decided = list(client, application).await?.select(name, approve, release, seen.is_some())?;
    let groups = &decided;
    update(client, namespace, name, |current| async move {
        seen.map_or(Ok(()), |seen| seen.check(&current, Aspect::Releases))?;
        let patch = Patch::Merge(recording(&current, groups));
        Ok::<_, OperationError>(
            client.api(&APPLICATIONS).patch(namespace, name, &patch, &PatchParams::default()).await?,
        )
    })
    .await?;
    Ok(decided)
}

/// Returns the merge patch that adds decisions to the annotations of an Application.
fn recording(application: &Value, decided: &[Vec<String>; 2]) -> Value {
    let mut patch = Value::from(map! { "metadata" => map! { "resourceVersion" => application.resource_version() } });
    for (key, own) in [APPROVE, RELEASE].into_iter().zip(decided) {
        let earlier = prune::uids(application, key).filter(|uid| decided.iter().flatten().all(|new| new != uid));
        let all = earlier.chain(own.iter().map(String::as_str)).collect::<Vec<_>>().join(",");
        patch.set_at(&["metadata", "annotations", key], if all.is_empty() { Value::Null } else { all.into() });
    }
    patch
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_stored_field_is_read_whatever_the_message_says() {
        let application = object::json::parse(include_bytes!("held.fixture.json")).unwrap();
        let Held { objects, omitted } = Held::reported(&application).unwrap();
        let [(entry, hold)] = objects.as_slice() else { panic!("{objects:?}") };
        assert_eq!(
            (&*entry.cluster, &*entry.identity.kind.group, hold.reason, omitted),
            ("eu", "db.example.com", prune::Reason::Moved, 2)
        );
        assert_eq!([hold.to_status(entry)], spec::list(&application, &["status", "heldDeletions", "objects"]));
    }
}
