//! Pausing the reconciliation of an Application.

use std::time::Duration;

use client::{Client, Patch, PatchParams};
use jiff::Timestamp;
use object::{Value, map};

use super::{Error, get};
use crate::api::kinds::APPLICATIONS;
use crate::api::{names, status};

/// Stops healing, rollouts and deletion for a `duration`, or until [`unpause`]. Returns the end of the pause.
///
/// # Errors
///
/// If the Application is not found, the duration is too long, or a request fails.
pub async fn pause(
    client: &Client,
    namespace: &str,
    name: &str,
    duration: Option<Duration>,
) -> Result<Option<Timestamp>, Error> {
    get(client, namespace, name).await?;
    let end = |duration| Timestamp::from_second(clock::now().checked_add(duration).ok()?.as_second()).ok();
    let end =
        duration.map(|it| end(it).ok_or_else(|| Error::Rejected("the duration is too long".to_owned()))).transpose()?;
    write(client, namespace, name, Some("true"), end).await.map(|()| end)
}

/// Ends the pause of an Application.
///
/// # Errors
///
/// If the Application is not found or not paused, or a request fails.
pub async fn unpause(client: &Client, namespace: &str, name: &str) -> Result<(), Error> {
    if status::pause(&get(client, namespace, name).await?).is_none() {
        return Err(Error::Rejected(format!("application {name:?} is not paused")));
    }
    write(client, namespace, name, None, None).await
}

async fn write(
    client: &Client,
    namespace: &str,
    name: &str,
    label: Option<&str>,
    end: Option<Timestamp>,
) -> Result<(), Error> {
    let metadata = map! {
        "labels" => map! { names::PAUSE => label },
        "annotations" => map! { names::PAUSED_UNTIL => end.map(|end| end.to_string()) },
    };
    let patch: Value = map! { "metadata" => metadata }.into();
    client.api(&APPLICATIONS).patch(namespace, name, &Patch::Merge(patch), &PatchParams::default()).await?;
    Ok(())
}
