//! Finding or creating the revision of an Application's spec.

use client::events::EventType;
use object::{Value, map};
use runtime::internal::controller;

use super::Controller;
use super::edits::{annotating, patch_unless_edited};
use super::pass::Pass;
use super::reuse::Reuse;
use crate::api::error::Error;
use crate::api::hold::Hold;
use crate::api::kinds::REVISIONS;
use crate::api::revision::{self, Revision};
use crate::api::view::SpecView;

use crate::api::{digest, names};
use crate::definition::catalog::Known;
use crate::dispatch::lineage::descends_from;
use crate::render::Context;
use crate::version::{self, Stopped, Version, auto_updates, publish_version};

/// The version that an Application declares, with its revision.
pub(super) struct Declared {
    pub version: Version,
    pub revision: Revision,
    /// Whether everything that the workflow needs is loaded, and not only what health checks need.
    pub is_runnable: bool,
}

impl Declared {
    /// Returns the context of templates.
    pub fn context(&self) -> Context {
        self.version.context(&self.revision.name)
    }
}

impl Controller {
    /// Resolves the spec of an Application. A spec gets a revision only after it has been validated.
    pub(super) async fn declared(&self, pass: &Pass<'_>) -> Result<Declared, Stopped> {
        let (parsed, unrevised) = (Stopped::at::<Error>("Parsed"), Stopped::at::<Error>("Revision"));
        let application = pass.application;
        let revisions = self.known_revisions(pass).await.map_err(&unrevised)?;
        Box::pin(self.preserve_hold(pass, &revisions)).await.map_err(&unrevised)?;
        let pinned = version::pinned_revision(&self.client, application, &revisions).await;
        let pinned = pinned.map_err(Stopped::at("Revision"))?;
        self.expire_rollback(pass, pinned.as_ref(), &revisions).await.map_err(&unrevised)?;
        if let Some(revision) = pinned {
            let version = Version::resolve(&self.catalogue, application, Some(&revision)).await?;
            self.check_sources(application, &version).await.map_err(&parsed)?;
            return Ok(Declared { version, revision, is_runnable: false });
        }
        let (mut version, known) = self.unpinned(pass, &revisions).await?;
        for warning in &version.warnings {
            self.record_event(application, EventType::Warning, "GlobalPolicyFailed", warning);
        }
        let known = match known {
            Some(known) => match Box::pin(self.reuse(pass, &mut version, known, &revisions)).await? {
                Reuse::Recorded(declared) => return Ok(*declared),
                Reuse::Revision(revision) => Some(revision),
                Reuse::Nothing => None,
            },
            None => None,
        };
        if let Some(revision) = known.clone().filter(|revision| pass.reported.is_run_of(revision)) {
            self.check_sources(application, &version).await.map_err(&parsed)?;
            return Ok(Declared { version, revision, is_runnable: false });
        }
        self.make_runnable(application, &mut version, true).await.map_err(&parsed)?;
        version.validate().map_err(Stopped::at("Parsed"))?;
        if SpecView::of(application).policies.iter().any(|policy| policy.kind == "debug") {
            let message = "the debug policy has no effect; use `stanchion app dry-run` to inspect rendered objects";
            self.record_event(application, EventType::Warning, "PolicySkipped", message);
        }
        for warning in version.placement_warnings() {
            self.record_event(application, EventType::Warning, "PlacementWarning", &warning);
        }
        for warning in version.meaning_warnings() {
            self.record_event(application, EventType::Warning, "ChangedMeaning", &warning);
        }
        let revision = match known {
            Some(revision) => revision,
            None => self.create_revision(pass, &version, &revisions).await.map_err(&unrevised)?,
        };
        Ok(Declared { version, revision, is_runnable: true })
    }

    /// Loads the definitions of the steps, and the objects that components refer to.
    pub(super) async fn make_runnable(
        &self,
        application: &Value,
        version: &mut Version,
        is_new: bool,
    ) -> Result<(), Error> {
        version.load_definitions(&self.catalogue, is_new).await?;
        self.check_sources(application, version).await?;
        self.unseal_referred(application, version).await?;
        // An Application must not reveal objects that its author may not read.
        let actor = self.fleet.actor_of(application);
        version
            .definitions
            .load_referred(&self.fleet, actor.as_ref(), application.namespace(), &version.components)
            .await
    }

