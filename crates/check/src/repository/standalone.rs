//! The charts that no object of the repository deploys.

use super::fields::entries;
use super::helm::{self, Release, Values};
use super::{Build, Chart, Context, paths};
use crate::coverage::Gap;
use crate::field;
use crate::finding::{Finding, Severity};
use crate::input::files;
use crate::inventory::Opaque;
use std::path::{Path, PathBuf};

/// Returns whether a chart's templates declare Applications or other releases.
pub(super) fn is_generator(chart: &Path) -> bool {
    let declares = |line: &str| {
        let kind = line.strip_prefix("kind:").unwrap_or_default().trim().trim_matches(['"', '\'']);
        ["Application", "ApplicationSet", "HelmRelease"].contains(&kind)
    };
    templates(chart).any(|text| text.lines().any(declares))
}

/// Returns the release of a chart with its defaults and `--values`. `is_configured` is whether something else is known to
/// override the defaults.
pub(super) fn with_defaults(context: &Context<'_>, chart: &Path, is_configured: bool) -> Release {
    let values = context.values_of(chart).to_vec();
    let mut release = Release::standalone(&Chart { path: chart.to_owned(), values, ..Chart::default() });
    if release.values.is_empty() && (is_configured || is_generator(chart) && !environments(chart).is_empty()) {
        release.values.push(Values::Unknown);
    }
    release
}

/// Returns a release for each environment's values file in a chart. Whatever installs it may add other values.
pub(super) fn for_environments(context: &Context<'_>, chart: &Path) -> Vec<Release> {
    let release = |file: PathBuf| {
        let chart = Chart { path: chart.to_owned(), values: vec![context.names.of(&file).into()], ..Chart::default() };
        let mut release = Release { is_inferred: true, ..Release::standalone(&chart) };
        release.values.insert(0, Values::Unknown);
        release
    };
    environments(chart).into_iter().filter(|_| context.values_of(chart).is_empty()).map(release).collect()
}

/// Returns whether the defaults of a chart leave values to be filled in that its templates can read.
pub(super) fn is_incomplete(chart: &Path) -> bool {
    let defaults = helm::read(&chart.join("values.yaml"));
    let is_blank = |value: &object::Value| value.is_null() || value.as_str() == Some("");
    let leaves = field::leaves("", &defaults);
    let templates: Vec<String> = templates(chart).collect();
    // With `tpl`, a value is a template too.
    let texts = templates.iter().map(String::as_str).chain(leaves.iter().filter_map(|(_, value)| value.as_str()));
    let read: Vec<String> = texts.flat_map(value_paths).collect();
    let is_read = |path: &str| {
        let path = format!(".{}.", field::dotted(path).trim_start_matches('.'));
        read.iter().any(|other| path.starts_with(other) || other.starts_with(&path))
    };
    let reads_blank = leaves.iter().any(|(path, value)| is_blank(value) && is_read(path));
    (lacks_defaults(chart) || reads_blank || !environments(chart).is_empty())
        && templates.iter().any(|text| text.contains(".Values"))
}

/// Returns whether the `values.yaml` of a chart is missing or empty.
pub(super) fn lacks_defaults(chart: &Path) -> bool {
    entries(&helm::read(&chart.join("values.yaml")), &[]).next().is_none()
}

/// Returns the paths that follow `.Values` in a template, such as `.image.tag.`, or `.` for all values.
pub(super) fn value_paths(template: &str) -> impl Iterator<Item = String> {
    let is_part = |c: &char| c.is_alphanumeric() || ['_', '.'].contains(c);
    template.split(".Values").skip(1).map(move |rest| rest.chars().take_while(is_part).chain(['.']).collect())
}

pub(super) fn templates(chart: &Path) -> impl Iterator<Item = String> {
    paths::expand(chart, "templates/**/*").into_iter().flat_map(std::fs::read_to_string)
}

/// Reports the values files of a chart that no release has used.
pub(super) fn report_unused_values(context: &Context<'_>, chart: &Path, build: &mut Build) {
    let environments = environments(chart);
    // A release with one of these files reads none of the others.
    let is_shared = |path: &PathBuf| {
        !environments.iter().any(|file| file.starts_with(path)) && !files::has_extension(path, &["md"])
    };
    let shared =
        Vec::from_iter(paths::children(chart).into_iter().filter(is_shared).chain(helm::indirect_inputs(chart)));
    for file in &environments {
        if !context.excludes(file) && build.covered.insert(paths::canonical(file)) {
            let message = "not checked: no release in the repository uses this values file";
            build.gap(Gap::UnusedValues, Finding::in_file(Severity::Note, &context.names.of(file), 0, message));
            build.opaque(Opaque::Build, [&[context.names.of(file).into()], &shared[..]].concat());
        }
    }
    // A chart's own settings are not manifests, even if it fails to render.
    build.covered.extend(["values.yaml", "values.schema.json"].iter().flat_map(|name| chart.join(name).canonicalize()));
}

fn environments(chart: &Path) -> Vec<PathBuf> {
    let mut found = paths::expand(chart, "*values*.y*ml");
    found.retain(|file| files::name(file) != "values.yaml" && !files::name(file).contains("schema"));
    [found, paths::expand(chart, "values/*.y*ml")].concat()
}
