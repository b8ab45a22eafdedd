//! Inspects a chart archive in memory.

use std::collections::BTreeMap;
use std::io::Read;

use flate2::read::MultiGzDecoder;
use object::{Value, json};

use super::{is_parsable, loses_last_line, sha256};
use crate::api::spec::text;

/// The largest size of a chart and its subcharts after decompression, in bytes.
const MAX_UNPACKED: usize = 64 << 20;
const MAX_DEPTH: usize = 16;
const BLOCK: usize = 512;

/// A downloaded chart.
#[derive(Default)]
pub(super) struct Chart {
    pub archive: Vec<u8>,
    /// The SHA-256 digest of the archive.
    pub digest: String,
    pub name: String,
    pub version: String,
    /// The digest of each template, by its path in the chart.
    pub templates: BTreeMap<String, String>,
    /// Whether validating values would make Helm open a URL or a local file, which the egress rules cannot control.
    pub has_external_schema: bool,
    /// The `values.yaml` files whose last line Helm 4 loses.
    pub unterminated_values: Vec<String>,
}

/// The reason why a download is not a chart.
#[derive(Debug, thiserror::Error)]
pub(super) enum Error {
    #[error(transparent)]
    Gzip(#[from] std::io::Error),
    #[error("it is too large")]
    TooLarge,
    #[error("it is damaged, or uses unsupported features of tar")]
    Tar,
    #[error("{0}")]
    Metadata(String),
    #[error("it has no Chart.yaml with a name")]
    Unnamed,
}

impl Chart {
    pub fn read(archive: Vec<u8>) -> Result<Self, Error> {
        let mut chart = Chart { digest: sha256(&archive), ..Chart::default() };
        chart.inspect(&archive, 0, &mut { MAX_UNPACKED })?;
        if chart.name.is_empty() {
            return Err(Error::Unnamed);
        }
        Ok(Chart { archive, ..chart })
    }

    fn inspect(&mut self, archive: &[u8], depth: usize, budget: &mut usize) -> Result<(), Error> {
        let mut tar = Vec::new();
        let unpacked = MultiGzDecoder::new(archive).take(*budget as u64 + 1).read_to_end(&mut tar);
        let size = unpacked?;
        *budget = budget.checked_sub(size).filter(|_| depth <= MAX_DEPTH).ok_or(Error::TooLarge)?;
        for (name, content) in files(&tar).ok_or(Error::Tar)? {
            let content = content.strip_prefix("\u{feff}".as_bytes()).unwrap_or(content);
            let path = name.split_once('/').map_or("", |(_, path)| path);
            if name.contains("values.schema.json") {
                let schema = is_parsable(content).then(|| json::parse(content).ok()).flatten();
                self.has_external_schema |= schema.map_or(!content.is_empty(), |schema| is_external(&schema));
            } else if name.contains("charts") && content.starts_with(&[0x1f, 0x8b]) && name.contains(".tgz") {
                self.inspect(content, depth + 1, budget)?;
            } else if depth == 0 && path == "Chart.yaml" && is_parsable(content) {
                let metadata = object::yaml::parse(content).map_err(Error::Metadata)?;
                (self.name, self.version) = (text(&metadata, "name"), text(&metadata, "version"));
            } else if depth == 0 && path.starts_with("templates/") {
                self.templates.insert(path.to_owned(), sha256(content));
            } else if name.ends_with("/values.yaml") && loses_last_line(content) {
                self.unterminated_values.push(name);
            }
        }
        Ok(())
    }
}

/// Returns the names and contents of the files in a tar archive. Anything that Helm might read differently is rejected.
fn files(mut tar: &[u8]) -> Option<Vec<(String, &[u8])>> {
    let string =
        |bytes: &[u8]| String::from_utf8_lossy(bytes.split(|byte| *byte == 0).next().unwrap_or_default()).into_owned();
    let (mut files, mut long_name) = (Vec::new(), None);
    while let Some((header, rest)) = tar.split_first_chunk::<BLOCK>().filter(|(header, _)| **header != [0; BLOCK]) {
        let kind = header[156];
        let size = usize::from_str_radix(string(&header[124..136]).trim(), 8).ok()?;
        // Links, devices and directories have no content.
        let size = if (b'1'..=b'6').contains(&kind) { 0 } else { size };
        let content = rest.get(..size)?;
        tar = rest.get(size.next_multiple_of(BLOCK)..).unwrap_or_default();
        let declared = match kind {
            b'L' => Some(string(content)),
            b'x' => extended_name(content)?,
            b'g' | b'5' => {
                long_name = None;
                None
            }
            b'0' | 0 if !header[..100].split(|byte| *byte == 0).next()?.ends_with(b"/") || size == 0 => {
                let prefix =
                    if header[257..].starts_with(b"ustar") { string(&header[345..500]) } else { String::new() };
                let own = format!("{prefix}/{}", string(&header[..100])).trim_start_matches('/').to_owned();
                files.push((long_name.take().unwrap_or(own), content));
                None
            }
            b'1' | b'2' => {
                long_name = None;
                None
            }
            _ => return None,
        };
        if let Some(name) = declared.filter(|name| !name.is_empty())
            && long_name.replace(name).is_some()
        {
            return None;
        }
    }
    Some(files)
}

/// Returns the path in a PAX header, if it has one. The outer `None` means that the header is not supported.
fn extended_name(mut records: &[u8]) -> Option<Option<String>> {
    let mut name = None;
    while let Some(space) = records.iter().position(|byte| *byte == b' ') {
        let length = str::from_utf8(&records[..space]).ok()?.parse().ok()?;
        let record = String::from_utf8_lossy(records.get(space + 1..length)?);
        match record.strip_suffix('\n')?.split_once('=')? {
            ("path", path) => name = Some(path.to_owned()),
            (key, _) if key == "size" || key.starts_with("GNU.sparse") => return None,
            _ => {}
        }
        records = &records[length..];
    }
    Some(name)
}

/// Returns whether a JSON schema refers to another document.
fn is_external(schema: &Value) -> bool {
    match schema {
        Value::Array(items) => items.iter().any(is_external),
        Value::Object(fields) => fields.iter().any(|(key, value)| match (key, value.as_str()) {
            ("$ref" | "$dynamicRef" | "$recursiveRef", Some(target)) => !target.starts_with('#'),
            ("$schema", Some(dialect)) => !is_built_in(dialect),
            ("$id" | "id", Some(base)) => base.contains(':') && !is_proxied(base),
            _ => is_external(value),
        }),
        _ => false,
    }
}

/// Returns whether Helm would request a URL from its proxy, which rejects it. Go connects to loopback addresses directly.
fn is_proxied(url: &str) -> bool {
    let authority = url.split(['/', '?', '#']).nth(2).unwrap_or_default();
    let name = authority.rsplit('@').next().and_then(|host| host.split(':').next()).unwrap_or_default();
    (url.starts_with("http://") || url.starts_with("https://"))
        && name.contains('.')
        && name.ends_with(char::is_alphabetic)
}

fn is_built_in(dialect: &str) -> bool {
    let path = dialect.split_once("://json-schema.org/").filter(|(scheme, _)| matches!(*scheme, "http" | "https"));
    let draft = path.and_then(|(_, path)| path.trim_end_matches('#').strip_suffix("schema"));
    matches!(draft, Some("" | "draft-04/" | "draft-06/" | "draft-07/" | "draft/2019-09/" | "draft/2020-12/"))
}

#[cfg(test)]
pub(super) mod tests {
    use std::io::Write;

