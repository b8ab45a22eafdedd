//! Reloads the serving certificate, the client CAs and the static tokens on SIGHUP or when a file changes. Open
//! connections are not affected. The server's own certificates are renewed before they expire.

use super::authentication::ConfigFile;
use super::identity::Started;
use super::kubeconfig;
use super::pki::{self, Pki};
use super::serving_certificate::ServingCertificate;
use apiserver::auth::{StaticTokens, Tokens};
use apiserver::http::{Tls, TlsFiles, server_config};
use apiserver::internal::Route;
use std::fmt::Display;
use std::hash::{DefaultHasher, Hash, Hasher};
use std::os::unix::fs::FileTypeExt;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;
use tokio::signal::unix::Signal;

/// How often files are looked at (as upstream).
const INTERVAL: Duration = Duration::from_secs(60);

/// How often the expiry of the CA is reported.
const REPORT_INTERVAL: Duration = Duration::from_secs(24 * 3600);

/// The files, and the components that use them.
pub(super) struct Reload {
    /// Decides whether changed keys belong to this cluster.
    pub identity: Started,
    /// The server's own certificates, and the names that its certificate has to have.
    pub pki: Pki,
    /// The names that the server's own certificate has to have.
    pub names: Vec<String>,
    /// The routes that have a serving certificate.
    pub routes: Vec<Route>,
    /// The file of `--authentication-config`.
    pub authentication: Option<ConfigFile>,
    /// The files of the TLS side.
    pub files: TlsFiles,
    /// The TLS side.
    pub tls: Arc<Tls>,
    /// The certificate that `tls` presents.
    pub certificate: ServingCertificate,
    /// The file of static tokens.
    pub token_file: Option<PathBuf>,
    /// The tokens that are accepted.
    pub tokens: Arc<Tokens>,
    /// The administrator's kubeconfig, and the URL in it.
    pub kubeconfig: (PathBuf, String),
}

/// Digests of the files that are in use.
pub(super) struct Digests {
    tls: u64,
    tokens: u64,
    administrator: u64,
    /// `None` until the first reload, which applies the file in any case.
    authentication: Option<u64>,
}

impl Digests {
    /// Reads the files. Call it before they are loaded, so that a change in between causes a reload.
    pub fn read(pki: &Pki, files: &TlsFiles, token_file: Option<&PathBuf>) -> Self {
        let tls = [&files.certificate, &files.key].into_iter().chain(&files.client_authorities);
        Digests {
            tls: digest(tls),
            tokens: digest(token_file),
            authentication: None,
            administrator: digest([&pki.file("admin.crt"), &files.certificate]),
        }
    }
}

impl Reload {
    /// Reloads the files that differ from `loaded`, periodically and on SIGHUP.
    pub(super) async fn run(self, mut loaded: Digests, mut hangup: Signal) {
        let mut reports = tokio::time::interval_at(tokio::time::Instant::now() + REPORT_INTERVAL, REPORT_INTERVAL);
        loop {
            tokio::select! {
                _ = reports.tick() => {
                    self.pki.ca().iter().for_each(|ca| pki::report_expiry(&ca.certificate));
                    continue;
                }
                _ = hangup.recv() => tracing::info!("reloading certificates and tokens"),
                () = tokio::time::sleep(INTERVAL) => {}
            }
            self.renew(&mut loaded);
        }
    }

    /// Loads the changed files. An invalid one leaves the previous version in use, and is read again the next time.
    fn renew(&self, loaded: &mut Digests) {
        let check_keys = || self.identity.check(&self.pki, &self.tokens);
        let issue = |()| {
            self.pki.renew(&self.names)?;
            Ok(self.routes.iter().try_for_each(|route| self.pki.ensure_route(route))?)
        };
        if let Err(error) = check_keys().and_then(issue) {
            kept("the server's own certificates", &error);
        }
        if let Some(file) = &self.authentication {
            let now = Some(digest([&file.path]));
            // A pipe can be read only once.
            match (now != loaded.authentication && file.path.is_file()).then(|| file.apply(&self.tokens)) {
                Some(Err(error)) => kept("the authentication configuration", &error),
                _ => loaded.authentication = now,
            }
        }
        let now = Digests::read(&self.pki, &self.files, self.token_file.as_ref());
        if now.tls != loaded.tls {
            // The check comes last, so that it sees any file that was replaced in between.
            match server_config(&self.files).map_err(Into::into).and_then(|config| check_keys().map(|()| config)) {
                Ok(config) => {
                    self.tls.replace(config);
                    self.certificate.loaded(&self.files.certificate);
                    loaded.tls = now.tls;
                    tracing::info!("reloaded the TLS certificates");
                }
                Err(error) => kept("the certificates", &error),
            }
        }
        if let Some(file) = self.token_file.as_ref().filter(|_| now.tokens != loaded.tokens) {
            match static_tokens(file) {
                Ok(tokens) => {
                    self.tokens.fixed.replace(tokens);
                    loaded.tokens = now.tokens;
                    tracing::info!("reloaded the token file");
                }
                Err(error) => kept("the tokens", &error),
            }
        }
        if now.administrator != loaded.administrator {
            let (file, url) = &self.kubeconfig;
            let write = |()| Ok(kubeconfig::write_admin_eventually(file, url, &self.pki, &self.files.certificate)?);
            match check_keys().and_then(write) {
                Ok(()) => loaded.administrator = now.administrator,
                Err(error) => kept("the administrator's kubeconfig", &error),
            }
        }
    }
}

fn kept(what: &str, error: &dyn Display) {
    tracing::error!(%error, "failed to reload {what}; the previous version stays in use");
}

/// The static tokens of a file.
pub fn static_tokens(file: &Path) -> Result<StaticTokens, String> {
    let name = file.display().to_string();
    let bytes = std::fs::read(file).map_err(|e| format!("{name}: {e}"))?;
    let text = object::yaml::decode(&bytes).map_err(|_| format!("{name}: the file must be UTF-8 or UTF-16 text"))?;
    StaticTokens::parse(&text, &name).map_err(|e| e.to_string())
}

/// Returns a digest of files. An unreadable file counts as empty. A pipe is skipped, because reading would drain it.
fn digest<'f>(files: impl IntoIterator<Item = &'f PathBuf>) -> u64 {
    let mut hasher = DefaultHasher::new();
    for file in files.into_iter().filter(|file| !file.metadata().is_ok_and(|it| it.file_type().is_fifo())) {
        std::fs::read(file).unwrap_or_default().hash(&mut hasher);
    }
    hasher.finish()
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::io::Write;
    use std::os::fd::AsRawFd;

    #[test]
    fn a_digest_leaves_a_pipe_unread() {
        let (reader, mut writer) = std::io::pipe().unwrap();
        writer.write_all(b"token").unwrap();
        drop(writer);
        digest([&PathBuf::from(format!("/dev/fd/{}", reader.as_raw_fd()))]);
        assert_eq!(std::io::read_to_string(reader).unwrap(), "token");
    }
}
