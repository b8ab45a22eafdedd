//! Renders an Application, and finds the properties that have no effect on it.
//!
//! KubeVela accepts any property. An undeclared one can still work, if the template passes its parent on as a whole. So
//! the Application is rendered again without it.

use std::fmt;
use std::sync::Arc;

use client::Client;
use object::Value;

use super::dry_run::{self, Preview};
use super::{Error, namespaced};
use crate::api::kinds::APPLICATIONS;
use crate::api::metadata::Object;
use crate::api::names;
use crate::api::semantics::with_default_of;
use crate::api::spec::{bare, list};
use crate::definition::catalog::Catalogue;
use crate::definition::declared::{Segment, Undeclared, undeclared};
use crate::definition::kind::DefinitionKind;
use crate::definition::library;
use crate::definition::suggestion::NATIVE;
use crate::policy::{self, Policies};

/// The most properties that are reported for one Application. Each one costs a rendering.
const MAX_UNKNOWN: usize = 50;

/// What an Application would apply, and what it would ignore.
#[derive(Debug)]
pub struct Review {
    /// The rendered objects, or the reason for which admission would reject the Application.
    pub preview: Result<Preview, Error>,
    /// The properties that their definitions ignore.
    pub unknown: Vec<UnknownProperty>,
    /// Why the manager may render with other definitions.
    pub caveat: Option<String>,
    /// The parts to which release 0.2 gave another meaning.
    pub changed_meanings: Vec<String>,
    /// How it updates its objects.
    pub updates: Updates,
}

/// The `resource-update` policies of an Application, including those that it names.
#[derive(Clone, Debug, Default)]
pub struct Updates(Policies);

impl Updates {
    /// Returns whether an object is deleted and created again when its manifest changes from `old` to `new`.
    pub fn recreate(&self, old: &Value, new: &Value) -> bool {
        self.0.strategy(new).recreates(old, new)
    }
}

/// A property that its definition ignores.
#[derive(Debug)]
pub struct UnknownProperty {
    /// Its path in the Application.
    pub field: String,
    definition: String,
    nearest: Option<String>,
}

impl fmt::Display for UnknownProperty {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}: {} has no such property and ignores it", self.field, self.definition)?;
        self.nearest.iter().try_for_each(|name| write!(f, "; did you mean {name:?}?"))
    }
}

impl Review {
    /// Reviews an Application with the built-in definitions and the definitions, Policies and Workflows among `files`.
    pub async fn offline(application: &Value, files: &[Value]) -> Self {
        Review::of(&Catalogue::offline(files), application).await
    }

    /// Like [`Review::offline`], with the definitions of a cluster too.
    ///
    /// # Errors
    ///
    /// If the definitions cannot be listed.
    pub async fn in_cluster(client: &Client, application: &Value, files: &[Value]) -> Result<Self, Error> {
        let (catalogue, caveat) = namespaced::catalogue(client, application.namespace(), files).await?;
        // Writing an Application does not need the permission to read it.
        let live = client.api(&APPLICATIONS).find(application.namespace(), application.name()).await.ok().flatten();
        Ok(Review { caveat, ..Review::of(&catalogue, &with_default_of(application, live.as_ref())).await })
    }

    async fn of(catalogue: &Catalogue, application: &Value) -> Self {
        let resolved = dry_run::resolve(catalogue, application).await;
        // Resolving a version validates its policies.
        let policies = resolved.as_ref().ok().and_then(|version| Policies::read(&version.application).ok());
        let (preview, changed_meanings) = match resolved {
            Ok(version) => (dry_run::preview(&version), version.meaning_warnings()),
            Err(error) => (Err(error), Vec::new()),
        };
        let (mut unknown, mut renderings) = (Vec::new(), 0);
        for usage in usages(application) {
            let Some(definition) = usage.definition(catalogue, application.namespace()).await else { continue };
            // Where the effect of a property cannot be observed, only a likely misspelling is reported.
            let is_observable = preview.as_ref().is_ok_and(|preview| usage.is_observable(preview, &definition));
            for Undeclared { path, nearest } in undeclared(&definition, usage.properties) {
                if renderings == MAX_UNKNOWN || nearest.is_none() && !is_observable {
                    continue;
                }
                renderings += 1;
                let path = [&usage.path[..], &[key("properties")], &path].concat();
                let other = dry_run::render_with(catalogue, &without(application, &path)).await;
                if preview.as_ref().ok().is_none_or(|with| other.is_ok_and(|other| other.objects == with.objects)) {
                    unknown.push(UnknownProperty { field: field(&path), definition: usage.name.to_owned(), nearest });
                }
            }
        }
        Review { preview, unknown, caveat: None, changed_meanings, updates: Updates(policies.unwrap_or_default()) }
    }
}

