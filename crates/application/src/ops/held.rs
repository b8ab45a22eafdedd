//! Listing held objects, and deciding about them.

use client::{Client, Patch, PatchParams};
use keeper::internal::prune::{self, APPROVE, RELEASE};
use object::{Value, map};

use super::{Error, resources, update};
use crate::api::kinds::APPLICATIONS;
use crate::tracker::Entry;
use crate::tracker::held::Hold;

/// The word that stands for the UIDs of all objects that are held at this moment.
const ALL: &str = "all";

/// Returns the held objects of an Application, or `None` if the user may not list ResourceTrackers.
///
/// # Errors
///
/// If its trackers cannot be read.
pub async fn list(client: &Client, application: &Value) -> Result<Option<Vec<(Entry, Hold)>>, Error> {
    let trackers = resources::trackers(client, application).await?;
    let held = trackers.held().into_iter().map(|(entry, hold)| (entry.clone(), hold));
    Ok((!super::namespaced::are_inferred(&trackers)).then(|| held.collect()))
}

/// Asks the manager to delete the held objects with the UIDs in `approve`, and to release those in `release`. Returns
/// the UIDs in both groups.
///
/// # Errors
///
/// If a UID is not that of a held object or is in both groups, or a request fails.
pub async fn decide(
    client: &Client,
    application: &Value,
    approve: &[String],
    release: &[String],
) -> Result<[Vec<String>; 2], Error> {
    let uids = |held: Vec<(Entry, Hold)>| held.into_iter().map(|(_, hold)| hold.uid).filter(|uid| !uid.is_empty());
    let held: Option<Vec<String>> = list(client, application).await?.map(|held| uids(held).collect());
    if held.is_none() && approve.iter().chain(release).any(|uid| uid == ALL) {
        return Err(Error::Rejected(format!("{ALL:?} requires permission to list ResourceTrackers; specify UIDs")));
    }
    let expand = |own: &[String], other: &[String]| match &held {
        Some(held) if own.iter().any(|uid| uid == ALL) => {
            held.iter().filter(|uid| !other.contains(uid)).cloned().collect()
        }
        _ => own.to_vec(),
    };
    let decided = [expand(approve, release), expand(release, approve)];
    let (namespace, name) = (application.namespace(), application.name());
    if let Some(uid) = decided.iter().flatten().find(|uid| held.as_ref().is_some_and(|held| !held.contains(uid))) {
        return Err(Error::Rejected(format!("application {name:?} holds no object with UID {uid}")));
    }
    if let Some(uid) = decided[0].iter().find(|uid| decided[1].contains(uid)) {
        return Err(Error::Rejected(format!("the object with UID {uid} cannot be both deleted and released")));
    }
    update(client, namespace, name, async |current| {
        let mut patch =
            Value::from(map! { "metadata" => map! { "resourceVersion" => current.meta_str("resourceVersion") } });
        for (key, own) in [APPROVE, RELEASE].into_iter().zip(&decided) {
            let earlier = prune::uids(&current, key).filter(|uid| decided.iter().flatten().all(|new| new != uid));
            let all = earlier.chain(own.iter().map(String::as_str)).collect::<Vec<_>>().join(",");
            patch.set_at(&["metadata", "annotations", key], if all.is_empty() { Value::Null } else { all.into() });
        }
        let api = client.api(&APPLICATIONS);
        Ok(api.patch(namespace, name, &Patch::Merge(patch), &PatchParams::default()).await?)
    })
    .await?;
    Ok(decided)
}
