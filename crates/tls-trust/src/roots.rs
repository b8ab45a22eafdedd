//! Chain verification: webpki builds the path, and Go's additional rules are applied to each candidate.

use crate::algorithms::SUPPORTED;
use rustls::client::verify_server_name;
use rustls::pki_types::{CertificateDer, ServerName, SubjectPublicKeyInfoDer, TrustAnchor, UnixTime};
use rustls::server::ParsedCertificate;
use rustls::{CertificateError, OtherError};
use std::sync::Arc;
use std::time::Duration;
use webpki::{EndEntityCert, ExtendedKeyUsageValidator, KeyPurposeIdIter, RawPublicKeyEntity, VerifiedPath};
use x509_parser::prelude::{ASN1Time, FromDer, ParsedExtension, X509Certificate, X509Version};

type Verdict = Result<(), CertificateError>;

/// The certificates of a bundle.
#[derive(Debug)]
pub(crate) struct Roots(Vec<Root>);

#[derive(Debug)]
struct Root {
    der: CertificateDer<'static>,
    anchor: TrustAnchor<'static>,
}

impl Roots {
    /// Collects the certificates that can be parsed.
    pub fn new(certificates: impl IntoIterator<Item = CertificateDer<'static>>) -> Self {
        let root = |der: CertificateDer<'static>| {
            let anchor = webpki::anchor_from_trusted_cert(&der).ok()?.to_owned();
            Some(Root { der, anchor })
        };
        Roots(certificates.into_iter().filter_map(root).collect())
    }

    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Verifies a server's chain. The checks run in Go's order, so that the same error is reported.
    pub fn verify(
        &self,
        der: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        name: &ServerName<'_>,
        now: UnixTime,
    ) -> Result<(), rustls::Error> {
        let leaf = parse(der)?;
        check_validity(&leaf, now)?;
        verify_server_name(&ParsedCertificate::try_from(der)?, name)?;
        if !self.0.iter().any(|root| root.der == *der) {
            if leaf.is_ca() {
                self.verify_directly_issued(&leaf, now)?;
            } else {
                self.verify_chain(der, intermediates, now)?;
            }
        }
        Ok(check_purpose(&leaf)?)
    }

    fn verify_chain(&self, leaf: &CertificateDer<'_>, intermediates: &[CertificateDer<'_>], now: UnixTime) -> Verdict {
        let leaf = EndEntityCert::try_from(leaf).map_err(translate)?;
        let anchors: Vec<_> = self.0.iter().map(|root| root.anchor.clone()).collect();
        let rejection = std::cell::Cell::new(None);
        let accept = |path: &VerifiedPath<'_>| {
            self.check_path(path, now).map_err(|error| {
                rejection.set(Some(error));
                webpki::Error::UnknownIssuer
            })
        };
        leaf.verify_for_usage(SUPPORTED.all, &anchors, intermediates, now, AnyPurpose, None, Some(&accept))
            .map(drop)
            .map_err(|error| rejection.take().unwrap_or_else(|| translate(error)))
    }

    fn check_path(&self, path: &VerifiedPath<'_>, now: UnixTime) -> Verdict {
        let mut depth = 0;
        for intermediate in path.intermediate_certificates() {
            check_issuer(&parse(&intermediate.der())?, depth, now)?;
            depth += 1;
        }
        // A renewed CA has the same subject and key as its predecessor, and a bundle may contain both.
        let roots = self.0.iter().filter(|root| root.anchor == *path.anchor());
        any_valid(roots.map(|root| check_issuer(&parse(&root.der)?, depth, now)))
    }

    /// Verifies a serving certificate that is marked as a CA, as `openssl req -x509 -CA` does by default. webpki builds
    /// no path for it, so only a direct signature by a root without name constraints is accepted.
    fn verify_directly_issued(&self, leaf: &X509Certificate<'_>, now: UnixTime) -> Verdict {
        let roots = self.0.iter().filter(|root| root.anchor.name_constraints.is_none());
        let issuers = roots.filter_map(|root| parse(&root.der).ok()).filter(|issuer| is_signed_by(leaf, issuer));
        any_valid(issuers.map(|issuer| check_issuer(&issuer, 0, now)))
    }
}

