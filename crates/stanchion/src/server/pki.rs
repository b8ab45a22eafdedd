//! The server's own certificates: an authority, the server's certificate and the administrator's, written once to the
//! data directory and renewed before they end.

mod formats;
mod retired;
pub mod rotation;

pub use formats::Certificate;

use apiserver::internal::Route;
use manager::certificates::{authority_params, names_of, params, server_params};
use rcgen::{CertificateParams, ExtendedKeyUsagePurpose, Issuer, KeyPair, KeyUsagePurpose};
use rustls::sign::CertifiedKey;
use rustls_pki_types::{PrivateKeyDer, pem::PemObject};
use std::fs;
use std::io::Write;
use std::path::{Path, PathBuf};
use store::durable::{self, AtomicFile};
use time::{Duration, OffsetDateTime};

/// How long the authority is good for.
const AUTHORITY_LIFE: Duration = Duration::days(3650);
/// How long the other certificates are good for (as kubeadm's).
const LIFE: Duration = Duration::days(365);
/// Certificates with less than this time left are renewed on start.
const RENEW_BEFORE: Duration = Duration::days(30);
/// A CA with less than this left is reported, or renewed if it is the front proxy's.
const AUTHORITY_WARNING: Duration = Duration::days(365);
/// The certificates that the CA issues.
const LEAVES: [&str; 4] = ["server.crt", "admin.crt", "kube-scheduler.crt", "kube-controller-manager.crt"];
/// The programs that get a client certificate when the server first runs them.
const COMPONENTS: [&str; 2] = ["kube-scheduler", "kube-controller-manager"];

/// Where the certificates are.
#[derive(Clone, Debug)]
pub struct Pki {
    /// The directory that holds them.
    pub folder: PathBuf,
}

/// A key that signs certificates, with its own certificate.
pub struct Ca {
    pub certificate: Certificate,
    pub key: KeyPair,
    file: PathBuf,
}

impl Ca {
    /// Reads a key, and finds its certificate in a bundle.
    fn read(file: PathBuf, key_file: PathBuf) -> Result<Ca, PkiError> {
        let (key, bundle) = (read_key(&key_file)?, Certificate::all(&read(&file)?));
        if bundle.is_empty() {
            return Err(at(&file)(rcgen::Error::CouldNotParseCertificate));
        }
        // A renewed certificate can be listed beside its predecessor.
        match bundle.into_iter().filter(|it| it.is_of(&key)).max_by_key(|it| it.not_after) {
            Some(certificate) => Ok(Ca { certificate, key, file }),
            None => Err(PkiError::Strange { certificate: file, key: key_file }),
        }
    }

    fn issuer(self) -> Result<Issuer<'static, KeyPair>, PkiError> {
        Issuer::from_ca_cert_pem(&self.certificate.pem(), self.key).map_err(at(&self.file))
    }

    /// Issues a client certificate whose key exists only in this process. It is valid as long as the CA, regardless of
    /// the current time.
    pub fn issue_identity(self, user: &str) -> Result<CertifiedKey, super::Error> {
        let mut params = client_params(user, None, self.certificate.not_before);
        (params.not_before, params.not_after) = (self.certificate.not_before, self.certificate.not_after);
        let key = KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256)?;
        let chain = vec![params.signed_by(&key, &self.issuer()?)?.der().clone()];
        let key = PrivateKeyDer::Pkcs8(key.serialize_der().into());
        Ok(CertifiedKey::from_der(chain, key, &tls_trust::ring_provider())?)
    }
}

/// Returns why clients reject the certificates of a CA at a time.
pub fn invalidity(ca: &Certificate, now: OffsetDateTime) -> Option<String> {
    if now < ca.not_before {
        return Some(format!("the CA in pki/ca.crt is not valid before {}; check the clock", ca.not_before.date()));
    }
    (now > ca.not_after).then(|| format!("the CA in pki/ca.crt expired on {}; {ROTATE}", ca.not_after.date()))
}

/// Logs that a CA is invalid or expires within a year.
pub fn report_expiry(ca: &Certificate) {
    let now = OffsetDateTime::now_utc();
    if let Some(why) = invalidity(ca, now) {
        tracing::error!("{why}");
    } else if ca.not_after - now < AUTHORITY_WARNING {
        tracing::warn!("the CA in pki/ca.crt expires on {}; {ROTATE}", ca.not_after.date());
    }
}

