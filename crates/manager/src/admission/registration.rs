//! The registrations by which other API servers send their writes here.

use super::Admission;
use base64::{Engine, engine::general_purpose::STANDARD};
use client::Resource;
use object::{Map, Value, map};
use tenancy::api::GROUP;
use tenancy::internal::{SCOPE_DIGEST, scope_digest};

/// MutatingWebhookConfigurations.
pub const MUTATING: Resource = known("mutatingwebhookconfigurations", "MutatingWebhookConfiguration");
/// ValidatingWebhookConfigurations.
pub const VALIDATING: Resource = known("validatingwebhookconfigurations", "ValidatingWebhookConfiguration");
/// The name of both webhook configurations.
pub const NAME: &str = "stanchion-manager";
/// The path of the mutating webhook.
pub const MUTATE_PATH: &str = "/mutate";
/// The path of the validating webhook.
pub const VALIDATE_PATH: &str = "/validate";
/// The start of the path at which trust is recorded. A secret token follows.
pub(crate) const TRUST_PATH: &str = "/trust/";

/// Tells the Admissions Enforcer of AKS not to exempt namespaces from the webhooks.
const ENFORCER_DISABLED: &str = "admissions.enforcer/disabled";

const fn known(plural: &'static str, kind: &'static str) -> Resource {
    Resource::known("admissionregistration.k8s.io", "v1", plural, kind, false)
}

/// Where API servers reach the webhooks.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Endpoint {
    /// A service of the cluster.
    Service {
        /// Its namespace.
        namespace: String,
        /// Its name.
        name: String,
        /// Its port.
        port: u16,
    },
    /// An `https` URL without a path at its end.
    Url(String),
}

impl Endpoint {
    pub(crate) fn client_config(&self, path: &str, authorities: &str) -> Value {
        let bundle = STANDARD.encode(authorities);
        match self {
            Endpoint::Service { namespace, name, port } => {
                let service = map! {
                    "namespace" => namespace.as_str(), "name" => name.as_str(), "port" => i64::from(*port), "path" => path,
                };
                map! { "service" => service, "caBundle" => bundle }
            }
            Endpoint::Url(url) => map! { "url" => format!("{}{path}", url.trim_end_matches('/')), "caBundle" => bundle },
        }
        .into()
    }
}

/// Returns the webhook configurations. `authorities` (PEM) sign the webhooks' certificate, and `user` is the manager's
/// user on the server. Protection fails closed: while no manager responds, writes to protected objects are rejected,
/// except those of the cluster's own controllers. With `authenticates`, the user who declares an Application is
/// recorded.
pub fn registrations(
    endpoint: &Endpoint,
    authorities: &str,
    user: &str,
    authenticates: bool,
) -> [(Resource, Value); 2] {
    configurations(endpoint, authorities, user, &Admission::default().authenticating(authenticates), &[], None)
}

/// Returns the webhook configurations for an admission chain, with the webhooks that custom quotas need. Without a
/// `token`, trust is recorded at the ordinary path.
pub(crate) fn configurations(
    endpoint: &Endpoint,
    authorities: &str,
    user: &str,
    admission: &Admission,
    quotas: &[Value],
    token: Option<&str>,
) -> [(Resource, Value); 2] {
    let complete = |path: &str, mut webhooks: Vec<Value>| {
        for webhook in &mut webhooks {
            let name = format!("{}.{NAME}.{GROUP}", webhook.str_at(&["name"]).unwrap_or_default());
            webhook.set_at(&["name"], name.into());
            webhook.set_at(&["clientConfig"], endpoint.client_config(path, authorities));
        }
        webhooks
    };
    let (mutating, validating) = admission.webhooks(user);
    let trust_path = token.map_or_else(|| VALIDATE_PATH.to_owned(), |token| format!("{TRUST_PATH}{token}"));
    let (mutating, mut validating) = (complete(MUTATE_PATH, mutating), complete(VALIDATE_PATH, validating));
    validating.extend(complete(&trust_path, admission.trust_webhooks(user)));
    validating.extend(complete(VALIDATE_PATH, quotas.to_vec()));
    [(MUTATING, configuration(&MUTATING, mutating)), (VALIDATING, configuration(&VALIDATING, validating))]
}

