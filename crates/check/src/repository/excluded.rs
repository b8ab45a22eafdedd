//! Finds the deployers in excluded files. An exclusion does not keep a cluster from running them.

use super::{cache, deploying_tool};
use crate::input::{file, files};
use object::json;
use std::path::Path;

/// Returns a digest of each deployer in a file. A template that mentions Flux or Argo CD counts as one deployer, and so
/// does each file at the top of its chart, which may have its values.
pub(super) fn deployers(path: &Path) -> Vec<String> {
    if !files::has_extension(path, &["yaml", "yml", "json"]) || !path.is_file() {
        return Vec::new();
    }
    let content = std::fs::read_to_string(path).unwrap_or_default();
    let whole = |counts: bool| Vec::from_iter(counts.then(|| cache::digest(content.as_bytes())));
    if path.with_file_name("Chart.yaml").is_file() {
        return whole(super::standalone::is_generator(&path.with_file_name("")));
    }
    if !content.contains("fluxcd.io/") && !content.contains("argoproj.io/") {
        return Vec::new();
    }
    let Ok(manifests) = file::output("", content.as_bytes()) else { return whole(true) };
    let deployers = manifests.iter().filter(|manifest| deploying_tool(&manifest.value).is_some());
    deployers.map(|manifest| cache::digest(&json::to_vec(&manifest.value))).collect()
}
