//! An index of the objects that GitOps objects refer to: ConfigMaps, Secrets and Flux's sources.

use super::fields::{entries, text};
use super::flux::Artifact;
use super::helm::{Release, Values};
use super::supply::Supply;
use super::{Build, paths};
use crate::coverage::Gap;
use crate::finding::Severity;
use crate::input::place::Place;
use crate::input::{Manifest, type_of};
use crate::references::is_generated_from;
use crate::unknown;
use base64::Engine;
use object::Value;
use object::internal::spelling::distance;
use std::collections::HashMap;
use std::path::PathBuf;
use std::sync::Arc;

/// The objects by kind and name, with their canonical files. Several clusters can each have their own.
#[derive(Default)]
pub(super) struct References {
    copies: HashMap<(String, String), Vec<(Manifest, PathBuf)>>,
    supply: Arc<Supply>,
}

/// The kind, the namespace and the name of an object. An empty namespace matches any.
pub(super) type Reference<'a> = [&'a str; 3];

/// A key of a ConfigMap or Secret with Helm values.
pub(super) struct ValuesSource<'a> {
    pub object: Reference<'a>,
    pub key: &'a str,
    pub is_optional: bool,
    /// Its field in the declaration of the release.
    pub field: String,
}

/// Reads a reference with the fields `kind`, `name` and `namespace`.
pub(super) fn reference<'a>(fields: &'a Value, default_namespace: &'a str) -> Reference<'a> {
    [text(fields, &["kind"]), fields.str_at(&["namespace"]).unwrap_or(default_namespace), text(fields, &["name"])]
}

impl References {
    /// Returns an empty index whose ConfigMaps and Secrets are limited to a supply.
    pub fn within(supply: &Arc<Supply>) -> Self {
        References { copies: HashMap::new(), supply: supply.clone() }
    }

