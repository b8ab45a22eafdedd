//! Reads a manifest file as kubectl does: YAML documents or consecutive JSON objects, in UTF-8 or UTF-16.

use super::fast::Fast;
use super::{Reader, check_characters};
use crate::{Value, go, json};
use std::borrow::Cow;
use std::collections::BTreeMap;

/// One document of a manifest file.
#[derive(Clone, Debug, PartialEq)]
#[non_exhaustive]
pub struct Document {
    /// The content.
    pub value: Value,
    /// The line on which the content starts, counted from 1.
    pub line: usize,
    /// A warning for each duplicate key, such as `line 7: key "a" already set in map`.
    pub repeated: Vec<String>,
}

/// Returns the text of a file without its byte order mark. The mark selects UTF-16; the default is UTF-8.
///
/// # Errors
/// The bytes are not valid in that encoding.
pub fn decode(bytes: &[u8]) -> Result<Cow<'_, str>, String> {
    let (unit, rest): (fn([u8; 2]) -> u16, _) = match bytes {
        [0xff, 0xfe, rest @ ..] => (u16::from_le_bytes, rest),
        [0xfe, 0xff, rest @ ..] => (u16::from_be_bytes, rest),
        _ => return super::utf8(bytes).map(|text| text.strip_prefix('\u{feff}').unwrap_or(text).into()),
    };
    let (units, []) = rest.as_chunks() else { return Err("yaml: incomplete UTF-16 character".to_owned()) };
    let text: Result<String, _> = char::decode_utf16(units.iter().copied().map(unit)).collect();
    text.map(Cow::Owned).map_err(|_| "yaml: invalid UTF-16 surrogate pair".to_owned())
}

/// Reads every non-empty document of a manifest file.
///
/// # Errors
/// The first syntax error, with its line in the file. Unlike kubectl, this also rejects content that follows a complete
/// document without a `---` line, instead of dropping it.
pub fn documents(bytes: &[u8]) -> Result<Vec<Document>, String> {
    let text = decode(bytes)?;
    match Fast::new(&text).and_then(Fast::documents) {
        Some(all) => Ok(all.into_iter().map(|(value, line)| Document { value, line, repeated: Vec::new() }).collect()),
        None => read(&text),
    }
}

/// Like [`documents`], without the fast path.
pub(super) fn read(text: &str) -> Result<Vec<Document>, String> {
    Ok(sections(text)?.into_iter().map(|(_, document)| document).collect())
}

/// Like [`documents`], but words such as `yes` and `off` are strings, as they are for kustomize.
///
/// # Errors
/// The first syntax error.
pub fn documents_as_kustomize(bytes: &[u8]) -> Result<Vec<Document>, String> {
    Ok(sections_with(&decode(bytes)?, true)?.into_iter().map(|(_, document)| document).collect())
}

/// Returns a message for each key that a mapping repeats with another value.
pub(crate) fn conflicting_keys(text: &str) -> Result<Vec<String>, String> {
    let mut conflicts = Vec::new();
    for (section, document) in sections(text)?.into_iter().filter(|(_, document)| !document.repeated.is_empty()) {
        let mut reader = Reader::new(section.text, section.line);
        reader.allows_equal_repeats = true;
        // Not all JSON is YAML. If the values cannot be compared, every repeated key is a conflict.
        conflicts.extend(if reader.document().is_ok() { reader.repeated } else { document.repeated });
    }
    Ok(conflicts)
}

/// Returns the line, counted from 1, of the value at `path` (keys and list indices) in the n-th non-empty document,
/// counted from 0. If the path does not exist, returns the line of its longest prefix that does.
pub fn locate(text: &str, document: usize, path: &[&str]) -> Option<usize> {
    let (section, document) =
        sections(text.strip_prefix('\u{feff}').unwrap_or(text)).ok()?.into_iter().nth(document)?;
    let path: Vec<String> = path.iter().map(|step| (*step).to_owned()).collect();
    Some(Positions::of(section.text, section.line + 1).line(&path).unwrap_or(document.line))
}

/// The line of every value in one document, for repeated lookups.
#[derive(Debug)]
pub struct Positions(BTreeMap<Vec<String>, usize>);

impl Positions {
    /// Indexes the first document of `text`, which starts on `first_line` of its file.
    pub fn of(text: &str, first_line: usize) -> Self {
        let mut reader = Reader::new(text, first_line.saturating_sub(1));
        reader.lines = Some(BTreeMap::new());
        // Not all JSON is YAML; the positions before an error are still right.
        let _ = reader.document();
        Positions(reader.lines.unwrap_or_default())
    }

    /// Returns the line of the longest prefix of `path` that exists.
    pub fn line(&self, path: &[String]) -> Option<usize> {
        (0..=path.len()).rev().find_map(|length| self.0.get(&path[..length]).copied())
    }
}

/// A part of a file, with the number of lines before it.
#[derive(Clone, Copy)]
struct Section<'t> {
    text: &'t str,
    line: usize,
}

impl<'t> Section<'t> {
    /// Removes and returns the first `length` bytes.
    fn take(&mut self, length: usize) -> Section<'t> {
        let (text, rest) = self.text.split_at_checked(length).unwrap_or((self.text, ""));
        let taken = Section { text, line: self.line };
        *self = Section { text: rest, line: self.line + text.matches('\n').count() };
        taken
    }
}

