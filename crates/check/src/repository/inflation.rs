//! The `helmCharts` of a kustomization. They are rendered like other releases, so that kustomize downloads nothing.

use super::fields::{given, is_true, list, scalar, text};
use super::helm::{self, Location, Owner, Release, RemoteChart, Values};
use super::{Build, Context, paths, understood};
use crate::finding::Severity;
use crate::input::Manifest;
use crate::input::place::Fragment;
use object::Value;
use object::internal::version;
use std::path::PathBuf;

/// An entry of `helmCharts`.
pub(super) struct Inflation {
    /// The directory of the kustomization.
    pub directory: PathBuf,
    /// The directory with its local charts.
    pub home: PathBuf,
    /// The kustomization's namespace.
    pub namespace: String,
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
        let local = [self.home.join(format!("{name}-{version}")).join(name), self.home.join(name)];
        let is_present = |it: &&PathBuf| it.join("Chart.yaml").is_file() && !context.is_ignored(&paths::canonical(it));
        let chart = match local.iter().find(is_present) {
            Some(directory) => Location::Local(paths::canonical(directory)),
            None => Location::Remote(RemoteChart::new(text(entry, &["repo"]), name, &version)),
        };
        let namespace = given(entry, &["namespace"]).unwrap_or(&self.namespace);
        let mut release =
            Release::declared(&owner, chart, given(entry, &["releaseName"]).unwrap_or("release-name"), namespace);
        release.sets_namespace = false;
        let mut file = |name: &str| {
            let path = Some(self.directory.join(name)).filter(|path| path.is_file());
            path.map(Values::File).or_else(|| {
                owner.lacks_file("valuesFile", name, build);
                None
            })
        };
        let mode = text(entry, &["valuesMerge"]);
        if let Some(name) =
            given(entry, &["valuesFile"]).filter(|_| mode != "replace" || entry.get("valuesInline").is_none())
        {
            release.values.push(file(name)?);
        }
        release.add_values(entry.get("valuesInline"), owner.place("valuesInline"));
        if mode == "merge" {
            release.values.reverse();
        }
        for name in list(entry, &["additionalValuesFiles"]).iter().filter_map(Value::as_str) {
            release.values.push(file(name)?);
        }
        release.flags.push("--skip-tests".to_owned());
        release.add_flag_if(is_true(entry, &["skipHooks"]), "--no-hooks");
        release.add_flag_if(!is_true(entry, &["includeCRDs"]), "--include-crds=false");
        release.add_api_versions(entry);
        Some(release)
    }
}
