//! Reads configuration files. Nothing in a file is ignored: a second document is an error, and so is a key that is
//! repeated with another value.

use crate::{Value, yaml};
use std::fmt;

/// The content of a configuration file.
#[derive(Debug)]
pub struct File {
    /// The decoded text with `\n` line endings, for locating values.
    pub text: String,
    /// The document, or null if the file has none.
    pub value: Value,
}

/// Why a configuration file is invalid. The message has the line, if it is known.
#[derive(Debug, PartialEq, Eq)]
pub enum Error {
    /// The file is not YAML or JSON.
    Syntax(String),
    /// Another document starts on this line.
    SecondDocument(usize),
    /// A mapping has a key twice, with different values.
    RepeatedKey(String),
}

/// Parses a YAML or JSON file in UTF-8 or UTF-16.
pub fn read(bytes: &[u8]) -> Result<File, Error> {
    let text = yaml::decode(bytes).map_err(Error::Syntax)?.replace("\r\n", "\n").replace('\r', "\n");
    let mut documents = yaml::documents(text.as_bytes()).map_err(Error::Syntax)?.into_iter();
    let Some(first) = documents.next() else { return Ok(File { text, value: Value::Null }) };
    if let Some(second) = documents.next() {
        return Err(Error::SecondDocument(second.line));
    }
    let conflicts =
        if first.repeated.is_empty() { Vec::new() } else { yaml::conflicting_keys(&text).map_err(Error::Syntax)? };
    match conflicts.into_iter().next() {
        Some(message) => Err(Error::RepeatedKey(message)),
        None => Ok(File { text, value: first.value }),
    }
}

impl fmt::Display for Error {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Error::Syntax(message) | Error::RepeatedKey(message) => f.write_str(message),
            Error::SecondDocument(line) => write!(f, "line {line}: only one document is allowed"),
        }
    }
}

impl std::error::Error for Error {}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::map;

    #[test]
    fn one_document_is_read_in_any_encoding() {
        let utf16: Vec<u8> = "\u{feff}a: 1\r\n".encode_utf16().flat_map(u16::to_le_bytes).collect();
        for bytes in [&b"a: 1"[..], b"---\na: 1\n---\n# end\n", b"# x\ra: 1\r", b"{\n\t\"a\": 1\n}", &utf16] {
            assert_eq!(read(bytes).unwrap().value, Value::from(map! { "a" => 1 }), "{bytes:?}");
        }
        assert_eq!(read(b"# nothing\n").unwrap().value, Value::Null);
    }

    #[test]
    fn a_key_can_be_repeated_with_an_equal_value() {
        for (text, expected) in [
            ("a: 1\na: 1", "a: 1"),
            ("a: x\nb: 2\na: 'x'\na: \"x\"", "{a: x, b: 2}"),
            ("a: {b: 1, c: [2]}\na: {c: [2], b: 1}", "a: {b: 1, c: [2]}"),
            ("---\n---\na:\n- b: true\n  b: yes", "a: [b: true]"),
            ("{\n\t\"a\": 1,\n\t\"a\": 1\n}", "a: 1"),
        ] {
            assert_eq!(read(text.as_bytes()).unwrap().value, yaml::parse(expected.as_bytes()).unwrap(), "{text}");
        }
    }

    #[test]
    fn further_documents_and_conflicting_keys_are_errors() {
        for (text, expected) in [
            ("a: 1\n---\nb: 2", "line 3: only one document is allowed"),
            ("{\"a\": 1}\n{\"b\": 2}", "line 2: only one document is allowed"),
            ("a: 1\na: 2", "line 2: key \"a\" already set"),
            ("a: 1\na: 1\na: 2", "line 3: key \"a\" already set"),
            ("a: 1\na: 2\na: 1", "line 2: key \"a\" already set"),
            ("a: 1\na: '1'", "line 2: key \"a\" already set"),
            ("a: [1, 2]\na: [2, 1]", "line 2: key \"a\" already set"),
            ("a: {b: 1}\na: {b: 1, c: 2}", "line 2: key \"a\" already set"),
            ("---\n---\na: 1\na: 2", "line 4: key \"a\" already set"),
            ("a:\n- b: 1\n  b: 2", "line 3: key \"b\" already set"),
            ("{\"a\": 1, \"a\": 2}", "\"a\""),
        ] {
            let error = read(text.as_bytes()).unwrap_err().to_string();
            assert!(error.contains(expected), "{text}: {error}");
        }
    }
}
