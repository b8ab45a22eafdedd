//! Flags for the aggregation layer: how this server authenticates to extension API servers.

use super::Error;
use super::flag_values::{FlagError, load, load_identity};
use super::pki::{self, Certificate, Pki};
use apiserver::settings::FrontProxy;
use kinds::read::Read;
use rustls::sign::CertifiedKey;
use rustls_pki_types::{CertificateDer, pem::PemObject};
use std::collections::BTreeSet;
use std::path::PathBuf;
use std::sync::Arc;
use store::Store;

/// The ConfigMap from which extension API servers read their CAs.
const PUBLISHED: &str = "configmaps/kube-system/extension-apiserver-authentication";
const BEGIN: &str = "-----BEGIN CERTIFICATE-----";
const END: &str = "-----END CERTIFICATE-----";

/// The front proxy flags.
#[derive(Debug, clap::Args)]
#[group(skip)]
pub struct Args {
    /// PEM client certificate for requests to extension API servers [default: a generated one with --workloads real or --semantics 0.5]
    #[arg(long, value_name = "FILE", env = "STANCHION_PROXY_CLIENT_CERT_FILE")]
    proxy_client_cert_file: Option<PathBuf>,

    /// Private key of --proxy-client-cert-file
    #[arg(long, value_name = "FILE", env = "STANCHION_PROXY_CLIENT_KEY_FILE")]
    proxy_client_key_file: Option<PathBuf>,

    /// CA bundle with which extension API servers verify --proxy-client-cert-file; not used for requests to this server
    #[arg(long, value_name = "FILE", env = "STANCHION_REQUESTHEADER_CLIENT_CA_FILE")]
    requestheader_client_ca_file: Option<PathBuf>,

    /// Common names that extension API servers accept for the proxy [default: any]
    #[arg(long, value_name = "NAME,...", value_delimiter = ',', env = "STANCHION_REQUESTHEADER_ALLOWED_NAMES")]
    requestheader_allowed_names: Vec<String>,

    /// Headers from which extension API servers read the user name
    #[arg(
        long,
        value_name = "HEADER,...",
        value_delimiter = ',',
        default_value = "X-Remote-User",
        env = "STANCHION_REQUESTHEADER_USERNAME_HEADERS"
    )]
    requestheader_username_headers: Vec<String>,

    /// Headers from which extension API servers read the user's UID, such as X-Remote-Uid
    #[arg(long, value_name = "HEADER,...", value_delimiter = ',', env = "STANCHION_REQUESTHEADER_UID_HEADERS")]
    requestheader_uid_headers: Vec<String>,

    /// Headers from which extension API servers read the groups
    #[arg(
        long,
        value_name = "HEADER,...",
        value_delimiter = ',',
        default_value = "X-Remote-Group",
        env = "STANCHION_REQUESTHEADER_GROUP_HEADERS"
    )]
    requestheader_group_headers: Vec<String>,

    /// Header prefixes from which extension API servers read extra user attributes
    #[arg(
        long,
        value_name = "PREFIX,...",
        value_delimiter = ',',
        default_value = "X-Remote-Extra-",
        env = "STANCHION_REQUESTHEADER_EXTRA_HEADERS_PREFIX"
    )]
    requestheader_extra_headers_prefix: Vec<String>,
}

impl Args {
    /// Loads the certificates.
    pub fn read(&self) -> Result<FrontProxy, FlagError> {
        let names = |names: &[String]| {
            names.iter().map(|name| name.trim().to_owned()).filter(|name| !name.is_empty()).collect()
        };
        let mut proxy = FrontProxy::default();
        proxy.identity = self.identity()?.map(Arc::new);
        proxy.allowed_names = names(&self.requestheader_allowed_names);
        proxy.username_headers = names(&self.requestheader_username_headers);
        proxy.uid_headers = names(&self.requestheader_uid_headers);
        proxy.group_headers = names(&self.requestheader_group_headers);
        proxy.extra_header_prefixes = names(&self.requestheader_extra_headers_prefix);
        if let Some(path) = &self.requestheader_client_ca_file {
            proxy.client_ca = load("requestheader-client-ca-file", path, publishable_bundle)?;
            if proxy.identity.is_none() {
                tracing::warn!(
                    "--requestheader-client-ca-file only applies to extension API servers; this server does not authenticate requests by their headers"
                );
            }
        }
        Ok(proxy)
    }

