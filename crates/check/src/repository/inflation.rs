//! The `helmCharts` of a kustomization. They are rendered like other releases, so that kustomize downloads nothing.

use super::fields::{entries, given, is_true, list, nodes, scalar, text};
use super::helm::{self, Location, Owner, Release, RemoteChart, Values};
use super::{Build, Context, paths, understood};
use crate::field;
use crate::finding::Severity;
use crate::input::place::Fragment;
use crate::input::{Manifest, is_crd, type_of};
use crate::review::loss::is_at_stake;
use object::internal::version;
use object::{Value, yaml};
use std::path::PathBuf;

/// An entry of `helmCharts`.
pub(super) struct Inflation {
    /// The directory of the kustomization.
    pub directory: PathBuf,
    /// The directory with its local charts.
    pub home: PathBuf,
    /// The namespaces that the kustomization and those above it set, from the outermost one.
    pub namespaces: Vec<String>,
    pub entry: Fragment,
}

impl Inflation {
    /// Returns the chart's objects, or `None` if it was not rendered.
    pub fn render(&self, context: &Context<'_>, build: &mut Build) -> Option<Vec<Manifest>> {
        let mut rendered = helm::render(context, &self.release(context, build)?, version::selected());
        let manifests =
            rendered.releases.values().all(|is_rendered| *is_rendered).then(|| std::mem::take(&mut rendered.manifests));
        // The rest of the kustomization is incomplete, as it is without a remote base.
        let notes = rendered.findings.iter_mut().filter(|it| manifests.is_none() && it.severity == Severity::Note);
        notes.for_each(|finding| finding.severity = Severity::Warning);
        build.append(rendered);
        manifests
    }

    /// Returns whether the version of kustomize decides the namespace of an object that may hold data.
    ///
    /// Before 5.8, it moves each object of a chart to the outermost namespace. Since then, one without a namespace of its
    /// own goes to the `default` of the deployer.
    pub fn may_move(&self, object: &Value, default: &str) -> bool {
        let own = Some(object.namespace()).filter(|own| !own.is_empty()).unwrap_or(default);
        let has_no_namespace = is_crd(object) || matches!(type_of(object), ("", _, "Namespace" | "PersistentVolume"));
        self.namespaces.first().is_some_and(|outermost| outermost != own) && is_at_stake(object) && !has_no_namespace
    }

    fn release(&self, context: &Context<'_>, build: &mut Build) -> Option<Release> {
        let entry = &self.entry.value;
        let (name, version) = (text(entry, &["name"]), scalar(entry, &["version"]));
        let owner = Owner {
            manifest: Manifest::new(self.entry.clone()),
            field: String::new(),
            title: format!("the chart {name}"),
        };
        build.releases.entry(owner.identity()).or_default();
        for field in understood::other_fields_at("Inflation", "helmCharts", entry) {
            build.unknown_field(&field, |severity, message| self.entry.place.finding(severity, message));
        }
        if let Some((field, demand)) = understood::malformed_fields_at("Inflation", "", entry).first() {
            owner.fail(field, &format!("kustomize fails, because {field} {demand}"), build);
            return None;
        }
        let is_pinned = given(entry, &["repo"]).is_some() && !version.is_empty();
        let home = if is_pinned { self.home.join(format!("{name}-{version}")) } else { self.home.clone() };
        let local = paths::canonical(home.join(name));
        let chart = match local.join("Chart.yaml").is_file() && !context.is_ignored(&local) {
            true => Location::Local(local),
            false => Location::Remote(RemoteChart::new(text(entry, &["repo"]), name, &version)),
        };
        let namespace = given(entry, &["namespace"]).or(self.namespaces.last().map(String::as_str)).unwrap_or_default();
        let mut release =
            Release::declared(&owner, chart, given(entry, &["releaseName"]).unwrap_or("release-name"), namespace);
        release.target_namespace.clear();
        release.is_kustomized = true;
        release.values = self.main_values(context, &release, &owner, build)?;
        for name in list(entry, &["additionalValuesFiles"]).iter().filter_map(Value::as_str) {
            release.values.push(Values::File(self.file(name, &owner, build)?));
        }
        release.flags.push("--skip-tests".to_owned());
        release.add_flag_if(is_true(entry, &["skipHooks"]), "--no-hooks");
        release.add_flag_if(!is_true(entry, &["includeCRDs"]), "--include-crds=false");
        release.add_api_versions(entry);
        Some(release)
    }

