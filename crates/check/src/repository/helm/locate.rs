//! Points rendered objects at their templates and values.

use super::{Release, Values, kustomized};
use crate::finding::{Diagnostic, Severity};
use crate::input::files::is_excluded;
use crate::input::origin::{Layers, Origin};
use crate::input::place::{Fragment, Place, Source};
use crate::input::{HelmOutput, Manifest, file, is_crd};
use crate::inventory::{KEEP_IN_UPGRADES, RESOURCE_POLICY, has_keep_policy};
use crate::repository::{Build, Context, duplicates, paths};
use crate::{Finding, field};
use object::internal::version::Version;
use std::collections::HashMap;
use std::path::Path;
use std::sync::Arc;

pub(super) const SOURCE_COMMENT: &str = "# Source: ";

/// Adds the output of a release to `build`.
pub(super) fn add(
    context: &Context<'_>,
    release: &Release,
    version: Version,
    mut manifests: Vec<Manifest>,
    build: &mut Build,
) {
    let layers = Arc::new(layers(context, release));
    let leaves = release.secret_values.iter().flat_map(|layer| field::leaves("", layer));
    let texts = leaves.filter_map(|(_, leaf)| leaf.as_str());
    // Most names start with that of the release, which is no secret.
    let secret_values = Vec::from_iter(texts.filter(|text| !release.name.contains(text)).map(str::to_owned));
    let (mut templates, mut kustomize) = (HashMap::new(), kustomized::Reader::default());
    manifests.retain_mut(|manifest| {
        // Release 0.4.0 documents that a duplicate key or object is a warning.
        let refusal = kustomize.refusal(release, manifest).filter(|_| context.follows_all());
        manifest.is_chart_crd = is_chart_crd(manifest);
        manifest.is_skipped_crd = manifest.is_chart_crd && release.skips_crds;
        // A packed chart has no file to point to.
        let name = path_in_chart(manifest);
        let template = release.directory().map(|root| root.join(name)).filter(|path| path.is_file());
        // These files are not templates. Unless a release deploys them, they are read like any others.
        let plain = template.clone().filter(|path| is_in_crds(name) && context.names.is_checked(path));
        let is_plain = plain.is_some() && release.owner.is_none();
        build.covered.extend(plain.filter(|_| !is_plain).map(paths::canonical));
        let path = template.or_else(|| Some(release.directory()?.join("Chart.yaml")));
        let place = path.map(|path| {
            templates.entry(path).or_insert_with_key(|it| template_place(it, context.names.of(it))).clone()
        });
        match (place, &release.owner) {
            (Some(place), _) => manifest.relocate(place, Origin::Helm { layers: layers.clone() }),
            (None, Some(owner)) => manifest.relocate(owner.place(""), Origin::Packed { layers: layers.clone() }),
            (None, None) => {}
        }
        manifest.versions = vec![version];
        manifest.unknowns = release.unknowns.clone();
        manifest.is_of_release = release.owner.is_some() || release.is_inferred;
        manifest.conceal_in_names(&secret_values);
        if let Some(message) = refusal.filter(|_| !is_excluded(Path::new(manifest.file()), context.omitted())) {
            let severity = if release.lacks_values() { Severity::Warning } else { Severity::Error };
            build.findings.push(manifest.finding(Diagnostic::new(severity, "", message)));
        }
        if !release.target_namespace.is_empty() {
            manifest.default_namespace(&release.target_namespace);
        }
        !is_plain
    });
    manifests.retain(|manifest| !is_excluded(Path::new(manifest.file()), context.omitted()));
    let repeated = duplicates::in_release(&manifests).into_iter();
    // A review excuses those that the previous revision has too.
    let severity = |finding: &Finding| if context.sources.reviews { finding.severity } else { release.gap_severity() };
    build.findings.extend(repeated.map(|finding| Finding { severity: severity(&finding), ..finding }));
    build.manifests = manifests;
}

/// Returns the file that Helm names for an object, without the first step, which is the chart's name.
fn path_in_chart(manifest: &Manifest) -> &str {
    without_chart_name(source_comment(manifest).unwrap_or_default())
}

pub(super) fn without_chart_name(source: &str) -> &str {
    source.split_once('/').map_or("", |(_, path)| path)
}

/// Returns whether an object of Helm's output comes from `crds`. Helm names such a file only before its first document.
pub(super) fn is_chart_crd(manifest: &Manifest) -> bool {
    let path = path_in_chart(manifest);
    is_in_crds(path) || path.is_empty() && is_crd(&manifest.value)
}

/// Returns whether a path in a chart is in its `crds` directory, or in that of a dependency.
pub(super) fn is_in_crds(path: &str) -> bool {
    let steps = Vec::from_iter(path.split('/'));
    // A dependency can itself be named `crds`.
    steps.chunks(2).find(|pair| pair[0] != "charts").is_some_and(|pair| pair[0] == "crds")
}

