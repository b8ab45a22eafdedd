//! Parsing that leaves out one field. Finding the end of a field costs much less than building its value.

use super::{Error, MAX_DEPTH, Reader};
use crate::scan::{self, equal};
use crate::{Map, Value};

/// Like [`parse`](super::parse), but without the field at `path`.
///
/// The syntax inside that field is not fully checked, so this suits only text that a server has encoded.
#[doc(hidden)]
pub fn parse_without(text: &[u8], path: &[&str]) -> Result<Value, Error> {
    let mut reader = Reader::new(text);
    let value = reader.value_without(path)?;
    reader.end_of_document()?;
    Ok(value)
}

impl Reader<'_> {
    fn value_without(&mut self, path: &[&str]) -> Result<Value, Error> {
        self.skip_space();
        let (Some(b'{'), [name, rest @ ..]) = (self.text.get(self.at), path) else { return self.value() };
        let first = self.members.len();
        let mut more = self.enter(b'}')?;
        while more {
            let key = self.key()?;
            if key != name {
                let value = self.member_value()?;
                self.members.push((key, value));
            } else if rest.is_empty() {
                self.skip_value()?;
            } else {
                let value = self.value_without(rest)?;
                self.members.push((key, value));
            }
            more = self.another(b'}', "after object key:value pair")?;
        }
        Ok(Value::Object(Map::drain(&mut self.members, first)))
    }

    fn skip_value(&mut self) -> Result<(), Error> {
        self.skip_space();
        if !matches!(self.text.get(self.at), Some(b'[' | b'{')) {
            return self.value().map(drop);
        }
        let mut depth = self.depth;
        while let Some(byte) = self.text.get(self.at) {
            self.at += 1;
            match byte {
                b'"' => self.skip_string().ok_or_else(|| self.end())?,
                b'[' | b'{' if depth == MAX_DEPTH => return Err(self.error("exceeded max depth".to_owned())),
                b'[' | b'{' => depth += 1,
                b']' | b'}' if depth == self.depth + 1 => return Ok(()),
                b']' | b'}' => depth -= 1,
                _ => {}
            }
        }
        Err(self.end())
    }

    /// Moves past the closing quote of a string. Returns `None` if it has none.
    fn skip_string(&mut self) -> Option<()> {
        loop {
            let rest = self.text.get(self.at..)?;
            let length = scan::position(rest, |word| equal(word, b'"') | equal(word, b'\\'))?;
            if rest[length] == b'"' {
                self.at += length + 1;
                return Some(());
            }
            self.at += length + 2;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::json::parse;

    const PATH: &[&str] = &["a", "b"];

    fn parsed_and_removed(text: &[u8]) -> Option<Value> {
        let mut value = parse(text).ok()?;
        value.remove_at(PATH);
        Some(value)
    }

    #[test]
    fn every_prefix_has_the_result_of_parsing_and_removing() {
        for field in ["1", "null", r#""]""#, "[]", r#"[{"k:{\"é\":\"]}\\\"}":{}},"\\"]"#] {
            for shape in
                [r#"{"a":{"b":X}}"#, r#" {"b":X, "a" : {"a":{"b":X}, "b" : X ,"c":2}} "#, r#"{"a":[{"b":X}]}"#, "X"]
            {
                let text = shape.replace('X', field).into_bytes();
                assert!(parse(&text).is_ok(), "{shape} {field}");
                for prefix in (0..=text.len()).map(|end| &text[..end]) {
                    assert_eq!(
                        parse_without(prefix, PATH).ok(),
                        parsed_and_removed(prefix),
                        "{}",
                        prefix.escape_ascii()
                    );
                }
            }
        }
    }

    #[test]
    fn the_nesting_limit_applies_to_the_omitted_field() {
        for (levels, is_valid) in [(MAX_DEPTH - 2, true), (MAX_DEPTH - 1, false)] {
            let text = format!(r#"{{"a":{{"b":{}{}}}}}"#, "[".repeat(levels), "]".repeat(levels));
            assert_eq!(parse(text.as_bytes()).is_ok(), is_valid);
            assert_eq!(parse_without(text.as_bytes(), PATH).is_ok(), is_valid);
        }
    }
}
