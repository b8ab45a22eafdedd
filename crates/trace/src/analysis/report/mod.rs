//! Finds the symptoms of controller bugs in a trace.
//!
//! A test and its controller usually share a user and a user agent, so no detector relies on names. Instead, each
//! counts the repetitions that no other change explains (see `series`), and demands more of them the more easily a
//! test could have made them (see `authors`). The state is per object, and is released when the object is deleted.

mod activity;
mod authors;
mod bursts;
mod contests;
mod duplicates;
mod finding;
mod loops;
mod retries;
mod series;
mod streaks;
mod totals;

pub use finding::{AffectedObject, Finding, Ignore, Kind};
pub use streaks::BusyObject;
pub use totals::NoOpSource;

use super::aliases::Aliases;
use super::call::{Call, generated_prefix, is_periodic};
use super::client::{Clients, Identity};
use super::faults::{FaultActivity, FaultCounts, is_injected_error};
use super::unresolved::{self, Tracker, WithUnresolved};
use super::{ClientFilter, Coverage, Entries, Error, ObjectRef, Visitor, visit};
use crate::record::{Action, Effect, Request, Run};
use crate::remarks::{Remarks, Source};
use activity::{Activity, Class, Origin};
use authors::Authors;
use contests::Contests;
use duplicates::Duplicates;
use finding::{Findings, Symptom};
use loops::Loops;
use retries::Retries;
use serde::Serialize;
use series::DOUBTFUL;
use std::collections::HashMap;
use streaks::Streaks;
use totals::Totals;

/// The default of [`Options::threshold`].
pub const DEFAULT_THRESHOLD: u32 = 10;

/// The settings of a report.
#[derive(Clone, Debug)]
pub struct Options {
    /// The clients to report on.
    pub clients: ClientFilter,
    /// The findings to leave out.
    pub ignore: Vec<Ignore>,
    /// The number of repetitions that makes a finding.
    pub threshold: u32,
}

impl Default for Options {
    fn default() -> Self {
        Options { clients: ClientFilter::default(), ignore: vec![], threshold: DEFAULT_THRESHOLD }
    }
}

/// The findings in a trace.
#[derive(Debug, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct Report {
    /// The extent of the trace.
    #[serde(flatten)]
    pub coverage: Coverage,
    /// The number of writes by the selected clients.
    pub writes: u64,
    /// The number of those writes that changed nothing.
    pub no_op_writes: u64,
    /// The main sources of those writes, whether or not they are findings.
    pub no_op_sources: Vec<NoOpSource>,
    /// The objects without a finding that were written many times without a pause, most written first.
    pub busy_objects: Vec<BusyObject>,
    /// Whether any request came from outside the server.
    #[serde(skip)]
    pub has_clients: bool,
    /// The findings.
    pub findings: Vec<Finding>,
    /// The number of findings that [`Options::ignore`] removed.
    pub ignored: usize,
    /// The entries of [`Options::ignore`] that matched nothing.
    pub unused_ignores: Vec<String>,
    /// The fault rules that injected nothing, so that the trace proves nothing about them.
    pub unused_faults: Vec<FaultActivity>,
}

/// Returns the findings in a trace.
pub fn report(entries: impl Entries, options: &Options) -> Result<Report, Error> {
    with_unresolved(entries, options).map(|report| report.result)
}

