//! Decides whether deleting or updating a KubeVela Application destroys the data among its objects.

use super::edits::changed_fields;
use super::harmless;
use super::loss::{self, Loss};
use crate::input::qualified_name;
use crate::platform::{self, Preview};
use crate::repository::deploying_tool;
use crate::repository::fields::{list, spec_of, text};
use object::Value;

/// One version of an Application.
#[derive(Clone, Copy)]
pub(super) struct Version<'a> {
    pub application: &'a Value,
    pub preview: &'a Preview,
}

/// Returns the previous and the current autoscaler of a workload, among all objects of its cluster.
type Autoscalers<'a, 'v> = &'a dyn Fn(&Value) -> [Option<&'v Value>; 2];

/// Returns the loss from deleting an Application. `cause` says why it is deleted.
pub(super) fn of_deletion(old: &Preview, cause: &str) -> Option<Loss> {
    of_objects(old, &Preview::default(), &|_| [None; 2], |names| format!("{cause}, together with {names}"))
}

/// Returns the loss from updating an Application. `has_chart_data` is whether its charts have data at stake.
pub(super) fn of_update(old: Version, new: Version, has_chart_data: bool, autoscalers: Autoscalers) -> Option<Loss> {
    let has_data = has_chart_data || old.preview.objects.iter().any(loss::is_at_stake);
    // The comparison sees that a removed component loses its release, but not that no step installs a declared one.
    let is_declared =
        |name: &str| list(new.application, &["spec", "components"]).iter().any(|it| text(it, &["name"]) == name);
    let is_dropped = |name: &String| is_declared(name) && !new.preview.charts.contains(name);
    // A preview does not show in which clusters an object is, or whether its step runs.
    if has_data && placement(old.application) != placement(new.application)
        || has_chart_data && old.preview.charts.iter().any(is_dropped)
    {
        return Some(Loss::Unknown);
    }
    of_objects(old.preview, new.preview, autoscalers, |names| format!("the update deletes {names}"))
}

/// Returns the loss between two renderings. `explain` turns the names of the lost objects into a sentence.
fn of_objects(
    before: &Preview,
    after: &Preview,
    autoscalers: Autoscalers,
    explain: impl FnOnce(&str) -> String,
) -> Option<Loss> {
    let names = Vec::from_iter(before.objects.iter().filter_map(|object| lost_data(object, after, autoscalers)));
    if !names.is_empty() {
        return Some(Loss::Data(explain(&names.join(", "))));
    }
    before.objects.iter().find_map(|old| match successor(old, after) {
        Some(new) if redeploys(old, new) => Some(Loss::Unknown),
        Some(new) => match loss::of_update([old, new], false, |cause| loss::of_deleted(old, loss::data_in(old), cause))
        {
            Some(Loss::Data(sentence)) => Some(Loss::Data(format!("{}: {sentence}", qualified_name(old)))),
            other => other,
        },
        None => loss::is_at_stake(old).then_some(Loss::Unknown),
    })
}

/// Returns the next version of an object, unless it is deleted or recreated.
fn successor<'a>(old: &Value, after: &'a Preview) -> Option<&'a Value> {
    let name = qualified_name(old);
    after.objects.iter().find(|new| qualified_name(new) == name).filter(|new| !after.updates.recreate(old, new))
}

/// Names the data that an object has before an update but not after it.
fn lost_data(old: &Value, after: &Preview, autoscalers: Autoscalers) -> Option<String> {
    let name = qualified_name(old);
    let Some(new) = successor(old, after) else { return loss::data_in(old).map(|_| name) };
    loss::of_scaling(old, new, || autoscalers(new)).map(|_| format!("claims of {name}"))
}

/// Returns whether the edit of a rendered deployer or Application can change its own objects, which are not built.
fn redeploys(old: &Value, new: &Value) -> bool {
    match deploying_tool(old) {
        Some(_) => changed_fields(old, new).iter().any(|field| field.starts_with("spec")),
        None => platform::is_application(old) && !harmless::keeps_essence(spec_of(old), spec_of(new)),
    }
}

/// Returns the settings of an Application that decide whether and where its components are applied.
pub(crate) fn placement(application: &Value) -> Vec<&Value> {
    let parts =
        list(application, &["spec", "policies"]).iter().chain(list(application, &["spec", "workflow", "steps"]));
    let setting = |part| {
        let has = |path: &[&str]| Value::at(part, path).is_some();
        match text(part, &["type"]) {
            "topology" | "env-binding" | "deploy" | "step-group" => Some(part),
            "override" => part.at(&["properties", "selector"]),
            _ if has(&["if"]) || has(&["properties", "cluster"]) || has(&["properties", "namespace"]) => Some(part),
            _ => None,
        }
    };
    parts.filter_map(setting).collect()
}
