//! URLs in the grammar of Go's `net/url`.

use crate::quote;

/// The components of a URL.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Url {
    /// The scheme in lower case; empty in a relative reference.
    pub scheme: String,
    /// The part after the scheme if it does not start with a slash, as in `mailto:a@b`.
    pub opaque: String,
    /// `user` or `user:password`, escaped as Go prints it.
    pub user: Option<String>,
    /// The host with its port.
    pub host: String,
    /// The path with its escapes.
    pub escaped_path: String,
    /// The part after `?`.
    pub query: Option<String>,
    /// The part after `#`, unescaped.
    pub fragment: Option<String>,
    /// `scheme:/path`, which is not equal to `scheme:///path`.
    omit_host: bool,
}

/// Which characters an escape may stand for and which must be escaped.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Part {
    Host,
    Zone,
    User,
    Path,
    Query,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Grammar {
    Reference,
    RequestTarget,
}

impl Url {
    /// Parses a URL or a relative reference, as `url.Parse` does.
    pub fn parse(text: &str) -> Result<Self, String> {
        let (rest, fragment) = text.split_once('#').map_or((text, None), |(rest, fragment)| (rest, Some(fragment)));
        let url = Url::read(rest, Grammar::Reference).map_err(|cause| failure(rest, &cause))?;
        let fragment = fragment.map(|fragment| unescape(fragment, Part::Path).map(lossy)).transpose();
        Ok(Url { fragment: fragment.map_err(|cause| failure(text, &cause))?, ..url })
    }

    /// Parses an absolute URI or an absolute path, as `url.ParseRequestURI` does.
    pub fn parse_request(text: &str) -> Result<Self, String> {
        Url::read(text, Grammar::RequestTarget).map_err(|cause| failure(text, &cause))
    }

    fn read(text: &str, grammar: Grammar) -> Result<Self, String> {
        if text.bytes().any(|b| b.is_ascii_control()) {
            return Err("net/url: invalid control character in URL".to_owned());
        }
        if text.is_empty() && grammar == Grammar::RequestTarget {
            return Err("empty url".to_owned());
        }
        if text == "*" {
            return Ok(Url { escaped_path: text.to_owned(), ..Url::default() });
        }
        let (scheme, rest) = split_scheme(text)?;
        let (mut rest, query) = rest.split_once('?').map_or((rest, None), |(rest, query)| (rest, Some(query)));
        let mut url = Url { scheme: scheme.to_ascii_lowercase(), query: query.map(str::to_owned), ..Url::default() };
        if !rest.starts_with('/') {
            if !scheme.is_empty() {
                return Ok(Url { opaque: rest.to_owned(), ..url });
            }
            if grammar == Grammar::RequestTarget {
                return Err("invalid URI for request".to_owned());
            }
            if rest.split('/').next().is_some_and(|segment| segment.contains(':')) {
                return Err("first path segment in URL cannot contain colon".to_owned());
            }
        }
        let may_have_authority = !scheme.is_empty() || grammar == Grammar::Reference && !rest.starts_with("///");
        if let Some(tail) = rest.strip_prefix("//").filter(|_| may_have_authority) {
            let (authority, path) = tail.split_at(tail.find('/').unwrap_or(tail.len()));
            let (user, host) = authority.rsplit_once('@').map_or((None, authority), |(user, host)| (Some(user), host));
            url.host = parse_host(host)?;
            url.user = user.map(parse_user).transpose()?;
            rest = path;
        } else {
            url.omit_host = !scheme.is_empty();
        }
        let path = unescape(rest, Part::Path)?;
        url.escaped_path = if is_valid_path(rest) { rest.to_owned() } else { escape(&path, b"-_.~$&+,/:;=@") };
        Ok(url)
    }

    /// Returns the host without brackets, and the port.
    pub fn split_port(&self) -> (&str, &str) {
        let (host, port) = match self.host.rfind(':') {
            Some(colon) if is_optional_port(&self.host[colon..]) => (&self.host[..colon], &self.host[colon + 1..]),
            _ => (&*self.host, ""),
        };
        let bare = host.strip_prefix('[').and_then(|host| host.strip_suffix(']'));
        (bare.unwrap_or(host), port)
    }

