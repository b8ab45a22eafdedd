//! Creates DefinitionRevisions as definitions change, and deletes the surplus ones.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use client::{Change, ListParams};
use object::{Value, map};

use super::Controller;
use super::edits::annotating;
use crate::api::kinds::DEFINITION_REVISIONS;
use crate::api::metadata::Object;
use crate::api::names::LAST_REVISION;
use crate::api::revision::is_unrecorded;
use crate::api::spec::{bare, components, text, versioned};
use crate::api::view::SpecView;
use crate::definition::catalog::SYSTEM_NAMESPACE;
use crate::definition::kind::DefinitionKind;
use crate::definition::revisions::{DefinitionRevision, holds, new, revision_name, revision_of, surplus, version_of};
use crate::definition::{schema_config_map, validate, workload};
use crate::render::schematic::Schematic;
use runtime::internal::controller::{Error, Handle, Live, ignore_gone};
use runtime::runner::Reconciler;
use runtime::status::is_deleted;

/// Creates a revision of each version of each definition. Its keys include the kind, and it owns the `Synced` condition.
pub(super) struct Revisions(pub Arc<Controller>);

impl Revisions {
    /// Retains a named version that a change replaces. Applications can select it, however briefly it was current.
    pub fn note_replaced(&self, key: &str, change: &Change) {
        let (Some(old), Some(new)) = (&change.old, &change.new) else { return };
        let Ok(Some(version)) = version_of(old) else { return };
        let is_stored = old.str_at(&["status", "latestRevision", "name"]) == Some(&revision_name(old.name(), version));
        if !is_stored && version_of(new).ok() != Some(Some(version)) {
            let mut memory = self.0.memory.lock();
            let replaced = memory.replaced.entry(key.to_owned()).or_default();
            replaced.push(old.clone());
            replaced.drain(..replaced.len().saturating_sub(self.0.options.definition_revision_limit));
        }
    }

    fn forget_replaced(&self, key: &str, old: &Arc<Value>) {
        let replaced = &mut self.0.memory.lock().replaced;
        let Some(pending) = replaced.get_mut(key) else { return };
        pending.retain(|it| !Arc::ptr_eq(it, old));
        if pending.is_empty() {
            replaced.remove(key);
        }
    }

    /// The revisions that applications name, in the form in which they are called.
    fn used(&self) -> BTreeSet<String> {
        let mut used = BTreeSet::new();
        let mut add = |kind: &str| {
            if let (name, Some(version)) = versioned(kind) {
                used.insert(revision_name(name, version));
            }
        };
        for application in self.0.applications.list() {
            for component in components(&application).unwrap_or_default() {
                add(&component.kind);
                component.traits.iter().for_each(|attached| add(&attached.kind));
            }
            for part in [&["spec", "policies"][..], &["spec", "workflow", "steps"]] {
                let all = application.at(part).and_then(Value::as_array).unwrap_or_default();
                all.iter().for_each(|one| add(&text(one, "type")));
            }
        }
        used
    }

    /// Stores one version of the definition of `object`.
    async fn reconcile(&self, of: DefinitionKind, object: &Handle, definition: &Value) -> Result<(), Error> {
        let client = &self.0.client;
        let (namespace, name) = (definition.namespace(), definition.name());
        let api = client.api(&DEFINITION_REVISIONS);
        let params = ListParams { label_selector: format!("{}={name}", of.label()), ..ListParams::default() };
        let stored = Live::list(&api, namespace, &params).await?;
        let known: Vec<DefinitionRevision> = stored.iter().map(|it| DefinitionRevision::read(it)).collect();
        let same: Vec<&str> = stored.iter().filter(|it| holds(of, it, definition)).map(|it| it.name()).collect();
        let patch = match revision_of(definition, &known, &same) {
            Ok((revision, is_new)) => {
                let schema = Schematic::of(definition).and_then(|schematic| schematic.parameter_schema());
                if is_new {
                    let held = self.with_confinement(of, definition).await?;
                    match api.create(namespace, &new(of, &held, &revision)).await {
                        // Another definition of that name, but of another kind, has it.
                        Err(error) if error.is_already_exists() => {
                            return self.write_status(object, condition(false, &error.to_string())).await;
                        }
                        made => drop(made?),
                    }
                }
                let raise = |latest: &Value| {
                    is_unrecorded(latest, revision.number)
                        .then(|| annotating(map! { LAST_REVISION => revision.record() }))
                };
                object.patch(raise).await?;
                let surplus = surplus(&known, &revision.name, self.0.options.definition_revision_limit, &self.used());
                for revision in stored.iter().filter(|revision| surplus.contains(&revision.name())) {
                    revision.delete(None).await?;
                }
                let latest = map! {
                    "name" => revision.name.as_str(),
                    "revision" => revision.number,
                    "revisionHash" => revision.hash.as_str(),
                };
                let problem = validate(definition).err();
                let mut status = condition(problem.is_none(), problem.as_deref().unwrap_or_default());
                if let Ok(schema) = &schema {
                    for owner in [definition, &api.get(namespace, &revision.name).await?] {
                        schema_config_map::publish(client, of, owner, schema).await?;
                    }
                    status.insert("configMapRef", schema_config_map::name(of, name));
                }
                status.insert("latestRevision", latest);
                status
            }
            Err(why) => condition(false, &why.to_string()),
        };
        self.write_status(object, patch).await
    }

