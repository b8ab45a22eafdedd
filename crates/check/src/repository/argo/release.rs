//! The `helm` options of an Argo CD source.

use super::{Source, Target};
use crate::coverage::Gap;
use crate::repository::fields::{given, is_true, list, scalar, text};
use crate::repository::helm::{Location, Release, Values};
use crate::repository::{Build, paths};
use crate::unknown;
use object::{Map, Value};
use std::path::Path;

impl Source<'_> {
    /// Returns the release, or records why it cannot be rendered. `root` is that of a local chart's repository.
    pub(super) fn release(&self, chart: Location, root: &Path, build: &mut Build) -> Option<Target> {
        let (application, options) = (&self.application.value, self.value.get("helm").unwrap_or(&Value::Null));
        build.releases.entry(self.owner.identity()).or_default();
        let known = |text: &&str| !text.is_empty() && !text.contains("{{");
        let name = given(options, &["releaseName"]).or(Some(application.name())).filter(known).unwrap_or("release");
        let namespace = given(options, &["namespace"]).or(given(application, &["spec", "destination", "namespace"]));
        let mut release = Release::declared(&self.owner, chart, name, namespace.filter(known).unwrap_or_default());
        build.configured_charts.extend(release.directory().cloned());
        for (index, name) in list(options, &["valueFiles"]).iter().filter_map(Value::as_str).enumerate() {
            let name = self.substitute(name, &mut release);
            self.add_file(&name, &format!("helm.valueFiles[{index}]"), root, &mut release, build)?;
        }
        match options.get("valuesObject").filter(|values| !values.is_null()) {
            Some(values) => release.add_values(Some(values), self.owner.place("helm.valuesObject")),
            None if release.add_text(text(options, &["values"]), &self.owner.place("helm.values")) => {}
            None => {
                self.owner.fail("helm.values", "helm.values is not a valid YAML mapping", build);
                return None;
            }
        }
        for parameter in list(options, &["parameters"]) {
            let flag = if ["forceString", "forcestring"].iter().any(|key| is_true(parameter, &[key])) {
                "--set-string"
            } else {
                "--set"
            };
            let value = self.substitute(&scalar(parameter, &["value"]), &mut release);
            let is_list = value.starts_with('{') && value.ends_with('}');
            let value = if is_list { value } else { value.replace("\\,", ",").replace(',', "\\,") };
            release.flags.push(format!("{flag}={}={value}", text(parameter, &["name"])));
        }
        for parameter in list(options, &["fileParameters"]) {
            let (key, name) = (text(parameter, &["name"]), text(parameter, &["path"]));
            let file = release.directory().map(|chart| chart.join(name)).filter(|file| file.is_file());
            match file.and_then(|file| std::fs::read_to_string(file).ok()).filter(|_| !key.contains(['[', '\\'])) {
                Some(content) => {
                    let values = key
                        .rsplit('.')
                        .fold(Value::from(content), |inner, step| Map::from_iter([(step, inner)]).into());
                    release.add_values(Some(&values), self.owner.place("helm.fileParameters"));
                }
                None => {
                    self.skip(Gap::PartialValues, "helm.fileParameters", &format!("the file parameter {key}"), build);
                    let value = release.unknowns.placeholder(&format!("<{name}>"));
                    release.flags.push(format!("--set-string={key}={value}"));
                }
            }
        }
        // Argo CD never runs test hooks.
        release.flags.push("--skip-tests".to_owned());
        release.flags.extend(given(options, &["kubeVersion"]).map(|version| format!("--kube-version={version}")));
        release.add_flag_if(is_true(options, &["skipSchemaValidation"]), "--skip-schema-validation");
        release.add_api_versions(options);
        Some(Target::Release(Box::new(release)))
    }

    /// Adds an entry of `valueFiles`. Returns `None` if the release cannot be rendered without it.
    fn add_file(&self, name: &str, field: &str, root: &Path, release: &mut Release, build: &mut Build) -> Option<()> {
        let is_optional = is_true(self.value, &["helm", "ignoreMissingValueFiles"]);
        let is_known = !name.contains("://") && !unknown::has_placeholder(name);
        let files = match (name.strip_prefix('$').and_then(|rest| rest.split_once('/')), release.directory()) {
            _ if !is_known => Vec::new(),
            (Some((alias, path)), _) => {
                let sources = self.application.sources();
                let Some((_, source)) = sources.iter().find(|(_, source)| text(source, &["ref"]) == alias) else {
                    self.owner.fail(field, &format!("no source has the ref {alias}"), build);
                    return None;
                };
                if let Some(reason) = self.git(source).mismatch {
                    self.skip(Gap::OtherRepository, field, reason, build);
                    return None;
                }
                let top = self.context.names.top(self.owner.manifest.file()).unwrap_or_default();
                match paths::expand(&top, path) {
                    files if is_optional || path.contains('*') && !files.is_empty() => {
                        // The source is probably another repository.
                        let is_foreign = !top.join(path.split('/').next().unwrap_or_default()).exists();
                        release.values.extend(is_foreign.then_some(Values::Unknown));
                        files
                    }
                    _ => vec![self.find(source, path, field, Path::is_file, build)?.1],
                }
            }
            (None, Some(chart)) => paths::expand(if name.starts_with('/') { root } else { chart }, name),
            (None, None) => {
                release.values.push(Values::Packed { name: name.to_owned(), is_optional });
                return Some(());
            }
        };
        if !is_known || files.is_empty() && !is_optional {
            self.owner.lacks_file(field, name, build);
            release.values.push(Values::Unknown);
            return (!is_known).then_some(());
        }
        files.into_iter().for_each(|file| release.add_file(file, field, build));
        Some(())
    }

    /// Replaces the variables of Argo CD's build environment.
    fn substitute(&self, written: &str, release: &mut Release) -> String {
        let known = [("ARGOCD_APP_NAMESPACE", &*release.namespace), ("ARGOCD_APP_NAME", self.application.value.name())];
        let replace = |text: String, (name, value): &(&str, &str)| {
            text.replace(&format!("${{{name}}}"), value).replace(&format!("${name}"), value)
        };
        let text = known.iter().fold(written.to_owned(), replace);
        let has_others = ["$ARGOCD_", "${ARGOCD_", "$KUBE_", "${KUBE_"].iter().any(|start| text.contains(start));
        if has_others { release.unknowns.placeholder(&text) } else { text }
    }
}
