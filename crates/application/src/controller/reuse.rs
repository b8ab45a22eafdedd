//! Decides what runs when the spec selects a revision that has run before.
//!
//! The digest of a revision does not cover its definitions, its chart or its Helm values. The same spec can therefore mean what
//! it meant then, as after a restore or a parent's rollback, or something new, as after a restart with a changed definition.

use object::{Value, map};
use runtime::internal::controller;

use super::Controller;
use super::edits::{annotating, patch_unless_edited};
use super::pass::Pass;
use super::resolve::Declared;
use super::restart::Restart;
use crate::api::error::Error;
use crate::api::kinds::APPLICATIONS;
use crate::api::revision::Revision;
use crate::api::rollouts::{Cause, Record};
use crate::api::{names, rollbacks};
use crate::merge::three_way::owner_of;
use crate::version::{Stopped, Version};

/// The use of an earlier revision.
pub(super) enum Reuse {
    /// It runs with the definitions that it has recorded.
    Recorded(Box<Declared>),
    /// It runs with the current definitions.
    Revision(Revision),
    /// The spec needs a new revision, so that the earlier one remains a target for rollbacks.
    Nothing,
}

impl Controller {
    /// Returns the use of the `known` revision of a version, or of another one with its digest.
    pub(super) async fn reuse(
        &self,
        pass: &Pass<'_>,
        version: &mut Version,
        known: Revision,
        revisions: &[Revision],
    ) -> Result<Reuse, Stopped> {
        let Pass { application, reported, .. } = pass;
        let is_running = reported.is_run_of(&known);
        version.load_components(&self.catalogue, !is_running).await.map_err(Stopped::at("Parsed"))?;
        let is_restart = Restart::of(application, self.now()).is_due(self.now());
        if is_running && !is_restart {
            return Ok(Reuse::Revision(known));
        }
        let mut equal =
            Vec::from_iter(revisions.iter().filter(|it| it.hash == known.hash && it.publish_version.is_empty()));
        equal.sort_by_cached_key(|it| (Record::of(&it.object).0.last().map(|entry| entry.started), it.number));
        let Some(latest) = equal.last() else { return Ok(Reuse::Revision(known)) };
        match reported.revision.as_ref().filter(|former| former.hash != known.hash) {
            Some(former) => self.follow_parent(pass, former, &equal).await.map_err(Stopped::at("Revision"))?,
            None if latest.before_restore().is_some() && !is_restart => {
                let recorded = self.as_last_run(application, version, latest).await?;
                return Ok(recorded
                    .map_or_else(|| Reuse::Revision(Revision::clone(latest)), |it| Reuse::Recorded(Box::new(it))));
            }
            None => {}
        }
        if !self.needs_health(application) {
            return Ok(Reuse::Revision(known));
        }
        let digest = version.definitions_digest();
        let fitting =
            equal.into_iter().rfind(|it| Record::of(&it.object).definitions().is_none_or(|last| last == digest));
        Ok(fitting.cloned().map_or(Reuse::Nothing, Reuse::Revision))
    }

    /// Returns the version that a workflow has to run in place of the `declared` one, if it only repeats a version that must not
    /// change. `cause` is that of a rollout that begins now.
    pub(super) async fn as_repeated(
        &self,
        application: &Value,
        declared: &Declared,
        stored: &Revision,
        cause: Option<Cause>,
    ) -> Result<Option<Declared>, Stopped> {
        let record = Record::of(&stored.object);
        let is_repeated =
            matches!(cause.or(record.0.last().map(|entry| entry.cause)), Some(Cause::Repetition | Cause::Values));
        let is_fixed =
            self.needs_health(application) || record.repeats_rollback(cause) || stored.before_restore().is_some();
        match is_repeated && is_fixed && !declared.version.is_recorded {
            true => self.as_last_run(application, &declared.version, stored).await,
            false => Ok(None),
        }
    }

    /// Returns the version that a revision has recorded, if it last ran with those definitions, and the `current` ones differ.
    async fn as_last_run(
        &self,
        application: &Value,
        current: &Version,
        stored: &Revision,
    ) -> Result<Option<Declared>, Stopped> {
        let record = Record::of(&stored.object);
        let Some(last) = record.definitions().filter(|last| *last != current.definitions_digest()) else {
            return Ok(None);
        };
        let revision = Revision::fetch(&self.client, application.namespace(), &stored.name).await;
        let Some(revision) = revision.map_err(Stopped::at("Revision"))? else { return Ok(None) };
        let version = Version::resolve(&self.catalogue, application, Some(&revision)).await?;
        if version.definitions_digest() != last {
            return Ok(None);
        }
        self.check_sources(application, &version).await.map_err(Stopped::at("Parsed"))?;
        Ok(Some(Declared { version, revision, is_runnable: false }))
    }

    /// Rolls a child Application back to the last of some revisions that has succeeded, if the rollback of its parent has
    /// restored their spec. The reconciliation is stale in that case.
    async fn follow_parent(&self, pass: &Pass<'_>, former: &Revision, candidates: &[&Revision]) -> Result<(), Error> {
        let application = pass.application;
        let target = candidates.iter().rfind(|it| it.has_ever_succeeded());
        let Some((owner, target)) = owner_of(application).zip(target) else { return Ok(()) };
        let (namespace, name) = owner.split_once('/').unwrap_or_default();
        let parent = self.client.api(&APPLICATIONS).find(namespace, name).await?.unwrap_or_default();
        let Some(rollback) = rollbacks::Record::all(&parent).into_iter().next() else { return Ok(()) };
        let is_followed =
            rollbacks::Record::all(application).iter().any(|own| own.time == rollback.time && own.to == target.name);
        if is_followed || application.label(names::APP_REVISION) != Some(&rollback.to) {
            return Ok(());
        }
        // Anyone can label an Application as a child, so it learns neither the user nor the reason of its parent.
        let record = rollbacks::Record {
            time: rollback.time,
            user: format!("application/{name}"),
            reason: "its parent was rolled back".to_owned(),
            from: former.name.clone(),
            to: target.name.clone(),
        };
        let mut recorded = Value::clone(application);
        record.add_to(&mut recorded);
        let pin = map! { names::ROLLBACK_TO => record.to, names::ROLLBACKS => recorded.annotation(names::ROLLBACKS) };
        patch_unless_edited(pass.object, application, annotating(pin)).await?;
        Err(controller::Error::Stale(pass.object.describe()).into())
    }
}
