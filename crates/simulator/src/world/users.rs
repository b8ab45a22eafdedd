//! The users' identities, and their connections to the clusters.

use super::link::failure;
use super::network::{Call, Class, Network};
use crate::scenario::{Actor, User};
use apiserver::Server;
use apiserver::auth::UserInfo;
use application::multicluster::{Access, Connector};
use bytes::Bytes;
use client::{BoxFuture, Error, Response, Transport};
use controllers::InProcess;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, OnceLock};

pub fn identity(user: User) -> UserInfo {
    let groups: &[&str] = match user {
        User::Admin => &["system:masters"],
        User::Member | User::Neighbour => &["projectcapsule.dev"],
        User::Operator => &["system:serviceaccounts", "system:serviceaccounts:kube-system"],
    };
    let groups = groups.iter().map(|group| (*group).to_owned()).collect();
    UserInfo { name: user.name().to_owned(), groups, ..UserInfo::default() }
}

/// A user's connection with latency and faults.
pub struct UserLink {
    inner: Arc<dyn Transport>,
    network: Arc<Network>,
    has_lost_response: AtomicBool,
}

impl UserLink {
    pub fn new(inner: Arc<dyn Transport>, network: Arc<Network>) -> Self {
        UserLink { inner, network, has_lost_response: AtomicBool::new(false) }
    }

    /// Returns whether a write was stored although the user has received a timeout.
    pub fn has_lost_response(&self) -> bool {
        self.has_lost_response.load(Ordering::Relaxed)
    }
}

impl Transport for UserLink {
    fn send(&self, request: http::Request<Bytes>) -> BoxFuture<'_, Result<Response, Error>> {
        Box::pin(async move {
            // The class of a call does not depend on its actor.
            let is_write = Call::of(Actor::Manager, &request).class == Class::Write;
            self.network.travel("user").await;
            let is_executed = if is_write { self.network.admit_user() } else { None };
            if is_executed == Some(false) {
                return Ok(failure(500));
            }
            let response = self.inner.send(request).await?;
            if is_executed == Some(true) && response.status().is_success() {
                self.has_lost_response.store(true, Ordering::Relaxed);
                return Ok(failure(504));
            }
            Ok(response)
        })
    }
}

/// Connects to the member cluster without latency or faults.
pub struct DirectConnector(pub Arc<OnceLock<Arc<Server>>>);

impl Connector for DirectConnector {
    fn connect(&self, _: &Access) -> Result<Arc<dyn Transport>, String> {
        let member = self.0.get().ok_or("no member cluster runs")?;
        Ok(Arc::new(InProcess::controller_manager(member.clone())))
    }
}
