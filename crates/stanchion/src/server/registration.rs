//! The entry that makes a test server visible to `stanchion envtest list`.

use crate::test_servers::{Registration, Registry, RegistryError};
use object::internal::version;
use object::{Value, map};
use std::path::Path;

/// Registers this server. A failure does not keep it from serving.
pub(super) fn register(url: &str, kubeconfig: &Path, trace: Option<&Path>) -> Option<Registration> {
    let absolute = |path: &Path| Some(std::path::absolute(path).ok()?.display().to_string());
    let entry = map! {
        "pid" => i64::from(std::process::id()),
        "url" => url,
        "kubeconfig" => absolute(kubeconfig),
        "kubernetesVersion" => version::selected().to_string(),
        "startTime" => format!("{:.0}", jiff::Timestamp::now()),
        "traceDirectory" => trace.and_then(absolute),
        "workingDirectory" => std::env::current_dir().ok().and_then(|path| absolute(&path)),
        "parent" => parent(),
    };
    match Registry::open().and_then(|registry| registry.register(&entry.into())) {
        Ok(registration) => return Some(registration),
        Err(error @ RegistryError::NotPrivate(_)) => tracing::warn!("failed to register the test server: {error}"),
        // A container often has no writable /tmp.
        Err(error) => tracing::debug!("failed to register the test server: {error}"),
    }
    None
}

/// Describes the process that started this one. Its arguments are left out, because they can contain credentials.
fn parent() -> Value {
    let pid = std::os::unix::process::parent_id();
    let program = std::fs::read_link(format!("/proc/{pid}/exe")).ok();
    let name = program.as_deref().and_then(Path::file_name).map(|name| name.display().to_string());
    map! { "pid" => i64::from(pid), "name" => name }.into()
}
