//! Finds out whether an Application has deployed the objects that were applied with it. They are not part of its generation.

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use client::{Client, Patch, PatchParams};
use object::{Value, map};
use runtime::status::generation;

use super::Error;
use crate::api::hold::Hold;
use crate::api::kinds::APPLICATIONS;
use crate::api::metadata::Object;
use crate::api::revision::Revision;
use crate::api::view::StatusView;
use crate::api::{names, status};
use crate::definition::catalog::Known;
use crate::helm::{ValuesReference, declared_values, outdated_release};
use crate::version::{auto_updates, publish_version};
use crate::workflow::Run;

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
    if candidates.peek().is_none() {
        return Ok(None);
    }
    let Some(revision) = Revision::fetch(client, application.namespace(), revision).await? else { return Ok(None) };
    let known = Known::read(&revision.object);
    let changed = candidates.find(|object| known.is_outdated_by(object));
    Ok(changed.map(|object| format!("{} {}", object.kind(), object.name())))
}

/// A run of a workflow whose Helm values are about to change.
#[derive(Clone, Debug, Default)]
pub struct OutdatedRun {
    /// The kind and the name of the source that changes.
    pub(super) source: String,
    /// `status.workflow` before the change.
    workflow: Value,
    /// The generation of the Application before the change.
    generation: i64,
    /// The reason why the new values cannot be loaded.
    error: Option<String>,
}

impl OutdatedRun {
    /// Returns the current run of an Application, if applying `objects` changes a source of its values, or if one has changed
    /// since the run. An object without a namespace is in `namespace`.
    ///
    /// # Errors
    ///
    /// A request fails.
    pub async fn find(
        client: &Client,
        namespace: &str,
        application: &Value,
        objects: &[Value],
    ) -> Result<Option<Self>, Error> {
        let home = |object: &Value| {
            if object.namespace().is_empty() { namespace.to_owned() } else { object.namespace().to_owned() }
        };
        let mut declared = application.clone();
        declared.set_at(&["metadata", "namespace"], home(application).into());
        let sources = declared_values(&declared);
        if sources.is_empty() {
            return Ok(None);
        }
        // The run is read first, because a later one has at least the values that are read afterwards.
        let running = client.api(&APPLICATIONS).find(declared.namespace(), declared.name()).await?.unwrap_or_default();
        let Some(workflow) = workflow(&running).cloned() else { return Ok(None) };
        // A pinned version retains its values.
        let is_pinned = !publish_version(&running).is_empty() || Hold::of(&running).is_some();
        let (mut files, mut source) = (Vec::new(), None);
        for ValuesReference { resource, namespace, name, key, .. } in sources {
            let is_source = |it: &&Value| (it.kind(), it.name()) == (&*resource.kind, &name) && home(it) == namespace;
            let Some(next) = objects.iter().find(is_source) else { continue };
            let old = values(&client.api(&resource).find(&namespace, &name).await?.unwrap_or_default(), &key);
            // The manager ignores invalid values, so their correction may change nothing.
            if old != values(next, &key) && (old.is_some() || is_pinned) {
                source.get_or_insert(format!("{} {name}", resource.kind));
            }
            files.push(as_stored(next, &namespace));
        }
        let tracker = if is_pinned { None } else { super::resources::trackers(client, &running).await?.current };
        let release = match tracker {
            Some(tracker) => outdated_release(client, &files, &tracker, running.namespace()).await?,
            None => None,
        };
        let source = source.or(release.as_ref().map(|it| format!("a valuesFrom source of release {}", it.name)));
        let (generation, error) = (generation(&running), release.and_then(|it| it.error));
        Ok(source.map(|source| OutdatedRun { source, workflow, generation, error }))
    }

    /// Returns why the values cannot be deployed, unless the applied Application has another spec, which may not need them.
    pub(super) fn failure(&self, applied: &Value) -> Option<String> {
        self.error.clone().filter(|_| generation(applied) == self.generation)
    }

    /// Makes the manager read the values now. It does not watch them, so it would only do so at its next resync.
    pub(super) async fn announce(client: &Client, application: &Value) -> Result<(), Error> {
        let annotations = map! { names::VALUES_APPLIED => clock::now().to_string() };
        let patch = Patch::Merge(map! { "metadata" => map! { "annotations" => annotations } }.into());
        client
            .api(&APPLICATIONS)
            .patch(application.namespace(), application.name(), &patch, &PatchParams::default())
            .await?;
        Ok(())
    }

    /// Returns whether an Application has begun a run with the new values.
    pub(super) fn is_replaced(&self, application: &Value) -> bool {
        let [old, new] = [Some(&self.workflow), workflow(application)];
        let has_other_id = status::run_id(new).is_some_and(|id| Some(id) != status::run_id(old));
        // Without identities, a run that begins in the same second is missed. The wait then fails, but proves nothing false.
        let [old_start, new_start] = [old, new].map(|run| run.and_then(|run| Run::read(run).begun));
        (has_other_id || new_start.is_some() && new_start != old_start)
            && status::condition(application, status::VALUES_CHANGED).is_none()
    }
}

fn workflow(application: &Value) -> Option<&Value> {
    StatusView::of(application).run.source
}

/// Returns a ConfigMap or Secret as the server would store it in a namespace.
fn as_stored(source: &Value, namespace: &str) -> Value {
    let mut stored = source.clone();
    stored.set_at(&["metadata", "namespace"], namespace.into());
    for (key, text) in source.get("stringData").and_then(Value::as_object).into_iter().flat_map(|it| it.iter()) {
        stored.set_at(&["data", key], STANDARD.encode(text.as_str().unwrap_or_default()).into());
    }
    stored
}

/// Returns the parsed values in a key of a ConfigMap or Secret.
fn values(source: &Value, key: &str) -> Option<Value> {
    let text = match (source.str_at(&["stringData", key]), source.str_at(&["data", key])) {
        (None, Some(encoded)) if source.kind() == "Secret" => STANDARD.decode(encoded).ok()?,
        (plain, data) => plain.or(data)?.into(),
    };
    object::yaml::parse(&text).ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_run_is_replaced_by_another_identity_or_start() {
        let parse =
            |text: &str| object::yaml::parse(text.replace('@', "startTime: 2026-01-01T00:00:0").as_bytes()).unwrap();
        for (old, status, expected) in [
            ("{id: a, @0Z}", "workflow: {id: a, @0Z}", false),
            ("{id: a, @0Z}", "workflow: {id: b, @0Z}", true),
            ("{id: a, @0Z}", "workflow: {id: b, @0Z}, conditions: [{type: ValuesChanged}]", false),
            ("{id: a, @0Z}", "workflow: {@0Z}", false),
            ("{id: a, @0Z}", "", false),
            ("{@0Z}", "workflow: {id: a, @0Z}", true),
            ("{@0Z}", "workflow: {@1Z}", true),
        ] {
            let run = OutdatedRun { workflow: parse(old), ..OutdatedRun::default() };
            assert_eq!(run.is_replaced(&parse(&format!("status: {{{status}}}"))), expected, "{old} and {status}");
        }
    }
}
