//! The keys that sign and verify service account tokens: RSA (RS256), P-256 (ES256) and P-384 (ES384).

use crate::auth::jose;
use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD as BASE64;
use object::Value;
use ring::digest::{SHA256, digest};
use rustls::SignatureScheme::{ECDSA_NISTP256_SHA256, ECDSA_NISTP384_SHA384, RSA_PKCS1_SHA256};
use rustls::sign::Signer;
use rustls_pki_types::pem::PemObject;
use rustls_pki_types::{CertificateDer, PrivateKeyDer, SubjectPublicKeyInfoDer};
use x509_parser::prelude::{FromDer, SubjectPublicKeyInfo, X509Certificate};
use x509_parser::public_key::PublicKey;
use x509_parser::signature_value::EcdsaSigValue;

/// A key cannot be loaded, generated or used.
#[derive(Debug, thiserror::Error)]
#[error("invalid service account key: {0}")]
pub struct KeyError(pub(super) String);

fn invalid(cause: impl ToString) -> KeyError {
    KeyError(cause.to_string())
}

const UNSUPPORTED: &str = "expected a PEM-encoded RSA (2048 to 4096 bits), P-256 or P-384 key";

/// A private key that signs tokens.
pub struct SigningKey {
    signer: Box<dyn Signer>,
    pub(super) public: VerifyingKey,
}

impl SigningKey {
    /// Loads the first private key of a PEM file, in PKCS #1, PKCS #8 or SEC 1 format.
    pub fn from_pem(pem: &[u8]) -> Result<Self, KeyError> {
        Self::from_der(&PrivateKeyDer::from_pem_slice(pem).map_err(|_| invalid(UNSUPPORTED))?)
    }

    /// Loads a DER-encoded private key.
    pub fn from_der(der: &PrivateKeyDer<'_>) -> Result<Self, KeyError> {
        let key = rustls::crypto::ring::sign::any_supported_type(der).map_err(|_| invalid(UNSUPPORTED))?;
        let signer = key.choose_scheme(&[RSA_PKCS1_SHA256, ECDSA_NISTP256_SHA256, ECDSA_NISTP384_SHA384]);
        let (signer, public) = signer.zip(key.public_key()).ok_or_else(|| invalid(UNSUPPORTED))?;
        Ok(SigningKey { signer, public: VerifyingKey::from_der(&public)? })
    }

    /// Returns a signature in the format of RFC 7518.
    pub(super) fn sign(&self, message: &[u8]) -> Result<Vec<u8>, KeyError> {
        let signature = self.signer.sign(message).map_err(invalid)?;
        let jose::PublicKey::Ec { point, .. } = &self.public.key else { return Ok(signature) };
        let (_, EcdsaSigValue { r, s }) = EcdsaSigValue::from_der(&signature).map_err(invalid)?;
        let width = point.len() / 2;
        let pad = |number: &[u8]| [&vec![0; width.saturating_sub(number.len())], number].concat();
        Ok([pad(unsigned(r.as_ref())), pad(unsigned(s.as_ref()))].concat())
    }
}

/// A public key that verifies tokens.
#[derive(Clone, Debug)]
pub struct VerifyingKey {
    pub(super) id: String,
    pub(super) algorithm: &'static str,
    key: jose::PublicKey,
}

impl VerifyingKey {
    /// Loads the public key of every public key, certificate and private key in a PEM file. There must be at least one.
    pub fn all_from_pem(pem: &[u8]) -> Result<Vec<Self>, KeyError> {
        let mut keys = Vec::new();
        for der in SubjectPublicKeyInfoDer::pem_slice_iter(pem) {
            keys.push(Self::from_der(&der.map_err(invalid)?)?);
        }
        for der in CertificateDer::pem_slice_iter(pem) {
            let der = der.map_err(invalid)?;
            keys.push(Self::from_der(X509Certificate::from_der(&der).map_err(invalid)?.1.public_key().raw)?);
        }
        for der in PrivateKeyDer::pem_slice_iter(pem) {
            keys.push(SigningKey::from_der(&der.map_err(invalid)?)?.public);
        }
        if keys.is_empty() { Err(invalid(UNSUPPORTED)) } else { Ok(keys) }
    }

    fn from_der(der: &[u8]) -> Result<Self, KeyError> {
        let (_, info) = SubjectPublicKeyInfo::from_der(der).map_err(invalid)?;
        let point = info.subject_public_key.data.to_vec();
        let (algorithm, key) = match info.parsed() {
            Ok(PublicKey::RSA(key)) if unsigned(key.modulus).len() >= 256 => {
                ("RS256", jose::PublicKey::rsa(key.modulus, key.exponent))
            }
            Ok(PublicKey::EC(_)) if point.len() == 65 => ("ES256", jose::PublicKey::Ec { curve: "P-256", point }),
            Ok(PublicKey::EC(_)) if point.len() == 97 => ("ES384", jose::PublicKey::Ec { curve: "P-384", point }),
            _ => return Err(invalid(UNSUPPORTED)),
        };
        Ok(VerifyingKey { id: BASE64.encode(digest(&SHA256, der)), algorithm, key })
    }

    pub(super) fn verifies(&self, token: &jose::Token<'_>) -> bool {
        token.algorithm() == self.algorithm && token.is_signed_by(&self.key)
    }

    /// Returns the key as a JSON Web Key.
    pub(super) fn to_jwk(&self) -> Value {
        self.key.to_jwk(self.algorithm, &self.id)
    }
}

/// Strips the sign byte of a positive DER integer.
fn unsigned(number: &[u8]) -> &[u8] {
    number.strip_prefix(&[0]).unwrap_or(number)
}
