//! Components of type `ref-objects`, which copy existing objects to the placements of an Application.

use client::{Client, ListParams, Resource};
use object::Value;

use crate::api::error::Error;
use crate::api::names;
use crate::api::spec::{Component, list, text};
use crate::merge::normalize::{is_core, without_bookkeeping};
use crate::multicluster::Fleet;
use crate::multicluster::actor::Actor;

/// Returns the objects that a `ref-objects` component names, without the fields that are specific to their cluster.
///
/// # Errors
///
/// If one does not exist, may not be read, or is named in a way that is not supported.
pub(crate) async fn referred(
    fleet: &Fleet,
    actor: Option<&Actor>,
    namespace: &str,
    component: &Component,
) -> Result<Vec<Value>, Error> {
    if component.properties.get("urls").is_some() {
        return Err("properties.urls: fetching objects from URLs is not supported; list them in a component of type k8s-objects".into());
    }
    let wanted =
        component.properties.get("objects").and_then(Value::as_array).ok_or("properties.objects: Required value")?;
    let mut found = Vec::new();
    for one in wanted {
        let restrictions = &fleet.limits().restrictions;
        restrictions.check_reference(namespace, &text(one, "cluster"), &text(one, "namespace"))?;
        let client = &fleet.client_as(&text(one, "cluster"), actor).map_err(Error::Cluster)?;
        let resource = resource_of(client, one).await?;
        let of = |error: client::Error| Error::within(&resource.kind, error);
        let given = text(one, "namespace");
        let namespace = if given.is_empty() { namespace } else { &given };
        let namespace = if resource.namespaced { namespace } else { "" };
        let api = client.api(&resource);
        match one.get("labelSelector").and_then(Value::as_object) {
            Some(labels) => {
                let terms: Vec<String> =
                    labels.iter().map(|(key, value)| format!("{key}={}", value.as_str().unwrap_or_default())).collect();
                let params = ListParams { label_selector: terms.join(","), ..ListParams::default() };
                found.extend(api.list(namespace, &params).await.map_err(of)?.items);
            }
            None => {
                let name = text(one, "name");
                let name = if name.is_empty() { &component.name } else { &name };
                found.push(api.get(namespace, name).await.map_err(of)?);
            }
        }
    }
    let source = |live: &Value| {
        let mut object = portable(live);
        keeper::internal::prune::unmark_copy(&mut object);
        if let Some(boundary) = &fleet.limits().boundary {
            boundary.mark_copy(live, &mut object);
        }
        if !live.namespace().is_empty() {
            object.set_at(&["metadata", "namespace"], live.namespace().into());
        }
        object.set_at(&["metadata", "annotations", names::REFERRED_BY], component.name.as_str().into());
        object
    };
    Ok(found.iter().map(source).collect())
}

/// Selects the objects of a component from the `referredObjects` of a revision. Returns `None` if any is missing.
pub(crate) fn recorded(sources: &[Value], namespace: &str, component: &Component) -> Option<Vec<Value>> {
    let is_marked = |object: &&Value| object.annotation(names::REFERRED_BY) == Some(component.name.as_str());
    let mut found: Vec<Value> = sources.iter().filter(is_marked).map(portable).collect();
    if !found.is_empty() {
        return Some(found);
    }
    // KubeVela records one list for all components.
    let mut select = |is_meant: &dyn Fn(&Value) -> bool| {
        let count = found.len();
        found.extend(sources.iter().filter(|object| is_meant(object)).map(portable));
        (found.len() > count).then_some(())
    };
    for one in list(&component.properties, &["objects"]) {
        select(&|object| {
            let or = |key, default| one.str_at(&[key]).filter(|it| !it.is_empty()).unwrap_or(default);
            let kind = text(object, "kind").to_lowercase();
            let spellings =
                [format!("{kind}s"), format!("{kind}es"), format!("{}ies", kind.trim_end_matches('y')), kind];
            spellings.contains(&or("resource", or("kind", "")).to_lowercase())
                && ["", or("namespace", namespace)].contains(&object.namespace())
                && match one.get("labelSelector").and_then(Value::as_object) {
                    Some(labels) => labels.iter().all(|(key, value)| object.label(key) == value.as_str()),
                    None => object.name() == or("name", &component.name),
                }
        })?;
    }
    for url in list(&component.properties, &["urls"]) {
        select(&|object| object.annotation("app.oam.dev/resource-url") == url.as_str())?;
    }
    Some(found)
}

