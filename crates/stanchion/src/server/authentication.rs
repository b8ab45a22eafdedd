//! `--authentication-config`, and the flags of the token webhook.

use super::Error;
use super::authorization::Remote;
use super::authorization_config::MAX_TIMEOUT;
use super::flag_values::{FlagError, load, parse_yaml};
use apiserver::admission::plugins::decode_kind;
use apiserver::auth::Tokens;
use apiserver::internal::{AuthenticationConfiguration, AuthenticationFile, TokenWebhook};
use apiserver::webhooks::WebhookClient;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

const CONFIG_FLAG: &str = "authentication-config";

#[derive(Debug, clap::Args)]
#[group(skip)]
pub struct Args {
    /// AuthenticationConfiguration file with JWT issuers and rules for anonymous requests; reloaded every minute and on SIGHUP
    #[arg(long, value_name = "FILE", env = "STANCHION_AUTHENTICATION_CONFIG")]
    authentication_config: Option<PathBuf>,

    /// Kubeconfig with the URL of a webhook that reviews unknown tokens, and the credentials for it
    #[arg(long, value_name = "FILE", env = "STANCHION_AUTHENTICATION_TOKEN_WEBHOOK_CONFIG_FILE")]
    authentication_token_webhook_config_file: Option<PathBuf>,

    /// API version of the TokenReviews sent to the webhook
    #[arg(long, value_name = "VERSION", default_value = "v1beta1", value_parser = ["v1", "v1beta1"], env = "STANCHION_AUTHENTICATION_TOKEN_WEBHOOK_VERSION")]
    authentication_token_webhook_version: String,

    /// Time to cache the responses of the token webhook; 0 disables caching
    #[arg(long, value_name = "TIME", default_value = "2m", value_parser = object::duration::go, env = "STANCHION_AUTHENTICATION_TOKEN_WEBHOOK_CACHE_TTL")]
    authentication_token_webhook_cache_ttl: Duration,
}

/// The file of `--authentication-config`, and the dependencies for loading it.
pub struct ConfigFile {
    pub path: PathBuf,
    client: Arc<WebhookClient>,
    /// The issuers of service account tokens.
    reserved: Vec<String>,
    has_anonymous_flag: bool,
}

impl super::Args {
    /// Applies the configuration file and the webhook. Returns the file, which can be loaded again.
    pub(super) fn configure_authentication(
        &self,
        tokens: &Tokens,
        client: &Arc<WebhookClient>,
    ) -> Result<Option<ConfigFile>, FlagError> {
        let own = &self.authentication;
        if let Some(path) = &own.authentication_token_webhook_config_file {
            let failed = |source| FlagError::File {
                flag: "authentication-token-webhook-config-file",
                path: path.clone(),
                source,
            };
            let remote = Remote::open(path, MAX_TIMEOUT, client).map_err(failed)?;
            tokens.fixed.delegate(TokenWebhook::new(
                remote,
                &own.authentication_token_webhook_version,
                own.authentication_token_webhook_cache_ttl,
            ));
        }
        let Some(path) = own.authentication_config.clone() else { return Ok(None) };
        if self.effective.has_any::<super::oidc::Args>() {
            return Err(FlagError::Value(CONFIG_FLAG, "it cannot be combined with the --oidc-* flags".into()));
        }
        let (reserved, has_anonymous_flag) =
            (self.service_accounts.issuers().to_vec(), self.effective.is_given("anonymous_auth"));
        let file = ConfigFile { path, client: client.clone(), reserved, has_anonymous_flag };
        file.apply(tokens)?;
        Ok(Some(file))
    }
}

impl ConfigFile {
    /// Loads the file. After an error, the previous configuration stays in effect.
    pub fn apply(&self, tokens: &Tokens) -> Result<(), FlagError> {
        load(CONFIG_FLAG, &self.path, |text| -> Result<_, Error> {
            let file: AuthenticationFile =
                decode_kind(&parse_yaml(text)?, "apiserver.config.k8s.io", "AuthenticationConfiguration")?;
            if file.has_anonymous() && self.has_anonymous_flag {
                return Err("anonymous: this field cannot be combined with --anonymous-auth".into());
            }
            let clock = apiserver::Options::default().clock;
            Ok(tokens.fixed.configure(AuthenticationConfiguration::new(file, &self.reserved, &self.client, &clock)?)?)
        })
    }
}
