//! Flux's Kustomization objects: the directory that each one builds, and what it changes.

use super::paths::{self, Names};
use super::variables::{PostBuild, Variables};
use crate::finding::{Diagnostic, Finding, Severity};
use crate::input::place::{Fragment, Place};
use crate::input::{Manifest, type_of};
use crate::unknown;
use base64::Engine;
use object::{Map, Value};
use std::collections::HashMap;
use std::path::{Path, PathBuf};

/// The name of the source that Flux's bootstrap and its operator create for the cluster's own repository.
const OWN_SOURCE: &str = "flux-system";

/// A Flux Kustomization.
#[derive(Clone)]
pub(super) struct Kustomization {
    pub object: Value,
    pub place: Place,
    /// The name of the top of its tree of Kustomizations, which stands for its cluster.
    pub cluster: String,
}

/// An object that Kustomizations can refer to.
struct Referent {
    object: Value,
    /// The canonical path of its file.
    file: PathBuf,
    /// The cluster whose build contains it.
    cluster: Option<String>,
}

/// What the repository says about the objects that Kustomizations refer to.
#[derive(Default)]
pub(super) struct References {
    /// ConfigMaps, Secrets and ArtifactGenerators by kind and name. Several clusters can each have their own.
    objects: HashMap<(String, String), Vec<Referent>>,
}

impl References {
    pub fn add<'a>(&mut self, manifests: impl IntoIterator<Item = &'a Manifest>) {
        for manifest in manifests {
            let name = match type_of(&manifest.value) {
                ("", _, "ConfigMap" | "Secret") => manifest.name(),
                ("source.extensions.fluxcd.io", _, "ArtifactGenerator") => "",
                _ => continue,
            };
            let (file, cluster) = (paths::canonical(manifest.file()), manifest.builds.first().cloned());
            let referent = Referent { object: manifest.value.clone(), file, cluster };
            self.objects.entry((manifest.kind().to_owned(), name.to_owned())).or_default().push(referent);
        }
    }

    fn get(&self, kind: &str, name: &str) -> &[Referent] {
        self.objects.get(&(kind.to_owned(), name.to_owned())).map_or(&[], Vec::as_slice)
    }

    /// Returns the copies of the object that `reference` names which are closest to a Kustomization: those that its
    /// cluster applies, and then those nearest to its file.
    fn closest(&self, reference: &Value, user: &Kustomization) -> Vec<&Value> {
        let (namespace, file) = (user.object.namespace(), paths::canonical(user.place.file()));
        let mut copies: Vec<_> = self.get(text(reference, &["kind"]), text(reference, &["name"])).iter().collect();
        copies.retain(|copy| namespace.is_empty() || [namespace, ""].contains(&copy.object.namespace()));
        let closeness =
            |copy: &Referent| (copy.cluster.as_ref() == Some(&user.cluster), paths::shared_depth(&copy.file, &file));
        let best = copies.iter().map(|copy| closeness(copy)).max();
        copies.into_iter().filter(|copy| Some(closeness(copy)) == best).map(|copy| &copy.object).collect()
    }

    /// Translates a path in a generated artifact into the paths that may have been copied there.
    fn artifact_sources(&self, name: &str, path: &Path) -> Vec<PathBuf> {
        let artifacts = self
            .get("ArtifactGenerator", "")
            .iter()
            .flat_map(|generator| list(&generator.object, &["spec", "artifacts"]));
        let rules = artifacts
            .filter(|artifact| text(artifact, &["name"]) == name)
            .flat_map(|artifact| list(artifact, &["copy"]));
        let source = |rule: &Value| {
            // Both start with the alias of a source, such as `@artifact/`.
            let [from, to] = ["from", "to"].map(|key| text(rule, &[key]).split_once('/').map_or("", |(_, rest)| rest));
            Some(Path::new(from.trim_end_matches('*')).join(path.strip_prefix(to).ok()?))
        };
        rules.filter_map(source).collect()
    }
}

/// Returns the variables in the copies of a ConfigMap or Secret. Conflicting values are unknown.
fn common_variables(copies: &[&Value]) -> Variables {
    let mut variables = Variables::new();
    for (name, value) in copies.iter().flat_map(|copy| data(copy)) {
        let known = variables.entry(name.to_owned()).or_insert(value.clone());
        *known = value.filter(|value| known.as_ref() == Some(value));
    }
    variables
}

/// Returns the entries of a ConfigMap or Secret, with the values that are known.
fn data(object: &Value) -> impl Iterator<Item = (&str, Option<String>)> {
    let entries = move |key: &'static str| {
        let is_encoded = key == "data" && type_of(object).2 == "Secret";
        object.get(key).and_then(Value::as_object).into_iter().flat_map(Map::iter).map(move |(name, value)| {
            let is_known =
                |text: &&str| !unknown::is_encrypted(text) && !unknown::has_placeholder(text) && !text.contains("${");
            let decode = |text: &str| match is_encoded {
                true => String::from_utf8(base64::engine::general_purpose::STANDARD.decode(text).ok()?).ok(),
                false => Some(text.to_owned()),
            };
            (name, value.as_str().filter(is_known).and_then(decode))
        })
    };
    entries("data").chain(entries("stringData"))
}

