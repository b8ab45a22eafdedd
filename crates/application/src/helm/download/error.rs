//! Tells an outage of a repository from a failure that waiting does not cure.

use std::io::ErrorKind;
use std::time::{Duration, SystemTime};

use http::header::{DATE, RETRY_AFTER};
use http::{HeaderMap, HeaderName, StatusCode};

use crate::egress;

/// The longest delay that a server can request.
const MAX_RETRY_AFTER: Duration = Duration::from_secs(3600);

pub(super) type Result<T> = std::result::Result<T, Error>;

/// The reason why a chart was not downloaded.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub(crate) enum Error {
    /// The server is unreachable, overloaded or broken. The same download may succeed later.
    #[error("{reason}")]
    Outage {
        reason: String,
        /// The delay that the server has requested.
        retry_after: Option<Duration>,
    },
    /// The repository does not offer the chart in the requested version.
    #[error("{0}")]
    Missing(String),
    /// The properties, the credentials or the content of the repository have to change.
    #[error("{0}")]
    Permanent(String),
}

impl Error {
    /// Returns the error for a request that got no response. `what` names the document.
    pub(super) fn of_request(what: &str, error: &egress::Error) -> Self {
        let reason = format!("failed to download {what}: {error}");
        if is_outage(error) { Error::Outage { reason, retry_after: None } } else { Error::Permanent(reason) }
    }

    /// Returns the error for a response with an unexpected status.
    pub(super) fn of_response(what: &str, status: StatusCode, headers: &HeaderMap) -> Self {
        let reason = format!("failed to download {what}: {status}");
        match status.as_u16() {
            404 => Error::Missing(format!("{what} was not found")),
            401 | 403 => Error::Permanent(format!("{reason}; check chart.auth")),
            _ if is_temporary(status) => Error::Outage { reason, retry_after: retry_after(headers) },
            _ => Error::Permanent(reason),
        }
    }

    /// Names the proxy that may have sent the response.
    pub(super) fn through(mut self, forwarder: Option<&egress::ProxyHint>) -> Self {
        let (Error::Outage { reason, .. } | Error::Missing(reason) | Error::Permanent(reason)) = &mut self;
        reason.extend(forwarder.map(|proxy| format!("; {proxy}")));
        self
    }
}

fn is_outage(error: &egress::Error) -> bool {
    match error {
        // rustls reports a rejected certificate as invalid data.
        egress::Error::Connect(_, cause) | egress::Error::Io(cause) => cause.kind() != ErrorKind::InvalidData,
        egress::Error::Http(cause) => !cause.is_parse() && !is_invalid_data(cause),
        egress::Error::Proxy(status) => is_temporary(*status),
        egress::Error::Timeout(_) => true,
        egress::Error::Denied(_)
        | egress::Error::TooLarge(..)
        | egress::Error::Invalid(..)
        | egress::Error::Rejected(_) => false,
        egress::Error::Proxied(cause, _) => is_outage(cause),
    }
}

fn is_temporary(status: StatusCode) -> bool {
    matches!(status.as_u16(), 408 | 425 | 429 | 500 | 502..=504 | 506..)
}

/// With TLS 1.3, a server rejects a client certificate only after the handshake.
fn is_invalid_data(error: &hyper::Error) -> bool {
    let cause = std::error::Error::source(error).and_then(|cause| cause.downcast_ref::<std::io::Error>());
    cause.is_some_and(|cause| cause.kind() == ErrorKind::InvalidData)
}

/// Reads `Retry-After`, which is a number of seconds or a time on the server's clock.
fn retry_after(headers: &HeaderMap) -> Option<Duration> {
    let delay = match headers.get(RETRY_AFTER)?.to_str().ok()?.trim().parse() {
        Ok(seconds) => Duration::from_secs(seconds),
        Err(_) => {
            let own = || SystemTime::UNIX_EPOCH + Duration::from_secs(clock::now().as_second().unsigned_abs());
            let now = date(headers, &DATE).unwrap_or_else(own);
            date(headers, &RETRY_AFTER)?.duration_since(now).ok()?
        }
    };
    Some(delay.min(MAX_RETRY_AFTER))
}

/// Reads a header that has a date.
pub(super) fn date(headers: &HeaderMap, name: &HeaderName) -> Option<SystemTime> {
    httpdate::parse_http_date(headers.get(name)?.to_str().ok()?).ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_busy_server_is_an_outage_with_its_delay() {
        for (status, header, expected) in [
            (429, "150", Some(Some(150))),
            (503, "Sun, 06 Nov 1994 08:50:00 GMT", Some(Some(60))),
            (503, "Sun, 06 Nov 1994 08:00:00 GMT", Some(None)),
            (502, "soon", Some(None)),
            (429, "18446744073709551615", Some(Some(3600))),
            (408, "-1", Some(None)),
            (401, "1", None),
            (404, "1", None),
            (501, "1", None),
        ] {
            let headers = [(DATE, "Sun, 06 Nov 1994 08:49:00 GMT"), (RETRY_AFTER, header)];
            let headers = headers.into_iter().map(|(name, value)| (name, value.parse().unwrap())).collect();
            let found = match Error::of_response("it", StatusCode::from_u16(status).unwrap(), &headers) {
                Error::Outage { retry_after, .. } => Some(retry_after.map(|delay| delay.as_secs())),
                Error::Missing(_) | Error::Permanent(_) => None,
            };
            assert_eq!(found, expected, "{status} {header}");
        }
    }
}
