//! Package `net`. An address is a string or a list of 4 or 16 bytes.

use super::encoding::hex_byte;
use super::{Package, Returned};
use crate::Kinds;
use crate::eval::{Call, Function, Operand, Outcome};
use goformat::url::Url;
use num_bigint::BigInt;
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, percent_decode_str, utf8_percent_encode};
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};

const fn predicate(name: &'static str, run: for<'a> fn(&Call<'a, '_>) -> Returned<'a>) -> Function {
    Function::validator(name, 1, Kinds::ANY, run)
}

pub(super) const PACKAGE: Package = Package {
    path: "net",
    functions: &[
        predicate("net.IP", |c| test(c, |_| true)),
        predicate("net.IPv4", |c| test(c, |ip| ip.is_ipv4())),
        predicate("net.IPv6", |c| test(c, |ip| ip.is_ipv6())),
        predicate("net.IPCIDR", |c| cidr(c, 0).and(c.ok(true))),
        predicate("net.LoopbackIP", |c| test(c, |ip| ip.to_canonical().is_loopback())),
        predicate("net.MulticastIP", |c| test(c, |ip| ip.to_canonical().is_multicast())),
        predicate("net.UnspecifiedIP", |c| test(c, |ip| ip.is_unspecified())),
        predicate("net.LinkLocalUnicastIP", |c| test(c, is_link_local)),
        predicate("net.InterfaceLocalMulticastIP", |c| test(c, |ip| bits(ip) >> 112 & 0xff0f == 0xff01)),
        predicate("net.LinkLocalMulticastIP", |c| {
            test(c, |ip| match ip.to_canonical() {
                IpAddr::V4(ip) => ip.octets().starts_with(&[224, 0, 0]),
                IpAddr::V6(ip) => ip.segments()[0] & 0xff0f == 0xff02,
            })
        }),
        predicate("net.GlobalUnicastIP", |c| {
            test(c, |ip| {
                let ip = ip.to_canonical();
                !(ip.is_unspecified()
                    || ip.is_loopback()
                    || ip.is_multicast()
                    || is_link_local(ip)
                    || ip == Ipv4Addr::BROADCAST)
            })
        }),
        Function::validator("net.URL", 1, Kinds::STRING, |c| c.result(Url::parse(c.string(0)?).map(|_| true))),
        Function::validator("net.AbsURL", 1, Kinds::STRING, |c| match Url::parse(c.string(0)?) {
            Ok(url) if url.scheme.is_empty() => Err(c.error("the URL is not absolute")),
            url => c.result(url.map(|_| true)),
        }),
        Function::validator("net.FQDN", 1, Kinds::STRING, |c| c.ok(is_domain_name(c.string(0)?))),
        Function::validator("net.InCIDR", 2, Kinds::ANY, |c| {
            let (ip, (network, length)) = (address(c, 0)?, cidr(c, 1)?);
            c.ok(ip.is_ipv4() == network.is_ipv4() && (bits(ip) ^ bits(network)) & !host_mask(network, length) == 0)
        }),
        Function::new("net.AddIP", 2, |c| match cidr(c, 0) {
            Ok((ip, length)) => c.ok(format!("{}/{length}", add(c, ip, c.big_int(1)?)?)),
            Err(_) => c.ok(add(c, address(c, 0)?, c.big_int(1)?)?.to_string()),
        }),
        Function::new("net.AddIPCIDR", 2, |c| {
            let (ip, length) = cidr(c, 0)?;
            c.ok(format!("{}/{length}", add(c, ip, c.big_int(1)? << (width(ip) - length))?))
        }),
        Function::new("net.CompareIP", 2, |c| c.ok(address(c, 0)?.cmp(&address(c, 1)?) as i64)),
        Function::new("net.IPString", 1, |c| c.ok(address(c, 0)?.to_string())),
        Function::new("net.ParseCIDR", 1, parse_cidr),
        Function::new("net.ParseIP", 1, |c| octets(c, address(c, 0)?)),
        Function::new("net.ToIP4", 1, |c| match address(c, 0)?.to_canonical() {
            ip @ IpAddr::V4(_) => octets(c, ip),
            ip => Err(c.error(format_args!("cannot convert {ip} to IPv4"))),
        }),
        Function::new("net.ToIP16", 1, |c| match address(c, 0)? {
            IpAddr::V4(ip) => octets(c, ip.to_ipv6_mapped().into()),
            ip => octets(c, ip),
        }),
        Function::new("net.JoinHostPort", 2, |c| {
            let host = c.text(0).map(str::to_owned).or_else(|_| address(c, 0).map(|ip| ip.to_string()))?;
            let port = c.text(1).map(str::to_owned).or_else(|_| c.big_int(1).map(|port| port.to_string()))?;
            c.ok(if host.contains(':') { format!("[{host}]:{port}") } else { format!("{host}:{port}") })
        }),
        Function::new("net.SplitHostPort", 1, |c| {
            c.list(split_host_port(c.string(0)?).ok_or_else(|| c.error("expected HOST:PORT or [HOST]:PORT"))?)
        }),
        Function::new("net.PathEscape", 1, |c| c.ok(utf8_percent_encode(c.string(0)?, PATH).to_string())),
        Function::new("net.PathUnescape", 1, |c| unescape(c, c.string(0)?)),
        Function::new("net.QueryEscape", 1, |c| {
            c.ok(utf8_percent_encode(c.string(0)?, QUERY).to_string().replace("%20", "+"))
        }),
        Function::new("net.QueryUnescape", 1, |c| unescape(c, &c.string(0)?.replace('+', " "))),
    ],
    constants: &[("IPv4len", "4"), ("IPv6len", "16")],
};

