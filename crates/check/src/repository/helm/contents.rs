//! Reads and rewrites the files of a staged chart, which is a directory of links or a link to an archive.

use super::remote::MAX_UNPACKED;
use crate::input::files;
use crate::repository::paths;
use std::io::{self, Read};
use std::path::{Component, Path, PathBuf};

/// Limits the nesting of dependencies, which links can make endless.
const MAX_DEPTH: usize = 8;

/// The path of a file in its chart, and its content. The archive of a dependency counts as a directory.
pub(super) type File = (String, Vec<u8>);

/// Returns the files of a chart and of its dependencies whose paths are wanted.
pub(super) fn read(chart: &Path, is_wanted: &dyn Fn(&str) -> bool) -> Vec<File> {
    let mut reader = Reader { is_wanted, found: Vec::new() };
    reader.add_chart(chart, "", MAX_DEPTH);
    reader.found
}

/// Returns the path and the text of each template of a chart and of its dependencies.
pub(in crate::repository) fn templates(chart: &Path) -> Vec<(String, String)> {
    let text = |(name, content): File| (name, String::from_utf8_lossy(&content).into_owned());
    read(chart, &is_template).into_iter().map(text).collect()
}

pub(super) fn is_template(name: &str) -> bool {
    name.starts_with("templates/") || name.starts_with("charts/") && name.contains("/templates/")
}

/// Writes edited files to a new directory beside a chart, and returns that directory.
pub(super) fn copy(chart: &Path, edit: impl FnOnce(&mut Vec<File>)) -> io::Result<PathBuf> {
    let copy = chart.with_file_name("edited");
    // Helm has already applied the rules of an archive.
    let mut files = read(chart, &|name| name != ".helmignore" || chart.is_dir());
    edit(&mut files);
    for (name, content) in files {
        if !Path::new(&name).components().all(|step| matches!(step, Component::Normal(_))) {
            return Err(io::Error::other(format!("the path {name} leaves the chart")));
        }
        let path = copy.join(name.replace(".tgz/", "-tgz/"));
        std::fs::create_dir_all(path.with_file_name(""))?;
        std::fs::write(path, content)?;
    }
    Ok(copy)
}

struct Reader<'a> {
    is_wanted: &'a dyn Fn(&str) -> bool,
    found: Vec<File>,
}

impl Reader<'_> {
    fn add_chart(&mut self, chart: &Path, prefix: &str, depth: usize) {
        if chart.is_file() {
            return self.add_archive(&std::fs::read(chart).unwrap_or_default(), prefix, depth);
        }
        let name = |path: &Path| format!("{prefix}{}", path.strip_prefix(chart).unwrap_or(path).display());
        for child in paths::children(chart).into_iter().filter(|child| files::name(child) != "charts") {
            let below = if child.is_dir() { paths::expand(&child, "**/*") } else { vec![child] };
            for path in below.into_iter().filter(|path| (self.is_wanted)(&name(path)) && path.is_file()) {
                self.found.extend(std::fs::read(&path).map(|content| (name(&path), content)));
            }
        }
        for dependency in paths::expand(chart, "charts/*").into_iter().filter(|_| depth > 0) {
            self.add_chart(&dependency, &format!("{}/", name(&dependency)), depth - 1);
        }
    }

    fn add_archive(&mut self, archive: &[u8], prefix: &str, depth: usize) {
        let mut archive = tar::Archive::new(flate2::read::GzDecoder::new(archive).take(MAX_UNPACKED));
        let entries = archive.entries().into_iter().flatten().map_while(Result::ok);
        for mut entry in entries.filter(|entry| entry.header().entry_type().is_file()) {
            let path = String::from_utf8_lossy(&entry.path_bytes()).into_owned();
            // The first step is the chart's name.
            let below = path.split_once('/').map_or(&*path, |(_, below)| below);
            let is_dependency = depth > 0 && below.starts_with("charts/") && below.ends_with(".tgz");
            let (name, mut content) = (format!("{prefix}{below}"), Vec::new());
            if !is_dependency && !(self.is_wanted)(&name) || entry.read_to_end(&mut content).is_err() {
                continue;
            }
            if is_dependency {
                self.add_archive(&content, &format!("{name}/"), depth - 1);
            } else {
                self.found.push((name, content));
            }
        }
    }
}
