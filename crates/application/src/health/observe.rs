//! Assesses the health of components from their live objects.

use std::time::Duration;

use object::{Map, Value, map};

use super::proof::{self, Demand};
use super::{Basis, Health};
use crate::api::metadata::Object;
use crate::api::names;
use crate::api::semantics::Semantics;
use crate::api::spec::{Component, bare};
use crate::definition::library;
use crate::dispatch::write::Writer;
use crate::dispatch::{Error, named, run_once};
use crate::health;
use crate::policy::placement::Placement;
use crate::render::schematic::Schematic;
use crate::render::{AUXILIARY, Context, Definitions, is_later};

pub use crate::render::Live;

/// The result of applying a component to one placement: its health, and the live objects that were read.
pub type Brought = Result<(Service, Live), String>;

/// A health assessment with the details that a definition adds.
#[derive(Clone, Debug, Default, PartialEq)]
struct Told {
    health: Health,
    details: Map,
}

/// How a trait is.
#[derive(Clone, Debug, PartialEq)]
pub struct TraitHealth {
    kind: String,
    told: Told,
    /// It is applied once its component is healthy.
    is_pending: bool,
}

/// The state of one component in one placement: an entry of `status.services`.
#[derive(Clone, Debug, PartialEq)]
pub struct Service {
    /// The component.
    pub name: String,
    /// Where it is.
    pub placement: Placement,
    /// The kind of its workload, as `apiVersion` and `kind`.
    pub workload: (String, String),
    /// How it is, with its traits.
    pub health: Health,
    /// How the workload is.
    told: Told,
    /// Its traits.
    pub traits: Vec<TraitHealth>,
    /// The health of the parts that workflow steps wait for.
    awaited: Health,
    pub(crate) basis: Basis,
    /// Whether it has failed in a way that the step does not retry.
    pub(crate) is_final: bool,
    /// The time until it may have proved its health, if a step waits only for that.
    pub(crate) proven_in: Option<Duration>,
}

impl Service {
    /// Returns why a workflow step has to wait for the component, if it has to.
    pub(crate) fn blocker(&self) -> Option<&str> {
        (!self.awaited.healthy).then_some(&self.awaited.message)
    }

    /// A component of which nothing can be known, and why.
    pub fn unknown(component: &Component, placement: &Placement, workload: Option<&Value>, why: &str) -> Self {
        Service { basis: Basis::Unknown, ..Service::unhealthy(component, placement, workload, Health::unknown(why)) }
    }

    /// Returns a component that is still being applied. Its step waits, and has no problem to report.
    pub(crate) fn in_progress(component: &Component, placement: &Placement, activity: &str) -> Self {
        Service { awaited: Health::bad(""), ..Service::unknown(component, placement, None, activity) }
    }

    /// Marks a failure as final if `is_final` is set.
    pub(crate) fn final_if(self, is_final: bool) -> Self {
        Service { is_final, ..self }
    }

    /// Returns a component that could not be rendered or applied.
    pub(crate) fn failed(component: &Component, placement: &Placement, why: &str) -> Self {
        let service =
            Service::unhealthy(component, placement, None, Health::bad(&format!("{}{why}", health::NOT_APPLIED)));
        Service { traits: Vec::new(), basis: Basis::NotApplied(why.to_owned()), ..service }
    }

    fn unhealthy(component: &Component, placement: &Placement, workload: Option<&Value>, health: Health) -> Self {
        let told = Told { health, details: Map::new() };
        let traits = component.traits.iter();
        let traits = traits
            .map(|attached| TraitHealth { kind: attached.kind.clone(), told: told.clone(), is_pending: false })
            .collect();
        Service::of(component, placement, workload, told, traits)
    }

    fn of(
        component: &Component,
        placement: &Placement,
        workload: Option<&Value>,
        told: Told,
        traits: Vec<TraitHealth>,
    ) -> Self {
        let of = |key: &str| workload.and_then(|workload| workload.str_at(&[key])).unwrap_or_default().to_owned();
        let health = with_traits(&told.health, &traits);
        Service {
            name: component.name.clone(),
            placement: placement.clone(),
            workload: (of("apiVersion"), of("kind")),
            awaited: health.clone(),
            basis: Basis::Observed,
            is_final: false,
            proven_in: None,
            health,
            told,
            traits,
        }
    }

