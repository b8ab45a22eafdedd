//! Finds the `dependsOn` entries and the source references that name nothing.

use super::{Installation, OWN_SOURCE, is_flux};
use crate::coverage::Gap;
use crate::finding::{Diagnostic, Finding, Severity};
use crate::input::Manifest;
use crate::repository::fields::list;
use crate::repository::references::{Reference, reference};
use crate::repository::{Build, paths};
use crate::unknown;
use object::internal::spelling::distance;
use std::collections::HashSet;

/// Checks the references of the Flux objects that were built, and of those in the other files.
pub(in crate::repository) fn check_references(written: &[&Manifest], installation: &Installation, build: &mut Build) {
    let built: Vec<_> = build.manifests.iter().filter(|manifest| is_flux(manifest)).collect();
    let built_files: HashSet<_> = built.iter().map(|manifest| paths::canonical(manifest.file())).collect();
    let except = |files: &HashSet<_>| -> Vec<&Manifest> {
        written.iter().copied().filter(|it| is_flux(it) && !files.contains(&paths::canonical(it.file()))).collect()
    };
    let users = [&built[..], &except(&build.covered)].concat();
    let known = [built, except(&built_files), installation.outside.iter().collect()].concat();
    // Other repositories that provide CRDs or an operator rarely have Flux objects.
    let is_upstream =
        |message: &str| ["crd", "config/", "deploy", "/releases/"].iter().any(|word| message.contains(word));
    let has_unknown_part = build.gaps.iter().any(|((.., message), gap)| {
        matches!(gap, Gap::OtherRepository | Gap::RemoteBase | Gap::NotBuilt)
            && !is_upstream(message.split(" (").next().unwrap_or_default())
    });
    let is_complete = users.iter().any(|it| {
        it.delivery.is_applied && it.kind() == "Kustomization"
            || it.value.str_at(&["spec", "sourceRef", "name"]) == Some(OWN_SOURCE)
    }) && installation.is_whole
        && !has_unknown_part
        && !written.iter().any(|manifest| manifest.kind() == "ResourceSet");
    let findings = check(&users, &known, installation, is_complete);
    build.findings.extend(findings);
}

/// Checks the references of `users` against `known`, which has all Flux objects. `is_complete` is whether the repository
/// describes whole clusters, so that no other one can define an object.
fn check(users: &[&Manifest], known: &[&Manifest], installation: &Installation, is_complete: bool) -> Vec<Finding> {
    let is_variable = |text: &str| unknown::has_placeholder(text) || text.contains("${");
    let mut findings = Vec::new();
    for user in users {
        if depends_on_itself(user, users) {
            let message = "spec.dependsOn: the dependencies form a cycle, so Flux waits forever";
            findings.push(user.finding(Diagnostic::new(installation.severity(user), "spec.dependsOn", message)));
        }
        for (field, [kind, namespace, name]) in references(user) {
            let is_in_namespace = |it: &&&Manifest| {
                let own = it.value.namespace();
                own == namespace || [own, namespace].iter().any(|text| text.is_empty() || is_variable(text))
            };
            let of_kind = || known.iter().filter(|it| it.kind() == kind);
            let is_defined = of_kind().filter(is_in_namespace).any(|it| it.name() == name);
            if is_defined || name.is_empty() || name == OWN_SOURCE || kind == "ExternalArtifact" || is_variable(name) {
                continue;
            }
            let others = of_kind().filter(|it| it.value != user.value).map(|it| (distance(it.name(), name), it));
            let similar = others
                .filter(|(edits, _)| *edits <= (name.len() / 4).clamp(1, 2))
                .min_by_key(|(edits, it)| (*edits, !is_in_namespace(it)));
            // The source of a cluster's first Kustomization is often created by hand.
            let may_be_manual = field == "spec.sourceRef" || kind == "GitRepository";
            let may_be_generated =
                of_kind().filter(is_in_namespace).any(|it| it.delivery.is_applied && is_variable(it.name()));
            let severity = match () {
                () if is_complete && !may_be_manual && !may_be_generated => Severity::Error,
                () if similar.is_some() => Severity::Warning,
                () => Severity::Note,
            };
            let advice = similar.map_or("Flux waits until it exists".to_owned(), |(_, it)| {
                format!("did you mean {}?", qualified(it.value.namespace(), it.name()))
            });
            let message = format!("{field}: {kind} {} is not in this repository; {advice}", qualified(namespace, name));
            findings.push(user.finding(Diagnostic::new(
                severity.at_most(installation.severity(user)),
                &field,
                message,
            )));
        }
    }
    findings
}

fn depends_on_itself(start: &Manifest, all: &[&Manifest]) -> bool {
    fn identity(manifest: &Manifest) -> Reference<'_> {
        [manifest.kind(), manifest.value.namespace(), manifest.name()]
    }
    let (mut pending, mut reached) = (vec![start], HashSet::new());
    while let Some(user) = pending.pop() {
        for (_, wanted) in references(user).into_iter().filter(|(_, it)| it[0] == start.kind() && reached.insert(*it)) {
            pending.extend(all.iter().copied().find(|it| identity(it) == wanted && it.scopes().eq(start.scopes())));
        }
    }
    reached.contains(&identity(start))
}

fn qualified(namespace: &str, name: &str) -> String {
    format!("{namespace}/{name}").trim_start_matches('/').to_owned()
}

/// Returns the references of an object, with their fields.
fn references(user: &Manifest) -> Vec<(String, Reference<'_>)> {
    const SOURCES: [&[&str]; 3] =
        [&["spec", "sourceRef"], &["spec", "chartRef"], &["spec", "chart", "spec", "sourceRef"]];
    let namespace = user.value.namespace();
    let dependencies = list(&user.value, &["spec", "dependsOn"]).iter().enumerate().map(|(index, entry)| {
        let [_, namespace, name] = reference(entry, namespace);
        (format!("spec.dependsOn[{index}]"), [user.kind(), namespace, name])
    });
    let sources = SOURCES.iter().filter_map(|path| Some((path.join("."), reference(user.value.at(path)?, namespace))));
    dependencies.chain(sources).collect()
}
