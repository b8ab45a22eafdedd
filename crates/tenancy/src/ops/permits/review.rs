//! Everything that a reviewer needs to decide on a permit.

use super::change::Change;
use super::decision::{Verdict, obstacle};
use super::summary::{Summary, summary};
use super::templates::Approvals;
use crate::api::PERMITS;
use crate::api::permit::{Permit, Transition};
use crate::api::resources::filled;
use crate::ops::array;
use crate::ops::review::{preview, request_digest};
use crate::resources::block::parse;
use client::{Client, Error, Result};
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
    let Permit { metadata, status, .. } = parse(&permit).map_err(Error::Content)?;
    let mut changes = Vec::new();
    for (index, block) in status.request.resources.iter().enumerate() {
        let policy = map! { "policy" => block.policy.rules().to_value() }.into();
        for target in &block.targets {
            let keys = if has_sealed_values(target) { sealing::visible_keys(client).await? } else { Vec::new() };
            let scope = Scope::Permit { uid: &metadata.uid };
            let unsealed = keys.iter().find_map(|key| key.unseal_secret(scope, target).ok());
            let target = unsealed.as_ref().unwrap_or(&target.0);
            let preview = preview(client, &permit, &policy, target).await?;
            let mut change = Change::new(index, &block.policy, target, preview, secrets);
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
    let [given, visible] = [&permit, &shown].map(|permit| permit.sub("spec").members("params"));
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
        let Permit { spec, status, .. } = parse(&self.permit).unwrap_or_default();
        let (request, account) = (&status.request, &status.request.impersonation);
        let runs_as = filled(&account.name).map(|name| format!("{}/{name}", account.namespace));
        let parameters = spec.params.iter().filter_map(|params| params.as_object()).flat_map(|params| params.iter());
        let parameters = parameters.map(|(name, value)| {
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
            "keepFor" => filled(&request.keep_for),
            "approvals" => Approvals::of(&request.approvals).to_value(),
            "parameters" => parameters.collect::<Vec<_>>(),
            "history" => array(&status.transitions, history_entry),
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

fn history_entry(Transition { phase, timestamp, actor, reason, message, .. }: &Transition) -> Value {
    map! {
        "phase" => phase.name(), "time" => timestamp.as_str(), "actor" => actor.name.as_str(),
        "reason" => reason.as_str(), "message" => message.as_str(),
    }
    .into()
}
