//! Encrypts copies of Secret values within objects that have more readers than the Secret.
//!
//! A sealed value is `sealed:v1:` followed by the base64 encoding of a nonce and a ChaCha20-Poly1305 ciphertext. The nonce is an
//! HMAC of the scope and the plaintext, so sealing is repeatable and an unchanged value causes no write. The prefix is
//! not valid base64, so an API server rejects a Secret that is applied without being unsealed.

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use object::{Value, json};
use ring::{aead, hmac};

use crate::fields::is_secret;
use crate::{Redactor, mentions_secret};

const PREFIX: &str = "sealed:v1:";
/// The first byte of a plaintext: a base64 string, which is stored decoded to save space, or any other value as JSON.
const BYTES: u8 = b'b';
const JSON: u8 = b'j';

/// The place of a sealed value. A value cannot be unsealed in another place, so copying it reveals nothing.
#[derive(Clone, Copy, Debug)]
pub enum Scope<'a> {
    /// The revisions of an Application.
    Revisions {
        /// The namespace of the Application.
        namespace: &'a str,
        /// Its name.
        application: &'a str,
    },
    /// An output of a workflow step.
    Output {
        /// The UID of the Application.
        uid: &'a str,
        /// The version for which the workflow runs.
        version: &'a str,
        /// The name of the output.
        name: &'a str,
    },
    /// The snapshot in a permit's status.
    Permit {
        /// The UID of the permit.
        uid: &'a str,
    },
}

/// The error for a value that was sealed with another key, or for another scope.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("it was sealed with another key, or for another object")]
pub struct UnsealError;

/// The key with which a manager seals values.
pub struct SealingKey {
    cipher: aead::LessSafeKey,
    nonces: hmac::Key,
}

/// Returns whether a value is sealed.
pub fn is_sealed(value: &Value) -> bool {
    value.as_str().is_some_and(|text| text.starts_with(PREFIX))
}

/// Returns whether an object is a Secret that [`SealingKey::seal_secret`] has changed.
pub fn has_sealed_values(object: &Value) -> bool {
    is_secret(object)
        && SECRET_PARTS.iter().filter_map(|path| object.at(path)?.as_object()).any(|it| it.values().any(is_sealed))
}

const SECRET_PARTS: [&[&str]; 2] = [&["data"], &["metadata", "annotations"]];

impl SealingKey {
    /// Derives a key from 32 random bytes.
    pub fn new(secret: &[u8; 32]) -> Self {
        let root = ring::hkdf::Prk::new_less_safe(ring::hkdf::HKDF_SHA256, secret);
        let (Ok(cipher), Ok(nonces)) =
            (root.expand(&[b"cipher"], &aead::CHACHA20_POLY1305), root.expand(&[b"nonces"], hmac::HMAC_SHA256))
        else {
            unreachable!("HKDF fails only for more than 8,160 bytes of output");
        };
        SealingKey { cipher: aead::LessSafeKey::new(cipher.into()), nonces: nonces.into() }
    }

    /// Returns the sealed form of a value.
    pub fn seal(&self, scope: Scope<'_>, value: &Value) -> Value {
        self.encrypt(&scope.label(&[]), value)
    }

    /// Reverses [`SealingKey::seal`].
    ///
    /// # Errors
    ///
    /// If the key or the scope differs, or the value is damaged.
    pub fn unseal(&self, scope: Scope<'_>, sealed: &Value) -> Result<Value, UnsealError> {
        self.decrypt(&scope.label(&[]), sealed).ok_or(UnsealError)
    }

    /// Seals the data of a Secret, and the annotations that repeat it or one of the `sources` that it was rendered from.
    /// `stringData` moves into `data`. Other kinds stay as they are.
    pub fn seal_secret(&self, scope: Scope<'_>, object: &mut Value, sources: &Redactor) {
        if !is_secret(object) {
            return;
        }
        if let Some(Value::Object(plain)) = object.remove_at(&["stringData"]) {
            for (key, value) in plain.iter() {
                object.set_at(&["data", key], value.as_str().map_or(value.clone(), |it| STANDARD.encode(it).into()));
            }
        }
        let mut known = sources.clone();
        known.note_secrets(object);
        for (path, label, value) in secret_values(scope, object) {
            // The controller reads its own annotations while the Secret is sealed.
            let is_own = path.last().is_some_and(|key| key.starts_with("app.stanchion.dev/"));
            let is_copy = value
                .as_str()
                .is_some_and(|text| mentions_secret(text.as_bytes()) || !is_own && known.redact(text) != text);
            if path[0] == "data" || is_copy || is_sealed(&value) {
                object.set_at(&Vec::from_iter(path.iter().map(String::as_str)), self.encrypt(&label, &value));
            }
        }
    }