    /// Returns a definition with the label of confinement unless it is trusted, so that its revision is not trusted either.
    async fn with_confinement(&self, of: DefinitionKind, definition: &Value) -> Result<Value, Error> {
        let is_trusted = match self.0.fleet.is_trusted(&of.resource(), definition, "").await.map_err(Error::from) {
            // It has been replaced, and has no record.
            Err(error) if error.is_race() => false,
            verified => verified?,
        };
        let mut definition = definition.clone();
        if !is_trusted {
            definition.set_at(&["metadata", "labels", runtime::internal::confinement::CONFINED], "true".into());
        }
        Ok(definition)
    }

    /// Writes the fields of a definition's status that have changed.
    async fn write_status(&self, object: &Handle, status: object::Map) -> Result<(), Error> {
        let now = jiff::Timestamp::from_second(self.0.now().as_second()).unwrap_or_default();
        let build = |latest: &Value| {
            let mut status = status.clone();
            status.retain(|key, value| match latest.at(&["status", key]) {
                Some(stored) if key == "conditions" => timeless(stored) != *value,
                stored => stored != Some(&*value),
            });
            for condition in status.get_mut("conditions").and_then(Value::as_array_mut).into_iter().flatten() {
                condition.set_at(&["lastTransitionTime"], now.to_string().into());
            }
            (!status.is_empty()).then(|| map! { "status" => status }.into())
        };
        ignore_gone(object.patch_status(build).await)
    }
}

/// Returns whether an Application may use a PolicyDefinition that was created, changed or deleted.
pub(super) fn concerns(application: &Value, change: &Change) -> bool {
    let names = |name| SpecView::of(application).policies.iter().any(|policy| bare(policy.kind) == name);
    [&change.old, &change.new].into_iter().flatten().any(|definition| {
        [application.namespace(), SYSTEM_NAMESPACE].contains(&definition.namespace())
            && (definition.at(&["spec", "global"]) == Some(&Value::Bool(true)) || names(definition.name()))
    })
}

fn condition(is_good: bool, message: &str) -> object::Map {
    let reason = if is_good { "ReconcileSuccess" } else { "ReconcileError" };
    let mut condition =
        map! { "type" => "Synced", "status" => if is_good { "True" } else { "False" }, "reason" => reason };
    if !message.is_empty() {
        condition.insert("message", message);
    }
    map! { "conditions" => vec![condition] }
}

fn timeless(conditions: &Value) -> Value {
    let mut conditions = conditions.clone();
    for condition in conditions.as_array_mut().into_iter().flatten() {
        condition.remove_at(&["lastTransitionTime"]);
    }
    conditions
}

impl Reconciler for Revisions {
    const NAME: &'static str = "definition";

    /// The key is `TYPE/NAMESPACE/NAME`.
    async fn sync(&self, key: &str) -> Result<Option<Duration>, client::Error> {
        let (kind, object) = key.split_once('/').unwrap_or_default();
        let of = DefinitionKind::ALL.into_iter().find(|of| of.name() == kind);
        let definition = of.and_then(|of| Some((of, self.0.catalogue.cache(of).get_key(object)?)));
        let replaced = self.0.memory.lock().replaced.get(key).cloned().unwrap_or_default();
        if let Some((of, definition)) = definition
            && !is_deleted(&definition)
        {
            let object = Handle::new(&self.0.client.api(&of.resource()), definition.clone());
            for old in &replaced {
                if old.uid() == definition.uid() {
                    match self.reconcile(of, &object, old).await {
                        // An invalid old version must not block the current one.
                        Err(Error::Request(error)) if error.is_invalid() => {
                            tracing::warn!(key, %error, "failed to store a replaced version")
                        }
                        outcome => outcome?,
                    }
                }
                self.forget_replaced(key, old);
            }
            self.reconcile(of, &object, &definition).await?;
            workload::publish(&self.0.client, &definition).await?;
        } else {
            replaced.iter().for_each(|old| self.forget_replaced(key, old));
        }
        Ok(None)
    }
}