    /// Returns the query parameters in order of first appearance; parts that cannot be read are left out.
    pub fn parameters(&self) -> Vec<(String, Vec<String>)> {
        let mut parameters: Vec<(String, Vec<String>)> = Vec::new();
        let mut positions = std::collections::HashMap::new();
        for part in self.query.as_deref().unwrap_or_default().split('&') {
            if part.is_empty() || part.contains(';') {
                continue;
            }
            let (key, value) = part.split_once('=').unwrap_or((part, ""));
            let (Ok(key), Ok(value)) = (unescape(key, Part::Query), unescape(value, Part::Query)) else { continue };
            let (key, value) = (lossy(key), lossy(value));
            let at = *positions.entry(key.clone()).or_insert(parameters.len());
            match parameters.get_mut(at) {
                Some((_, values)) => values.push(value),
                None => parameters.push((key, vec![value])),
            }
        }
        parameters
    }
}

fn failure(text: &str, cause: &str) -> String {
    format!("parse {}: {cause}", quote(text))
}

fn lossy(octets: Vec<u8>) -> String {
    String::from_utf8(octets).unwrap_or_else(|error| String::from_utf8_lossy(error.as_bytes()).into_owned())
}

fn split_scheme(text: &str) -> Result<(&str, &str), String> {
    for (at, byte) in text.bytes().enumerate() {
        match byte {
            b'a'..=b'z' | b'A'..=b'Z' => {}
            b'0'..=b'9' | b'+' | b'-' | b'.' if at > 0 => {}
            b':' if at == 0 => return Err("missing protocol scheme".to_owned()),
            b':' => return Ok((&text[..at], &text[at + 1..])),
            _ => return Ok(("", text)),
        }
    }
    Ok(("", text))
}

fn is_optional_port(text: &str) -> bool {
    text.is_empty() || text.strip_prefix(':').is_some_and(|port| port.bytes().all(|b| b.is_ascii_digit()))
}

fn parse_host(host: &str) -> Result<String, String> {
    if host.starts_with('[') {
        let Some(end) = host.rfind(']') else { return Err("missing ']' in host".to_owned()) };
        let port = &host[end + 1..];
        if !is_optional_port(port) {
            return Err(format!("invalid port {} after host", quote(port)));
        }
        if let Some(zone) = host[..end].find("%25") {
            let mut octets = unescape(&host[..zone], Part::Host)?;
            octets.extend(unescape(&host[zone..end], Part::Zone)?);
            octets.extend(unescape(&host[end..], Part::Host)?);
            return Ok(lossy(octets));
        }
    } else if let Some(colon) = host.rfind(':') {
        let port = &host[colon..];
        if !is_optional_port(port) {
            return Err(format!("invalid port {} after host", quote(port)));
        }
    }
    unescape(host, Part::Host).map(lossy)
}

fn parse_user(text: &str) -> Result<String, String> {
    if !text.bytes().all(is_user_byte) {
        return Err("net/url: invalid userinfo".to_owned());
    }
    let parts = text.splitn(2, ':').map(|part| Ok(escape(&unescape(part, Part::User)?, b"-_.~$&+,;=")));
    Ok(parts.collect::<Result<Vec<_>, String>>()?.join(":"))
}

fn is_user_byte(byte: u8) -> bool {
    byte.is_ascii_alphanumeric() || b"-._:~!$&'()*+,;=%@".contains(&byte)
}