    /// Resolves the spec against the current definitions, and finds the revision that holds the result.
    async fn unpinned(&self, pass: &Pass<'_>, revisions: &[Revision]) -> Result<(Version, Option<Revision>), Stopped> {
        let Pass { application, reported, .. } = pass;
        let mut version = Version::resolve(&self.catalogue, application, None).await?;
        if auto_updates(application) {
            version.load_components(&self.catalogue, false).await.map_err(Stopped::at("Parsed"))?;
            let both = map! { "declared" => version.hash.as_str(), "definitions" => version.definitions.digest() };
            version.hash = digest::hex(&both.into());
        }
        if !publish_version(application).is_empty() {
            return Ok((version, None));
        }
        // The status is enough, even if the revision was deleted.
        if let Some(revision) = reported.revision.clone().filter(|it| it.hash == version.hash && reported.is_run_of(it))
        {
            return Ok((version, Some(revision)));
        }
        let latest = reported.revision.as_ref().map_or("", |revision| &revision.name);
        // KubeVela does not label its revisions with the namespace. With `autoUpdate`, the digest covers the built-in
        // definitions, which differ between releases.
        let is_foreign = |it: &&Revision| {
            it.publish_version.is_empty()
                && (it.object.label(names::APP_NAMESPACE).is_none() || auto_updates(application))
        };
        if revisions.iter().filter(is_foreign).any(|revision| revision.name == latest) {
            let inherited = match Revision::fetch(&self.client, application.namespace(), latest).await {
                // A damaged revision must not block new versions.
                Err(client::Error::Content(_)) => None,
                fetched => fetched.map_err(Stopped::at("Revision"))?,
            };
            if let Some(revision) = inherited.filter(|revision| version.is_held_by(application, revision)) {
                return Ok((version, Some(revision)));
            }
        }
        let found = revision::find(revisions, &version.hash, "").ok().cloned();
        Ok((version, found))
    }

    /// Removes the rollback annotation when the spec has been edited, or when the rollback is complete and the spec
    /// selects the same revision without it. An edit also removes a hold, and a publish version that the rollback has added.
    async fn expire_rollback(
        &self,
        pass: &Pass<'_>,
        pinned: Option<&Revision>,
        revisions: &[Revision],
    ) -> Result<(), Error> {
        if let Some(hold) = Hold::of(pass.application)
            && !Box::pin(self.has_new_references(pass, &hold, revisions)).await?
        {
            return Ok(());
        }
        if pass.application.annotation(names::HOLD).is_some() {
            // A later return to the same spec is a new attempt.
            patch_unless_edited(pass.object, pass.application, annotating(map! { names::HOLD => Value::Null })).await?;
            return Err(controller::Error::Stale(pass.object.describe()).into());
        }
        let Some(target) = pass.application.annotation(names::ROLLBACK_TO) else { return Ok(()) };
        let mut annotations = map! { names::ROLLBACK_TO => Value::Null };
        let pinned = pinned.filter(|pinned| pinned.name == target);
        let published = pinned.filter(|pinned| !pinned.publish_version.is_empty());
        if let Some(published) = published {
            if version::has_spec_of(pass.application, published) {
                return Ok(());
            }
            annotations.insert(names::PUBLISH_VERSION, Value::Null);
        } else if let Some(pinned) = pinned {
            Box::pin(self.close_values_version(pass, pinned, revisions)).await?;
            let has_run = pass.reported.run.is_over() && pass.reported.is_run_of(pinned);
            if !has_run || version::rollback_replaces_edit(pass.application, pinned) {
                return Ok(());
            }
            let selected = self.unpinned(pass, revisions).await.ok().and_then(|(_, revision)| revision);
            if selected.is_none_or(|selected| selected.name != target) {
                return Ok(());
            }
        }
        // An edit in the meantime may be another rollback.
        patch_unless_edited(pass.object, pass.application, annotating(annotations)).await?;
        // The status must not report the pinned version for the edited spec.
        published.map_or(Ok(()), |_| Err(controller::Error::Stale(pass.object.describe()).into()))
    }