/// Like [`report`], with the unresolved work.
#[doc(hidden)]
pub fn with_unresolved(entries: impl Source, options: &Options) -> Result<WithUnresolved<Report>, Error> {
    let mut detector = Detector {
        clients: Clients::new(&options.clients),
        threshold: options.threshold.into(),
        findings: Findings::default(),
        busy_objects: vec![],
        aliases: Aliases::default(),
        totals: Totals::default(),
        faults: FaultCounts::default(),
        unresolved: Tracker::default(),
        run: RunState::default(),
        key: ObjectRef::default(),
    };
    let coverage = visit(entries, &mut detector)?;
    if coverage.requests == 0 {
        return Err(Error::NoRequests);
    }
    detector.finish_run();
    detector.clients.check_filter()?;
    let (mut busy_objects, reported) = (detector.busy_objects, detector.findings.objects());
    busy_objects.retain(|busy| !reported.contains(&busy.object));
    busy_objects.sort_by(|a, b| (b.writes, &a.object, &a.client).cmp(&(a.writes, &b.object, &b.client)));
    let (findings, ignored, mut unused_ignores) = detector.findings.finish(&options.ignore, &detector.aliases);
    let mut problems = detector.unresolved.finish(&detector.clients);
    problems.retain(|problem| {
        let matches = |pattern: &&Ignore| pattern.matches(problem.kind.name(), &problem.object, &detector.aliases);
        let patterns: Vec<_> = options.ignore.iter().filter(matches).map(|pattern| &pattern.text).collect();
        unused_ignores.retain(|unused| !patterns.contains(&unused));
        patterns.is_empty()
    });
    let result = Report {
        coverage,
        writes: detector.totals.writes,
        no_op_writes: detector.totals.no_op_writes,
        no_op_sources: detector.totals.no_op_sources(detector.threshold, &detector.clients),
        busy_objects,
        has_clients: !detector.clients.external().is_empty(),
        findings,
        ignored,
        unused_ignores,
        unused_faults: detector.faults.into_rules().filter(|rule| rule.count == 0).collect(),
    };
    Ok(WithUnresolved { unresolved: unresolved::group(problems, &detector.clients), result })
}

/// A change of an existing object.
struct Update<'a> {
    call: Call<'a>,
    effect: &'a Effect,
    /// Whether the client watches the resource, as a controller does.
    is_watching: bool,
    /// Whether the client watches the resource and is evidently not the test.
    is_separate: bool,
    /// Whether the client has read the object from the server since it last changed, as a test does.
    has_read: bool,
}

#[derive(Default)]
struct ObjectState {
    /// The clients that have read the object since it last changed.
    readers: Vec<Identity>,
    loops: Loops,
    /// The loops of a workload, as they would be without the built-in controllers, whose reactions are no excuse.
    rollouts: Option<Box<Loops>>,
    contests: Contests,
    retries: Retries,
}

#[derive(Default)]
struct RunState {
    activity: Activity,
    /// The same without the server's own clients.
    outside_activity: Activity,
    authors: Authors,
    streaks: Streaks,
    objects: HashMap<ObjectRef, ObjectState>,
    duplicates: Duplicates,
    now: i64,
}

struct Detector<'a> {
    clients: Clients<'a>,
    threshold: u64,
    findings: Findings,
    busy_objects: Vec<BusyObject>,
    aliases: Aliases,
    totals: Totals,
    faults: FaultCounts,
    unresolved: Tracker,
    run: RunState,
    /// The current object, as a reusable buffer.
    key: ObjectRef,
}

impl Visitor for Detector<'_> {
    fn start_run(&mut self, run: &Run) {
        self.finish_run();
        self.faults.start_run(run);
        self.unresolved.start_run(run);
    }

    fn request(&mut self, request: &Request, remarks: &Remarks) {
        let call = Call::new(request, &mut self.clients);
        self.unresolved.observe(call, remarks);
        self.run.now = self.run.now.max(request.time);
        self.run.activity.observe(call);
        if !request.builtin {
            self.run.outside_activity.observe(call);
        }
        self.faults.request(request);
        if request.verb == "get" {
            self.read(call);
        } else if request.code == 409 && !is_periodic(&request.group, &request.resource) {
            self.key.set_to_target(request);
            state(&mut self.run.objects, &self.key).retries.rejected(call, &self.run.activity);
        }
        if is_failed_write(request) {
            self.key.set_to_target(request);
            if self.key.name.is_empty() {
                self.key.name.push('*');
            }
            self.run.streaks.count(call, &self.key, self.threshold * DOUBTFUL);
        }
        for effect in &request.effects {
            if self.clients.selects(&[call.client]) {
                self.totals.count(call, effect);
            }
            if !is_periodic(&effect.group, &effect.resource) {
                self.write(call, effect);
            }
        }
    }
}

