//! Decides whether deleting or updating an object destroys data.

use crate::input::{qualified_name, type_of};
use crate::inventory::pairing::Revision;
use crate::repository::fields::{list, text};
use crate::repository::is_generator;
use crate::unknown::has_placeholder;
use crate::{parallel, platform};
use keeper::ObjectKey;
use keeper::prune::{Rules, has_claims};
use object::Value;

/// The effect on data of deleting or updating an object.
pub(super) enum Loss {
    /// Data is destroyed, as the sentence explains.
    Data(String),
    /// A controller creates objects from it, and those are unknown.
    Unknown,
}

/// The dependencies of the objects of Applications.
pub(crate) struct Losses<'a> {
    /// The definitions of the previous and the current revision.
    definitions: [Vec<&'a Value>; 2],
    namespace: &'a str,
}

impl<'a> Losses<'a> {
    pub fn new(old: Revision<'a>, new: Revision<'a>, namespace: &'a str) -> Self {
        let definitions = [old, new].map(|revision| {
            let objects = revision.entries.iter().map(|entry| &entry.manifest.value);
            objects.filter(|object| platform::is_definition(object)).collect()
        });
        Losses { definitions, namespace }
    }

    /// Returns the loss from deleting an object. `cause` says why it is deleted.
    pub(super) fn of_deletion(&self, object: &Value, cause: &str) -> Option<Loss> {
        let data = match () {
            () if may_create_data(object) => return Some(Loss::Unknown),
            () if platform::is_application(object) => match self.lost_objects(object, None) {
                Some(names) if names.is_empty() => return None,
                Some(names) => names.join(", "),
                None => return Some(Loss::Unknown),
            },
            () => data_in(object)?.to_owned(),
        };
        Some(Loss::Data(format!("{cause}, together with {data}")))
    }

    /// Returns the loss from an update that the server accepts.
    pub(super) fn of_update(&self, old: &Value, new: &Value) -> Option<Loss> {
        let sentence = match () {
            () if old.get("spec") == new.get("spec") => return None,
            () if may_create_data(old) || changes_root(old, new) => return Some(Loss::Unknown),
            // A preview does not show in which clusters an object is.
            () if platform::is_application(old)
                && placement(old) != placement(new)
                && self.lost_objects(old, None).is_none_or(|data| !data.is_empty()) =>
            {
                return Some(Loss::Unknown);
            }
            () if platform::is_application(old) => match self.lost_objects(old, Some(new)) {
                Some(names) if names.is_empty() => return None,
                Some(names) => format!("the update deletes {}", names.join(", ")),
                None => return Some(Loss::Unknown),
            },
            () if scales_claims_away(old, new) => {
                "it is scaled down, which deletes Pods, together with their claims".to_owned()
            }
            () => return None,
        };
        Some(Loss::Data(sentence))
    }

