//! `vela/oam` and `vela/multicluster`: the provider functions that load, render and apply components.

use object::{Map, Value, map};

use super::StepOutcome;
use super::execute::{Executor, Request};
use super::providers::{Error, Session, field, items, reference, string};
use crate::api::names;
use crate::api::spec::{Component, text};
use crate::cue_template::Call;
use crate::cue_template::registry::Delivery;
use crate::policy::placement::{Placement, of_step, placements};
use crate::render::Environment;

impl Executor<'_> {
    /// Executes a call. Returns its result and, if the step has to wait for what it applied, the health of that.
    pub(super) async fn deliver(
        &mut self,
        function: Delivery,
        call: &Call,
        variables: &Map,
        session: &Session<'_, '_, '_>,
    ) -> Result<(Value, Option<StepOutcome>), Error> {
        let arguments = &call.arguments;
        let placement = Placement { cluster: self.cluster_of(arguments)?, namespace: text(arguments, "namespace") };
        let (component, patch) = (Component::read(field(arguments, "value")), call.patch.as_deref());
        let result = match function {
            Delivery::Components => map! { "value" => by_name(self.load("components", arguments, session).await?) },
            Delivery::ComponentsInOrder => map! { "value" => self.load("components", arguments, session).await? },
            Delivery::Policies => map! { "value" => by_name(self.load("policies", arguments, session).await?) },
            Delivery::Placements => {
                let describe = |Placement { cluster, namespace }| {
                    map! { "cluster" => if cluster.is_empty() { "local" } else { &cluster }, "namespace" => namespace }
                };
                let all = placements(&of_step(self.application, arguments)?, self.fleet)?;
                map! { "placements" => all.into_iter().map(describe).collect::<Vec<_>>() }
            }
            Delivery::RenderComponent => {
                let session = Session { context: &self.context_at(&placement), ..*session };
                let mut environment = Environment::online(self.application, patch).at(&placement);
                let objects = session.render(&component, self.definitions, None, &mut environment).await?;
                let outputs = objects.iter().enumerate().skip(1).map(|(index, object)| {
                    (
                        object.label(names::TRAIT_RESOURCE).map_or_else(|| format!("objects-{index}"), str::to_owned),
                        object.clone(),
                    )
                });
                map! { "output" => objects.first().cloned(), "outputs" => outputs.collect::<Map>() }
            }
            Delivery::ApplyComponent => {
                let request = Request { wants_output: true, patch, ..Request::default() };
                let (service, live) =
                    self.bring(&component, &placement, request, session.writer, session.dispatcher).await;
                let result = live.to_value();
                let outcome = self.note((service, live))?;
                return Ok((result, (field(arguments, "waitHealthy") != &Value::Bool(false)).then_some(outcome)));
            }
            Delivery::Deploy | Delivery::DeployEnvironment => {
                let properties = if function == Delivery::Deploy {
                    arguments.clone()
                } else {
                    environment(self.application, arguments)?
                };
                let outcome = self.deploy(&properties, variables, *session.dispatcher.lock().await).await?;
                return Ok((Value::Null, Some(outcome)));
            }
        };
        Ok((result.into(), None))
    }

    /// Returns a list from the spec of this Application, or of the one that `app` names.
    async fn load(&self, list: &str, arguments: &Value, session: &Session<'_, '_, '_>) -> Result<Vec<Value>, Error> {
        let other = match string(arguments, &["app"]) {
            "" => None,
            name => Some(
                session
                    .get("", &reference("core.oam.dev/v1beta1", "Application", &self.context.app_namespace, name))
                    .await?,
            ),
        };
        Ok(items(other.as_ref().unwrap_or(self.application), &["spec", list]).to_vec())
    }
}

fn by_name(items: Vec<Value>) -> Map {
    items.into_iter().map(|item| (text(&item, "name"), item)).collect()
}

/// Translates an environment of a deprecated `env-binding` policy into the properties of a `deploy` step.
pub(crate) fn environment(application: &Value, arguments: &Value) -> Result<Value, String> {
    let (policy, name) = (string(arguments, &["policy"]), string(arguments, &["env"]));
    let binding = items(application, &["spec", "policies"]).iter().find(|known| match policy {
        "" => matches!(string(known, &["type"]), "env-binding" | "envbinding"),
        policy => string(known, &["name"]) == policy,
    });
    let all =
        items(binding.ok_or_else(|| format!("env-binding policy {policy:?} not found"))?, &["properties", "envs"]);
    let found = all
        .iter()
        .find(|known| string(known, &["name"]) == name)
        .ok_or_else(|| format!("environment {name} not found"))?;
    let [cluster, namespace] =
        ["clusterSelector", "namespaceSelector"].map(|selector| field(field(found, "placement"), selector));
    if namespace.get("labels").is_some() {
        return Err(format!("environment {name}: namespaces cannot be selected by labels"));
    }
    let mut topology = map! { "namespace" => string(namespace, &["name"]) };
    match (cluster.str_at(&["name"]), cluster.get("labels")) {
        (None, Some(labels)) => topology.insert("clusterLabelSelector", labels.clone()),
        (cluster, _) => topology.insert("clusters", vec![cluster.unwrap_or("local")]),
    };
    let changes = map! {
        "components" => items(found, &["patch", "components"]).to_vec(),
        "selector" => found.at(&["selector", "components"]).cloned(),
    };
    let policies = [("topology", topology), ("override", changes)]
        .map(|(kind, properties)| map! { "name" => name, "type" => kind, "properties" => properties });
    Ok(map! { "inlinePolicies" => policies.to_vec() }.into())
}
