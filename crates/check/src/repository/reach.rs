//! Finds the files that a controller may read for an object whose result is not built here.
//!
//! Another build can read the same files with other values or patches, so its objects prove nothing about them.

use super::fields::{given, list, nodes, text};
use super::plan::{documents, kustomization_file};
use super::references::{References, reference};
use super::source_paths::GitSource;
use super::{Context, confinement, flux, paths, snapshot};
use crate::input::{Manifest, file, files};
use crate::inventory::Scope;
use crate::review::loss::{has_operator_data, may_create_data};
use crate::unknown::replace_placeholders;
use object::Value;
use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

/// Records the inputs and the scope of each object from which a controller creates unknown ones.
pub(super) fn record(context: &Context<'_>, manifests: &mut [&mut Manifest]) {
    // The objects with which the Flux Operator syncs a repository are followed.
    let is_candidate =
        |it: &Manifest| may_create_data(&it.value) || has_operator_data(&it.value) && !flux::syncs(context, it);
    if !manifests.iter().any(|manifest| is_candidate(manifest)) {
        return;
    }
    let mut references = References::default();
    references.add(manifests.iter().map(|manifest| &**manifest));
    for manifest in manifests.iter_mut().filter(|manifest| is_candidate(manifest)) {
        let scope = confinement::of_controller(context, &references, manifest);
        if scope != Scope::Inputs || may_create_data(&manifest.value) {
            manifest.scope = Some(scope);
            manifest.inputs = snapshot::inputs(context, inputs(context, &references, manifest));
        }
    }
}

/// Returns whether an object names a path in a source that may be this repository.
pub(super) fn names_paths(context: &Context<'_>, references: &References, user: &Manifest) -> bool {
    !Reader { context, references, user }.named_in(&user.value).is_empty()
}

/// Returns the paths that an object names in its sources, and those to which the kustomizations and the deployers below
/// them lead.
pub(super) fn inputs(context: &Context<'_>, references: &References, user: &Manifest) -> Vec<PathBuf> {
    let Some(top) = context.names.top(user.file()) else { return Vec::new() };
    let reader = Reader { context, references, user };
    let locate = |path: PathBuf| {
        let found = context.names.find(user.file(), std::slice::from_ref(&path), Path::exists);
        found.map_or_else(|| top.join(path), |(_, found)| found)
    };
    let mut pending = Vec::from_iter(reader.named_in(&user.value).into_iter().map(locate));
    let mut found = BTreeSet::new();
    while let Some(path) = pending.pop() {
        if path == top {
            return vec![top];
        }
        if !path.starts_with(&top) || !found.insert(path.clone()) {
            continue;
        }
        if kustomization_file(&path).is_some() {
            pending.extend(context.inputs_of(&path));
        }
        let children = paths::children(&path).into_iter().filter(|child| !context.is_ignored(child));
        pending.extend(children.flat_map(|child| child.canonicalize()));
        if files::has_extension(&path, &["yaml", "yml"]) {
            pending.extend(documents(&path).iter().flat_map(|object| reader.named_in(object)).map(locate));
        }
    }
    // A directory stands for its files, except for the documentation.
    let is_implied = |path: &Path| path.is_file() && path.parent().is_some_and(|parent| found.contains(parent));
    found.iter().filter(|path| !is_implied(path)).cloned().collect()
}

/// Reads the references to sources. Its paths are relative to the root of the repository.
struct Reader<'a> {
    context: &'a Context<'a>,
    references: &'a References,
    /// The object from which the search has started.
    user: &'a Manifest,
}

