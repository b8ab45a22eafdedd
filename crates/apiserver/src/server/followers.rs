//! Follows the CRDs, APIServices, webhook configurations and policies that other servers write to the same store. A
//! server's own writes take effect before it responds, and those of others shortly afterwards. The RBAC authorizer
//! follows roles itself.

use super::Server;
use crate::admission;
use crate::rest::apiservice;
use crate::rest::crd::controller;
use std::sync::{Arc, Weak};
use std::time::Duration;
use store::{Event, Range, ReadError, Revision, Watch, WatchError};

/// How long to wait when the store cannot be followed.
const PAUSE: Duration = Duration::from_secs(1);

/// A collection to follow.
#[derive(Clone, Copy)]
enum Topic {
    Definitions,
    ApiServices,
    /// The admission configuration under a key prefix.
    Admission(&'static str),
}

/// Follows the writes after a revision until the server is dropped. Must be called inside a runtime.
pub(crate) fn follow(server: &Arc<Server>, after: Revision) {
    let admission = admission::CONFIGURATION.map(Topic::Admission);
    for topic in admission.into_iter().chain([Topic::Definitions]) {
        tokio::spawn(topic.run(Arc::downgrade(server), after));
    }
}

/// Loads the APIServices and follows their changes, including this server's own.
pub(crate) fn follow_api_services(server: &Arc<Server>) -> Result<(), ReadError> {
    tokio::spawn(Topic::ApiServices.run(Arc::downgrade(server), server.store().revision()));
    apiservice::reload(&server.rest.backends)
}

impl Topic {
    fn range(self) -> Range {
        Range::prefix(match self {
            Topic::Definitions => controller::PREFIX,
            Topic::ApiServices => apiservice::PREFIX,
            Topic::Admission(prefix) => prefix,
        })
    }

    async fn run(self, server: Weak<Server>, mut after: Revision) {
        loop {
            let Some(held) = server.upgrade() else { return };
            let watch = held.store().watch(&self.range(), after).await;
            drop(held);
            let error = match watch {
                Ok(watch) => self.read(&server, watch).await,
                Err(error) => error,
            };
            let Some(server) = server.upgrade() else { return };
            if matches!(error, WatchError::Closed) {
                return;
            }
            tracing::warn!(%error, "reloading CRDs or webhook configurations");
            // The reload below is at least as new as this revision.
            after = server.store().revision();
            while !self.reload(&server).await {
                tokio::time::sleep(PAUSE).await;
            }
        }
    }

    /// Applies the events of a watch until it ends.
    async fn read(self, server: &Weak<Server>, mut watch: Watch) -> WatchError {
        loop {
            let batch = match watch.next().await {
                Ok(batch) => batch,
                Err(error) => return error,
            };
            let Some(server) = server.upgrade() else { return WatchError::Closed };
            match self {
                Topic::Definitions => {
                    for event in batch.events.iter() {
                        definition(&server, event).await;
                    }
                }
                Topic::Admission(_) | Topic::ApiServices => drop(self.reload(&server).await),
            }
        }
    }

    /// Reads everything; false if that fails.
    async fn reload(self, server: &Arc<Server>) -> bool {
        match self {
            Topic::ApiServices => apiservice::reload(&server.rest.backends).is_ok(),
            Topic::Admission(_) => {
                let configured = server.options.admission.configure(server).await;
                configured.inspect_err(|failure| tracing::error!(?failure, "failed to configure admission")).is_ok()
            }
            Topic::Definitions => controller::reload(&server.rest.crds).await.is_ok(),
        }
    }
}

/// Reconciles a CRD after a write, unless this server has done so already.
async fn definition(server: &Arc<Server>, event: &Event) {
    let written = event.value.as_ref().map(|_| event.revision);
    if !controller::is_current(&server.rest.crds, &event.key, written).await {
        controller::changed(&server.rest.crds, &event.key).await;
    }
}
