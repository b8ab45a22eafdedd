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
use time::OffsetDateTime;

/// The ConfigMap from which extension API servers read their CAs.
const PUBLISHED: &str = "configmaps/kube-system/extension-apiserver-authentication";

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
    pub async fn generate(&self, proxy: &mut FrontProxy, pki: &Pki, store: &dyn Store) -> Result<(), Error> {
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
        // Other servers on the same store may have CAs of their own.
        let published = super::real::read(store, PUBLISHED).await;
        let mut bundle =
            Certificate::all(published.unwrap_or_default().sub("data").text("requestheader-client-ca-file"));
        let replaced = replaced(&bundle, &ca.certificate, &pki.retired()?);
        if !replaced.is_empty() {
            pki.retire(replaced)?;
        }
        // During a rotation, the file also has the next or the previous CA.
        let mut own = Certificate::all(&pki::read(&pki.file("front-proxy-ca.crt"))?);
        own.retain(|certificate| !bundle.contains(certificate));
        bundle.extend(own);
        let retired = pki.retired()?;
        bundle.retain(|other| !retired.contains(&other.key_id()));
        bundle.retain(|other| {
            other.not_after > OffsetDateTime::now_utc() && (*other == ca.certificate || !other.is_of(&ca.key))
        });
        if !bundle.contains(&ca.certificate) {
            bundle.push(ca.certificate.clone());
        }
        proxy.client_ca = bundle.iter().map(Certificate::pem).collect();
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

/// Returns the retired CAs that extension API servers still trust.
pub async fn retired_cas(pki: &Pki, store: &dyn Store) -> Result<Vec<String>, Error> {
    let published = super::real::read(store, PUBLISHED).await.unwrap_or_default();
    let bundles = ["client-ca-file", "requestheader-client-ca-file"].map(|key| published.sub("data").text(key));
    Ok(pki.retired_in(&bundles.join("\n"))?)
}

/// Returns only the certificates of a PEM file, which may also contain the CA's private key.
fn publishable_bundle(pem: &[u8]) -> Result<String, Error> {
    const BEGIN: &str = "-----BEGIN CERTIFICATE-----";
    const END: &str = "-----END CERTIFICATE-----";
    let blocks = std::str::from_utf8(pem)?.split(BEGIN).skip(1).filter_map(|block| block.split_once(END));
    let bundle: String = blocks.map(|(content, _)| format!("{BEGIN}{content}{END}\n")).collect();
    if CertificateDer::pem_slice_iter(bundle.as_bytes()).collect::<Result<Vec<_>, _>>()?.is_empty() {
        return Err("the file contains no PEM certificate".into());
    }
    Ok(bundle)
}

/// Returns the published CAs that a finished rotation has replaced. Each server may have generated one of the same name,
/// which the copy of `pki` has since overwritten. Only a rotation publishes the `current` CA before it retires another.
fn replaced(published: &[Certificate], current: &Certificate, retired: &BTreeSet<String>) -> Vec<String> {
    let old = || published.iter().filter(|ca| published.contains(current) && retired.contains(&ca.key_id()));
    let others = published.iter().filter(|ca| *ca != current);
    others.filter(|ca| old().any(|old| ca.is_named_by(old))).map(Certificate::key_id).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_rotation_also_replaces_the_cas_of_other_servers() {
        let published = [(); 3].map(|()| {
            let directory = tempfile::tempdir().unwrap();
            Pki { folder: directory.path().to_owned() }.front_proxy_ca().unwrap().certificate
        });
        let [old, other, current] = &published;
        assert_eq!(replaced(&published, current, &[old.key_id()].into()), [old.key_id(), other.key_id()]);
        assert!(replaced(&published, current, &BTreeSet::new()).is_empty());
        assert!(replaced(&published[..2], current, &[old.key_id()].into()).is_empty());
    }
}
