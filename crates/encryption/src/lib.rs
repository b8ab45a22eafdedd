//! Encryption at rest, configured by a Kubernetes `EncryptionConfiguration`.
//!
//! [`Config`] is the parsed file. [`Encryption`] applies it to a store's values, in kube-apiserver's envelope format
//! `k8s:enc:PROVIDER:v1:KEY:...`. The first key of a resource's first provider encrypts; every listed key decrypts.

mod cipher;
mod config;
#[cfg(test)]
mod tests;

pub use config::{Config, ConfigError, GroupResource};

use bytes::Bytes;
use config::Provider;
use parking_lot::RwLock;
use std::sync::atomic::{AtomicBool, Ordering};
use store::{Decoded, TransformError, Transformer};

/// The start of every encrypted value.
const ENCRYPTED: &str = "k8s:enc:";

/// The layout of the store's keys and values, as far as encryption needs it.
#[derive(Clone, Copy)]
pub struct Layout {
    /// Returns the resource that a storage key belongs to.
    pub resource_of: fn(&str) -> GroupResource<'_>,
    /// Returns whether a decrypted value is well-formed. AES-CBC alone accepts a wrong secret for one value in 256.
    pub is_valid: fn(&Bytes) -> bool,
}

/// Encrypts and decrypts values with a configuration that can be replaced at run time.
pub struct Encryption {
    config: RwLock<Config>,
    layout: Layout,
    postpones_copies: AtomicBool,
    has_decrypted_copy: AtomicBool,
}

impl Encryption {
    /// Returns a transformer for `config`. The default configuration encrypts nothing and rejects encrypted values.
    pub fn new(config: Config, layout: Layout) -> Self {
        let (postpones_copies, has_decrypted_copy) = Default::default();
        Encryption { config: RwLock::new(config), layout, postpones_copies, has_decrypted_copy }
    }

    /// Returns whether copies of Secrets are to be encrypted although no rule names them, and none has been read in that
    /// form yet. Releases before 0.4.0 cannot read them with the same configuration.
    #[doc(hidden)]
    pub fn starts_encrypting_copies(&self) -> bool {
        self.config.read().implies_any() && !self.has_decrypted_copy.load(Ordering::Relaxed)
    }

    /// While `postpone` is true, writes such copies unencrypted, as releases before 0.4.0 do.
    #[doc(hidden)]
    pub fn postpone_copies(&self, postpone: bool) {
        self.postpones_copies.store(postpone, Ordering::SeqCst);
    }

    fn is_postponed(&self, config: &Config, resource: GroupResource<'_>) -> bool {
        self.postpones_copies.load(Ordering::SeqCst) && config.implies(resource)
    }

    /// Returns whether the value of a storage key is written encrypted.
    #[doc(hidden)]
    pub fn encrypts(&self, key: &str) -> bool {
        matches!(self.config.read().providers((self.layout.resource_of)(key)).first(), Some(Provider::Key { .. }))
    }

    /// Uses `config` from now on, and returns the previous configuration.
    pub fn replace(&self, config: Config) -> Config {
        std::mem::replace(&mut self.config.write(), config)
    }
}

impl Transformer for Encryption {
    fn encode(&self, key: &str, value: Bytes) -> Result<Bytes, TransformError> {
        let (config, resource) = (self.config.read(), (self.layout.resource_of)(key));
        let writer = config.providers(resource).first().filter(|_| !self.is_postponed(&config, resource));
        let Some(Provider::Key { prefix, cipher }) = writer else { return Ok(value) };
        let failed = || TransformError { key: key.to_owned(), reason: "failed to encrypt the value".to_owned() };
        Ok([prefix.as_bytes(), &cipher.encrypt(key, &value).ok_or_else(failed)?].concat().into())
    }

    fn decode(&self, key: &str, stored: Bytes) -> Result<Decoded, TransformError> {
        let (config, resource) = (self.config.read(), (self.layout.resource_of)(key));
        let is_encrypted = stored.starts_with(ENCRYPTED.as_bytes());
        let mut problem = "which --encryption-provider-config does not list for this resource";
        for (index, provider) in config.providers(resource).iter().enumerate() {
            match provider {
                Provider::Identity if is_encrypted => {}
                Provider::Identity => {
                    return Ok(Decoded { value: stored, stale: index > 0 && !self.is_postponed(&config, resource) });
                }
                Provider::Key { prefix, cipher } => {
                    let Some(sealed) = stored.strip_prefix(prefix.as_bytes()) else { continue };
                    if let Some(value) = cipher.decrypt(key, sealed).map(Bytes::from).filter(self.layout.is_valid) {
                        if !self.has_decrypted_copy.load(Ordering::Relaxed) && config.implies(resource) {
                            self.has_decrypted_copy.store(true, Ordering::Relaxed);
                        }
                        return Ok(Decoded { value, stale: index > 0 });
                    }
                    problem = "but the configured secret does not decrypt it";
                }
            }
        }
        let part = |index| String::from_utf8_lossy(stored.split(|byte| *byte == b':').nth(index).unwrap_or_default());
        let reason = if is_encrypted {
            format!("the value is encrypted with the {} key {:?}, {problem}", part(2), part(4))
        } else {
            "the value is not encrypted; add `identity: {}` as the last provider to read and encrypt it".to_owned()
        };
        Err(TransformError { key: key.to_owned(), reason })
    }
}
