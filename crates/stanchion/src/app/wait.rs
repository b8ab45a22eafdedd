//! `--wait`: following a rollout or a deletion.

use std::time::{Duration, Instant};

use application::api::kinds::APPLICATIONS;
use application::api::status;
use application::internal::operations::{Awaited, Verdict, summary};
use application::ops;
use client::ListParams;
use client::resources::EVENTS;
use jiff::Timestamp;
use object::Value;

use super::commands::Session;
use super::{prune, view};
use crate::cluster::Failure;
use crate::terminal::{LOOK, Progress, Wait, escape, note, printable};

/// The time for which a rendering error must persist. The manager retries within it, for example with a new definition.
const FINAL_AFTER: Duration = Duration::from_secs(3);
/// The time after which release 0.4 no longer awaits a workload without Pods, because the cluster may run no workloads.
const POD_CREATION: Duration = Duration::from_secs(2);

impl Session {
    /// Waits until all versions are running together. One may fail or be replaced while another is awaited.
    pub async fn until_all_running(&self, mut versions: Vec<Awaited>, wait: Wait) -> Result<(), Failure> {
        for awaited in &mut versions {
            self.until_running(awaited, wait).await?;
        }
        let (begin, mut latest) = (Instant::now(), versions.len().saturating_sub(1));
        while let Some((index, awaited)) = self.find_relapsed(&mut versions, latest).await? {
            let Some(timeout) = wait.timeout.checked_sub(begin.elapsed().as_secs()) else {
                return Err(format!("application {:?} does not keep running", awaited.applied.name()).into());
            };
            self.until_running(awaited, Wait { timeout, ..wait }).await?;
            latest = index;
        }
        Ok(())
    }

