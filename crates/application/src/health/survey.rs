//! Diagnoses the objects of an Application that are not ready, and records the result in its status.

use std::time::Duration;

use client::resources::PODS;
use confidential::Redactor;
use futures_util::FutureExt;
use jiff::{SignedDuration, Timestamp};
use object::Value;
use runtime::status::{condition, is_deleted};

use super::diagnosis::{
    Diagnosis, FAILURE, JOB_FAILED, OBJECT_FAILED, OBJECT_PENDING, SUSPENDED, State, WAITING, diagnose, is_failed_job,
    pod_failure,
};
use super::observe::has_status;
use super::pods::Doubt;
use super::{Basis, cron, pods, proof, rejection};
use crate::api::crd::{has_reported, is_third_party};
use crate::api::metadata::Object;
use crate::api::names;
use crate::api::pod::has_ended;
use crate::api::spec::{list, text};
use crate::api::status::{INTERRUPTED, Status};
use crate::dispatch::write::Writer;
use crate::dispatch::{Dispatcher, located, side_by_side};
use crate::merge::normalize::is_core;
use crate::ops::is_application;
use crate::tracker::Entry;

/// The bounds of the interval at which the Pods of an unready workload are read.
const MIN_POLL: Duration = Duration::from_secs(2);
const MAX_POLL: Duration = Duration::from_secs(60);
/// The time for which a Pod counts as starting. It is the default deadline of a Deployment.
const START_TIME: SignedDuration = SignedDuration::from_secs(600);
/// The most characters of a recorded cause.
const MAX_CAUSE: usize = 500;

/// An object that is not ready.
pub(crate) struct Unready<'a> {
    pub entry: &'a Entry,
    /// Its Pods, if the Application may list them.
    pub pods: Vec<Value>,
    /// The revision that has applied it, if a quota rejects its Pods.
    pub over_quota_in: Option<String>,
    diagnosis: Diagnosis,
    /// Whether it is a Job of the current version that has stopped retrying.
    is_final: bool,
    /// When it last changed, if its Pods or Events can change without it.
    unsettled_since: Option<Timestamp>,
    /// Whether it only follows a change, without an outage.
    is_adjusting: bool,
    /// The time until it may have proved its health, if it only lacks that.
    proven_in: Option<Duration>,
}

impl<'a> Unready<'a> {
    /// Returns whether it is listed only so that its Pods are read again.
    pub fn is_healthy(&self) -> bool {
        self.diagnosis.state == State::Healthy
    }

    /// Returns whether it is a workload that still has a ready Pod, as it does while it scales.
    pub fn is_serving(&self) -> bool {
        self.pods.iter().any(|pod| !is_deleted(pod) && !has_ended(pod) && pods::diagnose(pod).state == State::Healthy)
    }

    /// Returns an object that shows no failure, but lacks a proof of its health.
    fn doubted(entry: &'a Entry, Doubt { left, reason }: Doubt) -> Self {
        Unready {
            entry,
            pods: Vec::new(),
            over_quota_in: None,
            diagnosis: Diagnosis::new(State::Progressing, "", reason),
            is_final: false,
            unsettled_since: None,
            is_adjusting: true,
            proven_in: Duration::try_from(left).ok(),
        }
    }
}

/// Returns the objects that are not ready. An object that `has_rule` selects counts only if it is a workload or its service is unhealthy.
/// While a rollout awaits its success, `trial` is the present time, and an object is ready only if it has proved that.
pub(crate) async fn unready<'a>(
    dispatcher: &'a Dispatcher<'_>,
    status: &Status,
    has_rule: impl Fn(&Entry) -> bool,
    trial: Option<Timestamp>,
) -> Vec<Unready<'a>> {
    let services = status.services();
    let unhealthy: Vec<&Value> = services.iter().filter(|service| !is_healthy(service)).collect();
    let (writer, mut reads) = (dispatcher.writer, Vec::new());
    for entry in dispatcher.kept().into_values() {
        let kind = &entry.identity.kind;
        let is_workload = super::keeps_pods_running(&kind.group, &kind.kind)
            || matches!(
                (&*kind.group, &*kind.kind),
                ("batch", "Job" | "CronJob") | ("", "Pod") | ("core.oam.dev", "Application")
            );
        let is_relevant = match unhealthy.iter().find(|it| is_of_component(it, entry)).map(|it| Basis::stored(it)) {
            // The read that has just failed is not repeated. The health of a release is also unknown while Helm runs.
            Some(Basis::Unknown) => is_workload && crate::helm::is_of_release(entry),
            Some(_) => is_workload || entry.raw.as_ref().is_some_and(has_status),
            None => {
                let takes_time = dispatcher.is_complete && entry.raw.as_ref().is_some_and(super::takes_time);
                is_workload || takes_time && !(has_service(services, entry) && has_rule(entry))
            }
        };
        let read = match trial {
            _ if is_relevant => inspect(writer, entry, trial).boxed(),
            Some(now) if is_third_party(&kind.group) => unproven(writer, entry, now).boxed(),
            _ => continue,
        };
        if !entry.deleted && is_judged(dispatcher, entry) && writer.fleet.trouble(&entry.cluster).is_none() {
            reads.push((entry.cluster.clone(), read));
        }
    }
    let mut all: Vec<Unready<'a>> = side_by_side(reads).await.into_iter().flatten().collect();
    for object in &mut all {
        let mut current = dispatcher.trackers.current.iter().flat_map(|tracker| &tracker.entries);
        // Helm may be about to replace it.
        let is_pending = crate::helm::is_of_release(object.entry) && writer.fleet.releases.is_busy(writer.owner);
        object.is_final = object.is_final && !is_pending && current.any(|entry| entry.key() == object.entry.key());
    }
    all.sort_by_cached_key(|it| (it.entry.cluster.clone(), it.entry.component.clone(), it.entry.key()));
    all
}