    use super::*;

    const METADATA: (&str, u8, &[u8]) = ("a/Chart.yaml", b'0', b"{name: a, version: 1.0.0}");

    pub fn pack(files: &[(&str, u8, &[u8])]) -> Vec<u8> {
        let mut tar = Vec::new();
        for (name, kind, content) in files {
            let mut header = [0; BLOCK];
            header[..name.len()].copy_from_slice(name.as_bytes());
            header[124..135].copy_from_slice(format!("{:011o}", content.len()).as_bytes());
            header[156] = *kind;
            tar.extend(header.iter().chain(*content));
            tar.resize(tar.len().next_multiple_of(BLOCK), 0);
        }
        let mut encoder = flate2::write::GzEncoder::new(Vec::new(), flate2::Compression::fast());
        encoder.write_all(&tar).unwrap();
        encoder.finish().unwrap()
    }

    #[test]
    fn long_names_are_read() {
        let files = [METADATA, ("pax", b'x', b"27 path=a/templates/b.yaml\n"), ("short", b'0', b"kind: B")];
        let chart = Chart::read(pack(&files)).unwrap();
        assert_eq!((chart.name.as_str(), chart.version.as_str()), ("a", "1.0.0"));
        assert_eq!(Vec::from_iter(chart.templates.keys()), ["templates/b.yaml"]);
    }

    #[test]
    fn external_schemas_are_found_in_subcharts() {
        for (schema, expected) in [
            (r##"{"$schema": "http://json-schema.org/draft-07/schema#", "items": {"$ref": "#/a"}}"##, false),
            (r#"{"properties": {"$ref": {"type": "string"}}}"#, false),
            (r#"{"allOf": [{"$ref": "https://example.com/schema.json"}]}"#, true),
            (r#"{"$ref": "file:///schema.json"}"#, true),
            (r#"{"$schema": "https://example.com/dialect"}"#, true),
            ("{} trailing", true),
            (r#"{"$id": "https://example.com/values"}"#, false),
            (r#"{"$id": "http://127.0.0.1:8080/values#a"}"#, true),
        ] {
            let subchart = pack(&[("b/values.schema.json", b'0', schema.as_bytes())]);
            let chart = Chart::read(pack(&[METADATA, ("a/charts/b.tgz", b'0', &subchart)])).unwrap();
            assert_eq!(chart.has_external_schema, expected, "{schema}");
        }
    }

    #[test]
    fn other_downloads_are_rejected() {
        let sized = pack(&[METADATA, ("pax", b'x', b"10 size=1\n")]);
        let short = pack(&[METADATA, ("pax", b'x', b"1 path=a\n")]);
        for archive in [b"<html>".to_vec(), pack(&[]), sized, short] {
            assert!(Chart::read(archive).is_err());
        }
    }
}
