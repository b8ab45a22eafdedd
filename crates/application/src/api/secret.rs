//! Reads Secrets.

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use object::Value;

/// Returns the decoded value of a key of a Secret.
pub(crate) fn secret_data(secret: &Value, key: &str) -> Option<Vec<u8>> {
    STANDARD.decode(secret.str_at(&["data", key])?).ok()
}
