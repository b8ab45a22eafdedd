//! Predicts what garbage collection and the deletion guard would do. Writes nothing.

use client::Client;
use jiff::SignedDuration;
use keeper::internal::prune::{Guard, Rules};
use keeper::internal::removal::Verdict;
use object::{Value, map};

use super::change::{Action, Change, Effect};
use super::clusters::{Clusters, Unreadable};
use super::{Error, charts, diff, history, namespaced};
use crate::api::revision::Revision;
use crate::api::rollouts::Cause;
use crate::api::status::PRUNE_PENDING;
use crate::api::view::StatusView;
use crate::dispatch::located;
use crate::dispatch::write::Writer;
use crate::gc::Occasion;
use crate::gc::garbage::{Found, Garbage};
use crate::helm;
use crate::tracker::{Entry, Tracker, Trackers};
use crate::version::period;
use crate::version::removal::Renderer;

/// What the manager would do.
#[derive(Clone, Debug, Default)]
pub(super) struct Forecast {
    pub changes: Vec<Change>,
    /// A sentence for each operation of Helm, and for each object that the next version would move or hold.
    pub outlook: Vec<String>,
    /// The limits of the comparison.
    pub warnings: Vec<String>,
    /// A sentence for each deletion of data.
    pub losses: Vec<String>,
    /// Whether a new version has parts that cannot be compared in advance.
    pub is_uncertain: bool,
    /// Whether other Applications, or settings that are not visible, may prevent a deletion of data.
    pub is_pruning_uncertain: bool,
}

/// The version after whose success garbage is collected.
pub(super) struct Successor<'a> {
    /// The Application with its spec.
    pub application: &'a Value,
    pub revision: &'a str,
    /// Its objects, unless the current tracker already has them.
    pub entries: Option<Vec<Entry>>,
    /// The time for which the manager can still roll it back.
    pub period: Option<SignedDuration>,
}

/// Returns the guard of the Application `next`, with the rules that the manager has recorded.
pub(super) fn guard(trackers: &Trackers, next: &Value) -> Guard {
    Guard::of(&trackers.current.as_ref().map(Tracker::prune_rules).unwrap_or_default(), next)
}

impl Forecast {
    /// Returns the drift of a deployed Application, its postponed deletions, and the objects that its next version would move or hold.
    pub async fn of_deployed(
        client: &Client,
        clusters: Clusters<'_>,
        application: &Value,
        trackers: &Trackers,
        files: &[Value],
    ) -> Result<Self, Error> {
        let mut forecast = diff::uncorrected(clusters, application, trackers).await?;
        for release in charts::with_changed_values(client, application, trackers, files).await {
            forecast
                .outlook
                .push(format!("release {release} would be upgraded, because a valuesFrom source has changed"));
        }
        let (name, fleet) = (history::current(application), clusters.fleet);
        let revision = match Revision::fetch(client, application.namespace(), name).await {
            Err(error) if error.is_forbidden() => None,
            fetched => fetched?,
        };
        let (Some(revision), Some(current)) = (revision, &trackers.current) else { return Ok(forecast) };
        let (catalogue, _) = namespaced::catalogue(client, application.namespace(), files).await?;
        let renderer = Renderer { client, catalogue: &catalogue, fleet, actor: None };
        let reported = StatusView::of(application);
        let period = period::remainder(application, Some(&revision), Cause::Repetition, clock::now());
        if period::is_pending(&reported) {
            let (owner, policies) = (&client::cache::key(application), &diff::recorded_policies(application, current)?);
            let writer = Writer { fleet, owner, policies, orphans: false, actor: None };
            let mut deployed = application.clone();
            deployed.set_at(&["spec"], revision.spec());
            let successor = Successor { application: &deployed, revision: name, entries: None, period };
            Box::pin(forecast.add_garbage(&renderer, (clusters, writer), trackers.clone(), successor)).await?;
        }
        let Ok(today) = renderer.render(revision.application(), None, name).await else { return Ok(forecast) };
        let rules = current.prune_rules();
        let fate = if rules.is_enabled { "held" } else { "deleted" };
        for entry in current.entries.iter().filter(|entry| !entry.deleted && !today.contains(&entry.key())) {
            let object = located(entry);
            if let Some(namespace) = today.destination(&entry.key(), &current.entries) {
                let sentence = format!("{object} would move to namespace {namespace} with the next version");
                forecast.outlook.push(format!("{sentence}, and the old object would be {fate}"));
            } else if today.is_complete && rules.is_data(&entry.identity.object(), &entry.to_object()) {
                forecast
                    .outlook
                    .push(format!("{object} is no longer rendered, and would be {fate} with the next version"));
            }
        }
        Ok(forecast)
    }