fn layers(context: &Context<'_>, release: &Release) -> Layers {
    let read = |path: &Path| match paths::canonical(path) {
        path if path.is_file() => file::fragments(&path, &context.names.of(&path)).unwrap_or_default(),
        _ => Vec::new(),
    };
    let mut settings: Vec<Fragment> = Vec::new();
    // The values in a generated or patched owner are written elsewhere.
    match release.owner.as_ref().map(|owner| (&owner.manifest, &owner.manifest.origin)) {
        Some((_, Origin::Helm { layers } | Origin::Packed { layers })) => settings.extend_from_slice(&layers.settings),
        Some((owner, Origin::Kustomize { base, layers })) => {
            let patches = layers.patches.iter().filter(|patch| patch.may_select(&owner.value, base));
            settings.extend(patches.map(|patch| patch.content.clone()));
        }
        _ => {}
    }
    let mut known = None;
    for layer in release.values.iter().rev() {
        match layer {
            Values::File(path) => settings.extend(read(path)),
            Values::Inline(fragment) => settings.push(fragment.clone()),
            Values::Packed { .. } => {}
            Values::Unknown => known = known.or(Some(settings.len())),
        }
    }
    let defaults = release.directory().map(|root| root.join("values.yaml"));
    settings.extend(defaults.iter().flat_map(|file| read(file)));
    // A review masks the credentials among the defaults of subcharts too.
    if let Some(root) = release.directory().filter(|_| context.sources.reviews) {
        settings.extend(paths::expand(root, "charts/**/values.yaml").iter().flat_map(|file| read(file)));
    }
    let known = known.or(release.has_untyped_values().then_some(settings.len()));
    Layers { label: release.label(), patches: Vec::new(), settings, known }
}

/// Returns the template that Helm names before an object. A later comment is part of the template.
fn source_comment(manifest: &Manifest) -> Option<&str> {
    let before = manifest.place.source().lines(1..manifest.place.start());
    // Helm repeats the comment for each document of a template.
    before
        .lines()
        .rev()
        .take_while(|line| !line.starts_with("---"))
        .filter_map(|line| line.strip_prefix(SOURCE_COMMENT))
        .last()
        .map(str::trim)
}

/// Marks an object of a piped or named file if it appears to be Helm's output.
pub(in crate::repository) fn mark_output(manifest: &mut Manifest) {
    let is_hook = manifest.list.as_deref().unwrap_or(&manifest.value).annotation("helm.sh/hook").is_some();
    manifest.helm_output = match source_comment(manifest) {
        Some(_) if is_hook || has_keep_policy(&manifest.value) => Some(HelmOutput::Retained),
        Some(_) => Some(HelmOutput::Pruned),
        // The hooks of a dry run have no comment, but neither have those that another tool deploys and prunes.
        None => is_hook.then_some(HelmOutput::Pruned),
    };
    if manifest.helm_output.is_some() {
        inherit_from_list(manifest);
    }
}

/// Gives an item of a list the annotations that Helm acts on, which are those of the document. A post-renderer can
/// dissolve the list, so `keep` on the list alone is no protection.
pub(super) fn inherit_from_list(Manifest { value, list, .. }: &mut Manifest) {
    let Some(list) = list.as_deref().filter(|_| value.metadata().is_some()) else { return };
    for key in ["helm.sh/hook", "helm.sh/hook-delete-policy", "helm.sh/hook-weight"] {
        let path = ["metadata", "annotations", key];
        match list.at(&path) {
            Some(inherited) => value.set_at(&path, inherited.clone()),
            None => drop(value.remove_at(&path)),
        }
    }
    if has_keep_policy(value) && !has_keep_policy(list) {
        value.set_at(&["metadata", "annotations", RESOURCE_POLICY], KEEP_IN_UPGRADES.into());
    }
}

fn template_place(path: &Path, name: String) -> Place {
    Place::document(&Source::new(name, std::fs::read_to_string(path).unwrap_or_default()), 1..1)
}

/// Points the objects of piped `helm template` output at their templates. If the chart is not in a usual place, lines
/// count from the start of the rendered object.
pub(in crate::repository) fn locate_piped(manifests: &mut [Manifest]) {
    let is_rendered = manifests.first().is_some_and(|first| first.place.source().text.contains(SOURCE_COMMENT));
    for manifest in manifests.iter_mut().filter(|_| is_rendered) {
        let Some(source) = source_comment(manifest).map(str::to_owned) else { continue };
        let inner = without_chart_name(&source);
        let usual = [source.clone(), format!("charts/{source}"), format!("chart/{inner}"), inner.to_owned()];
        let place = match usual.into_iter().find(|path| Path::new(path).is_file()) {
            Some(path) => template_place(Path::new(&path), path.clone()),
            None => {
                let rest = manifest.place.source().lines(manifest.place.start()..usize::MAX);
                Place::document(&Source::new(source, rest.split("\n---").next().unwrap_or_default().to_owned()), 1..1)
            }
        };
        manifest.relocate(place, Origin::Helm { layers: Arc::default() });
    }
}