impl Detector<'_> {
    fn read(&mut self, call: Call<'_>) {
        self.key.set_to_target(call.request);
        if let Some(object) = self.run.objects.get_mut(&self.key)
            && !object.readers.contains(&call.identity)
        {
            object.readers.push(call.identity);
        }
    }

    fn write(&mut self, call: Call<'_>, effect: &Effect) {
        self.key.set_to_effect(effect);
        // A controller's churn on one object must not excuse its loop on another.
        let is_churn = self.extend_streak(call, effect) && self.run.authors.is_controller(call);
        let as_cause = |class| if is_churn && class != Class::StatusTimestamps { Class::Controller } else { class };
        let RunState { activity, outside_activity, authors, objects, duplicates, .. } = &mut self.run;
        let is_outside = !call.request.builtin;
        if is_outside && matches!(effect.action, Action::Created | Action::Deleted) {
            outside_activity.count(as_cause(Class::Progress), Origin::of(call));
        }
        match effect.action {
            Action::Created => {
                activity.count(as_cause(Class::Progress), Origin::of(call));
                authors.created(call, effect);
                self.aliases.observe(effect);
                duplicates.created(call, effect, activity.is_watching(call));
            }
            Action::Deleted => {
                activity.count(as_cause(Class::Progress), Origin::of(call));
                authors.deleted(effect);
                duplicates.deleted(call, effect);
                if let Some((object, state)) = objects.remove_entry(&self.key) {
                    self.finish_object(&object, &state, call.request.time);
                }
            }
            Action::Unchanged => state(objects, &self.key).retries.unchanged(call, activity),
            Action::Updated => {
                let object = state(objects, &self.key);
                let is_watching = activity.is_watching(call);
                let is_separate = is_watching && authors.updated(call, effect);
                let has_read = object.readers.contains(&call.identity);
                let update = Update { call, effect, is_watching, is_separate, has_read };
                object.readers.clear();
                object.retries.changed(call);
                let origin = object.contests.observe(&update, activity);
                let mut class = object.loops.observe(&update, activity);
                if let Some(class) = class {
                    activity.count(as_cause(class), origin);
                }
                if is_outside && loops::is_rollout(effect) {
                    class = object.rollouts.get_or_insert_default().observe(&update, outside_activity);
                }
                if let Some(class) = class.filter(|_| is_outside) {
                    outside_activity.count(as_cause(class), origin);
                }
            }
        }
    }

    /// Counts a write to the current object, and returns whether that object is in a long streak.
    fn extend_streak(&mut self, call: Call<'_>, effect: &Effect) -> bool {
        if call.request.builtin {
            return false;
        }
        let minimum = self.threshold * DOUBTFUL;
        let Some(prefix) = generated_prefix(effect) else { return self.run.streaks.count(call, &self.key, minimum) };
        self.run.streaks.count(call, &ObjectRef { name: format!("{prefix}*"), ..self.key.clone() }, minimum);
        false
    }

    /// Records the findings for an object that was deleted, or whose server stopped, at the time `end`.
    fn finish_object(&mut self, object: &ObjectRef, state: &ObjectState, end: i64) {
        let mut loops = state.loops.symptoms(self.threshold, end);
        if let Some(rollouts) = state.rollouts.as_ref().filter(|_| loops.is_empty()) {
            loops = rollouts.symptoms(self.threshold, end);
        }
        let contests = state.contests.symptoms(self.threshold, !loops.is_empty());
        // A contest is also a loop, and is the more specific finding.
        let repetitions = if contests.is_empty() { loops } else { contests };
        for symptom in repetitions.into_iter().chain(state.retries.symptoms(self.threshold)) {
            self.record(object, symptom);
        }
    }

    fn finish_run(&mut self) {
        let run = std::mem::take(&mut self.run);
        for (object, state) in &run.objects {
            self.finish_object(object, state, run.now);
        }
        for (object, symptom) in run.duplicates.symptoms() {
            self.record(&object, symptom);
        }
        self.busy_objects.extend(run.streaks.finish(run.now, &self.clients));
    }

    fn record(&mut self, object: &ObjectRef, symptom: Symptom) {
        if self.clients.selects(&symptom.clients) {
            self.findings.add(object, symptom, &self.clients);
        }
    }
}

fn state<'a>(objects: &'a mut HashMap<ObjectRef, ObjectState>, object: &ObjectRef) -> &'a mut ObjectState {
    objects.entry(object.clone()).or_default()
}

/// Returns whether an outside client's write failed for a reason other than an injected fault.
fn is_failed_write(request: &Request) -> bool {
    request.code >= 400
        && matches!(request.verb.as_str(), "create" | "update" | "patch" | "delete")
        && request.effects.is_empty()
        && !(request.builtin || is_injected_error(request) || is_periodic(&request.group, &request.resource))
}