    fn file(&self, name: &str, owner: &Owner, build: &mut Build) -> Option<PathBuf> {
        Some(self.directory.join(name)).filter(|path| path.is_file()).or_else(|| {
            owner.lacks_file("valuesFile", name, build);
            None
        })
    }

    /// Returns the layers that stand for the one file into which kustomize merges `valuesInline` and `valuesFile`.
    fn main_values(
        &self,
        context: &Context<'_>,
        release: &Release,
        owner: &Owner,
        build: &mut Build,
    ) -> Option<Vec<Values>> {
        let entry = &self.entry.value;
        let mode = given(entry, &["valuesMerge"]).unwrap_or("override");
        if !["merge", "override", "replace"].contains(&mode) {
            owner.fail("valuesMerge", "kustomize fails, because valuesMerge must be merge, override or replace", build);
            return None;
        }
        let inline = entry.get("valuesInline").filter(|values| understood::is_set(values));
        let inline = inline.map(|values| Fragment { value: values.clone(), place: owner.place("valuesInline") });
        let file = match given(entry, &["valuesFile"]).filter(|_| inline.is_none() || mode != "replace") {
            Some(name) => Some(self.file(name, owner, build)?),
            None => None,
        };
        let Some(inline) = inline else { return Some(Vec::from_iter(file.map(Values::File))) };
        if mode == "replace" {
            return Some(vec![Values::Inline(inline)]);
        }
        let defaults = || yaml::parse(&release.file_of_chart(context, "values.yaml")?).ok();
        let written = file.as_deref().map(helm::read).or_else(defaults).unwrap_or_default();
        if file.is_some() && written.as_object().is_none() {
            owner.fail("valuesFile", "kustomize can merge valuesInline only with a valid YAML mapping", build);
            return None;
        }
        let (mut merged, upper) =
            if mode == "merge" { (inline.value.clone(), &written) } else { (written.clone(), &inline.value) };
        build.covered.extend(file.iter().map(paths::canonical));
        if let Err(field) = merge_values(&mut merged, upper, "") {
            let message = format!("kustomize cannot merge {field}, because it has another type in the values file");
            owner.fail("valuesInline", &message, build);
            return None;
        }
        // Findings can point at the lines of separate layers, but Helm gives a null in them another meaning.
        let has_null = nodes(upper, |_, _| false).any(|(_, value)| value.is_null());
        let mut layers = Vec::from_iter(file.map(Values::File));
        match mode {
            _ if has_null || mode == "merge" && layers.is_empty() => {
                layers = vec![Values::Inline(Fragment { value: merged, ..inline })];
            }
            "merge" => layers.insert(0, Values::Inline(inline)),
            _ => layers.push(Values::Inline(inline)),
        }
        Some(layers)
    }
}

/// Merges values as kustomize does. A null removes its key, so that the chart's default applies again. It fails with the
/// path at which a mapping, a list or a scalar meets another of these.
fn merge_values(lower: &mut Value, upper: &Value, path: &str) -> Result<(), String> {
    let shape = |value: &Value| (value.as_object().is_some(), value.as_array().is_some());
    if upper.is_null() {
        return Ok(());
    }
    if !lower.is_null() && shape(lower) != shape(upper) {
        return Err(path.to_owned());
    }
    if upper.as_object().is_none() {
        lower.clone_from(upper);
        return Ok(());
    }
    let mut fields = lower.as_object_mut().map(std::mem::take).unwrap_or_default();
    for (key, value) in entries(upper, &[]) {
        match value {
            Value::Null => drop(fields.remove(key)),
            _ => merge_values(fields.get_or_insert(key, Value::default), value, &field::child(path, key))?,
        }
    }
    *lower = fields.into();
    Ok(())
}