const ROTATE: &str = "replace it with `stanchion pki rotate`";

/// Why certificates cannot be read or made.
#[derive(Debug, thiserror::Error)]
pub enum PkiError {
    /// A file cannot be read or written.
    #[error("{}: {source}", path.display())]
    File {
        /// The file.
        path: PathBuf,
        /// The operating system's error.
        source: std::io::Error,
    },
    /// A certificate or key is malformed.
    #[error("{}: {source}", path.display())]
    Certificate {
        /// The file.
        path: PathBuf,
        /// The underlying error.
        source: rcgen::Error,
    },
    /// The authority's certificate is of another key than the one beside it.
    #[error("{} is not the key of {}: restore the matching key, or delete both to create a new CA", key.display(), certificate.display())]
    Strange {
        /// The certificate.
        certificate: PathBuf,
        /// The key.
        key: PathBuf,
    },
    /// A key that the server can create again is unreadable.
    #[error("failed to read the key in {}: restore the file, or delete it so that the server creates a new key", .0.display())]
    Replaceable(PathBuf),
    /// Only one of the CA's certificate and key exists.
    #[error("{} is missing: restore it, or also delete {} to create a new CA, which invalidates all kubeconfigs", missing.display(), present.display())]
    Incomplete {
        /// The file that does not exist.
        missing: PathBuf,
        /// The other file.
        present: PathBuf,
    },
}

impl PkiError {
    /// Returns whether a file could not be written for lack of space.
    pub fn is_disk_full(&self) -> bool {
        matches!(self, PkiError::File { source, .. } if durable::is_full(source))
    }
}

impl Pki {
    /// Returns the path of a file in the directory.
    pub fn file(&self, name: &str) -> PathBuf {
        self.folder.join(name)
    }

    /// Creates the CA and the signing key if they do not exist, then calls [`Pki::renew`]. An existing CA is never
    /// replaced.
    pub fn ensure(&self, names: &[String]) -> Result<(), PkiError> {
        durable::create_dir(&self.folder).map_err(io_at(&self.folder))?;
        let has_issued = LEAVES.iter().any(|name| self.file(name).exists());
        let was_used = has_issued || self.folder.with_file_name("store").exists();
        let (certificate, key_file) = (self.file("ca.crt"), self.file("ca.key"));
        match (certificate.exists(), key_file.exists()) {
            (true, true) => {}
            (true, false) => return Err(PkiError::Incomplete { missing: key_file, present: certificate }),
            (false, true) if has_issued => {
                return Err(PkiError::Incomplete { missing: certificate, present: key_file });
            }
            // A key that has issued nothing is left from an interrupted first start.
            (false, _) => {
                if was_used {
                    tracing::warn!(file = %certificate.display(), "creating a new CA for existing data; earlier kubeconfigs and client certificates stop working");
                }
                for leaf in LEAVES.map(|name| self.file(name)).iter().filter(|leaf| leaf.exists()) {
                    fs::remove_file(leaf).map_err(io_at(leaf))?;
                }
                let params = authority_params("stanchion-ca", OffsetDateTime::now_utc(), AUTHORITY_LIFE);
                let signed = params.self_signed(&read_or_create_key(&key_file)?).map_err(at(&certificate))?;
                write(&certificate, &signed.pem(), 0o644)?;
            }
        }
        let signing_key = self.file("sa.key");
        if !signing_key.exists() {
            if was_used {
                tracing::warn!(file = %signing_key.display(), "creating a new signing key for existing data; earlier service account tokens stop working");
            }
            read_or_create_key(&signing_key)?;
        }
        match self.renew(names) {
            Err(error) if has_issued && error.is_disk_full() => {
                tracing::error!(%error, "failed to renew certificates; using the existing ones");
                Ok(())
            }
            result => result,
        }
    }

