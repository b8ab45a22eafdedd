//! Looks up the definitions that render an Application.

mod referred;

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use client::cache::Selection;
use client::cache::key;
use client::{Cache, Client, Error, ListParams, Resource};
use object::{Map, Value, map};
use parking_lot::Mutex;

use super::kind::{DefinitionKind, LATEST_REVISION};
use super::suggestion::nearest_type;
use super::{library, revisions, workload};
use crate::api::kinds::{
    COMPONENT_DEFINITIONS, DEFINITION_REVISIONS, POLICIES, POLICY_DEFINITIONS, TRAIT_DEFINITIONS,
    WORKFLOW_STEP_DEFINITIONS, WORKFLOWS,
};
use crate::api::metadata::Object;
use crate::api::revision::snapshot;
use crate::api::spec::{self, Component, bare, texts, versioned};
use crate::api::view::{Item, Items, SpecView};
use crate::api::{digest, names};
use crate::policy;
use crate::render::{Definitions, ref_objects};

/// The namespace of definitions for everybody.
pub const SYSTEM_NAMESPACE: &str = "vela-system";

/// The field in which a definition that was taken from a DefinitionRevision has the metadata of that revision.
pub(crate) const HELD_BY: [&str; 2] = ["metadata", "heldBy"];

/// Types of components that need no definition.
const BUILT_IN: [&str; 2] = ["k8s-objects", "ref-objects"];
/// Types of steps that have none.
pub(crate) const BUILT_IN_STEPS: [&str; 4] = ["apply-component", "deploy", "step-group", "suspend"];

/// The kinds of the external objects that Applications can refer to.
const OUTSIDE: [&Resource; 2] = [&WORKFLOWS, &POLICIES];

