//! A block of `spec.resources`, which is parsed once for each version of its parent.

use super::condition::{ApplyCondition, Mode};
use crate::api::replication as stored;
use crate::api::resources::{self, Context, filled};
use keeper::Policy;
use object::selector::Labels;
use object::{Map, Value};
use runtime::internal::typed::{self, Raw};
use serde::Deserialize;
use std::collections::BTreeMap;
use std::sync::Arc;
use template::{Functions, MissingKey, Template};

/// A block of a TenantResource or GlobalTenantResource.
#[derive(Debug)]
pub struct Block {
    /// The policy for its targets.
    pub policy: Policy,
    /// Whether a target may be applied.
    pub condition: Option<Arc<ApplyCondition>>,
    /// Which of a tenant's namespaces it is for.
    pub namespaces: Labels,
    /// Existing objects to copy.
    pub namespaced_items: Vec<Reference>,
    /// Objects with plain substitution.
    pub raw_items: Vec<Value>,
    /// Templates of YAML documents.
    pub generators: Vec<Generator>,
    /// Objects that generators see, with the name they see them under.
    pub context: Vec<(String, Reference)>,
    /// Labels that every target gets.
    pub labels: Map,
    /// Annotations that every target gets.
    pub annotations: Map,
}

/// A template of YAML documents.
#[derive(Debug)]
pub struct Generator {
    /// The template.
    pub template: Template,
    /// The result of a missing key.
    pub missing_key: MissingKey,
}

/// Objects by name or labels.
#[derive(Clone, Debug)]
pub struct Reference {
    /// Group and version.
    pub api_version: String,
    /// The kind.
    pub kind: String,
    /// The name; with plain substitution.
    pub name: Option<String>,
    /// The namespace; with plain substitution.
    pub namespace: Option<String>,
    /// Labels, if the name is not given; with plain substitution in its values.
    pub selector: Option<Value>,
    /// Whether the object may be missing, if it is named.
    pub optional: bool,
}

impl Reference {
    /// Reads a reference.
    ///
    /// # Errors
    ///
    /// It names no kind.
    pub fn read(value: &Value) -> Result<Self, String> {
        Self::compile(&parse(value)?)
    }

    fn compile(reference: &resources::Reference) -> Result<Self, String> {
        Ok(Reference {
            api_version: filled(&reference.api_version).unwrap_or_else(|| "v1".to_owned()),
            kind: filled(&reference.kind).ok_or("kind: Required value")?,
            name: filled(&reference.name),
            namespace: filled(&reference.namespace),
            selector: reference.selector.as_deref().cloned(),
            optional: reference.optional.unwrap_or(true),
        })
    }
}

/// Reads `context.resources`: references with the name under which their objects are seen.
///
/// # Errors
///
/// A reference names no kind, or two have one index.
pub fn context(parent: &Value) -> Result<Vec<(String, Reference)>, String> {
    references(&parse::<stored::Block>(parent)?.context)
}

/// Runs [`context`] for a parsed context.
pub(crate) fn references(context: &Context) -> Result<Vec<(String, Reference)>, String> {
    let mut all: Vec<(String, Reference)> = Vec::new();
    for (i, reference) in context.resources.iter().enumerate() {
        let index = filled(&reference.index).unwrap_or_else(|| i.to_string());
        if all.iter().any(|(known, _)| *known == index) {
            return Err(format!("context.resources[{i}].index: Duplicate value: {}", object::go::quote(&index)));
        }
        all.push((index, Reference::compile(reference).map_err(|e| format!("context.resources[{i}].{e}"))?));
    }
    Ok(all)
}

/// Returns the policy of a block without one, from the deprecated fields. If the spec is malformed, it is `Orphan`.
pub fn legacy_policy(spec: &Value) -> Policy {
    let orphan = Policy { deletion: keeper::Deletion::Orphan, ..Policy::default() };
    typed::read::<stored::Spec>(spec).map_or(orphan, |spec| spec.default_policy())
}

/// A policy with its condition.
pub type Conditional = (Policy, Option<Arc<ApplyCondition>>);

/// Reads the policy of a block and its condition.
///
/// # Errors
///
/// The condition does not compile; the error begins with `policy.condition`.
pub fn policy(block: &Value) -> Result<Option<Conditional>, String> {
    parse::<stored::Block>(block)?.policy.map(|policy| Ok((policy.rules(), condition(&policy)?))).transpose()
}

/// Compiles the condition of a policy.
pub(crate) fn condition(policy: &resources::Policy) -> Result<Option<Arc<ApplyCondition>>, String> {
    let compiled = policy.condition.as_ref().map(|text| ApplyCondition::new(text, Mode::Stored).map(Arc::new));
    compiled.transpose().map_err(|e| format!("policy.condition: Invalid value: {e}"))
}

impl Block {
    /// Reads a block.
    ///
    /// # Errors
    ///
    /// Returns the invalid field and its path in the block.
    pub fn read(block: &Value, spec: &Value) -> Result<Self, String> {
        Self::compile(&parse(block)?, legacy_policy(spec))
    }

    /// Compiles a parsed block. `default` is its policy if it has none.
    pub(crate) fn compile(block: &stored::Block, default: Policy) -> Result<Self, String> {
        let mut namespaced_items = Vec::new();
        for (i, item) in block.namespaced_items.iter().enumerate() {
            namespaced_items.push(Reference::compile(item).map_err(|e| format!("namespacedItems[{i}].{e}"))?);
        }
        let mut generators = Vec::new();
        for (i, generator) in block.generators.iter().enumerate() {
            let name = format!("generators[{i}]");
            let template = Template::parse(&name, &generator.template, Functions::Sprig);
            let missing_key = match generator.missing_key {
                stored::MissingKey::Invalid => MissingKey::Invalid,
                stored::MissingKey::Error => MissingKey::Error,
                stored::MissingKey::Zero => MissingKey::Zero,
            };
            generators
                .push(Generator { template: template.map_err(|e| format!("{name}.template: {e}"))?, missing_key });
        }
        let map = |all: &BTreeMap<String, String>| -> Map {
            all.iter().map(|(key, text)| (key.as_str(), Value::from(text.as_str()))).collect()
        };
        Ok(Block {
            policy: block.policy.as_ref().map_or(default, resources::Policy::rules),
            condition: block.policy.as_ref().map_or(Ok(None), condition)?,
            namespaces: selector(block.namespace_selector.as_ref()).map_err(|e| format!("namespaceSelector: {e}"))?,
            namespaced_items,
            raw_items: block.raw_items.iter().map(|item| item.0.clone()).collect(),
            generators,
            context: references(&block.context)?,
            labels: map(&block.additional_metadata.labels),
            annotations: map(&block.additional_metadata.annotations),
        })
    }
}

/// Compiles a label selector. An absent one selects everything.
pub(crate) fn selector(stored: Option<&Raw>) -> Result<Labels, String> {
    stored.map_or_else(|| Ok(Labels::default()), |selector| Labels::from_object(selector))
}

/// Parses a value for the functions that report problems as text.
pub(crate) fn parse<'a, T: Deserialize<'a>>(value: &'a Value) -> Result<T, String> {
    typed::read(value).map_err(|error| error.to_string())
}
