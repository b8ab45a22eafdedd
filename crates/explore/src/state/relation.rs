//! Recognizes that one value was derived from another.

use super::exact::{certified_addresses, quotes};
use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use data_encoding::HEXLOWER;
use memchr::memmem;
use parking_lot::Mutex;
use regex::bytes::Regex;
use ring::digest::{SHA1_FOR_LEGACY_USE_ONLY, SHA256, SHA512, digest};
use std::collections::BTreeMap;
use std::sync::LazyLock;
use x509_parser::pem::Pem;

/// The number of characters from which a truncated digest is recognized.
const DIGEST_START: usize = 8;
/// The number of bytes that bcrypt reads. A longer value is a file or a key.
const MAX_PASSWORD: usize = 72;

/// Matches a bcrypt hash whose cost, up to 12, allows a verification in every run.
static BCRYPT: LazyLock<Option<Regex>> =
    LazyLock::new(|| Regex::new(r"\$2[aby]\$(0[4-9]|1[0-2])\$[./A-Za-z0-9]{53}").ok());
/// The results of those verifications, by the digest of the hash and the password.
static VERIFIED: Mutex<BTreeMap<Vec<u8>, bool>> = Mutex::new(BTreeMap::new());

/// The way in which a text depends on a source.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Relation {
    /// It contains the source.
    Quote,
    /// It contains the MD5, SHA-1, SHA-256 or SHA-512 digest of the source.
    Digest,
    /// It contains a bcrypt hash of the source.
    PasswordHash,
    /// It has a certificate for the private key in the source.
    Key,
    /// It has a certificate that the one in the source has signed.
    Issuer,
    /// It has a certificate for the address in the source.
    Address,
}

impl Relation {
    pub const ALL: [Relation; 6] =
        [Relation::Quote, Relation::Digest, Relation::PasswordHash, Relation::Key, Relation::Issuer, Relation::Address];

    /// Returns whether the relation holds, unless the source is too short to decide that.
    pub fn holds(self, text: &[u8], source: &[u8]) -> Option<bool> {
        Some(match self {
            Relation::Quote => return quotes(text, source),
            Relation::Digest => [source, STANDARD.encode(source).as_bytes()].iter().any(|it| has_digest(text, it)),
            Relation::PasswordHash => {
                let mut hashes = BCRYPT.iter().flat_map(|hash| hash.find_iter(text));
                source.len() <= MAX_PASSWORD && hashes.any(|hash| verifies(hash.as_bytes(), source))
            }
            Relation::Key => any_pair(text, source, is_key_of),
            Relation::Issuer => any_pair(text, source, is_signed_by),
            Relation::Address => {
                certified_addresses(text).is_some_and(|all| all.split(|byte| *byte == b' ').any(|it| it == source))
            }
        })
    }
}

fn has_digest(text: &[u8], value: &[u8]) -> bool {
    let shas = [&SHA1_FOR_LEGACY_USE_ONLY, &SHA256, &SHA512].map(|algorithm| digest(algorithm, value));
    let md5 = md5::compute(value).0;
    shas.iter().map(AsRef::as_ref).chain([&md5[..]]).any(|sum: &[u8]| {
        let hex = HEXLOWER.encode(&sum[..DIGEST_START / 2]);
        let forms = [hex.to_uppercase(), hex, STANDARD.encode(&sum[..DIGEST_START * 3 / 4])];
        forms.iter().any(|form| memmem::find(text, form.as_bytes()).is_some())
    })
}

fn verifies(hash: &[u8], password: &[u8]) -> bool {
    let key = digest(&SHA256, &[hash, password].concat()).as_ref().to_vec();
    let known = VERIFIED.lock().get(&key).copied();
    known.unwrap_or_else(|| {
        let is_valid = bcrypt::verify(password, &String::from_utf8_lossy(hash)).unwrap_or(false);
        VERIFIED.lock().insert(key, is_valid);
        is_valid
    })
}

