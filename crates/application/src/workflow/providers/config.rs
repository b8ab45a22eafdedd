//! `vela/config`: configuration that is stored in Secrets, in the format of `vela config`.

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use cue::Selector;
use object::{Map, Value, json, map};

use super::kube::matching;
use super::{Error, Result, Session, field, reference, string};
use crate::api::secret::secret_data;
use crate::cue_template::calls::{Progress, Results};
use crate::cue_template::{self, Role, Template};
use crate::definition::catalog::SYSTEM_NAMESPACE;

const CATALOG_LABEL: &str = "config.oam.dev/catalog";
const CATALOG: &str = "velacore-config";
const TYPE: &str = "config.oam.dev/type";
const SCOPE: &str = "config.oam.dev/scope";
const SENSITIVE: &str = "config.oam.dev/sensitive";
const ALIAS: &str = "config.oam.dev/alias";
const DESCRIPTION: &str = "config.oam.dev/description";
const PROPERTIES: &str = "input-properties";
const OBJECTS: &str = "objects-reference";

impl Session<'_, '_, '_> {
    pub(super) async fn create_config(&self, arguments: &Value) -> Result<()> {
        let (namespace, template) = template_name(arguments);
        let (mut secret, mut objects) = (secret_of(arguments), Vec::new());
        match self.get("", &secret).await {
            Ok(live) if live.label(TYPE).unwrap_or_default() != template => {
                return Err("the template of an existing config cannot be changed".into());
            }
            Err(Error::Cluster(error)) if error.is_not_found() => {}
            result => drop(result?),
        }
        if !template.is_empty() {
            let stored = reference("v1", "ConfigMap", namespace, &format!("config-template-{template}"));
            (secret, objects) = render(&self.get("", &stored).await?, arguments)?;
        }
        let metadata = map! {
            "labels" => map! { CATALOG_LABEL => CATALOG, TYPE => template },
            "annotations" => map! { ALIAS => "", DESCRIPTION => "" },
        };
        let data = map! { PROPERTIES => STANDARD.encode(json::to_vec(field(arguments, "config"))) };
        objects.push(patch::merge::apply(secret, map! { "metadata" => metadata, "data" => data }.into()));
        self.apply_all("", objects).await.map(drop)
    }

    pub(super) async fn read_config(&self, arguments: &Value) -> Result {
        self.noted_properties(&self.get("", &secret_of(arguments)).await?)
    }

    pub(super) async fn list_configs(&self, arguments: &Value) -> Result {
        let (_, template) = template_name(arguments);
        if template.is_empty() || string(arguments, &["namespace"]).is_empty() {
            return Err("template and namespace are required".into());
        }
        let params = matching(Some(&map! { CATALOG_LABEL => CATALOG, TYPE => template }.into()))?;
        let describe = |secret: Value| {
            map! {
                "name" => secret.name(),
                "alias" => secret.annotation(ALIAS).unwrap_or_default(),
                "description" => secret.annotation(DESCRIPTION).unwrap_or_default(),
                "config" => self.noted_properties(&secret).ok(),
            }
        };
        Ok(self.list("", &secret_of(arguments), params).await?.into_iter().map(describe).collect::<Vec<_>>().into())
    }

    /// Returns the properties of a config. Outputs that use them are sealed, but a step may print the properties, because
    /// only configs that are not marked as sensitive can be read.
    fn noted_properties(&self, secret: &Value) -> Result {
        self.writer.fleet.journal.note_disclosure(self.writer.owner, &Value::Null);
        properties(secret)
    }

    pub(super) async fn delete_config(&self, arguments: &Value) -> Result<()> {
        let secret = match self.get("", &secret_of(arguments)).await {
            Err(Error::Cluster(error)) if error.is_not_found() => return Ok(()),
            result => result?,
        };
        if secret.label(CATALOG_LABEL) != Some(CATALOG) {
            return Err(format!("Secret {} is not a config", secret.name()).into());
        }
        let objects = secret_data(&secret, OBJECTS).and_then(|text| json::parse(&text).ok()).unwrap_or_default();
        for object in objects.as_array().unwrap_or_default() {
            let [version, kind, namespace, name] =
                ["apiVersion", "kind", "namespace", "name"].map(|key| string(object, &[key]));
            self.delete("", &reference(version, kind, namespace, name)).await?;
        }
        self.delete("", &secret).await
    }
}

fn secret_of(arguments: &Value) -> Value {
    reference("v1", "Secret", string(arguments, &["namespace"]), string(arguments, &["name"]))
}

fn template_name(arguments: &Value) -> (&str, &str) {
    let template = string(arguments, &["template"]);
    template.split_once('/').unwrap_or((SYSTEM_NAMESPACE, template))
}

fn properties(secret: &Value) -> Result {
    if secret.annotation(SENSITIVE) == Some("true") {
        return Err(format!("config {} is sensitive and cannot be read", secret.name()).into());
    }
    let properties = secret_data(secret, PROPERTIES).and_then(|text| json::parse(&text).ok());
    Ok(properties.ok_or_else(|| format!("Secret {} is not a config", secret.name()))?)
}

/// Renders the template in a ConfigMap into the config's Secret and its other objects.
fn render(stored: &Value, arguments: &Value) -> Result<(Value, Vec<Value>)> {
    let template = Template::compile(stored.name(), string(stored, &["data", "template"]), Role::Resource)?;
    let (output, objects) = cue_template::evaluate(|cue| -> Result<_> {
        let path = [Selector::Field("template"), Selector::Field("parameter")];
        let root = template.load(cue).fill_json("context", field(&secret_of(arguments), "metadata"));
        let root = root.fill(&path, cue.json(field(arguments, "config")));
        let Progress::Done(root) = Results::default().advance(&template, root)? else {
            return Err("config templates that call providers are not supported".into());
        };
        if root.at(&["template", "nacos"]).is_some() {
            return Err("config templates that write to Nacos are not supported".into());
        }
        let part = |name| root.at(&["template", name]).map_or(Ok(Map::new().into()), cue_template::export);
        part("parameter")?;
        match string(&part("validation")?, &["$returns", "message"]) {
            "" => Ok((part("output")?, part("outputs")?)),
            message => Err(message.into()),
        }
    })?;
    let mut secret = secret_of(arguments);
    secret.set_at(&["type"], format!("/{}", template_name(arguments).1).into());
    let mut secret = patch::merge::apply(secret, output);
    secret.set_at(&["metadata", "namespace"], field(arguments, "namespace").clone());
    secret.set_at(&["metadata", "labels", SCOPE], stored.label(SCOPE).unwrap_or_default().into());
    secret.set_at(&["metadata", "annotations", SENSITIVE], stored.annotation(SENSITIVE).unwrap_or("false").into());
    secret.set_at(&["metadata", "annotations", "config.oam.dev/template-namespace"], stored.namespace().into());
    let objects: Vec<Value> = objects.as_object().into_iter().flat_map(Map::values).cloned().collect();
    if !objects.is_empty() {
        let references: Vec<Map> = objects.iter().map(super::query::object_reference).collect();
        secret.set_at(&["data", OBJECTS], STANDARD.encode(json::to_vec(&Value::from(references))).into());
    }
    Ok((secret, objects))
}
