//! Checks that the API server can reach this replica's webhook port.
//!
//! The replica registers a temporary webhook that selects only its own dry-run request, and repeats that request until the
//! review arrives. The webhook needs an endpoint that includes unready replicas. It has a configuration of its own, which
//! replicas of another version do not overwrite.

use crate::admission::registration::{Endpoint, MUTATING, configuration};
use bytes::Bytes;
use client::resources::SECRETS;
use client::{Client, DeleteParams, Error, Patch, PatchParams, WriteParams};
use http::{HeaderValue, Response, header};
use http_body_util::Full;
use object::{Value, json, map};
use runtime::admission::{condition, rule, webhook};
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;
use tenancy::api::{GROUP, MANAGER};

/// The path to which the API server sends the probe.
pub const PATH: &str = "/probe";
/// The name of the MutatingWebhookConfiguration. Mutating webhooks run before other policies can reject the request.
const NAME: &str = "stanchion-manager-probe";
const LABEL: &str = "stanchion.dev/webhook-probe";
/// The size limit of the review, which needs no client certificate.
const MAX_REVIEW: usize = 64 * 1024;
/// How many requests one check sends. The API server takes a moment to load the webhook, and may call other replicas.
const REQUESTS: usize = 10;
const PAUSE: Duration = Duration::from_millis(100);

/// The probe of one replica.
pub struct Probe {
    /// The name of the Secret in the request.
    name: String,
    is_received: AtomicBool,
}

impl Probe {
    pub fn new() -> Self {
        Probe { name: format!("{NAME}-{}", super::random_token()), is_received: false.into() }
    }

    /// Applies the probe's [`registration`], and sends the probe to a namespace.
    ///
    /// # Errors
    ///
    /// Why it did not arrive.
    pub async fn check(&self, client: &Client, namespace: &str, configuration: Value) -> Result<(), Error> {
        let configurations = client.api(&MUTATING);
        let apply = Patch::Apply { object: configuration, manager: MANAGER.to_owned(), force: true };
        configurations.patch("", NAME, &apply, &PatchParams::default()).await?;
        let metadata = map! { "name" => self.name.as_str(), "labels" => map! { LABEL => "true" } };
        let secret = map! { "apiVersion" => "v1", "kind" => "Secret", "metadata" => metadata }.into();
        let params = WriteParams { dry_run: true, ..WriteParams::default() };
        let mut cause = Error::Content("the API server did not call the webhook".to_owned());
        for _ in 0..REQUESTS {
            tokio::time::sleep(PAUSE).await;
            let outcome = client.api(&SECRETS).create_with(namespace, &secret, &params).await;
            if self.is_received.load(Ordering::Relaxed) {
                // A leftover is harmless, and a replica that still needs the configuration applies it again.
                let _ = configurations.delete("", NAME, &DeleteParams::background()).await;
                return Ok(());
            }
            match outcome {
                Err(error) if error.to_string().contains("failed calling webhook") => return Err(error),
                outcome => cause = outcome.err().unwrap_or(cause),
            }
        }
        Err(cause)
    }

    /// Responds to the review of a probe, which may be that of another replica.
    pub fn respond(&self, body: &[u8]) -> Response<Full<Bytes>> {
        let review = Some(body).filter(|body| body.len() <= MAX_REVIEW).and_then(|body| json::parse(body).ok());
        let review = review.unwrap_or_default();
        if review.str_at(&["request", "name"]) == Some(&self.name) {
            self.is_received.store(true, Ordering::Relaxed);
        }
        let result = map! {
            "uid" => review.str_at(&["request", "uid"]).unwrap_or_default(), "allowed" => false,
            "status" => map! { "code" => 403, "message" => "another replica received the probe" },
        };
        let review = map! { "apiVersion" => "admission.k8s.io/v1", "kind" => "AdmissionReview", "response" => result };
        let mut response = Response::new(Full::from(json::to_vec(&review.into())));
        response.headers_mut().insert(header::CONTENT_TYPE, HeaderValue::from_static("application/json"));
        // Otherwise the API server would send every later probe to this replica too.
        response.headers_mut().insert(header::CONNECTION, HeaderValue::from_static("close"));
        response
    }
}

/// Returns the configuration of the probe's webhook, for a manager that authenticates as `user`.
pub fn registration(endpoint: &Endpoint, authorities: &str, namespace: &str, user: &str) -> Value {
    let by_manager = condition("the-manager", format!("request.userInfo.username == {}", object::go::quote(user)));
    let secrets = rule("", vec![SECRETS.plural.to_string()], &["CREATE"]);
    let mut webhook = webhook(&format!("{NAME}.{GROUP}"), secrets, vec![by_manager]);
    webhook.set_at(&["clientConfig"], endpoint.client_config(PATH, authorities));
    webhook.set_at(&["objectSelector", "matchLabels", LABEL], "true".into());
    webhook.set_at(&["namespaceSelector", "matchLabels", "kubernetes.io/metadata.name"], namespace.into());
    webhook.set_at(&["timeoutSeconds"], 3_i64.into());
    let mut configuration = configuration(&MUTATING, vec![webhook]);
    configuration.set_at(&["metadata", "name"], NAME.into());
    configuration
}
