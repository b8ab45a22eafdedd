//! Flux's Kustomization objects: the directory that each one builds, and its modifications.

mod apply;
mod artifact;
mod decoding;
mod dependencies;
mod ignore;
mod installation;
mod operator;
mod release;
mod scan;

pub(super) use apply::{Unset, finish, missing_sources, report_variables};
pub(super) use artifact::{Artifact, copied_paths};
pub(super) use decoding::rewrite;
pub(super) use dependencies::check_references;
pub(super) use ignore::{Ignore, RuleFiles};
pub(super) use installation::Installation;
pub(super) use installation::{applies_releases, tracks_digests};
pub(super) use operator::{sync_objects, syncs};
pub(super) use release::release;
pub(super) use scan::Scan;

use super::Context;
use super::envsubst::Variables;
use super::fields::{given, is_true, list, text};
use super::paths::{self, Names};
use super::references::{self, References, reference};
use super::source_paths::{GitSource, normalize};
use super::variables::{PostBuild, Scope};
use crate::input::place::Fragment;
use crate::input::{Manifest, type_of};
use crate::unknown;
use object::{Map, Value};
use std::path::{Path, PathBuf};

/// The name of the source that Flux's bootstrap and its operator create for the cluster's own repository.
pub(super) const OWN_SOURCE: &str = "flux-system";

/// The fields of a source that decide which files it has, apart from its URL, its revision and `ignore`.
const SELECTING: [&str; 7] =
    ["bucketName", "endpoint", "include", "layerSelector", "prefix", "recurseSubmodules", "sparseCheckout"];

/// The fields that refer to a source.
const SOURCES: [&[&str]; 3] = [&["spec", "sourceRef"], &["spec", "chartRef"], &["spec", "chart", "spec", "sourceRef"]];

/// A Flux Kustomization.
#[derive(Clone)]
pub(super) struct Kustomization {
    pub manifest: Manifest,
}

/// Returns whether an object belongs to one of Flux's controllers.
pub(super) fn is_flux(manifest: &Manifest) -> bool {
    type_of(&manifest.value).0.ends_with(".toolkit.fluxcd.io")
}

/// Returns whether an object takes its files from the source that Flux's bootstrap creates.
pub(super) fn uses_own_source(manifest: &Manifest) -> bool {
    text(&manifest.value, &["spec", "sourceRef", "name"]) == OWN_SOURCE
}

/// Returns whether an object takes its files from an artifact that another controller assembles.
pub(super) fn uses_artifact(manifest: &Manifest) -> bool {
    SOURCES
        .iter()
        .filter_map(|path| manifest.value.at(path))
        .any(|source| text(source, &["kind"]) == "ExternalArtifact")
}

/// Returns whether an object is the Kustomization with which Flux's bootstrap applies the directory of a cluster.
pub(super) fn is_bootstrap(object: &Value) -> bool {
    [type_of(object).2, object.name(), text(object, &["spec", "sourceRef", "name"])]
        == ["Kustomization", OWN_SOURCE, OWN_SOURCE]
}

/// Returns whether `flux bootstrap` creates a directory or a file, so that a repository may lack it until then.
pub(super) fn is_bootstrap_output(path: &Path) -> bool {
    let is_generated = |name: &str| path.ends_with(Path::new(OWN_SOURCE).join(name));
    path.ends_with(OWN_SOURCE) || ["gotk-components.yaml", "gotk-sync.yaml"].into_iter().any(is_generated)
}

/// Returns the URL of a GitRepository that has the name of one of the checkout's remotes.
pub(super) fn own_url(written: &[&Manifest], names: &Names) -> Option<String> {
    let sources = written.iter().filter(|manifest| is_flux(manifest) && manifest.kind() == "GitRepository");
    let mut urls = sources.map(|source| (text(&source.value, &["spec", "url"]), source.file()));
    urls.find(|(url, file)| GitSource::new(url, "", file, names).has_own_name == Some(true))
        .map(|(url, _)| url.to_owned())
}

/// Returns the source of a Kustomization or a HelmRelease. That of a HelmChart follows it.
pub(super) fn sources_of<'r>(user: &Manifest, references: &'r References) -> Vec<&'r Manifest> {
    let source_of = |object: &Value| {
        let source_ref = SOURCES.iter().find_map(|path| object.at(path))?;
        references.closest(reference(source_ref, object.namespace()), user).pop()
    };
    std::iter::successors(source_of(&user.value), |source| source_of(&source.value)).take(2).collect()
}

