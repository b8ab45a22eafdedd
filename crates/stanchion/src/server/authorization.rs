//! Authorization flags: the chain of modes and the webhook.

use super::Error;
use super::authorization_config::{self, Link, MAX_TIMEOUT, Mode, Webhook};
use super::flag_values::{FlagError, load};
use crate::cluster::{Credentials, Kubeconfig};
use apiserver::authorize::{
    AlwaysAllow, AlwaysDeny, Answer, Authorizer, ReviewClient, Union, WebhookAuthorizer, WebhookOptions,
};
use apiserver::internal::NodeAuthorizer;
use apiserver::rbac::Rbac;
use apiserver::webhooks::{Endpoint, WebhookClient};
use bytes::Bytes;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;
use store::Store;

const CONFIG_FLAG: &str = "authorization-webhook-config-file";

/// The authorization flags.
#[derive(Debug, clap::Args)]
#[group(skip)]
pub struct Args {
    /// Authorizers, in the order in which they are consulted
    #[arg(
        long,
        value_name = "MODE,...",
        value_delimiter = ',',
        value_enum,
        default_value = "RBAC",
        env = "STANCHION_AUTHORIZATION_MODE"
    )]
    authorization_mode: Vec<Mode>,

    /// AuthorizationConfiguration file, read at start; replaces the other --authorization flags
    #[arg(long, value_name = "FILE", env = "STANCHION_AUTHORIZATION_CONFIG")]
    authorization_config: Option<PathBuf>,

    /// Kubeconfig with the URL of the authorization webhook and the credentials for it
    #[arg(long, value_name = "FILE", env = "STANCHION_AUTHORIZATION_WEBHOOK_CONFIG_FILE")]
    authorization_webhook_config_file: Option<PathBuf>,

    /// API version of the SubjectAccessReviews sent to the webhook
    #[arg(long, value_name = "VERSION", default_value = "v1beta1", value_parser = ["v1", "v1beta1"], env = "STANCHION_AUTHORIZATION_WEBHOOK_VERSION")]
    authorization_webhook_version: String,

    /// Time to cache a webhook response that allows a request; 0 disables caching
    #[arg(long, value_name = "TIME", default_value = "5m", value_parser = object::duration::go, env = "STANCHION_AUTHORIZATION_WEBHOOK_CACHE_AUTHORIZED_TTL")]
    authorization_webhook_cache_authorized_ttl: Duration,

    /// Time to cache any other webhook response; 0 disables caching
    #[arg(long, value_name = "TIME", default_value = "30s", value_parser = object::duration::go, env = "STANCHION_AUTHORIZATION_WEBHOOK_CACHE_UNAUTHORIZED_TTL")]
    authorization_webhook_cache_unauthorized_ttl: Duration,

    #[arg(skip)]
    requires_node_mode: bool,
}

impl Args {
    /// Adds the Node authorizer, unless the flags or the configuration file list it.
    pub fn require_node_mode(&mut self) {
        self.requires_node_mode = true;
    }

    /// Returns the configured authorizers, in order.
    pub fn read(&self) -> Result<Vec<Link>, FlagError> {
        let mut links = self.listed()?;
        if self.requires_node_mode && !links.iter().any(|link| matches!(link, Link::Node)) {
            // It comes last, so that it cannot bypass a webhook that denies a request.
            links.push(Link::Node);
        }
        Ok(links)
    }

    fn listed(&self) -> Result<Vec<Link>, FlagError> {
        if let Some(path) = &self.authorization_config {
            if self.authorization_mode != [Mode::Rbac] || self.authorization_webhook_config_file.is_some() {
                tracing::warn!("--authorization-config takes precedence over the other --authorization flags");
            }
            return load("authorization-config", path, authorization_config::parse);
        }
        if self.authorization_webhook_config_file.is_some() && !self.authorization_mode.contains(&Mode::Webhook) {
            tracing::warn!("ignoring --{CONFIG_FLAG}: --authorization-mode does not include Webhook");
        }
        let links: Option<_> = self.authorization_mode.iter().map(|mode| Link::new(*mode, self.webhook())).collect();
        links.ok_or_else(|| FlagError::Value("authorization-mode", format!("Webhook requires --{CONFIG_FLAG}")))
    }

