//! Keeps the workloads that earlier releases of the built-in types deployed, so that an upgrade of Stanchion neither
//! runs a Job again nor restarts pods.

use object::{Value, json};

use crate::api::spec::Component;
use crate::api::{digest, names};
use crate::definition::library;
use crate::render::{Definitions, HashInput, component_revision};
use crate::tracker::{Entry, Trackers};

const POD_REVISION: [&str; 5] = ["spec", "template", "metadata", "labels", "app.oam.dev/revision"];

/// Returns whether an earlier release rendered a component differently.
pub fn concerns(component: &Component, definitions: &dyn Definitions) -> bool {
    let has_changed =
        component.kind == "task" || component.properties.get("addRevisionLabel") == Some(&Value::Bool(true));
    has_changed && definitions.component(&component.kind).is_some_and(library::is_built_in)
}

/// Returns how to compute `context.revision`. A revision that release 0.2.0 has rendered keeps its hash, which may be
/// part of a Pod template or a name.
pub fn hash_input(component: &Component, wanted: HashInput, revision: &str, trackers: &Trackers) -> HashInput {
    let entries = trackers.iter().flat_map(|tracker| &tracker.entries).filter(|it| it.component == component.name);
    let mut manifests = entries.filter_map(|entry| entry.raw.as_ref()).peekable();
    if manifests.peek().is_none() || component.kind == "k8s-objects" && component.traits.is_empty() {
        return wanted;
    }
    let released = component_revision(component, HashInput::Released);
    let has_released =
        |raw: &Value| raw.label(names::APP_REVISION) == Some(revision) && json::to_string(raw).contains(&released);
    if released != component_revision(component, wanted) && manifests.any(has_released) {
        return HashInput::Released;
    }
    wanted
}

/// Adjusts the rendered workload, the first of `objects`, to the tracked one:
///
/// - a `task` whose Job is named after the component alone keeps that name;
/// - pods that are labeled with the Application's revision keep the label until that revision ends.
pub fn preserve(objects: &mut [Value], trackers: &Trackers) {
    let Some((rendered, workload)) = objects.first_mut().and_then(|first| Some((Entry::of(first)?, first))) else {
        return;
    };
    let active = trackers.iter().filter(|tracker| !tracker.is_archived() && !tracker.is_deleting());
    let tracked = active.flat_map(|tracker| &tracker.entries).filter(|entry| {
        let (known, new) = (&entry.identity, &rendered.identity);
        (&entry.component, &entry.cluster, &known.kind, &known.namespace)
            == (&rendered.component, &rendered.cluster, &new.kind, &new.namespace)
            && known.name == rendered.component
    });
    for entry in tracked {
        if workload.name() == format!("{}-{}", workload.label(names::APP_NAME).unwrap_or_default(), entry.component) {
            workload.set_at(&["metadata", "name"], entry.identity.name.clone().into());
        }
        let label = entry.raw.as_ref().and_then(|raw| raw.str_at(&POD_REVISION));
        if label.is_some() && label == workload.label(names::APP_REVISION) {
            workload.set_at(&POD_REVISION, label.into());
        }
    }
    workload.remove_at(&["metadata", "labels", names::RENDER_HASH]);
    let hash = digest::hex(workload);
    workload.set_at(&["metadata", "labels", names::RENDER_HASH], hash.into());
}
