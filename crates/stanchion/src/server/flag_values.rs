//! Parsing of flag values and of the files that flags name.

use super::Error;
use rustls::sign::CertifiedKey;
use rustls_pki_types::{CertificateDer, PrivateKeyDer, pem::PemObject};
use std::path::{Path, PathBuf};

/// A flag cannot be applied.
#[derive(Debug, thiserror::Error)]
pub enum FlagError {
    /// A file cannot be read or parsed.
    #[error("failed to load --{flag} {}: {source}", path.display())]
    File { flag: &'static str, path: PathBuf, source: Error },
    /// A value is invalid, or conflicts with another flag.
    #[error("invalid --{0}: {1}")]
    Value(&'static str, String),
}

/// Reads and parses the file that a flag names.
pub fn load<T, E: Into<Error>>(
    flag: &'static str,
    path: &Path,
    parse: impl FnOnce(&[u8]) -> Result<T, E>,
) -> Result<T, FlagError> {
    let loaded = std::fs::read(path).map_err(Error::from).and_then(|bytes| parse(&bytes).map_err(Into::into));
    loaded.map_err(|source| FlagError::File { flag, path: path.to_owned(), source })
}

/// Loads a client certificate and its key. Each is given as a flag and its file.
pub fn load_identity(
    certificate: (&'static str, &Path),
    key: (&'static str, &Path),
) -> Result<CertifiedKey, FlagError> {
    let key = load(key.0, key.1, PrivateKeyDer::from_pem_slice)?;
    load(certificate.0, certificate.1, |pem| -> Result<_, Error> {
        let chain = CertificateDer::pem_slice_iter(pem).collect::<Result<_, _>>()?;
        Ok(CertifiedKey::from_der(chain, key, &tls_trust::ring_provider())?)
    })
}

/// Parses a boolean in any of the spellings that Go's flag parser accepts.
pub fn parse_bool(text: &str) -> Option<bool> {
    match text {
        "1" | "t" | "T" | "true" | "True" | "TRUE" => Some(true),
        "0" | "f" | "F" | "false" | "False" | "FALSE" => Some(false),
        _ => None,
    }
}

/// Parses a YAML or JSON configuration file. A second document and a key with two different values are errors.
pub fn parse_yaml(text: &[u8]) -> Result<object::Value, Error> {
    Ok(object::internal::configuration::read(text)?.value)
}
