//! A forward-only reader of the compact JSON that [`object::json::write`] produces.

use object::Value;
use object::internal::scan::{equal, position};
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
    #[inline]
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
    pub fn key(&mut self) -> Option<Cow<'t, [u8]>> {
        let key = self.string()?;
        self.colon()?;
        Some(key)
    }

    /// Reads the colon after a key.
    #[inline]
    pub fn colon(&mut self) -> Option<()> {
        self.0 = self.0.strip_prefix(b":")?;
        Some(())
    }

    /// Reads a string and resolves its escapes.
    pub fn string(&mut self) -> Option<Cow<'t, [u8]>> {
        self.plain_string().map(Cow::Borrowed).or_else(|| Some(Cow::Owned(self.value()?.as_str()?.into())))
    }

    /// Reads a string without escapes. Any other value stays unread.
    #[inline(always)]
    pub fn plain_string(&mut self) -> Option<&'t [u8]> {
        let inside = self.0.strip_prefix(b"\"")?;
        let (text, [b'"', rest @ ..]) = inside.split_at_checked(quote_or_escape(inside)?)? else { return None };
        self.0 = rest;
        Some(text)
    }

    /// Parses the next value.
    pub fn value(&mut self) -> Option<Value> {
        match self.raw()? {
            b"true" => Some(Value::Bool(true)),
            b"false" => Some(Value::Bool(false)),
            text @ [b'0'..=b'9', ..] if let Ok(number) = str::from_utf8(text).ok()?.parse() => Some(Value::Int(number)),
            text => object::json::parse(text).ok(),
        }
    }

    /// Returns the text of the next value.
    pub fn raw(&mut self) -> Option<&'t [u8]> {
        let (mut rest, mut depth) = (self.0, 0_usize);
        loop {
            rest = match rest {
                [b'"', inside @ ..] => match after_string(inside)? {
                    // Most of `managedFields` is keys of objects.
                    [b':', b'{', b'}', b',', rest @ ..] if depth > 0 => rest,
                    rest => rest,
                },
                [b',' | b':' | b'}' | b']', ..] if depth == 0 => break,
                [b'{' | b'[', rest @ ..] => {
                    depth += 1;
                    rest
                }
                [b'}' | b']', rest @ ..] => {
                    depth -= 1;
                    rest
                }
                [_, rest @ ..] => rest,
                [] => break,
            };
        }
        self.0.split_off(..self.0.len() - rest.len())
    }
}

/// Returns the text after the closing quote of a string.
#[inline(always)]
fn after_string(mut inside: &[u8]) -> Option<&[u8]> {
    loop {
        match inside.get(quote_or_escape(inside)?..)? {
            [b'"', rest @ ..] => return Some(rest),
            escape => inside = escape.get(2..)?,
        }
    }
}

#[inline(always)]
fn quote_or_escape(text: &[u8]) -> Option<usize> {
    position(text, |word| equal(word, b'"') | equal(word, b'\\'))
}