/// The resource of a reference: by `apiVersion` and `kind`, or by the name of the `resource` and perhaps its `group`.
pub(crate) async fn resource_of(client: &Client, one: &Value) -> Result<Resource, Error> {
    let (api_version, mut kind) = (text(one, "apiVersion"), text(one, "kind"));
    let name = text(one, "resource");
    let versions = match (name.as_str(), text(one, "group")) {
        ("", _) => vec![api_version.clone()],
        (_, group) => versions(client, &group).await?,
    };
    for version in versions {
        if !name.is_empty() {
            let Some(known) = kind_of(client, &version, &name).await? else { continue };
            kind = known;
        }
        let resource = client.resource_of(&version, &kind).await.map_err(|error| Error::within(&kind, error))?;
        if let Some(resource) = resource {
            return Ok(resource);
        }
    }
    match name.as_str() {
        "" => Err(format!("{kind}: no matches for kind in version {api_version:?}").into()),
        name => Err(format!("the server does not have a resource type {name:?}").into()),
    }
}

/// Returns the preferred API versions of one group, or of all groups.
async fn versions(client: &Client, group: &str) -> Result<Vec<String>, Error> {
    let groups = client.get_path("/apis").await?;
    let groups = groups.get("groups").and_then(Value::as_array).unwrap_or_default();
    let groups = groups.iter().filter(|known| group.is_empty() || known.str_at(&["name"]) == Some(group));
    let preferred = groups.filter_map(|group| group.str_at(&["preferredVersion", "groupVersion"]).map(str::to_owned));
    let core = group.is_empty().then(|| "v1".to_owned());
    Ok(core.into_iter().chain(preferred).collect())
}

/// Returns the kind of a resource, given its plural, its singular or a short name.
async fn kind_of(client: &Client, version: &str, name: &str) -> Result<Option<String>, Error> {
    let path = if version == "v1" { "/api/v1".to_owned() } else { format!("/apis/{version}") };
    let served = client.get_path(&path).await?;
    let served = served.get("resources").and_then(Value::as_array).unwrap_or_default();
    let is_meant = |resource: &&Value| {
        let short = resource.get("shortNames").and_then(Value::as_array).unwrap_or_default();
        let kind = text(resource, "kind").to_lowercase();
        [text(resource, "name"), text(resource, "singularName"), kind].iter().any(|known| known == name)
            || short.iter().any(|short| short.as_str() == Some(name))
    };
    Ok(served.iter().find(is_meant).map(|resource| text(resource, "kind")))
}

/// Returns a copy of an object that can be applied in another namespace or cluster.
pub(crate) fn portable(source: &Value) -> Value {
    let mut object = source.clone();
    object.remove_at(&["status"]);
    object.metadata_mut().retain(|key, _| ["name", "labels", "annotations"].contains(&key));
    let kubectl = "kubectl.kubernetes.io/last-applied-configuration";
    for key in [kubectl, "deployment.kubernetes.io/revision", names::SHARED_BY, names::REFERRED_BY, names::OWN_CLUSTER]
    {
        object.remove_at(&["metadata", "annotations", key]);
    }
    object.remove_at(&["metadata", "labels", names::CLUSTER]);
    for keys in ["labels", "annotations"] {
        if let Some(keys) = object.metadata_mut().get_mut(keys).and_then(Value::as_object_mut) {
            keys.retain(|key, _| !keeper::internal::is_pruning_key(key));
        }
    }
    if is_core(&object, "Service") && object.str_at(&["spec", "clusterIP"]) != Some("None") {
        object.remove_at(&["spec", "clusterIP"]);
        object.remove_at(&["spec", "clusterIPs"]);
    }
    without_bookkeeping(object)
}