    /// Adds the data that is deleted in order to be created again to the losses.
    pub fn add_recreations(&mut self, rules: &Rules) {
        for change in self.changes.iter().filter(|change| change.effect == Effect::Action(Action::Recreate)) {
            if change.before.as_ref().is_some_and(|live| rules.is_data(&change.entry.identity.object(), live)) {
                self.losses.push(format!("{} is deleted with its data, and created again", located(&change.entry)));
            }
        }
    }

    /// Adds the objects that would be pruned after a version has been rolled out.
    pub async fn add_garbage(
        &mut self,
        renderer: &Renderer<'_>,
        (clusters, writer): (Clusters<'_>, Writer<'_>),
        mut trackers: Trackers,
        Successor { application: next, revision, entries, period }: Successor<'_>,
    ) -> Result<(), Error> {
        let is_inferred = namespaced::are_inferred(&trackers);
        // Inferred trackers lack the objects of earlier charts.
        let pending = StatusView::of(next).message(PRUNE_PENDING).filter(|_| is_inferred);
        self.outlook.extend(pending.map(str::to_owned));
        let guard = guard(&trackers, next);
        if let Some(entries) = entries {
            let successor = Tracker { entries, metadata: map! { "name" => "next" }.into(), ..Tracker::default() };
            trackers.history.extend(trackers.current.replace(successor));
        }
        let found = Garbage::find(writer, &trackers, Occasion::Succeeded, &guard.rules).await;
        let mut garbage = found.map_err(|error| Error::Rejected(error.to_string()))?;
        renderer.explain(&mut garbage, &guard.rules, next, next, revision).await?;
        Box::pin(self.add_rivals(renderer, next, &mut garbage, &guard)).await?;
        let (verdicts, known) = (garbage.decide(&guard), self.changes.len());
        self.outlook.extend(helm::describe_uninstallations(next, &garbage, &verdicts));
        if let Some(period) = period.filter(|_| period::delays(&garbage, &verdicts)) {
            let period = SignedDuration::from_secs(period.as_secs().max(1));
            self.outlook.push(format!(
                "garbage collection deletes data or a release, so it would wait for {period:#} of the rollback period"
            ));
        }
        self.losses.extend(garbage.losses(&verdicts));
        let loses_data = garbage.items.iter().zip(&verdicts).any(|(item, it)| item.is_guarded() && it.is_deletion());
        for (item, verdict) in garbage.items.iter().zip(verdicts) {
            let entry = &item.entry;
            self.changes.extend(match (&item.found, verdict) {
                _ if item.tracker.is_none() => None,
                (Found::Gone, _) => None,
                // The status does not show that hooks belong to no version.
                (Found::Present(live), _) if is_inferred && live.annotation("helm.sh/hook").is_some() => None,
                (Found::Unreachable(why) | Found::Failed(why), _) => match (clusters.read(entry).await, verdict) {
                    (Err(Unreadable::NotVisible(why)), _) => Some(Change::bare(
                        entry,
                        Effect::NotVisible(format!("it may be deleted, because the version lacks it; {why}")),
                    )),
                    (_, Verdict::Hold(reason)) => Some(Change::bare(entry, Effect::Hold(reason))),
                    _ => Some(Change::unknown(entry, why.clone().into())),
                },
                (Found::Present(live), Verdict::Hold(reason)) => {
                    let claims = charts::lost_claims(entry, live, None);
                    let warn = |claim| {
                        format!(
                            "{} would be deleted too if you approve the deletion of {}",
                            located(claim),
                            located(entry)
                        )
                    };
                    self.warnings.extend(claims.iter().map(warn));
                    Some(Change::bare(entry, Effect::Hold(reason)))
                }
                (Found::Present(live), _) => Change::of_verdict(entry, live, verdict),
            });
        }
        if is_inferred && self.changes.len() > known {
            let warning = "the manager's settings for the deletion guard are not visible, so the defaults are assumed";
            self.warnings.push(warning.to_owned());
            self.is_pruning_uncertain |= loses_data;
        }
        Ok(())
    }

