//! The operations that read from the cluster. Each result has its Secrets masked.

use crate::cluster::Cluster;
use crate::error::Result;
use crate::parameters::{Parameters, Target, unknown_operation};
use crate::permissions;
use crate::types::{self, checked};
use application::api::kinds::APPLICATIONS;
use client::Resource;
use inspect::internal::ObjectKey;
use object::Value;
use tenancy::internal::ops::{self, PERMITS, Secrets};

#[derive(Clone, Debug)]
pub(crate) enum Read {
    User,
    Application(Target),
    History(Target),
    Compare { application: Target, from: String, to: Option<String> },
    PreviewRollback { application: Target, to: Option<String> },
    Permit(Target),
    Usage { namespace: String },
    Ownership(ObjectKey),
    Permissions(Target),
    Releases(Target),
    Pod { cluster: String, pod: Target },
    Tenants,
    Tenant { name: String, offset: usize },
}

impl Read {
    pub fn parse(operation: &str, parameters: Parameters<'_>) -> Result<Read> {
        Ok(match operation {
            "user" => Read::User,
            "application" => Read::Application(parameters.target()?),
            "history" => Read::History(parameters.target()?),
            "compare" => Read::Compare {
                application: parameters.target()?,
                from: parameters.required("from")?,
                to: parameters.optional("to")?,
            },
            "preview-rollback" => {
                Read::PreviewRollback { application: parameters.target()?, to: parameters.optional("to")? }
            }
            "permissions" => Read::Permissions(parameters.target()?),
            "releases" => Read::Releases(parameters.target()?),
            "pod" => Read::Pod { cluster: parameters.required("cluster")?, pod: parameters.target()? },
            "tenants" => Read::Tenants,
            "tenant" => Read::Tenant { name: parameters.required("name")?, offset: parameters.count("offset")? },
            "permit" => Read::Permit(parameters.target()?),
            "usage" => Read::Usage { namespace: parameters.required("namespace")? },
            "ownership" => Read::Ownership(ObjectKey {
                api_version: parameters.required("apiVersion")?,
                kind: parameters.required("kind")?,
                namespace: parameters.optional("namespace")?.unwrap_or_default(),
                name: parameters.required("name")?,
            }),
            _ => return Err(unknown_operation(operation)),
        })
    }

    pub async fn execute(&self, cluster: &Cluster) -> Result<Value> {
        let Cluster { client, applications, fallback_namespace, .. } = cluster;
        Ok(match self {
            Read::User => cluster.user().await?,
            Read::Application(Target { namespace, name }) => {
                checked::<types::ApplicationStatus>(applications.status(namespace, name).await?)
            }
            Read::History(Target { namespace, name }) => {
                checked::<types::RevisionHistory>(applications.history(namespace, name).await?)
            }
            Read::Compare { application: Target { namespace, name }, from, to } => {
                checked::<types::Comparison>(applications.compare(namespace, name, from, to.as_deref()).await?)
            }
            Read::PreviewRollback { application: Target { namespace, name }, to } => {
                checked::<types::RollbackPreview>(applications.preview_rollback(namespace, name, to.as_deref()).await?)
            }
            Read::Permit(Target { namespace, name }) => {
                checked::<types::Review>(ops::review(client, namespace, name, Secrets::Masked).await?.to_value())
            }
            Read::Permissions(application) => {
                checked::<types::ApplicationPermissions>(permissions::read(client, application).await?)
            }
            Read::Releases(Target { namespace, name }) => {
                checked::<Vec<types::Release>>(applications.releases(namespace, name).await?)
            }
            Read::Pod { cluster, pod } => {
                checked::<types::PodDetails>(applications.pod(cluster, &pod.namespace, &pod.name).await?)
            }
            Read::Tenants => checked::<types::TenantDirectory>(ops::directory(client, fallback_namespace).await?),
            Read::Tenant { name, offset } => {
                checked::<types::TenantOverview>(ops::overview(client, name, fallback_namespace, *offset).await?)
            }
            Read::Usage { namespace } => checked::<types::Usage>(ops::usage(client, namespace).await?.to_value()),
            Read::Ownership(key) => {
                checked::<types::Ownership>(inspect::internal::ownership(client, key).await?.to_value())
            }
        })
    }

    /// Returns the object whose changes always affect the result, even while it does not exist.
    pub fn subject(&self) -> Option<ObjectKey> {
        match self {
            Read::Application(application)
            | Read::History(application)
            | Read::Releases(application)
            | Read::Compare { application, .. }
            | Read::PreviewRollback { application, .. } => Some(key(&APPLICATIONS, application)),
            Read::Permit(permit) => Some(key(&PERMITS, permit)),
            Read::Ownership(key) => Some(key.clone()),
            Read::User
            | Read::Usage { .. }
            | Read::Permissions(_)
            | Read::Pod { .. }
            | Read::Tenants
            | Read::Tenant { .. } => None,
        }
    }
}

fn key(resource: &Resource, target: &Target) -> ObjectKey {
    let Target { namespace, name } = target.clone();
    ObjectKey { api_version: resource.api_version(), kind: resource.kind.to_string(), namespace, name }
}
