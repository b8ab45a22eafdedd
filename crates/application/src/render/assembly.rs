//! Assembles the objects of one component: its definition renders them, then each trait patches them and adds its own.

use std::mem::take;

use object::{Map, Value, map};
use patch::json_patch::JsonPatch;

use super::Live;
use super::environment::{Environment, Interruption};
use super::metadata::{self, Origin, Precedence};
use super::schematic::Schematic;
use super::{AUXILIARY, Context, Error, hashes, pod_patch};
use crate::api::spec::{Attached, Component, bare, type_label};
use crate::api::{digest, field};
use crate::cue_template::Template;
use crate::cue_template::patch::{Node, from_source};

/// The objects of a component while it is being rendered.
pub(super) struct Assembly<'a, 'c> {
    cue: cue::Context<'c>,
    component: &'a Component,
    environment: &'a Environment<'a>,
    /// The `context` of templates.
    pub context: Value,
    workload: Option<Node<'c>>,
    outputs: Vec<Output<'a, 'c>>,
    /// Whether a trait with `manageWorkload` creates the workload instead.
    is_workload_delegated: bool,
}

/// An object other than the workload.
struct Output<'a, 'c> {
    name: String,
    object: Node<'c>,
    /// The type of the trait that added it, or [`AUXILIARY`]; `None` for an item of `k8s-objects` or `ref-objects`.
    kind: Option<&'a str>,
    /// The TraitDefinition.
    definition: Option<&'a Value>,
}

impl<'a, 'c> Assembly<'a, 'c> {
    pub fn new(
        cue: cue::Context<'c>,
        component: &'a Component,
        context: &Context,
        environment: &'a Environment<'a>,
    ) -> Self {
        // The context hashes the properties, which is costly for a long list of objects that no template reads.
        let is_literal = bare(&component.kind) == "k8s-objects" && component.traits.is_empty();
        let context = if is_literal { Value::Null } else { context.with_hash(component, environment.hash) };
        Assembly {
            cue,
            component,
            environment,
            context,
            workload: None,
            outputs: Vec::new(),
            is_workload_delegated: false,
        }
    }

    pub fn has_workload(&self) -> bool {
        self.workload.is_some()
    }

    /// Starts from literal objects. The first is the workload.
    pub fn start_with_objects(&mut self, objects: &[Value]) {
        self.workload = objects.first().cloned().map(Node::Json);
        for (index, object) in objects.iter().enumerate().skip(1) {
            let (name, object) = (format!("objects-{index}"), Node::Json(object.clone()));
            self.outputs.push(Output { name, object, kind: None, definition: None });
        }
    }

    /// Starts from the `output` and `outputs` of a definition.
    pub fn start_with_definition(&mut self, definition: &Value) -> Result<(), Interruption> {
        let schematic = Schematic::read(definition)?;
        let properties = &self.component.properties;
        let others = if let Some(template) = schematic.cue() {
            let root = self.environment.evaluate(self.cue, template, properties, &self.context);
            let root = root.map_err(|error| error.within("definition", definition.name()))?;
            self.workload = root.get("output").map(Node::Cue);
            if let Some(error) = root.error().filter(|_| self.workload.is_none()) {
                return Err(Error::from(error).within(format!("definition {}", definition.name())).into());
            }
            cue_outputs(root)
        } else {
            let output = schematic.output(properties, &self.context)?;
            self.workload = output.main.map(Node::Json);
            output.others.into_iter().map(|(name, object)| (name, Node::Json(object))).collect()
        };
        self.add(others, AUXILIARY, None);
        Ok(())
    }

    /// Applies a trait. With `live`, the trait sees these objects instead of the rendered ones.
    pub fn attach(
        &mut self,
        definition: &'a Value,
        attached: &'a Attached,
        live: Option<&Live>,
    ) -> Result<(), Interruption> {
        let schematic = Schematic::read(definition)?;
        match live {
            Some(live) => live.put_into(&mut self.context),
            None => self.expose(schematic.cue().map(AsRef::as_ref))?,
        }
        let kind = bare(&attached.kind);
        match schematic.cue() {
            Some(template) => {
                self.attach_cue(template, definition, attached).map_err(|error| error.within("definition", kind))
            }
            None => Ok(self.attach_structured(&schematic, definition, attached)?),
        }
    }

    /// Applies the `patch` argument of `#ApplyComponent`.
    pub fn patch_for_step(&mut self, source: &str) -> Result<(), Error> {
        let patch = from_source(self.cue, source)?;
        if let (Some(workload), Some(patch)) = (&mut self.workload, patch.get("workload")) {
            *workload = take(workload).merge(patch)?;
        }
        self.patch_outputs(patch.get("traits"))
    }

