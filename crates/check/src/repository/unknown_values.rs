//! Finds the local charts that may be installed with values which no build has, and the files that may have those values.

use super::fields::{entries, list, text};
use super::{Build, Context, helm, paths, standalone};
use crate::input::{files, type_of};
use crate::inventory::Opaque;
use object::Value;
use std::cell::LazyCell;
use std::collections::BTreeSet;
use std::io::Read;
use std::path::{Path, PathBuf};

/// The most that is read of a packed dependency.
const MAX_UNPACKED: u64 = 64 << 20;
/// The words with which a script, a pipeline, Terraform or Ansible installs a chart.
const INSTALLATIONS: [&str; 4] = ["helm_release", "helm install", "helm upgrade", "chart_ref"];
/// The directories of a chart that have no values of a real release.
const OTHER_DIRECTORIES: [&str; 5] = ["charts", "ci", "crds", "templates", "tests"];

/// A local chart.
pub(super) struct Candidate<'a> {
    pub directory: &'a Path,
    /// The objects of its defaults, if nothing is known to deploy it.
    pub defaults: Option<Vec<&'a Value>>,
}

/// Makes the edits of these charts and of their possible values unknown. `unread` are the data files that no build has
/// read, and `scripts` the files that may install a chart. All paths are canonical.
pub(super) fn report(
    context: &Context<'_>,
    charts: &[Candidate],
    unread: &[&Path],
    scripts: &[PathBuf],
    build: &mut Build,
) {
    let installers = Vec::from_iter(scripts.iter().map(|script| installed_paths(context, script)));
    let keys_of = |file: &Path| Vec::from_iter(entries(&helm::read(file), &[]).map(|(key, _)| key.to_owned()));
    let unread_keys = LazyCell::new(|| Vec::from_iter(unread.iter().map(|file| (*file, keys_of(file)))));
    for Candidate { directory: chart, defaults } in charts {
        let is_listed = !context.values_of(chart).is_empty()
            || context.sources.charts.iter().any(|listed| paths::canonical(&listed.path) == *chart);
        let installers = Vec::from_iter(installers.iter().filter(|named| named.contains(*chart)));
        let is_scripted = !is_listed && !installers.is_empty();
        let has_claims = LazyCell::new(|| declares_claims(chart, 0));
        let may_hold_data = LazyCell::new(|| *has_claims || standalone::is_generator(chart));
        let own_keys = LazyCell::new(|| top_level_keys(chart));
        let may_be_values = |(file, keys): &&(&Path, Vec<String>)| {
            let shared = || keys.iter().filter(|key| own_keys.contains(*key)).count();
            match file.strip_prefix(chart) {
                _ if installers.iter().any(|named| named.contains(*file)) => true,
                Ok(inner) => {
                    !OTHER_DIRECTORIES.iter().any(|it| inner.starts_with(it)) && shared() > 0 && *may_hold_data
                }
                Err(_) => {
                    let is_in_other_chart = || file.ancestors().any(|it| it.join("Chart.yaml").is_file());
                    (defaults.is_some() || is_scripted) && 2 * shared() >= keys.len().max(1) && !is_in_other_chart()
                }
            }
        };
        let mut inputs = Vec::from_iter(unread_keys.iter().filter(may_be_values).map(|(file, _)| *file));
        let hides_claims = |objects: &Vec<&Value>| !objects.iter().copied().any(is_claim) && *has_claims;
        if is_scripted && *may_hold_data {
            // The script can combine a known values file with others.
            let named =
                installers.iter().copied().flatten().filter(|file| unread.contains(&file.as_path()) || is_values(file));
            inputs.extend(named.map(PathBuf::as_path).chain([*chart]));
        } else if defaults.as_ref().is_some_and(|objects| !inputs.is_empty() || hides_claims(objects)) {
            inputs.push(chart);
        } else if !*may_hold_data {
            continue;
        }
        // The first input names the unknown part.
        inputs.sort_by_key(|path| path != chart);
        if !inputs.is_empty() {
            build.opaque(Opaque::Defaults, inputs.into_iter().map(|path| context.names.of(path).into()).collect());
        }
    }
}

/// Returns the charts and the YAML files that a script names, if it installs any chart.
fn installed_paths(context: &Context<'_>, script: &Path) -> BTreeSet<PathBuf> {
    let text = std::fs::read_to_string(script).unwrap_or_default();
    if !INSTALLATIONS.iter().any(|sign| text.contains(sign)) {
        return BTreeSet::new();
    }
    // A variable at the start of a path usually names a directory above the script.
    let words = text.split(|c: char| c.is_whitespace() || "\"'=,})".contains(c)).filter(|word| !word.is_empty());
    let written = BTreeSet::from_iter(words.map(|word| match word.split_once('/') {
        Some((first, rest)) if first.is_empty() || first.starts_with('$') => rest,
        _ => word,
    }));
    let directories = context.names.possible_roots(&script.display().to_string());
    let named = directories.iter().flat_map(|directory| written.iter().map(|word| directory.join(word)));
    let is_input = |path: &PathBuf| path.join("Chart.yaml").is_file() || files::has_extension(path, &["yaml", "yml"]);
    named.filter(is_input).flat_map(|path| path.canonicalize()).collect()
}

fn is_values(file: &Path) -> bool {
    file.is_file() && helm::read(file).get("apiVersion").is_none()
}

fn is_claim(object: &Value) -> bool {
    type_of(object).2 == "PersistentVolumeClaim" || object.at(&["spec", "volumeClaimTemplates"]).is_some()
}

/// Returns whether a chart or one of its local dependencies can render a claim.
fn declares_claims(chart: &Path, depth: usize) -> bool {
    const MAX_DEPTH: usize = 4;
    let declares = |text: &str| text.contains("kind: PersistentVolumeClaim") || text.contains("volumeClaimTemplates");
    let has_claims = |dependency: &PathBuf| {
        if dependency.join("Chart.yaml").is_file() {
            return depth < MAX_DEPTH && declares_claims(dependency, depth + 1);
        }
        let Some(archive) = files::has_extension(dependency, &["tgz"]).then(|| std::fs::File::open(dependency)) else {
            return false;
        };
        let mut content = Vec::new();
        let read = archive.and_then(|it| flate2::read::GzDecoder::new(it).take(MAX_UNPACKED).read_to_end(&mut content));
        read.is_err() || declares(&String::from_utf8_lossy(&content))
    };
    standalone::templates(chart).any(|text| declares(&text))
        || paths::children(&chart.join("charts")).iter().chain(&helm::indirect_inputs(chart)).any(has_claims)
}

/// Returns the keys that a values file of a chart can have at its top.
fn top_level_keys(chart: &Path) -> BTreeSet<String> {
    let [defaults, metadata] = ["values.yaml", "Chart.yaml"].map(|name| helm::read(&chart.join(name)));
    let subcharts = paths::children(&chart.join("charts"));
    let dependencies =
        list(&metadata, &["dependencies"]).iter().flat_map(|it| ["name", "alias"].map(|key| text(it, &[key])));
    let named = entries(&defaults, &[])
        .map(|(key, _)| key)
        .chain(dependencies)
        .chain(subcharts.iter().map(|it| files::name(it)));
    let read = standalone::templates(chart).flat_map(|text| Vec::from_iter(standalone::value_paths(&text)));
    named.map(str::to_owned).chain(read.filter_map(|path| Some(path.split('.').nth(1)?.to_owned()))).collect()
}
