//! The export format, JSON Lines: a header, one object per line in key order, and a trailer with a count and a checksum.
//!
//! ```json
//! {"format":"stanchion-export","revision":812,"version":1}
//! {"created":15,"key":"/registry/configmaps/default/a","modified":17,"object":{...},"schema":"00c0ffee00c0ffee","writes":2}
//! {"crc32":"8a9136aa","end":true,"objects":1}
//! ```
//!
//! `modified` is the object's `resourceVersion`, `created` the revision of its creation, and `writes` the number of its
//! versions. `schema` is the fingerprint of the schema that the object was last pruned and defaulted with. A stored value
//! that is not an object appears as `value`, in base64.

use crate::registry::Stored;
use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use bytes::Bytes;
use memchr::memmem;
use object::{Map, Value, json, map};
use store::{Entry, Revision};

const FORMAT: &str = "stanchion-export";
const VERSION: i64 = 1;

/// Returns the lines of an export. The entries must be in key order.
pub fn lines(revision: Revision, entries: Vec<Entry>) -> impl Iterator<Item = Vec<u8>> + Send {
    let header = map! { "format" => FORMAT, "version" => VERSION, "revision" => number(revision) };
    let objects = number(entries.len() as u64);
    let mut checksum = crc32fast::Hasher::new();
    let content = std::iter::once(header).chain(entries.into_iter().map(|entry| line_of(&entry)));
    content.map(Some).chain([None]).map(move |line| {
        let trailer = || map! { "end" => true, "objects" => objects, "crc32" => hex(&checksum) };
        let mut bytes = json::to_vec(&line.unwrap_or_else(trailer).into());
        bytes.push(b'\n');
        checksum.update(&bytes);
        bytes
    })
}

/// Why an export is invalid.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum FormatError {
    /// There is no content.
    #[error("the export is empty")]
    Empty,
    /// The trailer is missing.
    #[error("the export is truncated: its last line is missing")]
    Truncated,
    /// The line with this number is invalid.
    #[error("line {0}: {1}")]
    Line(u64, String),
}

/// Validates an export line by line.
#[derive(Debug, Default)]
pub struct Reader {
    checksum: crc32fast::Hasher,
    lines: u64,
    revision: Revision,
    last_key: Option<store::Key>,
    ended: bool,
}

impl Reader {
    /// Reads the next line, including its line break. Returns its entry unless it is the header or the trailer.
    pub fn line(&mut self, bytes: &[u8]) -> Result<Option<Entry>, FormatError> {
        self.lines += 1;
        let entry = self.parse(bytes).map_err(|message| FormatError::Line(self.lines, message))?;
        self.checksum.update(bytes);
        Ok(entry)
    }

    /// Returns the revision of the export if it was complete.
    pub fn finish(self) -> Result<Revision, FormatError> {
        match self.lines {
            _ if self.ended => Ok(self.revision),
            0 => Err(FormatError::Empty),
            _ => Err(FormatError::Truncated),
        }
    }

    fn parse(&mut self, bytes: &[u8]) -> Result<Option<Entry>, String> {
        if self.ended {
            return Err("unexpected data after the last line".to_owned());
        }
        if self.lines == 1 {
            self.revision = header(bytes)?;
            return Ok(None);
        }
        let line = parse_line(bytes).map_err(|error| error.to_string())?;
        if line.get("end").is_some() {
            let (expected, found) = (count(&line, "objects")?, self.lines - 2);
            if expected != found {
                return Err(format!("expected {expected} objects, found {found}"));
            }
            if line.str_at(&["crc32"]) != Some(&hex(&self.checksum)) {
                return Err("checksum mismatch: the export was modified or damaged".to_owned());
            }
            self.ended = true;
            return Ok(None);
        }
        let entry = entry(&line, self.revision)?;
        if self.last_key.replace(entry.key.clone()).is_some_and(|last| last >= entry.key) {
            return Err(format!("the key {} is out of order", entry.key));
        }
        Ok(Some(entry))
    }
}

fn line_of(entry: &Entry) -> Map {
    let mut line = map! {
        "key" => &*entry.key,
        "created" => number(entry.create_revision),
        "modified" => number(entry.mod_revision),
        "writes" => number(entry.version),
    };
    match Stored::decode_exact(&entry.value) {
        Some((object, schema)) => {
            line.insert("schema", format!("{schema:016x}"));
            line.insert("object", object);
        }
        None => drop(line.insert("value", STANDARD.encode(&entry.value))),
    }
    line
}

