//! Finds the CRDs that a project keeps outside its kustomization, such as those of other products for its tests.

use crate::scenario::{self, Manifest};
use object::Value;
use std::collections::VecDeque;
use std::fs;
use std::path::{Path, PathBuf};

const KIND: &str = "CustomResourceDefinition";

/// Returns the CRDs below `root` that `manifests` lack, although one of their roles names the resource. Each comes with
/// its file. Of several copies, the one nearest to `root` is used.
pub(super) fn missing(root: &Path, manifests: &[&Manifest]) -> Vec<(PathBuf, Manifest)> {
    let mut found: Vec<(PathBuf, Manifest)> = Vec::new();
    for path in yaml_files(root) {
        let Some(text) = fs::read_to_string(&path).ok().filter(|text| text.contains(KIND)) else { continue };
        // A file that cannot be parsed is probably a template.
        for mut crd in scenario::parse(&path, text.as_bytes()).unwrap_or_default() {
            let mut known = manifests.iter().copied().chain(found.iter().map(|(_, earlier)| earlier));
            if crd.id.kind == KIND
                && crd.object.str_at(&["apiVersion"]) == Some("apiextensions.k8s.io/v1")
                && manifests.iter().any(|role| names_resource(role, &crd))
                && !known.any(|manifest| manifest.declares(&crd.id))
            {
                // The product that converts its versions does not run here.
                crd.object.remove_at(&["spec", "conversion"]);
                found.push((path.strip_prefix(root).unwrap_or(&path).to_owned(), crd));
            }
        }
    }
    found
}

/// Returns whether a manifest is a role with a rule for the resource of a CRD. A rule for every group names none.
fn names_resource(role: &Manifest, crd: &Manifest) -> bool {
    let Some((plural, group)) = crd.id.name.split_once('.') else { return false };
    let has = |rule: &Value, key: &str, name: &str| list(rule, key).iter().any(|item| item.as_str() == Some(name));
    let is_match =
        |rule: &Value| has(rule, "apiGroups", group) && (has(rule, "resources", plural) || has(rule, "resources", "*"));
    matches!(role.id.builtin_kind(), "Role" | "ClusterRole") && list(&role.object, "rules").iter().any(is_match)
}

fn list<'a>(object: &'a Value, key: &str) -> &'a [Value] {
    object.get(key).and_then(Value::as_array).unwrap_or_default()
}

/// Returns the YAML files below a directory, level by level, without hidden ones and without following links.
fn yaml_files(root: &Path) -> Vec<PathBuf> {
    let mut files = Vec::new();
    let mut directories = VecDeque::from([root.to_owned()]);
    while let Some(directory) = directories.pop_front() {
        let mut entries: Vec<_> = fs::read_dir(directory).into_iter().flatten().flatten().collect();
        entries.retain(|entry| !entry.file_name().as_encoded_bytes().starts_with(b"."));
        entries.sort_by_key(fs::DirEntry::file_name);
        for entry in entries {
            let path = entry.path();
            let is_yaml = path.extension().is_some_and(|extension| extension == "yaml" || extension == "yml");
            match entry.file_type() {
                Ok(kind) if kind.is_dir() => directories.push_back(path),
                Ok(kind) if kind.is_file() && is_yaml => files.push(path),
                _ => {}
            }
        }
    }
    files
}

#[cfg(test)]
mod tests {
    use super::*;

    fn crd(name: &str) -> String {
        format!("{{apiVersion: apiextensions.k8s.io/v1, kind: {KIND}, metadata: {{name: {name}}}}}")
    }

    #[test]
    fn only_the_missing_crds_that_a_role_names_are_added() {
        let root = tempfile::tempdir().unwrap();
        for (path, text) in [
            ("config/own.yaml", crd("dbs.a.io")),
            ("test/monitors.yaml", crd("monitors.b.io")),
            ("a/copy/monitors.yaml", crd("monitors.b.io")),
            ("test/probes.yaml", crd("probes.b.io")),
            ("test/routes.yml", crd("routes.c.io")),
            ("test/unused.yaml", crd("issuers.d.io")),
            (".cache/gateways.yaml", crd("gateways.c.io")),
            ("chart.yaml", format!("{{{{- if .Values.crds }}}}\n{}", crd("listeners.c.io"))),
        ] {
            let path = root.path().join(path);
            fs::create_dir_all(path.parent().unwrap()).unwrap();
            fs::write(path, text).unwrap();
        }
        let role = Manifest::of(
            "{apiVersion: rbac.authorization.k8s.io/v1, kind: ClusterRole, metadata: {name: manager}, rules: [
                {apiGroups: [a.io, b.io], resources: [dbs, monitors]}, {apiGroups: [c.io, '*'], resources: ['*']}]}",
        );
        let found = missing(root.path(), &[&role, &Manifest::of(&crd("dbs.a.io"))]);
        let paths: Vec<_> = found.iter().map(|(path, _)| path.to_str().unwrap()).collect();
        assert_eq!(paths, ["test/monitors.yaml", "test/routes.yml"]);
    }
}
