//! `vela/kube`: reads and writes objects.

use std::time::Duration;

use client::{Api, DeleteParams, ListParams, Patch, PatchParams};
use object::{Map, Value, map};

use super::{Result, Session, field, string};
use crate::api::metadata::Object;
use crate::api::names::MANAGER;
use crate::api::{digest, names};
use crate::cue_template::{Call, patch};
use crate::dispatch::try_dispatch;
use crate::tracker::Entry;
use runtime::internal::controller::is_race;

const REQUEST_TIMEOUT: Duration = Duration::from_secs(30);

impl Session<'_, '_, '_> {
    /// Returns the API of an object's kind.
    async fn api(&self, cluster: &str, object: &Value) -> Result<Api> {
        let client = self.writer.fleet.client_as(&self.writer.fleet.name_now(cluster), self.writer.actor)?;
        let (version, mut kind) = (string(object, &["apiVersion"]), string(object, &["kind"]).to_owned());
        // KubeVela's own `clean-jobs` step writes `pod`.
        kind.get_mut(..1).into_iter().for_each(str::make_ascii_uppercase);
        let resource = limited(client.resource_of(version, &kind)).await?;
        Ok(client.api(&resource.ok_or_else(|| format!("no matches for kind {kind:?} in version {version:?}"))?))
    }

    /// Returns the API of an object that the limits for all Applications allow writing.
    async fn writable_api(&self, cluster: &str, object: &Value) -> Result<Api> {
        let api = self.api(cluster, object).await?;
        let kind = keeper::Kind::new(&api.resource().api_version(), &api.resource().kind);
        let (namespace, name) = (namespace(&api, object)?.into(), object.name().into());
        self.writer.check_restrictions(&keeper::Identity { kind, namespace, name })?;
        Ok(api)
    }

    /// Returns the live state of an object.
    pub async fn get(&self, cluster: &str, object: &Value) -> Result {
        let api = self.api(cluster, object).await?;
        limited(api.get(namespace(&api, object)?, name(object)?)).await
    }

    /// Lists the objects that have the kind and namespace of `like`. An empty namespace means all namespaces.
    pub(super) async fn list(&self, cluster: &str, like: &Value, params: ListParams) -> Result<Vec<Value>> {
        let api = self.api(cluster, like).await?;
        let namespace = if like.namespace().is_empty() { "" } else { namespace(&api, like)? };
        let mut items = limited(api.list(namespace, &params)).await?.items;
        for item in &mut items {
            item.set_at(&["apiVersion"], field(like, "apiVersion").clone());
            item.set_at(&["kind"], api.resource().kind.to_string().into());
        }
        Ok(items)
    }

    /// Returns the list that `resource` and `filter` select.
    pub(super) async fn select(&self, cluster: &str, arguments: &Value) -> Result {
        let mut like = arguments.get("resource").unwrap_or(field(arguments, "value")).clone();
        like.set_at(&["metadata", "namespace"], string(arguments, &["filter", "namespace"]).into());
        let items = self.list(cluster, &like, matching(arguments.at(&["filter", "matchingLabels"]))?).await?;
        let kind = format!("{}List", string(&like, &["kind"]));
        Ok(map! { "apiVersion" => string(&like, &["apiVersion"]), "kind" => kind, "items" => items }.into())
    }

    pub(super) async fn apply(&self, cluster: &str, object: Value) -> Result {
        Ok(self.apply_all(cluster, vec![object]).await?.pop().unwrap_or_default())
    }

    /// Tracks and applies objects, and returns their live state.
    pub(super) async fn apply_all(&self, cluster: &str, mut objects: Vec<Value>) -> Result<Vec<Value>> {
        let cluster = self.writer.fleet.name_now(cluster);
        for object in &mut objects {
            strip_server_fields(object);
            if object.namespace().is_empty() {
                object.set_at(&["metadata", "namespace"], "default".into());
            }
            let labels = object.object_entry("metadata").object_entry("labels");
            labels.insert(names::APP_NAME, self.context.app.as_str());
            labels.insert(names::APP_NAMESPACE, self.context.app_namespace.as_str());
            labels.insert(names::APP_REVISION, self.context.revision.as_str());
            if !cluster.is_empty() {
                labels.insert(names::CLUSTER, cluster.clone());
            }
            let hash = digest::hex(object);
            object.set_at(&["metadata", "labels", names::RENDER_HASH], hash.into());
        }
        try_dispatch(self.writer, self.dispatcher, objects.clone()).await?;
        for object in &mut objects {
            *object = self.get(object.label(names::CLUSTER).unwrap_or_default(), object).await?;
        }
        Ok(objects)
    }

    /// Applies the live state of an object, unified with the patch of a call.
    pub(super) async fn patch_and_apply(&self, cluster: &str, object: &Value, call: &Call) -> Result {
        self.apply(cluster, patched(self.get(cluster, object).await?, call)?).await
    }

    /// Sends a patch of type `merge`, `json` or `strategic`.
    pub async fn patch(&self, cluster: &str, object: &Value, patch: &Value) -> Result {
        let data = field(patch, "data").clone();
        let patch = match string(patch, &["type"]) {
            "" | "merge" => Patch::Merge(data),
            "json" => Patch::Json(data),
            "strategic" => Patch::Strategic(data),
            other => return Err(format!("unknown patch type {other:?}").into()),
        };
        let api = self.writable_api(cluster, object).await?;
        let params = PatchParams { field_manager: MANAGER.into(), ..PatchParams::default() };
        limited(api.patch(namespace(&api, object)?, name(object)?, &patch, &params)).await
    }

    /// Deletes `value`, or with a `filter` the matching objects of its kind in one namespace.
    pub(super) async fn delete_selected(&self, cluster: &str, arguments: &Value) -> Result<()> {
        let value = field(arguments, "value");
        let Some(filter) = arguments.get("filter") else { return self.delete(cluster, value).await };
        let namespace = [string(filter, &["namespace"]), value.namespace()].into_iter().find(|name| !name.is_empty());
        let mut like = value.clone();
        like.set_at(&["metadata", "namespace"], namespace.unwrap_or("default").into());
        for object in self.list(cluster, &like, matching(filter.get("matchingLabels"))?).await? {
            self.delete(cluster, &object).await?;
        }
        Ok(())
    }

    /// Deletes an object. If the Application tracks it, drift correction does not recreate it.
    pub(super) async fn delete(&self, cluster: &str, object: &Value) -> Result<()> {
        let api = self.writable_api(cluster, object).await?;
        let namespace = namespace(&api, object)?;
        // An object that the step has read names its UID, which protects a later object of the same name.
        let params = DeleteParams::background().with_uid(object.uid());
        match limited(api.delete(namespace, name(object)?, &params)).await {
            Err(super::Error::Cluster(error)) if error.is_not_found() => {}
            Err(super::Error::Cluster(error)) if is_race(&error) => return Ok(()),
            result => drop(result?),
        }
        let mut entry = Entry::of(object).ok_or("apiVersion and kind are required")?;
        (entry.cluster, entry.identity.namespace) = (self.writer.fleet.name_now(cluster), namespace.into());
        Ok(self.dispatcher.lock().await.record_deletion(&entry).await?)
    }
}