    /// Returns a version that is no longer running, with its position. The `latest` one has just been seen to run.
    async fn find_relapsed<'a>(
        &self,
        versions: &'a mut [Awaited],
        latest: usize,
    ) -> Result<Option<(usize, &'a mut Awaited)>, Failure> {
        for (index, awaited) in versions.iter_mut().enumerate().filter(|(index, _)| *index != latest) {
            let application = ops::get(&self.client, awaited.applied.namespace(), awaited.applied.name()).await?;
            let verdict = awaited.verdict(&self.client, &application).await?;
            if !matches!(verdict, Verdict::Running | Verdict::Unready { is_required: false, .. }) {
                return Ok(Some((index, awaited)));
            }
        }
        Ok(None)
    }

    /// Waits until a version is running, is suspended or has failed.
    pub async fn until_running(&self, awaited: &mut Awaited, wait: Wait) -> Result<(), Failure> {
        let outcome = self.await_outcome(awaited, wait).await;
        if let Some(warning) = &awaited.warning {
            note!("warning: {warning}");
        }
        let applied = &awaited.applied;
        if let Ok(application) = ops::get(&self.client, applied.namespace(), applied.name()).await
            && let Ok(start) = view::text(&application, &["status", "workflow", "startTime"]).parse()
        {
            self.print_helm_warnings(&application, start).await;
        }
        outcome
    }

    /// Prints the warnings about releases that the manager has recorded as Events, if the user can list those.
    pub async fn print_helm_warnings(&self, application: &Value, since: Timestamp) {
        let field_selector = format!("involvedObject.uid={},reason=HelmWarning", application.meta_str("uid"));
        let params = ListParams { field_selector, ..ListParams::default() };
        let Ok(events) = self.client.api(&EVENTS).list(application.namespace(), &params).await else { return };
        for event in &events.items {
            let time = view::text(event, &["lastTimestamp"]).parse::<Timestamp>();
            if time.is_ok_and(|time| time.as_second() >= since.as_second()) {
                note!("warning: {}", view::text(&printable(event), &["message"]));
            }
        }
    }

    async fn await_outcome(&self, awaited: &mut Awaited, wait: Wait) -> Result<(), Failure> {
        let (namespace, name) = (awaited.applied.namespace().to_owned(), &awaited.applied.name().to_owned());
        let deadline = Instant::now().checked_add(Duration::from_secs(wait.timeout));
        let is_overdue = || deadline.is_some_and(|deadline| Instant::now() > deadline);
        let failure = |predicate: String| Err(Failure::from(format!("application {name:?} {predicate}")));
        let mut progress = Progress::new(name);
        let mut invalid_since: Option<Instant> = None;
        let mut last_activity: Option<Instant> = None;
        loop {
            let observed = async {
                let application = ops::get(&self.client, &namespace, name).await?;
                Ok::<_, ops::Error>((awaited.verdict(&self.client, &application).await?, application))
            };
            let (verdict, application) = match observed.await {
                Err(error) if is_transient(&error) && !is_overdue() => {
                    progress.say(&format!("waiting: {error}"));
                    tokio::time::sleep(LOOK).await;
                    continue;
                }
                observed => observed?,
            };
            match &verdict {
                Verdict::Pending | Verdict::Abandoned(_) => {}
                Verdict::Unready { message, .. } => progress.say(&format!("waiting: {}", escape(message))),
                _ => progress.say(&view::progress(&application)),
            }
            invalid_since.take_if(|_| !matches!(verdict, Verdict::Invalid(_)));
            match verdict {
                Verdict::Running => {
                    print_reservations(&application);
                    return Ok(());
                }
                Verdict::Unready { is_required: false, .. } => {
                    let idle = last_activity.get_or_insert_with(Instant::now).elapsed();
                    if idle > POD_CREATION / 2 && self.has_unfinished_workload(&application).await {
                        last_activity = Some(Instant::now());
                    } else if idle >= POD_CREATION {
                        print_reservations(&application);
                        return Ok(());
                    }
                }
                Verdict::Unready { is_required: true, .. } => last_activity = None,
                Verdict::Suspended if !resumes_by_itself(&application) => {
                    let step =
                        view::suspended(&application).map(|step| format!(" at step {step:?}")).unwrap_or_default();
                    return failure(format!("is suspended{step}; run `stanchion app resume {name}`"));
                }
                Verdict::Invalid(why) => {
                    if invalid_since.get_or_insert_with(Instant::now).elapsed() > FINAL_AFTER {
                        return failure(format!("cannot be deployed: {why}"));
                    }
                }
                Verdict::Failed(why) => return failure(format!("failed: {why}")),
                Verdict::Abandoned(reason) => return failure(reason),
                Verdict::Pending | Verdict::InProgress | Verdict::Suspended => {}
            }
            if is_overdue() {
                let state = self.describe_timeout(&application, progress.said()).await;
                return failure(format!("is not running after {} s: {state}", wait.timeout));
            }
            tokio::time::sleep(LOOK).await;
        }
    }

    /// Returns the last reported `state` of an Application, with its first failed object and its first unready Pod.
    async fn describe_timeout(&self, application: &Value, state: &str) -> String {
        let state =
            if state.is_empty() { "it has not been reconciled; check that a manager is running" } else { state };
        let failure = status::condition(application, "ObjectFailed").map(|it| view::text(it, &["message"]));
        let failure = failure.filter(|failure| !state.contains(failure)).map(str::to_owned);
        let details = failure.into_iter().chain(self.unready_pods(application).await.first().map(ToString::to_string));
        state.to_owned() + &String::from_iter(details.map(|detail| format!("; {}", escape(&detail))))
    }

    /// Waits until an Application is gone.
    pub async fn until_gone(&self, name: &str, wait: Wait) -> Result<(), Failure> {
        let (begin, mut progress) = (Instant::now(), Progress::new(name));
        loop {
            let is_overdue = begin.elapsed() > Duration::from_secs(wait.timeout);
            let application = match self.client.api(&APPLICATIONS).find(&self.namespace, name).await {
                Ok(None) => return Ok(()),
                Ok(Some(application)) => application,
                Err(error) if runtime::internal::controller::is_transient(&error) && !is_overdue => Value::Null,
                Err(error) => return Err(error.into()),
            };
            let pause = status::pause(&application).map(|pause| format!("the deletion waits, because it is {pause}"));
            let ready = status::condition(&application, "Ready").and_then(|ready| ready.str_at(&["message"]));
            if let Some(message) = pause.as_deref().or(ready) {
                progress.say(message);
            }
            let is_held = progress.said().starts_with(status::DELETION_ON_HOLD) && begin.elapsed() > FINAL_AFTER;
            if is_held || is_overdue {
                let seconds = begin.elapsed().as_secs();
                return Err(format!("application {name:?} still exists after {seconds} s: {}", progress.said()).into());
            }
            tokio::time::sleep(LOOK).await;
        }
    }
}

/// Returns whether a request may succeed later, as after a restart of the server.
fn is_transient(error: &ops::Error) -> bool {
    matches!(error, ops::Error::Request(cause) if runtime::internal::controller::is_transient(cause))
}

/// Prints the warnings about an Application that is running.
fn print_reservations(application: &Value) {
    let summary = printable(&summary(application));
    if view::text(&summary, &["health"]) != "healthy" {
        note!("warning: {}", view::text(&summary, &["message"]));
    }
    let failed_prune =
        status::condition(application, "Ready").filter(|ready| view::text(ready, &["reason"]) == "ReconcileError");
    let remains = [status::DATA_KEPT, status::ORPHANED].map(|kind| status::condition(application, kind));
    for condition in remains.into_iter().flatten().chain(failed_prune) {
        note!("warning: {}", view::text(&printable(condition), &["message"]));
    }
    if let Some(message) = prune::message(&printable(application)) {
        note!("warning: held instead of deleted: {message}");
    }
}

/// Returns whether the suspended step has a `duration`.
fn resumes_by_itself(application: &Value) -> bool {
    let plan = application::workflow::plan(application, None).unwrap_or_default();
    plan.all().any(|step| {
        Some(step.name.as_str()) == view::suspended(application) && step.properties.get("duration").is_some()
    })
}
