//! Validates the X.509 content of ClusterTrustBundles and PodCertificateRequests.

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use jiff::Timestamp;
use kinds::read::Read;
use object::Value;
use object::field::{FieldError, Path};
use std::collections::BTreeMap;
use x509_parser::certification_request::X509CertificationRequest;
use x509_parser::prelude::{FromDer, GeneralName, X509Certificate};
use x509_parser::public_key::PublicKey;

const ED25519: &str = "1.3.101.112";

fn certificate(der: &[u8]) -> Option<X509Certificate<'_>> {
    X509Certificate::from_der(der).ok().filter(|(rest, _)| rest.is_empty()).map(|(_, certificate)| certificate)
}

/// Validates `spec.trustBundle`, unless an update leaves it unchanged.
pub(super) fn trust_bundle(bundle: &Value, old: Option<&Value>) -> Vec<FieldError> {
    const MAX_BYTES: usize = 1 << 20;
    let (text, path) = (bundle.sub("spec").text("trustBundle"), Path::ROOT.child("spec.trustBundle"));
    if old.is_some_and(|old| old.sub("spec").text("trustBundle") == text) {
        return Vec::new();
    }
    if text.len() > MAX_BYTES {
        return vec![FieldError::too_long(&path, MAX_BYTES as i64)];
    }
    let (mut faults, mut anchors) = (Vec::new(), BTreeMap::<Vec<u8>, Vec<String>>::new());
    for (i, block) in kinds::pem::blocks(text).enumerate() {
        match certificate(&block.content).map(|certificate| certificate.is_ca()) {
            _ if block.label != "CERTIFICATE" => faults.push(format!("entry {i} has bad block type: {}", block.label)),
            _ if block.has_headers => faults.push(format!("entry {i} has PEM block headers")),
            None => faults.push(format!("entry {i} does not parse as X.509")),
            Some(false) => faults.push(format!("entry {i} does not have the CA bit set")),
            Some(true) => anchors.entry(block.content).or_default().push(i.to_string()),
        }
    }
    if faults.is_empty() {
        faults.extend(anchors.is_empty().then(|| "at least one trust anchor must be provided".to_owned()));
        let repeated = anchors.values().filter(|indices| indices.len() > 1);
        faults.extend(repeated.map(|indices| format!("duplicate trust anchor (indices [{}])", indices.join(" "))));
    }
    faults.into_iter().map(|why| FieldError::invalid(&path, "<value omitted>", why)).collect()
}

fn stub(request: &Value) -> Vec<u8> {
    STANDARD.decode(request.sub("spec").text("stubPKCS10Request")).unwrap_or_default()
}

/// Validates the key of a new PodCertificateRequest, and the proof that the requester has it.
pub(super) fn pod_key(request: &Value) -> Option<FieldError> {
    const MAX_BYTES: usize = 10 << 10;
    let (der, path) = (stub(request), Path::ROOT.child("spec.stubPKCS10Request"));
    if der.len() > MAX_BYTES {
        return Some(FieldError::too_long(&path, MAX_BYTES as i64));
    }
    let invalid = |why: &str| Some(FieldError { value: None, ..FieldError::invalid(&path, "", why) });
    let Ok((_, parsed)) = X509CertificationRequest::from_der(&der) else {
        return invalid("must be a valid PKCS#10 CSR");
    };
    let key = &parsed.certification_request_info.subject_pki;
    match key.parsed() {
        Ok(PublicKey::RSA(rsa)) if !matches!(rsa.key_size(), 3072 | 4096) => {
            let why = "RSA keys must have modulus size 3072 or 4096";
            return Some(FieldError::invalid(&path, &format!("{}-bit modulus", rsa.key_size()), why));
        }
        // An uncompressed point has a tag and two coordinates.
        Ok(PublicKey::EC(point)) if !matches!(point.data().len(), 65 | 97 | 133) => {
            return invalid("elliptic public keys must use curve P256, P384, or P521");
        }
        Ok(PublicKey::RSA(_) | PublicKey::EC(_)) => {}
        _ if key.algorithm.algorithm.to_id_string() == ED25519 => {}
        _ => return invalid("unknown public key type; supported types are Ed25519, ECDSA, and RSA"),
    }
    crate::auth::check_request(&der).err().and_then(|_| invalid("invalid signature"))
}