/// Parses a line. An object at the nesting limit exceeds that limit inside its line, and is then parsed separately.
fn parse_line(bytes: &[u8]) -> Result<Value, json::Error> {
    const OBJECT: &[u8] = br#","object":"#;
    let separately = || {
        let (start, end) = (memmem::find(bytes, OBJECT)?, memmem::rfind(bytes, br#","schema":"#)?);
        let object = json::parse(bytes.get(start + OBJECT.len()..end)?).ok()?;
        let mut line = json::parse(&[&bytes[..start], &bytes[end..]].concat()).ok()?;
        line.as_object_mut()?.insert("object", object);
        Some(line)
    };
    json::parse(bytes).or_else(|error| separately().ok_or(error))
}

fn header(bytes: &[u8]) -> Result<Revision, String> {
    let line = json::parse(bytes).unwrap_or_default();
    if line.str_at(&["format"]) != Some(FORMAT) {
        return Err("not an export, or compressed, or saved in another encoding".to_owned());
    }
    if bytes.ends_with(b"\r\n") {
        return Err("the line endings were changed to CRLF; convert them back to LF".to_owned());
    }
    match line.get("version").and_then(Value::as_int) {
        Some(VERSION) => count(&line, "revision"),
        version => Err(format!("unsupported format version {}", version.unwrap_or_default())),
    }
}

fn entry(line: &Value, revision: Revision) -> Result<Entry, String> {
    let key = line.str_at(&["key"]).filter(|key| key.starts_with("/registry/")).ok_or("missing or invalid key")?;
    let value = match (line.get("object"), line.str_at(&["value"])) {
        (Some(object), None) => {
            let schema = line.str_at(&["schema"]).and_then(|text| u64::from_str_radix(text, 16).ok());
            Stored::new(object, schema.ok_or("missing or invalid schema")?).raw().clone()
        }
        (None, Some(value)) => Bytes::from(STANDARD.decode(value).map_err(|error| error.to_string())?),
        _ => return Err("expected either an object or a value".to_owned()),
    };
    let (create_revision, mod_revision) = (count(line, "created")?, count(line, "modified")?);
    if create_revision > mod_revision || mod_revision > revision {
        return Err(format!("the revisions of {key} are inconsistent"));
    }
    Ok(Entry { key: key.into(), value, create_revision, mod_revision, version: count(line, "writes")? })
}

fn count(line: &Value, name: &str) -> Result<u64, String> {
    let number = line.get(name).and_then(Value::as_int).and_then(|number| u64::try_from(number).ok());
    number.ok_or_else(|| format!("{name:?} must be a non-negative integer"))
}

fn number(number: u64) -> i64 {
    i64::try_from(number).unwrap_or(i64::MAX)
}

fn hex(checksum: &crc32fast::Hasher) -> String {
    format!("{:08x}", checksum.clone().finalize())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn entries() -> Vec<Entry> {
        let object = json::parse(br#"{"apiVersion":"v1","kind":"ConfigMap","metadata":{"name":"a"}}"#).unwrap();
        let value = Stored::new(&object, 0xc0ffee).raw().clone();
        let entry =
            |key: &str, value| Entry { key: key.into(), value, create_revision: 2, mod_revision: 4, version: 2 };
        vec![entry("/registry/a", value), entry("/registry/b", Bytes::from_static(b"\xff\0other"))]
    }

    fn stream() -> String {
        String::from_utf8(lines(9, entries()).flatten().collect()).unwrap()
    }

    fn read(text: &[u8]) -> Result<(Revision, Vec<Entry>), FormatError> {
        let mut reader = Reader::default();
        let lines = text.split_inclusive(|byte| *byte == b'\n');
        let entries = lines.filter_map(|line| reader.line(line).transpose()).collect::<Result<_, _>>()?;
        Ok((reader.finish()?, entries))
    }

    #[test]
    fn an_export_round_trips() {
        let text = stream();
        assert_eq!(text.lines().count(), 4);
        assert!(text.contains(r#""object":{"apiVersion":"v1","kind":"ConfigMap","metadata":{"name":"a"}}"#));
        assert_eq!(read(text.as_bytes()).unwrap(), (9, entries()));
    }

    #[test]
    fn an_incomplete_stream_is_rejected() {
        let text = stream();
        let lines: Vec<&str> = text.split_inclusive('\n').collect();
        for (text, why) in [
            (String::new(), "the export is empty"),
            (lines[..3].concat(), "the export is truncated: its last line is missing"),
            ([lines[0], lines[1], lines[3]].concat(), "line 3: expected 2 objects, found 1"),
            ([lines[0], lines[2], lines[1], lines[3]].concat(), "line 3: the key /registry/a is out of order"),
            (text.replace("ConfigMap", "ConfigMop"), "line 4: checksum mismatch: the export was modified or damaged"),
            (format!("{text}{{}}"), "line 5: unexpected data after the last line"),
            ("{}".to_owned(), "line 1: not an export, or compressed, or saved in another encoding"),
        ] {
            assert_eq!(read(text.as_bytes()).unwrap_err().to_string(), why);
        }
    }
}