    /// Issues the serving and admin certificates if they are missing or expire soon, or if one of the host names and
    /// addresses in `names` is not covered.
    pub fn renew(&self, names: &[String]) -> Result<(), PkiError> {
        let (now, authority) = (OffsetDateTime::now_utc(), self.authority()?);
        if !self.is_fresh("server", now, names) {
            self.issue(
                "server",
                server_params("kube-apiserver", now, LIFE, names).map_err(at(&self.file("server.crt")))?,
                &authority,
            )?;
        }
        if !self.is_fresh("admin", now, &[]) {
            self.issue("admin", client_params("kubernetes-admin", Some(apiserver::auth::MASTERS), now), &authority)?;
        }
        let mut issued = COMPONENTS.into_iter().filter(|name| self.file(&format!("{name}.crt")).exists());
        issued.try_for_each(|name| self.ensure_component(name))
    }

    /// Issues `NAME.crt` for the user `system:NAME`, if it is missing or expires soon.
    pub fn ensure_component(&self, name: &str) -> Result<(), PkiError> {
        let now = OffsetDateTime::now_utc();
        if self.is_fresh(name, now, &[]) {
            return Ok(());
        }
        self.issue(name, client_params(&format!("system:{name}"), None, now), &self.authority()?)
    }

    /// Issues `routes/NAMESPACE/NAME/tls.crt` for the local process that serves a Service, if it is missing or expires soon.
    pub fn ensure_route(&self, route: &Route) -> Result<(), PkiError> {
        let directory = format!("routes/{}/{}", route.namespace, route.name);
        let (name, hosts, now) = (format!("{directory}/tls"), [route.host_name()], OffsetDateTime::now_utc());
        if self.is_fresh(&name, now, &hosts) {
            return Ok(());
        }
        let directory = self.file(&directory);
        durable::create_dir(&directory).map_err(io_at(&directory))?;
        self.issue(&name, server_params(&route.name, now, LIFE, &hosts).map_err(at(&directory))?, &self.authority()?)
    }

    /// Returns the CA that signs: the certificate in the bundle `ca.crt` that belongs to `ca.key`.
    pub fn ca(&self) -> Result<Ca, PkiError> {
        Ca::read(self.file("ca.crt"), self.file("ca.key"))
    }

    /// Returns the CA of the front proxy. It is created if it is missing, and renewed with the same key before it expires.
    pub fn front_proxy_ca(&self) -> Result<Ca, PkiError> {
        let (file, key_file, now) =
            (self.file("front-proxy-ca.crt"), self.file("front-proxy-ca.key"), OffsetDateTime::now_utc());
        if file.exists() && key_file.exists() {
            let ca = Ca::read(file.clone(), key_file.clone())?;
            if invalidity(&ca.certificate, now).is_none() && ca.certificate.not_after - now > AUTHORITY_WARNING {
                return Ok(ca);
            }
        }
        let key = read_or_create_key(&key_file)?;
        let signed = authority_params("front-proxy-ca", now, AUTHORITY_LIFE).self_signed(&key).map_err(at(&file))?;
        let kept = if self.is_rotating()? && file.exists() { Certificate::all(&read(&file)?) } else { Vec::new() };
        let others = kept.iter().filter(|other| !other.is_of(&key)).map(Certificate::pem);
        write(&file, &others.chain([signed.pem()]).collect::<String>(), 0o644)?;
        Ca::read(file, key_file)
    }

    /// Fails if a key that a start would create exists, but is unusable. Changes nothing.
    pub fn check_replaceable_keys(&self) -> Result<(), PkiError> {
        let [proxy, proxy_key] = ["front-proxy-ca.crt", "front-proxy-ca.key"].map(|name| self.file(name));
        let leaf_keys = LEAVES.map(|name| self.file(name).with_extension("key"));
        for file in leaf_keys.iter().chain([&proxy_key]).filter(|file| file.exists()) {
            PrivateKeyDer::from_pem_slice(read(file)?.as_bytes()).map_err(|_| PkiError::Replaceable(file.clone()))?;
        }
        if proxy.exists() && proxy_key.exists() {
            Ca::read(proxy, proxy_key)?;
        }
        self.is_rotating().map(drop)
    }