    /// Returns a Secret with the values that [`SealingKey::seal_secret`] has replaced, or a copy of any other object.
    ///
    /// # Errors
    ///
    /// If the key, the scope or the name of the Secret differs, or a value is damaged.
    pub fn unseal_secret(&self, scope: Scope<'_>, object: &Value) -> Result<Value, UnsealError> {
        let mut plain = object.clone();
        for (path, label, sealed) in secret_values(scope, object).into_iter().filter(|it| is_sealed(&it.2)) {
            let value = self.decrypt(&label, &sealed).ok_or(UnsealError)?;
            plain.set_at(&Vec::from_iter(path.iter().map(String::as_str)), value);
        }
        Ok(plain)
    }

    /// Seals a Secret for the record of a retained volume. [`Scope`] is released, and cannot gain a variant.
    #[doc(hidden)]
    pub fn seal_retained(&self, tenant: &str, secret: &Value) -> Value {
        self.encrypt(&retention_label(tenant), secret)
    }

    /// Reverses [`SealingKey::seal_retained`].
    ///
    /// # Errors
    ///
    /// If the key or the tenant differs, or the value is damaged.
    #[doc(hidden)]
    pub fn unseal_retained(&self, tenant: &str, sealed: &Value) -> Result<Value, UnsealError> {
        self.decrypt(&retention_label(tenant), sealed).ok_or(UnsealError)
    }

    fn encrypt(&self, label: &[u8], value: &Value) -> Value {
        let mut content = match value.as_str().and_then(|text| STANDARD.decode(text).ok()) {
            Some(bytes) => [&[BYTES], bytes.as_slice()].concat(),
            None => [&[JSON], json::to_vec(value).as_slice()].concat(),
        };
        let mut nonce = [0; aead::NONCE_LEN];
        nonce.copy_from_slice(&hmac::sign(&self.nonces, &[label, &content].concat()).as_ref()[..aead::NONCE_LEN]);
        let unique = aead::Nonce::assume_unique_for_key(nonce);
        if self.cipher.seal_in_place_append_tag(unique, aead::Aad::from(label), &mut content).is_err() {
            unreachable!("ChaCha20-Poly1305 fails only for more than 256 GiB");
        }
        format!("{PREFIX}{}", STANDARD.encode([nonce.as_slice(), &content].concat())).into()
    }

    fn decrypt(&self, label: &[u8], sealed: &Value) -> Option<Value> {
        let mut bytes = STANDARD.decode(sealed.as_str()?.strip_prefix(PREFIX)?).ok()?;
        let (nonce, content) = bytes.split_first_chunk_mut::<{ aead::NONCE_LEN }>()?;
        let nonce = aead::Nonce::assume_unique_for_key(*nonce);
        match self.cipher.open_in_place(nonce, aead::Aad::from(label), content).ok()?.split_first()? {
            (&BYTES, bytes) => Some(STANDARD.encode(bytes).into()),
            (&JSON, text) => json::parse(text).ok(),
            _ => None,
        }
    }
}

impl Scope<'_> {
    /// Returns the associated data of a value at a position within the scope.
    fn label(self, position: &[&str]) -> Vec<u8> {
        let scope: &[&str] = match self {
            Scope::Revisions { namespace, application } => &["revisions", namespace, application],
            Scope::Output { uid, version, name } => &["output", uid, version, name],
            Scope::Permit { uid } => &["permit", uid],
        };
        json::to_vec(&Value::Array(scope.iter().chain(position).map(|part| Value::from(*part)).collect()))
    }
}

/// Returns the associated data of a retained Secret. It does not name the volume, which a backup tool may rename.
fn retention_label(tenant: &str) -> Vec<u8> {
    json::to_vec(&Value::Array(["retention", tenant].into_iter().map(Value::from).collect()))
}

/// Returns the path, the associated data and the value of each key and annotation of a Secret.
fn secret_values(scope: Scope<'_>, object: &Value) -> Vec<(Vec<String>, Vec<u8>, Value)> {
    let mut all = Vec::new();
    for part in SECRET_PARTS.into_iter().filter(|_| is_secret(object)) {
        for (key, value) in object.at(part).and_then(Value::as_object).into_iter().flat_map(|it| it.iter()) {
            let path = [part, &[key]].concat();
            let label = scope.label(&[&[object.namespace(), object.name()], path.as_slice()].concat());
            all.push((path.into_iter().map(str::to_owned).collect(), label, value.clone()));
        }
    }
    all
}