/// Returns an object with the `patch` argument of a call applied, if there is one.
pub(super) fn patched(object: Value, call: &Call) -> Result {
    match &call.patch {
        Some(source) => Ok(patch::apply_source(object, source)?),
        None => Ok(object),
    }
}

/// Returns the parameters that list the objects with these labels.
pub(super) fn matching(labels: Option<&Value>) -> Result<ListParams> {
    let terms = labels.and_then(Value::as_object).into_iter().flat_map(Map::iter).map(|(key, value)| {
        value.as_str().map(|value| format!("{key}={value}")).ok_or_else(|| format!("label {key} must be a string"))
    });
    Ok(ListParams { label_selector: terms.collect::<Result<Vec<_>, _>>()?.join(","), ..ListParams::default() })
}

/// Templates often apply an object that they have read. Its version and status are not desired state.
fn strip_server_fields(object: &mut Value) {
    if object.uid().is_empty() {
        return;
    }
    object.remove_at(&["status"]);
    object.remove_at(&["metadata", "labels", names::RENDER_HASH]);
    for name in ["uid", "resourceVersion", "generation", "creationTimestamp", "managedFields"] {
        object.remove_at(&["metadata", name]);
    }
    for name in [names::LAST_APPLIED, names::LAST_APPLIED_TIME, "deployment.kubernetes.io/revision"] {
        object.remove_at(&["metadata", "annotations", name]);
    }
}

fn namespace<'a>(api: &Api, object: &'a Value) -> Result<&'a str> {
    match object.namespace() {
        _ if !api.resource().namespaced => Ok(""),
        "" => Ok("default"),
        namespace => path_segment("namespace", namespace),
    }
}

fn name(object: &Value) -> Result<&str> {
    path_segment("name", object.name())
}

/// An empty name would address the whole collection.
fn path_segment<'a>(field: &str, text: &'a str) -> Result<&'a str> {
    match matches!(text, "" | "." | "..") || text.contains(['/', '%', '?']) {
        true => Err(format!("metadata.{field}: Invalid value: {text:?}").into()),
        false => Ok(text),
    }
}

async fn limited<T>(request: impl Future<Output = Result<T, client::Error>>) -> Result<T> {
    let result = tokio::time::timeout(REQUEST_TIMEOUT, request).await;
    Ok(result.map_err(|_| format!("the cluster did not respond within {REQUEST_TIMEOUT:?}"))??)
}
