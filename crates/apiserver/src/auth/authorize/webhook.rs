//! The `Webhook` authorization mode: a remote service decides on SubjectAccessReviews.

use super::{Answer, Attributes, Authorizer, Decision, Evaluation, Reason};
use bytes::Bytes;
use kinds::read::Read;
use object::{Map, Value, json, map};
use parking_lot::Mutex;
use ring::digest::{SHA256, digest};
use std::collections::HashMap;
use std::time::Duration;
use tokio::time::Instant;

/// The maximum number of cached decisions (upstream's).
const CACHE_SIZE: usize = 8192;
/// The delays before each retry of a review that failed with a transient status or a broken connection, in milliseconds.
const RETRY_DELAYS: [u64; 4] = [500, 750, 1125, 1700];

/// A connection to the authorization service.
pub trait ReviewClient: Send + Sync + 'static {
    /// Posts a JSON review. Returns the status code and body of the response.
    fn post(&self, review: Bytes) -> Answer<'_, Result<(u16, Bytes), String>>;
}

/// The settings of a [`WebhookAuthorizer`].
#[derive(Clone, Debug)]
pub struct WebhookOptions {
    /// The version of SubjectAccessReview to send: `v1` or `v1beta1`.
    pub version: String,
    /// How long an allowed request is cached. Zero disables caching.
    pub authorized_ttl: Duration,
    /// How long any other decision is cached. Zero disables caching.
    pub unauthorized_ttl: Duration,
    /// Whether a failed call denies the request instead of leaving it to later authorizers.
    pub deny_on_failure: bool,
}

/// Delegates decisions to a webhook. A failed call allows nothing and is not cached.
pub struct WebhookAuthorizer {
    client: Box<dyn ReviewClient>,
    options: WebhookOptions,
    /// Decisions and their times, by the SHA-256 of the review.
    cache: Mutex<HashMap<Vec<u8>, (Evaluation, Instant)>>,
}

impl WebhookAuthorizer {
    /// Creates an authorizer with an empty cache.
    pub fn new(client: impl ReviewClient, options: WebhookOptions) -> Self {
        WebhookAuthorizer { client: Box::new(client), options, cache: Mutex::default() }
    }

    async fn decide(&self, attributes: Attributes<'_>) -> Evaluation {
        let review = Bytes::from(json::to_vec(&review(attributes, &self.options.version)));
        let key = digest(&SHA256, &review).as_ref().to_vec();
        if let Some((evaluation, _)) = self.cache.lock().get(&key).filter(|entry| self.is_fresh(entry)) {
            return evaluation.clone();
        }
        let evaluation = match call(&*self.client, review, "authorization").await {
            Ok(response) => interpret(response.sub("status")),
            Err(error) => {
                tracing::error!("failed to call the authorization webhook: {error}");
                return Evaluation {
                    decision: Decision::Deny(String::new()),
                    denied: self.options.deny_on_failure,
                    error: Some(error),
                };
            }
        };
        let mut cache = self.cache.lock();
        if cache.len() >= CACHE_SIZE {
            *cache = cache.drain().filter(|(_, entry)| self.is_fresh(entry)).take(CACHE_SIZE / 2).collect();
        }
        cache.insert(key, (evaluation.clone(), Instant::now()));
        evaluation
    }

    fn is_fresh(&self, (evaluation, since): &(Evaluation, Instant)) -> bool {
        let allowed = matches!(evaluation.decision, Decision::Allow(_));
        since.elapsed() < if allowed { self.options.authorized_ttl } else { self.options.unauthorized_ttl }
    }
}

impl Authorizer for WebhookAuthorizer {
    fn authorize<'a>(&'a self, attributes: Attributes<'a>) -> Answer<'a, Decision> {
        Box::pin(async move { self.decide(attributes).await.decision })
    }

    fn evaluate<'a>(&'a self, attributes: Attributes<'a>) -> Answer<'a, Evaluation> {
        Box::pin(self.decide(attributes))
    }
}