impl Kustomization {
    pub fn of(manifest: &Manifest) -> Option<Self> {
        matches!(type_of(&manifest.value), ("kustomize.toolkit.fluxcd.io", _, "Kustomization")).then(|| Kustomization {
            object: manifest.value.clone(),
            place: manifest.place.clone(),
            cluster: manifest.scopes().take(1).collect(),
        })
    }

    /// Returns the canonical directory of `spec.path`. A source with another name is often another repository.
    pub fn directory(&self, names: &Names, references: &References) -> Result<PathBuf, Finding> {
        let (written, source) =
            (text(&self.object, &["spec", "path"]), text(&self.object, &["spec", "sourceRef", "name"]));
        let path = paths::clean(Path::new(written.trim_start_matches('/')));
        let candidates = match text(&self.object, &["spec", "sourceRef", "kind"]) {
            "ExternalArtifact" => references.artifact_sources(source, &path),
            _ if source != OWN_SOURCE && path.as_os_str().is_empty() => Vec::new(),
            _ => vec![path],
        };
        names.find_directory(self.place.file(), &candidates).ok_or_else(|| {
            let (severity, cause) = match source == OWN_SOURCE && !unknown::has_placeholder(written) {
                true => (Severity::Warning, "does not exist".to_owned()),
                false => (Severity::Note, format!("of the source {source} is not in this repository")),
            };
            self.finding(severity, "spec.path", format!("not checked: the path {written:?} {cause}"))
        })
    }

    /// Returns whether it patches the Flux Kustomizations that it applies, as a way to give them defaults.
    pub fn patches_children(&self) -> bool {
        list(&self.object, &["spec", "patches"]).iter().any(|patch| text(patch, &["target", "kind"]) == "Kustomization")
    }

    /// Returns whether it lacks a required field that a parent usually sets.
    pub fn needs_parent(&self) -> bool {
        !self.patches_children() && ["interval", "prune"].iter().any(|key| self.object.at(&["spec", key]).is_none())
    }

    /// Returns the fields that Flux adds to the kustomization of `directory`.
    pub fn additions(&self, directory: &Path) -> Fragment {
        let spec = self.object.get("spec").and_then(Value::as_object).into_iter().flat_map(Map::iter);
        let added = spec.filter_map(|(key, value)| match key {
            "targetNamespace" => Some(("namespace", value.clone())),
            "components" | "images" | "namePrefix" | "nameSuffix" | "patches" => Some((key, value.clone())),
            _ => None,
        });
        let mut value = Value::Object(added.collect());
        if self.object.at(&["spec", "ignoreMissingComponents"]) == Some(&Value::Bool(true))
            && let Some(components) = value.get_mut("components").and_then(Value::as_array_mut)
        {
            components.retain(|component| component.as_str().is_some_and(|path| directory.join(path).exists()));
        }
        Fragment { value, place: self.place.child("spec") }
    }

    /// Returns the variables of `spec.postBuild`, or `None` if Flux substitutes nothing.
    pub fn variables(&self, references: &References) -> Option<PostBuild> {
        let post_build = self.object.at(&["spec", "postBuild"])?;
        let sources: Vec<_> =
            list(post_build, &["substituteFrom"]).iter().map(|source| references.closest(source, self)).collect();
        let mut variables: Variables = sources.iter().flat_map(|copies| common_variables(copies)).collect();
        let inline = post_build.get("substitute").and_then(Value::as_object).into_iter().flat_map(Map::iter);
        let known = |value: &Value| value.as_str().filter(|text| !unknown::has_placeholder(text)).map(str::to_owned);
        variables.extend(inline.map(|(name, value)| (name.to_owned(), known(value))));
        let is_active =
            !variables.is_empty() || !sources.is_empty() || text(post_build, &["substituteStrategy"]) == "Always";
        is_active.then_some(PostBuild { variables, is_complete: sources.iter().all(|copies| !copies.is_empty()) })
    }

    /// Adds the labels and annotations of `spec.commonMetadata` to a built object.
    pub fn add_metadata(&self, object: &mut Value) {
        for key in ["labels", "annotations"] {
            let entries = self.object.at(&["spec", "commonMetadata", key]).and_then(Value::as_object);
            for (name, value) in entries.into_iter().flat_map(Map::iter) {
                object.set_at(&["metadata", key, name], value.clone());
            }
        }
    }

    fn finding(&self, severity: Severity, field: &str, message: String) -> Finding {
        let manifest = Manifest::new(Fragment { value: self.object.clone(), place: self.place.clone() });
        manifest.finding(Diagnostic::new(severity, field, message))
    }
}

fn text<'v>(value: &'v Value, path: &[&str]) -> &'v str {
    value.str_at(path).unwrap_or_default()
}

fn list<'v>(value: &'v Value, path: &[&str]) -> &'v [Value] {
    value.at(path).and_then(Value::as_array).unwrap_or_default()
}