/// Describes a part of the version that another client has stopped, undone or deleted, or that could not be read.
pub(crate) async fn interruption(dispatcher: &Dispatcher<'_>) -> Option<String> {
    let (writer, mut entries) = (dispatcher.writer, dispatcher.kept());
    let has_work = |raw: &Value| super::takes_time(raw) || is_application(raw);
    entries.retain(|_, entry| entry.raw.as_ref().is_some_and(has_work) && is_judged(dispatcher, entry));
    for entry in entries.values() {
        let kind = &entry.identity.kind;
        let reason = match writer.read(entry).await {
            Ok(Some(child)) if is_application(&child) => condition(&child, INTERRUPTED).map(|_| "it is interrupted"),
            Ok(Some(live)) => proof::of_interference(writer, entry, &live, true).await.map(|doubt| doubt.reason),
            Ok(None) => super::keeps_pods_running(&kind.group, &kind.kind).then_some("it was deleted"),
            Err(error) => error.is_transient().then_some(proof::UNREAD.reason),
        };
        if let Some(reason) = reason {
            return Some(format!("{}: {reason}", located(entry)));
        }
    }
    None
}

/// Returns whether the health of the current version depends on an object. The root tracker also has the objects that have
/// outlived their versions, and the hooks of releases.
pub(crate) fn is_judged(dispatcher: &Dispatcher<'_>, entry: &Entry) -> bool {
    let Some(version) = dispatcher.trackers.current.as_ref().filter(|_| dispatcher.is_complete) else { return true };
    let is_own = match &entry.raw {
        Some(raw) => raw.label(names::APP_REVISION).is_none_or(|it| it == version.label(names::APP_REVISION)),
        None => !crate::helm::is_of_release(entry),
    };
    is_own || version.entries.iter().any(|listed| listed.key() == entry.key())
}

async fn inspect<'a>(writer: Writer<'_>, entry: &'a Entry, trial: Option<Timestamp>) -> Option<Unready<'a>> {
    let live = match writer.read(entry).await {
        Ok(live) => live.filter(|live| !is_deleted(live)),
        // An object that has not been read has proved nothing.
        Err(error) => return error.is_transient().then(|| Unready::doubted(entry, proof::UNREAD)),
    };
    let live = match &entry.raw {
        Some(manifest) => writer.as_run(entry, manifest, live),
        None => live.or_else(|| writer.finished(entry, &entry.to_object())),
    };
    let Some(live) = live else { return Some(Unready::doubted(entry, trial.and(proof::of_absence(writer, entry))?)) };
    let (pods, worst) = match diagnose(&live, entry.raw.as_ref(), None).state {
        State::Healthy if !super::is_paused_midway(&live) && !cron::is_active(&live) => Default::default(),
        _ => list_pods(writer, entry, &live).await.unwrap_or_default(),
    };
    let mut diagnosis = diagnose(&live, entry.raw.as_ref(), worst.as_ref());
    match diagnosis.state {
        State::Healthy if cron::is_active(&live) => {}
        State::Healthy => return Some(Unready::doubted(entry, proof::doubt(writer, entry, &live, trial?).await?)),
        State::Unhealthy if is_core(&live, "Pod") => diagnosis.message = pod_failure(&diagnosis.reason).to_owned(),
        State::Unhealthy => {
            diagnosis.message =
                writer.fleet.journal.redact(writer.owner, &without_environment(&diagnosis.message, &live));
            if has_stuck_pod(&live, &pods) {
                diagnosis.message +=
                    "; that Pod has an earlier template, and the StatefulSet replaces it only if you delete it";
            }
        }
        _ if diagnosis.reason == SUSPENDED || super::is_paused_midway(&live) => {}
        // The stages of a normal start are not worth a write each.
        _ => diagnosis = Diagnosis::new(State::Progressing, "", "not ready yet"),
    }
    Some(Unready {
        entry,
        over_quota_in: live
            .label(names::APP_REVISION)
            .filter(|_| rejection::is_by_quota(&diagnosis))
            .map(str::to_owned),
        unsettled_since: unsettled_since(&live, &pods),
        is_adjusting: is_adjusting(&live, &pods),
        pods,
        diagnosis,
        is_final: is_failed_job(&live),
        proven_in: None,
    })
}

