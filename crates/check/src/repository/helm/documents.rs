//! Values in several YAML documents. Helm 4 merges them, but Flux and Helm 3 read only the first, even if that is empty.

use super::Release;
use crate::finding::Severity;
use crate::inventory::{Opaque, Tool};
use crate::repository::{Build, Context};
use object::{Value, yaml};

/// Returns the first document of a text, if a later one has content.
pub(super) fn first_of_several(text: &[u8]) -> Option<Value> {
    // Every rendering asks for each source, and few have a marker that can end a document.
    yaml::decode(text).ok().filter(|text| text.contains("---") || text.contains("..."))?;
    let (first, all) = yaml::parse(text).ok().zip(yaml::parse_all(text).ok())?;
    let count = all.iter().filter(|(document, _)| !document.is_null()).count();
    (count > usize::from(!first.is_null())).then_some(first)
}

/// Reports that a source of values has several documents. `is_layer` is false for the defaults of the chart, which are
/// left to the deployer's version of Helm.
pub(super) fn report(context: &Context<'_>, release: &Release, source: &str, is_layer: bool, build: &mut Build) {
    let Some(tool) = release.builder().filter(|_| context.follows_all()) else { return };
    let is_known = tool == Tool::Flux && is_layer;
    let reader = if is_known { "Flux" } else { "Helm 3" };
    let message = format!("{reader} reads only the first YAML document of {source}; merge its documents");
    build.findings.push(release.finding(context, Severity::Warning, &message));
    if !is_known {
        build.opaque(Opaque::Documents, Vec::new());
    }
}
