//! Flags for service account tokens.

use super::Error;
use super::flag_values::{FlagError, load};
use super::pki::Pki;
use apiserver::auth::{ServiceAccounts, SigningKey, TokenOptions, VerifyingKey};
use rustls_pki_types::PrivateKeyDer;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;
use store::Store;

/// The service account flags.
#[derive(Debug, clap::Args)]
#[group(skip)]
pub struct Args {
    /// Issuers of service account tokens; new tokens use the first, and all are accepted
    #[arg(
        long,
        value_name = "URL,...",
        value_delimiter = ',',
        default_value = "https://kubernetes.default.svc",
        env = "STANCHION_SERVICE_ACCOUNT_ISSUER"
    )]
    service_account_issuer: Vec<String>,

    /// Accepted audiences for service account tokens [default: the issuers]
    #[arg(long, value_name = "NAME,...", value_delimiter = ',', env = "STANCHION_API_AUDIENCES")]
    api_audiences: Vec<String>,

    /// PEM file with the RSA, P-256 or P-384 key that signs tokens [default: pki/sa.key in the data directory]
    #[arg(long, value_name = "FILE", env = "STANCHION_SERVICE_ACCOUNT_SIGNING_KEY_FILE")]
    service_account_signing_key_file: Option<PathBuf>,

    /// PEM files with additional keys or certificates that verify tokens
    #[arg(long, value_name = "FILE,...", value_delimiter = ',', env = "STANCHION_SERVICE_ACCOUNT_KEY_FILE")]
    service_account_key_file: Vec<PathBuf>,

    /// Maximum lifetime of a requested token, at least 1h; 0 sets no limit
    #[arg(long, value_name = "TIME", default_value = "0s", value_parser = object::duration::go, env = "STANCHION_SERVICE_ACCOUNT_MAX_TOKEN_EXPIRATION")]
    service_account_max_token_expiration: Duration,

    /// Keep the tokens that are projected into pods valid for a year, for clients that do not reload them [default: true with --workloads real or --semantics 0.5]
    #[arg(long, value_name = "BOOL", env = "STANCHION_SERVICE_ACCOUNT_EXTEND_TOKEN_EXPIRATION")]
    service_account_extend_token_expiration: Option<bool>,

    /// Reject a legacy token whose Secret or ServiceAccount has been deleted
    #[arg(long, value_name = "BOOL", default_value_t = true, action = clap::ArgAction::Set, env = "STANCHION_SERVICE_ACCOUNT_LOOKUP")]
    service_account_lookup: bool,

    /// URL of the key set in /.well-known/openid-configuration [default: this server's]
    #[arg(long, value_name = "URL", env = "STANCHION_SERVICE_ACCOUNT_JWKS_URI")]
    service_account_jwks_uri: Option<String>,
}

/// Returns the public token keys of a `pki` directory, without changing it.
pub fn key_set_of(pki: &Pki) -> Result<object::Value, Error> {
    super::pki::read(&pki.file("sa.key"))?;
    let key = SigningKey::from_der(&PrivateKeyDer::Pkcs8(pki.service_account_key()?.into()))?;
    let mut options = TokenOptions::default();
    for path in pki.other_token_keys()? {
        options.verifying_keys.extend(load("service-account-key-file", &path, VerifyingKey::all_from_pem)?);
    }
    let store = Arc::new(store::Embedded::in_memory(store::Options::default()));
    Ok(ServiceAccounts::with_options(store, apiserver::Options::default().clock, "", key, options).key_set())
}

impl Args {
    /// Returns the audiences that identify this server.
    pub fn audiences(&self) -> Vec<String> {
        if self.api_audiences.is_empty() { &self.service_account_issuer } else { &self.api_audiences }.clone()
    }

    /// Returns the issuers of service account tokens.
    pub fn issuers(&self) -> &[String] {
        &self.service_account_issuer
    }

    /// Loads the keys and returns the token issuer. `extends` is the default for extending the tokens of Pods.
    pub fn open(&self, store: &Arc<dyn Store>, pki: &Pki, extends: bool) -> Result<ServiceAccounts, Error> {
        let key = match &self.service_account_signing_key_file {
            Some(path) => load("service-account-signing-key-file", path, SigningKey::from_pem)?,
            None => SigningKey::from_der(&PrivateKeyDer::Pkcs8(pki.service_account_key()?.into()))?,
        };
        let (issuer, others) = self.service_account_issuer.split_first().ok_or("--service-account-issuer is empty")?;
        let mut options = TokenOptions::default();
        options.other_issuers = others.to_vec();
        options.jwks_uri = self.service_account_jwks_uri.clone();
        options.skip_legacy_lookup = !self.service_account_lookup;
        if self.service_account_extend_token_expiration.unwrap_or(extends) {
            options.extended_audiences = self.audiences();
        }
        options.max_seconds = self.max_seconds()?;
        for path in self.service_account_key_file.iter().cloned().chain(pki.other_token_keys()?) {
            options.verifying_keys.extend(load("service-account-key-file", &path, VerifyingKey::all_from_pem)?);
        }
        Ok(ServiceAccounts::with_options(store.clone(), apiserver::Options::default().clock, issuer, key, options))
    }

    fn max_seconds(&self) -> Result<Option<i64>, FlagError> {
        match i64::try_from(self.service_account_max_token_expiration.as_secs()) {
            _ if self.service_account_max_token_expiration.is_zero() => Ok(None),
            Ok(seconds @ 3600..=0x1_0000_0000) => Ok(Some(seconds)),
            _ => Err(FlagError::Value(
                "service-account-max-token-expiration",
                "must be between 1 hour and 2^32 seconds".into(),
            )),
        }
    }
}