    /// Counts another change of the values after a rollback to earlier ones. The end of the pin then creates a version, which can
    /// be rolled back by itself, and does not deploy other values under the name of one that has failed.
    async fn close_values_version(
        &self,
        pass: &Pass<'_>,
        pinned: &Revision,
        revisions: &[Revision],
    ) -> Result<(), Error> {
        let application = pass.application;
        if pinned.application().annotation(names::VALUES_REVISION) == application.annotation(names::VALUES_REVISION) {
            return Ok(());
        }
        let selected = self.unpinned(pass, revisions).await.ok().and_then(|(_, revision)| revision);
        if selected.is_none_or(|selected| selected.name == pinned.name) {
            return Ok(());
        }
        let annotations = map! { names::VALUES_REVISION => super::values::next_count(application) };
        patch_unless_edited(pass.object, application, annotating(annotations)).await?;
        Err(controller::Error::Stale(pass.object.describe()).into())
    }

    /// Returns whether the unchanged spec of a held Application declares another version, as after an edit of its Policy. An
    /// object that the Application writes itself does not count, because the rollback has changed it.
    async fn has_new_references(&self, pass: &Pass<'_>, hold: &Hold, revisions: &[Revision]) -> Result<bool, Error> {
        let declared = revisions.iter().find(|it| it.name == hold.declared && it.publish_version.is_empty());
        let Some(declared) = declared.filter(|_| publish_version(pass.application).is_empty()) else {
            return Ok(false);
        };
        // An invalid version ends no hold.
        let Ok((version, _)) = self.unpinned(pass, revisions).await else { return Ok(false) };
        if version.hash == declared.hash {
            return Ok(false);
        }
        let declared = Revision::fetch(&self.client, pass.application.namespace(), &declared.name).await?;
        let declared = declared
            .filter(|it| version::has_spec_of(pass.application, it) && !version.is_held_by(pass.application, it));
        let Some(declared) = declared else { return Ok(false) };
        let recorded = Known::read(&declared.object);
        let changed = version.definitions.changed_since(&recorded);
        let owner = client::cache::key(pass.application);
        for object in &changed {
            if !descends_from(&self.client, &owner, Value::clone(object)).await? {
                return Ok(true);
            }
        }
        Ok(changed.is_empty())
    }

    /// Returns the revisions of an Application, including those it names that the cache does not have yet.
    async fn known_revisions(&self, Pass { application, reported, .. }: &Pass<'_>) -> Result<Vec<Revision>, Error> {
        let cached = self.revisions(application);
        let target = version::rollback_target(application);
        let named = [reported.revision.as_ref().map(|it| it.name.as_str()), target.as_deref()];
        if named.into_iter().flatten().all(|name| cached.iter().any(|revision| revision.name == name)) {
            return Ok(cached);
        }
        Ok(Revision::list(&self.client, application).await?)
    }

    async fn create_revision(
        &self,
        Pass { application, reported, .. }: &Pass<'_>,
        version: &Version,
        known: &[Revision],
    ) -> Result<Revision, Error> {
        let numbers = known.iter().chain(&reported.revision).map(|revision| revision.number);
        let number = numbers.fold(revision::last_number(application), i64::max);
        let mut source = Value::clone(application);
        source.get_mut("spec").into_iter().for_each(crate::api::spec::name_policies);
        let mut object = revision::new(&source, number.saturating_add(1), &version.hash, version.definitions.to_map());
        if application.annotation(names::AUTO_REVISION) == Some("true") {
            object.set_at(&["metadata", "annotations", names::SPEC_HASH], version.spec_hash.as_str().into());
        }
        self.seal_referred(application, &mut object).await?;
        let api = self.client.api(&REVISIONS);
        let created = match api.create(application.namespace(), &object).await {
            // An interrupted reconciliation may have created it.
            Err(error) if error.is_already_exists() => api.get(application.namespace(), object.name()).await,
            created => created,
        };
        let is_same = |it: &Revision| it.hash == version.hash && it.publish_version == publish_version(application);
        let taken = || Error::Invalid(format!("ApplicationRevision {} already holds another version", object.name()));
        Revision::read(created?).filter(is_same).ok_or_else(taken)
    }
}

impl Pass<'_> {
    /// Records the highest revision number in the Application. If that is restored before its revisions, a new revision then
    /// takes none of their names.
    pub async fn record_number(&self, revision: &Revision) -> Result<(), Error> {
        let raise = |latest: &Value| {
            revision::is_unrecorded(latest, revision.number)
                .then(|| annotating(map! { names::LAST_REVISION => revision.number.to_string() }))
        };
        Ok(self.object.patch(raise).await?)
    }
}

/// Returns the value of `status.workflow.appRevision` for a revision.
pub(super) fn run_key(revision: &Revision) -> &str {
    if revision.publish_version.is_empty() { &revision.name } else { &revision.publish_version }
}
