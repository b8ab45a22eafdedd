//! The managed-resource controllers inside the server (`--manager`).

use ::controllers::InProcess;
use ::manager::Manager;
pub(super) use ::manager::admission::in_server::{Managed, Unmanaged};
use ::manager::application;
use apiserver::Server;
use apiserver::auth::UserInfo;
use client::Client;
use std::sync::Arc;
use std::time::Duration;

/// The user as whom the controllers work.
const USER: &str = "system:serviceaccount:capsule-system:capsule";

/// How long to wait before a failed write is repeated, for example on a full disk.
const RETRY: Duration = Duration::from_secs(2);

/// Installs the CRDs, so that they are served when the server is ready. After a failure, it retries in the background.
pub(super) async fn install(server: &Arc<Server>) {
    let client = Client::new(Arc::new(InProcess::controller_manager(server.clone())));
    let Err(error) = manager::install_crds(&client, manager::Families::default()).await else { return };
    tracing::error!(%error, "failed to install the CRDs for tenancy and Applications; retrying");
    tokio::spawn(async move {
        while manager::install_crds(&client, manager::Families::default()).await.is_err() {
            tokio::time::sleep(RETRY).await;
        }
        tracing::warn!("installed the CRDs for tenancy and Applications");
    });
}

/// Revokes the namespace permissions that an earlier run with `--manager` granted. Only its admission makes them safe.
pub(super) async fn revoke(server: &Arc<Server>) {
    // `--runtime-config` can disable the RBAC API. That matters only if a manager has ever run here.
    let catalogue = server.catalogue();
    let serves_bindings = catalogue.resource("rbac.authorization.k8s.io", "v1", "clusterrolebindings").is_some();
    if !serves_bindings && catalogue.group(::manager::kinds::GROUP).is_none() {
        return;
    }
    let client = Client::new(Arc::new(InProcess::controller_manager(server.clone())));
    let Err(error) = manager::roles::revoke(&client).await else { return };
    tracing::error!(%error, "failed to revoke the namespace permissions of tenant owners; retrying");
    tokio::spawn(async move {
        while manager::roles::revoke(&client).await.is_err() {
            tokio::time::sleep(RETRY).await;
        }
    });
}

/// The dependencies of the manager.
#[derive(Clone)]
pub(super) struct Setup {
    /// Its part in admission.
    pub(super) admission: manager::Admission,
    /// Where its measurements go.
    pub(super) metrics: manager::Metrics,
    pub(super) applications: application::Options,
}

/// Opens the manager, after which admission has its data no matter which server runs the controllers. There is no
/// manager without its kinds.
pub(super) async fn open(server: &Arc<Server>, setup: Setup) -> Option<Manager> {
    let opened = Manager::open(client(server), options(setup)).await;
    opened.inspect_err(|error| tracing::error!(%error, "failed to start the tenancy and Application controllers")).ok()
}

fn client(server: &Arc<Server>) -> Client {
    let groups = ["system:masters", "system:serviceaccounts", "system:serviceaccounts:capsule-system"];
    let user = UserInfo { name: USER.to_owned(), groups: groups.map(str::to_owned).to_vec(), ..UserInfo::default() };
    Client::new(Arc::new(InProcess::new(server.clone(), user)))
}

fn options(setup: Setup) -> manager::Options {
    let Setup { admission, metrics, applications } = setup;
    let user = USER.to_owned();
    manager::Options { user, admission, metrics, applications, install: false, ..manager::Options::default() }
}

/// Activates the admission step of a server without `--manager`, if the stored data need it.
pub(super) async fn open_unmanaged(unmanaged: &Unmanaged, server: &Arc<Server>) {
    unmanaged.open(Client::new(Arc::new(InProcess::controller_manager(server.clone())))).await;
}
