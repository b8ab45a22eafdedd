//! Charts in Helm repositories and OCI registries, and their archives in the cache.

use super::contents::File;
use super::stage::with_build_metadata;
use crate::repository::cache;
use crate::secrets::url_credentials;
use object::yaml;
use std::fmt;
use std::io::Read;
use std::path::{Path, PathBuf};

/// Helm's limit for an unpacked chart.
pub(super) const MAX_UNPACKED: u64 = 100 << 20;

/// A chart as a release names it.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct RemoteChart {
    /// The URL of a repository, an archive or an OCI artifact.
    pub(crate) url: String,
    /// The name in the repository's index; empty for the other URLs.
    pub(crate) name: String,
    /// A version or a range; empty for the latest.
    pub(crate) version: String,
}

impl RemoteChart {
    pub(crate) fn new(url: &str, name: &str, version: &str) -> Self {
        let (url, version) = (url.trim_end_matches('/'), if version == "*" { "" } else { version }.to_owned());
        match url.starts_with("oci://") && !name.is_empty() {
            true => RemoteChart { url: format!("{url}/{name}"), name: String::new(), version },
            false => RemoteChart { url: url.to_owned(), name: name.to_owned(), version },
        }
    }

    /// Returns the path of its archive in a cache directory.
    pub(crate) fn archive(&self, cache: &Path) -> PathBuf {
        let key = cache::digest([&*self.url, &self.name, &self.version].join("\n").as_bytes());
        cache.join("charts").join(format!("{key}.tgz"))
    }

    /// Returns whether it always names the same archive.
    pub(crate) fn is_pinned(&self) -> bool {
        let core = self.version.trim_start_matches('v').split(['-', '+']).next().unwrap_or_default();
        let is_exact = core.split('.').count() == 3 && core.split('.').all(|part| part.parse::<u64>().is_ok());
        is_exact && !self.version.contains(' ') || self.url.contains("@sha256:")
    }

    /// Returns whether it has a URL, and no part is a variable.
    pub(crate) fn is_known(&self) -> bool {
        let is_unknown = |part: &&String| crate::unknown::has_placeholder(part) || part.contains("${");
        self.url.contains("://") && ![&self.url, &self.name, &self.version].iter().any(is_unknown)
    }

    /// Removes the URL's credentials and query from a text.
    pub(crate) fn redact(&self, text: &str) -> String {
        // These characters would end a URL within a text.
        let url = self.url.replace([' ', '"', '\n'], "_");
        let credentials = url_credentials(&url).next().map(|range| &self.url[range.start..=range.end]);
        let secrets = [credentials, self.url.find('?').map(|at| &self.url[at..])];
        secrets.into_iter().flatten().fold(text.to_owned(), |text, secret| text.replace(secret, ""))
    }
}

impl fmt::Display for RemoteChart {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        out.write_str(&self.redact(&self.url))?;
        [&self.name, &self.version].iter().filter(|part| !part.is_empty()).try_for_each(|part| write!(out, " {part}"))
    }
}

/// Returns the content of a file in a chart's archive. `name` is relative to the chart.
pub(super) fn packed_file(archive: &Path, name: &str) -> Option<Vec<u8>> {
    let unpacked = flate2::read::GzDecoder::new(std::fs::File::open(archive).ok()?).take(MAX_UNPACKED);
    let (mut archive, wanted) = (tar::Archive::new(unpacked), crate::repository::paths::clean(Path::new(name)));
    let mut entries = archive.entries().ok()?.map_while(Result::ok);
    let mut entry = entries.find(|entry| entry.path().is_ok_and(|path| path.iter().skip(1).eq(&wanted)))?;
    let mut content = Vec::new();
    entry.read_to_end(&mut content).ok().map(|_| content)
}

/// Adds a digest of a chart's files to its version, as Flux adds that of the artifact.
pub(super) fn add_digest(files: &mut [File]) {
    let digest = cache::digest(&Vec::from_iter(files.iter().flat_map(|(_, content)| content.iter().copied())));
    for (_, content) in files.iter_mut().filter(|(name, _)| name == "Chart.yaml") {
        let chart = yaml::parse(content).ok().and_then(|chart| with_build_metadata(chart, &format!("{digest:.12}")));
        *content = chart.map_or_else(|| content.clone(), String::into_bytes);
    }
}

/// Returns whether a file is a complete archive of a chart.
pub(in crate::repository) fn is_intact(archive: &Path) -> bool {
    let unpack = |file| std::io::copy(&mut flate2::read::GzDecoder::new(file).take(MAX_UNPACKED), &mut std::io::sink());
    std::fs::File::open(archive).and_then(unpack).is_ok() && packed_file(archive, "Chart.yaml").is_some()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_chart_is_shown_without_any_password() {
        for password in ["plain", "with/slash", "with space", "with@sign"] {
            let chart = RemoteChart::new(&format!("https://bot:{password}@charts.example/x"), "db", "1.0.0");
            assert_eq!(chart.to_string(), "https://charts.example/x db 1.0.0");
        }
    }
}
