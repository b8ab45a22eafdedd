//! An issuer's signing keys. They are cached, and fetched again when none of them verifies a token.

use crate::auth::jose::{PublicKey, Token};
use arc_swap::ArcSwap;
use bytes::Bytes;
use object::{Value, go, json};
use std::sync::Arc;
use std::time::Duration;
use store::BoxFuture;
use tokio::sync::Mutex;
use tokio::time::{Instant, sleep_until};

/// The least time between two fetches, so that forged tokens cannot flood the issuer.
const MIN_INTERVAL: Duration = Duration::from_millis(500);

/// Fetches a URL, optionally with a bearer token.
pub(super) type Fetch = Box<dyn Fn(String, Option<String>) -> BoxFuture<'static, Result<Bytes, String>> + Send + Sync>;

#[derive(Default)]
pub(super) struct KeySet {
    /// The keys with their IDs. Reading them never waits for a fetch.
    keys: ArcSwap<Vec<(String, PublicKey)>>,
    refresh: Mutex<Refresh>,
}

#[derive(Default)]
struct Refresh {
    jwks_uri: String,
    started: Option<Instant>,
    /// The result of the fetch that started last, unless it was cancelled.
    result: Option<Result<(), String>>,
}

impl KeySet {
    /// Verifies that `issuer` signed the token.
    pub async fn verify(&self, token: &Token<'_>, issuer: &str, fetch: &Fetch) -> Result<(), String> {
        let arrived = Instant::now();
        if self.has_signer(token) {
            return Ok(());
        }
        let mut refresh = self.refresh.lock().await;
        // All tokens that arrived before a fetch started share its result.
        let result = match refresh.result.clone().filter(|_| refresh.started > Some(arrived)) {
            Some(result) => result,
            None if self.has_signer(token) => return Ok(()),
            None => {
                sleep_until(refresh.started.map_or(arrived, |started| started + MIN_INTERVAL)).await;
                (refresh.started, refresh.result) = (Some(Instant::now()), None);
                let result = self.load(&mut refresh.jwks_uri, issuer, fetch).await;
                refresh.result.insert(result).clone()
            }
        };
        drop(refresh);
        result.map_err(|error| format!("fetching keys {error}"))?;
        if self.has_signer(token) { Ok(()) } else { Err("failed to verify id token signature".to_owned()) }
    }

    fn has_signer(&self, token: &Token<'_>) -> bool {
        self.keys
            .load()
            .iter()
            .any(|(id, key)| (token.key_id().is_empty() || token.key_id() == id) && token.is_signed_by(key))
    }

    async fn load(&self, jwks_uri: &mut String, issuer: &str, fetch: &Fetch) -> Result<(), String> {
        if jwks_uri.is_empty() {
            let discovery = document(&discovery_url(issuer), fetch).await?;
            let named = discovery.str_at(&["issuer"]).unwrap_or_default();
            if named != issuer {
                let (issuer, named) = (go::quote(issuer), go::quote(named));
                return Err(format!(
                    "oidc: issuer did not match the issuer returned by provider, expected {issuer} got {named}"
                ));
            }
            *jwks_uri = discovery.str_at(&["jwks_uri"]).unwrap_or_default().to_owned();
        }
        let set = document(jwks_uri, fetch).await?;
        let parse =
            |jwk: &Value| Some((jwk.str_at(&["kid"]).unwrap_or_default().to_owned(), PublicKey::from_jwk(jwk)?));
        self.keys.store(Arc::new(
            set.get("keys").and_then(Value::as_array).unwrap_or_default().iter().filter_map(parse).collect(),
        ));
        Ok(())
    }
}

pub(super) fn discovery_url(issuer: &str) -> String {
    format!("{}/.well-known/openid-configuration", issuer.trim_end_matches('/'))
}

async fn document(url: &str, fetch: &Fetch) -> Result<Value, String> {
    json::parse(&fetch(url.to_owned(), None).await?).map_err(|error| format!("Get {}: {error}", go::quote(url)))
}