/// Returns a custom resource that has not proved its health. Its service may follow the rule of a definition, so it is not diagnosed.
async fn unproven<'a>(writer: Writer<'_>, entry: &'a Entry, now: Timestamp) -> Option<Unready<'a>> {
    let live = writer.read(entry).await.ok()??;
    Some(Unready::doubted(entry, proof::doubt(writer, entry, &live, now).await?))
}

/// Returns whether a StatefulSet waits for a failing Pod of another revision, as it does after a rollback.
fn has_stuck_pod(workload: &Value, pods: &[Value]) -> bool {
    let Some(wanted) = workload.str_at(&["status", "updateRevision"]) else { return false };
    let is_outdated = |pod: &&Value| pod.label("controller-revision-hash").is_some_and(|hash| hash != wanted);
    pods.iter().filter(is_outdated).any(|pod| pods::diagnose(pod).state == State::Unhealthy)
}

/// Removes the values of a workload's environment variables, which a rejection can quote and a Secret can have supplied.
fn without_environment(message: &str, workload: &Value) -> String {
    let containers =
        ["initContainers", "containers"].into_iter().flat_map(|key| list(workload, &["spec", "template", "spec", key]));
    let mut redactor = Redactor::default();
    containers
        .flat_map(|it| list(it, &["env"]))
        .filter_map(|it| it.get("value"))
        .for_each(|it| redactor.note_values(it));
    redactor.redact(message)
}

/// Returns the Pods of a workload with their worst diagnosis.
async fn list_pods(writer: Writer<'_>, entry: &Entry, workload: &Value) -> Option<(Vec<Value>, Option<Diagnosis>)> {
    // This saves a request for each new Deployment. The Pods of a release are always read, because they decide its phase.
    if !has_reported(workload) && entry.identity.kind.kind == "Deployment" && !crate::helm::is_of_release(entry) {
        return None;
    }
    let params = pods::selection(workload)?;
    let client = writer.fleet.client_as(&entry.cluster, writer.actor).ok()?;
    let mut listed = client.api(&PODS).list(workload.namespace(), &params).await.ok()?.items;
    listed.retain(|pod| pods::belongs_to(pod, workload));
    let worst = rejection::or_worst_pod(&client, workload, &listed).await;
    Some((listed, worst))
}

/// Returns whether an object that has not failed shows no outage either, like a workload that is being scaled down.
fn is_adjusting(live: &Value, pods: &[Value]) -> bool {
    let staying = pods.iter().filter(|pod| !is_deleted(pod) && !has_ended(pod));
    let are_pods_ready = pods::worst(staying).is_none_or(|worst| worst.state == State::Healthy);
    let needs_pods = super::is_observed(live) && super::number(live, "spec", "replicas") != Some(0);
    is_application(live) || are_pods_ready && !(pods.is_empty() && needs_pods)
}

fn unsettled_since(workload: &Value, pods: &[Value]) -> Option<Timestamp> {
    let active = pods.iter().filter(|pod| !has_ended(pod));
    let mut times: Vec<&str> = active.map(|pod| pod.creation_timestamp()).collect();
    times.extend(cron::last_run(workload).filter(|_| cron::is_active(workload)));
    if rejection::lacks_pods(workload, pods) {
        times.push(workload.creation_timestamp());
        times.extend(workload.managed_fields().iter().filter_map(|it| it.str_at(&["time"])));
    }
    times.into_iter().filter_map(|time| time.parse().ok()).max()
}

