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
use store::{Decoded, TransformError, Transformer};

/// The start of every encrypted value.
const ENCRYPTED: &str = "k8s:enc:";

/// What encryption needs to know about the store's keys and values.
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
}

impl Encryption {
    /// Returns a transformer for `config`. The default configuration encrypts nothing and rejects encrypted values.
    pub fn new(config: Config, layout: Layout) -> Self {
        Encryption { config: RwLock::new(config), layout }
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
        let config = self.config.read();
        let Some(Provider::Key { prefix, cipher }) = config.providers((self.layout.resource_of)(key)).first() else {
            return Ok(value);
        };
        let failed = || TransformError { key: key.to_owned(), reason: "failed to encrypt the value".to_owned() };
        Ok([prefix.as_bytes(), &cipher.encrypt(key, &value).ok_or_else(failed)?].concat().into())
    }

    fn decode(&self, key: &str, stored: Bytes) -> Result<Decoded, TransformError> {
        let config = self.config.read();
        let is_encrypted = stored.starts_with(ENCRYPTED.as_bytes());
        let mut problem = "which --encryption-provider-config does not list for this resource";
        for (index, provider) in config.providers((self.layout.resource_of)(key)).iter().enumerate() {
            match provider {
                Provider::Identity if is_encrypted => {}
                Provider::Identity => return Ok(Decoded { value: stored, stale: index > 0 }),
                Provider::Key { prefix, cipher } => {
                    let Some(sealed) = stored.strip_prefix(prefix.as_bytes()) else { continue };
                    if let Some(value) = cipher.decrypt(key, sealed).map(Bytes::from).filter(self.layout.is_valid) {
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
