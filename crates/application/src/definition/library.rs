//! The built-in definitions. They have the names and parameters of those in KubeVela's chart. A definition of the same
//! name in the cluster takes precedence. Each group is parsed when it is first needed.

use std::collections::BTreeMap;
use std::sync::{Arc, LazyLock};

use object::{Map, Value, map};

use super::file;
use super::kind::DefinitionKind;
use crate::cue_template::{Role, Template, schema};

#[cfg(test)]
mod tests;

type ByName = BTreeMap<String, Arc<Value>>;

static COMPONENTS: LazyLock<ByName> = LazyLock::new(|| from_yaml(include_bytes!("library/components.yaml")));
static CUE_COMPONENTS: LazyLock<ByName> =
    LazyLock::new(|| from_cue(&[include_str!("library/components/helmchart.cue")]));
static TRAITS: LazyLock<ByName> = LazyLock::new(|| from_yaml(include_bytes!("library/traits.yaml")));
static CUE_TRAITS: LazyLock<ByName> = LazyLock::new(|| from_cue(TRAIT_FILES));
static STEPS: LazyLock<ByName> = LazyLock::new(|| from_cue(STEP_FILES));

const TRAIT_FILES: &[&str] = &[
    include_str!("library/traits/container-ports.cue"),
    include_str!("library/traits/k8s-update-strategy.cue"),
    include_str!("library/traits/lifecycle.cue"),
    include_str!("library/traits/podsecuritycontext.cue"),
    include_str!("library/traits/securitycontext.cue"),
    include_str!("library/traits/service-binding.cue"),
    include_str!("library/traits/startup-probe.cue"),
    include_str!("library/traits/topologyspreadconstraints.cue"),
];

const STEP_FILES: &[&str] = &[
    include_str!("library/steps/apply-deployment.cue"),
    include_str!("library/steps/check-metrics.cue"),
    include_str!("library/steps/clean-jobs.cue"),
    include_str!("library/steps/collect-service-endpoints.cue"),
    include_str!("library/steps/create-config.cue"),
    include_str!("library/steps/delete-config.cue"),
    include_str!("library/steps/deploy2env.cue"),
    include_str!("library/steps/export-data.cue"),
    include_str!("library/steps/export-service.cue"),
    include_str!("library/steps/list-config.cue"),
    include_str!("library/steps/notification.cue"),
    include_str!("library/steps/print-message-in-status.cue"),
    include_str!("library/steps/read-config.cue"),
    include_str!("library/steps/request.cue"),
    include_str!("library/steps/restart-workflow.cue"),
    include_str!("library/steps/webhook.cue"),
];

/// Returns the built-in definition of a name.
pub(crate) fn find(kind: DefinitionKind, name: &str) -> Option<&'static Arc<Value>> {
    match kind {
        DefinitionKind::Component if name == "helmchart" => CUE_COMPONENTS.get(name),
        DefinitionKind::Component => COMPONENTS.get(name),
        DefinitionKind::Trait => TRAITS.get(name).or_else(|| CUE_TRAITS.get(name)),
        DefinitionKind::WorkflowStep => STEPS.get(name),
        DefinitionKind::Policy => None,
    }
}

/// Returns all built-in definitions that have a template: components, then traits, then workflow steps.
pub fn all() -> impl Iterator<Item = &'static Value> {
    [&COMPONENTS, &CUE_COMPONENTS, &TRAITS, &CUE_TRAITS, &STEPS]
        .into_iter()
        .flat_map(|group| group.values())
        .map(Arc::as_ref)
}

/// Describes the types that the controller implements itself, as definitions with a parameter schema and no template.
pub fn native() -> Vec<Value> {
    fn properties(schema: &Value) -> impl Iterator<Item = (&str, &Value)> {
        schema.get("properties").and_then(Value::as_object).into_iter().flat_map(Map::iter)
    }
    let template = Template::compile("native", include_str!("library/native.cue"), Role::Plain);
    let kinds = template.and_then(|template| schema::of(&template)).unwrap_or_default();
    let mut all = Vec::new();
    for (kind, types) in properties(&kinds) {
        for (name, schema) in properties(types) {
            let annotations = map! { file::DESCRIPTION => schema.str_at(&["description"]) };
            let metadata = map! { "name" => name, "annotations" => annotations };
            let spec = map! { "schematic" => map! { "parameterSchema" => schema.clone() } };
            all.push(
                map! { "apiVersion" => file::API_VERSION, "kind" => kind, "metadata" => metadata, "spec" => spec }
                    .into(),
            );
        }
    }
    all
}

/// Returns whether a definition is built in, in this release or an earlier one. Those of a cluster have a namespace.
pub fn is_built_in(definition: &Value) -> bool {
    definition.namespace().is_empty()
}

// A test checks that every embedded file can be read.
fn from_yaml(file: &[u8]) -> ByName {
    by_name(runtime::crds::parse(file).unwrap_or_default())
}

fn from_cue(files: &[&str]) -> ByName {
    by_name(files.iter().filter_map(|source| file::parse("built-in", source).ok()).map(|file| file.definition))
}

fn by_name(definitions: impl IntoIterator<Item = Value>) -> ByName {
    definitions.into_iter().map(|definition| (definition.name().to_owned(), Arc::new(definition))).collect()
}