    /// Notes the Applications that are known to adopt data. If one only may, a deletion is shown, because that is the worse outcome.
    async fn add_rivals(
        &mut self,
        renderer: &Renderer<'_>,
        application: &Value,
        garbage: &mut Garbage,
        guard: &Guard,
    ) -> Result<(), Error> {
        let others = namespaced::applications(renderer.client, application.namespace());
        let rivals = renderer.find_rivals(application, others, garbage, guard).await?;
        let (certain, doubtful): (Vec<_>, Vec<_>) = rivals.into_iter().partition(|rival| rival.is_certain);
        for item in doubtful.iter().filter_map(|rival| garbage.items.get(rival.position)) {
            self.is_pruning_uncertain = true;
            let object = located(&item.entry);
            self.warnings.push(format!("{object} may stay instead, because another Application may want it"));
        }
        self.outlook.extend(garbage.note_rivals(certain));
        Ok(())
    }

    /// Returns the reason why the version is certain to fail. A part that was not compared, or a CRD that changes first, can make
    /// an object valid.
    pub fn rejection(&self) -> Option<String> {
        let changes_schema = self.changes.iter().any(|it| it.entry.identity.kind.kind == "CustomResourceDefinition");
        let is_certain = |change: &&Change| {
            change.is_rejected
                && !self.is_uncertain
                && !(changes_schema && change.entry.identity.kind.group.contains('.'))
        };
        self.changes.iter().filter(is_certain).find_map(|change| match &change.effect {
            Effect::Action(Action::Error(why)) => Some(format!("{} cannot be applied: {why}", located(&change.entry))),
            _ => None,
        })
    }

    /// Returns the forecast as a result.
    pub fn to_value(&self) -> Value {
        let is_unknown = |it: &Change| matches!(it.effect, Effect::NotVisible(_) | Effect::Action(Action::Error(_)));
        map! {
            "changes" => self.changes.iter().map(Change::to_value).collect::<Vec<_>>(),
            "outlook" => self.outlook.clone(),
            "uncertain" => self.is_uncertain || self.is_pruning_uncertain || self.changes.iter().any(is_unknown),
            "warnings" => self.warnings.clone(),
        }
        .into()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_recreation_of_data_is_a_loss() {
        for (kind, action, losses) in [
            ("PersistentVolumeClaim", Action::Recreate, 1),
            ("PersistentVolumeClaim", Action::Update, 0),
            ("Service", Action::Recreate, 0),
        ] {
            let live = Value::from(map! { "apiVersion" => "v1", "kind" => kind, "metadata" => map! { "name" => "a" } });
            let change = Change::new(&Entry::of(&live).unwrap(), action, Some(live), None);
            let mut forecast = Forecast { changes: Vec::from_iter(change), ..Forecast::default() };
            forecast.add_recreations(&Rules::default());
            assert_eq!(forecast.losses.len(), losses, "{kind}");
        }
    }
}