const QUERY: &AsciiSet = &NON_ALPHANUMERIC.remove(b'-').remove(b'_').remove(b'.').remove(b'~');
const PATH: &AsciiSet = &QUERY.remove(b'$').remove(b'&').remove(b'+').remove(b'=').remove(b':').remove(b'@');

fn address<'a>(c: &Call<'a, '_>, index: usize) -> Outcome<'a, IpAddr> {
    if let Operand::Atom(_) = c.typed(index, Kinds::TEXT | Kinds::LIST)? {
        let text = c.text(index)?;
        return text.parse().map_err(|_| c.error(format_args!("invalid IP address {text:?}")));
    }
    let bytes = c.items(index)?.into_iter().map(|item| c.int(item)).collect::<Outcome<'a, Vec<u8>>>()?;
    let ip =
        <[u8; 4]>::try_from(bytes).map(IpAddr::from).or_else(|bytes| <[u8; 16]>::try_from(bytes).map(IpAddr::from));
    ip.map_err(|_| c.error("an IP address has 4 or 16 bytes"))
}

fn test<'a>(c: &Call<'a, '_>, test: fn(IpAddr) -> bool) -> Returned<'a> {
    c.data(0)?;
    c.ok(address(c, 0).is_ok_and(test))
}

fn cidr<'a>(c: &Call<'a, '_>, index: usize) -> Outcome<'a, (IpAddr, u32)> {
    let text = c.text(index)?;
    let parsed = text.split_once('/').and_then(|(ip, digits)| {
        let (ip, length): (IpAddr, u32) = (ip.parse().ok()?, digits.parse().ok()?);
        (length <= width(ip) && length.to_string() == digits).then_some((ip, length))
    });
    parsed.ok_or_else(|| c.error(format_args!("invalid CIDR {text:?}")))
}

fn width(ip: IpAddr) -> u32 {
    if ip.is_ipv4() { 32 } else { 128 }
}

fn bits(ip: IpAddr) -> u128 {
    match ip {
        IpAddr::V4(ip) => ip.to_bits().into(),
        IpAddr::V6(ip) => ip.to_bits(),
    }
}

/// Returns the address with the given low bits, in the family of `like`.
fn with_bits(like: IpAddr, bits: u128) -> IpAddr {
    if like.is_ipv4() { Ipv4Addr::from_bits(bits as u32).into() } else { Ipv6Addr::from_bits(bits).into() }
}

fn host_mask(ip: IpAddr, length: u32) -> u128 {
    !u128::MAX.unbounded_shl(width(ip) - length)
}

fn octets<'a>(c: &Call<'a, '_>, ip: IpAddr) -> Returned<'a> {
    c.list(bits(ip).to_be_bytes().into_iter().skip(16 - width(ip) as usize / 8).map(i64::from))
}

fn add<'a>(c: &Call<'a, '_>, ip: IpAddr, offset: BigInt) -> Outcome<'a, IpAddr> {
    let sum = u128::try_from(offset + bits(ip)).ok().filter(|&sum| sum <= host_mask(ip, 0));
    sum.map(|sum| with_bits(ip, sum)).ok_or_else(|| c.error("the address is out of range"))
}

fn parse_cidr<'a>(c: &Call<'a, '_>) -> Returned<'a> {
    let (ip, length) = cidr(c, 0)?;
    let (host, text) = (host_mask(ip, length), |bits| c.ok(with_bits(ip, bits).to_string()));
    let fields = [
        ("prefix_mask", text(!host)),
        ("prefix_len", c.ok(i64::from(length))),
        ("prefix_addr", text(bits(ip) & !host)),
    ];
    c.structure(fields.into_iter().chain(ip.is_ipv4().then(|| ("broadcast_addr", text(bits(ip) | host)))))
}

fn is_link_local(ip: IpAddr) -> bool {
    match ip.to_canonical() {
        IpAddr::V4(ip) => ip.is_link_local(),
        IpAddr::V6(ip) => ip.is_unicast_link_local(),
    }
}

fn is_domain_name(name: &str) -> bool {
    let name = name.strip_suffix('.').unwrap_or(name);
    name.len() <= 253
        && name.split('.').all(|label| {
            (1..=63).contains(&label.len())
                && label.trim_matches('-') == label
                && label.bytes().all(|byte| byte.is_ascii_alphanumeric() || byte == b'-')
        })
}

fn split_host_port(text: &str) -> Option<[&str; 2]> {
    let (host, port) = text.rsplit_once(':')?;
    let host = match host.strip_prefix('[') {
        Some(rest) => rest.strip_suffix(']')?,
        None => Some(host).filter(|host| !host.contains(':'))?,
    };
    Some([host, port]).filter(|parts| !parts.iter().any(|part| part.contains(['[', ']'])))
}

fn unescape<'a>(c: &Call<'a, '_>, text: &str) -> Returned<'a> {
    if text.split('%').skip(1).any(|rest| hex_byte(rest.as_bytes()).is_none()) {
        return Err(c.error("invalid URL escape"));
    }
    c.ok(percent_decode_str(text).decode_utf8_lossy().into_owned())
}