    fn authority(&self) -> Result<Issuer<'static, KeyPair>, PkiError> {
        self.ca()?.issuer()
    }

    /// The key that signs the tokens of service accounts, in PKCS #8 form. It is made once and never renewed: tokens that
    /// are out are good for their time.
    pub fn service_account_key(&self) -> Result<Vec<u8>, PkiError> {
        Ok(read_or_create_key(&self.file("sa.key"))?.serialize_der())
    }

    fn issue(&self, name: &str, params: CertificateParams, authority: &Issuer<'_, KeyPair>) -> Result<(), PkiError> {
        let (file, key_file) = (self.file(&format!("{name}.crt")), self.file(&format!("{name}.key")));
        let key = key(&key_file)?;
        let certificate = params.signed_by(&key, authority).map_err(at(&file))?;
        // A full disk must not leave a new key beside the old certificate.
        let (staged, renews) = (stage(&file, &certificate.pem(), 0o644)?, file.exists());
        write(&key_file, &key.serialize_pem(), 0o600)?;
        staged.commit().map_err(io_at(&file))?;
        if renews {
            tracing::warn!(file = %file.display(), "replaced a certificate that was expiring or no longer matched");
        }
        Ok(())
    }

    fn is_fresh(&self, name: &str, now: OffsetDateTime, names: &[String]) -> bool {
        let (file, key_file) = (self.file(&format!("{name}.crt")), self.file(&format!("{name}.key")));
        let Ok(text) = fs::read(&file) else { return false };
        let Ok((_, pem)) = x509_parser::pem::parse_x509_pem(&text) else { return false };
        let Ok(certificate) = pem.parse_x509() else { return false };
        let ends = certificate.validity().not_after.to_datetime();
        let held = names_of(&certificate);
        // The clock may have been ahead when the certificate was issued.
        let has_begun = certificate.validity().not_before.to_datetime() <= now;
        // A crash during renewal can leave the new key with the old certificate.
        let own = &certificate.subject_pki.subject_public_key.data;
        let matches = |key: String| KeyPair::from_pem(&key).map_or(true, |key| **own == *key.public_key_raw());
        let is_usable = read(&key_file).is_ok_and(matches) && names.iter().all(|n| held.contains(n));
        is_usable
            && has_begun
            && ends - now > RENEW_BEFORE
            && self.ca().is_ok_and(|ca| ca.certificate.has_issued(&certificate))
    }
}

fn key(file: &Path) -> Result<KeyPair, PkiError> {
    KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256).map_err(at(file))
}

fn at(path: &Path) -> impl FnOnce(rcgen::Error) -> PkiError {
    let path = path.to_owned();
    move |source| PkiError::Certificate { path, source }
}

fn client_params(user: &str, group: Option<&str>, now: OffsetDateTime) -> CertificateParams {
    let mut params = params(user, group, now, LIFE);
    params.key_usages = vec![KeyUsagePurpose::DigitalSignature];
    params.extended_key_usages = vec![ExtendedKeyUsagePurpose::ClientAuth];
    params.use_authority_key_identifier_extension = true;
    params
}

/// The text of a file.
pub fn read(path: &Path) -> Result<String, PkiError> {
    fs::read_to_string(path).map_err(|source| PkiError::File { path: path.to_owned(), source })
}

/// Writes a file atomically and durably.
pub fn write(path: &Path, text: &str, mode: u32) -> Result<(), PkiError> {
    stage(path, text, mode)?.commit().map_err(io_at(path))
}

fn stage(path: &Path, text: &str, mode: u32) -> Result<AtomicFile, PkiError> {
    let mut file = AtomicFile::create(path, mode).map_err(io_at(path))?;
    file.write_all(text.as_bytes()).map_err(io_at(path))?;
    Ok(file)
}

fn read_or_create_key(file: &Path) -> Result<KeyPair, PkiError> {
    // A dangling link, for example to a volume that is not mounted, is an error and not a missing key.
    if !file.exists() && !file.is_symlink() {
        write(file, &key(file)?.serialize_pem(), 0o600)?;
    }
    read_key(file)
}

fn read_key(file: &Path) -> Result<KeyPair, PkiError> {
    formats::parse_key(&read(file)?).map_err(at(file))
}

