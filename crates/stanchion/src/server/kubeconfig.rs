//! The administrator's kubeconfig.

use super::pki::{Pki, PkiError, read, write};
use base64::{Engine, engine::general_purpose::STANDARD};
use std::path::Path;

/// Writes a kubeconfig that reaches the server at `url` as its administrator; the credentials are inside it, so the
/// file can be copied anywhere.
pub fn write_admin(path: &Path, url: &str, pki: &Pki) -> Result<(), PkiError> {
    let data = |name: &str| read(&pki.file(name)).map(|text| STANDARD.encode(text));
    let (authority, certificate, key) = (data("ca.crt")?, data("admin.crt")?, data("admin.key")?);
    let text = format!(
        "apiVersion: v1
kind: Config
clusters:
- name: stanchion
  cluster:
    server: {url}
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
    match replace(path, &text) {
        Err(error) if error.is_disk_full() => {
            tracing::error!(%error, url, "failed to update the admin kubeconfig");
            Ok(())
        }
        result => result,
    }
}

/// Writes the file unless it is up to date. If the user has edited it, a copy is kept.
fn replace(path: &Path, text: &str) -> Result<(), PkiError> {
    if path.exists() {
        let existing = read(path)?;
        if existing == text {
            return Ok(());
        }
        let is_fixed = |line: &&str| !line.contains("-data: ") && !line.contains("server: ");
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
}
