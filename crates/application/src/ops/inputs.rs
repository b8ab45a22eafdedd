//! Finds out whether an Application has deployed the objects that were applied with it. They are not part of its generation.

use client::{Client, Patch, PatchParams};
use object::{Value, map};

use super::{Error, history, namespaced, resources};
use crate::api::hold::Hold;
use crate::api::kinds::APPLICATIONS;
use crate::api::metadata::Object;
use crate::api::revision::Revision;
use crate::api::values::{ReleaseValues, Report};
use crate::api::view::StatusView;
use crate::api::{names, status};
use crate::definition::catalog::Known;
use crate::helm::{self, Previewer, declared_values};
use crate::merge::three_way::owner_of;
use crate::version::{auto_updates, publish_version};

/// Returns the object among `applied` that has changed since a revision of an Application recorded it.
pub(super) async fn outdated_reference(
    client: &Client,
    application: &Value,
    revision: &str,
    applied: &[Value],
) -> Result<Option<String>, Error> {
    let is_versioned = |object: &&Value| match object.kind() {
        "Policy" | "Workflow" => true,
        "ComponentDefinition" | "TraitDefinition" => auto_updates(application),
        _ => false,
    };
    let mut candidates = applied.iter().filter(is_versioned).peekable();
    if candidates.peek().is_none() || revision.is_empty() {
        return Ok(None);
    }
    let Some(revision) = Revision::fetch(client, application.namespace(), revision).await? else { return Ok(None) };
    let known = Known::read(&revision.object);
    let changed = candidates.find(|object| known.is_outdated_by(object));
    Ok(changed.map(|object| format!("{} {}", object.kind(), object.name())))
}

/// Returns whether applying `files` with an unchanged spec would end the hold of the `live` Application. Writes nothing.
pub(super) async fn would_end_hold(client: &Client, live: &Value, hold: &Hold, files: &[Value]) -> Result<bool, Error> {
    if !publish_version(live).is_empty() {
        return Ok(false);
    }
    let held = match Report::of(live) {
        Some(report) => report.releases,
        None => ReleaseValues::held(&resources::trackers(client, live).await?),
    };
    let stored = Previewer { files, installation: None }.stored_files();
    for release in held {
        if release.load(client, &stored, live.namespace()).await.is_ok_and(|digest| digest != release.observed) {
            return Ok(true);
        }
    }
    Ok(outdated_reference(client, live, &hold.declared, files).await?.is_some())
}

/// The state of the Helm values that a command has requested. A later variant takes precedence. The texts name the sources.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Standing {
    /// They are those of the reported run.
    Current,
    /// A publish version may retain earlier ones, but the user cannot read all sources.
    Unknown(String),
    /// A rollback or a publish version retains earlier ones.
    Retained(String),
    /// The manager has yet to act on them.
    Outdated,
    /// They cannot be loaded for this reason.
    Invalid(String),
    /// A source has changed since.
    Superseded(String),
}

/// The manager's reaction to changed values.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Reaction {
    Deploy,
    EndHold,
    Ignore,
}

/// The requested values of a release.
#[derive(Clone, Debug)]
enum Wanted {
    Digest(String),
    Invalid(String),
    /// A user may deploy with values that only the Application can read.
    Unreadable,
}

/// What a command knows about the sources of a release.
#[derive(Clone, Debug)]
struct Facts {
    reaction: Reaction,
    wanted: Wanted,
    /// Whether the command has applied one of them.
    is_applied: bool,
    /// Whether one is no longer as the command left it.
    is_changed: bool,
    /// Whether the manager has read them since the command notified it.
    is_acknowledged: bool,
}

impl Facts {
    fn standing(self, release: &ReleaseValues) -> Standing {
        match (self.reaction, self.wanted) {
            // Setting an earlier publish version asks for its values.
            (Reaction::Ignore, _) if !self.is_applied => Standing::Current,
            (Reaction::Ignore, Wanted::Digest(digest)) if digest == release.deployed => Standing::Current,
            (Reaction::Ignore, Wanted::Unreadable) => Standing::Unknown(release.describe()),
            (Reaction::Ignore, _) => Standing::Retained(release.describe()),
            (Reaction::Deploy, _) if self.is_changed => Standing::Superseded(release.describe()),
            (_, Wanted::Digest(digest)) if digest != release.observed => Standing::Outdated,
            (Reaction::EndHold, _) => Standing::Current,
            (_, Wanted::Invalid(why)) => Standing::Invalid(why),
            (_, Wanted::Unreadable) if self.is_applied && !self.is_acknowledged => Standing::Outdated,
            (_, Wanted::Digest(digest)) if digest != release.deployed => Standing::Retained(release.describe()),
            (_, Wanted::Digest(_) | Wanted::Unreadable) => Standing::Current,
        }
    }
}

