//! The AuthorizationConfiguration file of `--authorization-config`.

use super::Error;
use apiserver::admission::plugins::decode_kind;
use apiserver::authorize::WebhookOptions;
use serde::Deserialize;
use serde::de::IgnoredAny;
use std::path::PathBuf;
use std::time::Duration;

/// The longest that a webhook may take for one review (upstream's limit).
pub const MAX_TIMEOUT: Duration = Duration::from_secs(30);

/// The type of an authorizer.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize, clap::ValueEnum)]
pub enum Mode {
    /// Roles and role bindings
    #[value(name = "RBAC", alias = "rbac")]
    #[serde(rename = "RBAC")]
    Rbac,
    /// Allow each kubelet the objects that its Pods need
    #[value(name = "Node", alias = "node")]
    Node,
    /// A remote service that decides on SubjectAccessReviews
    #[value(name = "Webhook", alias = "webhook")]
    Webhook,
    /// Allow every authenticated request; disables anonymous access
    #[value(name = "AlwaysAllow", alias = "alwaysallow")]
    AlwaysAllow,
    /// Allow only the group system:masters
    #[value(name = "AlwaysDeny", alias = "alwaysdeny")]
    AlwaysDeny,
}

/// One authorizer in the chain.
pub enum Link {
    Rbac,
    Node,
    Webhook(Webhook),
    AlwaysAllow,
    AlwaysDeny,
}

/// The settings of a webhook authorizer.
pub struct Webhook {
    pub kubeconfig: PathBuf,
    pub timeout: Duration,
    pub options: WebhookOptions,
}

impl Link {
    /// Returns the authorizer of a mode, or `None` if it needs webhook settings and there are none.
    pub fn new(mode: Mode, webhook: Option<Webhook>) -> Option<Self> {
        Some(match mode {
            Mode::Rbac => Link::Rbac,
            Mode::Node => Link::Node,
            Mode::Webhook => Link::Webhook(webhook?),
            Mode::AlwaysAllow => Link::AlwaysAllow,
            Mode::AlwaysDeny => Link::AlwaysDeny,
        })
    }
}

/// Parses the file into a non-empty chain.
pub fn parse(text: &[u8]) -> Result<Vec<Link>, Error> {
    let document = super::flag_values::parse_yaml(text)?;
    let file: File = decode_kind(&document, "apiserver.config.k8s.io", "AuthorizationConfiguration")?;
    if file.authorizers.is_empty() {
        return Err("at least one authorizer is required".into());
    }
    let link = |Entry { mode, name, webhook }| -> Result<Link, Error> {
        let is_consistent = webhook.is_some() == (mode == Mode::Webhook);
        let webhook =
            webhook.map(WebhookEntry::validate).transpose().map_err(|why| format!("authorizer {name}: {why}"))?;
        let link = Link::new(mode, webhook).filter(|_| is_consistent);
        Ok(link.ok_or_else(|| format!("authorizer {name}: `webhook` must be set if and only if the type is Webhook"))?)
    };
    file.authorizers.into_iter().map(link).collect()
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct File {
    authorizers: Vec<Entry>,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Entry {
    #[serde(rename = "type")]
    mode: Mode,
    name: String,
    webhook: Option<WebhookEntry>,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields, rename_all = "camelCase")]
struct WebhookEntry {
    timeout: String,
    #[serde(rename = "authorizedTTL")]
    authorized_ttl: Option<String>,
    #[serde(rename = "unauthorizedTTL")]
    unauthorized_ttl: Option<String>,
    subject_access_review_version: String,
    failure_policy: FailurePolicy,
    connection_info: Connection,
    #[serde(default)]
    match_conditions: Vec<IgnoredAny>,
    #[serde(rename = "matchConditionSubjectAccessReviewVersion")]
    _match_version: Option<IgnoredAny>,
}

#[derive(Deserialize, PartialEq)]
enum FailurePolicy {
    NoOpinion,
    Deny,
}

#[derive(Deserialize)]
#[serde(tag = "type", content = "kubeConfigFile", deny_unknown_fields)]
enum Connection {
    KubeConfigFile(PathBuf),
}

impl WebhookEntry {
    fn validate(self) -> Result<Webhook, Error> {
        if !self.match_conditions.is_empty() {
            return Err("matchConditions are not supported".into());
        }
        if !matches!(self.subject_access_review_version.as_str(), "v1" | "v1beta1") {
            return Err("subjectAccessReviewVersion must be v1 or v1beta1".into());
        }
        let timeout = object::duration::go(&self.timeout)?;
        if timeout.is_zero() || timeout > MAX_TIMEOUT {
            return Err("timeout must be greater than 0s and at most 30s".into());
        }
        // Unlike in the flags, zero selects the default.
        let ttl = |text: Option<String>, default: u64| {
            let ttl = object::duration::go(text.as_deref().unwrap_or("0s"));
            ttl.map(|ttl| if ttl.is_zero() { Duration::from_secs(default) } else { ttl })
        };
        let options = WebhookOptions {
            version: self.subject_access_review_version,
            authorized_ttl: ttl(self.authorized_ttl, 300)?,
            unauthorized_ttl: ttl(self.unauthorized_ttl, 30)?,
            deny_on_failure: self.failure_policy == FailurePolicy::Deny,
        };
        let Connection::KubeConfigFile(kubeconfig) = self.connection_info;
        Ok(Webhook { kubeconfig, timeout, options })
    }
}
