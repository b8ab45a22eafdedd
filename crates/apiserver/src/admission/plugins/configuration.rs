//! Plugin settings from the admission configuration file.

use super::event_rate::{EventLimit, EventLimiter};
use super::node_selector;
use kinds::admission::pod_security::Policy;
use kinds::read::Read;
use object::{Map, Value};
use serde::Deserialize;
use serde::de::DeserializeOwned;
use std::collections::BTreeMap;

/// The settings of the built-in admission plugins.
#[derive(Debug)]
pub struct Configuration {
    /// Seconds for which pods tolerate a node that is not ready, unless they specify otherwise.
    pub not_ready_toleration_seconds: i64,
    /// Seconds for which pods tolerate an unreachable node, unless they specify otherwise.
    pub unreachable_toleration_seconds: i64,
    pub(super) pod_security: Policy,
    pub(super) exemptions: Exemptions,
    /// Allowed node selectors by namespace, and the cluster default.
    pub(super) node_selectors: BTreeMap<String, Map>,
    pub(super) default_tolerations: Vec<Value>,
    pub(super) allowed_tolerations: Vec<Value>,
    pub(super) event_limiters: Vec<EventLimiter>,
}

/// Why a plugin's configuration cannot be applied.
#[derive(Debug, thiserror::Error)]
pub enum ConfigurationError {
    /// The server does not implement the settings of this plugin.
    #[error("this plugin's configuration is not supported")]
    Unsupported,
    /// A field is unknown or has the wrong type.
    #[error(transparent)]
    Schema(#[from] serde_json::Error),
    /// A field has an invalid value.
    #[error("{0}")]
    Invalid(String),
}

impl Default for Configuration {
    fn default() -> Self {
        Configuration {
            not_ready_toleration_seconds: 300,
            unreachable_toleration_seconds: 300,
            pod_security: Policy::of_labels(&Map::new()).0,
            exemptions: Exemptions::default(),
            node_selectors: BTreeMap::new(),
            default_tolerations: Vec::new(),
            allowed_tolerations: Vec::new(),
            event_limiters: Vec::new(),
        }
    }
}

impl Configuration {
    /// Applies the configuration document of the named plugin.
    ///
    /// # Errors
    /// The document is invalid, or the plugin's settings are not implemented.
    pub fn set(&mut self, plugin: &str, document: &Value) -> Result<(), ConfigurationError> {
        match plugin {
            "PodSecurity" => {
                let file: PodSecurityFile =
                    decode_kind(document, "pod-security.admission.config.k8s.io", "PodSecurityConfiguration")?;
                (self.pod_security, self.exemptions) = (default_policy(&file.defaults)?, file.exemptions);
            }
            "PodNodeSelector" => {
                for (name, selector) in decode::<NodeSelectorFile>(document)?.pod_node_selector_plugin_config {
                    let selector = node_selector::parse(&selector).map_err(ConfigurationError::Invalid)?;
                    self.node_selectors.insert(name, selector);
                }
            }
            "PodTolerationRestriction" => {
                let file: TolerationFile =
                    decode_kind(document, "podtolerationrestriction.admission.k8s.io", "Configuration")?;
                self.default_tolerations = file.default.into_iter().map(Value::from).collect();
                self.allowed_tolerations = file.whitelist.into_iter().map(Value::from).collect();
            }
            "EventRateLimit" => {
                let file: EventRateFile = decode_kind(document, "eventratelimit.admission.k8s.io", "Configuration")?;
                self.event_limiters = file.limits.into_iter().map(EventLimiter::new).collect();
            }
            _ => return Err(ConfigurationError::Unsupported),
        }
        Ok(())
    }

    /// Returns whether EventRateLimit has a limit to enforce.
    pub fn has_event_limits(&self) -> bool {
        !self.event_limiters.is_empty()
    }
}

#[derive(Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
struct PodSecurityFile {
    defaults: BTreeMap<String, String>,
    exemptions: Exemptions,
}

/// Requests that PodSecurity does not evaluate.
#[derive(Debug, Default, Deserialize)]
#[serde(default, deny_unknown_fields, rename_all = "camelCase")]
pub(super) struct Exemptions {
    pub usernames: Vec<String>,
    pub namespaces: Vec<String>,
    pub runtime_classes: Vec<String>,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct NodeSelectorFile {
    pod_node_selector_plugin_config: BTreeMap<String, String>,
}

#[derive(Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
struct TolerationFile {
    default: Vec<Toleration>,
    whitelist: Vec<Toleration>,
}

/// A toleration in a configuration file or a namespace annotation.
#[derive(Default, Deserialize)]
#[serde(default, deny_unknown_fields, rename_all = "camelCase")]
pub(super) struct Toleration {
    key: String,
    operator: String,
    value: String,
    effect: String,
    toleration_seconds: Option<i64>,
}

impl From<Toleration> for Value {
    fn from(Toleration { key, operator, value, effect, toleration_seconds }: Toleration) -> Self {
        let fields = [("key", key), ("operator", operator), ("value", value), ("effect", effect)];
        let mut out: Map = fields.into_iter().filter(|(_, text)| !text.is_empty()).collect();
        if let Some(seconds) = toleration_seconds {
            out.insert("tolerationSeconds", seconds);
        }
        out.into()
    }
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct EventRateFile {
    limits: Vec<EventLimit>,
}

/// Parses PodSecurity's `defaults`, whose fields correspond to the namespace labels.
fn default_policy(defaults: &BTreeMap<String, String>) -> Result<Policy, ConfigurationError> {
    let label = |field: &str| format!("pod-security.kubernetes.io/{field}");
    // Unlike the labels, the default for `warn` does not follow `enforce`.
    let mut labels: Map = [(label("warn"), "privileged"), (label("warn-version"), "latest")].into_iter().collect();
    for (field, value) in defaults.iter().filter(|(_, value)| !value.is_empty()) {
        if !["enforce", "audit", "warn"].contains(&field.strip_suffix("-version").unwrap_or(field)) {
            return Err(ConfigurationError::Invalid(format!("unknown field `defaults.{field}`")));
        }
        labels.insert(label(field), value.as_str());
        if let Some(error) = Policy::of_labels(&labels).1.first() {
            return Err(ConfigurationError::Invalid(format!("defaults.{field}: {}", error.body())));
        }
    }
    Ok(Policy::of_labels(&labels).0)
}

/// Decodes a configuration document of the given API group and kind. Null fields count as absent.
///
/// # Errors
/// The document is of another kind, or does not match `T`.
pub fn decode_kind<T: DeserializeOwned>(document: &Value, group: &str, kind: &str) -> Result<T, ConfigurationError> {
    let version = document.text("apiVersion").strip_prefix(group);
    if document.text("kind") != kind || !matches!(version, Some("/v1" | "/v1beta1" | "/v1alpha1")) {
        return Err(ConfigurationError::Invalid(format!("expected kind {kind} in API group {group}")));
    }
    let mut content = document.clone();
    content.remove_at(&["apiVersion"]);
    content.remove_at(&["kind"]);
    Ok(decode(&content)?)
}

fn decode<T: DeserializeOwned>(document: &Value) -> serde_json::Result<T> {
    fn drop_nulls(value: &mut serde_json::Value) {
        if let Some(fields) = value.as_object_mut() {
            fields.retain(|_, field| !field.is_null());
            fields.values_mut().for_each(drop_nulls);
        }
        value.as_array_mut().into_iter().flatten().for_each(drop_nulls);
    }
    let mut value = serde_json::from_slice(&object::json::to_vec(document))?;
    drop_nulls(&mut value);
    serde_json::from_value(value)
}