/// The sources of Helm values as a command has left them.
#[derive(Clone, Debug)]
pub(super) struct RequestedValues {
    /// The objects that it has applied, latest first, and then the other sources as it first read them.
    objects: Vec<Value>,
    /// The number of applied objects.
    applied: usize,
    /// The report after which it last notified the manager.
    announced: Option<Vec<ReleaseValues>>,
}

impl RequestedValues {
    pub fn new(applied: &[Value]) -> Self {
        RequestedValues { objects: applied.iter().rev().cloned().collect(), applied: applied.len(), announced: None }
    }

    /// Compares the values with the manager's report on an Application, and notifies the manager if it has not seen them.
    pub async fn compare(&mut self, client: &Client, application: &Value) -> Result<Standing, Error> {
        let reaction = match Hold::of(application) {
            _ if !publish_version(application).is_empty() => Reaction::Ignore,
            Some(_) => Reaction::EndHold,
            None => Reaction::Deploy,
        };
        let Some(report) = self.report(client, application).await? else { return Ok(Standing::Outdated) };
        let is_acknowledged =
            self.announced.is_some() && application.annotation(names::VALUES_APPLIED) == Some(&report.acknowledged);
        let mut standing = Standing::Current;
        for release in &report.releases {
            let is_changed = self.is_changed(client, release).await?;
            let wanted = match release.load(client, &self.objects, application.namespace()).await {
                Ok(digest) => Wanted::Digest(digest),
                Err(helm::Error::Cluster(error)) if error.is_forbidden() => Wanted::Unreadable,
                Err(helm::Error::Cluster(error)) => return Err(error.into()),
                Err(error) => Wanted::Invalid(error.to_string()),
            };
            let is_applied = self.applied().any(|object| release.sources.iter().any(|source| source.is_in(object)));
            standing =
                standing.max(Facts { reaction, wanted, is_applied, is_changed, is_acknowledged }.standing(release));
        }
        let is_unseen = matches!(standing, Standing::Outdated | Standing::Invalid(_));
        if is_unseen && self.announced.as_ref() != Some(&report.releases) {
            announce(client, application).await?;
            self.announced = Some(report.releases);
        }
        // The manager may already be deploying other values.
        let is_unpinned = report.is_pinned && application.annotation(names::ROLLBACK_TO).is_none();
        let is_due = reaction == Reaction::Deploy
            && (is_unpinned || status::condition(application, status::VALUES_CHANGED).is_some());
        Ok(if is_due { standing.max(Standing::Outdated) } else { standing })
    }

    fn applied(&self) -> impl Iterator<Item = &Value> {
        self.objects.iter().take(self.applied)
    }

    /// Returns whether a source of a release has other values than the command left in it.
    async fn is_changed(&mut self, client: &Client, release: &ReleaseValues) -> Result<bool, Error> {
        let mut is_changed = false;
        for source in &release.sources {
            let live = match client.api(&source.resource()).find(&source.namespace, &source.name).await {
                Err(error) if error.is_forbidden() => continue,
                found => found?,
            };
            match self.objects.iter().find(|object| source.is_in(object)) {
                Some(left) => is_changed |= source.values(Some(left)).ok() != source.values(live.as_ref()).ok(),
                // The rollout itself may write a source that an Application manages.
                None => self.objects.extend(live.filter(|live| owner_of(live).is_none())),
            }
        }
        Ok(is_changed)
    }

