//! A version of an Application: its spec together with the policies, workflow and definitions that it refers to.
//!
//! The controller, admission and the previews all resolve and validate a spec here, so they agree on what is valid.

mod deploy_steps;
mod error;
pub(crate) mod heirs;
mod meaning;
pub(crate) mod period;
pub(crate) mod preview;
pub(crate) mod removal;
mod transform;
mod validate;

use object::{Map, Value};

use crate::api::auto_rollback::AutoRollback;
use crate::api::error::Error;
use crate::api::hold::Hold;
use crate::api::kinds::WORKFLOWS;
use crate::api::metadata::Object;
use crate::api::names;
use crate::api::revision::{self, Revision};
use crate::api::rollouts::Record;
use crate::api::semantics::{self, Semantics};
use crate::api::spec::{self, Component, components};
use crate::api::view::SpecView;
use crate::definition::catalog::{BUILT_IN_STEPS, Catalogue, Known};
use crate::definition::kind::DefinitionKind;
use crate::definition::suggestion::nearest_type;
use crate::policy::placement;
use crate::render::{Context, Definitions, render_policy};
use crate::workflow::{self, Plan, builtin};
use transform::Shaped;

/// The reason why a spec cannot be deployed.
pub(crate) struct Stopped {
    /// The type of the condition that reports it.
    pub stage: &'static str,
    /// The message.
    pub why: Error,
}

impl Stopped {
    /// Returns a function that attributes an error to a stage.
    pub fn at<E: Into<Error>>(stage: &'static str) -> impl Fn(E) -> Stopped {
        move |why| Stopped { stage, why: why.into() }
    }
}

/// A resolved spec.
pub(crate) struct Version {
    /// The Application after its policies have transformed it, with external policies inlined.
    pub application: Value,
    /// The digest of the spec and of the external policies and workflow.
    pub hash: String,
    /// The value of `hash` before `autoUpdate` adds the definitions to it.
    pub spec_hash: String,
    /// The entries of `status.appliedApplicationPolicies`.
    pub applied: Vec<Map>,
    /// The errors of the global policies that were skipped.
    pub warnings: Vec<String>,
    /// The definitions that have been loaded.
    pub definitions: Known,
    /// Whether the definitions are those that a revision recorded.
    pub is_recorded: bool,
    /// The workflow.
    pub plan: Plan,
    /// The components, before overrides.
    pub components: Vec<Component>,
    /// The inputs that `definitions` lacks: the policies that transformed the spec, and the recorded Application's metadata.
    pub sources: Vec<std::sync::Arc<Value>>,
    custom: Map,
}

