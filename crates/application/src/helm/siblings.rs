//! Gives a cluster that joins a pinned version the values that its other clusters run. The sources may have changed since.

use client::resources::SECRETS;
use object::{Value, json};

use super::error::Result;
use super::record::{Record, secret_name};
use super::short_digest;
use super::versions::Deployed;
use crate::multicluster::Fleet;
use crate::multicluster::actor::Actor;

/// Returns the values with which the version has deployed the `wanted` release to another cluster, if they differ from the
/// wanted ones, and it has no record for this cluster.
///
/// # Errors
///
/// If no such cluster has those values any longer.
pub(super) async fn retained_values(
    fleet: &Fleet,
    actor: Option<&Actor>,
    wanted: &Deployed,
    all: &[Deployed],
) -> Result<Option<Value>> {
    let siblings = wanted.siblings(all);
    if siblings.is_empty()
        || wanted.find(all).is_some()
        || siblings.iter().any(|it| it.values_digest == wanted.values_digest)
    {
        return Ok(None);
    }
    for Deployed { target, revision, values_digest, .. } in siblings {
        let Ok(client) = fleet.client_as(&target.cluster, actor) else { continue };
        let secret = client.api(&SECRETS).find(&target.namespace, &secret_name(&target.name, *revision)).await?;
        let values = secret.and_then(Record::read).map(|record| record.values());
        // Helm stores no empty values. The digest shows that nobody has edited them.
        let values = values.map(|values| if values.is_null() { object::Map::new().into() } else { values });
        if let Some(values) = values.filter(|values| short_digest(&json::to_string(values)) == *values_digest) {
            return Ok(Some(values));
        }
    }
    Err(format!(
        "failed to deploy release {} with the values of {}: they have changed, and no other cluster has them; deploy a new version",
        wanted.target.name, wanted.version
    )
    .into())
}
