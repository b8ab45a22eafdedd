//! The workflow steps that are implemented in Rust. A WorkflowStepDefinition of the same name takes precedence.

use object::{Map, Value, map};

use super::Step;
use crate::api::spec::{bare, text};
use crate::render::{self, schematic::Schematic};

/// The action of a built-in step.
#[derive(Clone, Debug, PartialEq)]
pub enum StepAction {
    /// An object is applied and managed.
    Apply(Value),
    /// An object is read, so that other steps can use it.
    Read(Value),
    /// An Application is waited for.
    DependOn {
        /// Its namespace, or an empty string for that of the waiting Application.
        namespace: String,
        /// Its name.
        name: String,
    },
}

/// The reason why a step cannot be executed.
#[derive(Debug, thiserror::Error)]
pub(crate) enum Error {
    #[error(transparent)]
    Definition(#[from] render::Error),
    #[error("the step {kind} of KubeVela is not built in: {reason}")]
    Unsupported { kind: String, reason: &'static str },
    #[error("step definition {0} not found, and no built-in step has that name")]
    NotFound(String),
    #[error("properties.{0}: Required value")]
    Required(&'static str),
}

/// The steps of KubeVela's chart that are not built in, each group with the reason.
const MISSING: [(&str, &[&str]); 3] = [
    (
        "Terraform is not supported",
        &[
            "apply-terraform-config",
            "apply-terraform-provider",
            "deploy-cloud-resource",
            "share-cloud-resource",
            "generate-jdbc-connection",
        ],
    ),
    (
        "it is deprecated; use the deploy step, or apply KubeVela's definition",
        &["apply-application", "apply-application-in-parallel", "apply-remaining", "deploy2runtime"],
    ),
    ("it runs a vendor's image; apply KubeVela's definition to use it", &["build-push-image", "vela-cli"]),
];

const KNOWN: [&str; 5] = ["apply-object", "depends-on-app", "export2config", "export2secret", "read-object"];

/// Returns whether a definition is executed instead of the built-in step.
pub fn replaces(definition: Option<&Value>) -> bool {
    definition.is_some_and(|definition| Schematic::of(definition).is_ok())
}

/// Checks that a step has a usable definition or is built in.
///
/// # Errors
///
/// The reason why the step cannot be executed.
pub fn check(step: &Step, definition: Option<&Value>) -> Result<(), Error> {
    let kind = bare(&step.kind);
    match (definition, MISSING.iter().find(|(_, kinds)| kinds.contains(&kind))) {
        (Some(definition), _) => Ok(Schematic::read(definition).map(drop)?),
        _ if KNOWN.contains(&kind) => Ok(()),
        (_, Some((reason, _))) => Err(Error::Unsupported { kind: kind.to_owned(), reason }),
        _ => Err(Error::NotFound(step.kind.clone())),
    }
}

/// Returns the action of a built-in step, or `None` for another type.
///
/// # Errors
///
/// If a required property is missing.
pub fn action(kind: &str, properties: &Value) -> Result<Option<StepAction>, Error> {
    let required = |key: &'static str| match text(properties, key) {
        empty if empty.is_empty() => Err(Error::Required(key)),
        text => Ok(text),
    };
    let text_or = |key: &str, default: &str| match text(properties, key) {
        empty if empty.is_empty() => default.to_owned(),
        text => text,
    };
    Ok(Some(match bare(kind) {
        "apply-object" => {
            let value = properties.get("value").filter(|value| value.as_object().is_some());
            StepAction::Apply(value.cloned().ok_or(Error::Required("value"))?)
        }
        // The default kind is Application.
        "read-object" => StepAction::Read(
            map! {
                "apiVersion" => text_or("apiVersion", "core.oam.dev/v1beta1"),
                "kind" => text_or("kind", "Application"),
                "metadata" => map! { "name" => required("name")?, "namespace" => text(properties, "namespace") },
            }
            .into(),
        ),
        "depends-on-app" => StepAction::DependOn { namespace: text(properties, "namespace"), name: required("name")? },
        "export2config" => {
            StepAction::Apply(data_object("ConfigMap", &required("configName")?, properties, Value::clone))
        }
        "export2secret" => {
            let encoded = |value: &Value| base64(value.as_str().unwrap_or_default()).into();
            let mut secret = data_object("Secret", &required("secretName")?, properties, encoded);
            let is_for_registry = text(properties, "kind") == "docker-registry";
            let registry = properties.get("dockerRegistry").filter(|_| is_for_registry);
            if let Some(registry) = registry {
                secret.set_at(&["data", ".dockerconfigjson"], base64(&docker_config(registry)).into());
            }
            let kind = text_or("type", if is_for_registry { "kubernetes.io/dockerconfigjson" } else { "" });
            if !kind.is_empty() {
                secret.set_at(&["type"], kind.into());
            }
            StepAction::Apply(secret)
        }
        _ => return Ok(None),
    }))
}

/// Returns a ConfigMap or Secret with the `data` of a step.
fn data_object(kind: &str, name: &str, properties: &Value, form: impl Fn(&Value) -> Value) -> Value {
    let data = properties.get("data").and_then(Value::as_object);
    let data: Map = data.into_iter().flat_map(Map::iter).map(|(key, value)| (key, form(value))).collect();
    let mut metadata = map! { "name" => name };
    let namespace = text(properties, "namespace");
    if !namespace.is_empty() {
        metadata.insert("namespace", namespace);
    }
    map! { "apiVersion" => "v1", "kind" => kind, "metadata" => metadata, "data" => data }.into()
}

fn docker_config(registry: &Value) -> String {
    let (username, password) = (text(registry, "username"), text(registry, "password"));
    let login =
        map! { "auth" => base64(&format!("{username}:{password}")), "username" => username, "password" => password };
    let server = registry.str_at(&["server"]).unwrap_or("https://index.docker.io/v1/");
    object::json::to_string(&Value::from(map! { "auths" => map! { server => login } }))
}

fn base64(text: &str) -> String {
    use base64::Engine;
    base64::engine::general_purpose::STANDARD.encode(text)
}

#[cfg(test)]
mod tests {
    use super::*;
    use object::json;

    fn parse(text: &str) -> Value {
        json::parse(text.as_bytes()).unwrap_or_default()
    }

    #[test]
    fn steps_say_what_they_do() {
        for (kind, properties, expected) in [
            ("apply-object", r#"{"value":{"kind":"X"}}"#, Ok(r#"{"kind":"X"}"#)),
            ("apply-object@v1", r#"{"value":{"kind":"X"}}"#, Ok(r#"{"kind":"X"}"#)),
            ("apply-object", "{}", Err("properties.value: Required value")),
            (
                "export2config",
                r#"{"configName":"c","namespace":"n","data":{"a":"b"}}"#,
                Ok(
                    r#"{"apiVersion":"v1","data":{"a":"b"},"kind":"ConfigMap","metadata":{"name":"c","namespace":"n"}}"#,
                ),
            ),
            (
                "export2secret",
                r#"{"secretName":"s","type":"Opaque","data":{"a":"b"}}"#,
                Ok(
                    r#"{"apiVersion":"v1","data":{"a":"Yg=="},"kind":"Secret","metadata":{"name":"s"},"type":"Opaque"}"#,
                ),
            ),
            ("export2secret", "{}", Err("properties.secretName: Required value")),
            ("read-object", r#"{"kind":"ConfigMap"}"#, Err("properties.name: Required value")),
            ("depends-on-app", "{}", Err("properties.name: Required value")),
        ] {
            let done = action(kind, &parse(properties)).map_err(|error| error.to_string()).map(|action| match action {
                Some(StepAction::Apply(object)) => json::to_string(&object),
                other => format!("{other:?}"),
            });
            assert_eq!(done.as_deref(), expected.map_err(str::to_owned).as_ref().copied(), "{kind} {properties}");
        }
        assert_eq!(action("other", &Value::Null).unwrap(), None);
    }

    #[test]
    fn an_unsupported_step_is_rejected_with_a_remedy() {
        let step = |kind: &str| Step { name: "s".into(), kind: kind.into(), ..Step::default() };
        let own = parse(r#"{"metadata":{"name":"notification"},"spec":{"schematic":{"template":{}}}}"#);
        let cue = parse(r#"{"metadata":{"name":"apply-object"},"spec":{"schematic":{"cue":{"template":""}}}}"#);
        check(&step("notification"), Some(&own)).unwrap();
        check(&step("apply-object"), Some(&cue)).unwrap();
        assert!(replaces(Some(&own)) && replaces(Some(&cue)) && !replaces(None));
        for (kind, why) in [
            ("deploy2runtime", "the step deploy2runtime of KubeVela is not built in: it is deprecated"),
            ("share-cloud-resource", "the step share-cloud-resource of KubeVela is not built in: Terraform"),
            ("mine", "step definition mine not found, and no built-in step has that name"),
        ] {
            assert!(check(&step(kind), None).is_err_and(|error| error.to_string().starts_with(why)), "{kind}");
        }
    }
}
