//! Finds the local charts that may be installed with values which no build has, and the files that may have those values.

use super::fields::{entries, list, text};
use super::scripts::Script;
use super::{Build, Context, helm, paths, standalone};
use crate::input::{Manifest, files, is_namespaced, type_of};
use crate::inventory::Opaque;
use crate::review::loss::is_at_stake;
use object::{Value, map};
use std::cell::LazyCell;
use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

const CLAIM: &str = "PersistentVolumeClaim";
const TEMPLATES: &str = "volumeClaimTemplates";
/// The directories of a chart that have no values of a real release.
const OTHER_DIRECTORIES: [&str; 5] = ["charts", "ci", "crds", "templates", "tests"];

/// A local chart.
pub(super) struct Candidate<'a> {
    pub directory: &'a Path,
    /// Whether nothing is known to deploy it, so that it was rendered only with its defaults.
    pub is_undeployed: bool,
    /// The objects of all builds that have rendered it.
    pub rendered: Vec<&'a Manifest>,
}

/// Makes the edits of these charts and of their possible values unknown. `unread` are the data files that no build has
/// read. All paths are canonical.
pub(super) fn report(
    context: &Context<'_>,
    charts: &[Candidate],
    unread: &[&Path],
    scripts: &[Script],
    build: &mut Build,
) {
    let keys_of = |file: &Path| Vec::from_iter(entries(&helm::read(file), &[]).map(|(key, _)| key.to_owned()));
    let unread_keys = LazyCell::new(|| Vec::from_iter(unread.iter().map(|file| (*file, keys_of(file)))));
    for Candidate { directory: chart, is_undeployed, rendered } in charts {
        let is_listed = !context.values_of(chart).is_empty()
            || context.sources.charts.iter().any(|listed| paths::canonical(&listed.path) == *chart);
        let installers = Vec::from_iter(scripts.iter().filter(|script| script.installs(chart)));
        let named = BTreeSet::from_iter(installers.iter().flat_map(|script| script.files()));
        let is_scripted = !is_listed && !installers.is_empty();
        let kinds = LazyCell::new(|| data_kinds(chart, 0));
        let may_hold_data = LazyCell::new(|| !kinds.is_empty() || standalone::is_generator(chart));
        let own_keys = LazyCell::new(|| top_level_keys(chart));
        let may_be_values = |(file, keys): &&(&Path, Vec<String>)| {
            let shared = || keys.iter().filter(|key| own_keys.contains(*key)).count();
            match file.strip_prefix(chart) {
                _ if named.contains(*file) => true,
                Ok(inner) => {
                    !OTHER_DIRECTORIES.iter().any(|it| inner.starts_with(it)) && shared() > 0 && *may_hold_data
                }
                Err(_) => {
                    let is_in_other_chart = || file.ancestors().any(|it| it.join("Chart.yaml").is_file());
                    2 * shared() >= keys.len().max(1)
                        && (*is_undeployed || is_scripted || *may_hold_data)
                        && !is_in_other_chart()
                }
            }
        };
        let mut inputs = Vec::from_iter(unread_keys.iter().filter(may_be_values).map(|(file, _)| *file));
        let hides_data = || kinds.iter().any(|kind| rendered.iter().all(|it| kind_of(&it.value) != kind));
        if is_scripted && *may_hold_data {
            // The script can set values itself, and can combine a known values file with others.
            let scripts = installers.iter().map(|script| &script.file);
            inputs.extend(
                named.iter().filter(|file| is_values(file)).chain(scripts).map(PathBuf::as_path).chain([*chart]),
            );
        } else if !inputs.is_empty() && (*is_undeployed || *may_hold_data) || *is_undeployed && hides_data() {
            inputs.push(chart);
        } else {
            continue;
        }
        // The first input names the unknown part.
        inputs.sort_by_key(|path| path != chart);
        build.opaque(Opaque::Defaults, inputs.into_iter().map(|path| context.names.of(path).into()).collect());
    }
}

fn is_values(file: &Path) -> bool {
    file.is_file() && helm::read(file).get("apiVersion").is_none()
}

/// Returns the kind of an object, or [`TEMPLATES`] if it has claim templates.
pub(crate) fn kind_of(object: &Value) -> &str {
    if object.at(&["spec", TEMPLATES]).is_some() { TEMPLATES } else { type_of(object).2 }
}

/// Returns the kinds of the claims and of the custom resources with data that a chart or its local dependencies can render.
fn data_kinds(chart: &Path, depth: usize) -> BTreeSet<String> {
    const MAX_DEPTH: usize = 4;
    let local =
        helm::indirect_inputs(chart).into_iter().filter(|it| depth < MAX_DEPTH && it.join("Chart.yaml").is_file());
    let own = helm::templates(chart).into_iter().flat_map(|(_, text)| kinds_in(&text));
    own.chain(local.flat_map(|dependency| data_kinds(&dependency, depth + 1))).collect()
}

/// Returns the kinds of the claims and of the custom resources with data in the text of a template.
pub(crate) fn kinds_in(text: &str) -> BTreeSet<String> {
    // A claim template can have a kind too, but that is indented.
    let declaration =
        if text.contains(TEMPLATES) { "\nkind: PersistentVolumeClaim" } else { "kind: PersistentVolumeClaim" };
    let has_claim = format!("\n{text}").contains(declaration);
    let claims =
        [(has_claim, CLAIM), (text.contains(TEMPLATES), TEMPLATES)].into_iter().filter(|(is_declared, _)| *is_declared);
    let custom = text.split("\n---").filter_map(|document| {
        let field = |key: &str| {
            Some(document.lines().find_map(|line| line.strip_prefix(key))?.trim().trim_matches(['"', '\'']))
        };
        let (version, kind) =
            field("apiVersion:").zip(field("kind:")).filter(|(a, b)| !a.contains("{{") && !b.contains("{{"))?;
        let stub = Value::from(map! { "apiVersion" => version, "kind" => kind });
        (is_namespaced(&stub).is_none() && is_at_stake(&stub)).then_some(kind)
    });
    custom.chain(claims.map(|(_, kind)| kind)).map(str::to_owned).collect()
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
