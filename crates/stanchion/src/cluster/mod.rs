//! The flags that select a cluster and an identity.

mod connect;
mod resources;

pub use client::Connection;
pub use client::kubeconfig::{Credentials, Kubeconfig};
pub use connect::{Connections, access};
pub use resources::Cluster;

use clap::Args;
use client::Client;
use client::kubeconfig::TlsFiles;
use std::path::PathBuf;
use std::sync::Arc;

/// The error that ends a command.
pub type Failure = Box<dyn std::error::Error + Send + Sync>;

/// kubectl's connection flags.
#[derive(Clone, Debug, Default, Args)]
pub struct ClusterArgs {
    /// Path of the kubeconfig file [default: the merged files of $KUBECONFIG, or ~/.kube/config]
    #[arg(long, value_name = "FILE", global = true, env = "STANCHION_KUBECONFIG")]
    kubeconfig: Option<PathBuf>,

    /// Kubeconfig context to use [default: the current context]
    #[arg(long, value_name = "NAME", global = true, env = "STANCHION_CONTEXT")]
    context: Option<String>,

    /// Namespace of the object [default: the context's namespace, or default]
    #[arg(short, long, value_name = "NAME", global = true, env = "STANCHION_NAMESPACE")]
    pub namespace: Option<String>,

    /// User to impersonate
    #[arg(long = "as", value_name = "USER", global = true, env = "STANCHION_AS")]
    user: Option<String>,

    /// Group to impersonate, with --as; can be repeated
    #[arg(long = "as-group", value_name = "GROUP", global = true, env = "STANCHION_AS_GROUP")]
    groups: Vec<String>,
}

impl ClusterArgs {
    /// Returns the value of `--namespace`.
    pub fn given_namespace(&self) -> Option<&str> {
        self.namespace.as_deref()
    }

    /// Returns the selected cluster.
    pub fn cluster(&self) -> Result<Cluster, Failure> {
        self.session().map(|(client, namespace)| Cluster { client, namespace })
    }

    /// Returns a client, which connects on first use, and the default namespace.
    pub fn session(&self) -> Result<(Client, String), Failure> {
        self.configured_client().map(|(client, config)| (client, config.namespace))
    }

    /// Returns a client, which connects on first use, and its configuration.
    pub fn configured_client(&self) -> Result<(Client, Kubeconfig), Failure> {
        let (config, files) = self.load()?;
        Ok((Client::new(Arc::new(Connection::reloading(&config, files)?)), config))
    }

    /// Returns a client, which connects on first use.
    pub fn client(&self) -> Result<Client, Failure> {
        Ok(self.session()?.0)
    }

    /// Returns the kubeconfig with the flags applied, and the files of its certificates.
    fn load(&self) -> Result<(Kubeconfig, TlsFiles), Failure> {
        let (mut config, files) = Kubeconfig::load(self.kubeconfig.as_deref(), self.context.as_deref())?;
        if let Some(user) = self.user.as_ref().filter(|user| !user.is_empty()) {
            config.impersonation.user.clone_from(user);
        }
        if !self.groups.is_empty() {
            if config.impersonation.user.is_empty() {
                return Err("--as-group requires --as".into());
            }
            config.impersonation.groups.clone_from(&self.groups);
        }
        if let Some(namespace) = &self.namespace {
            config.namespace.clone_from(namespace);
        }
        Ok((config, files))
    }
}