    /// Returns the report that belongs to a status, unless that status is already outdated.
    ///
    /// A status without the identity of its run was pruned by KubeVela's CRD, or written by an earlier release. The report is
    /// then derived from the trackers, once the run has ended.
    async fn report(&self, client: &Client, application: &Value) -> Result<Option<Report>, Error> {
        let (run, is_held) = (StatusView::of(application).run, Hold::of(application).is_some());
        let reported = Report::of(application);
        if reported.is_some() || status::run_id(run.source).is_some() || !run.is_finished && !is_held {
            return Ok(Some(reported.unwrap_or_default()));
        }
        let trackers = resources::trackers(client, application).await?;
        let is_applied = |source: &helm::ValuesReference| {
            let id = (&*source.resource.kind, source.namespace.as_str(), source.name.as_str());
            self.applied().any(|object| (object.kind(), object.namespace(), object.name()) == id)
        };
        if namespaced::are_inferred(&trackers) && declared_values(application).iter().any(is_applied) {
            let why =
                "the status does not report the Helm values, so that requires permission to list ResourceTrackers";
            return Err(Error::Rejected(format!("failed to check whether the values are deployed: {why}")));
        }
        if is_held {
            return Ok(Some(Report { releases: ReleaseValues::held(&trackers), ..Report::default() }));
        }
        let own = trackers.iter().filter(|it| it.label(names::APP_REVISION) == history::current(application));
        let own = own.max_by_key(|tracker| tracker.position());
        let releases = own.map(|own| ReleaseValues::all(own, trackers.root.as_ref())).unwrap_or_default();
        let latest = super::get(client, application.namespace(), application.name()).await?;
        let is_same_status = latest.resource_version() == application.resource_version();
        let pin = StatusView::of(application).condition(status::EDIT_PINNED);
        let is_pinned = pin.is_some_and(|pin| pin.reason == status::ROLLBACK_PIN);
        Ok(is_same_status.then(|| Report { releases, is_pinned, ..Report::default() }))
    }
}

/// Makes the manager read the values now. It does not watch them, so it would only do so at its next resync.
async fn announce(client: &Client, application: &Value) -> Result<(), Error> {
    let annotations = map! { names::VALUES_APPLIED => clock::now().to_string() };
    let patch = Patch::Merge(map! { "metadata" => map! { "annotations" => annotations } }.into());
    client
        .api(&APPLICATIONS)
        .patch(application.namespace(), application.name(), &patch, &PatchParams::default())
        .await?;
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;
    use Reaction::{Deploy, EndHold, Ignore};
    use Standing::{Current, Invalid, Outdated, Retained, Superseded, Unknown};

    #[test]
    fn only_deployed_and_unchanged_values_are_current() {
        let none = String::new;
        for (reaction, wanted, [observed, deployed], flags, expected) in [
            (Deploy, "1", ["1", "1"], "", Current),
            (Deploy, "2", ["1", "1"], "", Outdated),
            (Deploy, "2", ["2", "1"], "", Retained(none())),
            (Deploy, "1", ["2", "1"], "applied", Outdated),
            (Deploy, "1", ["1", "1"], "changed", Superseded(none())),
            (Deploy, "invalid", ["1", "1"], "", Invalid(none())),
            (Deploy, "unreadable", ["1", "1"], "", Current),
            (Deploy, "unreadable", ["1", "1"], "applied", Outdated),
            (Deploy, "unreadable", ["1", "1"], "applied acknowledged", Current),
            (EndHold, "1", ["1", ""], "applied", Current),
            (EndHold, "invalid", ["1", ""], "applied", Current),
            (EndHold, "2", ["1", ""], "", Outdated),
            (Ignore, "2", ["2", "1"], "", Current),
            (Ignore, "2", ["2", "1"], "applied", Retained(none())),
            (Ignore, "1", ["2", "1"], "applied changed", Current),
            (Ignore, "unreadable", ["1", "1"], "applied", Unknown(none())),
        ] {
            let wanted = match wanted {
                "invalid" => Wanted::Invalid(none()),
                "unreadable" => Wanted::Unreadable,
                digest => Wanted::Digest(digest.to_owned()),
            };
            let [is_applied, is_changed, is_acknowledged] =
                ["applied", "changed", "acknowledged"].map(|flag| flags.contains(flag));
            let facts = Facts { reaction, wanted, is_applied, is_changed, is_acknowledged };
            let release =
                ReleaseValues { observed: observed.into(), deployed: deployed.into(), ..ReleaseValues::default() };
            assert_eq!(facts.clone().standing(&release), expected, "{facts:?} {release:?}");
        }
    }
}
