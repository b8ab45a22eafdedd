//! IP addresses: Go's strict grammar, and the lenient one that older Kubernetes fields retain.

use crate::quote;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};

/// Parses an address without a zone. Leading zeros in IPv4 octets are allowed and do not mean octal.
pub fn parse_lenient(text: &str) -> Option<IpAddr> {
    if let Ok(address) = text.parse() {
        return Some(address);
    }
    let (groups, dotted) = text.split_at(text.rfind(':').map_or(0, |colon| colon + 1));
    let octets: [u8; 4] = dotted.split('.').map(decimal).collect::<Option<Vec<_>>>()?.try_into().ok()?;
    format!("{groups}{}", Ipv4Addr::from(octets)).parse().ok()
}

/// Parses `ADDRESS/LENGTH`, allowing leading zeros in both parts. Host bits are retained.
pub fn parse_cidr_lenient(text: &str) -> Option<(IpAddr, u8)> {
    let (address, length) = text.split_once('/')?;
    let (address, length) = (parse_lenient(address)?, decimal(length)?);
    (length <= if address.is_ipv4() { 32 } else { 128 }).then_some((address, length))
}

fn decimal(text: &str) -> Option<u8> {
    text.parse().ok().filter(|_| !text.starts_with('+'))
}

/// Parses an address as Go's `netip.ParseAddr` does, and also returns whether it has a zone.
pub fn parse_addr(text: &str) -> Result<(IpAddr, bool), String> {
    let fail = |why: &str| Err(format!("ParseAddr({}): {why}", quote(text)));
    match text.bytes().find(|b| matches!(b, b'.' | b':' | b'%')) {
        Some(b'.') => parse_ipv4(text, text).map(|v4| (IpAddr::V4(v4), false)),
        Some(b':') => parse_ipv6(text).map(|(v6, zone)| (IpAddr::V6(v6), zone)),
        Some(_) => fail("missing IPv6 address"),
        None => fail("unable to parse IP"),
    }
}

/// Reads the dotted address `part` of `whole`, which errors show.
fn parse_ipv4(whole: &str, part: &str) -> Result<Ipv4Addr, String> {
    let fail = |why: &str| Err(format!("ParseAddr({}): {why}", quote(whole)));
    let fail_at = |why: &str, at: &str| Err(format!("ParseAddr({}): {why} (at {})", quote(whole), quote(at)));
    let mut fields = [0u8; 4];
    let (mut position, mut value, mut digits) = (0usize, 0u32, 0);
    let mut previous = b'.';
    for (at, byte) in part.bytes().enumerate() {
        let rest = part.get(at..).unwrap_or_default();
        match byte {
            b'0'..=b'9' => {
                if digits == 1 && value == 0 {
                    return fail("IPv4 field has octet with leading zero");
                }
                value = value * 10 + u32::from(byte - b'0');
                digits += 1;
                if value > 255 {
                    return fail("IPv4 field has value >255");
                }
            }
            b'.' => {
                if previous == b'.' || at + 1 == part.len() {
                    return fail_at("IPv4 field must have at least one digit", rest);
                }
                if position == 3 {
                    return fail("IPv4 address too long");
                }
                if let Some(field) = fields.get_mut(position) {
                    *field = u8::try_from(value).unwrap_or(u8::MAX);
                }
                position += 1;
                (value, digits) = (0, 0);
            }
            _ => return fail_at("unexpected character", rest),
        }
        previous = byte;
    }
    if position < 3 {
        return fail("IPv4 address too short");
    }
    fields[3] = u8::try_from(value).unwrap_or(u8::MAX);
    Ok(Ipv4Addr::from(fields))
}

