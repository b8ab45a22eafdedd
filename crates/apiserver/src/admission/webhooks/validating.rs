//! Validating webhooks, which are called concurrently.

use super::configured::Hook;
use super::review::Call;
use super::{Rejection, conditions};
use crate::admission::matching::{Matching, Place, Versions};
use crate::admission::{Attributes, Context};
use crate::api::response::Outcome;
use crate::api::webhooks::WebhookClient;
use futures_util::future::join_all;
use object::{Status, Value};
use tokio::time::Instant;

/// Calls the webhooks that match a request.
pub(super) async fn dispatch(
    client: &WebhookClient,
    context: &Context,
    hooks: &[Hook],
    attributes: Attributes<'_>,
    object: Option<&Value>,
    warnings: &mut Vec<String>,
) -> Outcome<()> {
    let mut matching = Matching::new(context, attributes);
    let mut versions = Versions::new(&matching, object);
    let mut calls: Vec<(&Hook, Place)> = Vec::new();
    for hook in hooks {
        let matched = matching.find_match(&hook.criteria, object, attributes.old).await?;
        let Some(place) = matched else { continue };
        versions.prepare(&matching, &place).await?;
        let (object, old) = versions.get(&place);
        if conditions::hold(&matching, hook, &place, object, old)? {
            calls.push((hook, place));
        }
    }
    let (matching, versions) = (&matching, &versions);
    let results = calls.iter().map(|(hook, place)| async move {
        let mut warnings = Vec::new();
        let (object, old) = versions.get(place);
        let request = Value::Object(matching.request(place));
        let options = attributes.options;
        let call = Call { client, hook, mutating: false, request: &request, object, old, options };
        let began = Instant::now();
        let result = call.send(&mut warnings).await;
        crate::admission::webhooks::count(matching, hook, false, &result, began);
        (result, warnings)
    });
    let results = join_all(results).await;
    let mut rejected = None;
    for ((result, given), (hook, _)) in results.into_iter().zip(&calls) {
        warnings.extend(given);
        let failure = match result {
            Ok(_) => continue,
            Err(Rejection::Call(why)) if !hook.required => {
                tracing::warn!(webhook = hook.name, why, "failed to call a webhook; failing open");
                continue;
            }
            Err(Rejection::Call(why)) => Status::internal(why).into(),
            Err(Rejection::Request(failure)) => failure,
        };
        rejected.get_or_insert(failure);
    }
    rejected.map_or(Ok(()), Err)
}
