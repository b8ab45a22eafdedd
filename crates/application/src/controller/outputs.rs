//! Verifies the outputs of workflow steps before they become the inputs of later ones.
//!
//! Outputs wait in the status or a ConfigMap, which members can write while admission is inactive. So the tracker of an
//! Application in a tenant records their digests.

use object::{Map, Value, json};

use super::decision::Rollout;
use crate::api::error::Error;
use crate::api::spec::list;
use crate::dispatch::Dispatcher;
use crate::dispatch::record::Slot;
use crate::helm::sha256;
use crate::workflow::Plan;

/// Annotation of a tracker: the digests of the outputs that the steps of its version have produced, as a JSON list.
const OUTPUTS: &str = "tracker.stanchion.dev/step-outputs";

fn recorded(dispatcher: &Dispatcher<'_>) -> Option<Value> {
    dispatcher.trackers.current.as_ref()?.json_annotation(OUTPUTS)
}

/// Starts the record if the version needs one. A run that is already under way is trusted as it stands.
pub(super) async fn prepare(plan: &Plan, rollout: Rollout, dispatcher: &mut Dispatcher<'_>) -> Result<(), Error> {
    if rollout != Rollout::Continue && recorded(dispatcher).is_none() && needs_record(plan, dispatcher).await? {
        store(Vec::new(), dispatcher).await?;
    }
    Ok(())
}

/// Checks that the controller has stored these outputs.
pub(super) fn verify(outputs: &Map, dispatcher: &Dispatcher<'_>) -> Result<(), Error> {
    let Some(known) = recorded(dispatcher).filter(|_| !dispatcher.writer.is_confined()) else { return Ok(()) };
    match digests(outputs).find(|(_, digest)| !list(&known, &[]).contains(digest)) {
        Some((name, _)) => Err(Error::Invalid(format!(
            "the stored output {name} is not the one that its step produced; restart the workflow"
        ))),
        None => Ok(()),
    }
}

/// Records the outputs that are about to be stored, together with the previous ones, which remain if that write fails.
pub(super) async fn record(plan: &Plan, outputs: [&Map; 2], dispatcher: &mut Dispatcher<'_>) -> Result<(), Error> {
    if !needs_record(plan, dispatcher).await? {
        return Ok(());
    }
    let trusted = outputs.into_iter().filter(|_| !dispatcher.writer.is_confined());
    let mut all: Vec<Value> = trusted.flat_map(digests).map(|(_, digest)| digest).collect();
    all.sort_by(|a, b| a.as_str().cmp(&b.as_str()));
    all.dedup();
    store(all, dispatcher).await
}

async fn needs_record(plan: &Plan, dispatcher: &Dispatcher<'_>) -> Result<bool, Error> {
    let has_inputs = plan.all().any(|step| !step.inputs.is_empty());
    Ok(has_inputs && dispatcher.writer.fleet.guards(dispatcher.writer.home()).await?)
}

async fn store(digests: Vec<Value>, dispatcher: &mut Dispatcher<'_>) -> Result<(), Error> {
    dispatcher.update(Slot::Current, |tracker| tracker.set_json_annotation(OUTPUTS, &digests.into())).await
}

/// Returns the digest of each output. Null fields are omitted, because the merge patch of a status drops them.
fn digests(outputs: &Map) -> impl Iterator<Item = (&str, Value)> {
    outputs.iter().filter(|(_, value)| !value.is_null()).map(|(name, value)| {
        let mut pair = Value::Array(vec![name.into(), value.clone()]);
        pair.remove_nulls();
        (name, format!("{:.32}", sha256(&json::to_vec(&pair))).into())
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_stored_digest_still_matches_its_output() {
        let parse = |text: &str| object::yaml::parse(text.as_bytes()).unwrap();
        let stored = parse(include_str!("../helm/fixtures/annotations.yaml"));
        let tracker = crate::tracker::Tracker::read(stored.get("version").unwrap()).unwrap();
        let outputs = parse("address: {host: db, port: null}");
        let digests: Vec<Value> = digests(outputs.as_object().unwrap()).map(|(_, digest)| digest).collect();
        assert_eq!(tracker.json_annotation(OUTPUTS), Some(digests.into()));
    }
}
