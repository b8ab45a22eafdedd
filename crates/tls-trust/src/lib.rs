//! Server certificate verification for outgoing TLS connections.
//!
//! CA bundles in Kubernetes objects and kubeconfigs are written for Go clients, whose rules differ from the defaults of
//! rustls in both directions. [`Trust`] applies Go's rules:
//!
//! - A serving certificate that is itself in the bundle is trusted, regardless of its issuer.
//! - A serving certificate may be marked as a CA, and keys may be on the P-521 curve.
//! - Every issuer, including the one in the bundle, must be a current CA that is allowed to sign the chain.
//!
//! Go also accepts the following, which are rejected here: RSA keys below 2048 bits, SHA-512 signatures by P-384 keys,
//! P-521 serving keys over TLS 1.2, and a serving certificate marked as a CA below an intermediate or a name constraint.
//!
//! ```
//! let config = tls_trust::Trust::system().builder()?.with_no_client_auth();
//! # Ok::<(), rustls::Error>(())
//! ```

mod algorithms;
mod roots;

pub use algorithms::provider;
#[doc(hidden)]
pub use algorithms::ring_provider;

use roots::Roots;
use rustls::client::WantsClientCert;
use rustls::client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier};
use rustls::crypto::{verify_tls12_signature, verify_tls13_signature};
use rustls::pki_types::{CertificateDer, ServerName, UnixTime, pem::PemObject};
use rustls::{ClientConfig, ConfigBuilder, DigitallySignedStruct, Error, SignatureScheme};
use std::sync::{Arc, LazyLock};

/// The set of servers that a client trusts. Clones share their certificates.
#[derive(Clone, Debug)]
pub struct Trust(Source);

#[derive(Clone, Debug)]
enum Source {
    Bundle(Arc<Roots>),
    System,
    Insecure,
}

/// A CA bundle contains no usable certificate. The message is client-go's.
#[derive(Debug, thiserror::Error)]
#[error("unable to load root certificates: unable to parse bytes as PEM block")]
pub struct InvalidBundle;

static SYSTEM: LazyLock<Roots> = LazyLock::new(|| {
    let loaded = rustls_native_certs::load_native_certs();
    for error in &loaded.errors {
        tracing::warn!("failed to load system root certificates: {error}");
    }
    Roots::new(loaded.certs)
});

impl Trust {
    /// Trusts the certificates in a PEM bundle. Blocks that are not certificates are skipped.
    ///
    /// # Errors
    /// The bundle contains no certificate that can be parsed.
    pub fn from_pem(pem: &[u8]) -> Result<Self, InvalidBundle> {
        let roots = Roots::new(CertificateDer::pem_slice_iter(pem).filter_map(Result::ok));
        if roots.is_empty() { Err(InvalidBundle) } else { Ok(Trust(Source::Bundle(Arc::new(roots)))) }
    }

    /// Trusts the operating system's root certificates, or those in `SSL_CERT_FILE` and `SSL_CERT_DIR`. They are loaded
    /// once, at the first handshake.
    pub fn system() -> Self {
        Trust(Source::System)
    }

    /// Trusts every server, for `insecure-skip-tls-verify`.
    pub fn insecure() -> Self {
        Trust(Source::Insecure)
    }

    /// Returns the verifier, for a client configuration that is built elsewhere.
    pub fn verifier(&self) -> Arc<dyn ServerCertVerifier> {
        Arc::new(self.clone())
    }

    /// Starts a client configuration for TLS 1.2 and 1.3. The caller chooses the client certificate.
    ///
    /// # Errors
    /// The cryptography provider supports neither protocol version.
    pub fn builder(&self) -> Result<ConfigBuilder<ClientConfig, WantsClientCert>, Error> {
        let builder = ClientConfig::builder_with_provider(provider()).with_safe_default_protocol_versions()?;
        Ok(builder.dangerous().with_custom_certificate_verifier(self.verifier()))
    }
}

impl ServerCertVerifier for Trust {
    fn verify_server_cert(
        &self,
        leaf: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        name: &ServerName<'_>,
        _ocsp: &[u8],
        now: UnixTime,
    ) -> Result<ServerCertVerified, Error> {
        match &self.0 {
            Source::Bundle(roots) => roots.verify(leaf, intermediates, name, now)?,
            Source::System => SYSTEM.verify(leaf, intermediates, name, now)?,
            Source::Insecure => {}
        }
        Ok(ServerCertVerified::assertion())
    }

    fn verify_tls12_signature(
        &self,
        message: &[u8],
        leaf: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        verify_tls12_signature(message, leaf, signature, &algorithms::SUPPORTED)
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        leaf: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        verify_tls13_signature(message, leaf, signature, &algorithms::SUPPORTED)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        algorithms::SUPPORTED.supported_schemes()
    }
}
