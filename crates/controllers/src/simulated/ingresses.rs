//! The simulated Ingress controller.

use super::{KubeletMode, kind_would_fail};
use crate::{Context, Controller, Wiring, pods};
use client::events::{EventType, Recorder};
use client::{Cache, Resource, Result};
use kinds::read::Read;
use object::{go, map};
use std::sync::Arc;
use std::time::Duration;

const INGRESSES: Resource = Resource::known("networking.k8s.io", "v1", "ingresses", "Ingress", true);
const CLASSES: Resource = Resource::known("networking.k8s.io", "v1", "ingressclasses", "IngressClass", false);
/// The index of Ingresses by the name of their class.
const BY_CLASS: &str = "class";
/// The address that all Ingresses share, from a range that is reserved for tests.
const ADDRESS: &str = "198.19.0.1";

/// Assigns an address to each Ingress that has none.
pub struct Ingresses {
    context: Context,
    ingresses: Arc<Cache>,
    classes: Arc<Cache>,
    recorder: Recorder,
}

impl Controller for Ingresses {
    const NAME: &'static str = "simulated-ingresses";

    fn new(wiring: &mut Wiring) -> Self {
        let (ingresses, classes) = (wiring.cache(&INGRESSES), wiring.cache(&CLASSES));
        ingresses.index(BY_CLASS, |ingress| vec![ingress.sub("spec").text("ingressClassName").to_owned()]);
        wiring.on_own(&ingresses);
        let indexed = ingresses.clone();
        wiring.on(&classes, move |change, queue| {
            indexed.indexed(BY_CLASS, change.object().name()).iter().for_each(|it| queue.add(client::cache::key(it)));
        });
        let context = wiring.context().clone();
        Ingresses { recorder: context.recorder(Self::NAME), context, ingresses, classes }
    }

    async fn sync(&self, key: &str) -> Result<Option<Duration>> {
        let Some(ingress) = self.ingresses.get_key(key) else { return Ok(None) };
        if pods::is_deleting(&ingress) || !ingress.sub("status").sub("loadBalancer").list("ingress").is_empty() {
            return Ok(None);
        }
        let class = ingress.sub("spec").text("ingressClassName");
        if !class.is_empty() && self.classes.get("", class).is_none() {
            let cause = format!("ingressclass {} not found", go::quote(class));
            if self.context.kubelet_mode() == KubeletMode::Strict {
                self.recorder.event(&ingress, EventType::Warning, "NoController", &cause);
                return Ok(None);
            }
            let (reason, message) = kind_would_fail("Ingress", &cause);
            self.recorder.event(&ingress, EventType::Warning, reason, &message);
        }
        let mut new = (*ingress).clone();
        new.set_at(&["status", "loadBalancer", "ingress"], vec![map! { "ip" => ADDRESS }].into());
        self.context.api(&INGRESSES).update_status(&new).await.map(|_| None)
    }
}
