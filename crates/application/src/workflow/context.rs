//! The context ConfigMap of a workflow, in which KubeVela stores the outputs of steps.

use client::resources::CONFIG_MAPS;
use client::{Client, Error, Patch, PatchParams};
use keeper::internal::restore;
use object::{Map, Value, json, map};

use crate::api::kinds::APPLICATIONS;
use crate::api::metadata::Object;
use crate::api::spec::{list, text};

/// The key that holds the outputs, as CUE. JSON is valid CUE.
const VARS: &str = "vars";

fn is_owned_by(store: &Value, application: &Value) -> bool {
    list(store, &["metadata", "ownerReferences"]).iter().any(|owner| text(owner, "uid") == application.uid())
}

/// Returns whether a ConfigMap is the context of a run before a restore, which has removed its owner. Nothing else would delete it.
fn is_left_by_restore(store: &Value) -> bool {
    let data = store.get("data").and_then(Value::as_object);
    list(store, &["metadata", "ownerReferences"]).is_empty()
        && restore::last_saved_write(store).is_some()
        && data.is_some_and(|data| data.keys().eq([VARS]))
}

/// Reads the outputs from the ConfigMap that `status.workflow.contextBackend` refers to.
pub(crate) async fn load(client: &Client, application: &Value, backend: &Value) -> Result<Map, Error> {
    let name = text(backend, "name");
    let store = client.api(&CONFIG_MAPS).find(application.namespace(), &name).await?;
    let unreadable =
        |why: &str| Error::Content(format!("failed to read the workflow context {name}: {why}; restart the workflow"));
    let store = store.filter(|store| is_owned_by(store, application)).ok_or_else(|| unreadable("not found"))?;
    match store.str_at(&["data", VARS]).unwrap_or_default().trim() {
        "" => Ok(Map::new()),
        vars => parse(vars)
            .map_err(|why| unreadable(&why.to_string()))?
            .as_object()
            .cloned()
            .ok_or_else(|| unreadable("not a struct")),
    }
}

fn parse(vars: &str) -> Result<Value, crate::cue_template::Error> {
    json::parse(vars.as_bytes())
        .or_else(|_| crate::cue_template::expression(&format!("{{\n{vars}\n}}"), &Map::new().into()))
}

/// Stores the outputs. Returns the new value of `status.workflow.contextBackend`.
pub(crate) async fn save(
    client: &Client,
    application: &Value,
    backend: Option<&Value>,
    outputs: &Map,
) -> Result<Value, Error> {
    let (api, namespace) = (client.api(&CONFIG_MAPS), application.namespace());
    let data = map! { VARS => json::to_string(&outputs.clone().into()) };
    let usual = format!("workflow-{}-context", application.name());
    let unique = format!("{usual}-{}", application.uid());
    let owners = vec![map! {
        "apiVersion" => APPLICATIONS.api_version(), "kind" => "Application", "controller" => true,
        "name" => application.name(), "uid" => application.uid(),
    }];
    for name in [backend.map_or(usual, |backend| text(backend, "name")), unique.clone()] {
        let stored = match api.find(namespace, &name).await? {
            Some(store) => {
                let mut patch = map! { "data" => data.clone() };
                if is_left_by_restore(&store) {
                    patch.insert("metadata", map! { "uid" => store.uid(), "ownerReferences" => owners });
                } else if !is_owned_by(&store, application) {
                    continue;
                }
                api.patch(namespace, &name, &Patch::Merge(patch.into()), &PatchParams::default()).await?
            }
            None => {
                let metadata = map! { "name" => name.as_str(), "ownerReferences" => owners };
                api.create(namespace, &map! { "metadata" => metadata, "data" => data }.into()).await?
            }
        };
        let uid = stored.uid();
        return Ok(map! { "apiVersion" => "v1", "kind" => "ConfigMap", "namespace" => namespace, "name" => name, "uid" => uid }.into());
    }
    Err(Error::Content(format!("failed to store the workflow context: ConfigMap {unique} has another owner")))
}

/// Copies the step IDs of the `previous` workflow status. KubeVela keys its context by them.
pub(crate) fn keep_step_ids(previous: &Value, status: &mut Value) {
    for key in ["steps", "subSteps"] {
        for step in status.get_mut(key).and_then(Value::as_array_mut).into_iter().flatten() {
            let Some(known) = list(previous, &[key]).iter().find(|known| known.get("name") == step.get("name")) else {
                continue;
            };
            if let Some(id) = known.get("id") {
                step.set_at(&["id"], id.clone());
            }
            keep_step_ids(known, step);
        }
    }
}
