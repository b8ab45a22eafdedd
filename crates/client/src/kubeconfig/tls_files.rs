//! The files from which a kubeconfig's certificates were read.

use super::{ConfigError, Kubeconfig, read};
use std::path::PathBuf;

/// The paths of the CA bundle, the client certificate and its key. Inline data has no path.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct TlsFiles {
    pub(super) authority: Option<PathBuf>,
    pub(super) certificate: Option<PathBuf>,
    pub(super) key: Option<PathBuf>,
}

impl TlsFiles {
    /// Returns `config` with the current content of the files, or `None` if nothing changed.
    ///
    /// # Errors
    ///
    /// A file is missing, empty or invalid, or the key does not match, as happens midway through a rotation.
    pub(crate) fn reload(&self, config: &Kubeconfig) -> Result<Option<Kubeconfig>, ConfigError> {
        let mut next = config.clone();
        let mut is_changed = false;
        for (path, content) in [
            (&self.authority, &mut next.authority),
            (&self.certificate, &mut next.certificate),
            (&self.key, &mut next.key),
        ] {
            let Some(path) = path else { continue };
            let current = read(path)?;
            // Accepting an empty file would mean trusting the system's roots, or connecting anonymously.
            if current.trim_ascii().is_empty() && current != *content {
                return Err(ConfigError::Tls(format!("{} is empty", path.display())));
            }
            is_changed |= current != *content;
            *content = current;
        }
        if is_changed { next.tls().map(|_| Some(next)) } else { Ok(None) }
    }
}