    /// The entry of `status.services`.
    pub fn to_value(&self, app_namespace: &str) -> Value {
        let namespace = if self.placement.namespace.is_empty() { app_namespace } else { &self.placement.namespace };
        let mut out = map! {
            "name" => self.name.as_str(),
            "namespace" => namespace,
            "healthy" => self.health.healthy,
            "workloadHealthy" => self.told.health.healthy,
            "workloadDefinition" => map! { "apiVersion" => self.workload.0.as_str(), "kind" => self.workload.1.as_str() },
        };
        if !self.placement.cluster.is_empty() {
            out.insert("cluster", self.placement.cluster.as_str());
        }
        if !self.health.message.is_empty() {
            out.insert("message", self.health.message.as_str());
        }
        if !self.told.details.is_empty() {
            out.insert("details", self.told.details.clone());
        }
        if !self.traits.is_empty() {
            out.insert("traits", self.traits.iter().map(TraitHealth::to_map).collect::<Vec<Map>>());
        }
        out.into()
    }
}

/// Returns the health of a workload or, if that is healthy, of its first unhealthy trait.
fn with_traits(workload: &Health, traits: &[TraitHealth]) -> Health {
    let mut applied = traits.iter().filter(|it| !it.is_pending).map(|it| &it.told.health);
    applied.find(|health| workload.healthy && !health.healthy).unwrap_or(workload).clone()
}

impl TraitHealth {
    fn to_map(&self) -> Map {
        let mut out = map! { "type" => self.kind.as_str(), "healthy" => self.told.health.healthy && !self.is_pending };
        if self.is_pending {
            out.insert("pending", true);
        }
        if !self.told.health.message.is_empty() {
            out.insert("message", self.told.health.message.as_str());
        }
        if !self.told.details.is_empty() {
            out.insert("details", self.told.details.clone());
        }
        out
    }
}

/// The inputs for assessing the health of a component.
pub struct Look<'a> {
    /// The component.
    pub component: &'a Component,
    /// Its definition, if there is one.
    pub definition: Option<&'a Value>,
    /// The definitions of its traits.
    pub definitions: &'a dyn Definitions,
    /// Where it is.
    pub placement: &'a Placement,
    /// The context of templates.
    pub context: &'a Context,
    /// Whether the caller needs the live objects, whatever their health.
    pub wants_output: bool,
}

