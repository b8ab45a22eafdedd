//! The webhooks' certificate. The manager's own would differ between runs, because ring bypasses the C library's randomness.

use crate::Error;
use base64::{Engine, engine::general_purpose::STANDARD};
use serde_json::{Value, json};

/// The PKCS #8 header of an Ed25519 key (RFC 8410), whose signatures need no randomness.
const ED25519: [u8; 16] = [0x30, 0x2e, 2, 1, 0, 0x30, 5, 6, 3, 0x2b, 0x65, 0x70, 4, 0x22, 4, 0x20];

/// Returns the manager's Secret with a self-signed certificate for `host`.
pub fn secret(namespace: &str, name: &str, host: &str) -> Result<Value, Error> {
    let key = rcgen::KeyPair::try_from([&ED25519[..], &[1; 32]].concat())?;
    let certificate = rcgen::CertificateParams::new([host.to_owned()])?.self_signed(&key)?;
    let (certificate, key) = (STANDARD.encode(certificate.pem()), STANDARD.encode(key.serialize_pem()));
    Ok(json!({
        "apiVersion": "v1", "kind": "Secret", "metadata": {"namespace": namespace, "name": name},
        "data": {"ca.crt": certificate, "ca.key": key, "tls.crt": certificate, "tls.key": key},
    }))
}
