//! Everything that a reviewer needs to decide on a permit.

use super::change::Change;
use super::decision::{Verdict, obstacle};
use super::summary::{Summary, summary};
use super::templates::Approvals;
use crate::api::PERMITS;
use crate::ops::review::{preview, request_digest};
use crate::ops::{array, optional_text};
use client::{Client, Result};
use confidential::{Scope, has_sealed_values};
use kinds::read::Read;
use object::{Value, map};
use runtime::internal::sealing;

/// Whether a review shows the values of Secrets.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Secrets {
    /// They are masked, as are the parameters that may end up in them.
    Masked,
    /// They are shown.
    Shown,
}

/// One version of a permit, with its effects and the caller's options.
#[derive(Clone, Debug)]
pub struct Review {
    /// The permit's summary.
    pub summary: Summary,
    /// The permit, masked as requested.
    pub permit: Value,
    /// The digest of the request; see [`request_digest`].
    pub digest: String,
    /// The changes to objects, in the order of the blocks.
    pub changes: Vec<Change>,
    /// Why the caller cannot approve the permit.
    pub cannot_approve: Option<String>,
    cannot_deny: Option<String>,
    cannot_expire: Option<String>,
    masked_parameters: Vec<String>,
}

/// Reads a permit, and dry-runs its objects and each verdict with the caller's permissions.
///
/// # Errors
///
/// The permit cannot be read, or a request fails for another reason than a lack of permission.
pub async fn review(client: &Client, namespace: &str, name: &str, secrets: Secrets) -> Result<Review> {
    let permit = client.api(&PERMITS).get(namespace, name).await?;
    let mut changes = Vec::new();
    for (index, block) in permit.sub("status").sub("request").list("resources").iter().enumerate() {
        for target in block.list("targets") {
            let keys = if has_sealed_values(target) { sealing::visible_keys(client).await? } else { Vec::new() };
            let scope = Scope::Permit { uid: permit.meta_str("uid") };
            let unsealed = keys.iter().find_map(|key| key.unseal_secret(scope, target).ok());
            let target = unsealed.as_ref().unwrap_or(target);
            let preview = preview(client, &permit, block, target).await?;
            let mut change = Change::new(index, block.sub("policy"), target, preview, secrets);
            change
                .notes
                .extend(has_sealed_values(target).then(|| "its values are sealed, and cannot be compared".to_owned()));
            changes.push(change);
        }
    }
    let mut shown = permit.clone();
    if secrets == Secrets::Masked {
        // A last-applied annotation repeats every parameter, which would make them all look secret.
        shown.remove_at(&["metadata", "annotations"]);
        inspect::internal::mask(&mut shown);
    }
    let (given, visible) = (permit.sub("spec").members("params"), shown.sub("spec").members("params"));
    let masked = given.iter().filter(|(name, value)| visible.get(name) != Some(*value));
    let masked_parameters = masked.map(|(name, _)| name.to_owned()).collect();
    Ok(Review {
        summary: summary(&shown),
        digest: request_digest(&permit),
        changes,
        cannot_approve: obstacle(client, &permit, Verdict::Approve).await,
        cannot_deny: obstacle(client, &permit, Verdict::Deny).await,
        cannot_expire: obstacle(client, &permit, Verdict::Expire).await,
        masked_parameters,
        permit: shown,
    })
}

impl Review {
    /// Returns the review as JSON.
    pub fn to_value(&self) -> Value {
        let (status, request) = (self.permit.sub("status"), self.permit.sub("status").sub("request"));
        let account = request.sub("impersonation");
        let runs_as = optional_text(account, "name").map(|name| format!("{}/{name}", account.text("namespace")));
        let parameters = self.permit.sub("spec").members("params").iter().map(|(name, value)| {
            let is_masked = self.masked_parameters.iter().any(|masked| masked == name);
            map! { "name" => name, "value" => value.clone(), "masked" => is_masked }
        });
        let action = |obstacle: &Option<String>| map! { "allowed" => obstacle.is_none(), "reason" => obstacle.clone() };
        map! {
            "permit" => self.summary.to_value(),
            "uid" => self.summary.uid.as_str(),
            "resourceVersion" => self.summary.resource_version.as_str(),
            "digest" => self.digest.as_str(),
            "runsAs" => runs_as,
            "keepFor" => optional_text(request, "keepFor"),
            "approvals" => Approvals::read(request.sub("approvals")).to_value(),
            "parameters" => parameters.collect::<Vec<_>>(),
            "history" => array(status.list("transitions"), history_entry),
            "objects" => array(&self.changes, Change::to_value),
            "actions" => map! {
                "approve" => action(&self.cannot_approve),
                "deny" => action(&self.cannot_deny),
                "expire" => action(&self.cannot_expire),
            },
        }
        .into()
    }
}

fn history_entry(transition: &Value) -> Value {
    map! {
        "phase" => transition.text("type"), "time" => transition.text("timestamp"),
        "actor" => transition.sub("actor").text("name"), "reason" => transition.text("reason"),
        "message" => transition.text("message"),
    }
    .into()
}