/// The definitions of a cluster.
pub(crate) struct Catalogue {
    /// `None` without a cluster.
    client: Option<Client>,
    components: Arc<Cache>,
    traits: Arc<Cache>,
    policies: Arc<Cache>,
    steps: Arc<Cache>,
    /// Workflows and policies outside of applications.
    outside: [(&'static Resource, Arc<Cache>); 2],
    /// The identities of the DefinitionRevisions, which a backup tool may restore after their definitions.
    revisions: Arc<Cache>,
    changes: Arc<AtomicU64>,
    /// The resolved versions of definitions, and the number of changes at that time. Any change invalidates them.
    versions: Mutex<(u64, HashMap<Version, Arc<Value>>)>,
}

/// A requested version of a definition, and the namespace that requests it.
type Version = (&'static str, String, String);

impl Catalogue {
    /// The definitions, as a client sees them.
    pub fn open(client: &Client) -> Self {
        let changes: Arc<AtomicU64> = Arc::default();
        let counted = |cache: Arc<Cache>| {
            let changes = changes.clone();
            cache.subscribe(move |_| {
                changes.fetch_add(1, Ordering::Relaxed);
            });
            cache
        };
        let open = |resource: &Resource| counted(Cache::open(client.api(resource), Selection::default()));
        let (components, traits) = (open(&COMPONENT_DEFINITIONS), open(&TRAIT_DEFINITIONS));
        let (policies, steps) = (open(&POLICY_DEFINITIONS), open(&WORKFLOW_STEP_DEFINITIONS));
        let outside = OUTSIDE.map(|resource| (resource, open(resource)));
        let metadata = Selection { metadata_only: true, ..Selection::default() };
        let revisions = counted(Cache::open_reduced(client.api(&DEFINITION_REVISIONS), metadata, |revision| {
            revision
                .object_entry("metadata")
                .retain(|key, _| ["name", "namespace", "uid", "resourceVersion"].contains(&key));
        }));
        let (client, versions) = (Some(client.clone()), Mutex::default());
        Catalogue { client, components, traits, policies, steps, outside, revisions, changes, versions }
    }

    /// Returns a catalogue of the built-in definitions and of the definitions, Policies and Workflows among `objects`.
    pub fn offline(objects: &[Value]) -> Self {
        let of = |resource: &Resource| {
            let is_meant = |object: &&Value| {
                object.kind() == &*resource.kind
                    && object.str_at(&["apiVersion"]).is_some_and(|it| it.starts_with("core.oam.dev/"))
            };
            Cache::of(objects.iter().filter(is_meant).cloned().collect())
        };
        Catalogue {
            client: None,
            components: of(&COMPONENT_DEFINITIONS),
            traits: of(&TRAIT_DEFINITIONS),
            policies: of(&POLICY_DEFINITIONS),
            steps: of(&WORKFLOW_STEP_DEFINITIONS),
            outside: OUTSIDE.map(|resource| (resource, of(resource))),
            revisions: Cache::of(Vec::new()),
            changes: Arc::default(),
            versions: Mutex::default(),
        }
    }

    /// Returns a catalogue for one namespace, which requests a definition from the server unless it is among `objects`.
    pub async fn uncached(client: &Client, namespace: &str, objects: &[Value]) -> Result<Self, Error> {
        let mut all = objects.to_vec();
        // Global policies apply without being named, so they have to be listed.
        for namespace in BTreeSet::from([namespace, SYSTEM_NAMESPACE]) {
            let listed = client.api(&POLICY_DEFINITIONS).list(namespace, &ListParams::default()).await?.items;
            let is_given =
                |it: &Value| objects.iter().any(|given| key(given) == key(it) && given.get("kind") == it.get("kind"));
            all.extend(listed.into_iter().filter(|definition| !is_given(definition)));
        }
        Ok(Catalogue { client: Some(client.clone()), ..Catalogue::offline(&all) })
    }

    /// Returns the cached definition of a name, from a namespace or else from the system namespace.
    fn cached(&self, of: DefinitionKind, namespace: &str, name: &str) -> Option<Arc<Value>> {
        self.cache(of).get(namespace, name).or_else(|| self.cache(of).get(SYSTEM_NAMESPACE, name))
    }

    /// Waits until the definitions are known.
    pub async fn synced(&self) {
        for of in DefinitionKind::ALL {
            self.cache(of).synced().await;
        }
        for (_, cache) in &self.outside {
            cache.synced().await;
        }
    }

    /// Calls a listener for each change of an external Workflow or Policy.
    pub fn follow_outside(&self, tell: &Arc<dyn Fn() + Send + Sync>) {
        for (_, cache) in &self.outside {
            let tell = tell.clone();
            cache.subscribe(move |_| tell());
        }
    }

    /// Calls a listener for each DefinitionRevision that is created after the first list.
    pub fn follow_revisions(&self, tell: impl Fn() + Send + Sync + 'static) {
        let cache = Arc::downgrade(&self.revisions);
        self.revisions.subscribe(move |change| {
            if change.old.is_none() && cache.upgrade().is_some_and(|cache| cache.is_synced()) {
                tell();
            }
        });
    }

    /// Returns an external Workflow or Policy. A cache miss is confirmed by a request.
    ///
    /// # Errors
    ///
    /// If a request fails.
    pub async fn outside(&self, resource: &Resource, namespace: &str, name: &str) -> Result<Option<Arc<Value>>, Error> {
        let cache = self.outside.iter().find(|(known, _)| known.kind == resource.kind).map(|(_, cache)| cache);
        if let Some(known) = cache.and_then(|cache| cache.get(namespace, name)) {
            return Ok(Some(known));
        }
        let Some(client) = &self.client else { return Ok(None) };
        Ok(client.api(resource).find(namespace, name).await?.map(Arc::new))
    }

    /// Returns the external Policies that the `deploy` steps of an Application or of its external `workflow` name.
    ///
    /// # Errors
    ///
    /// If a request fails. A Policy that is not found is omitted.
    pub async fn policies_of(&self, application: &Value, workflow: Option<&Value>) -> Result<Map, Error> {
        let mut found = Map::new();
        for name in outside_policies(application, workflow) {
            if let Some(policy) = self.outside(&POLICIES, application.namespace(), &name).await? {
                found.insert(name, Value::clone(&policy));
            }
        }
        Ok(found)
    }

    /// The definitions of one kind.
    pub fn cache(&self, of: DefinitionKind) -> &Arc<Cache> {
        match of {
            DefinitionKind::Component => &self.components,
            DefinitionKind::Trait => &self.traits,
            DefinitionKind::Policy => &self.policies,
            DefinitionKind::WorkflowStep => &self.steps,
        }
    }

    /// How often any definition changed.
    pub fn changes(&self) -> u64 {
        self.changes.load(Ordering::Relaxed)
    }

    /// The definitions of policies that change applications themselves, with their namespaces.
    pub fn shaping(&self) -> Vec<Arc<Value>> {
        self.policies.list().into_iter().filter(|policy| is_shaping(policy)).collect()
    }

    /// Returns the definition for a type, in the version that the type may name. It is looked up in the namespace of
    /// the Application, then in the system namespace, and then among the built-in definitions. A cache miss is
    /// confirmed by a request, unless a built-in definition exists and `is_new` is false.
    pub async fn find(
        &self,
        of: DefinitionKind,
        namespace: &str,
        kind: &str,
        is_new: bool,
    ) -> Result<Option<Arc<Value>>, Error> {
        let (name, version) = versioned(kind);
        if let Some(version) = version {
            return self.version(of, namespace, name, version).await;
        }
        if let Some(found) = self.cached(of, namespace, name) {
            return Ok(Some(found));
        }
        let own = library::find(of, name).cloned();
        if let Some(client) = self.client.as_ref().filter(|_| own.is_none() || is_new) {
            for place in [namespace, SYSTEM_NAMESPACE] {
                if let Some(found) = client.api(&of.resource()).find(place, name).await? {
                    return Ok(Some(Arc::new(found)));
                }
            }
        }
        Ok(own)
    }

    /// A version of a definition: the revision of that name, or the newest of a range such as `1.2`.
    async fn version(
        &self,
        of: DefinitionKind,
        namespace: &str,
        name: &str,
        version: &str,
    ) -> Result<Option<Arc<Value>>, Error> {
        let changes = self.changes();
        let key = (of.name(), namespace.to_owned(), format!("{name}@{version}"));
        {
            let mut versions = self.versions.lock();
            if versions.0 != changes {
                *versions = (changes, HashMap::new());
            }
            if let Some(known) = versions.1.get(&key) {
                return Ok(Some(known.clone()));
            }
        }
        let Some(found) = self.fetch_version(of, namespace, name, version).await? else { return Ok(None) };
        let found = Arc::new(found);
        let mut versions = self.versions.lock();
        if versions.0 == changes {
            versions.1.insert(key, found.clone());
        }
        Ok(Some(found))
    }

    async fn fetch_version(
        &self,
        of: DefinitionKind,
        namespace: &str,
        name: &str,
        version: &str,
    ) -> Result<Option<Value>, Error> {
        // The revision of a definition that was created a moment ago, or is only in a file, does not exist yet.
        let has_version = |definition: &Value| {
            let own = definition.str_at(&["spec", "version"]).or(definition.annotation(names::DEFINITION_REVISION));
            // A restore resets the generation.
            let is_first = definition.at(&["metadata", "generation"]).and_then(Value::as_int).is_none_or(|it| it == 1)
                && crate::api::revision::last_number(definition) <= 1;
            let Some(own) = own.or(is_first.then_some("v1")).map(|own| revisions::revision_name(name, own)) else {
                return false;
            };
            own == revisions::revision_name(name, version)
                || revisions::newest_in_range(name, version, &[&own]).is_some()
        };
        let cached = self.cached(of, namespace, name).as_deref().cloned().filter(has_version);
        let Some(client) = &self.client else { return Ok(cached) };
        let api = client.api(&DEFINITION_REVISIONS);
        let held = |revision: &Value| {
            let mut definition = of.held(revision)?;
            definition.set_at(&HELD_BY, map! { "metadata" => revision.get("metadata").cloned() }.into());
            Some(definition)
        };
        for place in [namespace, SYSTEM_NAMESPACE] {
            let exact = api.find(place, &revisions::revision_name(name, version)).await?;
            if let Some(held) = exact.and_then(|revision| held(&revision)) {
                return Ok(Some(held));
            }
            let params = ListParams { label_selector: format!("{}={name}", of.label()), ..ListParams::default() };
            let all = api.list(place, &params).await?.items;
            let names: Vec<&str> = all.iter().map(Value::name).collect();
            let newest = revisions::newest_in_range(name, version, &names);
            let newest = all.iter().find(|revision| Some(revision.name()) == newest);
            if let Some(held) = newest.and_then(held) {
                return Ok(Some(held));
            }
            if let Some(current) = client.api(&of.resource()).find(place, name).await?.filter(has_version) {
                return Ok(Some(current));
            }
        }
        Ok(cached)
    }
}

/// Whether the policies of a definition change applications themselves.
pub(crate) fn is_shaping(definition: &Value) -> bool {
    definition.str_at(&["spec", "scope"]) == Some("Application")
}

/// Definitions that were found.
#[derive(Clone, Debug, Default)]
pub struct Known {
    components: BTreeMap<String, Arc<Value>>,
    traits: BTreeMap<String, Arc<Value>>,
    steps: BTreeMap<String, Arc<Value>>,
    policy_definitions: BTreeMap<String, Arc<Value>>,
    referred: BTreeMap<String, Vec<Value>>,
    /// The referred objects as a revision records them.
    sources: Vec<Value>,
    /// Definitions of natively implemented types. KubeVela needs them in a revision when it takes over again.
    unused: Vec<(DefinitionKind, Arc<Value>)>,
    /// The external Policies, by name.
    policies: Map,
    /// The external Workflow.
    workflow: Option<Value>,
}

impl Definitions for Known {
    fn component(&self, name: &str) -> Option<&Value> {
        self.components.get(name).map(Arc::as_ref)
    }

    fn of_trait(&self, name: &str) -> Option<&Value> {
        self.traits.get(name).map(Arc::as_ref)
    }

    fn step(&self, name: &str) -> Option<&Value> {
        self.steps.get(name).map(Arc::as_ref)
    }

    fn referred(&self, component: &str) -> &[Value] {
        self.referred.get(component).map(Vec::as_slice).unwrap_or_default()
    }
}

impl Known {
    /// Adds the external Policies and the external Workflow of the Application.
    #[must_use]
    pub fn with(self, policies: Map, workflow: Option<&Value>) -> Self {
        Known { policies, workflow: workflow.cloned(), ..self }
    }

    /// Returns the external Policies, by name.
    pub fn policies(&self) -> &Map {
        &self.policies
    }

    /// Returns the external Workflow.
    pub fn workflow(&self) -> Option<&Value> {
        self.workflow.as_ref()
    }

    /// Returns every definition, Policy and Workflow that has been loaded for rendering.
    pub(crate) fn loaded(&self) -> impl Iterator<Item = &Value> {
        let definitions = [&self.components, &self.traits, &self.steps, &self.policy_definitions];
        let definitions = definitions.into_iter().flat_map(BTreeMap::values).map(Arc::as_ref);
        definitions.chain(self.policies.values()).chain(&self.workflow)
    }

    /// Loads the component and trait definitions that exist.
    pub(crate) async fn load_components(
        &mut self,
        catalogue: &Catalogue,
        namespace: &str,
        components: &[Component],
        is_new: bool,
    ) -> Result<(), Error> {
        let finding = Finding { catalogue, namespace, is_new };
        for component in components {
            // An override need not have a type.
            if !component.kind.is_empty() && !BUILT_IN.contains(&bare(&component.kind)) {
                finding.add(DefinitionKind::Component, &component.kind, &mut self.components).await?;
            } else {
                self.retain_unused(&finding, DefinitionKind::Component, &component.kind);
            }
            for attached in &component.traits {
                finding.add(DefinitionKind::Trait, &attached.kind, &mut self.traits).await?;
            }
        }
        Ok(())
    }

    /// Loads the definition of a step if it exists, and those of the components and traits that it mentions.
    pub(crate) async fn load_step(
        &mut self,
        catalogue: &Catalogue,
        namespace: &str,
        kind: &str,
        properties: &Value,
        is_new: bool,
    ) -> Result<(), Error> {
        let finding = Finding { catalogue, namespace, is_new };
        if BUILT_IN_STEPS.contains(&bare(kind)) {
            self.retain_unused(&finding, DefinitionKind::WorkflowStep, kind);
            return Ok(());
        }
        finding.add(DefinitionKind::WorkflowStep, kind, &mut self.steps).await?;
        for kind in self.steps.get(kind).map(|it| super::mentions::types(it, properties)).unwrap_or_default() {
            if !BUILT_IN.contains(&bare(&kind)) {
                finding.add(DefinitionKind::Component, &kind, &mut self.components).await?;
            }
            finding.add(DefinitionKind::Trait, &kind, &mut self.traits).await?;
        }
        Ok(())
    }

    /// Loads the definitions of an Application's policies, and fails if one is not found.
    pub(crate) async fn load_policies(
        &mut self,
        catalogue: &Catalogue,
        application: &Value,
    ) -> Result<(), crate::api::error::Error> {
        let finding = Finding { catalogue, namespace: application.namespace(), is_new: true };
        for Item { name, kind, .. } in SpecView::of(application).policies.iter() {
            if policy::BUILT_IN.contains(&kind) {
                self.retain_unused(&finding, DefinitionKind::Policy, kind);
                continue;
            }
            finding.add(DefinitionKind::Policy, kind, &mut self.policy_definitions).await?;
            if !self.policy_definitions.contains_key(kind) && !policy::BUILT_IN.contains(&bare(kind)) {
                let name = if name.is_empty() { kind } else { name };
                let nearest = nearest_type(catalogue, DefinitionKind::Policy, application.namespace(), kind);
                return Err(format!(
                    "policy {name}: policy definition {kind} not found, and no built-in policy has that name{nearest}"
                )
                .into());
            }
        }
        Ok(())
    }

    fn retain_unused(&mut self, finding: &Finding<'_>, of: DefinitionKind, kind: &str) {
        self.unused.extend(finding.catalogue.cached(of, finding.namespace, kind).map(|found| (of, found)));
    }

    /// Returns the definitions of the policies that transform the Application.
    pub(crate) fn transforms(&self) -> BTreeMap<String, Arc<Value>> {
        self.policy_definitions.clone().into_iter().filter(|(_, definition)| is_shaping(definition)).collect()
    }

    /// Returns the definition of a policy type that outputs objects.
    pub(crate) fn output_policy(&self, kind: &str) -> Option<&Value> {
        let definition = self.policy_definitions.get(kind).map(Arc::as_ref);
        definition.filter(|definition| !is_shaping(definition) && !policy::BUILT_IN.contains(&bare(kind)))
    }

    /// Returns whether a policy takes over the health checks that follow the workflow.
    pub(crate) fn delegates_health(&self) -> bool {
        self.policy_definitions.values().any(|it| it.at(&["spec", "manageHealthCheck"]) == Some(&Value::Bool(true)))
    }

    /// Returns the definitions of the policies that output objects.
    fn output_policies(&self) -> BTreeMap<String, Arc<Value>> {
        self.policy_definitions.clone().into_iter().filter(|(kind, _)| self.output_policy(kind).is_some()).collect()
    }

    /// Returns the Workflow, Policies and definitions that came from a cluster, as objects.
    pub(crate) fn sources(&self) -> Vec<Value> {
        let typed = |resource: &Resource, object: &Value| {
            let mut object = object.clone();
            object.remove_at(&HELD_BY);
            object.set_at(&["apiVersion"], resource.api_version().into());
            object.set_at(&["kind"], resource.kind.to_string().into());
            object
        };
        let mut all: Vec<Value> = self.workflow.iter().map(|workflow| typed(&WORKFLOWS, workflow)).collect();
        all.extend(self.policies.values().map(|policy| typed(&POLICIES, policy)));
        for (resource, definitions) in [
            (&COMPONENT_DEFINITIONS, &self.components),
            (&TRAIT_DEFINITIONS, &self.traits),
            (&POLICY_DEFINITIONS, &self.policy_definitions),
            (&WORKFLOW_STEP_DEFINITIONS, &self.steps),
        ] {
            all.extend(definitions.values().filter(|it| !library::is_built_in(it)).map(|it| typed(resource, it)));
        }
        all
    }

    /// Returns whether the external policies and the external workflow equal those of `other`.
    pub(crate) fn has_same_references(&self, other: &Known) -> bool {
        let content = |known: &Known| -> Value {
            let part = |object: &Value, key| object.get(key).cloned().unwrap_or_default();
            let policy = |it: &Value| map! { "name" => it.name(), "type" => part(it, "type"), "properties" => part(it, "properties") };
            let steps = known.workflow.as_ref().map(|workflow| part(workflow, "steps")).unwrap_or_default();
            map! { "policies" => known.policies.values().map(policy).collect::<Vec<Map>>(), "steps" => steps }.into()
        };
        spec::equivalent(&content(self), &content(other))
    }

    /// Returns whether a revision has recorded a Policy, Workflow or definition with other content than `object` has. A
    /// definition that is used in a fixed version does not count.
    pub(crate) fn is_outdated_by(&self, object: &Value) -> bool {
        let is_fixed = |kind: &String| kind.contains('@') && bare(kind) == object.name();
        let paths: [&[&str]; 5] =
            [&["type"], &["properties"], &["steps"], &["spec", "schematic"], &["spec", "extension"]];
        let current = recorded(object);
        let differs = |it: &Value| {
            (it.get("kind"), it.namespace(), it.name()) == (object.get("kind"), object.namespace(), object.name())
                && paths.iter().any(|path| {
                    !spec::equivalent(it.at(path).unwrap_or(&Value::Null), current.at(path).unwrap_or(&Value::Null))
                })
        };
        !self.components.keys().chain(self.traits.keys()).any(is_fixed) && self.loaded().any(differs)
    }

    /// Returns the Policies, Workflows and definitions that have changed since a revision `recorded` them, and the Policies that
    /// only one of the two has.
    pub(crate) fn changed_since<'a>(&'a self, recorded: &'a Known) -> Vec<&'a Value> {
        let only_in = |one: &'a Known, other: &'a Known| {
            one.policies.iter().filter(|(name, _)| other.policies.get(name).is_none()).map(|(_, policy)| policy)
        };
        let changed = self.loaded().filter(|object| recorded.is_outdated_by(object));
        changed.chain(only_in(self, recorded)).chain(only_in(recorded, self)).collect()
    }

    /// Returns whether `other` has the same definitions of components, traits and policies that output objects.
    pub(crate) fn has_same_templates(&self, other: &Known) -> bool {
        are_among(&self.components, &other.components)
            && are_among(&self.traits, &other.traits)
            && are_among(&self.output_policies(), &other.policy_definitions)
    }

    /// Returns whether `other` has the same definitions of the named policies that transform the Application.
    pub(crate) fn has_same_transforms(&self, other: &Known) -> bool {
        are_among(&self.transforms(), &other.policy_definitions)
    }

    /// Checks that every component and trait has a definition.
    pub(crate) fn complete(
        &self,
        catalogue: &Catalogue,
        namespace: &str,
        components: &[Component],
    ) -> Result<(), super::error::Error> {
        for component in components {
            let of = |name: &str, kind: &'static str, of: DefinitionKind| {
                let suggestion = nearest_type(catalogue, of, namespace, name);
                super::error::Error::NotFound {
                    component: component.name.clone(),
                    kind,
                    name: name.to_owned(),
                    suggestion,
                }
            };
            if !BUILT_IN.contains(&bare(&component.kind)) && !self.components.contains_key(&component.kind) {
                return Err(of(&component.kind, "component", DefinitionKind::Component));
            }
            if let Some(attached) = component.traits.iter().find(|attached| !self.traits.contains_key(&attached.kind)) {
                return Err(of(&attached.kind, "trait", DefinitionKind::Trait));
            }
        }
        Ok(())
    }

    /// Returns a digest of the definitions that render objects.
    pub fn digest(&self) -> String {
        let of = |all: &BTreeMap<String, Arc<Value>>| -> Map {
            let specs = all.iter().map(|(name, one)| (name.as_str(), one.get("spec").cloned().unwrap_or_default()));
            specs.collect()
        };
        let mut all = map! { "components" => of(&self.components), "traits" => of(&self.traits) };
        // Without such policies, the digest equals that of earlier releases.
        if let Some(policies) = Some(of(&self.output_policies())).filter(|policies| !policies.is_empty()) {
            all.insert("policies", policies);
        }
        digest::hex(&all.into())
    }

    /// Returns a digest of the definitions of some components and their traits that is the same for a revision's copies of them.
    /// It is empty if all are built in.
    pub(crate) fn digest_for(&self, components: &[Component]) -> String {
        let used = components.iter().flat_map(|component| {
            component.traits.iter().filter_map(|it| self.of_trait(&it.kind)).chain(self.component(&component.kind))
        });
        let specs =
            Vec::from_iter(used.filter(|it| !library::is_built_in(it)).filter_map(|it| recorded(it).spec().cloned()));
        if specs.is_empty() { String::new() } else { digest::hex(&specs.into()) }
    }

    /// Reads the definitions that a revision has recorded.
    pub fn read(revision: &Value) -> Self {
        let map = |key: &str| -> BTreeMap<String, Value> {
            let members = revision.at(&["spec", key]).and_then(Value::as_object);
            members.into_iter().flat_map(Map::iter).map(|(name, value)| (name.to_owned(), value.clone())).collect()
        };
        let shared = |key| map(key).into_iter().map(|(name, value)| (name, Arc::new(value))).collect();
        let referred = map("referredObjects")
            .into_iter()
            .map(|(name, objects)| (name, objects.as_array().unwrap_or_default().to_vec()));
        let mut known = Known {
            components: shared("componentDefinitions"),
            traits: shared("traitDefinitions"),
            steps: shared("workflowStepDefinitions"),
            policy_definitions: shared("policyDefinitions"),
            // Release 0.1.0 recorded a map by component.
            referred: referred.collect(),
            sources: spec::list(revision, &["spec", "referredObjects"]).to_vec(),
            unused: Vec::new(),
            // They are noted as `NAMESPACE/NAME`.
            policies: map("policies").into_iter().map(|(key, policy)| (bare_name(&key).to_owned(), policy)).collect(),
            workflow: revision.at(&["spec", "workflow"]).filter(|workflow| !workflow.is_null()).cloned(),
        };
        known.components.retain(|kind, _| !BUILT_IN.contains(&kind.as_str()));
        // KubeVela notes definitions without the version by which they were called.
        let declared = revision.at(&["spec", "application"]).and_then(|app| spec::components(app).ok());
        for component in declared.unwrap_or_default() {
            if known.lacks_referred(&component) {
                let objects = ref_objects::recorded(&known.sources, revision.namespace(), &component);
                known.referred.extend(objects.map(|objects| (component.name.clone(), objects)));
            }
            alias(&mut known.components, &component.kind);
            component.traits.iter().for_each(|attached| alias(&mut known.traits, &attached.kind));
        }
        known
    }

    /// As a revision holds them.
    pub fn to_map(&self) -> Map {
        let mut spec = Map::new();
        for (of, field, used) in [
            (DefinitionKind::Component, "componentDefinitions", &self.components),
            (DefinitionKind::Trait, "traitDefinitions", &self.traits),
            (DefinitionKind::Policy, "policyDefinitions", &self.policy_definitions),
            (DefinitionKind::WorkflowStep, "workflowStepDefinitions", &self.steps),
        ] {
            // KubeVela looks a definition up by its name without the version.
            let aliases = used.iter().filter(|(kind, _)| kind.contains('@')).map(|(kind, it)| (bare(kind), it));
            let unused = self.unused.iter().filter(|(kind, _)| *kind == of).map(|(_, it)| (it.name(), it));
            for (name, definition) in unused.chain(aliases).chain(used.iter().map(|(kind, it)| (kind.as_str(), it))) {
                spec.object_entry(field).insert(name, recorded(definition));
            }
        }
        for policy in self.policies.values() {
            spec.object_entry("policies").insert(key(policy), snapshot(policy));
        }
        if !self.sources.is_empty() {
            spec.insert("referredObjects", self.sources.clone());
        }
        if let Some(workflow) = &self.workflow {
            spec.insert("workflow", snapshot(workflow));
        }
        spec
    }
}

/// Returns whether a revision has recorded each of the definitions with the same content.
fn are_among(definitions: &BTreeMap<String, Arc<Value>>, known: &BTreeMap<String, Arc<Value>>) -> bool {
    // An upgrade of Stanchion does not count as a change of the built-in definitions.
    let content = |definition: &Value| {
        recorded(definition).get("spec").filter(|_| !library::is_built_in(definition)).cloned().unwrap_or_default()
    };
    let is_same = |one: &Value, other: &Value| spec::equivalent(&content(one), &content(other));
    definitions.iter().all(|(kind, it)| known.get(kind).is_some_and(|other| is_same(it, other)))
}

/// Returns a definition in a form that KubeVela's CRD for revisions accepts and does not prune.
fn recorded(definition: &Value) -> Value {
    // The templates of policies read the revision.
    let revision = definition.at(&LATEST_REVISION).filter(|_| is_shaping(definition));
    let mut definition = snapshot(definition);
    if let Some(revision) = revision {
        definition.set_at(&LATEST_REVISION, revision.clone());
    }
    if ["template", "cel"].iter().any(|form| definition.at(&["spec", "schematic", form]).is_some())
        && let Some(schematic) = definition.remove_at(&["spec", "schematic"])
    {
        definition.set_at(&["spec", "extension", "schematic"], schematic);
    }
    if definition.kind() == "ComponentDefinition" && definition.at(&["spec", "workload"]).is_none() {
        definition.set_at(&workload::TYPE, workload::AUTODETECT.into());
    }
    definition
}

fn bare_name(key: &str) -> &str {
    key.rsplit_once('/').map_or(key, |(_, name)| name)
}

/// Returns the names of the policies that `deploy` steps use and that are not in the spec of the Application.
fn outside_policies(application: &Value, workflow: Option<&Value>) -> BTreeSet<String> {
    let spec = SpecView::of(application);
    let steps = spec.steps.iter().chain(Items::at(workflow.unwrap_or(&Value::Null), &["steps"]).iter());
    let steps = steps.flat_map(|step| [step].into_iter().chain(step.sub_steps().iter()));
    let named = steps.filter(|step| bare(step.kind) == "deploy").flat_map(|step| texts(step.properties, "policies"));
    named.filter(|name| spec.policies.iter().all(|policy| policy.name != name)).collect()
}

/// Lets a definition be known by a name with a version, too.
fn alias(known: &mut BTreeMap<String, Arc<Value>>, kind: &str) {
    if !known.contains_key(kind)
        && let Some(found) = known.get(bare(kind)).cloned()
    {
        known.insert(kind.to_owned(), found);
    }
}

/// The scope of a lookup of definitions.
struct Finding<'a> {
    catalogue: &'a Catalogue,
    namespace: &'a str,
    /// Whether something is rendered by them that was not before.
    is_new: bool,
}

impl Finding<'_> {
    /// Adds the definition of a kind to those that are known, if there is one.
    async fn add(&self, of: DefinitionKind, kind: &str, known: &mut BTreeMap<String, Arc<Value>>) -> Result<(), Error> {
        if !known.contains_key(kind) {
            let found = self.catalogue.find(of, self.namespace, kind, self.is_new).await?;
            known.extend(found.map(|found| (kind.to_owned(), found)));
        }
        Ok(())
    }
}