/// Sends a review, and retries after a transient failure. `purpose` names the webhook in errors.
pub(in crate::auth) async fn call(client: &dyn ReviewClient, review: Bytes, purpose: &str) -> Result<Value, String> {
    let mut delays = RETRY_DELAYS.into_iter();
    loop {
        let delay = match (client.post(review.clone()).await, delays.next()) {
            (Ok((200..=299, body)), _) => {
                return json::parse(&body).map_err(|error| format!("invalid response: {error}"));
            }
            (Ok((429 | 500 | 504, _)), Some(delay)) => delay,
            (Ok((code, _)), _) => return Err(format!("the {purpose} webhook responded with status {code}")),
            (Err(error), Some(delay)) if is_broken_connection(&error) => delay,
            (Err(error), _) => return Err(error),
        };
        tokio::time::sleep(Duration::from_millis(delay)).await;
    }
}

/// Returns whether an error, in Go's wording, reports a connection that broke during the call. A refused connection or a
/// timeout is not retried, because every request would then wait for a webhook that is down.
fn is_broken_connection(error: &str) -> bool {
    ["connection reset by peer", "broken pipe", "EOF"].iter().any(|cause| error.ends_with(cause))
}

fn interpret(status: &Value) -> Evaluation {
    let (allowed, denied, reason) = (status.flag("allowed"), status.flag("denied"), status.text("reason").to_owned());
    let decision =
        if allowed && !denied { Decision::Allow(Reason::Text(reason.into())) } else { Decision::Deny(reason) };
    let error =
        (allowed && denied).then(|| "webhook subject access review returned both allow and deny response".into());
    Evaluation { decision, denied, error }
}

fn review(attributes: Attributes<'_>, review_version: &str) -> Value {
    let Attributes { user, verb, group, version, resource, subresource, name, namespace, path } = attributes;
    let non_empty = |mut fields: Map| {
        fields.retain(|_, value| value.as_str() != Some(""));
        fields
    };
    let mut spec = non_empty(map! { "user" => user.name.as_str(), "uid" => user.uid.as_str() });
    if !user.groups.is_empty() {
        spec.insert(if review_version == "v1" { "groups" } else { "group" }, user.groups.clone());
    }
    if !user.extra.is_empty() {
        spec.insert("extra", user.extra.clone().into_iter().collect::<Map>());
    }
    if attributes.is_page() {
        spec.insert("nonResourceAttributes", map! { "path" => path, "verb" => verb });
    } else {
        let fields = map! {
            "verb" => verb, "group" => group, "version" => version, "resource" => resource,
            "subresource" => subresource, "name" => name, "namespace" => namespace,
        };
        spec.insert("resourceAttributes", non_empty(fields));
    }
    Value::from(map! {
        "apiVersion" => format!("authorization.k8s.io/{review_version}"),
        "kind" => "SubjectAccessReview",
        "metadata" => crate::api::generated::empty_metadata(),
        "spec" => spec,
        "status" => map! { "allowed" => false },
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Fails with each error in turn, and then allows.
    struct Flaky(Mutex<Vec<&'static str>>);

    impl ReviewClient for Flaky {
        fn post(&self, _: Bytes) -> Answer<'_, Result<(u16, Bytes), String>> {
            let allowed = Ok((200, Bytes::from_static(br#"{"status":{"allowed":true}}"#)));
            Box::pin(std::future::ready(self.0.lock().pop().map_or(allowed, |error| Err(error.to_owned()))))
        }
    }

    #[tokio::test(start_paused = true)]
    async fn only_a_broken_connection_is_retried() {
        for (errors, succeeds) in [
            (vec!["read: connection reset by peer", "unexpected EOF"], true),
            (vec!["EOF"; 5], false),
            (vec!["connect: connection refused"], false),
            (vec!["context deadline exceeded"], false),
        ] {
            let (authorized_ttl, unauthorized_ttl) = (Duration::ZERO, Duration::ZERO);
            let options =
                WebhookOptions { version: "v1".into(), authorized_ttl, unauthorized_ttl, deny_on_failure: false };
            let authorizer = WebhookAuthorizer::new(Flaky(Mutex::new(errors.clone())), options);
            assert_eq!(call(&*authorizer.client, Bytes::new(), "authorization").await.is_ok(), succeeds, "{errors:?}");
        }
    }
}
