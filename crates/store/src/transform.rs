//! Transformation of values between memory and storage, such as encryption at rest.

use bytes::Bytes;

/// Converts values to and from their stored form. Reads and watches always see the decoded form.
pub trait Transformer: Send + Sync + 'static {
    /// Returns the form in which the value of `key` is stored.
    fn encode(&self, key: &str, value: Bytes) -> Result<Bytes, TransformError>;

    /// Reverses [`Transformer::encode`].
    fn decode(&self, key: &str, stored: Bytes) -> Result<Decoded, TransformError>;
}

/// A value that was read from storage.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Decoded {
    /// The original value.
    pub value: Bytes,
    /// Whether the value would be encoded differently now, for example with a newer encryption key.
    pub stale: bool,
}

/// Why a value cannot be encoded or decoded.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{key}: {reason}")]
pub struct TransformError {
    /// The key of the value.
    pub key: String,
    /// The cause and, if there is one, the remedy.
    pub reason: String,
}

/// Stores values unchanged.
#[derive(Debug, Clone, Copy, Default)]
pub struct Identity;

impl Transformer for Identity {
    fn encode(&self, _: &str, value: Bytes) -> Result<Bytes, TransformError> {
        Ok(value)
    }

    fn decode(&self, _: &str, stored: Bytes) -> Result<Decoded, TransformError> {
        Ok(Decoded { value: stored, stale: false })
    }
}