impl Look<'_> {
    /// Assesses a component. `objects` are its rendered manifests.
    ///
    /// # Errors
    ///
    /// If it cannot be known.
    pub async fn at(&self, objects: &[Value], writer: Writer<'_>) -> Brought {
        Ok(self.at_known(objects, &[], writer).await?)
    }

    /// Assesses the `objects` that a step has applied. If the step `wants_status`, it waits for all of them.
    ///
    /// # Errors
    ///
    /// If an object cannot be read.
    pub(crate) async fn for_step(
        &self,
        objects: &[Value],
        wants_status: bool,
        writer: Writer<'_>,
    ) -> Result<(Service, Live), Error> {
        let (mut service, live) = self.at_known(objects, &[], writer).await?;
        if wants_status {
            service.awaited = service.health.clone();
        }
        let terms = writer.fleet.releases.terms(writer.owner);
        let trial = terms.filter(|it| it.is_unproven() && service.awaited.healthy);
        let Some(now) = trial.map(|terms| terms.time) else { return Ok((service, live)) };
        let counts = |(index, object): &(usize, &Value)| {
            health::takes_time(object) && (!self.is_plain() || wants_status || self.is_awaited(*index, object))
        };
        for (_, object) in objects.iter().enumerate().filter(counts).collect::<Vec<_>>() {
            let entry = writer.scoped_entry(object.clone()).await?;
            if let Some(doubt) = Box::pin(proof::of_step(writer, &entry, self.demand(object), now)).await {
                service.awaited = Health::bad(&format!("{}: {}", named(&entry), doubt.reason));
                service.proven_in = Duration::try_from(doubt.left).ok();
                break;
            }
        }
        Ok((service, live))
    }

    /// Like [`Look::at`], where `are_live` marks the objects that have just been read.
    ///
    /// # Errors
    ///
    /// If it cannot be known.
    pub(crate) async fn at_known(
        &self,
        objects: &[Value],
        are_live: &[bool],
        writer: Writer<'_>,
    ) -> Result<(Service, Live), Error> {
        let judge = judging(self.definition);
        let is_read = |field| {
            let traits = self.component.traits.iter().filter_map(|it| judging(self.definitions.of_trait(&it.kind)));
            let is_inspected = self.wants_output || self.is_plain();
            is_inspected || judging(self.definition).into_iter().chain(traits).any(|it| it.health_reads(field))
        };
        let (is_output_read, are_outputs_read) = (is_read("output"), is_read("outputs"));
        let mut seen = Vec::with_capacity(objects.len());
        for (index, object) in objects.iter().enumerate() {
            let part = Part::of(object);
            let is_judged = match part {
                Part::Workload | Part::Other(_) => judge.is_some(),
                Part::Trait(kind, _) => self
                    .component
                    .traits
                    .iter()
                    .any(|it| it.has_label(kind) && judging(self.definitions.of_trait(&it.kind)).is_some()),
            };
            // What has no status needs no look, unless somebody wants to take something from it.
            let live = if are_live.get(index) == Some(&true) {
                Some(Ok(object.clone()))
            } else if has_status(object) || is_judged || self.wants_output {
                let entry = writer.scoped_entry(object.clone()).await?;
                let is_read = if part == Part::Workload { is_output_read } else { are_outputs_read };
                // If only its existence matters, the manifest stands in for an object that the watches have seen.
                let live = match is_judged && !is_read && !run_once::applies_to(object) && writer.is_intact(&entry) {
                    true => Some(object.clone()),
                    false => writer.read(&entry).await?,
                };
                live.iter().for_each(|live| writer.observe(&entry, live));
                if let Some(live) = live.as_ref().filter(|_| self.wants_output) {
                    writer.fleet.journal.note_secrets(writer.owner, live);
                }
                let live = writer.as_run(&entry, object, live);
                Some(live.ok_or_else(|| format!("{} not found", named(&entry))))
            } else {
                None
            };
            seen.push((part, live));
        }
        let live = |part: Part<'_>| {
            seen.iter().find(|(known, _)| *known == part).and_then(|(_, live)| live.as_ref()?.as_ref().ok())
        };
        let workload = objects.iter().find(|object| Part::of(object) == Part::Workload);
        let outputs = seen.iter().filter_map(|(part, live)| match (part, live) {
            (Part::Other(name) | Part::Trait(_, name), Some(Ok(live))) => Some((*name, live.clone())),
            _ => None,
        });
        let all = Live { output: live(Part::Workload).cloned().unwrap_or_default(), outputs: outputs.collect() };
        // Building the context hashes all properties, so it waits until a definition needs it.
        let context = std::sync::LazyLock::new(|| {
            let mut context = self.context.to_value(self.component);
            all.put_into(&mut context);
            context
        });
        let told = |is_meant: &dyn Fn(&Part<'_>) -> bool, judge: Option<&Schematic<'_>>, properties: &Value| {
            let own = || seen.iter().filter(|(part, _)| is_meant(part)).filter_map(|(_, live)| live.as_ref());
            if let Some(verdict) = judge.and_then(|judge| judge.health(properties, Value::clone(&context))) {
                // What is not there is not well, whatever its definition says.
                let missing = own().find_map(|live| live.as_ref().err());
                return match missing {
                    Some(missing) => Told { health: Health::bad(missing), details: verdict.details },
                    None => Told {
                        health: Health { healthy: verdict.healthy, message: verdict.message },
                        details: verdict.details,
                    },
                };
            }
            let mut health = Health::good();
            for ((_, found), object) in seen.iter().zip(objects).filter(|((part, _), _)| is_meant(part)) {
                let found = match found {
                    Some(Ok(live)) => health::of_declared(object, live),
                    Some(Err(missing)) => Health::bad(missing),
                    None => continue,
                };
                if health.healthy && (!found.healthy || health.message.is_empty()) {
                    health = found;
                }
            }
            Told { health, details: Map::new() }
        };
        let of_workload =
            told(&|part| matches!(part, Part::Workload | Part::Other(_)), judge.as_ref(), &self.component.properties);
        let traits = self.component.traits.iter().map(|attached| {
            let definition = self.definitions.of_trait(&attached.kind);
            let is_own = |part: &Part<'_>| matches!(part, Part::Trait(of, _) if attached.has_label(of));
            let is_pending = definition.is_some_and(is_later) && !seen.iter().any(|(part, _)| is_own(part));
            let told = if is_pending {
                Told { health: Health::bad("Waiting for component to be healthy"), details: Map::new() }
            } else {
                told(&is_own, judging(definition).as_ref(), &attached.properties)
            };
            TraitHealth { kind: attached.kind.clone(), told, is_pending }
        });
        let mut service = Service::of(self.component, self.placement, workload, of_workload, traits.collect());
        if self.is_plain() {
            let own =
                seen.iter().zip(objects).enumerate().filter(|(_, ((part, _), _))| !matches!(part, Part::Trait(..)));
            let mut awaited = own.filter_map(|(index, ((_, live), object))| match live.as_ref()? {
                Ok(live) => self.is_awaited(index, object).then(|| health::of_declared(object, live)),
                Err(missing) => Some(Health::bad(missing)),
            });
            let first = awaited.find(|health| !health.healthy).unwrap_or_else(Health::good);
            service.awaited = with_traits(&first, &service.traits);
        }
        drop(context);
        Ok((service, all))
    }

    fn demand(&self, object: &Value) -> Demand {
        if self.is_plain() || crate::helm::is_awaited(&self.component.properties, object) {
            Demand::Proof
        } else if covers(self.component, self.definitions, object) {
            Demand::ProofIfReady
        } else {
            Demand::None
        }
    }

    fn is_plain(&self) -> bool {
        is_plain(self.definition)
    }

    fn is_awaited(&self, index: usize, object: &Value) -> bool {
        is_awaited(&self.component.kind, index, object, Semantics::among(&self.context.annotations))
    }
}