fn parse_ipv6(whole: &str) -> Result<(Ipv6Addr, bool), String> {
    let fail = |why: &str| Err(format!("ParseAddr({}): {why}", quote(whole)));
    let fail_at = |why: &str, at: &str| Err(format!("ParseAddr({}): {why} (at {})", quote(whole), quote(at)));
    let (mut rest, zone) = match whole.split_once('%') {
        Some((_, "")) => return fail("zone must be a non-empty string"),
        Some((address, _)) => (address, true),
        None => (whole, false),
    };
    let mut octets: Vec<u8> = Vec::with_capacity(16);
    let mut ellipsis = None;
    if let Some(tail) = rest.strip_prefix("::") {
        ellipsis = Some(0);
        rest = tail;
        if rest.is_empty() {
            return Ok((Ipv6Addr::UNSPECIFIED, zone));
        }
    }
    while octets.len() < 16 {
        let mut digits = 0;
        let mut value = 0u32;
        for byte in rest.bytes() {
            let Some(digit) = char::from(byte).to_digit(16) else { break };
            value = (value << 4) + digit;
            if digits > 3 {
                return fail_at("each group must have 4 or less digits", rest);
            }
            digits += 1;
        }
        if digits == 0 {
            return fail_at("each colon-separated field must have at least one digit", rest);
        }
        let tail = rest.get(digits..).unwrap_or_default();
        if tail.starts_with('.') {
            if ellipsis.is_none() && octets.len() != 12 {
                return fail_at("embedded IPv4 address must replace the final 2 fields of the address", rest);
            }
            if octets.len() + 4 > 16 {
                return fail_at("too many hex fields to fit an embedded IPv4 at the end of the address", rest);
            }
            octets.extend(parse_ipv4(whole, rest)?.octets());
            rest = "";
            break;
        }
        octets.extend(u16::try_from(value).unwrap_or(u16::MAX).to_be_bytes());
        rest = tail;
        if rest.is_empty() {
            break;
        }
        match rest.strip_prefix(':') {
            None => return fail_at("unexpected character, want colon", rest),
            Some("") => return fail_at("colon must be followed by more characters", rest),
            Some(tail) => rest = tail,
        }
        if let Some(tail) = rest.strip_prefix(':') {
            if ellipsis.is_some() {
                return fail_at("multiple :: in address", rest);
            }
            ellipsis = Some(octets.len());
            rest = tail;
            if rest.is_empty() {
                break;
            }
        }
    }
    if !rest.is_empty() {
        return fail_at("trailing garbage after address", rest);
    }
    match ellipsis {
        None if octets.len() < 16 => return fail("address string too short"),
        Some(_) if octets.len() == 16 => return fail("the :: must expand to at least one field of zeros"),
        Some(at) => {
            let missing = 16 - octets.len();
            octets.splice(at..at, std::iter::repeat_n(0, missing));
        }
        None => {}
    }
    let mut address = [0u8; 16];
    address.copy_from_slice(&octets);
    Ok((Ipv6Addr::from(address), zone))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn addresses_read_with_gos_error_texts() {
        for (text, expected) in [
            ("1.2.3.4", "1.2.3.4"),
            ("2001:DB8::0:1", "2001:db8::1"),
            ("::", "::"),
            ("1:2:3:4:5:6:7::", "1:2:3:4:5:6:7:0"),
            ("::1.2.3.4", "::102:304"),
            ("", "ParseAddr(\"\"): unable to parse IP"),
            ("1.2.3.256", "ParseAddr(\"1.2.3.256\"): IPv4 field has value >255"),
            ("01.2.3.4", "ParseAddr(\"01.2.3.4\"): IPv4 field has octet with leading zero"),
            ("1.2.3", "ParseAddr(\"1.2.3\"): IPv4 address too short"),
            ("1.2.3.4.5", "ParseAddr(\"1.2.3.4.5\"): IPv4 address too long"),
            ("1..2.3", "ParseAddr(\"1..2.3\"): IPv4 field must have at least one digit (at \".2.3\")"),
            ("1.2.3.4/8", "ParseAddr(\"1.2.3.4/8\"): unexpected character (at \"/8\")"),
            (":1", "ParseAddr(\":1\"): each colon-separated field must have at least one digit (at \":1\")"),
            ("1::2::3", "ParseAddr(\"1::2::3\"): multiple :: in address (at \":3\")"),
            ("12345::", "ParseAddr(\"12345::\"): each group must have 4 or less digits (at \"12345::\")"),
            ("1:2", "ParseAddr(\"1:2\"): address string too short"),
            ("1:2:3:4:5:6:7:8:9", "ParseAddr(\"1:2:3:4:5:6:7:8:9\"): trailing garbage after address (at \"9\")"),
            ("%eth0", "ParseAddr(\"%eth0\"): missing IPv6 address"),
        ] {
            let got = parse_addr(text).map_or_else(|why| why, |(address, _)| address.to_string());
            assert_eq!(got, expected);
        }
    }
}