/// Replaces the recorded diagnoses. It changes neither the phase nor whether a service is `healthy`.
pub(crate) fn record(unready: &[Unready<'_>], is_rolled_out: bool, now: Timestamp, status: &mut Status) {
    // An old Pod that is not ready is an outage, but a Job may run for any time.
    let is_starting = |it: &Unready<'_>| {
        let is_recent = |since| it.entry.identity.kind.kind == "Job" || now.duration_since(since) < START_TIME;
        is_rolled_out && (it.is_adjusting || it.unsettled_since.is_some_and(is_recent))
    };
    let cause = |it: &Unready<'_>| -> String { it.diagnosis.cause(it.entry).chars().take(MAX_CAUSE).collect() };
    let has_failed = |it: &&Unready<'_>| it.diagnosis.state == State::Unhealthy;
    match unready.iter().filter(has_failed).min_by_key(|it| !it.is_final) {
        Some(failed) => {
            let reason = if failed.is_final { JOB_FAILED } else { OBJECT_FAILED };
            status.condition(OBJECT_FAILED, true, reason, &cause(failed))
        }
        None => status.drop_conditions(&[OBJECT_FAILED]),
    }
    let is_unreported = |it: &&Unready<'_>| is_rolled_out && !has_service(status.services(), it.entry);
    let suspended = unready.iter().find(|it| it.diagnosis.reason == SUSPENDED);
    match (suspended, unready.iter().filter(|it| !has_failed(it)).find(is_unreported)) {
        (Some(child), _) => status.condition(OBJECT_PENDING, true, SUSPENDED, &cause(child)),
        (None, Some(pending)) => status.condition(OBJECT_PENDING, true, OBJECT_PENDING, &cause(pending)),
        (None, None) => status.drop_conditions(&[OBJECT_PENDING]),
    }
    let Some(services) = status.fields.get_mut("services").and_then(Value::as_array_mut) else { return };
    for service in services.iter_mut() {
        for key in [FAILURE, WAITING] {
            service.remove_at(&["details", key]);
        }
        if service.get("details").and_then(Value::as_object).is_some_and(|details| details.is_empty()) {
            service.remove_at(&["details"]);
        }
    }
    // The first object of a service is written last. An object can be in another namespace than its service.
    for object in unready.iter().rev() {
        let own = services.iter_mut().filter(|it| is_of_component(it, object.entry));
        match own.max_by_key(|it| it.str_at(&["namespace"]) == Some(object.entry.identity.namespace.as_str())) {
            Some(service) if has_failed(&object) => service.set_at(&["details", FAILURE], cause(object).into()),
            Some(service) if is_healthy(service) || is_starting(object) => {
                service.set_at(&["details", WAITING], cause(object).into())
            }
            _ => {}
        }
    }
}

/// Returns whether each service that was observed to be unhealthy has one of the `unready` objects.
pub(crate) fn explains(unready: &[Unready<'_>], status: &Status) -> bool {
    let mut unhealthy = status.services().iter().filter(|it| !is_healthy(it) && Basis::stored(it) == Basis::Observed);
    let is_part = |service: &Value, entry: &Entry| {
        is_of_component(service, entry) && text(service, "namespace") == entry.identity.namespace.as_str()
    };
    unhealthy.all(|service| unready.iter().any(|object| is_part(service, object.entry)))
}

/// Returns when to read the Pods again, because they are not watched. Most failures appear soon after a Pod is created.
pub(crate) fn next_poll(unready: &[Unready<'_>], now: Timestamp) -> Option<Duration> {
    let newest = unready.iter().filter_map(|it| it.unsettled_since).max();
    let age = newest.map(|newest| Duration::try_from(now.duration_since(newest)).unwrap_or_default());
    let proof = unready.iter().filter_map(|it| it.proven_in).max();
    age.map(|age| (age / 4).clamp(MIN_POLL, MAX_POLL)).into_iter().chain(proof).min()
}

fn is_healthy(service: &Value) -> bool {
    service.get("healthy") == Some(&Value::Bool(true))
}

fn has_service(services: &[Value], entry: &Entry) -> bool {
    services.iter().any(|service| is_of_component(service, entry))
}

fn is_of_component(service: &Value, entry: &Entry) -> bool {
    let cluster = service.str_at(&["cluster"]).filter(|name| *name != "local").unwrap_or_default();
    text(service, "name") == entry.component.as_str() && cluster == entry.cluster.as_str()
}

#[cfg(test)]
mod tests {
    #[test]
    fn a_recorded_cause_has_no_value_of_the_environment() {
        let workload = b"spec: {template: {spec: {containers: [{env: [{name: KEY, value: hunter22}]}]}}}";
        let message = super::without_environment("KEY=hunter22 is denied", &object::yaml::parse(workload).unwrap());
        assert_eq!(message, "KEY=*** is denied");
    }
}
