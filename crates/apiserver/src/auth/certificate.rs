//! The users of client certificates.

use super::UserInfo;
use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use ring::digest::{SHA256, digest};
use std::fmt::Write;
use x509_parser::asn1_rs::Tag;
use x509_parser::certification_request::X509CertificationRequest;
use x509_parser::oid_registry::{OID_X509_COMMON_NAME, OID_X509_ORGANIZATION_NAME};
use x509_parser::prelude::{AttributeTypeAndValue, FromDer, X509Certificate, X509Name};

/// The identity in a client certificate.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Certified {
    /// The user.
    pub user: UserInfo,
    /// When the certificate is good no more, in seconds since 1970.
    pub end: i64,
}

/// Returns the user of a DER client certificate, which the TLS layer must have verified. The common name is the user,
/// the organizations are the groups, and the fingerprint is the credential ID. Without a common name there is no user.
pub fn user_of_certificate(der: &[u8]) -> Option<Certified> {
    let (_, certificate) = X509Certificate::from_der(der).ok()?;
    let Subject { common_name, organizations } = Subject::of(certificate.subject())?;
    if common_name.is_empty() {
        return None;
    }
    let extra = [("authentication.kubernetes.io/credential-id".to_owned(), vec![credential(der)])].into();
    let user = UserInfo { name: common_name, groups: organizations, extra, ..UserInfo::default() }.authenticated();
    Some(Certified { user, end: certificate.validity().not_after.timestamp() })
}

/// Returns the credential ID of a certificate.
fn credential(der: &[u8]) -> String {
    let mut out = "X509SHA256=".to_owned();
    for byte in digest(&SHA256, der).as_ref() {
        // Writing to a string does not fail.
        let _ = write!(out, "{byte:02x}");
    }
    out
}

/// The identity in a subject. Approvers and signers must parse it as authentication does, or a certificate could
/// authenticate another user than the approved one.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Subject {
    /// The last common name, or an empty string.
    pub common_name: String,
    /// The organisations, in order.
    pub organizations: Vec<String>,
}

impl Subject {
    /// Parses a subject as Go does. Returns `None` if any part is unreadable, because another parser might use that
    /// part.
    pub fn of(name: &X509Name<'_>) -> Option<Self> {
        let (mut common_name, mut organizations) = (String::new(), Vec::new());
        for attribute in name.iter_attributes() {
            let text = text(attribute)?;
            if *attribute.attr_type() == OID_X509_COMMON_NAME {
                common_name = text;
            } else if *attribute.attr_type() == OID_X509_ORGANIZATION_NAME {
                organizations.push(text);
            }
        }
        Some(Subject { common_name, organizations })
    }
}

/// Returns the subject in the `spec.request` of a CertificateSigningRequest, or `None` if it cannot be parsed.
pub(crate) fn requested_subject(request: &str) -> Option<Subject> {
    let (_, pem) = x509_parser::pem::parse_x509_pem(&STANDARD.decode(request).ok()?).ok()?;
    let (_, request) = X509CertificationRequest::from_der(&pem.contents).ok()?;
    Subject::of(&request.certification_request_info.subject)
}

/// The text of an attribute, if it is one of its type.
fn text(attribute: &AttributeTypeAndValue<'_>) -> Option<String> {
    let bytes = attribute.attr_value().data;
    let printable = |b: &u8| b.is_ascii_alphanumeric() || b" '()+,-./:=?*&".contains(b);
    let is_right = match attribute.attr_value().tag() {
        Tag::Utf8String | Tag::T61String => true,
        Tag::PrintableString => bytes.iter().all(printable),
        Tag::Ia5String => bytes.is_ascii(),
        Tag::NumericString => bytes.iter().all(|b| b.is_ascii_digit() || *b == b' '),
        _ => false,
    };
    is_right.then(|| String::from_utf8(bytes.to_vec()).ok()).flatten()
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A name with these attributes: the last number of the type's identifier below 2.5.4, the tag, the value.
    fn name(attributes: &[(u8, u8, &str)]) -> Vec<u8> {
        let wrap = |tag: u8, content: &[u8]| [&[tag, u8::try_from(content.len()).unwrap()], content].concat();
        let sets = attributes.iter().map(|(oid, tag, value)| {
            let pair = [wrap(6, &[0x55, 4, *oid]), wrap(*tag, value.as_bytes())].concat();
            wrap(0x31, &wrap(0x30, &pair))
        });
        wrap(0x30, &sets.collect::<Vec<_>>().concat())
    }

    #[test]
    fn the_credential_id_is_the_fingerprint() {
        let expected = "X509SHA256=ba7816bf8f01cfea414140de5dae2223b00361a396177a9cb410ff61f20015ad";
        assert_eq!(credential(b"abc"), expected);
    }

    #[test]
    fn a_subject_is_read_as_go_reads_it() {
        let [cn, o, utf8, printable, numeric, ia5] = [3, 10, 12, 19, 18, 22];
        for (attributes, expected) in [
            (&[(o, utf8, "dev"), (cn, printable, "jane"), (o, ia5, "ops")][..], Some(("jane", vec!["dev", "ops"]))),
            (&[(cn, utf8, "system:kube-controller-manager"), (cn, utf8, "jane")], Some(("jane", vec![]))),
            (&[(cn, numeric, "1 2")], Some(("1 2", vec![]))),
            (&[(cn, utf8, "jane"), (o, numeric, "system:masters")], None),
            (&[(cn, utf8, "jane"), (o, 30, "ab")], None),
            (&[(cn, printable, "a_b")], None),
            (&[], Some(("", vec![]))),
        ] {
            let bytes = name(attributes);
            let (_, read) = X509Name::from_der(&bytes).unwrap();
            let expected = expected.map(|(name, groups)| Subject {
                common_name: name.to_owned(),
                organizations: groups.into_iter().map(str::to_owned).collect(),
            });
            assert_eq!(Subject::of(&read), expected, "{attributes:?}");
        }
    }
}
