//! Selects a version of a chart from the index of a repository, or from the tags in a registry.

use object::Value;

use crate::api::spec::{list, text};
use crate::helm::is_parsable;

/// The most bytes in the fields of an entry that the cache retains.
const MAX_ENTRY: usize = 16 << 10;

/// A version in an index.
#[derive(Clone, Debug, PartialEq)]
pub(super) struct Listed {
    pub version: String,
    /// The URL of its archive, which may be relative to the index.
    pub url: String,
    /// The SHA-256 digest of its archive in hexadecimal, or an empty string.
    pub digest: String,
}

/// Returns the entry of an index for a version or a range of versions.
pub(super) fn find(index: &[u8], chart: &str, wanted: &str) -> Result<Listed, String> {
    let index = String::from_utf8_lossy(index);
    let parse = |text: &str| match !is_parsable(text.as_bytes()) {
        true => Err(format!("chart {chart} not found in the repository's index, or its part is too large")),
        false => {
            object::yaml::parse(text.as_bytes()).map_err(|_| "the repository's index is not valid YAML".to_owned())
        }
    };
    let entries = match section(&index, chart).and_then(|section| parse(section).ok()) {
        Some(entries) => entries,
        None => parse(&index)?.remove_at(&["entries"]).unwrap_or_default(),
    };
    let entries = list(&entries, &[chart]);
    if entries.is_empty() {
        return Err(format!("chart {chart} not found in the repository"));
    }
    let versions: Vec<&str> = entries.iter().filter_map(|entry| entry.str_at(&["version"])).collect();
    let version = select(&versions, wanted).ok_or_else(|| format!("version {wanted:?} of chart {chart} not found"))?;
    let entry = entries.iter().find(|entry| entry.str_at(&["version"]) == Some(version)).unwrap_or(&Value::Null);
    let url = list(entry, &["urls"]).first().and_then(Value::as_str);
    let url = url.ok_or_else(|| format!("the index has no URL for version {version} of chart {chart}"))?;
    let digest = text(entry, "digest").trim_start_matches("sha256:").to_ascii_lowercase();
    if version.len() + url.len() + digest.len() > MAX_ENTRY {
        return Err(format!("the entry of chart {chart} in the index is too large"));
    }
    Ok(Listed { version: version.to_owned(), url: url.to_owned(), digest })
}

/// Returns the lines of one chart in an index that has Helm's layout. Large repositories list thousands of versions.
fn section<'a>(index: &'a str, chart: &str) -> Option<&'a str> {
    let rest = index.get(index.find(&format!("\n  {chart}:\n"))? + 1..)?;
    let is_inside = |line: &&str| line.starts_with("   ") || line.starts_with("  -") || line.trim().is_empty();
    let mut lines = rest.split_inclusive('\n');
    rest.get(..lines.next()?.len() + lines.take_while(is_inside).map(str::len).sum::<usize>())
}

/// Returns the version that equals `wanted`, or else the highest in that range. `latest` means any stable version.
pub(super) fn select<'a>(versions: &[&'a str], wanted: &str) -> Option<&'a str> {
    if let Some(exact) = versions.iter().find(|version| **version == wanted) {
        return Some(exact);
    }
    let range = if matches!(wanted, "" | "latest") { "*" } else { wanted };
    template::internal::highest_in_range(versions, range)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ranges_select_the_highest_version() {
        let versions = ["1.9.0", "1.10.0", "2.0.0-rc.2", "2.0.0-rc.10", "v0.3.0", "nightly"];
        for (wanted, expected) in [
            ("", Some("1.10.0")),
            ("latest", Some("1.10.0")),
            ("~1.9", Some("1.9.0")),
            (">=2.0.0-0", Some("2.0.0-rc.10")),
            ("0.3.0", Some("v0.3.0")),
            ("nightly", Some("nightly")),
            ("3.0.0", None),
            ("not a range", None),
        ] {
            assert_eq!(select(&versions, wanted), expected, "{wanted}");
        }
    }

    #[test]
    fn an_index_is_read_in_any_layout() {
        let helm = "entries:\n  a:\n  - version: 1.0.0\n    urls:\n    - a.tgz\n  b:\n  - version: 2.0.0\n    digest: d\n    urls: [b.tgz]\ngenerated: x\n";
        let json = r#"{"entries": {"b": [{"version": "2.0.0", "digest": "d", "urls": ["b.tgz"]}]}}"#;
        for index in [helm, json] {
            assert_eq!(
                find(index.as_bytes(), "b", ""),
                Ok(Listed { version: "2.0.0".into(), url: "b.tgz".into(), digest: "d".into() })
            );
            assert!(find(index.as_bytes(), "b", "1.0.0").unwrap_err().contains("not found"));
            assert!(find(index.as_bytes(), "c", "").unwrap_err().contains("not found"));
        }
        assert_eq!(section(helm, "a"), Some("  a:\n  - version: 1.0.0\n    urls:\n    - a.tgz\n"));
    }
}