    /// Returns the objects with their names, namespaces and labels, the workload first.
    pub fn finish(self, context: &Context, precedence: Precedence<'_>) -> Result<Vec<Value>, Error> {
        let component = self.component;
        let workload = self.workload.map(Node::into_json).transpose()?.map(|workload| named(workload, &component.name));
        let reference = workload.as_ref().map(|workload| {
            let of = |key: &str| workload.str_at(&[key]).unwrap_or_default();
            map! { "apiVersion" => of("apiVersion"), "kind" => of("kind"), "name" => workload.name() }
        });
        let mut objects = Vec::with_capacity(self.outputs.len() + 1);
        if let Some(workload) = workload.filter(|_| !self.is_workload_delegated) {
            objects.push(metadata::complete(workload, Origin::Workload, precedence, component, context)?);
        }
        for Output { name, object, kind, definition } in self.outputs {
            let mut object = object.into_json()?;
            if object.name().is_empty() {
                let generated = hashes::output_name(
                    &object,
                    &context.app,
                    &component.name,
                    &type_label(kind.unwrap_or(AUXILIARY)),
                    &name,
                );
                object = named(object, &generated);
            }
            let setting = |key| definition.and_then(|definition| definition.at(&["spec", key]));
            let path = setting("workloadRefPath").and_then(Value::as_str).filter(|path| !path.is_empty());
            if let (Some(path), Some(reference)) = (path, &reference) {
                field::put(&mut object, &field::steps(path), reference.clone().into());
            }
            let is_local = setting("controlPlaneOnly") == Some(&Value::Bool(true));
            let origin = kind.map_or(Origin::Workload, |kind| Origin::Trait { kind, output: &name, is_local });
            objects.push(metadata::complete(object, origin, precedence, component, context)?);
        }
        objects.iter().try_for_each(budget::charge_value)?;
        Ok(objects)
    }

    fn add(&mut self, objects: Vec<(String, Node<'c>)>, kind: &'a str, definition: Option<&'a Value>) {
        self.outputs.extend(objects.into_iter().map(|(name, object)| Output {
            name,
            object,
            kind: Some(kind),
            definition,
        }));
    }

    /// Sets `context.output` and `context.outputs` to the objects rendered so far.
    fn expose(&mut self, cue: Option<&Template>) -> Result<(), Error> {
        let reads = |field| cue.is_none_or(|template| template.reads(field));
        if reads("output") {
            let workload = self.workload.as_ref().map(Node::export).transpose()?;
            // As in KubeVela, a CUE trait sees the workload before it gets its default name.
            let workload =
                workload.map(|object| if cue.is_some() { object } else { named(object, &self.component.name) });
            self.context.set_at(&["output"], workload.into());
        }
        if reads("outputs") {
            let all = self.outputs.iter().map(|output| Ok((output.name.as_str(), output.object.export()?)));
            self.context.set_at(&["outputs"], all.collect::<Result<Map, Error>>()?.into());
        }
        Ok(())
    }

    fn attach_cue(
        &mut self,
        template: &Template,
        definition: &'a Value,
        attached: &'a Attached,
    ) -> Result<(), Interruption> {
        let root = self.environment.evaluate(self.cue, template, &attached.properties, &self.context)?;
        self.add(cue_outputs(root), &attached.kind, Some(definition));
        if let (Some(workload), Some(patch)) = (&mut self.workload, root.get("patch")) {
            *workload = take(workload).apply(patch)?;
        }
        self.is_workload_delegated |= definition.at(&["spec", "manageWorkload"]) == Some(&Value::Bool(true));
        Ok(self.patch_outputs(root.get("patchOutputs"))?)
    }

    fn patch_outputs(&mut self, patches: Option<cue::Value<'c>>) -> Result<(), Error> {
        for output in &mut self.outputs {
            if let Some(patch) = patches.and_then(|patches| patches.get(&output.name)) {
                output.object = take(&mut output.object).merge(patch)?;
            }
        }
        Ok(())
    }

    fn attach_structured(
        &mut self,
        schematic: &Schematic<'_>,
        definition: &'a Value,
        attached: &'a Attached,
    ) -> Result<(), Error> {
        let kind = bare(&attached.kind);
        let output = schematic.output(&attached.properties, &self.context)?;
        let failed = |part: &str, error: Error| error.within(format!("definition {kind}: {part}"));
        let has_patch = output.patch.is_some() || output.merge_patch.is_some() || output.json_patch.is_some();
        if let Some(workload) = self.workload.as_mut().filter(|_| has_patch) {
            let mut object = named(take(workload).into_json()?, &self.component.name);
            if let Some(patch) = output.patch {
                if schematic.rejects_conflicts() {
                    pod_patch::check(&object, &patch).map_err(|error| failed("patch", error))?;
                }
                object = pod_patch::apply(object, patch).map_err(|error| failed("patch", error))?;
            }
            if let Some(patch) = output.merge_patch {
                object = patch::merge::apply(object, patch);
            }
            if let Some(operations) = output.json_patch {
                let operations =
                    JsonPatch::read(operations).map_err(|error| failed("jsonPatch", Error::Invalid(error)))?;
                object = operations.apply(object).map_err(|error| failed("jsonPatch", error.into()))?;
            }
            *workload = Node::Json(object);
        }
        for (name, patch) in output.patch_outputs {
            let target = self.outputs.iter_mut().find(|output| output.name == name);
            let target = target.ok_or_else(|| failed("patchOutputs", Error::OutputNotFound(name.clone())))?;
            let patched = pod_patch::apply(take(&mut target.object).into_json()?, patch);
            target.object = Node::Json(patched.map_err(|error| failed("patchOutputs", error))?);
        }
        let generated = format!("{}-{kind}-{:08x}", self.component.name, digest::of(&attached.properties) >> 32);
        let others = output.others.into_iter().map(|(name, object)| (name, Node::Json(named(object, &generated))));
        self.add(others.collect(), &attached.kind, Some(definition));
        Ok(())
    }
}

/// Returns the fields of `outputs` that exist, even if a comprehension in it is incomplete.
fn cue_outputs(root: cue::Value<'_>) -> Vec<(String, Node<'_>)> {
    let fields = root.get("outputs").map(cue::Value::fields).unwrap_or_default();
    fields.into_iter().map(|(name, object)| (name.to_owned(), Node::Cue(object))).collect()
}

fn named(mut object: Value, default: &str) -> Value {
    if object.name().is_empty() {
        object.set_at(&["metadata", "name"], default.into());
    }
    object
}