    /// Issues the proxy's identity from the server's own files, unless a flag names other files.
    pub fn generate(&self, proxy: &mut FrontProxy, pki: &Pki) -> Result<(), Error> {
        if [&self.proxy_client_cert_file, &self.proxy_client_key_file, &self.requestheader_client_ca_file]
            .iter()
            .any(|it| it.is_some())
        {
            return Ok(());
        }
        let ca = match pki.front_proxy_ca() {
            Err(error) if error.is_disk_full() => {
                tracing::error!(%error, "failed to create the CA of the front proxy");
                return Ok(());
            }
            ca => ca?,
        };
        // During a rotation, the file also has the next or the previous CA.
        proxy.client_ca = publishable_bundle(pki::read(&pki.file("front-proxy-ca.crt"))?.as_bytes())?;
        if proxy.allowed_names.is_empty() {
            proxy.allowed_names.push("front-proxy-client".to_owned());
        }
        proxy.identity = Some(Arc::new(ca.issue_identity(&proxy.allowed_names[0])?));
        Ok(())
    }

    fn identity(&self) -> Result<Option<CertifiedKey>, FlagError> {
        let (Some(certificate), Some(key)) = (&self.proxy_client_cert_file, &self.proxy_client_key_file) else {
            if self.proxy_client_cert_file.is_some() || self.proxy_client_key_file.is_some() {
                tracing::warn!("--proxy-client-cert-file and --proxy-client-key-file only take effect together");
            }
            return Ok(None);
        };
        load_identity(("proxy-client-cert-file", certificate), ("proxy-client-key-file", key)).map(Some)
    }
}

/// Returns the CAs that extension API servers must stop trusting, unless this server uses them.
pub async fn outdated_cas(pki: &Pki, store: &dyn Store, client_cas: &str) -> Result<Vec<String>, Error> {
    let published = super::real::read(store, PUBLISHED).await.unwrap_or_default();
    let [clients, proxies] =
        ["client-ca-file", "requestheader-client-ca-file"].map(|key| published.sub("data").text(key));
    let used = Certificate::all(client_cas).iter().map(Certificate::key_id).collect();
    Ok(outdated(clients, proxies, &(&pki.retired()? - &used)))
}

/// Selects PEM blocks of the published bundles, exactly as they are written.
///
/// Any server may have published CAs that this `pki` never had. So nothing survives from before the cluster's CA was
/// replaced. Every server restarts after that, and publishes its own CAs again.
fn outdated(clients: &str, proxies: &str, retired: &BTreeSet<String>) -> Vec<String> {
    let has_retired = |pem: &str| Certificate::all(pem).iter().any(|ca| retired.contains(&ca.key_id()));
    let is_before_rotation = has_retired(clients);
    let blocks = [clients, proxies].into_iter().flat_map(|bundle| bundle.split_inclusive(END)).map(str::trim);
    blocks
        .filter(|block| block.ends_with(END) && (is_before_rotation || has_retired(block)))
        .map(str::to_owned)
        .collect()
}

/// Returns only the certificates of a PEM file, which may also contain the CA's private key.
pub fn publishable_bundle(pem: &[u8]) -> Result<String, Error> {
    let blocks = std::str::from_utf8(pem)?.split(BEGIN).skip(1).filter_map(|block| block.split_once(END));
    let bundle: String = blocks.map(|(content, _)| format!("{BEGIN}{content}{END}\n")).collect();
    if CertificateDer::pem_slice_iter(bundle.as_bytes()).collect::<Result<Vec<_>, _>>()?.is_empty() {
        return Err("the file contains no PEM certificate".into());
    }
    Ok(bundle)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_rotation_withdraws_the_cas_of_other_servers() {
        let [cluster, own, other] = [(); 3].map(|()| {
            let directory = tempfile::tempdir().unwrap();
            Pki { folder: directory.path().to_owned() }.front_proxy_ca().unwrap().certificate
        });
        let (clients, proxies) = (cluster.pem(), own.pem() + &other.pem());
        let withdrawn = |id: String| Certificate::all(&outdated(&clients, &proxies, &[id].into()).join("\n"));
        assert_eq!(withdrawn("unpublished".into()), []);
        assert_eq!(withdrawn(own.key_id()), std::slice::from_ref(&own));
        assert_eq!(withdrawn(cluster.key_id()), [cluster, own, other]);
    }
}