fn unescape(text: &str, part: Part) -> Result<Vec<u8>, String> {
    let bytes = text.as_bytes();
    let invalid = |escape: &[u8]| format!("invalid URL escape {}", quote(&String::from_utf8_lossy(escape)));
    let mut octets = Vec::with_capacity(bytes.len());
    let mut at = 0;
    while let Some(byte) = bytes.get(at) {
        match byte {
            b'%' => {
                let escape = bytes.get(at..(at + 3).min(bytes.len())).unwrap_or_default();
                let digit = |index: usize| escape.get(index).and_then(|b| char::from(*b).to_digit(16));
                let (Some(high), Some(low)) = (digit(1), digit(2)) else { return Err(invalid(escape)) };
                let octet = (high * 16 + low) as u8;
                let refused = match part {
                    Part::Host => high < 8 && escape != b"%25",
                    Part::Zone => escape != b"%25" && octet != b' ' && must_escape_in_host(octet),
                    _ => false,
                };
                if refused {
                    return Err(invalid(escape));
                }
                octets.push(octet);
                at += 3;
                continue;
            }
            b'+' if part == Part::Query => octets.push(b' '),
            byte => {
                if matches!(part, Part::Host | Part::Zone) && byte.is_ascii() && must_escape_in_host(*byte) {
                    return Err(format!("invalid character {} in host name", quote(&char::from(*byte).to_string())));
                }
                octets.push(*byte);
            }
        }
        at += 1;
    }
    Ok(octets)
}

fn must_escape_in_host(byte: u8) -> bool {
    !(byte.is_ascii_alphanumeric() || b"!$&'()*+,;=:[]<>\"-_.~".contains(&byte))
}

/// Whether a path may stand as it was written.
fn is_valid_path(path: &str) -> bool {
    path.bytes().all(|b| b.is_ascii_alphanumeric() || b"!$&'()*+,;=:@[]%-_.~/".contains(&b))
}

fn escape(octets: &[u8], unescaped: &[u8]) -> String {
    let mut escaped = String::with_capacity(octets.len());
    for byte in octets {
        if byte.is_ascii_alphanumeric() || unescaped.contains(byte) {
            escaped.push(char::from(*byte));
        } else {
            escaped.push_str(&format!("%{byte:02X}"));
        }
    }
    escaped
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn urls_are_taken_apart_as_go_does() {
        for (text, parts) in [
            ("https://user:pw@ex.com:8443/p/a?q=1", ("https", "ex.com:8443", "ex.com", "8443", "/p/a")),
            ("https://[::1]:8080/", ("https", "[::1]:8080", "::1", "8080", "/")),
            ("HTTP://EX.com", ("http", "EX.com", "EX.com", "", "")),
            ("https://ex.com/a b", ("https", "ex.com", "ex.com", "", "/a%20b")),
            ("https://ex.com/a%2fb(é)", ("https", "ex.com", "ex.com", "", "/a/b%28%C3%A9%29")),
            ("/path?x=1", ("", "", "", "", "/path")),
            ("mailto:a@b", ("mailto", "", "", "", "")),
            ("http://", ("http", "", "", "", "")),
        ] {
            let url = Url::parse_request(text).unwrap_or_else(|error| panic!("{error}"));
            let (hostname, port) = url.split_port();
            assert_eq!((&*url.scheme, &*url.host, hostname, port, &*url.escaped_path), parts, "{text}");
        }
    }

    #[test]
    fn mistakes_carry_gos_texts() {
        for (text, expected) in [
            ("", "parse \"\": empty url"),
            ("a b", "parse \"a b\": invalid URI for request"),
            ("://x", "parse \"://x\": missing protocol scheme"),
            ("http://a b", "parse \"http://a b\": invalid character \" \" in host name"),
            ("http://a:b", "parse \"http://a:b\": invalid port \":b\" after host"),
            ("http://%zz/", "parse \"http://%zz/\": invalid URL escape \"%zz\""),
            ("http://[::1", "parse \"http://[::1\": missing ']' in host"),
            ("http://a/\u{7f}", "parse \"http://a/\\x7f\": net/url: invalid control character in URL"),
        ] {
            assert_eq!(Url::parse_request(text).err().as_deref(), Some(expected));
        }
    }

    #[test]
    fn queries_keep_repeated_values_and_drop_what_cannot_be_read() {
        let url =
            Url::parse_request("http://a/?q=1&r=&q=2&a;b&%zz=1&s=b+c%20d").unwrap_or_else(|error| panic!("{error}"));
        let expected = vec![
            ("q".to_owned(), vec!["1".to_owned(), "2".to_owned()]),
            ("r".to_owned(), vec![String::new()]),
            ("s".to_owned(), vec!["b c d".to_owned()]),
        ];
        assert_eq!(url.parameters(), expected);
    }
}
