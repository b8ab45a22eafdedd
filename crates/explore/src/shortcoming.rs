//! Decides whether the operator has finished its work in some undisturbed steps.

use crate::checks::Strictness;
use crate::evidence::{halted, is_ready, never_ready, problems};
use crate::recording::Course;
use crate::rig::Rejection;
use crate::state::{Checkpoint, Id, Object, Rules};
use crate::workloads::has_unready_pods;
use std::collections::BTreeSet;
use std::{fmt, slice};

/// A sign that the operator has stopped before the end of its work.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Shortcoming<'a> {
    /// A request has never succeeded.
    Rejected(&'a Rejection),
    /// The reconciliation of the resource with this name keeps failing.
    Failing { name: &'a str, awaits_pods: bool },
    /// A custom resource was not ready after any step.
    Unready { id: &'a Id, awaits_pods: bool },
    /// The operator no longer watches a resource.
    Unwatched(&'a str),
    /// The operator has no object of its own.
    Childless,
}

impl fmt::Display for Shortcoming<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Shortcoming::Rejected(request) => write!(f, "the server rejected {request}"),
            Shortcoming::Failing { name, .. } => {
                write!(f, "the log has a failed handler or a recurring \"Reconciler error\" for {name:?}")
            }
            Shortcoming::Unready { id, .. } => write!(f, "{id} never became ready"),
            Shortcoming::Unwatched(resource) => write!(f, "the operator does not watch {resource} again"),
            Shortcoming::Childless => f.write_str("the operator created no object"),
        }
    }
}

/// Returns the shortcomings at the end of some steps.
pub(crate) fn of<'a>(course: Course<'a>, rules: &Rules) -> BTreeSet<Shortcoming<'a>> {
    let awaits_pods = |name: &str| rules.has_pending_pods && has_requested_pods(course, name);
    let rejected = course.activities.last().into_iter().flat_map(|last| &last.unresolved).map(Shortcoming::Rejected);
    let failing = failing(course).into_iter().map(|name| Shortcoming::Failing { name, awaits_pods: awaits_pods(name) });
    let unready = never_ready(course.checkpoints, rules.strictness).into_iter();
    let unready = unready.map(|id| Shortcoming::Unready { id, awaits_pods: awaits_pods(&id.name) });
    let childless = course.children().is_empty().then_some(Shortcoming::Childless);
    let unwatched = course.activities.last().into_iter().flat_map(|last| &last.unwatched);
    let unwatched = unwatched.map(|resource| Shortcoming::Unwatched(resource));
    rejected.chain(failing).chain(unready).chain(unwatched).chain(childless).collect()
}

/// Returns the custom resources whose reconciliation has stopped in the last step, although their status does not report
/// that and no Pod is awaited. If `needs_response` is set, a status that stays at the previous generation shows that too,
/// and so does one that stays ready although the resource `fails_when_new`. If `is_independent_of_pods` is set, unready
/// Pods explain nothing.
pub(crate) fn silently_stopped(
    course: Course<'_>,
    needs_response: bool,
    is_independent_of_pods: bool,
    fails_when_new: impl Fn(&Id) -> bool,
) -> Vec<&Id> {
    let ([.., before, after], [.., earlier, last]) = (course.checkpoints, course.activities) else { return Vec::new() };
    let mut reporting = halted(before, problems(after));
    // A resource that was unready before says nothing about this step.
    let [was_unready, is_unready] =
        [before, after].map(|state| never_ready(slice::from_ref(state), Strictness::Strict));
    reporting.extend(&is_unready - &was_unready);
    let has_stopped = |object: &Object| {
        let is_failing = last.failing.contains(&object.id.name) && !earlier.failing.contains(&object.id.name);
        let was_current = before.objects.iter().any(|old| old.id == object.id && !old.has_outdated_status());
        let is_stale = was_current && object.has_outdated_status() || is_ready(object) && fails_when_new(&object.id);
        is_failing || (needs_response && is_stale)
    };
    let resources = after.objects.iter().filter(|object| object.id.builtin_kind().is_empty());
    let stopped = resources.filter(|object| has_stopped(object)).map(|object| &object.id);
    stopped.filter(|id| !reporting.contains(id) && (is_independent_of_pods || !has_unready_pods(after))).collect()
}

/// Returns whether a reconciliation keeps failing at the end of some steps, although no Pod is awaited.
pub(crate) fn fails_without_pods(course: Course<'_>) -> bool {
    !failing(course).is_empty() && !course.checkpoints.last().is_some_and(has_unready_pods)
}

/// Returns whether the operator has neither created an object nor reported a problem in some steps.
pub(crate) fn is_idle(course: Course<'_>) -> bool {
    course.children().is_empty() && course.checkpoints.last().is_none_or(|state| problems(state).is_empty())
}

/// Returns whether a custom resource is not ready, although it reports no problem and no Pod is awaited.
pub(crate) fn is_silently_unready(state: &Checkpoint, id: &Id) -> bool {
    state.objects.iter().any(|object| object.id == *id && !is_ready(object))
        && problems(state).iter().all(|(other, _)| *other != id)
        && !has_unready_pods(state)
}

/// Returns the names of the resources whose reconciliation keeps failing after a step, and gets no further in a later one.
/// Its deletion is no progress.
fn failing(course: Course<'_>) -> BTreeSet<&str> {
    let mut failing = BTreeSet::<&str>::new();
    for (activity, state) in course.activities.iter().zip(course.checkpoints) {
        let is_resource = |id: &Id| id.builtin_kind().is_empty() || activity.user_writes.iter().any(|it| it.id == *id);
        failing.retain(|name| {
            state.deleted.iter().any(|object| object.id.name == *name && is_resource(&object.id))
                || !activity.writes.iter().any(|write| state.belongs_to(&write.id, name))
        });
        failing.extend(activity.failing.iter().map(String::as_str));
    }
    failing
}

/// Returns whether the operator has requested Pods for which the resource with a name may wait. It can need those of
/// another kind, as the user of a database does, but not those of its own kind.
fn has_requested_pods(course: Course<'_>, name: &str) -> bool {
    let runs_pods = |id: &Id| id.is_workload() || id.builtin_kind() == "Pod";
    let owns_pods =
        |id: &Id| course.checkpoints.iter().any(|state| state.dependents(&[id].into()).into_iter().any(runs_pods));
    let lags = |id: &Id| !owns_pods(id) && course.resources().any(|other| other.has_kind_of(id) && owns_pods(other));
    let mut writes = course.activities.iter().skip(1).flat_map(|activity| &activity.writes);
    writes.any(|write| runs_pods(&write.id)) && !course.resources().any(|id| id.name == name && lags(id))
}
