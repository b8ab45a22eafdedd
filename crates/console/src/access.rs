//! Decides who may use the console: only a page from its own address that has redeemed a printed secret.

use crate::error::{Error, Result};
use base64::Engine;
use base64::prelude::BASE64_URL_SAFE_NO_PAD;
use http::header::{AsHeaderName, HOST, HeaderMap, ORIGIN};
use parking_lot::Mutex;
use ring::digest::{SHA256, digest};
use std::io;
use std::net::SocketAddr;

/// The header that carries the token. A cookie would also be sent to every other port of the host.
const TOKEN_HEADER: &str = "x-stanchion-token";

pub(crate) struct Access {
    host: String,
    origin: String,
    secret: Mutex<String>,
    token: String,
}

impl Access {
    pub fn new(address: SocketAddr) -> io::Result<Access> {
        let (host, origin) = (address.to_string(), format!("http://{address}"));
        Ok(Access { host, origin, secret: Mutex::new(random()?), token: random()? })
    }

    /// Returns the URL with the current secret. Browsers do not send a fragment, so it appears in no log.
    pub fn url(&self) -> String {
        format!("{}/#secret={}", self.origin, self.secret.lock())
    }

    /// Rejects a request for another host name, as a page sends after rebinding its DNS name to loopback.
    pub fn check_host(&self, headers: &HeaderMap) -> Result<()> {
        if only_value(headers, HOST) == Some(&self.host) {
            return Ok(());
        }
        Err(Error::new(403, format!("the console is only served as {}", self.origin)))
    }

    pub fn check_origin(&self, headers: &HeaderMap) -> Result<()> {
        if only_value(headers, ORIGIN) == Some(&self.origin) {
            return Ok(());
        }
        Err(Error::new(403, "the request does not come from the console's page"))
    }

    pub fn check_token(&self, headers: &HeaderMap) -> Result<()> {
        if only_value(headers, TOKEN_HEADER).is_some_and(|token| is_same(token, &self.token)) {
            return Ok(());
        }
        Err(Error::new(401, "this tab is not signed in"))
    }

    /// Exchanges the secret for the token, and replaces the secret.
    pub fn redeem(&self, offered: &str) -> Result<&str> {
        let next = random().map_err(|error| Error::new(500, format!("failed to generate a secret: {error}")))?;
        let mut secret = self.secret.lock();
        if !is_same(offered, &secret) {
            return Err(Error::new(401, "this link was already used"));
        }
        *secret = next;
        Ok(&self.token)
    }
}

fn only_value(headers: &HeaderMap, name: impl AsHeaderName) -> Option<&str> {
    let mut values = headers.get_all(name).into_iter();
    values.next().filter(|_| values.next().is_none())?.to_str().ok()
}

/// Compares digests, so that the time of the comparison reveals nothing about the expected value.
fn is_same(offered: &str, expected: &str) -> bool {
    digest(&SHA256, offered.as_bytes()).as_ref() == digest(&SHA256, expected.as_bytes()).as_ref()
}

fn random() -> io::Result<String> {
    let mut bytes = [0; 24];
    getrandom::fill(&mut bytes)?;
    Ok(BASE64_URL_SAFE_NO_PAD.encode(bytes))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn access() -> Access {
        Access::new(([127, 0, 0, 1], 4711).into()).unwrap()
    }

    fn headers(name: &'static str, values: &[&'static str]) -> HeaderMap {
        values.iter().map(|value| (name.parse().unwrap(), value.parse().unwrap())).collect()
    }

    #[test]
    fn a_secret_is_redeemed_once() {
        let access = access();
        let secret = || access.url().split_once("#secret=").unwrap().1.to_owned();
        let first = secret();
        assert!(access.redeem("").is_err() && access.redeem(&access.token).is_err());
        assert_eq!(access.redeem(&first), Ok(access.token.as_str()));
        assert!(access.redeem(&first).is_err());
        assert!(access.redeem(&secret()).is_ok());
    }

    #[test]
    fn only_the_exact_host_and_origin_pass() {
        let access = access();
        assert!(access.check_host(&headers("host", &["127.0.0.1:4711"])).is_ok());
        assert!(access.check_origin(&headers("origin", &["http://127.0.0.1:4711"])).is_ok());
        let hosts: [&[&str]; 4] = [&[], &["127.0.0.1"], &["example.com:4711"], &["127.0.0.1:4711", "example.com"]];
        assert!(hosts.iter().all(|host| access.check_host(&headers("host", host)).is_err()));
        let origins: [&[&str]; 4] = [&[], &["null"], &["http://127.0.0.1:47110"], &["https://127.0.0.1:4711"]];
        assert!(origins.iter().all(|origin| access.check_origin(&headers("origin", origin)).is_err()));
    }
}
