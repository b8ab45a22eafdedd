//! Authorization flags: the chain of modes and the webhook.

use super::Error;
use super::flag_values::FlagError;
use crate::cluster::{Credentials, Kubeconfig};
use apiserver::authorize::{
    AlwaysAllow, AlwaysDeny, Answer, Authorizer, ReviewClient, Union, WebhookAuthorizer, WebhookOptions,
};
use apiserver::rbac::Rbac;
use apiserver::webhooks::{Endpoint, WebhookClient};
use bytes::Bytes;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;
use store::Store;

const CONFIG_FLAG: &str = "authorization-webhook-config-file";
/// How long the webhook may take for one review (upstream's limit).
const TIMEOUT: Duration = Duration::from_secs(30);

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
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, clap::ValueEnum)]
enum Mode {
    /// Roles and role bindings
    #[value(name = "RBAC", alias = "rbac")]
    Rbac,
    /// Accepted for compatibility; grants no permissions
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

impl Args {
    /// Returns whether anonymous requests are accepted. Under AlwaysAllow they would have full access, so they never are.
    pub fn allows_anonymous(&self, requested: bool) -> bool {
        let conflicts = requested && self.authorization_mode.contains(&Mode::AlwaysAllow);
        if conflicts {
            tracing::warn!("anonymous access is disabled because --authorization-mode includes AlwaysAllow");
        }
        requested && !conflicts
    }

    /// Builds the chain of authorizers.
    pub async fn open(
        &self,
        store: &Arc<dyn Store>,
        client: &Arc<WebhookClient>,
    ) -> Result<Arc<dyn Authorizer>, Error> {
        if self.authorization_webhook_config_file.is_some() && !self.authorization_mode.contains(&Mode::Webhook) {
            tracing::warn!("ignoring --{CONFIG_FLAG}: --authorization-mode does not include Webhook");
        }
        let mut chain: Vec<Arc<dyn Authorizer>> = Vec::new();
        for mode in &self.authorization_mode {
            match mode {
                Mode::Rbac => chain.push(Rbac::open(store.clone()).await?),
                Mode::Node => tracing::warn!("the Node authorization mode grants no permissions; use RBAC for nodes"),
                Mode::Webhook => chain.push(Arc::new(self.webhook(client)?)),
                Mode::AlwaysAllow => chain.push(Arc::new(AlwaysAllow)),
                Mode::AlwaysDeny => chain.push(Arc::new(AlwaysDeny)),
            }
        }
        Ok(Arc::new(Union::new(chain)))
    }

    fn webhook(&self, client: &Arc<WebhookClient>) -> Result<WebhookAuthorizer, FlagError> {
        let Some(path) = self.authorization_webhook_config_file.clone() else {
            return Err(FlagError::Value("authorization-mode", format!("Webhook requires --{CONFIG_FLAG}")));
        };
        let remote =
            Remote::open(&path, client).map_err(|source| FlagError::File { flag: CONFIG_FLAG, path, source })?;
        let options = WebhookOptions {
            version: self.authorization_webhook_version.clone(),
            authorized_ttl: self.authorization_webhook_cache_authorized_ttl,
            unauthorized_ttl: self.authorization_webhook_cache_unauthorized_ttl,
        };
        Ok(WebhookAuthorizer::new(remote, options))
    }
}

/// The service that a kubeconfig describes.
struct Remote {
    endpoint: Endpoint,
    credentials: Credentials,
}

impl Remote {
    fn open(path: &Path, client: &Arc<WebhookClient>) -> Result<Self, Error> {
        let config = Kubeconfig::read(path, None)?;
        if config.exec.is_some() || !config.tls_server_name.is_empty() || !config.proxy_url.is_empty() {
            return Err("exec, tls-server-name and proxy-url are not supported for webhooks".into());
        }
        if config.server.starts_with("http://") {
            // As in client-go, credentials are sent over TLS only.
            let credentials = Credentials::new(&Kubeconfig::default())?;
            return Ok(Remote { endpoint: Endpoint::plain(client.clone(), config.server.parse()?), credentials });
        }
        let endpoint = Endpoint::new(client.clone(), &config.server, Arc::new(config.tls()?))?;
        Ok(Remote { endpoint, credentials: Credentials::new(&config)? })
    }
}

impl ReviewClient for Remote {
    fn post(&self, review: Bytes) -> Answer<'_, Result<(u16, Bytes), String>> {
        Box::pin(async move {
            let credential = self.credentials.current().await.map_err(|error| error.to_string())?;
            let response = self.endpoint.exchange(credential.authorization.as_ref(), review, TIMEOUT).await?;
            if response.0 == 401 {
                self.credentials.invalidate(&credential).await;
            }
            Ok(response)
        })
    }
}
