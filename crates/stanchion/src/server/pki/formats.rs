//! Reads the certificate bundles and key formats that other tools write.

use base64::{Engine, engine::general_purpose::STANDARD};
use rcgen::KeyPair;
use rustls_pki_types::{CertificateDer, PrivateKeyDer, pem::PemObject};
use time::OffsetDateTime;
use x509_parser::prelude::{FromDer, X509Certificate};

/// The contents of the DER `AlgorithmIdentifier` of RSA, P-256 and P-384 keys.
const RSA: &[u8] = b"\x06\x09\x2a\x86\x48\x86\xf7\x0d\x01\x01\x01\x05\x00";
const P256: &[u8] = b"\x06\x07\x2a\x86\x48\xce\x3d\x02\x01\x06\x08\x2a\x86\x48\xce\x3d\x03\x01\x07";
const P384: &[u8] = b"\x06\x07\x2a\x86\x48\xce\x3d\x02\x01\x06\x05\x2b\x81\x04\x00\x22";

/// One certificate of a bundle.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Certificate {
    der: Vec<u8>,
    public_key: Vec<u8>,
    pub not_before: OffsetDateTime,
    pub not_after: OffsetDateTime,
}

impl Certificate {
    /// Returns the readable certificates of a PEM text.
    pub fn all(text: &str) -> Vec<Certificate> {
        let parse = |der: CertificateDer<'_>| {
            let (_, parsed) = X509Certificate::from_der(&der).ok()?;
            Some(Certificate {
                public_key: parsed.subject_pki.subject_public_key.data.to_vec(),
                not_before: parsed.validity.not_before.to_datetime(),
                not_after: parsed.validity.not_after.to_datetime(),
                der: der.to_vec(),
            })
        };
        CertificateDer::pem_slice_iter(text.as_bytes()).map_while(Result::ok).filter_map(parse).collect()
    }

    pub fn is_of(&self, key: &KeyPair) -> bool {
        self.public_key == key.public_key_raw()
    }

    pub fn has_issued(&self, leaf: &X509Certificate<'_>) -> bool {
        X509Certificate::from_der(&self.der).is_ok_and(|(_, own)| {
            leaf.issuer().as_raw() == own.subject().as_raw() && leaf.verify_signature(Some(own.public_key())).is_ok()
        })
    }

    /// Returns whether `other` names this CA as its issuer. The signature is not checked, because its algorithm may be
    /// one that only other programs support.
    pub fn is_named_by(&self, other: &Certificate) -> bool {
        match (X509Certificate::from_der(&self.der), X509Certificate::from_der(&other.der)) {
            (Ok((_, own)), Ok((_, other))) => own.subject().as_raw() == other.issuer().as_raw(),
            _ => false,
        }
    }

    /// Returns the DNS names and IP addresses.
    pub fn names(&self) -> Vec<String> {
        X509Certificate::from_der(&self.der).map(|(_, own)| manager::certificates::names_of(&own)).unwrap_or_default()
    }

    /// Returns a digest of the public key, which stays the same when the certificate is renewed.
    pub fn key_id(&self) -> String {
        key_id(&self.public_key)
    }

    pub fn pem(&self) -> String {
        let lines: String = self.der.chunks(48).map(|line| STANDARD.encode(line) + "\n").collect();
        format!("-----BEGIN CERTIFICATE-----\n{lines}-----END CERTIFICATE-----\n")
    }
}

/// Returns the digest that identifies a public key.
pub fn key_id(public_key: &[u8]) -> String {
    STANDARD.encode(ring::digest::digest(&ring::digest::SHA256, public_key))
}

/// Parses a PEM key in the PKCS #8, PKCS #1 or SEC 1 format.
pub fn parse_key(text: &str) -> Result<KeyPair, rcgen::Error> {
    match PrivateKeyDer::from_pem_slice(text.as_bytes()) {
        Ok(key @ PrivateKeyDer::Pkcs1(_)) => as_pkcs8(RSA, &key),
        Ok(key @ PrivateKeyDer::Sec1(_)) => as_pkcs8(P256, &key).or_else(|_| as_pkcs8(P384, &key)),
        _ => KeyPair::from_pem(text),
    }
}

/// Wraps a key in the PrivateKeyInfo of RFC 5208, the only format that rcgen reads.
fn as_pkcs8(algorithm: &[u8], key: &PrivateKeyDer<'_>) -> Result<KeyPair, rcgen::Error> {
    const SEQUENCE: u8 = 0x30;
    const OCTET_STRING: u8 = 0x04;
    const VERSION: [u8; 3] = [0x02, 0x01, 0x00];
    let fields = [VERSION.to_vec(), element(SEQUENCE, algorithm), element(OCTET_STRING, key.secret_der())];
    KeyPair::try_from(element(SEQUENCE, &fields.concat()))
}

/// Encodes a DER element.
fn element(tag: u8, content: &[u8]) -> Vec<u8> {
    let length: Vec<u8> = content.len().to_be_bytes().into_iter().skip_while(|byte| *byte == 0).collect();
    let head = match u8::try_from(content.len()) {
        Ok(short @ ..0x80) => vec![tag, short],
        _ => [&[tag, 0x80 | length.len() as u8], &length[..]].concat(),
    };
    [&head, content].concat()
}
