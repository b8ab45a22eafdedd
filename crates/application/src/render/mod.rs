//! Renders components into objects.

mod assembly;
#[cfg(test)]
mod cases;
mod environment;
mod error;
mod hashes;
mod live;
mod metadata;
mod pod_patch;
pub(crate) mod ref_objects;
pub mod schematic;

use object::{Map, Value, map};

use crate::api::names;
use crate::api::spec::{Component, bare};
use crate::cue_template;
use assembly::Assembly;
use metadata::{Origin, Precedence};
use schematic::Schematic;

pub use environment::is_deferred;
pub(crate) use environment::{Environment, Interruption, cluster_version};
pub(crate) use error::Error;
pub(crate) use hashes::{HashInput, component_revision};
pub use live::Live;
pub(crate) use metadata::propagates;

/// The Application and the placement for which a component is rendered.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Context {
    /// The name of the Application.
    pub app: String,
    /// The default namespace of the objects.
    pub namespace: String,
    /// The namespace of the Application.
    pub app_namespace: String,
    /// The revision of the Application.
    pub revision: String,
    /// The publish version, or an empty string.
    pub publish_version: String,
    /// The cluster, or an empty string for the local one.
    pub cluster: String,
    /// The Application's labels.
    pub labels: Map,
    /// The Application's annotations.
    pub annotations: Map,
    /// The values that policies have set for templates.
    pub custom: Map,
}

impl Context {
    /// Returns the `context` of templates.
    pub(crate) fn to_value(&self, component: &Component) -> Value {
        self.with_hash(component, HashInput::default())
    }

    fn with_hash(&self, component: &Component, hash: HashInput) -> Value {
        // A template that copies the annotations into its Pods would restart them.
        let mut annotations = self.annotations.clone();
        annotations.remove(crate::api::semantics::ANNOTATION);
        let mut context = map! {
            "name" => component.name.as_str(),
            "componentType" => component.kind.as_str(),
            "replicaKey" => component.replica_key.as_str(),
            "appName" => self.app.as_str(),
            "namespace" => self.namespace.as_str(),
            "appRevision" => self.revision.as_str(),
            "appRevisionNum" => self.revision.rsplit_once("-v").and_then(|(_, number)| number.parse::<i64>().ok()).unwrap_or_default(),
            "revision" => component_revision(component, hash),
            "workflowName" => self.annotations.get("app.oam.dev/workflowName").and_then(Value::as_str).unwrap_or_default(),
            "publishVersion" => self.publish_version.as_str(),
            "cluster" => if self.cluster.is_empty() { "local" } else { &self.cluster },
            "appLabels" => self.labels.clone(),
            "appAnnotations" => annotations,
            "custom" => self.custom.clone(),
        };
        if !component.properties.is_null() {
            context.insert("parameter", component.properties.clone());
        }
        context.into()
    }
}

/// Looks up definitions by type name.
pub trait Definitions: Sync {
    /// Returns a ComponentDefinition.
    fn component(&self, name: &str) -> Option<&Value>;
    /// Returns a TraitDefinition.
    fn of_trait(&self, name: &str) -> Option<&Value>;
    /// Returns a WorkflowStepDefinition.
    fn step(&self, name: &str) -> Option<&Value>;
    /// Returns the objects to which a `ref-objects` component refers.
    fn referred(&self, component: &str) -> &[Value];
}

/// The trait type under which the additional outputs of a component's own definition are labeled.
pub(crate) const AUXILIARY: &str = "AuxiliaryWorkload";

/// Returns whether a trait is applied only after its component has become healthy.
pub fn is_later(definition: &Value) -> bool {
    definition.str_at(&["spec", "stage"]) == Some("PostDispatch")
}

/// Returns whether a trait can only be rendered from the live objects, so that a preview has to omit it.
pub(crate) fn needs_live(definition: &Value) -> bool {
    is_later(definition) && Schematic::of(definition).is_ok_and(|schematic| schematic.reads_objects())
}

/// Returns the labeled objects of a component, the workload first. `PostDispatch` traits are included only with the
/// `live` objects. Rendering has no side effects.
///
/// # Errors
///
/// If a definition is missing or fails to render, or needs a provider call (see [`is_deferred`]).
pub fn render(
    component: &Component,
    definitions: &dyn Definitions,
    context: &Context,
    live: Option<&Live>,
) -> Result<Vec<Value>, String> {
    Ok(render_in(component, definitions, context, live, &Environment::default()).map_err(Error::from)?)
}

