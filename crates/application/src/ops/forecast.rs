//! Predicts what garbage collection and the deletion guard would do. Writes nothing.

use client::Client;
use keeper::internal::prune::{Guard, Reason, Verdict};
use object::{Value, map};

use super::diff::{self, Action, Diff};
use super::{Error, namespaced};
use crate::api::names;
use crate::api::revision::Revision;
use crate::dispatch::located;
use crate::dispatch::write::Writer;
use crate::gc::Occasion;
use crate::gc::garbage::{Found, Garbage};
use crate::multicluster::Fleet;
use crate::tracker::{Entry, Tracker, Trackers};
use crate::version::removal::Renderer;

/// A comparison, with the objects that would be held.
#[derive(Clone, Debug, Default)]
pub struct Forecast {
    /// The objects that would change.
    pub diff: Diff,
    /// A sentence for each object that would be held.
    pub held: Vec<String>,
}

impl Forecast {
    /// Returns the drift of a deployed Application, and the objects that its next version would move or hold.
    ///
    /// # Errors
    ///
    /// If its policies cannot be read, or a request to the control plane fails.
    pub async fn of_deployed(
        client: &Client,
        fleet: &Fleet,
        application: &Value,
        trackers: &Trackers,
        files: &[Value],
    ) -> Result<Self, Error> {
        let mut forecast = Forecast { diff: diff::drift(fleet, application, trackers).await?, held: Vec::new() };
        let name = application.str_at(&["status", "latestRevision", "name"]).unwrap_or_default();
        let revision = match Revision::fetch(client, application.namespace(), name).await {
            Err(error) if error.is_forbidden() => None,
            fetched => fetched?,
        };
        let (Some(revision), Some(current)) = (revision, &trackers.current) else { return Ok(forecast) };
        let (catalogue, _) = namespaced::catalogue(client, application.namespace(), files).await?;
        let renderer = Renderer { client, catalogue: &catalogue, fleet, actor: None };
        let Some(today) = renderer.render(revision.application(), None, name).await else { return Ok(forecast) };
        let rules = current.prune_rules();
        let fate = if rules.is_enabled { "held" } else { "deleted" };
        for entry in current.entries.iter().filter(|entry| !entry.deleted && !today.contains(&entry.key())) {
            let object = located(entry);
            if let Some(namespace) = today.destination(&entry.key(), &current.entries) {
                let sentence = format!("{object} would move to namespace {namespace} with the next version");
                forecast.held.push(format!("{sentence}, and the old object would be {fate}"));
            } else if today.is_complete && rules.bears_data(&entry.identity.object()) {
                forecast
                    .held
                    .push(format!("{object} is no longer rendered, and would be {fate} with the next version"));
            }
        }
        Ok(forecast)
    }

    /// Adds the objects that would be pruned after a version with the `desired` entries has been rolled out. `next` is
    /// the Application with the spec of that version.
    pub(super) async fn add_garbage(
        &mut self,
        renderer: &Renderer<'_>,
        writer: Writer<'_>,
        mut trackers: Trackers,
        desired: Vec<Entry>,
        (next, revision): (&Value, &str),
    ) -> Result<(), Error> {
        let guard = Guard::of(&trackers.current.as_ref().map(Tracker::prune_rules).unwrap_or_default(), next);
        let successor = Tracker { entries: desired, metadata: map! { "name" => "next" }.into(), ..Tracker::default() };
        trackers.history.extend(trackers.current.replace(successor));
        let mut garbage = Garbage::find(writer, &trackers, Occasion::Succeeded).await.map_err(Error::Rejected)?;
        renderer.explain(&mut garbage, &guard.rules, next, revision).await?;
        let decided = garbage.items.iter().zip(garbage.decide(&guard));
        for (item, verdict) in decided.filter(|(item, _)| item.tracker.is_some()) {
            let prediction = match (&item.found, verdict) {
                (Found::Gone, _) => continue,
                (_, Verdict::Hold(reason)) => {
                    let verb = if reason == Reason::Moved { "would move, and be held" } else { "would be held" };
                    self.held.push(format!("{} {verb}: {reason}", located(&item.entry)));
                    continue;
                }
                (Found::Unreachable(why) | Found::Failed(why), _) => Err(why.clone()),
                (Found::Present(_), Verdict::Release) => Ok(Some((Action::Orphan, None, None))),
                (Found::Present(live), Verdict::Delete) => Ok(Some((Action::Delete, Some(live.clone()), None))),
            };
            self.diff.add(&item.entry, prediction);
        }
        Ok(())
    }
}

/// Gives an inferred tracker the revision that the status reports.
pub(super) fn name_revision(trackers: &mut Trackers, application: &Value) {
    let name = application.str_at(&["status", "latestRevision", "name"]).filter(|_| namespaced::are_inferred(trackers));
    if let (Some(current), Some(name)) = (&mut trackers.current, name) {
        current.metadata.set_at(&["labels", names::APP_REVISION], name.into());
    }
}