/// Returns whether a PEM block of a text and one of a source pass a test. Either may be in base64, as a `caBundle` is.
fn any_pair(text: &[u8], source: &[u8], test: fn(&Pem, &Pem) -> Option<bool>) -> bool {
    let blocks = |value: &[u8]| {
        // The second prefix is the first one in base64.
        let decoded = value.starts_with(b"LS0tLS1CRUdJ").then(|| STANDARD.decode(value).ok()).flatten();
        let value = decoded.as_deref().unwrap_or(value);
        let start = memmem::find(value, b"-----BEGIN ").unwrap_or(value.len());
        Vec::from_iter(Pem::iter_from_buffer(&value[start..]).map_while(Result::ok))
    };
    let own = blocks(text);
    !own.is_empty() && blocks(source).iter().any(|other| own.iter().any(|own| test(own, other) == Some(true)))
}

fn is_key_of(certificate: &Pem, key: &Pem) -> Option<bool> {
    let certificate = certificate.parse_x509().ok().filter(|_| key.label.ends_with("PRIVATE KEY"))?;
    let public = &certificate.public_key().subject_public_key.data;
    // A private key for RSA or an elliptic curve contains the public one, with other headers. One for Ed25519 does not.
    let is_embedded = memmem::find(&key.contents, public.get(16..32)?).is_some();
    Some(is_embedded || rcgen::KeyPair::try_from(&key.contents[..]).ok()?.public_key_raw() == &public[..])
}

fn is_signed_by(certificate: &Pem, issuer: &Pem) -> Option<bool> {
    let is_other = certificate.contents != issuer.contents;
    let [certificate, issuer] = [certificate.parse_x509().ok()?, issuer.parse_x509().ok()?];
    Some(is_other && certificate.verify_signature(Some(issuer.public_key())).is_ok())
}

#[cfg(test)]
mod tests {
    use super::*;
    use rcgen::{CertificateParams, Issuer, KeyPair, PKCS_ECDSA_P256_SHA256, PKCS_ED25519};

    fn relations(text: &str, source: &str) -> Vec<Relation> {
        let holds = |relation: &Relation| relation.holds(text.as_bytes(), source.as_bytes()) == Some(true);
        Relation::ALL.into_iter().filter(holds).collect()
    }

    #[test]
    fn a_hash_belongs_only_to_its_password() {
        let salted = bcrypt::hash_with_salt("password", 4, [7; 16]).unwrap().to_string();
        for (text, expected) in [
            ("5f4dcc3b5aa765d61d8327deb882cf99", Relation::Digest),
            ("user app on #5E884898", Relation::Digest),
            ("app:{SHA}W6ph5Mm5Pz8GgiULbPgzG37mj9g=", Relation::Digest),
            (&format!("app:{salted}"), Relation::PasswordHash),
        ] {
            assert_eq!(relations(text, "password"), [expected], "{text}");
            assert_eq!(relations(text, "passw0rd"), [], "{text}");
        }
    }

    #[test]
    fn a_certificate_belongs_to_its_key_issuer_and_address() {
        for algorithm in [&PKCS_ECDSA_P256_SHA256, &PKCS_ED25519] {
            let [key, authority_key, other_key] = [(); 3].map(|()| KeyPair::generate_for(algorithm).unwrap());
            let parameters = CertificateParams::new(["10.0.0.25".to_owned()]).unwrap();
            let [authority, other] = [&authority_key, &other_key].map(|key| parameters.self_signed(key).unwrap().pem());
            let issuer = Issuer::from_params(&parameters, &authority_key);
            let certificate = parameters.signed_by(&key, &issuer).unwrap().pem();
            assert_eq!(relations(&certificate, &key.serialize_pem()), [Relation::Key]);
            assert_eq!(relations(&certificate, &STANDARD.encode(authority)), [Relation::Issuer]);
            assert!(relations(&certificate, "10.0.0.25").contains(&Relation::Address));
            assert!(!relations(&certificate, "10.0.0.2").contains(&Relation::Address));
            assert_eq!([other, other_key.serialize_pem()].map(|it| relations(&certificate, &it)), [[], []]);
        }
    }
}