fn any_valid(verdicts: impl Iterator<Item = Verdict>) -> Verdict {
    verdicts.reduce(Result::or).unwrap_or(Err(CertificateError::UnknownIssuer))
}

fn is_signed_by(leaf: &X509Certificate<'_>, issuer: &X509Certificate<'_>) -> bool {
    let key = SubjectPublicKeyInfoDer::from(issuer.public_key().raw);
    let Ok(key) = RawPublicKeyEntity::try_from(&key) else { return false };
    let (signed, signature) = (leaf.tbs_certificate.as_ref(), &leaf.signature_value.data);
    let declared = leaf.signature_algorithm.algorithm.as_bytes();
    leaf.issuer().as_raw() == issuer.subject().as_raw()
        && SUPPORTED.all.iter().any(|algorithm| {
            // An identifier starts with the tag and length of its OID.
            algorithm.signature_alg_id().get(2..).is_some_and(|id| id.starts_with(declared))
                && key.verify_signature(*algorithm, signed, signature).is_ok()
        })
}

/// Checks that a certificate may sign a chain with `depth` intermediates below it.
fn check_issuer(issuer: &X509Certificate<'_>, depth: u32, now: UnixTime) -> Verdict {
    let is_ca = match issuer.basic_constraints().map_err(malformed)? {
        Some(basic) => basic.value.ca && basic.value.path_len_constraint.is_none_or(|limit| depth <= limit),
        None => issuer.version() != X509Version::V3,
    };
    if !is_ca || issuer.key_usage().map_err(malformed)?.is_some_and(|usage| !usage.value.key_cert_sign()) {
        return Err(CertificateError::UnknownIssuer);
    }
    let mut critical = issuer.extensions().iter().filter(|extension| extension.critical);
    if critical.any(|extension| matches!(extension.parsed_extension(), ParsedExtension::UnsupportedExtension { .. })) {
        return Err(CertificateError::UnhandledCriticalExtension);
    }
    check_validity(issuer, now)?;
    check_purpose(issuer)
}

fn check_validity(certificate: &X509Certificate<'_>, time: UnixTime) -> Verdict {
    let unix = |at: ASN1Time| UnixTime::since_unix_epoch(Duration::from_secs(at.timestamp().try_into().unwrap_or(0)));
    let (not_before, not_after) = (unix(certificate.validity().not_before), unix(certificate.validity().not_after));
    if time < not_before {
        return Err(CertificateError::NotValidYetContext { time, not_before });
    }
    if time > not_after {
        return Err(CertificateError::ExpiredContext { time, not_after });
    }
    Ok(())
}

fn check_purpose(certificate: &X509Certificate<'_>) -> Verdict {
    match certificate.extended_key_usage().map_err(malformed)? {
        Some(usage) if !usage.value.any && !usage.value.server_auth => Err(CertificateError::InvalidPurpose),
        _ => Ok(()),
    }
}

/// Leaves extended key usage to [`check_purpose`], because webpki does not accept `anyExtendedKeyUsage`.
struct AnyPurpose;

impl ExtendedKeyUsageValidator for AnyPurpose {
    fn validate(&self, mut purposes: KeyPurposeIdIter<'_, '_>) -> Result<(), webpki::Error> {
        purposes.try_for_each(|purpose| purpose.map(drop))
    }
}

fn parse(der: &[u8]) -> Result<X509Certificate<'_>, CertificateError> {
    X509Certificate::from_der(der).map(|(_, certificate)| certificate).map_err(malformed)
}

fn malformed<E>(_: E) -> CertificateError {
    CertificateError::BadEncoding
}

fn translate(error: webpki::Error) -> CertificateError {
    use webpki::Error::*;
    match error {
        CertExpired { time, not_after } => CertificateError::ExpiredContext { time, not_after },
        CertNotValidYet { time, not_before } => CertificateError::NotValidYetContext { time, not_before },
        UnknownIssuer
        | EndEntityUsedAsCa
        | InvalidSignatureForPublicKey
        | UnsupportedSignatureAlgorithmForPublicKeyContext(_) => CertificateError::UnknownIssuer,
        other => CertificateError::Other(OtherError(Arc::new(other))),
    }
}
