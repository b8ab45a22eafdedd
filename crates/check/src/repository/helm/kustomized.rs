//! The output of a chart that Helm accepts and kustomize does not. Flux passes every release through kustomize to label it.

use super::Release;
use crate::input::{Manifest, is_namespaced};
use crate::inventory::Tool;
use std::collections::HashSet;

/// Reads the objects of one release in turn.
#[derive(Default)]
pub(super) struct Reader {
    seen: HashSet<[String; 4]>,
}

impl Reader {
    /// Returns why kustomize fails on an object, which must not have its release's namespace yet.
    pub fn refusal(&mut self, release: &Release, manifest: &Manifest) -> Option<String> {
        let object = &manifest.value;
        let is_of_flux = release.builder() == Some(Tool::Flux);
        // Only recent versions of Flux pass hooks on.
        let is_skipped = is_of_flux && (manifest.is_chart_crd || object.annotation("helm.sh/hook").is_some());
        if !release.is_kustomized || is_skipped {
            return None;
        }
        let namespace = match object.namespace() {
            "default" => "",
            _ if is_namespaced(object) == Some(false) => "",
            namespace => namespace,
        };
        let version = object.str_at(&["apiVersion"]).unwrap_or_default();
        let is_new = self.seen.insert([version, manifest.kind(), namespace, object.name()].map(str::to_owned));
        let fault = match object.name() {
            _ if manifest.has_duplicate_keys() => "a duplicate key",
            // The build of a kustomization reports the others itself.
            _ if !is_of_flux => return None,
            // The server reports an object that has neither.
            "" => object.str_at(&["metadata", "generateName"]).map(|_| "an object with generateName and no name")?,
            _ if !is_new => "an object that the release has twice",
            _ => return None,
        };
        let reader = if is_of_flux { "Flux's post-renderer" } else { "kustomize" };
        Some(format!("{reader} fails on {fault}"))
    }
}
