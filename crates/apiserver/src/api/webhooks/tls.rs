//! TLS configuration for webhook calls, and handshake errors in Go's wording.

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use rustls::{CertificateError, ClientConfig, Error};
use std::sync::Arc;
use tls_trust::{InvalidBundle, Trust};

/// Parses a `caBundle` (base64-encoded PEM). An empty bundle selects the system's root certificates.
pub(crate) fn trust(bundle: &str) -> Result<Trust, InvalidBundle> {
    if bundle.is_empty() {
        return Ok(Trust::system());
    }
    Trust::from_pem(&STANDARD.decode(bundle).map_err(|_| InvalidBundle)?)
}

/// Returns the client configuration for a `caBundle`.
pub(super) fn client_config(bundle: &str) -> Result<Arc<ClientConfig>, String> {
    let builder = trust(bundle).map_err(|e| e.to_string())?.builder().map_err(|e| e.to_string())?;
    Ok(Arc::new(builder.with_no_client_auth()))
}

/// Returns Go's message for a failed handshake. `host` is the requested name.
pub(super) fn failure(error: &std::io::Error, host: &str) -> String {
    let inner = error.get_ref().and_then(|e| e.downcast_ref::<Error>());
    match inner {
        Some(Error::InvalidCertificate(why)) => {
            format!("tls: failed to verify certificate: x509: {}", certificate(why, host))
        }
        Some(Error::InvalidMessage(_)) => "http: server gave HTTP response to HTTPS client".to_owned(),
        Some(Error::AlertReceived(alert)) => format!("remote error: tls: {}", words(&format!("{alert:?}"))),
        Some(other) => format!("tls: {other}"),
        None if error.kind() == std::io::ErrorKind::UnexpectedEof => "EOF".to_owned(),
        None => crate::api::webhooks::transport::io_text("read", error),
    }
}

fn certificate(why: &CertificateError, host: &str) -> String {
    match why {
        CertificateError::UnknownIssuer => "certificate signed by unknown authority".to_owned(),
        CertificateError::Expired | CertificateError::NotValidYet => {
            "certificate has expired or is not yet valid".to_owned()
        }
        CertificateError::ExpiredContext { time, not_after } => format!(
            "certificate has expired or is not yet valid: current time {} is after {}",
            instant(*time),
            instant(*not_after)
        ),
        CertificateError::NotValidYetContext { time, not_before } => format!(
            "certificate has expired or is not yet valid: current time {} is before {}",
            instant(*time),
            instant(*not_before)
        ),
        CertificateError::NotValidForNameContext { presented, .. } => wrong_name(presented, host),
        CertificateError::NotValidForName => {
            format!("certificate is not valid for any names, but wanted to match {host}")
        }
        CertificateError::BadSignature => "certificate signed by unknown authority".to_owned(),
        CertificateError::InvalidPurpose => "certificate specifies an incompatible key usage".to_owned(),
        CertificateError::UnhandledCriticalExtension => "unhandled critical extension".to_owned(),
        other => format!("{other:?}"),
    }
}

/// `presented` has entries such as `DnsName("a.b")` and `IpAddress(127.0.0.1)`.
fn wrong_name(presented: &[String], host: &str) -> String {
    let of = |kind: &str| -> Vec<&str> {
        let entries = presented.iter().filter_map(|p| p.strip_prefix(kind)?.strip_prefix('(')?.strip_suffix(')'));
        entries.map(|p| p.trim_matches('"')).collect()
    };
    if host.parse::<std::net::IpAddr>().is_ok() {
        let addresses = of("IpAddress");
        if addresses.is_empty() {
            return format!("cannot validate certificate for {host} because it doesn't contain any IP SANs");
        }
        return format!("certificate is valid for {}, not {host}", addresses.join(", "));
    }
    let names = of("DnsName");
    if names.is_empty() {
        return format!("certificate is not valid for any names, but wanted to match {host}");
    }
    format!("certificate is valid for {}, not {host}", names.join(", "))
}

fn instant(time: rustls_pki_types::UnixTime) -> String {
    let seconds = i64::try_from(time.as_secs()).unwrap_or(i64::MAX);
    jiff::Timestamp::from_second(seconds).map(|t| t.to_string()).unwrap_or_default()
}

/// `HandshakeFailure` as `handshake failure`.
fn words(name: &str) -> String {
    let mut out = String::new();
    for (i, c) in name.chars().enumerate() {
        if c.is_ascii_uppercase() && i > 0 {
            out.push(' ');
        }
        out.push(c.to_ascii_lowercase());
    }
    out
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn name_mismatches_get_gos_errors() {
        let presented = ["DnsName(\"localhost\")".to_owned(), "IpAddress(127.0.0.1)".to_owned()];
        for (presented, host, expected) in [
            (&presented[..], "a.b.svc", "certificate is valid for localhost, not a.b.svc"),
            (&presented[..], "10.0.0.1", "certificate is valid for 127.0.0.1, not 10.0.0.1"),
            (
                &presented[..1],
                "10.0.0.1",
                "cannot validate certificate for 10.0.0.1 because it doesn't contain any IP SANs",
            ),
            (&presented[1..], "a.b", "certificate is not valid for any names, but wanted to match a.b"),
        ] {
            assert_eq!(wrong_name(presented, host), expected);
        }
    }

    #[test]
    fn bundles_have_to_be_pem() {
        let error = client_config("aGVsbG8=").unwrap_err();
        assert_eq!(error, "unable to load root certificates: unable to parse bytes as PEM block");
        assert!(client_config("").is_ok());
    }
}
