//! Finds objects that are defined twice, where one definition would overwrite the other.

use super::fields::text;
use super::{Build, tool_of};
use crate::finding::{Diagnostic, Finding, Severity};
use crate::input::origin::Origin;
use crate::input::{Manifest, type_of};
use crate::inventory::{self, Deployer};
use std::collections::{HashMap, HashSet};
use std::sync::Arc;

/// Returns the group, kind, namespace and name of an object, unless its name is generated.
pub(super) fn identity(manifest: &Manifest) -> Option<[&str; 4]> {
    let (group, _, kind) = type_of(&manifest.value);
    let name = manifest.value.name();
    (!name.is_empty()).then(|| [group, kind, manifest.value.namespace(), name])
}

/// Checks objects that are applied together, such as those of one chart.
pub(super) fn in_release(manifests: &[Manifest]) -> Vec<Finding> {
    // Helm creates each hook for its own event.
    let is_kept = |manifest: &&Manifest| manifest.value.annotation("helm.sh/hook").is_none();
    repeated(manifests.iter().filter(is_kept), |_| "")
        .map(|(first, next)| report(Severity::Warning, first, next))
        .collect()
}

/// Leaves only the last copy of each object of an Application, as Argo CD does. Every copy of a deployer was followed.
pub(super) fn keep_last(application: &Deployer, build: &mut Build) {
    let namespace = text(&application.object, &["spec", "destination", "namespace"]);
    let mut remaining: HashMap<_, Vec<usize>> = HashMap::new();
    let mut overridden = HashSet::new();
    for (position, manifest) in build.manifests.iter().enumerate() {
        if manifest.value.name().is_empty() || tool_of(manifest).is_some() {
            continue;
        }
        // A chart has a copy for each Kubernetes version, and other objects are for all of them.
        let coincides = |earlier: &mut usize| {
            let versions = [&build.manifests[*earlier].versions, &manifest.versions];
            versions[0] == versions[1] || versions.iter().any(|it| it.is_empty())
        };
        let copies = remaining.entry(inventory::identity(&manifest.value, namespace)).or_default();
        for earlier in copies.extract_if(.., coincides) {
            overridden.insert(earlier);
            build.findings.push(report(Severity::Warning, &build.manifests[earlier], manifest));
        }
        copies.push(position);
    }
    let mut positions = 0..;
    let dropped = build.manifests.extract_if(.., |_| positions.next().is_some_and(|it| overridden.contains(&it)));
    build.secrets.extend(dropped.filter(|manifest| manifest.kind() == "Secret").map(|secret| secret.value));
}

/// Checks plain files. Those of one directory may be alternatives, and different directories usually are.
pub(super) fn in_files(manifests: &[Manifest]) -> Vec<Finding> {
    let plain = manifests.iter().filter(|manifest| matches!(manifest.origin, Origin::File) && !manifest.is_untracked);
    let pairs = repeated(plain, |manifest| manifest.file().rsplit_once('/').map_or("", |(directory, _)| directory));
    let severity = |a: &Manifest, b: &Manifest| {
        if Arc::ptr_eq(a.place.source(), b.place.source()) { Severity::Warning } else { Severity::Note }
    };
    // One document yields two objects if two Applications give it their namespaces.
    let is_distinct = |(a, b): &(&Manifest, &Manifest)| !a.place.is(&b.place);
    pairs.filter(is_distinct).map(|(first, next)| report(severity(first, next), first, next)).collect()
}

/// Returns each repeated object after its closest earlier definition in the same scope.
fn repeated<'a>(
    manifests: impl Iterator<Item = &'a Manifest>,
    scope: impl Fn(&'a Manifest) -> &'a str,
) -> impl Iterator<Item = (&'a Manifest, &'a Manifest)> {
    let mut seen = HashMap::new();
    manifests
        .filter_map(move |manifest| Some((seen.insert((scope(manifest), identity(manifest)?), manifest)?, manifest)))
}

fn report(severity: Severity, first: &Manifest, next: &Manifest) -> Finding {
    let message = format!("duplicate object: it is also defined at {}:{}", first.file(), first.line(""));
    next.finding(Diagnostic::new(severity, "", message))
}
