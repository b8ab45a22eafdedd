//! The administrator's kubeconfig.

use super::pki::{Certificate, Pki, PkiError, read, write};
use base64::{Engine, engine::general_purpose::STANDARD};
use rcgen::{KeyPair, PKCS_ECDSA_P256_SHA256};
use std::path::Path;

/// Writes a kubeconfig that reaches the server at `url` as its administrator; the credentials are inside it, so the
/// file can be copied anywhere. `serving` is the file of the server's certificate.
pub fn write_admin(path: &Path, url: &str, pki: &Pki, serving: &Path) -> Result<(), PkiError> {
    let (authority, certificate) = (authority_data(pki, serving)?, STANDARD.encode(read(&pki.file("admin.crt"))?));
    let key = read(&pki.file("admin.key"))?;
    let key = STANDARD.encode(to_sec1(&key).unwrap_or(key));
    let name = server_name(url, serving)?.map(|name| format!("\n    tls-server-name: {name:?}")).unwrap_or_default();
    let text = format!(
        "apiVersion: v1
kind: Config
clusters:
- name: stanchion
  cluster:
    server: {url}{name}
    certificate-authority-data: {authority}
users:
- name: kubernetes-admin
  user:
    client-certificate-data: {certificate}
    client-key-data: {key}
contexts:
- name: stanchion
  context:
    cluster: stanchion
    user: kubernetes-admin
current-context: stanchion
"
    );
    replace(path, &text)
}

/// Returns the `certificate-authority-data` for a server with the certificate in the file `serving`.
pub fn authority_data(pki: &Pki, serving: &Path) -> Result<String, PkiError> {
    let mut trusted = read(&pki.file("ca.crt"))?;
    if serving != pki.file("server.crt") {
        // The issuer of a supplied certificate is unknown, so clients trust the certificate itself.
        trusted.extend(first_certificate(&read(serving)?).map(|pem| format!("{pem}\n")));
    }
    Ok(STANDARD.encode(trusted))
}

/// Returns the `tls-server-name` that clients need if the certificate in `serving` does not cover the address in `url`.
pub fn server_name(url: &str, serving: &Path) -> Result<Option<String>, PkiError> {
    let names = Certificate::all(&read(serving)?).first().map(Certificate::names).unwrap_or_default();
    let address = url.trim_start_matches("https://").parse::<std::net::SocketAddr>();
    let is_uncovered = address.is_ok_and(|address| !names.contains(&address.ip().to_string()));
    Ok(names.first().filter(|_| is_uncovered).map(|name| name.replacen('*', "stanchion", 1)))
}

/// Like [`write_admin`], but on a full disk it succeeds, and writes the file once there is space.
pub fn write_admin_eventually(path: &Path, url: &str, pki: &Pki, serving: &Path) -> Result<(), PkiError> {
    match write_admin(path, url, pki, serving) {
        Err(error) if error.is_disk_full() => {
            tracing::error!(%error, url, "failed to update the admin kubeconfig; retrying once there is space");
        }
        result => return result,
    }
    let (path, url, pki, serving) = (path.to_owned(), url.to_owned(), pki.clone(), serving.to_owned());
    tokio::spawn(async move {
        while write_admin(&path, &url, &pki, &serving).is_err() {
            tokio::time::sleep(std::time::Duration::from_secs(2)).await;
        }
    });
    Ok(())
}

/// Returns the first certificate of a PEM file, which can also contain a chain and the private key.
fn first_certificate(pem: &str) -> Option<&str> {
    const END: &str = "-----END CERTIFICATE-----";
    let rest = pem.get(pem.find("-----BEGIN CERTIFICATE-----")?..)?;
    rest.get(..rest.find(END)? + END.len())
}

