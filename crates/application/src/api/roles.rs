//! The ClusterRoles for users of Applications. They are not aggregated, and nothing binds them by default.

use client::resources::CLUSTER_ROLES;
use client::{Client, Error, Patch, PatchParams};

use super::names::MANAGER;

/// Applies the ClusterRoles.
///
/// # Errors
///
/// A request fails.
pub async fn apply(client: &Client) -> Result<(), Error> {
    let roles = object::yaml::parse_all(include_bytes!("roles.yaml"));
    for (object, _) in roles.map_err(|error| Error::Content(error.to_string()))? {
        let name = object.name().to_owned();
        let apply = Patch::Apply { object, manager: MANAGER.to_owned(), force: true };
        client.api(&CLUSTER_ROLES).patch("", &name, &apply, &PatchParams::default()).await?;
    }
    Ok(())
}
