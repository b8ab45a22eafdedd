//! String and bytes literals: quotes, escapes, indentation and interpolation.

use super::lexer::{Lexer, Token};
use super::{Parsed, reject};
use std::ops::Range;

/// A decoded literal. There is one more fragment than there are interpolations.
pub struct Text<'s> {
    pub is_bytes: bool,
    pub fragments: Vec<Vec<u8>>,
    pub interpolations: Vec<Vec<Token<'s>>>,
}

struct Quoting<'s> {
    quote: u8,
    hashes: &'s [u8],
    /// The white space before the closing quotes of a multi-line literal.
    indent: &'s [u8],
}

impl<'s> Lexer<'s> {
    /// Reads a literal that starts with `hashes` hash signs and a quote.
    pub fn text(&mut self, hashes: usize) -> Parsed<Text<'s>> {
        let start = self.at;
        let (hashes, rest) = self.rest().split_at(hashes);
        let mut quoting = Quoting { quote: rest[0], hashes, indent: &[] };
        let is_multiline = rest.starts_with(&[quoting.quote; 3]) && matches!(rest.get(3), Some(b'\n' | b'\r'));
        let quotes = &rest[..if is_multiline { 3 } else { 1 }];
        self.at += hashes.len() + quotes.len();
        let (mut from, mut ranges, mut interpolations) = (self.at, Vec::new(), Vec::new());
        loop {
            match self.rest() {
                [] => return reject(start, "string literal is not terminated"),
                [b'\n', ..] if !is_multiline => return reject(start, "string literal is not terminated"),
                [b'\\', after @ ..] if after.starts_with(hashes) => {
                    let end = self.at;
                    self.at += hashes.len() + 2;
                    if after.get(hashes.len()) == Some(&b'(') {
                        ranges.push(from..end);
                        interpolations.push(self.interpolation()?);
                        from = self.at;
                    }
                }
                rest if rest.strip_prefix(quotes).is_some_and(|after| after.starts_with(hashes)) => break,
                _ => self.at += 1,
            }
        }
        let mut end = self.at;
        if is_multiline {
            let content = self.source[from..end].trim_end_matches([' ', '\t']);
            quoting.indent = &self.source.as_bytes()[from + content.len()..end];
            // Like CUE 0.14, accept text before the closing quotes. The last line then keeps its trailing white space.
            if content.ends_with('\n') {
                end = from + content.len() - 1;
            }
        }
        ranges.push(from..end);
        self.at += quotes.len() + hashes.len();
        let fragments = ranges.into_iter().map(|range| quoting.decode(self.source, range));
        let mut fragments = fragments.collect::<Parsed<Vec<_>>>()?;
        if is_multiline && fragments[0].starts_with(b"\n") {
            fragments[0].remove(0);
        }
        Ok(Text { is_bytes: quoting.quote == b'\'', fragments, interpolations })
    }
}

impl Quoting<'_> {
    fn decode(&self, source: &str, range: Range<usize>) -> Parsed<Vec<u8>> {
        let mut rest = &source.as_bytes()[range.clone()];
        let mut out = Vec::with_capacity(rest.len());
        let mut joins_lines = false;
        while let [byte, after @ ..] = rest {
            let at = range.end - rest.len();
            rest = after;
            match byte {
                b'\r' => {}
                b'\n' => {
                    if !std::mem::take(&mut joins_lines) {
                        out.push(b'\n');
                    }
                    match rest.strip_prefix(self.indent) {
                        Some(line) => rest = line,
                        None if matches!(source.as_bytes().get(at + 1), Some(b'\n' | b'\r')) => {}
                        None => return reject(at + 1, "line is not indented like the closing quotes of its string"),
                    }
                }
                b'\\' if rest.starts_with(self.hashes) => {
                    rest = &rest[self.hashes.len()..];
                    joins_lines = matches!(rest, [b'\n' | b'\r', ..]);
                    if !joins_lines && self.escape(&mut rest, &mut out).is_none() {
                        return reject(at, "invalid escape sequence");
                    }
                }
                _ => out.push(*byte),
            }
        }
        Ok(out)
    }

    fn escape(&self, rest: &mut &[u8], out: &mut Vec<u8>) -> Option<()> {
        let letter = *rest.split_off_first()?;
        let is_bytes = self.quote == b'\'';
        let byte = match letter {
            b'a' => 7,
            b'b' => 8,
            b'f' => 12,
            b'n' => b'\n',
            b'r' => b'\r',
            b't' => b'\t',
            b'v' => 11,
            b'/' | b'\\' => letter,
            b'x' if is_bytes => digits(rest, 2, 16)? as u8,
            b'0'..=b'3' if is_bytes => (letter - b'0') * 64 + digits(rest, 2, 8)? as u8,
            b'u' | b'U' => {
                let mut code = digits(rest, if letter == b'u' { 4 } else { 8 }, 16)?;
                if (0xD800..0xDC00).contains(&code) {
                    *rest = rest.strip_prefix(b"\\")?.strip_prefix(self.hashes)?.strip_prefix(b"u")?;
                    code = char::decode_utf16([code as u16, digits(rest, 4, 16)? as u16]).next()?.ok()?.into();
                }
                out.extend(char::from_u32(code)?.encode_utf8(&mut [0; 4]).bytes());
                return Some(());
            }
            _ if letter == self.quote => letter,
            _ => return None,
        };
        out.push(byte);
        Some(())
    }
}

fn digits(rest: &mut &[u8], count: usize, radix: u32) -> Option<u32> {
    rest.split_off(..count)?
        .iter()
        .try_fold(0, |value, &digit| Some(value * radix + char::from(digit).to_digit(radix)?))
}