impl Reader<'_> {
    /// Returns the paths that an object names at any depth.
    fn named_in(&self, object: &Value) -> Vec<PathBuf> {
        let template = text(object, &["spec", "resourcesTemplate"]);
        let rendered = without_control_flow(template);
        if rendered.is_none() && ["ExternalArtifact", "GitRepository", "repoURL"].iter().any(|it| template.contains(it))
        {
            return vec![PathBuf::new()];
        }
        let roots = rendered.iter().flatten().map(|manifest| &manifest.value).chain(object.get("spec"));
        let parts = Vec::from_iter(roots.flat_map(|root| nodes(root, |key, _| key == "openAPIV3Schema")));
        let of_part = |(key, part): &(&str, &Value)| match part.get("sourceRef").or(part.get("chartRef")) {
            Some(source_ref) => self.of_flux(source_ref, part, &parts),
            None => self.of_url(key, part),
        };
        parts.iter().flat_map(of_part).collect()
    }

    /// Returns the paths that `part` names in a source of Flux. That source can be among the other `parts`.
    fn of_flux(&self, source_ref: &Value, part: &Value, parts: &[(&str, &Value)]) -> Vec<PathBuf> {
        let [kind, _, name] = reference(source_ref, "");
        let mut embedded = parts.iter().map(|(_, part)| *part);
        let embedded = embedded.find(|it| it.get("spec").is_some() && [text(it, &["kind"]), it.name()] == [kind, name]);
        let listed = || Some(&self.references.closest([kind, "", name], self.user).pop()?.value);
        let source = embedded.or_else(listed).unwrap_or(&Value::Null);
        match kind {
            "HelmRepository" => Vec::new(),
            "HelmChart" => match source.get("spec").zip(source.at(&["spec", "sourceRef"])) {
                Some((spec, origin)) if text(origin, &["kind"]) != kind => self.of_flux(origin, spec, parts),
                _ => Vec::new(),
            },
            "ExternalArtifact" => {
                let generators = self.references.of_kind("ArtifactGenerator").map(|generator| &generator.value);
                let generators = generators.chain(parts.iter().map(|(_, part)| *part));
                let copied =
                    generators.flat_map(|generator| flux::copied_paths(generator, |own| may_be_equal(own, name)));
                copied.map(literal_steps).collect()
            }
            _ => {
                let git = self.git(text(source, &["spec", "url"]));
                let is_foreign = git.has_own_name == Some(false) && name != flux::OWN_SOURCE;
                // An artifact or a bucket can be packed from any directory, so its root names none.
                let has_root = may_be_equal(kind, "GitRepository");
                let mut named = if is_foreign && has_root { Vec::new() } else { named_by(part, &["path", "chart"]) };
                named.retain(|path| has_root || path.file_name().is_some());
                named
            }
        }
    }

    /// Returns the paths that `part` names beside the URL of a repository. `key` is the field that has it.
    fn of_url(&self, key: &str, part: &Value) -> Vec<PathBuf> {
        let url =
            given(part, &["repoURL"]).or(given(part, &["repo"])).or(given(part, &["url"]).filter(|_| key == "git"));
        let Some(git) = url.map(|url| self.git(url)).filter(|git| git.has_own_name != Some(false)) else {
            return Vec::new();
        };
        let mut named = named_by(part, &["path", "paths", "subPath"]);
        // The URL can also be that of a chart repository or a registry.
        let has_root = git.has_own_name == Some(true) || part.get("repoURL").and(part.get("path")).is_some();
        named.retain(|path| has_root || path.file_name().is_some());
        named
    }

    fn git(&self, url: &str) -> GitSource {
        let url = if literal_prefix(url) == url { url } else { "" };
        GitSource::new(url, "", self.user.file(), &self.context.names)
    }
}

/// Returns the paths in some fields, or else the root, and the values files in the same source.
fn named_by(part: &Value, keys: &[&str]) -> Vec<PathBuf> {
    let written = |key: &&str| part.get(key).into_iter().chain(list(part, &[key])).filter_map(Value::as_str);
    let mut named = Vec::from_iter(keys.iter().flat_map(written).map(literal_steps));
    if named.is_empty() {
        named.push(PathBuf::new());
    }
    let of_argo = list(part, &["helm", "valueFiles"]).iter().filter_map(Value::as_str);
    let of_argo = of_argo.map(|name| match name.split_once('/') {
        Some((alias, path)) if alias.is_empty() || alias.starts_with('$') => literal_steps(path),
        _ => literal_steps(&format!("{}/{name}", text(part, &["path"]))),
    });
    named.extend(["valuesFile", "valuesFiles"].iter().flat_map(written).map(literal_steps).chain(of_argo));
    named
}

/// Returns the objects in the template of a ResourceSet with all of its branches, unless those conflict.
pub(crate) fn without_control_flow(template: &str) -> Option<Vec<Manifest>> {
    let is_action = |line: &str| line.starts_with("<<") && line.ends_with(">>") && !line.contains(": ");
    let lines = Vec::from_iter(template.lines().filter(|line| !is_action(line.trim())));
    let objects = file::output("", lines.join("\n").as_bytes()).ok()?;
    (!objects.iter().any(Manifest::has_duplicate_keys)).then_some(objects)
}

/// Returns the text before the first wildcard, variable or template action.
fn literal_prefix(written: &str) -> &str {
    let masked = replace_placeholders(written, "*");
    masked.find(['*', '?', '[', '{', '<', '$']).and_then(|end| written.get(..end)).unwrap_or(written)
}

/// Returns whether two names are equal, or may be so once their unknown parts have values.
pub(crate) fn may_be_equal(one: &str, other: &str) -> bool {
    let may_become = |name: &str, wanted: &str| {
        let suffix = name.rsplit_once(['>', '}']).map_or("", |(_, suffix)| suffix);
        let has_suffix =
            literal_prefix(suffix) != suffix || literal_prefix(wanted) != wanted || wanted.ends_with(suffix);
        literal_prefix(name) != name && wanted.starts_with(literal_prefix(name)) && has_suffix
    };
    one == other || may_become(one, other) || may_become(other, one)
}

/// Returns the directory below which a path lies, whatever its unknown parts are.
fn literal_steps(written: &str) -> PathBuf {
    let prefix = literal_prefix(written);
    paths::within(if prefix == written { written } else { prefix.rsplit_once('/').map_or("", |(steps, _)| steps) })
}
