//! Builds the current files with a deployer's previous settings, because it can see a commit before its parent updates it.

use super::fields::is_true;
use super::references::References;
use super::sources::{Declared, Source, Written};
use super::{Context, flux, paths};
use crate::finding::Severity;
use crate::input::Manifest;
use crate::inventory::pairing::shared_suffix;
use crate::inventory::{Deployer, Extent, Interim, Tool};
use crate::references::inputs;
use object::Value;
use std::sync::Arc;

/// Adds the objects that a deploying object refers to.
pub(super) fn complete_settings(settings: &mut Vec<Manifest>, references: &References) {
    let Some(own) = settings.first() else { return };
    let named = inputs("spec", own.value.get("spec").unwrap_or(&Value::Null), own.value.namespace());
    let targets = named.into_iter().map(|input| input.target).chain([["ArtifactGenerator", "", ""]]);
    let found = targets.flat_map(|target| references.closest(target, own)).chain(flux::sources_of(own, references));
    settings.extend(found.cloned().collect::<Vec<_>>());
}

/// Runs that build if the settings differ.
pub(super) fn build(context: &Context<'_>, files: &[Written], new: &Deployer) -> Interim {
    let namesakes = context.previous.iter().filter(|old| old.name == new.name);
    let old = namesakes.max_by_key(|old| {
        (old.site == new.site, shared_suffix(&old.site.name, &new.site.name), old.has_settings_of(new))
    });
    let Some(old) = old.filter(|old| !old.has_settings_of(new) && !old.keeps_chart_for(new)) else {
        return Interim::Absent;
    };
    match objects(context, files, old, new) {
        Ok(mut manifests) => {
            let deployer = Arc::new(Deployer { object: old.object.clone(), ..new.clone() });
            manifests.iter_mut().for_each(|manifest| manifest.deployers = vec![deployer.clone()]);
            Interim::Built(deployer, manifests)
        }
        // The cause may be a gap, such as a chart that is not cached.
        Err(_) if old.extent == Extent::Failed => Interim::Absent,
        Err(Failure::Certain) => Interim::Failed,
        Err(Failure::Local) => Interim::Unknown,
    }
}

/// Why that build has no objects.
enum Failure {
    /// The deployer applies nothing either.
    Certain,
    /// The deployer may succeed.
    Local,
}

/// Returns the objects of that build.
fn objects(context: &Context<'_>, files: &[Written], old: &Deployer, new: &Deployer) -> Result<Vec<Manifest>, Failure> {
    let (place, declaration) = new.place.clone().zip(old.settings.first()).ok_or(Failure::Local)?;
    let mut references = References::default();
    references.add(&old.settings);
    let manifest = Manifest { place, ..declaration.clone() };
    let Declared { sources, generated, mut build, .. } = Declared::of(context, files, &references, &manifest, old.tool);
    for source in &sources {
        build.append(source.build(context));
        let Source::Overlay(overlay) = source else { continue };
        // A commit has no empty directories.
        if !paths::expand(&overlay.directory, "**").iter().any(|path| path.is_file() && !context.is_ignored(path)) {
            return Err(Failure::Certain);
        }
        match &overlay.flux {
            Some(flux) => drop(flux::finish(flux, &references, context, Severity::Note, &mut build)),
            None => build.manifests.iter_mut().for_each(|manifest| super::prepare(context, manifest)),
        }
    }
    // Without `postBuild`, Flux sends a name as it is written. A placeholder would pass for a valid one.
    if old.tool == Tool::Flux && old.requires_namespace && old.object.at(&["spec", "postBuild"]).is_none() {
        build.manifests.iter_mut().for_each(restore_identity);
    }
    let allows_empty =
        old.tool != Tool::Argo || is_true(&old.object, &["spec", "syncPolicy", "automated", "allowEmpty"]);
    if build.extent(!generated.is_empty()) == Extent::Failed {
        return Err(if build.has_error() { Failure::Certain } else { Failure::Local });
    }
    if build.manifests.is_empty() && !allows_empty {
        return Err(Failure::Certain);
    }
    let applications = generated
        .iter()
        .map(|application| Manifest { value: Value::clone(&application.deployer.object), ..manifest.clone() });
    Ok(build.manifests.into_iter().chain(applications).collect())
}

fn restore_identity(Manifest { value, unknowns, .. }: &mut Manifest) {
    for path in [["metadata", "name"], ["metadata", "namespace"]] {
        if let Some(written) = value.str_at(&path).map(|text| unknowns.restore(text)) {
            value.set_at(&path, written.into());
        }
    }
}