fn sections(text: &str) -> Result<Vec<(Section<'_>, Document)>, String> {
    sections_with(text, false)
}

fn sections_with(text: &str, has_strict_booleans: bool) -> Result<Vec<(Section<'_>, Document)>, String> {
    let (mut rest, mut out) = (Section { text, line: 0 }, Vec::new());
    while let Some(object) = json_object(&mut rest) {
        out.push(object);
    }
    // The limits on aliases apply to the whole file.
    let mut used = (0, 0);
    while !rest.text.trim_start().is_empty() {
        if rest.text.starts_with("---#") {
            rest.take(3);
        }
        let mut section = rest.take(document_length(rest.text));
        // Files that were joined with `---` lines each bring their own byte order mark.
        if let Some((first, next)) = section.text.split_once('\n')
            && first.trim_end() == "---"
            && next.starts_with('\u{feff}')
        {
            section.take(first.len() + "\n\u{feff}".len());
        }
        check_characters(section.text)?;
        let mut reader = Reader { has_strict_booleans, ..Reader::new(section.text, section.line) };
        (reader.aliased, reader.anchored) = used;
        let value = reader.document()?;
        reader.events.expect_end().map_err(|error| match section.text.contains("\r---") {
            true => format!("{error}: kubectl ignores a document after a lone CR; convert the line endings to LF"),
            false => error,
        })?;
        used = (reader.aliased, reader.anchored);
        if !value.is_null() {
            out.push((section, Document { value, line: reader.first_line, repeated: reader.repeated }));
        }
    }
    Ok(out)
}

/// Returns the offset of the next `---` line that starts another document.
fn document_length(text: &str) -> usize {
    let (mut length, mut in_directives) = (0, text.starts_with('%'));
    for line in text.split_inclusive('\n') {
        let after = line.strip_prefix("---").map(|rest| rest.chars().next());
        let separates = matches!(after, Some(None | Some(' ' | '\t' | '\r' | '\n' | '#')));
        if separates && length > 0 && !std::mem::take(&mut in_directives) {
            break;
        }
        length += line.len();
    }
    length
}

/// Consumes a JSON object, if the text starts with one.
fn json_object<'t>(rest: &mut Section<'t>) -> Option<(Section<'t>, Document)> {
    let text = Some(rest.text.trim_start()).filter(|text| text.starts_with('{'))?;
    let (mut depth, mut in_string, mut escaped) = (0_usize, false, false);
    let end = text.bytes().position(|byte| {
        match byte {
            _ if escaped => escaped = false,
            b'\\' => escaped = true,
            b'"' => in_string = !in_string,
            b'{' if !in_string => depth += 1,
            b'}' if !in_string => depth -= 1,
            _ => {}
        }
        depth == 0
    })?;
    let (mut value, paths) = json::parse_strict(text.as_bytes().get(..=end)?).ok()?;
    if super::holds_float(&value) {
        // kubectl encodes the object again before sending it, which turns 1.0 into 1.
        value = json::parse(&json::to_vec(&value)).ok()?;
    }
    rest.take(rest.text.len() - text.len());
    let line = rest.line + 1;
    let repeated = paths.iter().map(|path| format!("line {line}: key {} already set in map", go::quote(path)));
    Some((rest.take(end + 1), Document { value, line, repeated: repeated.collect() }))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn summary(bytes: &[u8]) -> Vec<String> {
        documents(bytes).unwrap().iter().map(|d| format!("{} {}", d.line, json::to_string(&d.value))).collect()
    }

    #[test]
    fn documents_are_found_in_every_layout_and_encoding() {
        for text in [
            "a: 1\n---\nb: '}'\n",
            "a: 1\r\n---# note\r\nb: '}'",
            "a: 1\n---\n\u{feff}b: '}'\n...\n",
            "{\"a\":\t1.0}\n\n\t{\"b\": \"}\"}\n\t",
            "{\"a\": 1}\n---\n{b: '}'}",
        ] {
            let marked = format!("\u{feff}{text}");
            let little: Vec<u8> = marked.encode_utf16().flat_map(u16::to_le_bytes).collect();
            let big: Vec<u8> = marked.encode_utf16().flat_map(u16::to_be_bytes).collect();
            for bytes in [text.as_bytes(), marked.as_bytes(), &little, &big] {
                assert_eq!(summary(bytes), [r#"1 {"a":1}"#, r#"3 {"b":"}"}"#], "{text:?}");
            }
        }
    }

    #[test]
    fn duplicate_keys_and_errors_have_the_line_in_the_file() {
        assert_eq!(
            documents(b"a: 1\n---\nb: 1\nb: 2\n").unwrap()[1].repeated,
            ["line 4: key \"b\" already set in map"]
        );
        let error = documents(b"a: 1\n---\nb: @\n").unwrap_err();
        assert_eq!(error, "yaml: line 3: found character that cannot start any token");
    }

    #[test]
    fn no_content_is_dropped() {
        for bytes in [&b"  a: 1\nb: 2\n"[..], b"a: 1\n...\nb: 2\n", b"{\"a\":1}{\"b\":", b"\xff\xfea"] {
            assert!(documents(bytes).is_err(), "{bytes:?}");
        }
    }
}