    fn webhook(&self) -> Option<Webhook> {
        let options = WebhookOptions {
            version: self.authorization_webhook_version.clone(),
            authorized_ttl: self.authorization_webhook_cache_authorized_ttl,
            unauthorized_ttl: self.authorization_webhook_cache_unauthorized_ttl,
            deny_on_failure: false,
        };
        Some(Webhook { kubeconfig: self.authorization_webhook_config_file.clone()?, timeout: MAX_TIMEOUT, options })
    }
}

/// Returns whether anonymous requests can be accepted. Under AlwaysAllow they would have full access.
pub fn allows_anonymous(links: &[Link]) -> bool {
    let allows_all = links.iter().any(|link| matches!(link, Link::AlwaysAllow));
    if allows_all {
        tracing::warn!("anonymous access is disabled because the authorizers include AlwaysAllow");
    }
    !allows_all
}

/// Builds the chain of authorizers.
pub async fn open(
    links: Vec<Link>,
    store: &Arc<dyn Store>,
    client: &Arc<WebhookClient>,
) -> Result<Arc<dyn Authorizer>, Error> {
    let mut chain: Vec<Arc<dyn Authorizer>> = Vec::new();
    for link in links {
        match link {
            Link::Rbac => chain.push(Rbac::open(store.clone()).await?),
            Link::Node => chain.push(Arc::new(NodeAuthorizer::open(store.clone()).await?)),
            Link::AlwaysAllow => chain.push(Arc::new(AlwaysAllow)),
            Link::AlwaysDeny => chain.push(Arc::new(AlwaysDeny)),
            Link::Webhook(Webhook { kubeconfig, timeout, options }) => {
                let remote = Remote::open(&kubeconfig, timeout, client).map_err(|error| {
                    format!("failed to load authorization webhook {}: {error}", kubeconfig.display())
                })?;
                chain.push(Arc::new(WebhookAuthorizer::new(remote, options)));
            }
        }
    }
    Ok(Arc::new(Union::new(chain)))
}

/// The service that a kubeconfig describes.
pub(super) struct Remote {
    endpoint: Endpoint,
    credentials: Credentials,
    timeout: Duration,
}

impl Remote {
    pub(super) fn open(path: &Path, timeout: Duration, client: &Arc<WebhookClient>) -> Result<Self, Error> {
        let config = Kubeconfig::read(path, None)?;
        if config.exec.is_some() || !config.tls_server_name.is_empty() || !config.proxy_url.is_empty() {
            return Err("exec, tls-server-name and proxy-url are not supported for webhooks".into());
        }
        if config.server.starts_with("http://") {
            // As in client-go, credentials are sent over TLS only.
            let credentials = Credentials::new(&Kubeconfig::default())?;
            return Ok(Remote {
                endpoint: Endpoint::plain(client.clone(), config.server.parse()?),
                credentials,
                timeout,
            });
        }
        let endpoint = Endpoint::new(client.clone(), &config.server, Arc::new(config.tls()?))?;
        Ok(Remote { endpoint, credentials: Credentials::new(&config)?, timeout })
    }
}

impl ReviewClient for Remote {
    fn post(&self, review: Bytes) -> Answer<'_, Result<(u16, Bytes), String>> {
        Box::pin(async move {
            let credential = self.credentials.current().await.map_err(|error| error.to_string())?;
            let response = self.endpoint.exchange(credential.authorization.as_ref(), review, self.timeout).await?;
            if response.0 == 401 {
                self.credentials.invalidate(&credential).await;
            }
            Ok(response)
        })
    }
}
