//! How kustomize reads the output of a chart, and what it refuses. Flux passes every release through kustomize to label it.

use super::{Release, locate};
use crate::finding::Finding;
use crate::input::{Manifest, file, is_namespaced};
use crate::inventory::Tool;
use std::collections::HashSet;

/// Returns the objects in Helm's output, with the types that their values have when they are applied.
pub(super) fn objects(release: &Release, output: &[u8]) -> Result<Vec<Manifest>, Finding> {
    let direct = file::output("the output", output)?;
    if !release.is_kustomized {
        return Ok(direct);
    }
    let pairs = direct.into_iter().zip(file::output_for_kustomize("the output", output)?);
    Ok(pairs.map(|(direct, passed)| if is_passed(release, &direct) { passed } else { direct }).collect())
}

/// Returns whether kustomize reads an object. Flux applies `crds` directly, and only its recent versions pass hooks on.
fn is_passed(release: &Release, manifest: &Manifest) -> bool {
    let is_direct = || locate::is_chart_crd(manifest) || manifest.value.annotation("helm.sh/hook").is_some();
    release.is_kustomized && !(release.builder() == Some(Tool::Flux) && is_direct())
}

/// Reads the objects of one release in turn.
#[derive(Default)]
pub(super) struct Reader {
    seen: HashSet<[String; 4]>,
}

impl Reader {
    /// Returns why kustomize fails on an object, which must still be as Helm has printed it.
    pub fn refusal(&mut self, release: &Release, manifest: &Manifest) -> Option<String> {
        let object = &manifest.value;
        let is_of_flux = release.builder() == Some(Tool::Flux);
        if !is_passed(release, manifest) {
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