/// Converts a P-256 key from PKCS #8 to SEC 1 (RFC 5915), or returns `None` for any other key. Java's fabric8 client
/// takes the algorithm from the PEM label, and assumes RSA for PKCS #8.
fn to_sec1(pem: &str) -> Option<String> {
    // The DER of version 1, then the header of a 32-byte private key.
    const PRIVATE: &[u8] = b"\x02\x01\x01\x04\x20";
    // The DER of the curve's name, then the header of a 65-byte public key.
    const CURVE_AND_PUBLIC: &[u8] = b"\xa0\x0a\x06\x08\x2a\x86\x48\xce\x3d\x03\x01\x07\xa1\x44\x03\x42\x00";
    let key = KeyPair::from_pem(pem).ok().filter(|key| key.is_compatible(&PKCS_ECDSA_P256_SHA256))?;
    let private = key.serialized_der().windows(PRIVATE.len() + 32).find(|bytes| bytes.starts_with(PRIVATE))?;
    let text = STANDARD.encode([b"\x30\x77", private, CURVE_AND_PUBLIC, key.public_key_raw()].concat());
    let lines: Vec<_> = text.as_bytes().chunks(64).map(String::from_utf8_lossy).collect();
    Some(format!("-----BEGIN EC PRIVATE KEY-----\n{}\n-----END EC PRIVATE KEY-----\n", lines.join("\n")))
}

/// Writes the file unless it is up to date. If the user has edited it, a copy is kept.
fn replace(path: &Path, text: &str) -> Result<(), PkiError> {
    if path.exists() {
        let existing = read(path)?;
        if existing == text {
            return Ok(());
        }
        let is_fixed = |line: &&str| !["-data: ", "server: ", "tls-server-name: "].iter().any(|key| line.contains(key));
        if !existing.lines().filter(is_fixed).eq(text.lines().filter(is_fixed)) {
            let copy = path.with_extension(format!("kubeconfig.{:08x}", crc32fast::hash(existing.as_bytes())));
            write(&copy, &existing, 0o600)?;
            tracing::warn!(copy = %copy.display(), "replacing an edited admin kubeconfig");
        }
    }
    write(path, text, 0o600)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_key_is_in_sec1_form_and_matches_its_certificate() {
        let dir = tempfile::tempdir().unwrap();
        let (pki, path) = (Pki { folder: dir.path().join("pki") }, dir.path().join("admin.kubeconfig"));
        pki.ensure(&["localhost".to_owned()]).unwrap();
        write_admin(&path, "https://localhost", &pki, &pki.file("server.crt")).unwrap();
        let config = crate::cluster::Kubeconfig::read(&path, None).unwrap();
        assert!(config.key.starts_with(b"-----BEGIN EC PRIVATE KEY-----\n"));
        config.tls().unwrap();
        assert_eq!(to_sec1(&KeyPair::generate_for(&rcgen::PKCS_ED25519).unwrap().serialize_pem()), None);
    }

    #[test]
    fn only_an_edited_file_is_copied() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("admin.kubeconfig");
        for (existing, files) in [("server: old\n", 1), ("server: old\ntoken: mine\n", 2)] {
            std::fs::write(&path, existing).unwrap();
            replace(&path, "server: new\n").unwrap();
            assert_eq!(
                (read(&path).unwrap().as_str(), dir.path().read_dir().unwrap().count()),
                ("server: new\n", files)
            );
        }
    }

    #[test]
    fn a_certificate_for_other_names_is_verified_by_one_of_them() {
        let dir = tempfile::tempdir().unwrap();
        let (pki, path) = (Pki { folder: dir.path().join("pki") }, dir.path().join("admin.kubeconfig"));
        for (name, expected) in
            [("127.0.0.1", ""), ("api.example.com", "api.example.com"), ("*.example.com", "stanchion.example.com")]
        {
            pki.ensure(&[name.to_owned()]).unwrap();
            write_admin(&path, "https://127.0.0.1:6443", &pki, &pki.file("server.crt")).unwrap();
            assert_eq!(crate::cluster::Kubeconfig::read(&path, None).unwrap().tls_server_name, expected);
        }
    }
}