/// [`render`] with the inputs that only the workflow engine has.
pub(crate) fn render_in(
    component: &Component,
    definitions: &dyn Definitions,
    context: &Context,
    live: Option<&Live>,
    environment: &Environment<'_>,
) -> Result<Vec<Value>, Interruption> {
    let kind = component.kind.as_str();
    let assemble = |cue: cue::Context<'_>| {
        let mut assembly = Assembly::new(cue, component, context, environment);
        match bare(kind) {
            "k8s-objects" => {
                let objects = component.properties.get("objects").and_then(Value::as_array);
                assembly.start_with_objects(objects.ok_or(Error::Required("properties.objects"))?);
            }
            "ref-objects" => assembly.start_with_objects(definitions.referred(&component.name)),
            _ => {
                let definition = definitions.component(kind);
                assembly.start_with_definition(
                    definition.ok_or_else(|| Error::DefinitionNotFound { kind: "component", name: kind.to_owned() })?,
                )?;
                if !assembly.has_workload() {
                    return Err(Interruption::Failed(Error::NoOutput(kind.to_owned())));
                }
            }
        }
        for attached in &component.traits {
            let definition = definitions.of_trait(&attached.kind);
            let definition =
                definition.ok_or_else(|| Error::DefinitionNotFound { kind: "trait", name: attached.kind.clone() })?;
            if live.is_some() || !is_later(definition) || environment.is_preview && !needs_live(definition) {
                assembly.attach(definition, attached, live.filter(|_| is_later(definition)))?;
            }
        }
        if let Some(patch) = environment.patch {
            assembly.patch_for_step(patch)?;
        }
        Ok(assembly.finish(context, Precedence::Application { namespace: environment.namespace })?)
    };
    cue_template::meter::check()?;
    let has_template = !matches!(bare(kind), "k8s-objects" | "ref-objects")
        || !component.traits.is_empty()
        || environment.patch.is_some();
    let rendered =
        if has_template { cue_template::evaluate(assemble) } else { cue_template::evaluate_inline(assemble) };
    rendered.map_err(|error| error.within("component", &component.name))
}

/// Returns the `output` and `outputs` of a workflow step's definition. The step stands in for a component of its name.
///
/// # Errors
///
/// If the definition fails to render.
pub fn render_step(step: &Component, definition: &Value, context: &Context) -> Result<Vec<Value>, String> {
    let rendered = cue_template::evaluate(|cue| {
        let environment = Environment::default();
        let mut assembly = Assembly::new(cue, step, context, &environment);
        assembly.start_with_definition(definition)?;
        assembly.finish(context, Precedence::Manifest)
    });
    rendered.map_err(|error| format!("step {}: {error}", step.name))
}

/// Returns the objects that a policy outputs. Its template sees the rendered components as `context.artifacts`.
pub(crate) fn render_policy(
    policy: &Component,
    definition: &Value,
    definitions: &dyn Definitions,
    application: &Value,
    context: &Context,
) -> Result<Vec<Value>, Error> {
    let environment = Environment::offline(application);
    let reads_artifacts = Schematic::read(definition)?.cue().is_some_and(|template| template.reads("artifacts"));
    let artifacts =
        reads_artifacts.then(|| budget::scope(|| artifacts(application, definitions, context))).transpose()?;
    let rendered = cue_template::evaluate(|cue| {
        let mut assembly = Assembly::new(cue, policy, context, &environment);
        assembly.context.set_at(&["artifacts"], artifacts.into());
        assembly.start_with_definition(definition)?;
        assembly.finish(context, Precedence::Manifest)
    });
    rendered.map_err(|error| error.within(format!("policy {}", policy.name)))
}

fn artifacts(application: &Value, definitions: &dyn Definitions, context: &Context) -> Result<Value, Error> {
    let mut artifacts = Value::from(Map::new());
    for component in crate::api::spec::components(application).map_err(Error::Invalid)? {
        // A component that needs inputs or provider calls has no artifacts yet. An exhausted budget is an error.
        let objects = render_in(&component, definitions, context, None, &Environment::offline(application));
        budget::charge_bytes(0)?;
        cue_template::meter::check()?;
        for object in objects.unwrap_or_default().iter().rev() {
            match object.label(names::TRAIT_TYPE).zip(object.label(names::TRAIT_RESOURCE)) {
                Some((kind, name)) => artifacts.set_at(&[&component.name, "traits", kind, name], object.clone()),
                None => artifacts.set_at(&[&component.name, "workload"], object.clone()),
            }
        }
    }
    Ok(artifacts)
}