fn io_at(path: &Path) -> impl FnOnce(std::io::Error) -> PkiError {
    move |source| PkiError::File { path: path.to_owned(), source }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn certificates_are_made_once_and_again_for_a_new_name() {
        let dir = tempfile::tempdir().unwrap();
        let pki = Pki { folder: dir.path().join("pki") };
        let names = vec!["localhost".to_owned(), "127.0.0.1".to_owned()];
        pki.ensure(&names).unwrap();
        let (first, admin) = (read(&pki.file("server.crt")).unwrap(), read(&pki.file("admin.crt")).unwrap());
        pki.ensure(&names).unwrap();
        assert_eq!(read(&pki.file("server.crt")).unwrap(), first);
        pki.ensure(&["localhost".to_owned(), "other.example.com".to_owned()]).unwrap();
        assert_ne!(read(&pki.file("server.crt")).unwrap(), first);
        assert_eq!(read(&pki.file("admin.crt")).unwrap(), admin);
    }

    #[test]
    fn a_certificate_from_a_clock_that_was_ahead_is_replaced() {
        let dir = tempfile::tempdir().unwrap();
        let pki = Pki { folder: dir.path().to_owned() };
        pki.ensure(&[]).unwrap();
        let now = OffsetDateTime::now_utc();
        pki.issue("admin", client_params("admin", None, now + Duration::days(340)), &pki.authority().unwrap()).unwrap();
        pki.renew(&[]).unwrap();
        assert!(Certificate::all(&read(&pki.file("admin.crt")).unwrap())[0].not_before <= now);
    }

    #[test]
    fn keys_are_for_their_owner_only() {
        use std::os::unix::fs::PermissionsExt;
        let dir = tempfile::tempdir().unwrap();
        let pki = Pki { folder: dir.path().to_owned() };
        pki.ensure(&["localhost".to_owned()]).unwrap();
        pki.service_account_key().unwrap();
        for name in ["ca.key", "server.key", "admin.key", "sa.key"] {
            assert_eq!(fs::metadata(pki.file(name)).unwrap().permissions().mode() & 0o777, 0o600);
        }
    }

    #[test]
    fn a_damaged_authority_is_named() {
        let dir = tempfile::tempdir().unwrap();
        let pki = Pki { folder: dir.path().to_owned() };
        pki.ensure(&["localhost".to_owned()]).unwrap();
        fs::write(pki.file("ca.key"), "nonsense").unwrap();
        assert!(pki.ensure(&["localhost".to_owned()]).unwrap_err().to_string().contains("ca.key: "));
    }

    #[test]
    fn an_authority_with_the_key_of_another_is_refused() {
        let dirs = [tempfile::tempdir().unwrap(), tempfile::tempdir().unwrap()];
        let [pki, other] = dirs.each_ref().map(|dir| Pki { folder: dir.path().to_owned() });
        for pki in [&pki, &other] {
            pki.ensure(&["localhost".to_owned()]).unwrap();
        }
        fs::copy(other.file("ca.key"), pki.file("ca.key")).unwrap();
        let error = pki.ensure(&["localhost".to_owned()]).unwrap_err().to_string();
        let (key, certificate) = (pki.file("ca.key"), pki.file("ca.crt"));
        assert!(
            error.starts_with(&format!("{} is not the key of {}: ", key.display(), certificate.display())),
            "{error}"
        );
    }

    #[test]
    fn half_a_ca_is_rejected_and_left_alone() {
        for (missing, present) in [("ca.key", "ca.crt"), ("ca.crt", "ca.key")] {
            let dir = tempfile::tempdir().unwrap();
            let pki = Pki { folder: dir.path().join("pki") };
            pki.ensure(&[]).unwrap();
            let before = read(&pki.file(present)).unwrap();
            fs::remove_file(pki.file(missing)).unwrap();
            assert!(matches!(pki.ensure(&[]), Err(PkiError::Incomplete { .. })));
            assert_eq!(read(&pki.file(present)).unwrap(), before);
            fs::remove_file(pki.file(present)).unwrap();
            assert!(pki.renew(&[]).is_err(), "a running server never creates a CA");
        }
    }

    #[test]
    fn the_certificates_of_a_discarded_ca_are_replaced() {
        let dir = tempfile::tempdir().unwrap();
        let [pki, other] = ["own", "other"].map(|name| Pki { folder: dir.path().join(name) });
        pki.ensure(&[]).unwrap();
        other.ensure(&[]).unwrap();
        for name in ["ca.crt", "ca.key"] {
            fs::copy(other.file(name), pki.file(name)).unwrap();
        }
        let fresh = || ["server", "admin"].map(|name| pki.is_fresh(name, OffsetDateTime::now_utc(), &[]));
        assert_eq!(fresh(), [false; 2]);
        pki.ensure(&[]).unwrap();
        assert_eq!(fresh(), [true; 2]);
    }
}
