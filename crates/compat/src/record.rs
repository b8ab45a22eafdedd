//! Records the responses of a real kube-apiserver into a case, normalized exactly as a replay normalizes them.

use crate::case::Case;
use crate::client::Client;
use crate::hooks::Hooks;
use crate::run::{answer, clean_up, is_quiet, note_made, observe, pause, request};
use object::Value;
use std::time::Duration;

/// The API groups whose objects take effect in kube-apiserver only some time after they are written.
const DELAYED: [&str; 3] = ["/apis/admissionregistration.", "/apis/apiextensions.", "/apis/rbac."];
/// How long to wait for that. A case that needs more has a `sleep` step.
const SETTLE: Duration = Duration::from_secs(2);

/// Runs a case, deletes the objects it created, and returns it with an `expect` in every step that is not `quiet`.
///
/// # Errors
/// A step is malformed, or the server does not respond.
pub async fn record(client: &mut Client, hooks: &Hooks, case: &Case) -> Result<Value, String> {
    let opened = case.has_hooks().then(|| hooks.open(case));
    let (live, hooks) = opened.as_ref().map_or((case, None), |(live, key)| (live, Some((hooks, key.as_str()))));
    let (mut steps, mut answers, mut created) = (case.steps().to_vec(), Vec::new(), Vec::new());
    for (step, recorded) in live.steps().iter().zip(&mut steps) {
        if let Some(pause) = pause(step) {
            tokio::time::sleep(pause).await;
            answers.push(Value::Null);
            continue;
        }
        let request = request(step, &answers)?;
        let response = client.send(&request).await?;
        let body = answer(&request.path, &response);
        let observed = observe(step, &response, &body, hooks, &case.scrub());
        if !is_quiet(step) {
            recorded.set_at(&["expect"], observed);
        }
        note_made(&request, response.code, &body, &mut created);
        answers.push(body);
        let stored = request.method != "GET" && response.code < 300 && !request.path.contains("dryRun=");
        if stored && DELAYED.iter().any(|group| request.path.starts_with(group)) {
            tokio::time::sleep(SETTLE).await;
        }
    }
    clean_up(client, created).await?;
    let mut value = case.value.clone();
    value.set_at(&["steps"], steps.into());
    Ok(value)
}