/// Labels an object that a workflow step applies, as if it were the workload of a component with the step's name.
///
/// # Errors
///
/// If it has no apiVersion, kind or name.
pub fn object_of_step(step: &Component, object: Value, context: &Context) -> Result<Value, String> {
    metadata::complete(object, Origin::Workload, Precedence::Manifest, step, context)
        .map_err(|error| format!("step {}: {error}", step.name))
}

#[cfg(test)]
mod tests {
    use super::*;
    use object::json;

    fn parse(text: &str) -> Value {
        json::parse(text.as_bytes()).unwrap_or_default()
    }

    struct Known(Value, Value);

    impl Definitions for Known {
        fn component(&self, name: &str) -> Option<&Value> {
            self.0.get(name)
        }
        fn of_trait(&self, name: &str) -> Option<&Value> {
            self.1.get(name)
        }
        fn step(&self, _: &str) -> Option<&Value> {
            None
        }
        fn referred(&self, _: &str) -> &[Value] {
            &[]
        }
    }

    fn context() -> Context {
        Context {
            app: "app".into(),
            namespace: "n".into(),
            app_namespace: "n".into(),
            revision: "app-v1".into(),
            ..Context::default()
        }
    }

    fn rendered(component: &str, definitions: &Known) -> Result<Vec<Value>, String> {
        render(&Component::read(&parse(component)), definitions, &context(), None)
    }

    #[test]
    fn listed_objects_get_a_namespace_and_their_labels() {
        let objects = rendered(
            r#"{"name":"c","type":"k8s-objects","properties":{"objects":[{"apiVersion":"v1","kind":"ConfigMap","metadata":{"name":"a"}}]}}"#,
            &Known(Value::Null, Value::Null),
        );
        let objects = objects.unwrap_or_default();
        assert_eq!(objects[0].namespace(), "n");
        for (label, value) in [
            (names::APP_NAME, "app"),
            (names::APP_NAMESPACE, "n"),
            (names::APP_REVISION, "app-v1"),
            (names::COMPONENT, "c"),
            (names::RESOURCE_TYPE, "WORKLOAD"),
            (names::WORKLOAD_TYPE, "k8s-objects"),
        ] {
            assert_eq!(objects[0].label(label), Some(value), "{label}");
        }
    }

    const WEB: &str = r#"{"web":{"metadata":{"name":"web"},"spec":{"schematic":{"template":{
        "output":{"apiVersion":"apps/v1","kind":"Deployment","metadata":{},"spec":{"replicas":"{{ .parameter.replicas }}","image":"{{ .parameter.image | upper }}","none":"{{ .parameter.none }}"}},
        "outputs":{"service":{"apiVersion":"v1","kind":"Service","metadata":{"name":"{{ .context.name }}-svc"}}}}}}},
        "old":{"metadata":{"name":"old"},"spec":{"schematic":{"cue":{"template":"x: 1"}}}}}"#;
    const SCALER: &str = r#"{"scaler":{"metadata":{"name":"scaler"},"spec":{"schematic":{"template":{"patch":{"spec":{"replicas":"{{ .parameter.replicas }}"}}}}}}}"#;

    #[test]
    fn a_template_is_filled_leaf_by_leaf_and_values_keep_their_types() {
        let known = Known(parse(WEB), parse(SCALER));
        let component = r#"{"name":"c","type":"web","properties":{"replicas":3,"image":"a\"}\nkind: Evil"},"traits":[{"type":"scaler","properties":{"replicas":5}}]}"#;
        let objects = rendered(component, &known).unwrap_or_default();
        assert_eq!(objects.len(), 2);
        let spec = objects[0].get("spec").map(json::to_string).unwrap_or_default();
        assert_eq!(spec, r#"{"image":"A\"}\nKIND: EVIL","replicas":5}"#);
        assert_eq!((objects[0].name(), objects[1].name()), ("c", "c-svc"));
        assert_eq!(objects[1].label(names::TRAIT_TYPE), Some("AuxiliaryWorkload"));
    }

    #[test]
    fn what_cannot_be_rendered_says_why() {
        let known = Known(parse(WEB), Value::Null);
        for (component, error) in [
            (r#"{"name":"c","type":"nothing"}"#, "component c: component definition nothing not found"),
            (r#"{"name":"c","type":"old"}"#, "component c: definition old renders no output"),
            (r#"{"name":"c","type":"k8s-objects"}"#, "component c: properties.objects: Required value"),
            (
                r#"{"name":"c","type":"web","properties":{"image":"a"},"traits":[{"type":"x"}]}"#,
                "component c: trait definition x not found",
            ),
        ] {
            assert_eq!(rendered(component, &known), Err(error.to_owned()));
        }
    }
}
