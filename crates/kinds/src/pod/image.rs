//! The default pull policy of an image reference.

use std::net::Ipv6Addr;

/// Returns `Always` for a valid reference that resolves to the tag `latest`, and `IfNotPresent` otherwise.
pub(super) fn pull_policy(image: &str) -> &'static str {
    let name = match image.split_once('@') {
        Some((tagged, digest)) => tagged.strip_suffix(":latest").filter(|_| is_digest(digest)),
        // 64 hexadecimal digits are an image ID.
        None if is_hex(image, 64) => None,
        None => Some(image.strip_suffix(":latest").unwrap_or(image)),
    };
    if name.is_some_and(is_repository) { "Always" } else { "IfNotPresent" }
}

fn is_hex(text: &str, length: usize) -> bool {
    text.len() == length && text.bytes().all(|b| matches!(b, b'0'..=b'9' | b'a'..=b'f'))
}

fn is_digest(text: &str) -> bool {
    let algorithms = [("sha256:", 64), ("sha384:", 96), ("sha512:", 128)];
    algorithms.iter().any(|(prefix, length)| text.strip_prefix(prefix).is_some_and(|hex| is_hex(hex, *length)))
}

fn is_repository(name: &str) -> bool {
    let (path, implied) = match name.split_once('/') {
        Some((registry, path)) if is_registry(registry) => (path, ""),
        Some(_) => (name, ""),
        None => (name, "library/"),
    };
    implied.len() + path.len() <= 255 && path.split('/').all(is_path_component)
}

fn is_registry(text: &str) -> bool {
    let is_port = |port: &str| !port.is_empty() && port.bytes().all(|b| b.is_ascii_digit());
    let host = text.rsplit_once(':').filter(|(_, port)| is_port(port)).map_or(text, |(host, _)| host);
    if let Some(address) = host.strip_prefix('[').and_then(|rest| rest.strip_suffix(']')) {
        return address.parse::<Ipv6Addr>().is_ok();
    }
    host.split('.').all(|label| {
        !label.is_empty()
            && label.trim_matches('-') == label
            && label.bytes().all(|b| b.is_ascii_alphanumeric() || b == b'-')
    })
}

fn is_path_component(text: &str) -> bool {
    let letter = |c: char| c.is_ascii_lowercase() || c.is_ascii_digit();
    let separator = |run: &str| matches!(run, "." | "_" | "__") || run.bytes().all(|b| b == b'-');
    text.starts_with(letter) && text.ends_with(letter) && text.split(letter).all(separator)
}
