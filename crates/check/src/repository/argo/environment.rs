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

pub(super) fn is_variable(name: &str) -> bool {
    PREFIXES.iter().any(|prefix| name.starts_with(prefix))
}

/// Splits the text after a dollar sign into a name and the rest, like Go's `os.Expand`. The name of a sign that stays is `$`.
fn split_name(text: &str) -> (&str, &str) {
    if let Some(braced) = text.strip_prefix('{') {
        return braced.split_once('}').unwrap_or(("", braced));
    }
    if text.starts_with(|it: char| it.is_ascii_digit() || "*#$@!?-".contains(it)) {
        return text.split_at(1);
    }
    match text.find(|it: char| !it.is_ascii_alphanumeric() && it != '_').unwrap_or(text.len()) {
        0 => ("$", text),
        end => text.split_at(end),
    }
}

impl Source<'_> {
    /// Replaces the variables whose values are known, and writes the others as `${NAME}`. Any other name is empty.
    pub(super) fn expand(&self, written: &str) -> String {
        // A variable with braces has already been taken for an unknown one of Flux.
        let originals = unknown::placeholders(written).map(|it| (it, self.owner.manifest.unknowns.restore(it)));
        let own = originals.filter(|(_, original)| has_variable(original));
        let written =
            own.fold(written.to_owned(), |text, (placeholder, original)| text.replace(placeholder, &original));
        let namespace = text(&self.application.value, &["spec", "destination", "namespace"]);
        let (mut expanded, mut rest) = (String::new(), written.as_str());
        while let Some((before, after)) = rest.split_once('$') {
            let name;
            (name, rest) = split_name(after);
            expanded += before;
            match name {
                "$" => expanded += name,
                "ARGOCD_APP_NAME" => expanded += self.application.value.name(),
                "ARGOCD_APP_NAMESPACE" => expanded += namespace,
                "ARGOCD_APP_PROJECT_NAME" => expanded += text(&self.application.value, &["spec", "project"]),
                "ARGOCD_APP_SOURCE_PATH" => expanded += text(self.value, &["path"]),
                "ARGOCD_APP_SOURCE_REPO_URL" => expanded += text(self.value, &["repoURL"]),
                "ARGOCD_APP_SOURCE_TARGET_REVISION" => expanded += &scalar(self.value, &["targetRevision"]),
                _ if is_variable(name) => expanded += &format!("${{{name}}}"),
                _ => {}
            }
        }
        expanded + rest
    }

    /// Returns the source with expanded `kustomize` options.
    pub(super) fn expanded(&self) -> Value {
        let mut source = self.value.clone();
        let annotations = is_true(&source, &["kustomize", "commonAnnotationsEnvsubst"]).then_some("commonAnnotations");
        for key in ["commonLabels", "images"].into_iter().chain(annotations) {
            if let Some(option) = source.get_mut("kustomize").and_then(|options| options.get_mut(key)) {
                unknown::rewrite(option, &mut |text| Some(self.expand(text).into()));
            }
        }
        source
    }
}
