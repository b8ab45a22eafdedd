//! A forward-only reader of the compact JSON that [`object::json::write`] produces.

use std::borrow::Cow;

/// The unread rest of a JSON text. Methods return `None` for malformed input.
pub(super) struct Cursor<'t>(pub &'t [u8]);

impl<'t> Cursor<'t> {
    /// Returns the first byte of the next value.
    pub fn peek(&self) -> Option<u8> {
        self.0.first().copied()
    }

    /// Moves to the next element of an object or array, from its opening bracket or from the end of an element.
    /// Returns false after the closing bracket.
    pub fn next_element(&mut self) -> Option<bool> {
        let (more, rest) = match self.0 {
            [b'{', b'}', rest @ ..] | [b'[', b']', rest @ ..] | [b'}' | b']', rest @ ..] => (false, rest),
            [b'{' | b'[' | b',', rest @ ..] => (true, rest),
            _ => return None,
        };
        self.0 = rest;
        Some(more)
    }

    /// Reads a key and its colon.
    #[inline]
    pub fn key(&mut self) -> Option<Cow<'t, [u8]>> {
        let key = self.string()?;
        self.0 = self.0.strip_prefix(b":")?;
        Some(key)
    }

    /// Reads a string and resolves its escapes.
    #[inline]
    pub fn string(&mut self) -> Option<Cow<'t, [u8]>> {
        let inside = self.0.strip_prefix(b"\"")?;
        let (text, rest) = inside.split_at(inside.iter().position(|byte| matches!(byte, b'"' | b'\\'))?);
        let [b'"', rest @ ..] = rest else { return self.escaped_string().map(Cow::Owned) };
        self.0 = rest;
        Some(Cow::Borrowed(text))
    }

    fn escaped_string(&mut self) -> Option<Vec<u8>> {
        Some(self.value()?.as_str()?.into())
    }

    /// Parses the next value.
    pub fn value(&mut self) -> Option<object::Value> {
        object::json::parse(self.raw()?).ok()
    }

    /// Returns the text of the next value.
    pub fn raw(&mut self) -> Option<&'t [u8]> {
        let (mut at, mut depth) = (0, 0_usize);
        while let Some(byte) = self.0.get(at) {
            match byte {
                b'"' => loop {
                    at += 1;
                    match self.0.get(at)? {
                        b'"' => break,
                        b'\\' => at += 1,
                        _ => {}
                    }
                },
                b',' | b':' | b'}' | b']' if depth == 0 => break,
                b'{' | b'[' => depth += 1,
                b'}' | b']' => depth -= 1,
                _ => {}
            }
            at += 1;
        }
        self.0.split_off(..at)
    }
}