/// Identifies the source that `user` refers to.
fn git_source(source_ref: &Value, user: &Manifest, references: &References, names: &Names) -> GitSource {
    let wanted @ [kind, _, name] = reference(source_ref, user.value.namespace());
    let source = references.closest(wanted, user).pop().map_or(&Value::Null, |source| &source.value);
    let precedence = ["commit", "digest", "name", "semver", "tag", "branch"];
    let revision = precedence.iter().find_map(|key| given(source, &["spec", "ref", key])).unwrap_or_default();
    let git = GitSource::new(text(source, &["spec", "url"]), revision, user.file(), names);
    let mismatch = git.mismatch.filter(|_| name != OWN_SOURCE);
    let mut settings = Vec::from_iter(SELECTING.iter().filter_map(|key| source.at(&["spec", key])).cloned());
    // Only the reference identifies a source that is not among the files. Its namespace may be that of any parent.
    settings.extend(source.is_null().then(|| format!("{kind}/{name}").into()));
    for included in list(source, &["spec", "include"]) {
        let name = text(included, &["repository", "name"]);
        let copies = references.closest(["GitRepository", source.namespace(), name], user);
        settings.extend(copies.last().and_then(|copy| copy.value.get("spec")).cloned());
    }
    GitSource { name: name.to_owned(), is_own: git.is_own || name == OWN_SOURCE, mismatch, settings, ..git }
}

/// Returns the variables in the copies of a ConfigMap or Secret. Conflicting values are unknown.
fn common_variables(copies: &[&Manifest]) -> Variables {
    let mut variables = Variables::new();
    for (name, value) in copies.iter().flat_map(|copy| references::data(&copy.value)) {
        let value = value.filter(|text| !unknown::has_placeholder(text) && !text.contains("${"));
        let known = variables.entry(name.to_owned()).or_insert(value.clone());
        *known = value.filter(|value| known.as_ref() == Some(value));
    }
    variables
}

impl Kustomization {
    pub fn of(manifest: &Manifest) -> Option<Self> {
        (is_flux(manifest) && manifest.kind() == "Kustomization").then(|| Kustomization { manifest: manifest.clone() })
    }

    pub fn path(&self) -> &str {
        text(&self.manifest.value, &["spec", "path"])
    }

    fn source_ref(&self) -> &Value {
        self.manifest.value.at(&["spec", "sourceRef"]).unwrap_or(&Value::Null)
    }

