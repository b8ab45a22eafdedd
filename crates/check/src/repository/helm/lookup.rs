//! Finds the charts that read the cluster with Helm's `lookup`, which returns nothing in `helm template`.

use super::remote::MAX_UNPACKED;
use crate::repository::paths;
use std::io::Read;
use std::path::Path;

/// Limits the nesting of dependencies, which links can make endless.
const MAX_DEPTH: usize = 8;

/// Returns whether a template of a chart or of its dependencies calls `lookup`. `chart` is a directory or an archive.
pub(super) fn is_used(chart: &Path) -> bool {
    is_in_chart(chart, MAX_DEPTH)
}

fn is_in_chart(chart: &Path, depth: usize) -> bool {
    if chart.is_file() {
        return std::fs::read(chart).is_ok_and(|archive| is_in_archive(&archive, depth));
    }
    let mut templates = paths::expand(chart, "templates/**/*").into_iter().filter(|path| path.is_file());
    templates.any(|path| std::fs::read(path).is_ok_and(|text| is_called(&text)))
        || depth > 0 && paths::expand(chart, "charts/*").iter().any(|dependency| is_in_chart(dependency, depth - 1))
}

fn is_in_archive(archive: &[u8], depth: usize) -> bool {
    let mut archive = tar::Archive::new(flate2::read::GzDecoder::new(archive).take(MAX_UNPACKED));
    archive.entries().into_iter().flatten().map_while(Result::ok).any(|mut entry| {
        let name = String::from_utf8_lossy(&entry.path_bytes()).into_owned();
        let is_dependency = depth > 0 && name.ends_with(".tgz");
        let mut content = Vec::new();
        (is_dependency || name.contains("/templates/"))
            && entry.read_to_end(&mut content).is_ok()
            && if is_dependency { is_in_archive(&content, depth - 1) } else { is_called(&content) }
    })
}

fn is_called(template: &[u8]) -> bool {
    calls(&String::from_utf8_lossy(template), |function| function == "lookup")
}

/// Returns whether the text of a template calls one of some functions.
pub(crate) fn calls(text: &str, is_wanted: impl Fn(&str) -> bool) -> bool {
    let actions = text.split("{{").skip(1).filter_map(|rest| rest.split("}}").next());
    let code = actions.filter(|action| !action.trim_start_matches(['-', ' ']).starts_with("/*"));
    code.flat_map(|action| action.split(|c: char| c.is_whitespace() || "()|=".contains(c))).any(is_wanted)
}