    /// Returns the Secrets that the Applications of one revision render, unless the other revision has them unchanged.
    pub fn rendered_secrets(&self, revisions: [Revision<'a>; 2]) -> Vec<Value> {
        let applications = revisions.map(|revision| {
            let objects = revision.entries.iter().map(|entry| &entry.manifest.value);
            Vec::from_iter(objects.filter(|object| platform::is_application(object)))
        });
        let sides = applications.iter().zip(applications.iter().rev()).zip(&self.definitions);
        let changed = sides.flat_map(|((own, others), known)| {
            own.iter()
                .filter(move |application| !others.contains(application))
                .map(move |application| (*application, known))
        });
        let previews = parallel::map(&Vec::from_iter(changed), |(application, known)| {
            platform::preview(application, known, self.namespace)
        });
        previews.into_iter().flatten().flatten().filter(|object| type_of(object).2 == "Secret").collect()
    }

    /// Returns the data that an Application has before an update or its deletion but not after it, if that is known.
    fn lost_objects(&self, old: &Value, new: Option<&Value>) -> Option<Vec<String>> {
        let versions: Vec<_> = [Some(old), new].into_iter().flatten().zip(&self.definitions).collect();
        let previews =
            parallel::map(&versions, |(application, known)| platform::preview(application, known, self.namespace));
        let previews: Vec<Vec<Value>> = previews.into_iter().collect::<Option<_>>()?;
        let (before, after) = previews.split_first()?;
        let lost = |object: &Value| {
            let name = qualified_name(object);
            match after.iter().flatten().find(|other| qualified_name(other) == name) {
                Some(successor) => scales_claims_away(object, successor).then(|| format!("claims of {name}")),
                None => data_in(object).map(|_| name),
            }
        };
        Some(before.iter().filter_map(lost).collect())
    }
}

/// Returns whether another value of a field can destroy data. `deploys` is whether the object deploys and deletes others, and
/// `is_forced` whether it is recreated if its update is rejected.
pub(super) fn may_depend_on(object: &Value, field: &str, deploys: bool, is_forced: bool) -> bool {
    let is_parent = deploys || may_create_data(object) || platform::is_application(object);
    let is_data = data_in(object).is_some();
    match field {
        "metadata.name" | "metadata.namespace" => is_parent || is_data,
        _ if !field.starts_with("spec.") => false,
        _ if is_parent || is_data && is_forced => true,
        "spec.replicas" | "spec.ordinals.start" => has_claims(&key(object), object) && may_delete_when_scaled(object),
        _ => false,
    }
}

/// Returns whether a controller creates objects from an object, which are unknown and may be data.
fn may_create_data(object: &Value) -> bool {
    let replicates_data = |resource: &Value| {
        let mut items = list(resource, &["rawItems"]).iter().chain(list(resource, &["namespacedItems"]));
        !list(resource, &["generators"]).is_empty() || items.any(|item| data_in(item).is_some())
    };
    match type_of(object) {
        (tenancy::api::GROUP, _, "TenantResource" | "GlobalTenantResource") => {
            list(object, &["spec", "resources"]).iter().any(replicates_data)
        }
        _ => is_generator(object),
    }
}

/// Returns the policies and the steps of an Application that select its clusters.
fn placement(application: &Value) -> Vec<&Value> {
    let parts =
        list(application, &["spec", "policies"]).iter().chain(list(application, &["spec", "workflow", "steps"]));
    parts.filter(|part| ["topology", "env-binding", "deploy", "step-group"].contains(&text(part, &["type"]))).collect()
}

/// Returns whether an update gives Flux's operator another source or path for the whole cluster.
fn changes_root(old: &Value, new: &Value) -> bool {
    let differs = |key: &&str| old.at(&["spec", "sync", key]) != new.at(&["spec", "sync", key]);
    type_of(old).2 == "FluxInstance" && ["name", "url", "ref", "path"].iter().any(differs)
}

/// Returns whether an object is data for the manager's deletion guard.
pub(crate) fn is_data(object: &Value) -> bool {
    Rules::default().is_data(&key(object), object)
}

fn key(object: &Value) -> ObjectKey {
    let (group, _, kind) = type_of(object);
    ObjectKey {
        group: group.into(),
        kind: kind.into(),
        namespace: object.namespace().into(),
        name: object.name().into(),
    }
}

/// Describes the data that is lost when an object is deleted.
fn data_in(object: &Value) -> Option<&'static str> {
    if !is_data(object) {
        // The claims that an operator creates for a custom resource usually have it as their owner.
        let requests_storage =
            ["storage", "volumeClaimTemplate", "persistence"].iter().any(|key| object.at(&["spec", key]).is_some());
        return requests_storage.then_some("the storage that its operator may delete");
    }
    Some(match type_of(object).2 {
        "PersistentVolumeClaim" => "the content of its volume",
        "PersistentVolume" => "its content, unless the reclaim policy retains it",
        "StatefulSet" => "its claims",
        "CustomResourceDefinition" => "its custom resources",
        _ => "everything in it",
    })
}

/// Returns whether an update of a StatefulSet deletes claims.
fn scales_claims_away(old: &Value, new: &Value) -> bool {
    let [before, after] = [old, new].map(|object| {
        let start = object.at(&["spec", "ordinals", "start"]).and_then(Value::as_int).unwrap_or_default();
        start..start.saturating_add(object.at(&["spec", "replicas"]).and_then(Value::as_int).unwrap_or(1))
    });
    may_delete_when_scaled(new)
        && has_claims(&key(old), old)
        && !before.is_empty()
        && (after.start > before.start || after.end < before.end)
}

fn may_delete_when_scaled(object: &Value) -> bool {
    let policy = text(object, &["spec", "persistentVolumeClaimRetentionPolicy", "whenScaled"]);
    policy == "Delete" || has_placeholder(policy)
}
