//! `--oidc-…`: users of an OpenID Connect issuer.

use super::Error;
use apiserver::auth::{Oidc, OidcOptions};
use apiserver::webhooks::WebhookClient;
use clap::Args as ClapArgs;
use std::path::PathBuf;
use std::sync::Arc;

/// The flags about an OpenID Connect issuer, with the names that kube-apiserver has for them.
#[derive(Debug, ClapArgs)]
#[group(skip)]
pub struct Args {
    /// HTTPS URL of the OpenID Connect issuer whose ID tokens are accepted
    #[arg(long, value_name = "URL", requires = "oidc_client_id", env = "STANCHION_OIDC_ISSUER_URL")]
    oidc_issuer_url: Option<String>,

    /// Client ID that ID tokens must have as their audience
    #[arg(long, value_name = "NAME", requires = "oidc_issuer_url", env = "STANCHION_OIDC_CLIENT_ID")]
    oidc_client_id: Option<String>,

    /// Claim to use as the username
    #[arg(long, value_name = "NAME", default_value = "sub", env = "STANCHION_OIDC_USERNAME_CLAIM")]
    oidc_username_claim: String,

    /// Prefix for usernames; - for none [default: the issuer URL and #, or none for the email claim]
    #[arg(
        long,
        value_name = "TEXT",
        default_value = "",
        hide_default_value = true,
        allow_hyphen_values = true,
        env = "STANCHION_OIDC_USERNAME_PREFIX"
    )]
    oidc_username_prefix: String,

    /// Claim with the user's groups
    #[arg(
        long,
        value_name = "NAME",
        default_value = "",
        hide_default_value = true,
        env = "STANCHION_OIDC_GROUPS_CLAIM"
    )]
    oidc_groups_claim: String,

    /// Prefix for group names
    #[arg(
        long,
        value_name = "TEXT",
        default_value = "",
        hide_default_value = true,
        env = "STANCHION_OIDC_GROUPS_PREFIX"
    )]
    oidc_groups_prefix: String,

    /// Claims that a token must have
    #[arg(long, value_name = "NAME=VALUE,...", value_delimiter = ',', env = "STANCHION_OIDC_REQUIRED_CLAIM")]
    oidc_required_claim: Vec<String>,

    /// PEM file with the CAs of the issuer's certificate [default: the system's CAs]
    #[arg(long, value_name = "FILE", env = "STANCHION_OIDC_CA_FILE")]
    oidc_ca_file: Option<PathBuf>,

    /// Algorithms that tokens may be signed with
    #[arg(
        long,
        value_name = "NAME,...",
        value_delimiter = ',',
        default_value = "RS256",
        env = "STANCHION_OIDC_SIGNING_ALGS"
    )]
    oidc_signing_algs: Vec<String>,
}

impl Args {
    /// Returns the authenticator for the issuer's tokens, if an issuer is set.
    pub fn open(&self, client: &Arc<WebhookClient>) -> Result<Option<Oidc>, Error> {
        let Some(issuer) = self.oidc_issuer_url.clone() else { return Ok(None) };
        let required = self.oidc_required_claim.iter().map(|claim| {
            let pair = claim.split_once('=').ok_or_else(|| format!("--oidc-required-claim: {claim:?} has no value"));
            pair.map(|(name, value)| (name.to_owned(), value.to_owned()))
        });
        let authorities = match &self.oidc_ca_file {
            Some(file) => std::fs::read_to_string(file).map_err(|e| format!("{}: {e}", file.display()))?,
            None => String::new(),
        };
        let options = OidcOptions {
            issuer,
            client_id: self.oidc_client_id.clone().unwrap_or_default(),
            username_claim: self.oidc_username_claim.clone(),
            username_prefix: self.oidc_username_prefix.clone(),
            groups_claim: self.oidc_groups_claim.clone(),
            groups_prefix: self.oidc_groups_prefix.clone(),
            required_claims: required.collect::<Result<_, String>>()?,
            authorities,
            algorithms: self.oidc_signing_algs.clone(),
        };
        Ok(Some(Oidc::new(options, client.clone(), apiserver::Options::default().clock)?))
    }
}
