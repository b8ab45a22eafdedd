//! Finds, parses and merges kubeconfig files by kubectl's rules.

use super::ConfigError;
use super::model::File;
use object::{Value, json, yaml};
use std::path::{Path, PathBuf};

/// Returns the existing files of `KUBECONFIG`, or else `~/.kube/config`.
pub(super) fn default_paths() -> Vec<PathBuf> {
    let mut paths: Vec<PathBuf> = match std::env::var_os("KUBECONFIG").filter(|list| !list.is_empty()) {
        Some(list) => std::env::split_paths(&list).collect(),
        None => std::env::home_dir().map(|home| home.join(".kube/config")).into_iter().collect(),
    };
    // An inaccessible file is reported when it is read; skipping it could select another cluster.
    paths.retain(|path| path.try_exists().unwrap_or(true));
    paths
}

/// Merges files. The first one to define a name, or the current context, takes precedence.
pub(super) fn merge(paths: &[PathBuf]) -> Result<File, ConfigError> {
    paths.iter().try_fold(File::default(), |merged, path| {
        let text = std::fs::read(path).map_err(ConfigError::reading(path))?;
        let file = parse(&text, path.parent().unwrap_or(Path::new("")));
        let merged = file.and_then(|file| merged.merge(file));
        merged.map_err(|cause| ConfigError::Parse { path: path.clone(), cause })
    })
}

fn parse(text: &[u8], directory: &Path) -> Result<File, String> {
    let mut value = yaml::parse(text)?;
    if value.is_null() {
        return Ok(File::default());
    }
    normalize(&mut value, directory);
    serde_json::from_slice(&json::to_vec(&value)).map_err(|error| {
        // The position is not one in the file, and the offending value may be a credential.
        let message = error.to_string();
        let message = message.rsplit_once(" at line ").map_or(&*message, |(message, _)| message);
        match message.rsplit_once(", expected ") {
            Some((_, expected)) => format!("a field has an invalid value: expected {expected}"),
            None => message.to_owned(),
        }
    })
}

/// Removes empty optional strings, and resolves paths against the directory of the file.
fn normalize(value: &mut Value, directory: &Path) {
    match value {
        Value::Array(items) => items.iter_mut().for_each(|item| normalize(item, directory)),
        Value::Object(fields) => fields.retain(|key, field| {
            let is_path = matches!(key, "certificate-authority" | "client-certificate" | "client-key" | "tokenFile");
            match field.as_str() {
                Some("") => return matches!(key, "name" | "cluster"),
                Some(path) if is_path || key == "command" && path.contains('/') => {
                    *field = directory.join(path).to_string_lossy().as_ref().into();
                }
                _ if matches!(key, "extensions" | "config" | "env" | "as-user-extra") => {}
                _ => normalize(field, directory),
            }
            true
        }),
        _ => {}
    }
}
