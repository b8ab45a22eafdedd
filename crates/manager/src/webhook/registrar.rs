//! Rotates the webhook certificate and corrects drift in the webhook configurations.

use super::bundle::Bundle;
use super::server::ServingCertificate;
use super::{Config, NamespacedName};
use crate::admission::registration::{MUTATING, NAME, VALIDATING, configurations, is_as_wanted};
use crate::{Admission, Error};
use client::cache::Selection;
use client::resources::{NAMESPACES, SECRETS};
use client::{Cache, Client, DeleteParams, Patch, PatchParams, Resource};
use object::{Value, map};
use parking_lot::Mutex;
use std::sync::Arc;
use std::time::{Duration, Instant};
use tenancy::api::MANAGER;
use time::OffsetDateTime;
use tokio::sync::Notify;

const RESYNC: Duration = Duration::from_secs(60);
const RETRY: Duration = Duration::from_secs(5);
/// How often a conflicting write of the Secret is attempted.
const TRIES: usize = 10;
const CLUSTER_ROLES: Resource =
    Resource::known("rbac.authorization.k8s.io", "v1", "clusterroles", "ClusterRole", false);
const OWNERS: [&str; 2] = ["metadata", "ownerReferences"];

pub struct Registrar {
    client: Client,
    config: Config,
    admission: Admission,
    served: Arc<ServingCertificate>,
    /// The last bundle read, from which a deleted Secret is recreated.
    last: Mutex<Option<Bundle>>,
}

impl Registrar {
    pub fn new(client: &Client, config: Config, admission: Admission, served: Arc<ServingCertificate>) -> Self {
        Registrar { client: client.clone(), config, admission, served, last: Mutex::default() }
    }

    /// Creates or renews the certificate as needed, and serves it. Concurrent replicas agree on one.
    pub async fn certificate(&self) -> Result<Bundle, Error> {
        let api = self.client.api(&SECRETS);
        let NamespacedName { namespace, name } = &self.config.secret;
        for _ in 0..TRIES {
            let found = api.find(namespace, name).await.map_err(Error::Secret)?;
            let now = OffsetDateTime::now_utc();
            let known = found.as_ref().and_then(Bundle::read);
            let last = self.last.lock().clone();
            let next = match (&known, last) {
                (Some(known), _) => known.renewed(&self.config.names, now)?,
                (None, Some(last)) => Some(last.successor(now)?),
                (None, None) => Some(Bundle::new(&self.config.names, now)?),
            };
            let Some(next) = next else {
                let Some(known) = known else { continue };
                self.served.set(&known)?;
                *self.last.lock() = Some(known.clone());
                return Ok(known);
            };
            let version = found.as_ref().map_or("", |found| found.meta_str("resourceVersion"));
            let secret = next.secret(namespace, name, version);
            let written =
                if found.is_some() { api.update(&secret).await } else { api.create(namespace, &secret).await };
            match written {
                Ok(_) => {}
                Err(error) if error.is_conflict() || error.is_already_exists() => {}
                Err(error) if error.is_not_found() => self.namespace().await.map_err(Error::Secret)?,
                Err(error) => return Err(Error::Secret(error)),
            }
        }
        Err(Error::SecretContended(format!("{namespace}/{name}")))
    }

    async fn namespace(&self) -> Result<(), client::Error> {
        let namespace = map! {
            "apiVersion" => "v1", "kind" => "Namespace",
            "metadata" => map! { "name" => self.config.secret.namespace.as_str() },
        };
        match self.client.api(&NAMESPACES).create("", &namespace.into()).await {
            Err(error) if !error.is_already_exists() => Err(error),
            _ => Ok(()),
        }
    }

    async fn owner_references(&self) -> Result<Option<Value>, client::Error> {
        let Some(name) = &self.config.owner else { return Ok(None) };
        let owner = self.client.api(&CLUSTER_ROLES).get("", name).await?;
        let reference = map! {
            "apiVersion" => CLUSTER_ROLES.api_version(), "kind" => &*CLUSTER_ROLES.kind,
            "name" => name.as_str(), "uid" => owner.meta_str("uid"),
        };
        Ok(Some(Value::Array(vec![reference.into()])))
    }

