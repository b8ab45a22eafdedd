//! Rotates the webhook certificate and corrects drift in the webhook configurations.

use super::bundle::Bundle;
use super::precedence::{Action, CHALLENGE, Precedence, VARIANT};
use super::probe::{self, Probe};
use super::server::ServingCertificate;
use super::{Config, NamespacedName};
use crate::admission::registration::{Endpoint, MUTATING, NAME, VALIDATING, configurations, is_as_wanted};
use crate::{Admission, Error};
use client::cache::Selection;
use client::resources::{NAMESPACES, SECRETS};
use client::{Cache, Client, DeleteParams, Patch, PatchParams, Resource};
use futures_util::future::OptionFuture;
use object::{Value, json, map};
use parking_lot::Mutex;
use std::hash::{DefaultHasher, Hash, Hasher};
use std::sync::Arc;
use std::time::Duration;
use tenancy::api::MANAGER;
use tenancy::internal::{QuotaWebhooks, SCOPE_DIGEST, scope_digest};
use time::OffsetDateTime;
use tokio::sync::Notify;
use tokio::time::Instant;

const RESYNC: Duration = Duration::from_secs(60);
const RETRY: Duration = Duration::from_secs(5);
const PROBE_RETRY: Duration = Duration::from_secs(2);
/// How long failed probes are expected, because a new Pod is not in its Service yet.
const PROBE_GRACE: Duration = Duration::from_secs(10);
/// How long the webhooks that another replica has registered for a custom quota are left in place. This replica observes
/// the quota only after they are registered.
const PEER_GRACE: Duration = Duration::from_secs(2);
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

/// A replica's state between reconciliations.
#[derive(Default)]
struct State {
    variant: String,
    precedence: Precedence,
    backoff: Backoff,
    /// The webhooks for custom quotas that this replica wants.
    quotas: Vec<Value>,
    /// Those that it last found or made registered.
    registered_quotas: Option<Vec<Value>>,
    /// Since when another replica's webhooks for custom quotas have differed.
    peer_differs_since: Option<Instant>,
    /// The inputs of the last comparison, if it found nothing to do.
    settled: Option<Inputs>,
}

/// Everything that a comparison of the configurations depends on. They are large, so a resync does not repeat it.
#[derive(PartialEq)]
struct Inputs {
    /// The versions of the mutating and the validating configuration.
    versions: [String; 2],
    authorities: String,
    token: String,
    quotas: Vec<Value>,
    owners: Option<Value>,
}

impl State {
    fn has_new_quotas(&self) -> bool {
        self.registered_quotas.as_ref() != Some(&self.quotas)
    }

    /// Returns how long to leave a configuration in place that differs only in a replica's view of the custom quotas.
    fn wait_for_peer(&mut self, live: Option<&Value>, wanted: &Value) -> Option<Duration> {
        let is_from_peer = live.is_some_and(|live| {
            let digest = scope_digest(live);
            live.annotation(VARIANT) == Some(&self.variant)
                && live.annotation(SCOPE_DIGEST) == Some(&digest)
                && digest != scope_digest(wanted)
        });
        let since = self.peer_differs_since.take().unwrap_or_else(Instant::now);
        let wait = PEER_GRACE.checked_sub(since.elapsed()).filter(|_| is_from_peer && !self.has_new_quotas())?;
        self.peer_differs_since = Some(since);
        Some(wait)
    }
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
            let now = OffsetDateTime::from(clock::system_time());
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
                found.iter().for_each(|secret| self.admission.token.follow(secret));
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

    /// Returns whether the present inputs are those of an earlier comparison. A failed request counts as a change.
    async fn is_unchanged(&self, earlier: &Inputs, bundle: &Bundle, quotas: &[Value]) -> bool {
        let present = async {
            let mutating = self.client.api(&MUTATING).get_metadata("", NAME).await?;
            let validating = self.client.api(&VALIDATING).get_metadata("", NAME).await?;
            self.inputs([Some(&mutating), Some(&validating)], bundle, quotas).await
        };
        present.await.is_ok_and(|present| present == *earlier)
    }

    async fn inputs(&self, live: [Option<&Value>; 2], bundle: &Bundle, quotas: &[Value]) -> client::Result<Inputs> {
        Ok(Inputs {
            versions: live.map(|live| live.map_or("", |live| live.meta_str("resourceVersion")).to_owned()),
            authorities: bundle.authorities.clone(),
            owners: self.owner_references().await?,
            token: self.admission.token.current(),
            quotas: quotas.to_vec(),
        })
    }

