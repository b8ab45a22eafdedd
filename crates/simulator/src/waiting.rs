//! `--wait`, which a user runs in another terminal while the scenario continues.

use application::internal::operations::{Awaited, Verdict};
use application::ops;
use client::Client;
use std::time::Duration;
use tokio::time::{sleep, timeout};

/// The command's interval between two reads.
const INTERVAL: Duration = Duration::from_millis(250);
const TIMEOUT: Duration = Duration::from_secs(30);

/// A version that a command has written.
pub struct Request {
    /// The Application as the command has left it.
    pub applied: object::Value,
    /// The revision to which it has rolled back.
    pub target: Option<String>,
}

/// Returns whether the command reports success without a warning that the version is hidden.
pub async fn succeeds(client: &Client, request: Request, semantics: runtime::internal::Semantics) -> bool {
    let mut awaited = Awaited::new(request.applied, semantics);
    awaited.target = request.target;
    let outcome = timeout(TIMEOUT, is_running(client, &mut awaited)).await;
    matches!(outcome, Ok(Ok(true)))
}

async fn is_running(client: &Client, awaited: &mut Awaited) -> Result<bool, ops::Error> {
    if awaited.target.is_none() {
        awaited.include(&[]);
        if awaited.hidden_change(client).await?.is_some() {
            return Ok(false);
        }
    }
    loop {
        let application = ops::get(client, awaited.applied.namespace(), awaited.applied.name()).await?;
        match awaited.verdict(client, &application).await? {
            Verdict::Running => return Ok(true),
            Verdict::Failed(_) | Verdict::Abandoned(_) | Verdict::Suspended => return Ok(false),
            Verdict::Pending | Verdict::InProgress | Verdict::Unready { .. } | Verdict::Invalid(_) => {}
        }
        sleep(INTERVAL).await;
    }
}
