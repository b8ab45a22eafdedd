//! The `helm` options of an Argo CD source.

use super::environment::{has_variable, is_variable};
use super::{Source, Target};
use crate::coverage::Gap;
use crate::repository::fields::{given, is_true, list, scalar, text};
use crate::repository::helm::{Location, Release, Values};
use crate::repository::{Build, paths};
use crate::unknown;
use object::{Map, Value};
use std::collections::BTreeSet;
use std::path::Path;

impl Source<'_> {
    /// Returns the release, or records why it cannot be rendered. `root` is that of a local chart's repository.
    pub(super) fn release(&self, chart: Location, root: &Path, build: &mut Build) -> Option<Target> {
        let (application, options) = (&self.application.value, self.value.get("helm").unwrap_or(&Value::Null));
        build.releases.entry(self.owner.identity()).or_default();
        let known = |text: &&str| !text.is_empty() && self.application.is_final(text);
        let name = given(options, &["releaseName"]).unwrap_or(application.name());
        let destination = given(application, &["spec", "destination", "namespace"]);
        let namespace = given(options, &["namespace"]).or(destination);
        let [own_name, own_namespace] = [Some(name), namespace].map(|text| text.filter(known));
        let mut release =
            Release::declared(&self.owner, chart, own_name.unwrap_or("release"), own_namespace.unwrap_or_default());
        // `helm.namespace` reaches only the templates.
        release.target_namespace = destination.filter(known).unwrap_or_default().to_owned();
        release.has_unknown_name |= own_name.is_none();
        release.has_unknown_namespace |= own_namespace != namespace;
        build.configured_charts.extend(release.directory().cloned());
        self.add_files(list(options, &["valueFiles"]), root, &mut release, build)?;
        match options.get("valuesObject").filter(|values| !values.is_null()) {
            Some(values) => release.add_values(Some(values), self.owner.place("helm.valuesObject")),
            None if release.add_text(text(options, &["values"]), &self.owner.place("helm.values")) => {}
            None => {
                self.owner.fail("helm.values", "helm.values is not a valid YAML mapping", build);
                return None;
            }
        }
        let files = list(options, &["fileParameters"]);
        // A file wins over a parameter, but it is passed as a layer of values, which does not.
        let is_overridden = |parameter: &&Value| {
            let below = |file| text(parameter, &["name"]).strip_prefix(text(file, &["name"]));
            files.iter().filter_map(below).any(|rest| rest.is_empty() || rest.starts_with(['.', '[']))
        };
        for parameter in list(options, &["parameters"]).iter().filter(|it| !is_overridden(it)) {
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
        for parameter in files {
            let (key, name) =
                (text(parameter, &["name"]), self.substitute_path(text(parameter, &["path"]), &mut release));
            let start = release.directory().map(|chart| if name.starts_with('/') { root } else { chart });
            let file = start.map(|start| start.join(name.trim_start_matches('/'))).filter(|file| file.is_file());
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
        release.skips_crds = is_true(options, &["skipCrds"]);
        release.add_api_versions(options);
        Some(Target::Release(Box::new(release)))
    }

    /// Adds `valueFiles`. Each file is read once: where it is named, or else where a pattern first matches it.
    fn add_files(&self, names: &[Value], root: &Path, release: &mut Release, build: &mut Build) -> Option<()> {
        let (mut entries, mut named, mut added) = (Vec::new(), BTreeSet::new(), BTreeSet::new());
        for (index, name) in names.iter().filter_map(Value::as_str).enumerate() {
            let (name, field) = (self.substitute_path(name, release), format!("helm.valueFiles[{index}]"));
            let is_named = !paths::is_pattern(&name);
            for values in self.resolve(&name, &field, root, release, build)? {
                if is_named && let Values::File(file) = &values {
                    named.insert(file.clone());
                }
                entries.push((values, field.clone(), is_named));
            }
        }
        for (values, field, is_named) in entries {
            match values {
                Values::File(file) if !is_named && named.contains(&file) || !added.insert(file.clone()) => {}
                Values::File(file) => release.add_file(file, &field, build),
                other => release.values.push(other),
            }
        }
        Some(())
    }

    /// Returns the values of an entry of `valueFiles`, or `None` if the release cannot be rendered without it.
    fn resolve(
        &self,
        name: &str,
        field: &str,
        root: &Path,
        release: &Release,
        build: &mut Build,
    ) -> Option<Vec<Values>> {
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
                let is_foreign = || paths::expand(&top, path.split('/').next().unwrap_or_default()).is_empty();
                match paths::expand(&top, path) {
                    // The source is probably another repository.
                    _ if is_optional && is_foreign() => return Some(vec![Values::Unknown]),
                    files if is_optional || paths::is_pattern(path) && !files.is_empty() => files,
                    _ => vec![self.find(source, path, field, Path::is_file, build)?.1],
                }
            }
            (None, Some(chart)) => paths::expand(if name.starts_with('/') { root } else { chart }, name),
            (None, None) if paths::is_pattern(name) => {
                self.skip(Gap::PartialValues, field, &format!("the pattern {name} in a remote chart"), build);
                return Some(vec![Values::Unknown]);
            }
            (None, None) => return Some(vec![Values::Packed { name: name.to_owned(), is_optional }]),
        };
        if !is_known || files.is_empty() && !is_optional {
            self.owner.lacks_file(field, name, build);
            return (!is_known).then(|| vec![Values::Unknown]);
        }
        Some(files.into_iter().map(Values::File).collect())
    }

    /// Like [`Source::substitute`], for a path that can start with the `$ref` of another source.
    fn substitute_path(&self, written: &str, release: &mut Release) -> String {
        match written.strip_prefix('$').and_then(|rest| rest.split_once('/')) {
            Some((alias, path)) if !is_variable(alias.trim_start_matches('{')) => {
                format!("${alias}/{}", self.substitute(path, release))
            }
            _ => self.substitute(written, release),
        }
    }

    /// Replaces the variables of Argo CD's build environment.
    fn substitute(&self, written: &str, release: &mut Release) -> String {
        let text = self.expand(written);
        if has_variable(&text) { release.unknowns.placeholder(&text) } else { text }
    }
}
