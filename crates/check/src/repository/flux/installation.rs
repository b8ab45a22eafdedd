//! The facts that a repository reveals about its Flux installation.

use super::operator::instance_spec;
use super::{Kustomization, is_flux};
use crate::finding::Severity;
use crate::input::files::Selection;
use crate::input::{Manifest, file, files, is_crd};
use crate::parallel;
use crate::repository::fields::text;
use crate::repository::{Context, Names, paths};
use std::collections::HashSet;
use std::path::{Path, PathBuf};
use std::sync::OnceLock;

/// The first version in which a variable that is not set fails the build.
const STRICT_SINCE: (u32, u32) = (2, 9);
/// The first version that installs Helm releases with server-side apply.
const HELM_APPLIES_SINCE: (u32, u32) = (2, 8);
/// The first version that uses server-side apply.
const SERVER_SIDE_SINCE: (u32, u32) = (0, 18);

/// The Flux installation of a repository.
#[derive(Default)]
pub(in crate::repository) struct Installation {
    /// The Flux objects of the Git work tree that are outside the checked paths.
    pub outside: Vec<Manifest>,
    /// The top of the repository, if all of its objects are known.
    top: Option<PathBuf>,
    /// The texts of its templates. They are read when a reference first lacks its target.
    templates: OnceLock<Vec<String>>,
    /// Whether it is so old that kubectl applies its objects, and gives them a default namespace.
    pub uses_kubectl: bool,
    /// The directories that the Kustomizations outside the checked paths apply.
    applied: Vec<PathBuf>,
    /// Whether each installation that was found rejects variables that are not set.
    strictness: HashSet<bool>,
}

impl Installation {
    pub fn new(context: &Context<'_>, manifests: &[&Manifest]) -> Self {
        let Some(first) = manifests.iter().find(|manifest| is_flux(manifest)) else { return Installation::default() };
        let top = context.names.top(first.file());
        let is_checked = |path: &PathBuf| context.names.is_checked(path) && !context.excludes(path);
        let is_all_checked = top.as_ref().is_some_and(is_checked) && context.sources.exclude.is_empty();
        let top = top.filter(|top| top.join(".git").exists() || is_checked(top));
        let mut others = files::select(top.clone().filter(|_| !is_all_checked).as_slice(), &[]).files;
        others.retain(|file| !file.is_fragment && !is_checked(&file.path));
        let read = |file| file::manifests(file).into_iter().flatten().filter(is_flux).collect::<Vec<_>>();
        let outside: Vec<_> = parallel::map(&others, read).into_iter().flatten().collect();
        let applied = outside.iter().filter_map(Kustomization::of).filter_map(|flux| {
            let path = Some(paths::within(flux.path()))
                .filter(|path| path != Path::new("") || super::uses_own_source(&flux.manifest))?;
            Some(context.names.find(flux.manifest.file(), &[path], Path::is_dir)?.1)
        });
        let applied = applied.collect();
        let versions: Vec<_> = manifests.iter().copied().filter_map(installed_version).collect();
        let strictness = versions.iter().map(|version| *version >= STRICT_SINCE).collect();
        let uses_kubectl = versions.iter().any(|version| *version < SERVER_SIDE_SINCE);
        Installation { outside, top, templates: OnceLock::new(), uses_kubectl, applied, strictness }
    }

    /// Returns whether the objects of the whole repository are known.
    pub fn is_whole(&self) -> bool {
        self.top.is_some()
    }

    /// Returns whether a template such as `app.yaml.tmpl` has a name and a kind, so that a script may apply that object.
    pub fn may_be_scripted(&self, kind: &str, name: &str) -> bool {
        let texts = self.templates.get_or_init(|| {
            let files = self.top.iter().flat_map(|top| paths::expand(top, "**/*.{yaml,yml}.*"));
            files.filter(|path| path.is_file()).flat_map(std::fs::read_to_string).collect()
        });
        let lines = [format!("kind: {kind}"), format!("  name: {name}")];
        texts.iter().any(|text| lines.iter().all(|wanted| text.lines().any(|line| line.trim_end() == wanted)))
    }

    /// Returns whether a Kustomization outside the checked paths applies a canonical file, and so may patch its objects.
    pub fn is_applied_from_outside(&self, file: &Path) -> bool {
        self.applied.iter().any(|directory| file.starts_with(directory))
    }

    /// Takes the controller's feature gate from the objects. It overrides the default of the version.
    pub fn read_gate<'a>(&mut self, manifests: impl Iterator<Item = &'a Manifest>) {
        if let Some(is_strict) = feature_gate(manifests, "StrictPostBuildSubstitutions") {
            self.strictness = [is_strict].into();
        }
    }

    /// Returns the severity and the consequence of a variable that is not set.
    pub fn unset_variable(&self) -> (Severity, &'static str) {
        match [true, false].map(|is_strict| self.strictness.contains(&is_strict)) {
            [true, false] => (Severity::Error, "Flux fails in strict mode"),
            [false, true] => {
                (Severity::Note, "this repository's Flux substitutes an empty string, but 2.9 fails by default")
            }
            _ => (Severity::Warning, "Flux 2.9 and later fail, and earlier versions substitute an empty string"),
        }
    }
}

/// Returns whether the Flux among a cluster's objects installs Helm releases with server-side apply, if they reveal that.
pub(in crate::repository) fn applies_releases<'a>(
    manifests: impl Iterator<Item = &'a Manifest> + Clone,
) -> Option<bool> {
    let controllers = manifests.clone().filter(|it| instance_spec(it).is_some() || it.name() == "helm-controller");
    if feature_gate(controllers, "UseHelm3Defaults") == Some(true) {
        return Some(false);
    }
    manifests.filter_map(installed_version).min().map(|version| version >= HELM_APPLIES_SINCE)
}

/// Returns whether a repository has OCI sources, and no file turns off the tracking of their digests. Releases are rendered
/// before the patches of Flux's own objects are built, so this reads the files as text.
pub(in crate::repository) fn tracks_digests(written: &[&Manifest], names: &Names) -> bool {
    let Some(source) = written.iter().find(|manifest| manifest.kind() == "OCIRepository") else { return false };
    let Selection { files, kustomizations, .. } = files::select(names.top(source.file()).as_slice(), &[]);
    let paths = files.iter().map(|file| &file.path).chain(&kustomizations).filter(|path| path.is_file());
    let has_gate = |line: &str| line.split('#').take(1).any(|code| code.contains("DisableChartDigestTracking=true"));
    !paths.flat_map(std::fs::read_to_string).any(|text| text.lines().any(has_gate))
}

/// Returns the last value that some objects give to a feature gate.
fn feature_gate<'a>(manifests: impl Iterator<Item = &'a Manifest>, name: &str) -> Option<bool> {
    let assignment = format!("{name}=");
    let texts = manifests.filter(|it| !is_crd(&it.value)).map(|it| object::json::to_string(&it.value));
    texts.filter_map(|text| Some(text.split_once(&assignment)?.1.starts_with("true"))).last()
}

/// Returns the major and the minor version of the Flux that an object installs.
fn installed_version(manifest: &Manifest) -> Option<(u32, u32)> {
    let version = match (manifest.kind(), manifest.name()) {
        ("Deployment", "kustomize-controller") => manifest.value.label("app.kubernetes.io/version")?,
        _ => text(instance_spec(manifest)?, &["distribution", "version"]),
    };
    let mut numbers = version.trim_start_matches('v').split('.').map(|number| number.parse::<u32>().ok());
    Some((numbers.next()??, numbers.next()??))
}
