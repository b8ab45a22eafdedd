//! Signed JSON Web Tokens (RFC 7515) and their public keys (RFC 7517), for service accounts and OIDC.
//!
//! The `jsonwebtoken` crate is not used because it has no `ring` backend and no ES512.

use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD as BASE64;
use object::{Map, Value, json, map};
use p521::ecdsa::signature::Verifier;
use ring::signature::{self, RsaPublicKeyComponents, UnparsedPublicKey};

/// The algorithms that can be verified.
pub(super) const ALGORITHMS: [&str; 9] =
    ["RS256", "RS384", "RS512", "PS256", "PS384", "PS512", "ES256", "ES384", "ES512"];
/// The curves, with the length of a coordinate in bytes.
const CURVES: [(&str, usize); 3] = [("P-256", 32), ("P-384", 48), ("P-521", 66)];

/// A token in compact form. Nothing in it can be trusted until [`Token::is_signed_by`] returns true.
pub(super) struct Token<'a> {
    header: Value,
    pub claims: Value,
    signed: &'a str,
    signature: Vec<u8>,
}

impl<'a> Token<'a> {
    /// Returns `None` if there are no claims. A malformed header or signature only fails verification.
    pub fn parse(text: &'a str) -> Option<Self> {
        let (signed, signature) = text.rsplit_once('.')?;
        let (header, claims) = signed.split_once('.')?;
        let decode = |part: &str| json::parse(&BASE64.decode(part).ok()?).ok();
        let signature = BASE64.decode(signature).unwrap_or_default();
        Some(Token { header: decode(header).unwrap_or_default(), claims: decode(claims)?, signed, signature })
    }

    pub fn algorithm(&self) -> &str {
        self.header.str_at(&["alg"]).unwrap_or_default()
    }

    pub fn key_id(&self) -> &str {
        self.header.str_at(&["kid"]).unwrap_or_default()
    }

    /// Verifies the signature with the algorithm in the header. The caller decides whether that algorithm is allowed.
    pub fn is_signed_by(&self, key: &PublicKey) -> bool {
        // No critical extension is supported.
        self.header.get("crit").is_none()
            && key.verify(self.algorithm(), self.signed.as_bytes(), &self.signature).is_some()
    }
}

/// Returns a token in compact form, with the signature that `sign` produces.
pub(super) fn encode<E>(
    algorithm: &str,
    key_id: &str,
    claims: &Value,
    sign: impl FnOnce(&[u8]) -> Result<Vec<u8>, E>,
) -> Result<String, E> {
    let header = map! { "alg" => algorithm, "kid" => key_id }.into();
    let signed = [&header, claims].map(|part| BASE64.encode(json::to_vec(part))).join(".");
    Ok(format!("{signed}.{}", BASE64.encode(sign(signed.as_bytes())?)))
}

/// A key that verifies signatures.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum PublicKey {
    /// Big-endian numbers without leading zeros.
    Rsa { modulus: Vec<u8>, exponent: Vec<u8> },
    /// An uncompressed SEC 1 point.
    Ec { curve: &'static str, point: Vec<u8> },
}

impl PublicKey {
    pub fn rsa(modulus: &[u8], exponent: &[u8]) -> Self {
        let trim = |number: &[u8]| number.iter().copied().skip_while(|byte| *byte == 0).collect();
        PublicKey::Rsa { modulus: trim(modulus), exponent: trim(exponent) }
    }

    /// Returns `None` for a key that is malformed, of an unsupported type, or not meant for signatures.
    pub fn from_jwk(jwk: &Value) -> Option<Self> {
        let number = |name| BASE64.decode(jwk.str_at(&[name])?.trim_end_matches('=')).ok();
        match (jwk.str_at(&["kty"])?, jwk.str_at(&["use"]).unwrap_or_default()) {
            ("RSA", "" | "sig") => Some(Self::rsa(&number("n")?, &number("e")?)),
            ("EC", "" | "sig") => {
                let (curve, length) = CURVES.into_iter().find(|(curve, _)| jwk.str_at(&["crv"]) == Some(curve))?;
                let (x, y) = (number("x")?, number("y")?);
                (x.len() == length && y.len() == length)
                    .then(|| PublicKey::Ec { curve, point: [vec![4], x, y].concat() })
            }
            _ => None,
        }
    }

    pub fn to_jwk(&self, algorithm: &str, key_id: &str) -> Value {
        let mut jwk: Map = match self {
            PublicKey::Rsa { modulus, exponent } => {
                map! { "kty" => "RSA", "n" => BASE64.encode(modulus), "e" => BASE64.encode(exponent) }
            }
            PublicKey::Ec { curve, point } => {
                let (x, y) = point[1..].split_at(point.len() / 2);
                map! { "kty" => "EC", "crv" => *curve, "x" => BASE64.encode(x), "y" => BASE64.encode(y) }
            }
        };
        for (name, value) in [("use", "sig"), ("alg", algorithm), ("kid", key_id)] {
            jwk.insert(name, value);
        }
        jwk.into()
    }

    fn verify(&self, algorithm: &str, message: &[u8], signed: &[u8]) -> Option<()> {
        match self {
            PublicKey::Rsa { modulus, exponent } => {
                let parameters = match algorithm {
                    "RS256" => &signature::RSA_PKCS1_2048_8192_SHA256,
                    "RS384" => &signature::RSA_PKCS1_2048_8192_SHA384,
                    "RS512" => &signature::RSA_PKCS1_2048_8192_SHA512,
                    "PS256" => &signature::RSA_PSS_2048_8192_SHA256,
                    "PS384" => &signature::RSA_PSS_2048_8192_SHA384,
                    "PS512" => &signature::RSA_PSS_2048_8192_SHA512,
                    _ => return None,
                };
                RsaPublicKeyComponents { n: modulus, e: exponent }.verify(parameters, message, signed).ok()
            }
            PublicKey::Ec { curve, point } => {
                let parameters = match (algorithm, *curve) {
                    ("ES256", "P-256") => &signature::ECDSA_P256_SHA256_FIXED,
                    ("ES384", "P-384") => &signature::ECDSA_P384_SHA384_FIXED,
                    ("ES512", "P-521") => {
                        let key = p521::ecdsa::VerifyingKey::from_sec1_bytes(point).ok()?;
                        return key.verify(message, &p521::ecdsa::Signature::from_slice(signed).ok()?).ok();
                    }
                    _ => return None,
                };
                UnparsedPublicKey::new(parameters, point).verify(message, signed).ok()
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Each line of the file has a JWK and a token that OpenSSL signed.
    #[test]
    fn every_algorithm_verifies_only_the_original_token() {
        let mut lines = include_str!("jose_tokens.txt").lines();
        for algorithm in ALGORITHMS {
            let (jwk, text) = lines.next().unwrap().split_once(' ').unwrap();
            let jwk = json::parse(jwk.as_bytes()).unwrap();
            let (key, token) = (PublicKey::from_jwk(&jwk).unwrap(), Token::parse(text).unwrap());
            assert_eq!(key.to_jwk(algorithm, token.key_id()), jwk);
            assert!(token.is_signed_by(&key), "{algorithm}");
            assert!(!Token { signed: "changed", ..token }.is_signed_by(&key), "{algorithm}");
        }
    }
}
