//! Keeps the outputs of `PostDispatch` traits in step with their live workload after the workflow has succeeded.

use object::Value;
use tokio::sync::Mutex;

use super::Controller;
use super::resolve::Declared;
use crate::api::names;
use crate::api::revision::Revision;
use crate::api::spec::{Attached, Component, bare, text};
use crate::api::status::Status;
use crate::api::view::{Items, SpecView};
use crate::cue_template;
use crate::definition::catalog::{BUILT_IN_STEPS, Known};
use crate::dispatch::{Dispatcher, Error, try_dispatch};
use crate::health::observe::Look;
use crate::policy::placement::Placement;
use crate::render::{Context, Definitions, Environment, Interruption, is_later, render_in};
use crate::version::Version;

impl Controller {
    /// Renders the traits of healthy components again, with the definitions of the revision.
    pub(super) async fn refresh_traits(
        &self,
        declared: &Declared,
        dispatcher: &mut Dispatcher<'_>,
        status: &Status,
    ) -> Result<(), Error> {
        let (version, application) = (&declared.version, &declared.version.application);
        let has_later = |component: &&Component| !later_traits(component, &version.definitions).is_empty();
        let components: Vec<&Component> = version.components.iter().filter(has_later).collect();
        if components.is_empty() {
            return Ok(());
        }
        let revision = Revision::fetch(&self.client, application.namespace(), &declared.revision.name).await;
        let Some(revision) = revision? else { return Ok(()) };
        let definitions = Known::read(&revision.object);
        if may_alter_components(version, &definitions) {
            return Ok(());
        }
        for service in status.services() {
            let cluster: String = self.fleet.name_now(&text(service, "cluster")).into();
            let component = components.iter().find(|it| it.name == text(service, "name") && it.inputs.is_empty());
            if let Some(component) = component.filter(|_| self.fleet.trouble(&cluster).is_none()) {
                let context = Context { cluster, namespace: text(service, "namespace"), ..declared.context() };
                let (placement, is_deployed) = version.placement_of(&context, &*self.fleet);
                refresh(application, component, &definitions, (&context, &placement, is_deployed), dispatcher).await?;
            }
        }
        Ok(())
    }
}

/// Returns whether the workflow may have applied components that differ from the spec. Only it can render those.
fn may_alter_components(version: &Version, recorded: &Known) -> bool {
    const DELIVERING: [&str; 4] = ["vela/oam", "vela/multicluster", "vela/op", "#do"];
    let has_patch = |policies: Items<'_>| {
        policies.iter().any(|policy| matches!(policy.kind, "override" | "env-binding" | "envbinding"))
    };
    let delivers = |kind: &str| {
        let source = recorded.step(kind).or(version.definitions.step(kind)).and_then(cue_template::source);
        !BUILT_IN_STEPS.contains(&bare(kind))
            && source.is_some_and(|source| DELIVERING.iter().any(|it| source.contains(it)))
    };
    has_patch(SpecView::of(&version.application).policies)
        || version.plan.all().any(|step| {
            !step.inputs.is_empty()
                || has_patch(Items::at(&step.properties, &["inlinePolicies"]))
                || delivers(&step.kind)
        })
}

fn later_traits<'a>(component: &'a Component, definitions: &Known) -> Vec<&'a Attached> {
    component.traits.iter().filter(|it| definitions.of_trait(&it.kind).is_some_and(is_later)).collect()
}

/// Updates the tracked outputs of one component's traits. No object is added or removed, and no provider is called.
async fn refresh(
    application: &Value,
    component: &Component,
    definitions: &Known,
    (context, placement, is_deployed): (&Context, &Placement, bool),
    dispatcher: &mut Dispatcher<'_>,
) -> Result<(), Error> {
    let environment = Environment::online(application, None).at(placement).deployed(is_deployed);
    let render = |live| match render_in(component, definitions, context, live, &environment) {
        Ok(objects) => Ok(objects),
        Err(Interruption::Call(_)) => Ok(Vec::new()),
        Err(Interruption::Failed(error)) => Err(error),
    };
    let definition = definitions.component(&component.kind);
    let look = Look { component, definition, definitions, placement, context, wants_output: true };
    let (service, live) = look.at_known(&render(None)?, &[], dispatcher.writer).await?;
    if !service.health.healthy || dispatcher.writer.policies.apply_once {
        return Ok(());
    }
    let (later, mut changed) = (later_traits(component, definitions), Vec::new());
    for object in render(Some(&live))? {
        let entry = dispatcher.writer.scoped_entry(object).await?;
        let recorded = dispatcher.kept().get(&entry.key()).and_then(|known| known.raw.as_ref());
        let is_outdated = |raw: &Value| raw.label(names::REPLICA_KEY).is_none() && Some(raw) != entry.raw.as_ref();
        if later.iter().any(|it| it.has_label(&entry.from_trait)) && recorded.is_some_and(is_outdated) {
            changed.extend(entry.raw);
        }
    }
    try_dispatch(dispatcher.writer, &Mutex::new(dispatcher), changed).await
}
