//! Certificate chains with the verdicts of Go's `crypto/x509`.

#![allow(clippy::unwrap_used)]

use rustls::pki_types::{CertificateDer, ServerName, UnixTime, pem::PemObject};
use std::time::Duration;
use tls_trust::Trust;

/// Returns the named certificates of `certificates.pem`, concatenated.
fn pem(names: &str) -> Vec<u8> {
    let all = || include_str!("certificates.pem").split("# ").filter_map(|entry| entry.split_once('\n'));
    names.split(',').flat_map(|name| all().find(|entry| entry.0 == name).unwrap().1.bytes()).collect()
}

#[test]
fn verdicts_match_go() {
    let now = UnixTime::since_unix_epoch(Duration::from_secs(2_000_000_000));
    for case in include_str!("verdicts.txt").lines().filter(|line| !line.starts_with('#')) {
        let [expected, bundle, chain, host] = case.split(' ').collect::<Vec<_>>()[..] else { panic!("{case}") };
        let chain: Vec<_> = CertificateDer::pem_slice_iter(&pem(chain)).map(Result::unwrap).collect();
        let (verifier, host) = (Trust::from_pem(&pem(bundle)).unwrap().verifier(), ServerName::try_from(host).unwrap());
        let verdict = verifier.verify_server_cert(&chain[0], &chain[1..], &host, &[], now);
        assert_eq!(verdict.is_ok(), expected == "accept", "{case}: {verdict:?}");
    }
}

#[test]
fn a_bundle_needs_one_valid_certificate() {
    let broken = b"-----BEGIN CERTIFICATE-----\nAAAA\n-----END CERTIFICATE-----\n";
    for bundle in [&b""[..], b"\n", b"-----BEGIN CERTIFICATE-----\n", broken] {
        assert!(Trust::from_pem(bundle).is_err());
    }
    assert!(Trust::from_pem(&[&broken[..], &pem("root")].concat()).is_ok());
}