    /// Returns the spec of its source, or null.
    fn source_spec<'r>(&self, references: &'r References, names: &Names) -> &'r Value {
        let source = references
            .closest(reference(self.origin(references, names), self.manifest.value.namespace()), &self.manifest)
            .pop();
        source.and_then(|source| source.value.get("spec")).unwrap_or(&Value::Null)
    }

    pub fn source(&self, references: &References, names: &Names) -> GitSource {
        git_source(self.origin(references, names), &self.manifest, references, names)
    }

    /// Returns the reference to its source, or to the only source of its generated artifact.
    fn origin<'r>(&'r self, references: &'r References, names: &Names) -> &'r Value {
        Artifact::of(&self.manifest, references, names)
            .and_then(|artifact| artifact.origin)
            .unwrap_or(self.source_ref())
    }

    /// Returns whether all files of its source come from one Git repository.
    pub fn has_repository_files(&self, references: &References, names: &Names) -> bool {
        text(self.origin(references, names), &["kind"]) == "GitRepository"
            && self.source_spec(references, names).get("include").is_none()
    }

    /// Returns the paths in the repository that `spec.path` can stand for.
    pub fn paths(&self, references: &References, names: &Names) -> Vec<PathBuf> {
        let path = paths::within(self.path());
        match Artifact::of(&self.manifest, references, names) {
            Some(artifact) => artifact.sources(&path),
            None if text(self.source_ref(), &["kind"]) == "ExternalArtifact" => Vec::new(),
            None => vec![path],
        }
    }

    /// Returns whether its source has exactly the files of a Git repository, unlike an artifact that was assembled.
    pub fn mirrors_repository(&self, references: &References, names: &Names) -> bool {
        text(self.source_ref(), &["kind"]) == "GitRepository"
            && self.source_spec(references, names).get("include").is_none()
    }

    /// Returns whether its source is known to be another Git repository than the cluster's.
    pub fn is_foreign(&self, context: &Context<'_>, references: &References) -> bool {
        let names = &context.names;
        let name = |url: &str| normalize(url).rsplit('/').next().map(str::to_owned);
        let own = references.closest(["GitRepository", "", OWN_SOURCE], &self.manifest).pop();
        let own = own.and_then(|own| own.value.str_at(&["spec", "url"])).or(context.own_url.as_deref());
        let urls = own.zip(self.source_spec(references, names).str_at(&["url"]));
        self.mirrors_repository(references, names) && urls.is_some_and(|(own, other)| name(own) != name(other))
    }

    /// Returns the canonical directory of `spec.path`, and the rules of its source.
    pub fn directory(
        &self,
        Context { names, rule_files, .. }: &Context<'_>,
        references: &References,
    ) -> Option<(PathBuf, Ignore)> {
        let mut candidates = self.paths(references, names);
        // Every repository has a root.
        candidates.retain(|path| !path.as_os_str().is_empty() || self.source(references, names).is_own);
        let (root, directory) = names.find(self.manifest.file(), &candidates, Path::is_dir)?;
        Some((
            directory,
            Ignore::new(
                root,
                text(self.origin(references, names), &["kind"]),
                self.source_spec(references, names),
                rule_files,
            ),
        ))
    }

    /// Returns the fields that Flux adds to the kustomization of `directory`.
    pub fn additions(&self, directory: &Path) -> Fragment {
        let spec = self.manifest.value.get("spec").and_then(Value::as_object).into_iter().flat_map(Map::iter);
        let added = spec.filter(|(_, value)| super::understood::is_set(value)).filter_map(|(key, value)| match key {
            "targetNamespace" => Some(("namespace", value.clone())),
            "components" | "images" | "namePrefix" | "nameSuffix" | "patches" => Some((key, value.clone())),
            _ => None,
        });
        let mut value = Value::Object(added.collect());
        if self.manifest.value.at(&["spec", "ignoreMissingComponents"]) == Some(&Value::Bool(true))
            && let Some(components) = value.get_mut("components").and_then(Value::as_array_mut)
        {
            components.retain(|component| component.as_str().is_some_and(|path| paths::may_exist(directory, path)));
        }
        Fragment { value, place: self.manifest.place.child("spec") }
    }

    /// Returns the variables of `spec.postBuild`, or `None` if Flux substitutes nothing.
    pub fn variables(&self, references: &References) -> Option<PostBuild> {
        let post_build = self.manifest.value.at(&["spec", "postBuild"])?;
        let listed = list(post_build, &["substituteFrom"]);
        let copies = |source| references.closest(reference(source, self.manifest.value.namespace()), &self.manifest);
        let sources: Vec<_> = listed.iter().map(copies).collect();
        let mut variables: Variables = sources.iter().flat_map(|copies| common_variables(copies)).collect();
        let inline = post_build.get("substitute").and_then(Value::as_object).into_iter().flat_map(Map::iter);
        let known = |value: &Value| value.as_str().filter(|text| !unknown::has_placeholder(text)).map(str::to_owned);
        variables.extend(inline.map(|(name, value)| (name.to_owned(), known(value))));
        let is_certain = !variables.is_empty()
            || listed.iter().any(|source| !is_true(source, &["optional"]))
            || text(post_build, &["substituteStrategy"]) == "Always";
        let is_present = |copies: &Vec<&Manifest>| copies.iter().any(|copy| !references::is_stub(&copy.value));
        let mut of_secrets = listed.iter().zip(&sources).filter(|(source, _)| text(source, &["kind"]) == "Secret");
        let secrets = of_secrets.clone().flat_map(|(_, copies)| common_variables(copies).into_keys()).collect();
        (is_certain || !sources.is_empty()).then_some(PostBuild {
            scope: Scope { values: variables, secrets },
            lacks_secret: of_secrets.any(|(_, copies)| !is_present(copies)),
            is_complete: sources.iter().all(is_present),
            is_certain,
        })
    }
}
