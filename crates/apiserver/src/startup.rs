//! Server start-up.

use crate::answer::Outcome;
use crate::controllers::{definitions, first_objects, namespaces, others, own_service};
use crate::server::{Options, Server};
use crate::settings::Settings;
use crate::{builtin, rbac};
use futures_util::future::BoxFuture;
use std::sync::Arc;
use store::Store;

/// Why a server cannot start.
#[derive(Debug, thiserror::Error)]
pub enum StartError {
    /// The store cannot be read.
    #[error(transparent)]
    Read(#[from] store::ReadError),
    /// The bootstrap objects cannot be created.
    #[error("failed to create the bootstrap objects: {0}")]
    Objects(String),
}

impl Server {
    /// Opens a server on a store: loads the CRDs, creates the bootstrap objects and starts the controllers.
    pub async fn new(store: Arc<dyn Store>, options: Options) -> Result<Arc<Self>, StartError> {
        Self::with_settings(store, options, Settings::default()).await
    }

    /// Like [`Server::new`], with cluster settings other than the defaults.
    pub async fn with_settings(
        store: Arc<dyn Store>,
        options: Options,
        settings: Settings,
    ) -> Result<Arc<Self>, StartError> {
        Self::start_erased(store, options, settings).await
    }

    /// Erases the future's type, because bootstrapping includes the whole request pipeline.
    #[inline(never)]
    fn start_erased(
        store: Arc<dyn Store>,
        options: Options,
        settings: Settings,
    ) -> BoxFuture<'static, Result<Arc<Self>, StartError>> {
        Box::pin(Self::start(store, options, settings))
    }

    async fn start(store: Arc<dyn Store>, options: Options, settings: Settings) -> Result<Arc<Self>, StartError> {
        let catalogue = builtin::restrict(builtin::catalogue(&options.optional), &settings.apis);
        let server = Arc::new(Server::unstarted(store, options, settings, catalogue));
        let after = server.store.revision();
        definitions::start(&server).await?;
        bootstrap(&server).await.map_err(|failure| StartError::Objects(format!("{failure:?}")))?;
        server.expire_caches();
        others::follow_api_services(&server)?;
        if server.options.shared {
            others::follow(&server, after);
        }
        Ok(server)
    }
}

async fn bootstrap(server: &Arc<Server>) -> Outcome<()> {
    server.options.admission.configure(server).await?;
    namespaces::start(server).await?;
    rbac::ensure(server).await?;
    own_service::ensure(server).await?;
    first_objects::ensure(server).await
}