/// A component, trait, policy or step with its properties.
struct Usage<'a> {
    path: Vec<Segment>,
    kind: DefinitionKind,
    /// The name of its definition.
    name: &'a str,
    /// The component that it is or belongs to.
    component: Option<&'a str>,
    properties: &'a Value,
}

impl Usage<'_> {
    async fn definition(&self, catalogue: &Catalogue, namespace: &str) -> Option<Arc<Value>> {
        // The other built-in policies reject unknown properties.
        let name = bare(self.name);
        if self.kind == DefinitionKind::Policy && policy::BUILT_IN.contains(&name) && name != "override" {
            return None;
        }
        let kind = self.kind.resource().kind;
        let native = || NATIVE.iter().find(|it| it.name() == name && it.kind() == kind).cloned().map(Arc::new);
        catalogue.find(self.kind, namespace, self.name, true).await.ok()?.or_else(native)
    }

    /// Returns whether a preview shows every effect of the properties.
    fn is_observable(&self, preview: &Preview, definition: &Value) -> bool {
        let is_rendered = |component| {
            preview.objects.iter().any(|object| object.label(names::COMPONENT) == Some(component))
                && preview.omissions.iter().all(|omission| omission.component.as_deref() != Some(component))
        };
        self.component.map_or_else(|| library::is_built_in(definition), is_rendered)
    }
}

/// Returns everything in an Application that has a type and properties.
fn usages(application: &Value) -> Vec<Usage<'_>> {
    let spec = application.spec().map(|spec| (vec![key("spec")], spec));
    let within = |keys| spec.iter().flat_map(move |spec| items(spec, keys)).collect::<Vec<_>>();
    let (mut components, policies) = (within(&["components"]), within(&["policies"]));
    let overrides = policies.iter().filter(|(_, policy)| bare(type_of(policy)) == "override");
    components.extend(overrides.flat_map(|policy| items(policy, &["properties", "components"])));
    let mut steps = within(&["workflow", "steps"]);
    steps.extend(steps.iter().flat_map(|step| items(step, &["subSteps"])).collect::<Vec<_>>());

    let mut all = Vec::new();
    for component in components {
        let name = component.1.str_at(&["name"]);
        // An override may leave the type to the component that it changes.
        let original = list(application, &["spec", "components"]).iter().find(|it| it.str_at(&["name"]) == name);
        let typed = Some(component.1).filter(|it| !type_of(it).is_empty()).or(original);
        let traits = items(&component, &["traits"]);
        all.extend(
            usage(component, DefinitionKind::Component, name)
                .zip(typed)
                .map(|(usage, typed)| Usage { name: type_of(typed), ..usage }),
        );
        all.extend(traits.into_iter().filter_map(|attached| usage(attached, DefinitionKind::Trait, name)));
    }
    all.extend(policies.into_iter().filter_map(|policy| usage(policy, DefinitionKind::Policy, None)));
    all.extend(steps.into_iter().filter_map(|step| usage(step, DefinitionKind::WorkflowStep, None)));
    all
}

/// A part of an Application with its path.
type Part<'a> = (Vec<Segment>, &'a Value);

fn usage<'a>((path, value): Part<'a>, kind: DefinitionKind, component: Option<&'a str>) -> Option<Usage<'a>> {
    Some(Usage { path, kind, name: type_of(value), component, properties: value.get("properties")? })
}

fn items<'a>((path, parent): &Part<'a>, keys: &[&str]) -> Vec<Part<'a>> {
    let path = |index| path.iter().cloned().chain(keys.iter().copied().map(key)).chain([Segment::Index(index)]);
    list(parent, keys).iter().enumerate().map(|(index, item)| (path(index).collect(), item)).collect()
}

fn type_of(part: &Value) -> &str {
    part.str_at(&["type"]).unwrap_or_default()
}

fn key(name: &str) -> Segment {
    Segment::Key(name.to_owned())
}

fn field(path: &[Segment]) -> String {
    let segment = |segment: &Segment| match segment {
        Segment::Key(key) if key.contains('.') => format!("[{key}]"),
        Segment::Key(key) => format!(".{key}"),
        Segment::Index(index) => format!("[{index}]"),
    };
    path.iter().map(segment).collect::<String>().trim_start_matches('.').to_owned()
}

fn without(application: &Value, path: &[Segment]) -> Value {
    let mut application = application.clone();
    if let [parents @ .., Segment::Key(name)] = path {
        let parent = parents.iter().try_fold(&mut application, |value, segment| match segment {
            Segment::Key(key) => value.get_mut(key),
            Segment::Index(index) => value.as_array_mut()?.get_mut(*index),
        });
        parent.and_then(|parent| parent.remove_at(&[name]));
    }
    application
}