impl Version {
    /// Resolves the spec of an Application, or the spec of `recorded` with everything that this revision recorded.
    pub async fn resolve(
        catalogue: &Catalogue,
        application: &Value,
        recorded: Option<&Revision>,
    ) -> Result<Self, Stopped> {
        let parsed = Stopped::at::<String>("Parsed");
        if auto_updates(application) && !publish_version(application).is_empty() {
            let message = "Application has both autoUpdate and publishVersion annotations. Only one can be present";
            return Err(parsed(message.to_owned()));
        }
        AutoRollback::of(application).map_err(Stopped::at("Parsed"))?;
        let mut source = application.clone();
        for key in [names::ROLLBACK_TO, names::HOLD].into_iter().chain(names::BOOKKEEPING) {
            source.remove_at(&["metadata", "annotations", key]);
        }
        let mut definitions = Known::default();
        if let Some(revision) = recorded {
            source.set_at(&["spec"], revision.spec());
            // Under a hold, the Application has the publish version of another revision.
            let path = ["metadata", "annotations", names::PUBLISH_VERSION];
            match revision.publish_version.as_str() {
                version if version == publish_version(application) => {}
                "" => _ = source.remove_at(&path),
                version => source.set_at(&path, version.into()),
            }
            definitions = Known::read(&revision.object);
        }
        let mut workflow = definitions.workflow().cloned();
        if let (None, Some(name)) = (&workflow, SpecView::of(&source).workflow_ref) {
            workflow = catalogue
                .outside(&WORKFLOWS, source.namespace(), name)
                .await
                .map_err(Stopped::at("Parsed"))?
                .as_deref()
                .cloned();
        }
        definitions.load_policies(catalogue, &source).await.map_err(Stopped::at("Parsed"))?;
        let shaped = transform::shaped(catalogue, source, &definitions.transforms()).map_err(Stopped::at("Policy"))?;
        let Shaped { application: mut shaped, custom, applied, warnings, mut sources } = shaped;
        sources.extend(recorded.map(|revision| {
            let mut metadata = revision.object.get("metadata").cloned().unwrap_or_default();
            metadata
                .set_at(&["labels"], revision.application().at(&["metadata", "labels"]).cloned().unwrap_or_default());
            std::sync::Arc::new(object::map! { "kind" => "ApplicationRevision", "metadata" => metadata }.into())
        }));
        if recorded.is_none() && !applied.is_empty() {
            // A transformation may have added policies.
            definitions.load_policies(catalogue, &shaped).await.map_err(Stopped::at("Parsed"))?;
        }
        let outside = match recorded {
            Some(_) => definitions.policies().clone(),
            None => catalogue.policies_of(&shaped, workflow.as_ref()).await.map_err(Stopped::at("Parsed"))?,
        };
        // Transformations create a revision only if the Application opts in.
        let hashed = if application.annotation(names::AUTO_REVISION) == Some("true") { &shaped } else { application };
        let hash = revision::hash(hashed, workflow.as_ref(), &outside);
        shaped.get_mut("spec").into_iter().for_each(spec::name_policies);
        placement::inline(&mut shaped, &outside);
        let selected = Semantics::select(&shaped)
            .map_err(|error| parsed(format!("annotation {}: {error}", semantics::ANNOTATION)))?;
        if selected == Semantics::V0_2 {
            shaped.set_at(&["metadata", "annotations", semantics::ANNOTATION], "0.2".into());
        }
        let components = components(&shaped).map_err(&parsed)?;
        let plan = workflow::plan(&shaped, workflow.as_ref()).map_err(Stopped::at("Render"))?;
        let (definitions, is_recorded) = (definitions.with(outside, workflow.as_ref()), recorded.is_some());
        let spec_hash = hash.clone();
        Ok(Version {
            application: shaped,
            hash,
            spec_hash,
            applied,
            warnings,
            definitions,
            is_recorded,
            plan,
            components,
            sources,
            custom,
        })
    }

    /// Loads the component and trait definitions that exist. With `is_new`, a cache miss is confirmed by a request.
    pub async fn load_components(&mut self, catalogue: &Catalogue, is_new: bool) -> Result<(), Error> {
        if self.is_recorded {
            return Ok(());
        }
        let all = [self.components.clone(), placement::overriding(&self.application)].concat();
        Ok(self.definitions.load_components(catalogue, self.application.namespace(), &all, is_new).await?)
    }

    /// Loads every definition that the workflow needs, and fails if one is not found.
    pub async fn load_definitions(&mut self, catalogue: &Catalogue, is_new: bool) -> Result<(), Error> {
        self.load_components(catalogue, is_new).await?;
        for step in self.plan.all() {
            self.definitions
                .load_step(catalogue, self.application.namespace(), &step.kind, &step.properties, is_new)
                .await?;
        }
        let namespace = self.application.namespace();
        self.definitions.complete(catalogue, namespace, &self.components)?;
        let mut defined = self.plan.all().filter(|step| !BUILT_IN_STEPS.contains(&spec::bare(&step.kind)));
        defined.try_for_each(|step| {
            builtin::check(step, self.definitions.step(&step.kind)).map_err(|why| {
                let nearest = nearest_type(catalogue, DefinitionKind::WorkflowStep, namespace, &step.kind);
                Error::Invalid(format!("step {}: {why}{nearest}", step.name))
            })
        })
    }

    /// Returns the digest of the loaded definitions that a rollout records.
    pub fn definitions_digest(&self) -> String {
        self.definitions.digest_for(&[self.components.clone(), placement::overriding(&self.application)].concat())
    }

    /// Returns the context in which templates are rendered for a revision.
    pub fn context(&self, revision: &str) -> Context {
        let application = &self.application;
        let of = |key: &str| application.at(&["metadata", key]).and_then(Value::as_object).cloned().unwrap_or_default();
        Context {
            app: application.name().to_owned(),
            namespace: application.namespace().to_owned(),
            app_namespace: application.namespace().to_owned(),
            revision: revision.to_owned(),
            publish_version: publish_version(application).to_owned(),
            cluster: String::new(),
            labels: of("labels"),
            annotations: of("annotations"),
            custom: self.custom.clone(),
        }
    }