    /// Maintains the configurations unless another replica takes precedence. Returns when to reconcile again.
    async fn configure(&self, bundle: &Bundle, user: &str, state: &mut State) -> Result<Duration, client::Error> {
        if let Some(settled) = &state.settled
            && self.is_unchanged(settled, bundle, &state.quotas).await
        {
            return Ok(RESYNC);
        }
        state.settled = None;
        // Read in the opposite order of the writes, so that the variant is never older than the mutating webhooks.
        let mutating = self.client.api(&MUTATING).find("", NAME).await?;
        let validating = self.client.api(&VALIDATING).find("", NAME).await?;
        let was_superseded = state.precedence.is_superseded();
        match state.precedence.decide(&state.variant, validating.as_ref(), Instant::now()) {
            Action::Maintain => {}
            Action::Challenge => return self.set_challenge(super::random_token().into()).await.map(|()| RETRY),
            Action::Wait(wait) => {
                if !was_superseded {
                    tracing::info!("a replica that started later has registered other webhooks; leaving them in place");
                }
                return Ok(wait);
            }
        }
        // A superseded replica responds only after it has registered its own variant again.
        if !state.precedence.is_superseded() && validating.as_ref().is_some_and(|it| it.annotation(CHALLENGE).is_some())
        {
            self.set_challenge(Value::Null).await?;
        }
        // Following the quotas is no conflict with another writer.
        let follows_quotas = state.registered_quotas.is_some() && state.has_new_quotas();
        if let Some(wait) = state.backoff.remaining().filter(|_| !follows_quotas) {
            return Ok(wait);
        }
        let inputs = self.inputs([mutating.as_ref(), validating.as_ref()], bundle, &state.quotas).await?;
        let Inputs { authorities, token, quotas, owners, .. } = &inputs;
        let [wanted_mutating, mut wanted_validating] =
            configurations(&self.config.endpoint, authorities, user, &self.admission, quotas, Some(token));
        wanted_validating.1.set_at(&["metadata", "annotations", VARIANT], state.variant.as_str().into());
        if let Some(wait) = state.wait_for_peer(validating.as_ref(), &wanted_validating.1) {
            return Ok(wait);
        }
        let mut is_written = false;
        for ((resource, mut wanted), live) in [(wanted_validating, validating), (wanted_mutating, mutating)] {
            if let Some(owners) = owners {
                wanted.set_at(&OWNERS, owners.clone());
            }
            if !live.as_ref().is_some_and(|live| is_as_wanted(live, &wanted) && live.at(&OWNERS) == owners.as_ref()) {
                self.write(&resource, live.as_ref(), wanted).await?;
                is_written = true;
            }
        }
        // A superseded replica has yet to respond to a challenge.
        state.settled = (!is_written && !state.precedence.is_superseded()).then_some(inputs);
        if state.precedence.is_superseded() {
            tracing::info!("the replica that registered other webhooks has stopped; restored this replica's webhooks");
        }
        state.precedence.registered();
        state.registered_quotas = Some(state.quotas.clone());
        if is_written && !follows_quotas {
            state.backoff.note_write();
        }
        Ok(RESYNC)
    }

    async fn write(&self, resource: &Resource, live: Option<&Value>, wanted: Value) -> Result<(), client::Error> {
        let api = self.client.api(resource);
        if let Some(live) = live.filter(|live| !self.admission.families.tenancy && guards_namespaces(live)) {
            // The binding that lets tenant owners write namespaces is owned by this configuration, and must go with it.
            api.delete("", NAME, &DeleteParams::background().with_uid(live.meta_str("uid"))).await?;
        }
        let apply = Patch::Apply { object: wanted.clone(), manager: MANAGER.to_owned(), force: true };
        if !is_as_wanted(&api.patch("", NAME, &apply, &PatchParams::default()).await?, &wanted) {
            // Applying does not remove the selectors and conditions of other field managers.
            self.merge(resource, wanted).await?;
        }
        Ok(())
    }

    async fn set_challenge(&self, challenge: Value) -> Result<(), client::Error> {
        let patch = map! { "metadata" => map! { "annotations" => map! { CHALLENGE => challenge } } };
        self.merge(&VALIDATING, patch.into()).await
    }

    async fn merge(&self, resource: &Resource, patch: Value) -> Result<(), client::Error> {
        let params = PatchParams { field_manager: MANAGER.to_owned(), ..PatchParams::default() };
        self.client.api(resource).patch("", NAME, &Patch::Merge(patch), &params).await.map(drop)
    }