    /// Returns whether a configuration had to be written.
    async fn configure(&self, bundle: &Bundle, user: &str) -> Result<bool, client::Error> {
        let mut is_written = false;
        let owners = self.owner_references().await?;
        for (resource, mut wanted) in configurations(&self.config.endpoint, &bundle.authorities, user, &self.admission)
        {
            let api = self.client.api(&resource);
            if let Some(owners) = &owners {
                wanted.set_at(&OWNERS, owners.clone());
            }
            let live = api.find("", NAME).await?;
            if let Some(live) = live.as_ref().filter(|live| !self.admission.families.tenancy && guards_namespaces(live))
            {
                // The binding that lets tenant owners write namespaces is owned by this configuration, and must go with it.
                api.delete("", NAME, &DeleteParams::background().with_uid(live.meta_str("uid"))).await?;
            }
            if live.is_some_and(|live| is_as_wanted(&live, &wanted) && live.at(&OWNERS) == owners.as_ref()) {
                continue;
            }
            is_written = true;
            let apply = Patch::Apply { object: wanted.clone(), manager: MANAGER.to_owned(), force: true };
            if !is_as_wanted(&api.patch("", NAME, &apply, &PatchParams::default()).await?, &wanted) {
                // Applying does not remove the selectors and conditions of other field managers.
                let params = PatchParams { field_manager: MANAGER.to_owned(), ..PatchParams::default() };
                api.patch("", NAME, &Patch::Merge(wanted), &params).await?;
            }
        }
        Ok(is_written)
    }

    /// Reconciles periodically, and whenever the Secret or a webhook configuration changes.
    pub async fn run(self: Arc<Self>, user: String) {
        let changed = Arc::new(Notify::new());
        let own = |name: &str| format!("metadata.name={name}");
        let watched: [(&Resource, Selection); 3] = [
            (&MUTATING, Selection { field_selector: own(NAME), ..Selection::default() }),
            (&VALIDATING, Selection { field_selector: own(NAME), ..Selection::default() }),
            (
                &SECRETS,
                Selection {
                    namespace: self.config.secret.namespace.clone(),
                    field_selector: own(&self.config.secret.name),
                    ..Selection::default()
                },
            ),
        ];
        let _caches: Vec<Arc<Cache>> = watched
            .into_iter()
            .map(|(resource, selection)| {
                let cache = Cache::open(self.client.api(resource), selection);
                let changed = changed.clone();
                cache.subscribe(move |_| changed.notify_one());
                cache
            })
            .collect();
        let (mut is_registered, mut backoff) = (false, Backoff::default());
        loop {
            let outcome = async {
                let bundle = self.certificate().await?;
                if let Some(wait) = backoff.remaining() {
                    return Ok(wait);
                }
                if self.configure(&bundle, &user).await.map_err(Error::Configuration)? {
                    backoff.note_write();
                }
                Ok::<_, Error>(RESYNC)
            };
            let outcome = outcome.await;
            let wait = outcome.as_ref().copied().unwrap_or(RETRY);
            if let Err(error) = &outcome
                && client::failures::should_warn("webhooks", NAME)
            {
                tracing::warn!("{error}; retrying");
            }
            // Once registered, the replica must keep serving: without endpoints, the webhooks would block writes.
            is_registered |= outcome.is_ok();
            self.admission.set_webhook_problem(outcome.err().filter(|_| !is_registered).map(|error| error.to_string()));
            let _ = tokio::time::timeout(wait, changed.notified()).await;
        }
    }
}

/// Spaces out the writes of the configurations while another writer keeps reverting them.
#[derive(Default)]
struct Backoff {
    /// The number of writes in close succession, and the time of the last.
    writes: Option<(u32, Instant)>,
}

impl Backoff {
    fn note_write(&mut self) {
        let recent = self.writes.filter(|(_, last)| last.elapsed() < 2 * RESYNC).map_or(0, |(count, _)| count);
        self.writes = Some((recent.saturating_add(1), Instant::now()));
    }

    /// Returns the time until the next write. It doubles from one second after the second write.
    fn remaining(&self) -> Option<Duration> {
        let (count, last) = self.writes?;
        Duration::from_secs(2_u64.saturating_pow(count.checked_sub(2)?)).min(RESYNC).checked_sub(last.elapsed())
    }
}

fn guards_namespaces(configuration: &Value) -> bool {
    let webhooks = configuration.get("webhooks").and_then(Value::as_array).unwrap_or_default();
    webhooks.iter().filter_map(|webhook| webhook.str_at(&["name"])).any(|name| name.starts_with("namespaces."))
}
