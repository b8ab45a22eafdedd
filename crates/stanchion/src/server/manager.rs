//! The managed-resource controllers inside the server (`--manager`).

use ::controllers::InProcess;
use ::manager::Manager;
use ::manager::application;
use apiserver::Server;
use apiserver::admission::{Admission, Attributes, Phase, Step};
use apiserver::answer::Failure;
use apiserver::auth::UserInfo;
use apiserver::catalogue::Resource;
use client::Client;
use object::{Status, Value};
use std::sync::Arc;

/// The user as whom the controllers work.
const USER: &str = "system:serviceaccount:capsule-system:capsule";

/// One phase of the manager's admission.
pub(super) struct Managed(pub manager::Admission, pub Phase);

/// The admission step of a server without `--manager`. It rejects the writes of tenants that nothing else checks.
#[derive(Clone, Default)]
pub(super) struct Unmanaged(Arc<tenancy::internal::Unmanaged>);

impl Unmanaged {
    /// Activates the step if the stored data need it.
    pub(super) async fn open(&self, server: &Arc<Server>) {
        self.0.open(Client::new(Arc::new(InProcess::controller_manager(server.clone())))).await;
    }
}

impl Admission for Unmanaged {
    fn validate<'a>(
        &'a self,
        _: &'a Server,
        attributes: Attributes<'a>,
        object: Option<&'a Value>,
        _: &'a mut Vec<String>,
    ) -> Step<'a, ()> {
        Box::pin(async move {
            self.0.validate(&request(&attributes), object).await.map_err(|why| refused(&attributes, &why))
        })
    }

    fn concerns(&self, _: &Resource) -> bool {
        self.0.is_active()
    }

    fn mutates(&self, _: &Resource) -> bool {
        false
    }
}

/// Writes the definitions of the kinds, so that they are served when the server says that it is ready.
pub(super) async fn install(server: &Arc<Server>) {
    let client = Client::new(Arc::new(InProcess::controller_manager(server.clone())));
    if let Err(error) = manager::install_crds(&client, manager::Families::default()).await {
        tracing::error!(%error, "failed to install the CRDs for tenancy and Applications");
    }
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
    if let Err(error) = manager::roles::revoke(&client).await {
        tracing::error!(%error, "failed to revoke the namespace permissions of tenant owners");
    }
}

/// What the manager works with.
#[derive(Clone)]
pub(super) struct Setup {
    /// Its part in admission.
    pub(super) admission: manager::Admission,
    /// Where its measurements go.
    pub(super) metrics: manager::Metrics,
    pub(super) applications: application::Options,
}

/// Opens the manager: from then on admission knows what it has to, whoever runs the controllers. Without the kinds there
/// is no manager.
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

fn request<'a>(attributes: &Attributes<'a>) -> manager::admission::Request<'a> {
    manager::admission::Request {
        operation: attributes.operation,
        group: &attributes.resource.group,
        resource: &attributes.resource.plural,
        kind: &attributes.resource.kind,
        subresource: attributes.subresource,
        namespace: attributes.namespace,
        name: attributes.name,
        user: &attributes.user.name,
        groups: &attributes.user.groups,
        old: attributes.old,
        now: attributes.now,
    }
}

fn refused(attributes: &Attributes<'_>, why: &str) -> Failure {
    Status::forbidden(attributes.resource.qualified(), attributes.name, why).into()
}

impl Admission for Managed {
    fn mutate<'a>(
        &'a self,
        _: &'a Server,
        attributes: Attributes<'a>,
        object: Option<&'a mut Value>,
        _: &'a mut Vec<String>,
    ) -> Step<'a, bool> {
        Box::pin(async move {
            let Some(object) = object.filter(|_| self.1 == Phase::Mutate) else { return Ok(false) };
            self.0.mutate_request(&request(&attributes), object).await.map_err(|why| refused(&attributes, &why))
        })
    }

    fn validate<'a>(
        &'a self,
        _: &'a Server,
        attributes: Attributes<'a>,
        object: Option<&'a Value>,
        warnings: &'a mut Vec<String>,
    ) -> Step<'a, ()> {
        Box::pin(async move {
            if self.1 != Phase::Validate {
                return Ok(());
            }
            let mut context = manager::admission::Context { dry_run: attributes.dry_run, warnings };
            let admitted = self.0.admit(&request(&attributes), object, &mut context).await;
            let forbidden = |why: String| Status::forbidden(attributes.resource.qualified(), attributes.name, &why);
            admitted.map_err(|rejection| rejection.into_status(forbidden).into())
        })
    }

    fn concerns(&self, _: &Resource) -> bool {
        // Objects of any kind may be protected.
        true
    }

    fn mutates(&self, resource: &Resource) -> bool {
        // Namespaces go to tenants, and what is in them is labelled.
        self.1 == Phase::Mutate
            && (resource.group == ::manager::kinds::GROUP || resource.namespaced || resource.plural == "namespaces")
    }
}
