//! Addresses, as Kubernetes' lenient copies of Go's parsers read them: leading zeros in IPv4 are decimal.

pub(crate) use goformat::ip::parse_lenient as parse_ip;

/// An address and a prefix length that fits it.
pub(crate) fn is_cidr(text: &str) -> bool {
    goformat::ip::parse_cidr_lenient(text).is_some()
}

/// 6, 8 or 20 bytes, in pairs of digits with `:` or `-`, or in groups of four with `.`.
pub(crate) fn is_mac(text: &str) -> bool {
    let bytes = text.as_bytes();
    let (size, separator) = match (bytes.get(2), bytes.get(4)) {
        (Some(b':'), _) => (2, ':'),
        (Some(b'-'), _) => (2, '-'),
        (_, Some(b'.')) => (4, '.'),
        _ => return false,
    };
    let mut digits = 0;
    for part in text.split(separator) {
        if part.len() != size || !part.bytes().all(|b| b.is_ascii_hexdigit()) {
            return false;
        }
        digits += size;
    }
    matches!(digits, 12 | 16 | 40)
}
