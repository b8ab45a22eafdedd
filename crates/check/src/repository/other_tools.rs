//! Reports the deployments that other tools describe, and that `check` cannot render.

use super::helm::Owner;
use super::{Build, paths};
use crate::coverage::Gap;
use crate::finding::{Finding, Severity};
use crate::input::{Manifest, type_of};
use crate::inventory::Opaque;
use object::Value;
use std::path::{Path, PathBuf};

/// Returns whether a controller creates further objects from the chart or the templates in an object.
pub(crate) fn is_generator(object: &Value) -> bool {
    matches!(
        type_of(object),
        ("fluxcd.controlplane.io", _, "ResourceSet")
            | ("helm.cattle.io", _, "HelmChart")
            | ("helm.fluxcd.io", _, "HelmRelease")
            | ("helm.crossplane.io" | "helm.m.crossplane.io", _, "Release")
            | ("addons.cluster.x-k8s.io", _, "HelmChartProxy")
            | ("config.projectsveltos.io", _, "ClusterProfile" | "Profile")
    )
}

pub(super) fn report_generators(manifests: &[Manifest], build: &mut Build) {
    for manifest in manifests.iter().filter(|manifest| is_generator(&manifest.value)) {
        Owner::new(manifest, "").skip(Gap::OtherTool, "", "the objects that this kind deploys", build);
    }
}

/// Reports the Jsonnet programs. Any of them can import any of the libraries among `files`.
pub(super) fn report_jsonnet(files: &[PathBuf], build: &mut Build) {
    let is_program = |file: &PathBuf| file.extension().is_some_and(|it| it.eq_ignore_ascii_case("jsonnet"));
    if files.iter().any(is_program) {
        build.opaque(Opaque::OtherTool, with_named_files(files.to_vec()));
    }
    for file in files.iter().filter(|file| is_program(file)) {
        build.gap(
            Gap::OtherTool,
            Finding::in_file(Severity::Note, &file.display().to_string(), 0, "not checked: Jsonnet is not evaluated"),
        );
    }
}

/// Returns some programs, followed by the files that their strings name. A program can compute anything from such a
/// file, so no edit of it is harmless.
pub(super) fn with_named_files(mut files: Vec<PathBuf>) -> Vec<PathBuf> {
    let mut position = 0;
    while let Some(program) = files.get(position).cloned() {
        position += 1;
        let text = std::fs::read_to_string(&program).unwrap_or_default();
        let named = text
            .split(['"', '\''])
            .flat_map(|name| paths::canonical(&program).with_file_name("").join(name).canonicalize());
        for file in named.filter(|file| file.is_file()) {
            if !files.contains(&file) {
                files.push(file);
            }
        }
    }
    files
}

/// Reports each helmfile, and records the local charts that it gives values to.
pub(super) fn report_helmfiles(helmfiles: &[PathBuf], build: &mut Build) {
    for file in helmfiles {
        let message = "not checked: a helmfile; run `helmfile template | stanchion check -`";
        build.gap(Gap::OtherTool, Finding::in_file(Severity::Note, &file.display().to_string(), 0, message));
        build.opaque(Opaque::OtherTool, vec![file.clone(), paths::canonical(file).with_file_name("")]);
        build.covered.insert(paths::canonical(file));
        let text = std::fs::read_to_string(file).unwrap_or_default();
        let charts = text.lines().filter_map(|line| line.trim_start_matches([' ', '-']).strip_prefix("chart:"));
        build
            .configured_charts
            .extend(charts.flat_map(|it| file.with_file_name(it.trim().trim_matches(['"', '\''])).canonicalize()));
    }
}

/// Reports the settings of a bundle of Rancher Fleet, which can name a chart, a namespace and its clusters.
pub(super) fn report_bundle(file: &Path, build: &mut Build) {
    let message = "not checked: the settings of a Fleet bundle";
    build.gap(Gap::OtherTool, Finding::in_file(Severity::Note, &file.display().to_string(), 0, message));
    build.opaque(Opaque::Build, vec![file.to_owned()]);
    build.covered.insert(paths::canonical(file));
}

/// Returns whether a file lists releases as a helmfile does.
pub(super) fn is_helmfile(path: &Path) -> bool {
    let text = std::fs::read_to_string(path).unwrap_or_default();
    let has_charts = text.contains(" chart:") || path.to_string_lossy().contains("helmfile");
    text.lines().any(|line| line.starts_with("releases:"))
        && has_charts
        && !text.lines().any(|line| line.starts_with("kind:"))
}
