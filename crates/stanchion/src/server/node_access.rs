//! Flags for real nodes: bootstrap tokens, and connections to kubelets.

use super::Error;
use super::flag_values::{FlagError, load, load_identity};
use super::pki::Pki;
use apiserver::admission::plugins::Plugin;
use apiserver::internal::{KubeletOptions, Kubelets};
use apiserver::settings::Settings;
use runtime::internal::Semantics;
use std::path::PathBuf;
use std::time::Duration;
use tls_trust::Trust;

/// In the default order. kube-apiserver prefers the host name, which often does not resolve.
const ADDRESS_TYPES: [&str; 5] = ["InternalIP", "ExternalIP", "Hostname", "InternalDNS", "ExternalDNS"];
const TIMEOUT: Duration = Duration::from_secs(30);

/// The flags for real nodes.
#[derive(Debug, clap::Args)]
#[group(skip)]
pub struct Args {
    /// Accept the bootstrap tokens in kube-system, with which nodes join [default: true with --workloads real]
    #[arg(long, value_name = "BOOL", num_args = 0..=1, default_missing_value = "true", env = "STANCHION_ENABLE_BOOTSTRAP_TOKEN_AUTH")]
    enable_bootstrap_token_auth: Option<bool>,

    /// Connect to kubelets and Pods for logs, exec, attach, port-forward and proxy [default: true with --workloads real]
    #[arg(long, value_name = "BOOL", num_args = 0..=1, default_missing_value = "true", env = "STANCHION_ENABLE_KUBELET_ACCESS")]
    enable_kubelet_access: Option<bool>,

    /// PEM bundle of the CAs of the kubelets' serving certificates [default: kubelets are not verified]
    #[arg(long, value_name = "FILE", env = "STANCHION_KUBELET_CERTIFICATE_AUTHORITY")]
    pub(super) kubelet_certificate_authority: Option<PathBuf>,

    /// PEM client certificate for requests to kubelets [default: one from the server's CA]
    #[arg(long, value_name = "FILE", env = "STANCHION_KUBELET_CLIENT_CERTIFICATE")]
    kubelet_client_certificate: Option<PathBuf>,

    /// Private key of --kubelet-client-certificate
    #[arg(long, value_name = "FILE", env = "STANCHION_KUBELET_CLIENT_KEY")]
    kubelet_client_key: Option<PathBuf>,

    /// Types of Node addresses to connect to, in order [default: InternalIP,ExternalIP,Hostname,InternalDNS,ExternalDNS]
    #[arg(long, value_name = "TYPE,...", value_delimiter = ',', env = "STANCHION_KUBELET_PREFERRED_ADDRESS_TYPES")]
    kubelet_preferred_address_types: Vec<String>,

    /// Time limit for connecting to a kubelet or Pod; 0 sets no limit [default: 30s]
    #[arg(long, value_name = "TIME", value_parser = object::duration::go, env = "STANCHION_KUBELET_TIMEOUT")]
    kubelet_timeout: Option<Duration>,

    /// Allow proxy requests to Nodes and Pods that have loopback addresses, such as mocks in a test
    #[arg(long, env = "STANCHION_ALLOW_LOOPBACK_PROXY")]
    allow_loopback_proxy: bool,
}

impl super::Args {
    /// Enables the features of the API server that real nodes need, except those that a flag disables.
    pub(super) fn enable_node_access(&mut self) {
        self.authorization.require_node_mode();
        self.admission.enable(Plugin::NodeRestriction);
        self.node_access.enable_bootstrap_token_auth.get_or_insert(true);
        self.node_access.enable_kubelet_access.get_or_insert(true);
    }
}

impl Args {
    /// Loads the certificates, and applies the flags to a server's settings.
    pub fn apply(&self, settings: &mut Settings, pki: &Pki, semantics: Semantics) -> Result<(), Error> {
        settings.bootstrap_tokens = self.enable_bootstrap_token_auth == Some(true);
        if self.enable_kubelet_access != Some(true) {
            self.warn_of_unused_flags();
            return Ok(());
        }
        let trust = match &self.kubelet_certificate_authority {
            Some(path) => load("kubelet-certificate-authority", path, Trust::from_pem)?,
            None => Trust::insecure(),
        };
        let identity = match (&self.kubelet_client_certificate, &self.kubelet_client_key) {
            (Some(certificate), Some(key)) => {
                load_identity(("kubelet-client-certificate", certificate), ("kubelet-client-key", key))?
            }
            // It is not in `system:masters`, because a node could report this server's address as its own.
            (None, None) => pki.ca()?.issue_identity(Kubelets::USER)?,
            _ => return Err("--kubelet-client-certificate and --kubelet-client-key require each other".into()),
        };
        settings.kubelets = Some(Kubelets::new(KubeletOptions {
            identity,
            binds_user: self.kubelet_client_certificate.is_none(),
            trust,
            address_types: self.address_types()?,
            timeout: self.kubelet_timeout.unwrap_or(TIMEOUT),
            proxies_to_loopback: self.allow_loopback_proxy,
            rewrites_links: semantics >= Semantics::V0_5,
        })?);
        Ok(())
    }

    fn address_types(&self) -> Result<Vec<String>, FlagError> {
        let given = &self.kubelet_preferred_address_types;
        if let Some(unknown) = given.iter().find(|kind| !ADDRESS_TYPES.contains(&kind.as_str())) {
            let why = format!("unknown type {unknown:?}; supported values: {}", ADDRESS_TYPES.join(", "));
            return Err(FlagError::Value("kubelet-preferred-address-types", why));
        }
        Ok(if given.is_empty() { ADDRESS_TYPES.map(str::to_owned).into() } else { given.clone() })
    }

    fn warn_of_unused_flags(&self) {
        let flags = [
            ("kubelet-certificate-authority", self.kubelet_certificate_authority.is_some()),
            ("kubelet-client-certificate", self.kubelet_client_certificate.is_some()),
            ("kubelet-client-key", self.kubelet_client_key.is_some()),
            ("kubelet-preferred-address-types", !self.kubelet_preferred_address_types.is_empty()),
            ("kubelet-timeout", self.kubelet_timeout.is_some()),
            ("allow-loopback-proxy", self.allow_loopback_proxy),
        ];
        for (flag, _) in flags.into_iter().filter(|(_, is_given)| *is_given) {
            tracing::warn!("ignoring --{flag}: it requires --enable-kubelet-access");
        }
    }
}