pub(crate) fn configuration(resource: &Resource, webhooks: Vec<Value>) -> Value {
    let mut configuration = Value::from(map! {
        "apiVersion" => resource.api_version(), "kind" => &*resource.kind, "webhooks" => webhooks,
    });
    let metadata = map! {
        "name" => NAME,
        "labels" => map! { ENFORCER_DISABLED => "true" },
        "annotations" => map! { ENFORCER_DISABLED => "true", SCOPE_DIGEST => scope_digest(&configuration) },
    };
    configuration.set_at(&["metadata"], metadata.into());
    configuration
}

/// Returns whether a live configuration has the wanted webhooks and metadata, and no further selector or condition.
pub fn is_as_wanted(live: &Value, wanted: &Value) -> bool {
    fn within(live: &Value, wanted: &Value) -> bool {
        match (live, wanted) {
            (Value::Object(live), Value::Object(wanted)) => contains(live, wanted),
            (Value::Array(live), Value::Array(wanted)) => {
                live.len() == wanted.len() && live.iter().zip(wanted).all(|(live, wanted)| within(live, wanted))
            }
            (live, wanted) => live == wanted,
        }
    }
    fn contains(live: &Map, wanted: &Map) -> bool {
        wanted.iter().all(|(key, wanted)| live.get(key).is_some_and(|live| within(live, wanted)))
    }
    let none = Value::Array(Vec::new());
    within(live.get("webhooks").unwrap_or(&none), wanted.get("webhooks").unwrap_or(&none))
        && scope_digest(live) == scope_digest(wanted)
        && ["labels", "annotations"].iter().all(|field| {
            let [live, wanted] = [live, wanted].map(|configuration| configuration.at(&["metadata", field]));
            wanted.is_none_or(|wanted| live.is_some_and(|live| within(live, wanted)))
        })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn webhooks(of: &Value) -> Vec<String> {
        let all = of.get("webhooks").and_then(Value::as_array).unwrap_or_default();
        let tell = |w: &Value| {
            let text = |path: &[&str]| w.str_at(path).unwrap_or_default().to_owned();
            format!("{} {} {}", text(&["name"]), text(&["failurePolicy"]), text(&["clientConfig", "url"]))
        };
        all.iter().map(tell).collect()
    }

    #[test]
    fn webhooks_have_their_names_and_paths() {
        let endpoint = Endpoint::Url("https://here:9443/".to_owned());
        let [(_, mutating), (_, validating)] = registrations(&endpoint, "PEM", "me", false);
        assert_eq!(
            webhooks(&mutating)[..4],
            ["defaults", "permits", "pools", "namespaces"]
                .map(|n| format!("{n}.stanchion-manager.capsule.clastix.io Fail https://here:9443/mutate"))
        );
        assert_eq!(
            webhooks(&validating)[..7],
            ["kinds", "permits", "pool-claims", "statuses", "namespaces", "accounts", "protection"]
                .map(|n| format!("{n}.stanchion-manager.capsule.clastix.io Fail https://here:9443/validate"))
        );
        assert!(webhooks(&mutating)[4].starts_with("metadata.stanchion-manager.capsule.clastix.io Fail"));
        let endpoint = Endpoint::Service { namespace: "n".into(), name: "s".into(), port: 443 };
        assert_eq!(endpoint.client_config("/x", "PEM").str_at(&["service", "name"]), Some("s"));
        assert_eq!(endpoint.client_config("/x", "PEM").str_at(&["caBundle"]), Some("UEVN"));
    }

    #[test]
    fn what_the_server_adds_is_no_difference() {
        let [(_, wanted), _] = registrations(&Endpoint::Url("https://here".to_owned()), "PEM", "me", false);
        let mut live = wanted.clone();
        if let Some(first) = live.get_mut("webhooks").and_then(Value::as_array_mut).and_then(|w| w.first_mut()) {
            first.set_at(&["reinvocationPolicy"], "Never".into());
        }
        assert!(is_as_wanted(&live, &wanted));
        let [(_, other), _] = registrations(&Endpoint::Url("https://here".to_owned()), "OTHER", "me", false);
        assert!(!is_as_wanted(&live, &other));
        if let Some(first) = live.get_mut("webhooks").and_then(Value::as_array_mut).and_then(|w| w.first_mut()) {
            first.set_at(&["namespaceSelector", "matchLabels", "a"], "b".into());
        }
        assert!(!is_as_wanted(&live, &wanted));
    }
}