/// Validates the certificate in a status update that issues one.
pub(super) fn pod_certificate(request: &Value, old: &Value, now: Timestamp) -> Option<FieldError> {
    const MAX_BYTES: usize = 100 << 10;
    let is_issued =
        |request: &Value| request.sub("status").list("conditions").iter().any(|c| c.text("type") == "Issued");
    let (chain, path) = (request.sub("status").text("certificateChain"), Path::ROOT.child("status.certificateChain"));
    if !is_issued(request) || is_issued(old) {
        return None;
    }
    if chain.len() > MAX_BYTES {
        return Some(FieldError::too_long(&path, MAX_BYTES as i64));
    }
    let invalid = |why: &str| Some(FieldError::invalid(&path, chain, why));
    let blocks: Vec<_> = kinds::pem::blocks(chain).collect();
    let [leaf, intermediates @ ..] = &blocks[..] else {
        return invalid("issued certificate chain must contain at least one certificate");
    };
    if blocks.iter().any(|block| block.label != "CERTIFICATE") {
        return invalid("issued certificate chain must consist entirely of CERTIFICATE PEM blocks");
    }
    let Some(leaf) = certificate(&leaf.content) else {
        return invalid("leaf certificate does not parse as valid X.509");
    };
    if let Some((name, why)) = malformed_name(&leaf) {
        return Some(FieldError::invalid(&path, name, why));
    }
    let der = stub(old);
    let wanted =
        X509CertificationRequest::from_der(&der).map(|(_, parsed)| parsed.certification_request_info.subject_pki);
    if wanted.ok().is_none_or(|key| key.raw != leaf.public_key().raw) {
        return invalid("leaf certificate was not issued to the requested public key");
    }
    if intermediates.iter().any(|block| certificate(&block.content).is_none()) {
        return invalid("intermediate certificate does not parse as valid X.509");
    }
    let (start, end) = (leaf.validity().not_before.timestamp(), leaf.validity().not_after.timestamp());
    let max = request.sub("spec").int("maxExpirationSeconds");
    let lifetime = |why: String| Some(FieldError::invalid(&path, (end - start).saturating_mul(1_000_000_000), why));
    match end - start {
        ..3600 => lifetime("leaf certificate lifetime must be >= 1 hour".to_owned()),
        seconds if seconds > max => {
            lifetime(format!("leaf certificate lifetime must be <= spec.maxExpirationSeconds ({max})"))
        }
        _ => times(request.sub("status"), start, end, now.as_second()),
    }
}

fn malformed_name<'c>(leaf: &'c X509Certificate<'_>) -> Option<(&'c str, &'static str)> {
    let names = &leaf.subject_alternative_name().ok()??.value.general_names;
    names.iter().find_map(|name| match *name {
        GeneralName::DNSName("") => Some(("", "leaf certificate should not contain empty DNSName")),
        GeneralName::DNSName(name) if name.contains("..") => {
            Some((name, "leaf certificate's DNSName should not contain '..'"))
        }
        GeneralName::DNSName(name) if name.starts_with('.') || name.ends_with('.') => {
            Some((name, "leaf certificate's DNSName should not start or end with '.'"))
        }
        GeneralName::RFC822Name(name)
            if name.split_once('@').is_none_or(|(user, host)| user.is_empty() || host.is_empty()) =>
        {
            Some((name, "leaf certificate should not contain invalid EmailAddress"))
        }
        _ => None,
    })
}

/// Validates the times in a status against the validity of its certificate, all in seconds since the epoch.
fn times(status: &Value, start: i64, end: i64, now: i64) -> Option<FieldError> {
    const CONSISTENT: &str = "must be present and consistent with the issued certificate";
    let path = Path::ROOT.child("status");
    let time = |key: &str| status.text(key).parse().ok().map(Timestamp::as_second);
    let required = [
        ("notBefore", CONSISTENT),
        ("notAfter", CONSISTENT),
        ("beginRefreshAt", "must be present and in the range [notbefore+10min, notafter-10min]"),
    ];
    if let Some((key, why)) = required.into_iter().find(|(key, _)| time(key).is_none()) {
        return Some(FieldError::required(&path.child(key), why));
    }
    let rules = [
        (
            "notBefore",
            time("notBefore") == Some(start),
            "must be set to the NotBefore time encoded in the leaf certificate",
        ),
        ("notBefore", start.abs_diff(now) < 300, "must be set to within 5 minutes of kube-apiserver's current time"),
        ("notAfter", time("notAfter") == Some(end), "must be set to the NotAfter time encoded in the leaf certificate"),
        (
            "beginRefreshAt",
            time("beginRefreshAt") >= Some(start + 600),
            "must be at least 10 minutes after status.notBefore",
        ),
        (
            "beginRefreshAt",
            time("beginRefreshAt") <= Some(end - 600),
            "must be at least 10 minutes before status.notAfter",
        ),
    ];
    let (key, _, why) = rules.into_iter().find(|(_, holds, _)| !holds)?;
    Some(FieldError::invalid(&path.child(key), status.text(key), why))
}