    /// Returns a digest of everything in the configurations that depends on the version and the flags.
    fn variant(&self, user: &str) -> String {
        let wanted = configurations(&self.config.endpoint, "", user, &self.admission, &[], None);
        let mut hasher = DefaultHasher::new();
        (wanted.map(|(_, configuration)| json::to_vec(&configuration)), &self.config.owner).hash(&mut hasher);
        format!("{:016x}", hasher.finish())
    }

    /// Withholds readiness from now on, and returns the task that probes until the API server reaches this replica.
    pub fn probe(self: Arc<Self>, probe: Arc<Probe>, endpoint: Endpoint, user: String) -> impl Future<Output = ()> {
        self.admission.set_probe_problem(Some("the API server has not reached the webhook port yet".to_owned()));
        async move {
            let started = Instant::now();
            while let Err(error) = self.probe_once(&probe, &endpoint, &user).await {
                let problem = format!("failed to verify that the API server reaches the webhook port: {error}");
                if started.elapsed() > PROBE_GRACE && client::failures::should_warn("webhooks", "probe") {
                    tracing::warn!("{problem}; retrying");
                }
                self.admission.set_probe_problem(Some(problem));
                tokio::time::sleep(PROBE_RETRY).await;
            }
            self.admission.set_probe_problem(None);
        }
    }

    async fn probe_once(&self, probe: &Probe, endpoint: &Endpoint, user: &str) -> Result<(), client::Error> {
        let authorities = self.last.lock().as_ref().map(|bundle| bundle.authorities.clone()).unwrap_or_default();
        let namespace = &self.config.secret.namespace;
        let mut registration = probe::registration(endpoint, &authorities, namespace, user);
        if let Some(owners) = self.owner_references().await? {
            registration.set_at(&OWNERS, owners);
        }
        probe.check(&self.client, namespace, registration).await
    }

    /// Reconciles periodically, and whenever the Secret, a webhook configuration or a custom quota changes.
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
        let mut state = State { variant: self.variant(&user), ..State::default() };
        let (mut is_registered, mut quotas) = (false, None);
        loop {
            quotas = quotas.or_else(|| self.admission.quota_webhooks());
            if let Some(quotas) = &mut quotas {
                state.quotas = quotas.derive().await;
            }
            let outcome = async {
                let bundle = self.certificate().await?;
                self.configure(&bundle, &user, &mut state).await.map_err(Error::Configuration)
            };
            let outcome = outcome.await;
            quotas.iter().filter(|_| !state.has_new_quotas()).for_each(QuotaWebhooks::set_registered);
            let wait = outcome.as_ref().copied().unwrap_or(RETRY);
            if let Err(error) = &outcome
                && client::failures::should_warn("webhooks", NAME)
            {
                tracing::warn!("{error}; retrying");
            }
            // Once registered, the replica must keep serving: without endpoints, the webhooks would block writes.
            is_registered |= outcome.is_ok();
            self.admission.set_webhook_problem(outcome.err().filter(|_| !is_registered).map(|error| error.to_string()));
            tokio::select! {
                _ = tokio::time::timeout(wait, changed.notified()) => {}
                Some(()) = OptionFuture::from(quotas.as_mut().map(QuotaWebhooks::changed)) => {}
            }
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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_quota_webhooks_of_another_replica_are_left_in_place() {
        let configuration = |quotas: &[Value]| {
            let endpoint = Endpoint::Url("https://here".to_owned());
            let [_, (_, mut validating)] = configurations(&endpoint, "", "me", &Admission::default(), quotas, None);
            validating.set_at(&["metadata", "annotations", VARIANT], "same".into());
            validating
        };
        let (wanted, peer) = (configuration(&[]), configuration(&[map! { "name" => "custom-quotas-0" }.into()]));
        let mut narrowed = wanted.clone();
        narrowed.set_at(&["webhooks"], Value::Array(Vec::new()));
        let mut state = State { variant: "same".to_owned(), registered_quotas: Some(Vec::new()), ..State::default() };
        for (live, waits) in [(Some(&peer), true), (Some(&wanted), false), (Some(&narrowed), false), (None, false)] {
            assert_eq!(state.wait_for_peer(live, &wanted).is_some(), waits);
        }
        state.peer_differs_since = Instant::now().checked_sub(2 * PEER_GRACE);
        assert_eq!(state.wait_for_peer(Some(&peer), &wanted), None);
        state.quotas.push(Value::Null);
        assert_eq!(state.wait_for_peer(Some(&peer), &wanted), None);
    }
}