    pub fn add<'a>(&mut self, manifests: impl IntoIterator<Item = &'a Manifest>) {
        for manifest in manifests {
            let names = match type_of(&manifest.value) {
                ("", _, "ConfigMap" | "Secret") | ("source.toolkit.fluxcd.io", ..) => vec![manifest.name()],
                ("source.extensions.fluxcd.io", _, "ArtifactGenerator") => Artifact::keys(&manifest.value),
                _ => continue,
            };
            for name in names {
                let copies = self.copies.entry((manifest.kind().to_owned(), name.to_owned())).or_default();
                copies.push((manifest.clone(), paths::canonical(manifest.file())));
            }
        }
    }

    /// Returns all objects of a kind.
    pub fn of_kind(&self, kind: &str) -> impl Iterator<Item = &Manifest> {
        self.copies.values().flatten().map(|(copy, _)| copy).filter(move |copy| copy.kind() == kind)
    }

    fn get(&self, kind: &str, name: &str) -> impl Iterator<Item = &(Manifest, PathBuf)> {
        self.copies.get(&(kind.to_owned(), name.to_owned())).into_iter().flatten()
    }

    /// Returns the copies of an object that are closest to its user: those that the same cluster applies, and then
    /// those nearest to its file.
    pub fn closest(&self, [kind, namespace, name]: Reference<'_>, user: &Manifest) -> Vec<&Manifest> {
        let (file, cluster) = (paths::canonical(user.file()), user.site());
        let is_in_namespace =
            |copy: &Manifest| namespace.is_empty() || [namespace, ""].contains(&copy.value.namespace());
        let ranked = self
            .get(kind, name)
            .filter(|(copy, path)| is_in_namespace(copy) && self.supply.admits(user, copy, path))
            .map(|(copy, path)| (copy, path, (copy.site() == cluster, paths::shared_depth(path, &file))));
        let mut ranked: Vec<_> = ranked.collect();
        let best = ranked.iter().map(|(.., rank)| *rank).max();
        ranked.retain(|(.., rank)| Some(*rank) == best);
        ranked.iter().for_each(|(copy, path, _)| self.supply.note_use(user, copy, path));
        ranked.into_iter().map(|(copy, ..)| copy).collect()
    }

    /// Returns the severity and a hint for a required object that is not among the files. A near miss is a warning.
    pub fn suggest(&self, [kind, _, name]: Reference<'_>, user: &Manifest) -> (Severity, String) {
        if self.get(kind, name).any(|(copy, path)| !self.supply.admits(user, copy, path)) {
            return (Severity::Note, " that its cluster gets".to_owned());
        }
        let letters = |text: &str| text.replace(|c: char| c.is_ascii_digit(), "");
        let is_similar = |other: &str| distance(&letters(other), &letters(name)) == 1 || is_generated_from(other, name);
        let others = self.copies.keys().filter(|(other, _)| other == kind && self.get(kind, name).next().is_none());
        match others.map(|(_, other)| other).filter(|other| is_similar(other)).min() {
            Some(similar) => (Severity::Warning, format!("; did you mean {similar}?")),
            None => (Severity::Note, String::new()),
        }
    }

    /// Returns the text of a source and its position, or records why the release lacks it.
    pub fn read_values(
        &self,
        source: &ValuesSource<'_>,
        release: &mut Release,
        build: &mut Build,
    ) -> Option<(String, Place)> {
        let (owner, [kind, _, name], key) = (release.owner.as_ref()?, source.object, source.key);
        let copies = self.closest(source.object, &owner.manifest);
        let texts: Vec<_> = copies.iter().map(|copy| data(&copy.value).filter(|it| it.0 == key).last()).collect();
        match copies.first().zip(texts.first()).filter(|_| texts.windows(2).all(|pair| pair[0] == pair[1])) {
            Some((copy, Some((_, Some(text))))) => {
                release.unknowns.inherit(&copy.unknowns);
                if kind == "Secret" {
                    release.secret_values.push(object::yaml::parse(text.as_bytes()).unwrap_or_default());
                }
                // A finding quotes its line, so it must not point into a Secret.
                let place =
                    if kind == "Secret" { owner.place(&source.field) } else { copy.place.child("data").child(key) };
                return Some((text.clone(), place));
            }
            Some((_, None)) if source.is_optional => return None,
            Some((copy, None)) if !is_stub(&copy.value) => {
                build.findings.push(owner.finding(
                    Severity::Error,
                    &source.field,
                    format!("{kind} {name} has no key {key}"),
                ));
            }
            _ => {
                let message =
                    format!("not checked: the key {key} of {kind} {name} is encrypted or not among the files");
                let (severity, hint) = self.suggest(source.object, &owner.manifest);
                let severity = if source.is_optional { Severity::Note } else { severity };
                build.gap(Gap::PartialValues, owner.finding(severity, &source.field, message + &hint));
            }
        }
        release.values.push(Values::Unknown);
        None
    }

    /// Adds the YAML in a source to the values of a release.
    pub fn add_values(&self, source: &ValuesSource<'_>, release: &mut Release, build: &mut Build) {
        if self.read_values(source, release, build).is_some_and(|(text, place)| !release.add_text(&text, &place)) {
            let ([kind, _, name], key) = (source.object, source.key);
            let message = format!("the key {key} of {kind} {name} is not a valid YAML mapping");
            build.findings.extend(release.owner.as_ref().map(|it| it.finding(Severity::Error, &source.field, message)));
            release.values.push(Values::Unknown);
        }
    }
}

/// Returns whether a controller probably fills a ConfigMap or Secret, as replicators and generators do.
pub(crate) fn is_stub(object: &Value) -> bool {
    let is_annotated = entries(object, &["metadata", "annotations"]).next().is_some();
    is_filled_by_controller(object) || is_annotated && data(object).next().is_none()
}

/// Returns whether an annotation of a ConfigMap or Secret requests its keys from a controller.
pub(crate) fn is_filled_by_controller(object: &Value) -> bool {
    let markers = ["generat", "replicate-from", "/reflects", "/ssa"];
    entries(object, &["metadata", "annotations"]).any(|(key, _)| markers.iter().any(|marker| key.contains(marker)))
}

/// Returns the entries of a ConfigMap or Secret, without the values that are encrypted.
pub(crate) fn data(object: &Value) -> impl Iterator<Item = (&str, Option<String>)> {
    let section = move |key: &'static str| {
        let is_encoded = key == "data" && type_of(object).2 == "Secret";
        entries(object, &[key]).map(move |(name, value)| {
            let is_known = |text: &str| !crate::sops::is_encrypted(text) && !unknown::is_placeholder(text);
            let decode = |text: &str| match is_encoded {
                true => {
                    String::from_utf8(base64::engine::general_purpose::STANDARD.decode(text.replace('\n', "")).ok()?)
                        .ok()
                }
                false => Some(text.to_owned()),
            };
            (name, value.as_str().filter(|text| is_known(text)).and_then(decode).filter(|text| is_known(text)))
        })
    };
    section("data").chain(section("stringData"))
}
