//! Finds out which users have every permission in the cluster. They are administrators, like those that the configuration names.

use client::{Cache, Client};
use jiff::{SignedDuration, Timestamp};
use object::{Map, map};
use parking_lot::Mutex;
use runtime::admission::Request;
use runtime::internal::controller::Error;
use std::collections::HashMap;
use std::sync::Arc;

/// How long a user counts as no administrator without another review, unless a ClusterRoleBinding changes.
const DENIAL: SignedDuration = SignedDuration::from_secs(10);
/// How long a result serves the request for which it was obtained.
const LIFETIME: SignedDuration = SignedDuration::from_secs(60);

/// The results of recent reviews.
#[derive(Clone, Default)]
pub struct Administrators(Arc<Mutex<HashMap<Sender, Review>>>);

/// A user name with its groups.
type Sender = (String, Vec<String>);

struct Review {
    is_allowed: bool,
    time: Timestamp,
    /// Whether a ClusterRoleBinding has changed since.
    is_outdated: bool,
}

impl Administrators {
    /// Reviews every user again after a change of `cluster_role_bindings`.
    pub fn follow(&self, cluster_role_bindings: &Cache) {
        let reviews = self.0.clone();
        cluster_role_bindings.subscribe(move |_| reviews.lock().values_mut().for_each(|it| it.is_outdated = true));
    }

    /// Reviews the sender of a request. Only a denial is reused, so that members do not cause a review with each write.
    pub async fn review(&self, client: &Client, request: &Request<'_>, now: Timestamp) -> Result<(), Error> {
        let is_denied = |it: &Review| !it.is_allowed && !it.is_outdated && now.duration_since(it.time) < DENIAL;
        if self.0.lock().get(&key(request)).is_some_and(is_denied) {
            return Ok(());
        }
        let is_allowed = is_allowed(client, request, map! { "group" => "*", "resource" => "*", "verb" => "*" }).await?;
        let mut reviews = self.0.lock();
        reviews.retain(|_, it| now.duration_since(it.time) < LIFETIME);
        reviews.insert(key(request), Review { is_allowed, time: now, is_outdated: false });
        Ok(())
    }

    /// Returns whether the review for a request has found that its sender has every permission.
    pub fn includes(&self, request: &Request<'_>, now: Timestamp) -> bool {
        self.0.lock().get(&key(request)).is_some_and(|it| it.is_allowed && now.duration_since(it.time) < LIFETIME)
    }
}

/// Returns whether the sender of a request has the permission with these `resourceAttributes`.
pub async fn is_allowed(client: &Client, request: &Request<'_>, attributes: Map) -> Result<bool, Error> {
    let failed = |error| Error::transient(format!("failed to review the permissions of {}: {error}", request.user));
    request.is_allowed(client, attributes).await.map_err(failed)
}

fn key(request: &Request<'_>) -> Sender {
    (request.user.to_owned(), request.groups.to_vec())
}
