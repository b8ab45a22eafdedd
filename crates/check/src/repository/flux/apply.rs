//! Does what Flux does between building and applying, and fails where it fails.

use super::Kustomization;
use crate::field;
use crate::finding::{Diagnostic, Finding, Severity};
use crate::input::Manifest;
use crate::repository::Build;
use crate::repository::envsubst::Variables;
use crate::repository::references::References;
use crate::repository::variables::{self, PostBuild, is_variable_name};

/// A variable that no source had set when an object was built.
pub(in crate::repository) struct Unset {
    pub name: String,
    /// Its message is only the label of the build.
    pub finding: Finding,
}

/// Completes the objects of a build. `own` are the user's variables, and `severity` is that of a failure.
pub(in crate::repository) fn finish(
    flux: &Kustomization,
    references: &References,
    own: &Variables,
    severity: Severity,
    build: &mut Build,
) -> Vec<Unset> {
    let (mut post_build, mut unset) = (flux.variables(references), Vec::new());
    if let Some(PostBuild { variables, .. }) = &mut post_build {
        for name in variables.keys().filter(|name| !is_variable_name(name)) {
            let message = format!("'{name}' var name is invalid, must match '^[_[:alpha:]][_[:alpha:][:digit:]]*$'");
            let field = field::child("spec.postBuild.substitute", name);
            build.findings.push(flux.manifest.finding(Diagnostic::new(severity, &field, message)));
        }
        // The user's values only fill the gaps, because each Kustomization has its own value for a name.
        for (name, value) in own {
            let known = variables.entry(name.clone()).or_default();
            *known = known.take().or(value.clone());
        }
    }
    build.manifests.retain_mut(|manifest| {
        if is_encrypted_secret(manifest) && flux.manifest.value.at(&["spec", "decryption"]).is_none() {
            let message = "the Secret is SOPS encrypted, but the Kustomization has no spec.decryption";
            build.findings.push(manifest.finding(Diagnostic::new(severity, "sops", message)));
        }
        manifest.unknowns.hide_encrypted(&mut manifest.value);
        flux.add_metadata(&mut manifest.value);
        manifest.delivery.is_applied = severity == Severity::Error;
        let is_skipped = has_option(manifest, "ssa", "ignore") || has_option(manifest, "reconcile", "disabled");
        manifest.delivery.missing_namespace =
            (manifest.value.namespace().is_empty() && !is_skipped).then_some(severity);
        let Some(post_build) = &post_build else {
            variables::substitute_cautiously(manifest, own);
            return true;
        };
        match variables::substitute(manifest, post_build) {
            Ok(names) => {
                let locate = |(name, field): (String, String)| Unset {
                    name,
                    finding: manifest.finding(Diagnostic::new(severity, &field, "")),
                };
                unset.extend(names.into_iter().map(locate));
                true
            }
            Err(mut error) => {
                error.severity = if post_build.is_certain { severity } else { Severity::Note };
                let is_fatal = error.severity == Severity::Error;
                build.findings.push(manifest.finding(error));
                variables::substitute_cautiously(manifest, &post_build.variables);
                manifest.unknowns.is_unexpected = false;
                !is_fatal
            }
        }
    });
    unset
}

fn is_encrypted_secret(manifest: &Manifest) -> bool {
    manifest.kind() == "Secret" && manifest.value.get("sops").is_some() && !has_option(manifest, "decrypt", "disabled")
}

fn has_option(manifest: &Manifest, name: &str, value: &str) -> bool {
    let key = format!("kustomize.toolkit.fluxcd.io/{name}");
    manifest.value.annotation(&key).or(manifest.value.label(&key)).is_some_and(|it| it.eq_ignore_ascii_case(value))
}
