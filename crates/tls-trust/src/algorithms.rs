//! Signature algorithms: those of ring, and the ECDSA combinations that ring lacks.

use p521::ecdsa::signature::hazmat::PrehashVerifier;
use ring::digest::{self, SHA256, SHA384, SHA512};
use rustls::SignatureScheme;
use rustls::crypto::{CryptoProvider, WebPkiSupportedAlgorithms};
use rustls::pki_types::{AlgorithmIdentifier, InvalidSignature, SignatureVerificationAlgorithm, alg_id};
use std::sync::{Arc, LazyLock};

/// Returns ring's cryptography provider as it is.
#[doc(hidden)]
#[expect(deprecated, reason = "it lacks post-quantum algorithms, but aws-lc would be a second cryptography library")]
pub fn ring_provider() -> CryptoProvider {
    rustls::crypto::ring::default_provider()
}

/// Returns ring's cryptography provider, extended to verify P-521 signatures.
pub fn provider() -> Arc<CryptoProvider> {
    Arc::new(CryptoProvider { signature_verification_algorithms: *SUPPORTED, ..ring_provider() })
}

pub(crate) static SUPPORTED: LazyLock<WebPkiSupportedAlgorithms> = LazyLock::new(|| {
    let base = ring_provider().signature_verification_algorithms;
    // Offered last, so that a TLS 1.2 server prefers a digest that matches its curve.
    let handshake = [(SignatureScheme::ECDSA_NISTP521_SHA512, &EXTRA[..2])];
    WebPkiSupportedAlgorithms {
        all: [base.all, &EXTRA].concat().leak(),
        mapping: [base.mapping, &handshake].concat().leak(),
    }
});

static EXTRA: [&dyn SignatureVerificationAlgorithm; 4] = [
    &Ecdsa { curve: Curve::P521, digest: &SHA512, id: alg_id::ECDSA_SHA512 },
    &Ecdsa { curve: Curve::P256, digest: &SHA512, id: alg_id::ECDSA_SHA512 },
    &Ecdsa { curve: Curve::P521, digest: &SHA384, id: alg_id::ECDSA_SHA384 },
    &Ecdsa { curve: Curve::P521, digest: &SHA256, id: alg_id::ECDSA_SHA256 },
];

#[derive(Debug)]
enum Curve {
    P256,
    P521,
}

#[derive(Debug)]
struct Ecdsa {
    curve: Curve,
    digest: &'static digest::Algorithm,
    id: AlgorithmIdentifier,
}

impl Ecdsa {
    fn verify(&self, key: &[u8], hash: &[u8], signature: &[u8]) -> Result<(), p521::ecdsa::Error> {
        match self.curve {
            Curve::P256 => p256::ecdsa::VerifyingKey::from_sec1_bytes(key)?
                .verify_prehash(hash, &p256::ecdsa::Signature::from_der(signature)?),
            Curve::P521 => p521::ecdsa::VerifyingKey::from_sec1_bytes(key)?
                .verify_prehash(hash, &p521::ecdsa::Signature::from_der(signature)?),
        }
    }
}

impl SignatureVerificationAlgorithm for Ecdsa {
    fn verify_signature(&self, key: &[u8], message: &[u8], signature: &[u8]) -> Result<(), InvalidSignature> {
        self.verify(key, digest::digest(self.digest, message).as_ref(), signature).map_err(|_| InvalidSignature)
    }

    fn public_key_alg_id(&self) -> AlgorithmIdentifier {
        match self.curve {
            Curve::P256 => alg_id::ECDSA_P256,
            Curve::P521 => alg_id::ECDSA_P521,
        }
    }

    fn signature_alg_id(&self) -> AlgorithmIdentifier {
        self.id
    }
}
