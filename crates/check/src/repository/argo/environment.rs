//! The variables of Argo CD's build environment.

use super::Source;
use crate::repository::fields::{is_true, scalar, text};
use crate::unknown;
use object::Value;

/// The starts of the names of all variables.
const PREFIXES: [&str; 2] = ["ARGOCD_", "KUBE_"];

/// Returns whether a text has a variable with braces.
pub(super) fn has_variable(text: &str) -> bool {
    PREFIXES.iter().any(|prefix| text.contains(&format!("${{{prefix}")))
}

impl Source<'_> {
    /// Replaces the variables whose values are known, and writes the others as `${NAME}`.
    pub(super) fn expand(&self, written: &str, namespace: &str) -> String {
        let mut parts = written.split('$');
        let start = parts.next().unwrap_or_default().to_owned();
        parts.fold(start, |expanded, part| {
            let end = part.find(|it: char| !it.is_ascii_alphanumeric() && it != '_').unwrap_or(part.len());
            let (name, rest) = part.strip_prefix('{').and_then(|it| it.split_once('}')).unwrap_or(part.split_at(end));
            match name {
                "ARGOCD_APP_NAME" => expanded + self.application.value.name() + rest,
                "ARGOCD_APP_NAMESPACE" => expanded + namespace + rest,
                "ARGOCD_APP_PROJECT_NAME" => expanded + text(&self.application.value, &["spec", "project"]) + rest,
                "ARGOCD_APP_SOURCE_PATH" => expanded + text(self.value, &["path"]) + rest,
                "ARGOCD_APP_SOURCE_REPO_URL" => expanded + text(self.value, &["repoURL"]) + rest,
                "ARGOCD_APP_SOURCE_TARGET_REVISION" => expanded + &scalar(self.value, &["targetRevision"]) + rest,
                _ if PREFIXES.iter().any(|prefix| name.starts_with(prefix)) => format!("{expanded}${{{name}}}{rest}"),
                _ => format!("{expanded}${part}"),
            }
        })
    }

    /// Returns the source with expanded `kustomize` options.
    pub(super) fn expanded(&self) -> Value {
        let mut source = self.value.clone();
        let namespace = text(&self.application.value, &["spec", "destination", "namespace"]);
        let annotations = is_true(&source, &["kustomize", "commonAnnotationsEnvsubst"]).then_some("commonAnnotations");
        for key in ["commonLabels", "images"].into_iter().chain(annotations) {
            if let Some(option) = source.get_mut("kustomize").and_then(|options| options.get_mut(key)) {
                unknown::rewrite(option, &mut |text| {
                    // A variable with braces has already been taken for an unknown one of Flux.
                    let written = Some(self.owner.manifest.unknowns.restore(text)).filter(|it| has_variable(it));
                    Some(self.expand(written.as_deref().unwrap_or(text), namespace).into())
                });
            }
        }
        source
    }
}
