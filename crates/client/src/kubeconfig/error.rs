//! Errors of loading a kubeconfig and obtaining credentials.

use std::path::{Path, PathBuf};

/// Why a kubeconfig cannot be used. Messages never contain credentials.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum ConfigError {
    /// The kubeconfig, or a file that it refers to, cannot be read.
    #[error("failed to read {}: {source}", path.display())]
    Read {
        /// The file.
        path: PathBuf,
        /// The cause.
        source: std::io::Error,
    },
    /// A file is not a kubeconfig.
    #[error("failed to parse {}: {cause}", path.display())]
    Parse {
        /// The file.
        path: PathBuf,
        /// The cause.
        cause: String,
    },
    /// There is no kubeconfig, and the process does not run in a Pod.
    #[error("no kubeconfig found: set KUBECONFIG or use --kubeconfig")]
    NotFound,
    /// The selected context is incomplete, contradictory or not supported.
    #[error("invalid kubeconfig: {0}")]
    Invalid(String),
    /// A certificate or key is not usable.
    #[error("failed to configure TLS: {0}")]
    Tls(String),
    /// The credential plugin failed.
    #[error("failed to get credentials: {0}")]
    Plugin(String),
}

impl ConfigError {
    pub(crate) fn invalid(cause: impl Into<String>) -> Self {
        ConfigError::Invalid(cause.into())
    }

    pub(super) fn reading(path: &Path) -> impl FnOnce(std::io::Error) -> Self {
        move |source| ConfigError::Read { path: path.to_owned(), source }
    }
}