    /// Renders the objects that policies output.
    pub fn policy_outputs(&self, context: &Context) -> Result<Vec<Value>, Error> {
        let mut objects = Vec::new();
        for policy in SpecView::of(&self.application).policies.iter() {
            if let Some(definition) = self.definitions.output_policy(policy.kind) {
                objects.extend(render_policy(
                    &Component::read(policy.source),
                    definition,
                    &self.definitions,
                    &self.application,
                    context,
                )?);
            }
        }
        Ok(objects)
    }

    /// Returns whether a revision holds this version. KubeVela's digests differ from ours, so content is compared.
    pub fn is_held_by(&self, application: &Value, revision: &Revision) -> bool {
        let recorded = Known::read(&revision.object);
        let is_transformed_alike = || match revision.object.annotation(names::SPEC_HASH) {
            Some(hash) => hash == self.spec_hash,
            None => self.definitions.has_same_transforms(&recorded),
        };
        let follows_transforms = application.annotation(names::AUTO_REVISION) == Some("true");
        (has_spec_of(application, revision) || has_spec_of(&self.application, revision))
            && (!follows_transforms || is_transformed_alike())
            && revision.application().annotation(names::VALUES_REVISION)
                == application.annotation(names::VALUES_REVISION)
            && self.definitions.has_same_references(&recorded)
            && (!auto_updates(application) || self.definitions.has_same_templates(&recorded))
    }
}

/// Returns the publish version of an Application, or an empty string.
pub(crate) fn publish_version(application: &Value) -> &str {
    application.annotation(names::PUBLISH_VERSION).unwrap_or_default()
}

/// Returns the publish version that the workflow of an Application runs for, or an empty string if that is unknown or none.
pub(crate) fn active_publish_version(application: &Value) -> &str {
    if Hold::of(application).is_some() { "" } else { publish_version(application) }
}

/// Returns the name of the revision to which an annotation rolls an Application back.
pub(crate) fn rollback_target(application: &Value) -> Option<String> {
    Hold::of(application).map(|hold| hold.revision).or(application.annotation(names::ROLLBACK_TO).map(str::to_owned))
}

/// Returns whether a rollback names a revision to which an edit has returned without success, or which has run with other
/// definitions. It then runs again, because it uses what the revision has recorded.
pub(crate) fn rollback_replaces_edit(application: &Value, revision: &Revision) -> bool {
    let differs = |record: Record| record.has_unfinished_return() || record.has_other_definitions();
    rollback_target(application).as_ref() == Some(&revision.name) && differs(Record::of(&revision.object))
}

/// Returns the message that explains why a change of some `inputs` is not deployed after a rollback to a revision.
pub(crate) fn rollback_pin_message(revision: &str, inputs: &str) -> String {
    format!(
        "a rollback has pinned it to {revision}, so changes of {inputs} are not deployed until you edit the spec or remove the annotation {}",
        names::ROLLBACK_TO
    )
}

/// Returns whether a change of a definition creates a new version of an Application.
pub(crate) fn auto_updates(application: &Value) -> bool {
    application.annotation(names::AUTO_UPDATE) == Some("true")
}

/// Returns whether an Application has the spec that a decoded revision recorded.
pub(crate) fn has_spec_of(application: &Value, revision: &Revision) -> bool {
    application.spec().zip(revision.application().spec()).is_some_and(|(a, b)| spec::equivalent(a, b))
}

/// Returns the revision that pins an Application: that of a hold or of its publish version, or the target of a rollback.
pub(crate) async fn pinned_revision(
    client: &client::Client,
    application: &Value,
    revisions: &[Revision],
) -> Result<Option<Revision>, client::Error> {
    let namespace = application.namespace();
    if let Some(Hold { revision, .. }) = Hold::of(application) {
        // The spec must not be deployed in its place, and the annotation must not select another Application's revision.
        let found = match revisions.iter().any(|known| known.name == revision) {
            true => Revision::fetch(client, namespace, &revision).await?,
            false => None,
        };
        let missing = || format!("the annotation {} names the revision {revision}, which does not exist", names::HOLD);
        return found.map(Some).ok_or_else(|| client::Error::Content(missing()));
    }
    if publish_version(application).is_empty() {
        let target = application.annotation(names::ROLLBACK_TO);
        let Some(target) =
            revisions.iter().find(|it| Some(it.name.as_str()) == target && it.publish_version.is_empty())
        else {
            return Ok(None);
        };
        return Ok(Revision::fetch(client, namespace, &target.name).await?.filter(|it| has_spec_of(application, it)));
    }
    match revision::find(revisions, "", publish_version(application)) {
        Ok(found) => Revision::fetch(client, namespace, &found.name).await,
        Err(_) => Ok(None),
    }
}
