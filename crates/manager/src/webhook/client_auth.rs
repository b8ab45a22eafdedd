//! Authentication of the API server by its client certificate.

use crate::Error;
use apiserver::auth::{AUTHENTICATED, UserInfo};
use http::StatusCode;
use rustls::RootCertStore;
use rustls::pki_types::{CertificateDer, pem::PemObject};
use rustls::server::WebPkiClientVerifier;
use rustls::server::danger::ClientCertVerifier;
use std::path::Path;
use std::sync::Arc;

/// The clients that may send AdmissionReviews.
#[derive(Clone, Debug)]
pub struct ClientAuth {
    pub(super) verifier: Arc<dyn ClientCertVerifier>,
    names: Vec<String>,
}

impl ClientAuth {
    /// Accepts the certificates that a CA in the PEM file signed for one of the common `names`.
    ///
    /// # Errors
    ///
    /// The file is unreadable, or contains no certificate or an invalid one.
    pub fn load(ca_file: &Path, names: Vec<String>) -> Result<Self, Error> {
        let verifier = verifier(ca_file).map_err(|source| Error::ClientCa(ca_file.to_owned(), source))?;
        Ok(ClientAuth { verifier, names })
    }

    /// Returns the status and message with which to reject a client, if it is not allowed.
    pub(super) fn rejection(&self, client: &UserInfo) -> Option<(StatusCode, String)> {
        if !client.in_group(AUTHENTICATED) {
            return Some((StatusCode::UNAUTHORIZED, "a client certificate is required".to_owned()));
        }
        (!self.names.contains(&client.name))
            .then(|| (StatusCode::FORBIDDEN, format!("{:?} is not in --webhook-client-names", client.name)))
    }
}

fn verifier(ca_file: &Path) -> Result<Arc<dyn ClientCertVerifier>, Box<dyn std::error::Error + Send + Sync>> {
    let mut roots = RootCertStore::empty();
    for certificate in CertificateDer::pem_file_iter(ca_file)? {
        roots.add(certificate?)?;
    }
    if roots.is_empty() {
        return Err("the file contains no PEM certificate".into());
    }
    let provider = Arc::new(tls_trust::ring_provider());
    // Health probes have no certificate.
    Ok(WebPkiClientVerifier::builder_with_provider(roots.into(), provider).allow_unauthenticated().build()?)
}
