//! Finds the charts that read the cluster with Helm's `lookup` or `.Capabilities`, which `helm template` cannot do.

use super::capabilities;
use super::remote::MAX_UNPACKED;
use crate::repository::paths;
use std::collections::BTreeSet;
use std::io::Read;
use std::path::Path;

/// Limits the nesting of dependencies, which links can make endless.
const MAX_DEPTH: usize = 8;

/// The parts of the cluster that the templates of a chart and of its dependencies read.
#[derive(Default)]
pub(super) struct Reads {
    pub calls_lookup: bool,
    /// The custom APIs whose presence they may test.
    pub apis: BTreeSet<String>,
}

impl Reads {
    /// `chart` is a directory or an archive.
    pub fn of(chart: &Path) -> Self {
        let mut reads = Reads::default();
        reads.add_chart(chart, MAX_DEPTH);
        reads
    }

    fn add_chart(&mut self, chart: &Path, depth: usize) {
        if chart.is_file() {
            return self.add_archive(&std::fs::read(chart).unwrap_or_default(), depth);
        }
        let templates = paths::expand(chart, "templates/**/*").into_iter().filter(|path| path.is_file());
        templates.flat_map(std::fs::read).for_each(|template| self.add_template(&template));
        if depth > 0 {
            paths::expand(chart, "charts/*").iter().for_each(|dependency| self.add_chart(dependency, depth - 1));
        }
    }

    fn add_archive(&mut self, archive: &[u8], depth: usize) {
        let mut archive = tar::Archive::new(flate2::read::GzDecoder::new(archive).take(MAX_UNPACKED));
        for mut entry in archive.entries().into_iter().flatten().map_while(Result::ok) {
            let name = String::from_utf8_lossy(&entry.path_bytes()).into_owned();
            let is_dependency = depth > 0 && name.ends_with(".tgz");
            let mut content = Vec::new();
            if (is_dependency || name.contains("/templates/")) && entry.read_to_end(&mut content).is_ok() {
                if is_dependency { self.add_archive(&content, depth - 1) } else { self.add_template(&content) }
            }
        }
    }

    fn add_template(&mut self, template: &[u8]) {
        let text = String::from_utf8_lossy(template);
        self.calls_lookup |= calls(&text, |function| function == "lookup");
        // The name can reach the test through a variable or a helper.
        if text.to_ascii_lowercase().contains("apiversions") {
            self.apis.extend(text.split(['"', '`']).filter(|it| capabilities::is_custom_entry(it)).map(str::to_owned));
        }
    }
}

/// Returns whether the text of a template calls one of some functions.
pub(crate) fn calls(text: &str, is_wanted: impl Fn(&str) -> bool) -> bool {
    let actions = text.split("{{").skip(1).filter_map(|rest| rest.split("}}").next());
    let code = actions.filter(|action| !action.trim_start_matches(['-', ' ']).starts_with("/*"));
    code.flat_map(|action| action.split(|c: char| c.is_whitespace() || "()|=".contains(c))).any(is_wanted)
}
