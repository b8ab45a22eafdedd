//! Derives the perturbations that can matter from undisturbed runs.

use crate::perturbation::{Fault, Perturbation, Point};
use crate::rig::{Activity, Write};
use crate::run::Recording;
use std::collections::BTreeSet;

/// Lower ranks are more likely to find something, and run first.
pub(crate) type Rank = usize;

/// Returns the perturbations of a sequence, given its undisturbed runs.
pub(crate) fn plan(runs: &[Recording]) -> Vec<(Rank, Perturbation)> {
    let mut planned = Vec::new();
    let Some(Recording { activities, .. }) = runs.first() else { return planned };
    for (step, activity) in activities.iter().enumerate() {
        // A step that writes nothing is a check or a pause, which means nothing if it comes early.
        let can_overlap = step > 0 && activities.get(step + 1).is_some_and(|next| !next.user_writes.is_empty());
        let mut add = |fault: Fault, alone: Option<Rank>, overlapped: Option<Rank>| {
            for (rank, early_step) in [(alone, false), (overlapped.filter(|_| can_overlap), true)] {
                planned.extend(rank.map(|rank| (rank, Perturbation { step, fault: fault.clone(), early_step })));
            }
        };
        let points = points(runs, step);
        for (index, (write, point)) in points.iter().enumerate() {
            let similar =
                points[..index].iter().filter(|(it, _)| (it.verb, &it.resource) == (write.verb, &write.resource));
            let rank = similar.count().min(3) + if write.resource.ends_with("/status") { 3 } else { 0 };
            let write = || point.clone();
            if step == 0 {
                add(Fault::Crash { write: write() }, Some(rank + 6), None);
                continue;
            }
            add(Fault::Crash { write: write() }, Some(rank), Some(rank + 1));
            add(Fault::LostResponse { write: write() }, Some(rank + 3), Some(rank + 4));
            add(Fault::InternalError { write: write() }, Some(rank + 3), None);
            add(Fault::Delay { write: write() }, None, Some(if index == 0 { 1 } else { rank + 4 }));
        }
        if step == 0 || activity.user_writes.is_empty() && activity.writes.is_empty() {
            continue;
        }
        add(Fault::Downtime {}, Some(1), Some(2));
        for resource in
            activity.notified.iter().filter(|it| runs.iter().all(|run| run.activities[step].notified.contains(*it)))
        {
            add(Fault::LateWatch { resource: Some(resource.clone()) }, Some(2), Some(3));
            add(Fault::ExpiredWatch { resource: Some(resource.clone()) }, Some(5), Some(4));
        }
        planned.extend(stale_restarts(&runs[0], step, &points));
    }
    planned
}

/// Returns the writes of a step that occur in every run.
fn points(runs: &[Recording], step: usize) -> Vec<(&Write, Point)> {
    let all = || runs.iter().map(|run| &run.activities[step].writes);
    let count = |writes: &[Write], point: &Point| writes.iter().filter(|write| write.matches(point)).count();
    let writes = &runs[0].activities[step].writes;
    let points = writes.iter().enumerate().filter_map(|(index, write)| {
        let object = all().all(|writes| writes.iter().any(|it| it.id == write.id)).then(|| write.id.path());
        let mut point = Point { verb: write.verb.to_owned(), resource: write.resource.clone(), object, nth: 0 };
        point.nth = count(&writes[..=index], &point);
        all().all(|writes| count(writes, &point) >= point.nth).then_some((write, point))
    });
    points.collect()
}

/// Returns the restarts with a view from the step `from`. A client that lists consistently never gets an older view.
fn stale_restarts(run: &Recording, from: usize, points: &[(&Write, Point)]) -> Vec<(Rank, Perturbation)> {
    let cached: BTreeSet<&String> = run.activities.iter().flat_map(|activity| &activity.cached).collect();
    let Activity { user_writes, .. } = &run.activities[from];
    let edited: BTreeSet<&String> = user_writes.iter().map(|write| &write.resource).collect();
    let mut resources: Vec<Option<String>> = edited.intersection(&cached).map(|it| Some((*it).clone())).collect();
    resources.extend((!cached.is_empty()).then_some(None));
    let mut views = vec![(2, from, None)];
    for (index, (write, point)) in points.iter().enumerate() {
        // A repeated deletion does harm once the name is in use again.
        let exists = |step: &usize| run.checkpoints[*step].objects.iter().any(|object| object.id == write.id);
        match (from..run.checkpoints.len()).find(exists).filter(|_| write.verb.starts_with("delete")) {
            Some(step) => views.push((0, step, Some(point))),
            None if index == 0 => views.push((3, (from + 1).min(run.checkpoints.len() - 1), Some(point))),
            None => {}
        }
    }
    let restarts = views.into_iter().flat_map(|(rank, step, before)| {
        let faults =
            resources.iter().map(move |it| Fault::StaleRestart { resource: it.clone(), from, before: before.cloned() });
        faults.map(move |fault| (rank, Perturbation { step, fault, early_step: false }))
    });
    restarts.collect()
}
