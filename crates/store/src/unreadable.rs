//! The placeholder for a stored value that cannot be decoded.
//!
//! Another server can write a value with an encryption key that this one lacks. The replica then holds a placeholder,
//! so that the key still exists and other keys stay readable. A placeholder is never written to storage.

use crate::TransformError;
use bytes::Bytes;

const MARKER: &[u8] = b"\xffunreadable\0";

/// Returns the placeholder for a value that failed with `error`.
pub fn placeholder(error: &TransformError) -> Bytes {
    [MARKER, format!("failed to read {error}").as_bytes()].concat().into()
}

/// Returns the message for clients if `value` is a placeholder.
pub fn cause(value: &[u8]) -> Option<&str> {
    std::str::from_utf8(value.strip_prefix(MARKER)?).ok()
}
