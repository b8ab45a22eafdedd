//! The file names of JSON schemas, as templates with kubeconform's variables.

use object::internal::version::selected;
use std::io;
use std::path::{Path, PathBuf};

const VARIABLES: [&str; 6] =
    ["Group", "ResourceKind", "ResourceAPIVersion", "KindSuffix", "NormalizedKubernetesVersion", "StrictSuffix"];

/// The CRDs-catalog, kubeconform's default layout, one directory of it, and the output of `openapi2jsonschema.py`.
const LAYOUTS: [&str; 4] = [
    "{{.Group}}/{{.ResourceKind}}_{{.ResourceAPIVersion}}.json",
    "{{.NormalizedKubernetesVersion}}-standalone{{.StrictSuffix}}/{{.ResourceKind}}{{.KindSuffix}}.json",
    "{{.ResourceKind}}{{.KindSuffix}}.json",
    "{{.ResourceKind}}_{{.ResourceAPIVersion}}.json",
];

/// The highest patch release that is tried for `NormalizedKubernetesVersion`.
const MAX_PATCH: u8 = 20;

/// Returns the templates of the known layouts in a directory.
pub(super) fn of_directory(directory: &str) -> io::Result<impl Iterator<Item = String>> {
    std::fs::read_dir(directory)?;
    Ok(LAYOUTS.iter().map(move |layout| format!("{}/{layout}", directory.trim_end_matches('/'))))
}

/// Validates a user's template, and returns it without spaces around its variables.
pub(super) fn template(text: &str) -> Result<String, String> {
    let mut parts = text.split("{{");
    let mut template = parts.next().unwrap_or_default().to_owned();
    if let Some((directory, _)) = template.rsplit_once('/').filter(|(directory, _)| !directory.is_empty()) {
        std::fs::read_dir(directory).map_err(|error| format!("{directory}: {error}"))?;
    }
    for part in parts {
        let (variable, rest) = part.split_once("}}").ok_or("unclosed {{")?;
        let variable = variable.trim();
        if !variable.strip_prefix('.').is_some_and(|name| VARIABLES.contains(&name)) {
            return Err(format!("unknown variable {variable:?}; use .{}", VARIABLES.join(", .")));
        }
        template.extend(["{{", variable, "}}", rest]);
    }
    Ok(template)
}

/// Returns the existing files that a template names for a type. The selected Kubernetes version precedes `master`, and
/// a strict schema precedes a lenient one.
pub(super) fn files(template: &str, (group, version, kind): (&str, &str, &str)) -> Vec<PathBuf> {
    // The names come from a manifest, and must not lead to another directory.
    let is_name = |name: &&str| {
        name.starts_with(|c: char| c.is_ascii_alphanumeric())
            && name.chars().all(|c| c.is_ascii_alphanumeric() || matches!(c, '.' | '-'))
    };
    if ![group, version, kind].iter().all(is_name) {
        return Vec::new();
    }
    let suffix = format!("-{}-{version}", group.split('.').next().unwrap_or_default());
    let path = template
        .replace("{{.Group}}", group)
        .replace("{{.ResourceKind}}", &kind.to_lowercase())
        .replace("{{.ResourceAPIVersion}}", version)
        .replace("{{.KindSuffix}}", &suffix.to_lowercase());
    let releases = (0..=MAX_PATCH).rev().map(|patch| format!("v{}.{patch}", selected())).chain(["master".to_owned()]);
    let mut paths: Vec<_> =
        releases.map(|release| path.replace("{{.NormalizedKubernetesVersion}}", &release)).collect();
    paths.dedup();
    let paths = paths.iter().flat_map(|path| ["-strict", ""].map(|suffix| path.replace("{{.StrictSuffix}}", suffix)));
    let mut files: Vec<PathBuf> = paths.filter(|path| Path::new(path).exists()).map(PathBuf::from).collect();
    files.dedup();
    files
}
