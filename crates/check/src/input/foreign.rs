//! Recognizes the files in a directory that belong to other tools.

use super::files::name;
use super::type_of;
use crate::sops::is_encrypted;
use object::{Value, yaml};
use std::path::Path;

/// The API groups of configuration files that look like objects, but that no cluster serves.
const TOOL_GROUPS: [&str; 14] = [
    "apiserver.k8s.io",
    "audit.k8s.io",
    "backstage.io",
    "builtin",
    "ctlptl.dev",
    "eksctl.io",
    "k0sctl.k0sproject.io",
    "k3d.io",
    "kind.x-k8s.io",
    "kpt.dev",
    "kubeadm.k8s.io",
    "scorecard.operatorframework.io",
    "skaffold",
    "viaduct.ai",
];

/// Returns whether a file that cannot be parsed was probably meant as a manifest.
pub(super) fn mentions_type(text: &str) -> bool {
    text.contains("apiVersion") || text.lines().any(|line| line.starts_with("kind:"))
}

/// Returns whether a text is YAML apart from the actions of a Go or Jinja template.
pub(super) fn is_template(text: &str) -> bool {
    // Prometheus's templates, which a manifest must quote, use these variables without declaring them.
    let is_undeclared = |name: &&str| {
        text.contains(name)
            && !text.lines().filter_map(|line| line.split_once(":=")).any(|(left, _)| left.contains(name))
    };
    if !text.contains("{{") && !text.contains("{%") || ["$labels", "$value"].iter().any(is_undeclared) {
        return false;
    }
    let statements = text.lines().filter(|line| !["{{", "{%"].iter().any(|start| line.trim_start().starts_with(start)));
    let without_actions = statements.map(|line| match line.find("{{").zip(line.rfind("}}")) {
        Some((start, end)) if start < end => format!("{}x{}\n", &line[..start], &line[end + 2..]),
        _ => format!("{line}\n"),
    });
    yaml::documents(without_actions.collect::<String>().as_bytes()).is_ok()
}

/// Returns why a file with these documents is not meant for an API server.
pub(super) fn reason<'a>(path: &Path, documents: impl Iterator<Item = &'a Value>) -> Option<String> {
    if is_kubeadm_patch(path) {
        return Some("a patch for kubeadm".to_owned());
    }
    let mut reason = "not a Kubernetes manifest".to_owned();
    for document in documents.filter(|document| resembles_object(document)) {
        let (version, kind) = (document.str_at(&["apiVersion"]).unwrap_or_default(), type_of(document).2);
        reason = match document {
            _ if is_encrypted(kind) => "SOPS has encrypted the whole file".to_owned(),
            _ if is_tool_configuration(document) => format!("{kind} in {version} is the configuration of another tool"),
            _ => return None,
        };
    }
    Some(reason)
}

/// kubeadm finds the patches of a static Pod by their file names.
fn is_kubeadm_patch(path: &Path) -> bool {
    let targets = ["etcd", "kube-apiserver", "kube-controller-manager", "kube-scheduler"];
    let target = name(path).split(['.', '+']).next().unwrap_or_default().trim_end_matches(|c: char| c.is_ascii_digit());
    targets.contains(&target) && path.parent().is_some_and(|directory| name(directory).contains("patches"))
}

/// Helm values often have one of these keys; a manifest with a mistake still has two.
fn resembles_object(value: &Value) -> bool {
    ["apiVersion", "kind", "metadata", "spec"].iter().filter(|key| value.get(key).is_some()).count() >= 2
        || value.as_array().is_some_and(|items| items.iter().any(resembles_object))
}

pub(crate) fn is_tool_configuration(document: &Value) -> bool {
    match type_of(document) {
        ("", "v1", "Config") => true,
        // Talos and several linters use a bare version. The core group has only v1.
        ("", version, kind) if !["", "v1"].contains(&version) => {
            document.metadata().is_none() && !kinds::resources().any(|resource| resource.kind == kind)
        }
        (group, ..) => TOOL_GROUPS.contains(&group) || group.ends_with(".config.k8s.io"),
    }
}
