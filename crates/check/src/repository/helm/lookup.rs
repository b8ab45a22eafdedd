//! Finds the charts that read the cluster with Helm's `lookup` or `.Capabilities`, which `helm template` cannot do.

use super::actions::calls;
use super::capabilities;
use super::remote::MAX_UNPACKED;
use crate::repository::paths;
use std::collections::BTreeSet;
use std::io::Read;
use std::path::Path;

/// Limits the nesting of dependencies, which links can make endless.
const MAX_DEPTH: usize = 8;
/// The functions that generate a password or a key, besides those whose names start with `rand`.
const RANDOM: [&str; 3] = ["genPrivateKey", "shuffle", "uuidv4"];

/// The parts of the cluster that the templates of a chart and of its dependencies read.
#[derive(Default)]
pub(super) struct Reads {
    pub calls_lookup: bool,
    pub reads_version: bool,
    /// Whether they call a function whose result differs in each rendering.
    pub is_random: bool,
    /// The custom APIs whose presence they may test.
    pub apis: BTreeSet<String>,
}

impl Reads {
    /// `templates` is the result of [`templates`].
    pub fn of(templates: &[(String, String)]) -> Self {
        let mut reads = Reads::default();
        templates.iter().for_each(|(_, text)| reads.add_template(text));
        reads
    }

    fn add_template(&mut self, text: &str) {
        self.calls_lookup |= calls(text, |function| function == "lookup");
        self.reads_version |= text.contains("KubeVersion");
        self.is_random |= calls(text, |function| function.starts_with("rand") || RANDOM.contains(&function));
        // The name can reach the test through a variable or a helper.
        if text.to_ascii_lowercase().contains("apiversions") {
            self.apis.extend(text.split(['"', '`']).filter(|it| capabilities::is_custom_entry(it)).map(str::to_owned));
        }
    }
}

/// Returns the path and the text of each template of a chart and of its dependencies. `chart` is a directory or an archive.
pub(super) fn templates(chart: &Path) -> Vec<(String, String)> {
    let mut found = Vec::new();
    add_chart(chart, "", MAX_DEPTH, &mut found);
    found
}

fn add_chart(chart: &Path, prefix: &str, depth: usize, found: &mut Vec<(String, String)>) {
    if chart.is_file() {
        return add_archive(&std::fs::read(chart).unwrap_or_default(), prefix, depth, found);
    }
    let name = |path: &Path| format!("{prefix}{}", path.strip_prefix(chart).unwrap_or(path).display());
    for path in paths::expand(chart, "templates/**/*").into_iter().filter(|path| path.is_file()) {
        found.extend(std::fs::read(&path).map(|text| (name(&path), String::from_utf8_lossy(&text).into_owned())));
    }
    if depth > 0 {
        for dependency in paths::expand(chart, "charts/*") {
            add_chart(&dependency, &format!("{}/", name(&dependency)), depth - 1, found);
        }
    }
}

fn add_archive(archive: &[u8], prefix: &str, depth: usize, found: &mut Vec<(String, String)>) {
    let mut archive = tar::Archive::new(flate2::read::GzDecoder::new(archive).take(MAX_UNPACKED));
    for mut entry in archive.entries().into_iter().flatten().map_while(Result::ok) {
        let path = String::from_utf8_lossy(&entry.path_bytes()).into_owned();
        let is_dependency = depth > 0 && path.ends_with(".tgz");
        let mut content = Vec::new();
        if (is_dependency || path.contains("/templates/")) && entry.read_to_end(&mut content).is_ok() {
            // The first step is the chart's name.
            let name = format!("{prefix}{}", path.split_once('/').map_or(&*path, |(_, below)| below));
            if is_dependency {
                add_archive(&content, &format!("{name}/"), depth - 1, found);
            } else {
                found.push((name, String::from_utf8_lossy(&content).into_owned()));
            }
        }
    }
}
