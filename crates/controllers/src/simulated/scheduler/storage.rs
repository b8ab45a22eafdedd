//! Decides whether the volumes of a Pod can be used on a node, and which existing volumes its unbound claims get there.

use super::fit::Obstacle;
use super::placement::Placement;
use crate::fit::reaches;
use crate::volumes::matching::{class, find, is_for};
use crate::volumes::{BY_CLAIM, candidates, claims_of_pod, plugins};
use client::Cache;
use kinds::read::Read;
use object::Value;
use std::sync::Arc;

/// The caches that the rules depend on.
pub struct Caches<'a> {
    pub pods: &'a Cache,
    pub claims: &'a Cache,
    pub volumes: &'a Cache,
    pub classes: &'a Cache,
}

/// The demands of a Pod's claims.
#[derive(Default)]
pub struct Storage {
    /// The bound and the reserved volumes that not every node reaches.
    local: Vec<Arc<Value>>,
    unbound: Vec<Unbound>,
    /// Whether another Pod uses one of its claims that only one Pod may use.
    is_taken: bool,
}

/// A claim that waits for its first consumer.
struct Unbound {
    claim: Arc<Value>,
    candidates: Vec<Arc<Value>>,
    /// Its class, if that has a provisioner.
    class: Option<Arc<Value>>,
}

impl Unbound {
    /// Returns whether a new volume can be created for a node.
    fn can_provision(&self, node: &Value) -> bool {
        let holds = |it: &Value| node.label(it.text("key")).is_some_and(|value| it.strings("values").contains(&value));
        let is_allowed = |term: &Value| term.list("matchLabelExpressions").iter().all(holds);
        let allowed = self.class.as_ref().map(|class| class.list("allowedTopologies"));
        allowed.is_some_and(|terms| terms.is_empty() || terms.iter().any(is_allowed))
    }
}

impl Storage {
    pub fn of(pod: &Value, caches: &Caches<'_>, placement: &Placement) -> Self {
        let mut storage = Storage::default();
        for key in claims_of_pod(pod) {
            let Some(claim) = caches.claims.get_key(&key) else { continue };
            let is_exclusive = claim.sub("spec").strings("accessModes").contains(&"ReadWriteOncePod");
            let is_rival = |user: &Arc<Value>| user.name() != pod.name() && placement.node_of(user).is_some();
            storage.is_taken |= is_exclusive && caches.pods.indexed(BY_CLAIM, &key).iter().any(is_rival);
            let candidates = match claim.sub("spec").text("volumeName") {
                "" => candidates(caches.volumes, &claim),
                name => {
                    storage.local.extend(caches.volumes.get("", name));
                    continue;
                }
            };
            if let Some(reserved) = candidates.iter().find(|volume| is_for(volume, &claim)) {
                storage.local.push(reserved.clone());
                continue;
            }
            let class = caches.classes.get("", class(&claim)).filter(|it| plugins::provisioner(it).is_ok());
            storage.unbound.push(Unbound { claim, candidates, class });
        }
        storage.local.retain(|volume| volume.sub("spec").has("nodeAffinity"));
        storage
    }

    /// Returns whether every node will do.
    pub fn fits_anywhere(&self) -> bool {
        self.local.is_empty() && !self.is_taken && self.unbound.iter().all(|it| it.can_provision(&Value::Null))
    }

    /// Returns why the Pod cannot use its volumes on a node.
    pub fn obstacle(&self, node: &Value) -> Option<Obstacle> {
        if self.is_taken {
            return Some(Obstacle::ClaimTaken);
        }
        if !self.local.iter().all(|volume| reaches(node, volume)) {
            return Some(Obstacle::VolumeAffinity);
        }
        let mut matched = self.unbound.iter().zip(self.matches(node));
        matched
            .any(|(unbound, (_, volume))| volume.is_none() && !unbound.can_provision(node))
            .then_some(Obstacle::NoVolume)
    }

    /// Returns each claim that has no volume yet, with the existing one that it gets on a node.
    pub fn matches(&self, node: &Value) -> Vec<(&Value, Option<&Value>)> {
        let mut matches: Vec<(&Value, Option<&Value>)> = Vec::new();
        for Unbound { claim, candidates, .. } in &self.unbound {
            let is_free =
                |volume: &&Value| matches.iter().all(|(_, it)| it.is_none_or(|it| it.name() != volume.name()));
            let usable =
                Vec::from_iter(candidates.iter().map(|it| &**it).filter(is_free).filter(|it| reaches(node, it)));
            matches.push((claim, find(claim, &usable, false)));
        }
        matches
    }
}
