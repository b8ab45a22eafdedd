//! `vela/query`: inspects the resources of an Application.

use client::ListParams;
use object::{Map, Value, map};

use super::kube::matching;
use super::{Error, Result, Session, endpoints, field, items, reference, string};
use crate::api::names;
use crate::cue_template::registry::Io;

impl Session<'_, '_, '_> {
    /// Executes one of the functions that list something for each resource of an Application.
    pub(super) async fn query(&self, function: Io, app: &Value) -> Result {
        let kinds = match (function, string(app, &["filter", "kind"])) {
            (Io::Endpoints, _) => vec!["Service", "Ingress"],
            (Io::CollectServices, _) => vec!["Service"],
            (Io::CollectPods, _) | (_, "") => Vec::new(),
            (_, kind) => vec![kind],
        };
        let mut list = Vec::new();
        for (cluster, object) in self.resources(app, &kinds).await? {
            let entries = match function {
                Io::AppliedResources => vec![object_reference(&object)],
                Io::CollectPods => {
                    let entry = |pod| map! { "object" => pod, "workload" => object_reference(&object) };
                    self.pods(&cluster, &object).await?.into_iter().map(entry).collect()
                }
                Io::Endpoints => {
                    let nodes = match string(&object, &["spec", "type"]) {
                        "NodePort" => {
                            self.list(&cluster, &reference("v1", "Node", "", ""), ListParams::default()).await?
                        }
                        _ => Vec::new(),
                    };
                    let entry = |endpoint| map! { "endpoint" => endpoint, "ref" => object_reference(&object) };
                    endpoints::of(&object, &nodes).into_iter().map(entry).collect()
                }
                _ => vec![map! { "object" => object.clone() }],
            };
            for mut entry in entries {
                entry.insert("cluster", cluster.as_str());
                entry.insert("component", object.label(names::COMPONENT).unwrap_or_default());
                entry.insert("revision", object.label(names::APP_REVISION).unwrap_or_default());
                list.push(entry);
            }
        }
        Ok(list.into())
    }

    pub(super) async fn events(&self, cluster: &str, object: &Value) -> Result {
        let field_selector =
            format!("involvedObject.name={},involvedObject.kind={}", object.name(), string(object, &["kind"]));
        let params = ListParams { field_selector, ..ListParams::default() };
        Ok(self.list(cluster, &reference("v1", "Event", object.namespace(), ""), params).await?.into())
    }

    /// Returns the live resources that pass the filter, each with its cluster. No kinds means all kinds.
    async fn resources(&self, app: &Value, kinds: &[&str]) -> Result<Vec<(String, Value)>> {
        let (namespace, name, filter) = (string(app, &["namespace"]), string(app, &["name"]), field(app, "filter"));
        let applied = if namespace == self.context.app_namespace && name == self.context.app {
            self.dispatcher.lock().await.applied()
        } else {
            let other = self.get("", &reference("core.oam.dev/v1beta1", "Application", namespace, name)).await?;
            items(&other, &["status", "appliedResources"]).to_vec().into()
        };
        let passes = |key: &str, value: &str| ["", value].contains(&string(filter, &[key]));
        let components = items(filter, &["components"]);
        let mut found = Vec::new();
        for entry in items(&applied, &[]) {
            let [cluster, version, kind, namespace, name] =
                ["cluster", "apiVersion", "kind", "namespace", "name"].map(|key| string(entry, &[key]));
            let cluster = if cluster.is_empty() { "local" } else { cluster };
            let has_kind = kinds.is_empty() || (kinds.contains(&kind) && passes("apiVersion", version));
            if !has_kind || !passes("cluster", cluster) || !passes("clusterNamespace", namespace) {
                continue;
            }
            let object = match self.get(cluster, &reference(version, kind, namespace, name)).await {
                Err(Error::Cluster(error)) if error.is_not_found() => continue,
                result => result?,
            };
            if components.is_empty() || components.contains(&object.label(names::COMPONENT).into()) {
                found.push((cluster.to_owned(), object));
            }
        }
        Ok(found)
    }

    async fn pods(&self, cluster: &str, workload: &Value) -> Result<Vec<Value>> {
        let spec = workload.at(&["spec", "jobTemplate", "spec"]).unwrap_or(field(workload, "spec"));
        let labels = spec.at(&["selector", "matchLabels"]).or(spec.at(&["template", "metadata", "labels"]));
        match labels.filter(|_| spec.get("template").is_some()) {
            Some(_) => self.list(cluster, &reference("v1", "Pod", workload.namespace(), ""), matching(labels)?).await,
            None if string(workload, &["kind"]) == "Pod" => Ok(vec![workload.clone()]),
            None => Ok(Vec::new()),
        }
    }
}

/// Returns an ObjectReference.
pub(super) fn object_reference(object: &Value) -> Map {
    let kind = ["apiVersion", "kind"].map(|key| (key, string(object, &[key])));
    let identity = ["namespace", "name", "uid", "resourceVersion"].map(|key| (key, object.meta_str(key)));
    kind.into_iter().chain(identity).filter(|(_, value)| !value.is_empty()).collect()
}
