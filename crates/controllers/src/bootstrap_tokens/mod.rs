//! The controllers for bootstrap tokens: one signs `cluster-info` with each token, and one deletes expired tokens.

use crate::context::Context;
use crate::controller::{Controller, Wiring};
use apiserver::internal::BootstrapToken;
use client::cache::Selection;
use client::resources::{CONFIG_MAPS, SECRETS};
use client::{Cache, Result};
use jiff::Timestamp;
use kinds::read::Read;
use object::{Map, Value};
use runtime::internal::controller::Live;
use std::sync::Arc;
use std::time::Duration;

const NAMESPACE: &str = "kube-public";
const CLUSTER_INFO: &str = "cluster-info";
/// The key of a signature, without the token's ID.
const SIGNATURE: &str = "jws-kubeconfig-";
/// The longest delay of a check for expiry. Timers do not follow changes of the wall clock.
const RECHECK: Duration = Duration::from_secs(3600);

/// Signs the kubeconfig in `cluster-info`, so that a node that has only a token can trust the cluster's CA.
pub struct Signer {
    context: Context,
    secrets: Arc<Cache>,
    maps: Arc<Cache>,
}

impl Controller for Signer {
    const NAME: &'static str = "bootstrap-signer-controller";
    const WORKERS: usize = 1;

    fn new(wiring: &mut Wiring) -> Self {
        let maps = wiring.cache_of(&CONFIG_MAPS, selection(NAMESPACE, "metadata.name", CLUSTER_INFO));
        let secrets = token_secrets(wiring);
        wiring.on_own(&maps);
        wiring.on(&secrets, |_, queue| queue.add(format!("{NAMESPACE}/{CLUSTER_INFO}")));
        Signer { context: wiring.context().clone(), secrets, maps }
    }

    async fn sync(&self, key: &str) -> Result<Option<Duration>> {
        let Some(info) = self.maps.get_key(key) else { return Ok(None) };
        let (secrets, now) = (self.secrets.list(), self.context.now());
        let tokens: Vec<_> = secrets.iter().filter_map(|secret| BootstrapToken::parse(secret, now).ok()).collect();
        let data = signed(info.members("data"), &tokens);
        if data != *info.members("data") {
            let mut info = Value::clone(&info);
            info.set_at(&["data"], data.into());
            self.context.api(&CONFIG_MAPS).update(&info).await?;
        }
        Ok(secrets.iter().filter_map(|secret| time_left(secret, now)).filter(|left| !left.is_zero()).min())
    }
}

/// Deletes the Secrets of expired tokens.
pub struct Cleaner {
    context: Context,
    secrets: Arc<Cache>,
}

impl Controller for Cleaner {
    const NAME: &'static str = "token-cleaner-controller";
    const WORKERS: usize = 1;

    fn new(wiring: &mut Wiring) -> Self {
        let secrets = token_secrets(wiring);
        wiring.on_own(&secrets);
        Cleaner { context: wiring.context().clone(), secrets }
    }

    async fn sync(&self, key: &str) -> Result<Option<Duration>> {
        let Some(secret) = self.secrets.get_key(key) else { return Ok(None) };
        let left = time_left(&secret, self.context.now());
        if left != Some(Duration::ZERO) {
            return Ok(left);
        }
        // If the Secret has changed, its event queues the key again.
        let live = Live::read(&self.context.api(&SECRETS), secret.namespace(), secret.name()).await?;
        if let Some(live) = live.filter(|live| live.meta_str("resourceVersion") == secret.meta_str("resourceVersion")) {
            live.delete(None).await?;
        }
        Ok(None)
    }
}

/// Returns the data of `cluster-info` with exactly the signatures of `tokens`.
fn signed(data: &Map, tokens: &[BootstrapToken]) -> Map {
    let mut signed = data.clone();
    for (key, _) in data.iter().filter(|(key, _)| key.starts_with(SIGNATURE)) {
        signed.remove(key);
    }
    for token in tokens {
        if let Some(signature) = data.get("kubeconfig").and_then(Value::as_str).and_then(|text| token.sign(text)) {
            signed.insert(format!("{SIGNATURE}{}", token.id), signature);
        }
    }
    signed
}

/// Returns the time until the next check for expiry: zero if the token has expired, and `None` if it never will.
fn time_left(secret: &Value, now: Timestamp) -> Option<Duration> {
    let left = BootstrapToken::expiration(secret)?.duration_since(now);
    Some(Duration::try_from(left).unwrap_or_default().min(RECHECK))
}

fn token_secrets(wiring: &mut Wiring) -> Arc<Cache> {
    wiring.cache_of(&SECRETS, selection(BootstrapToken::NAMESPACE, "type", BootstrapToken::SECRET_TYPE))
}

fn selection(namespace: &str, field: &str, value: &str) -> Selection {
    Selection { namespace: namespace.into(), field_selector: format!("{field}={value}"), ..Selection::default() }
}