#[cfg(test)]
mod tests {
    use super::*;

    const PERMIT: Scope<'_> = Scope::Permit { uid: "1" };

    fn parse(text: &str) -> Value {
        object::yaml::parse(text.as_bytes()).unwrap()
    }

    #[test]
    fn a_value_opens_only_with_its_key_in_its_scope() {
        let key = SealingKey::new(&[1; 32]);
        for value in ["hunter2", "aHVudGVyMg==", "''", "{a: [1, 2.5, null]}", "'sealed:v1:AAAA'"].map(parse) {
            let sealed = key.seal(PERMIT, &value);
            assert!(is_sealed(&sealed) && sealed == key.seal(PERMIT, &value));
            assert_eq!(key.unseal(PERMIT, &sealed), Ok(value));
            assert_eq!(key.unseal(Scope::Permit { uid: "2" }, &sealed), Err(UnsealError));
            assert_eq!(SealingKey::new(&[2; 32]).unseal(PERMIT, &sealed), Err(UnsealError));
        }
        for damaged in ["'sealed:v1:'", "'sealed:v1:?'", "'sealed:v1:AAAAAAAAAAAAAAAA'", "1"] {
            assert_eq!(key.unseal(PERMIT, &parse(damaged)), Err(UnsealError));
        }
    }

    /// The fixture has the sealed parts of the objects that a manager wrote, and its key.
    #[test]
    fn the_stored_format_opens() {
        let fixture = json::parse(include_bytes!("sealed.fixture.json")).unwrap();
        let [secret, revision, application, permit] =
            ["key", "revision", "application", "permit"].map(|it| fixture.get(it).unwrap());
        let key =
            SealingKey::new(&STANDARD.decode(secret.str_at(&["data", "key"]).unwrap()).unwrap().try_into().unwrap());
        let first = |list: Option<&Value>| list.unwrap().as_array().unwrap()[0].clone();
        let password = STANDARD.encode("Marker!5f0c1d9e7b3a");
        let block = first(permit.at(&["status", "request", "resources"]));
        for (scope, sealed) in [
            (
                Scope::Revisions { namespace: "shop-1", application: "refer" },
                first(revision.at(&["spec", "referredObjects"])),
            ),
            (Scope::Permit { uid: permit.meta_str("uid") }, first(block.get("targets"))),
        ] {
            assert!(has_sealed_values(&sealed));
            assert_eq!(
                key.unseal_secret(scope, &sealed).unwrap().str_at(&["data", "password"]),
                Some(password.as_str())
            );
        }
        let scope = Scope::Output { uid: application.meta_str("uid"), version: "outputs-v1", name: "encoded" };
        let output = key.unseal(scope, application.at(&["status", "workflow", "outputs", "encoded"]).unwrap());
        assert_eq!(output, Ok(parse(&format!("{{value: {password}, secrets: [{password}]}}"))));
    }

    #[test]
    fn a_sealed_secret_shows_only_its_keys() {
        let key = SealingKey::new(&[1; 32]);
        let metadata = r#"{name: db, annotations: {team: a, url: "db://hunter2@host", copy: '{"kind":"Secret","data":{"a":"hunter2"}}'}}"#;
        let mut secret = parse(&format!(
            "{{kind: Secret, metadata: {metadata}, data: {{a: aHVudGVyMg==}}, stringData: {{b: hunter2}}}}"
        ));
        key.seal_secret(PERMIT, &mut secret, &Redactor::default());
        let text = json::to_string(&secret);
        assert!(has_sealed_values(&secret) && !text.contains("hunter2") && !text.contains("aHVudGVy"), "{text}");
        assert_eq!(secret.annotation("team"), Some("a"));
        let expected =
            parse(&format!("{{kind: Secret, metadata: {metadata}, data: {{a: aHVudGVyMg==, b: aHVudGVyMg==}}}}"));
        assert_eq!(key.unseal_secret(PERMIT, &secret), Ok(expected));
        secret.set_at(&["metadata", "name"], "other".into());
        assert_eq!(key.unseal_secret(PERMIT, &secret), Err(UnsealError));
    }
}