/// Returns whether a component with this definition consists of literal objects. KubeVela considers those healthy once
/// they exist, so a workflow may apply their prerequisites only in a later step.
pub(crate) fn is_plain(definition: Option<&Value>) -> bool {
    definition.is_none_or(|definition| definition.name() == "raw" && library::is_built_in(definition))
}

/// Returns whether steps wait for an object of a plain component. KubeVela waits for a leading Deployment of `ref-objects`.
pub(crate) fn is_awaited(component_type: &str, index: usize, object: &Value, semantics: Semantics) -> bool {
    match object.annotation(names::WAIT_FOR_HEALTH) {
        Some(requested) => requested == "true",
        None if semantics == Semantics::V0_2 => true,
        None => (index, bare(component_type), object.kind()) == (0, "ref-objects", "Deployment"),
    }
}

/// Returns whether the health of a component's service says anything about one of its objects. A CUE definition calls an
/// object healthy that its `healthPolicy` does not read, and the policy of a Helm release reads only the objects that the user lists.
pub(crate) fn covers(component: &Component, definitions: &dyn Definitions, object: &Value) -> bool {
    let part = Part::of(object);
    let definition = match part {
        Part::Workload | Part::Other(_) => definitions.component(&component.kind),
        Part::Trait(kind, _) => {
            component.traits.iter().find(|it| it.has_label(kind)).and_then(|it| definitions.of_trait(&it.kind))
        }
    };
    let is_read = |judge: Schematic<'_>| {
        judge.has_health_rule() && (!matches!(part, Part::Other(_)) || judge.health_reads("outputs"))
    };
    object.annotation(names::PRODUCER) != Some(names::HELM_PRODUCER) && judging(definition).is_none_or(is_read)
}

/// Returns the schematic of a definition, if it has health rules.
fn judging(definition: Option<&Value>) -> Option<Schematic<'_>> {
    Schematic::of(definition?).ok().filter(Schematic::has_health)
}

/// The role of an object in its component.
#[derive(Clone, Copy, Debug, PartialEq)]
enum Part<'a> {
    Workload,
    Other(&'a str),
    Trait(&'a str, &'a str),
}

impl<'a> Part<'a> {
    fn of(object: &'a Value) -> Self {
        let label = |name| object.label(name).unwrap_or_default();
        match (label(names::TRAIT_TYPE), label(names::TRAIT_RESOURCE)) {
            ("", _) => Part::Workload,
            (AUXILIARY, name) => Part::Other(name),
            (kind, name) => Part::Trait(kind, name),
        }
    }
}

/// Returns whether the kind of an object reports its own health.
pub(super) fn has_status(object: &Value) -> bool {
    let kind = object.kind();
    !matches!(
        kind,
        "ConfigMap" | "Secret" | "ServiceAccount" | "Role" | "RoleBinding" | "ClusterRole" | "ClusterRoleBinding"
    )
}
