//! Tokens, including the commas that line ends stand for.

use super::text::Text;
use super::{MAX_NESTING, Parsed, reject};

pub struct Token<'s> {
    pub kind: TokenKind<'s>,
    /// The token as written. A line end is `,`.
    pub text: &'s str,
    pub at: usize,
    /// The comment lines directly above the token.
    pub doc: &'s str,
}

pub enum TokenKind<'s> {
    Identifier,
    Number,
    Text(Box<Text<'s>>),
    Attribute,
    Punctuation,
    LineEnd,
    End,
}

pub struct Lexer<'s> {
    pub source: &'s str,
    pub at: usize,
    /// The number of enclosing interpolations.
    pub nesting: usize,
}

/// Splits a source text into tokens. The last one is [`TokenKind::End`].
pub fn tokenize(source: &str) -> Parsed<Vec<Token<'_>>> {
    let at = source.len() - source.trim_start_matches('\u{feff}').len();
    Lexer { source, at, nesting: 0 }.tokens()
}

impl<'s> Lexer<'s> {
    pub fn rest(&self) -> &'s [u8] {
        self.source.as_bytes().get(self.at..).unwrap_or_default()
    }

    /// Reads the tokens of an interpolated expression and its closing parenthesis.
    pub fn interpolation(&mut self) -> Parsed<Vec<Token<'s>>> {
        if self.nesting >= MAX_NESTING / 10 {
            return reject(self.at, "interpolations are nested too deeply");
        }
        self.nesting += 1;
        let tokens = crate::with_stack(|| self.tokens());
        self.nesting -= 1;
        tokens
    }

    fn tokens(&mut self) -> Parsed<Vec<Token<'s>>> {
        let mut tokens: Vec<Token<'s>> = Vec::new();
        let mut parentheses = 0;
        loop {
            let previous_end = self.at;
            let (has_line_end, doc) = self.skip_space(tokens.is_empty());
            let (at, next) = (self.at, self.rest().first().copied());
            if next.is_none() || (next == Some(b')') && parentheses == 0 && self.nesting > 0) {
                self.at += 1;
                tokens.push(Token { kind: TokenKind::End, text: "", at, doc });
                return Ok(tokens);
            }
            if has_line_end && !matches!(next, Some(b',' | b':')) && tokens.last().is_some_and(can_end_line) {
                tokens.push(Token { kind: TokenKind::LineEnd, text: ",", at: previous_end, doc: "" });
            }
            parentheses += i64::from(next == Some(b'(')) - i64::from(next == Some(b')'));
            let kind = self.token()?;
            tokens.push(Token { kind, text: &self.source[at..self.at], at, doc });
        }
    }

    /// Skips white space and comments. Returns whether a line ended, and the doc comment of the next token.
    fn skip_space(&mut self, is_start: bool) -> (bool, &'s str) {
        let (mut has_line_end, mut doc) = (false, 0..0);
        loop {
            match self.rest() {
                [b' ' | b'\t' | b'\r', ..] => self.at += 1,
                [b'\n', ..] => {
                    if doc.end != self.at {
                        doc = 0..0;
                    }
                    has_line_end = true;
                    self.at += 1;
                }
                [b'/', b'/', ..] => {
                    let start = if doc.is_empty() { self.at } else { doc.start };
                    self.at = self.source[self.at..].find('\n').map_or(self.source.len(), |length| self.at + length);
                    if has_line_end || is_start {
                        doc = start..self.at;
                    }
                }
                _ => return (has_line_end, &self.source[doc]),
            }
        }
    }

    fn token(&mut self) -> Parsed<TokenKind<'s>> {
        let rest = self.rest();
        let hashes = rest.iter().take_while(|&&byte| byte == b'#').count();
        self.at += match rest {
            _ if matches!(rest.get(hashes), Some(b'"' | b'\'')) => {
                return Ok(TokenKind::Text(Box::new(self.text(hashes)?)));
            }
            [b'#', b'#', ..] => return reject(self.at, "expected a string after \"##\""),
            [b'0'..=b'9', ..] | [b'.', b'0'..=b'9', ..] => return Ok(self.number()),
            [b'@', ..] => return self.attribute(),
            [b'_', b'|', b'_', ..] | [b'.', b'.', b'.', ..] => 3,
            [b'&', b'&', ..] | [b'|', b'|', ..] | [b'=' | b'!' | b'<' | b'>', b'=', ..] | [b'=' | b'!', b'~', ..] => 2,
            [byte, ..] if b"{}[]():,.?!=<>+-*/&|".contains(byte) => 1,
            _ => return self.identifier(),
        };
        Ok(TokenKind::Punctuation)
    }

    fn identifier(&mut self) -> Parsed<TokenKind<'s>> {
        let rest = &self.source[self.at..];
        let name = rest.strip_prefix("_#").or_else(|| rest.strip_prefix('#')).unwrap_or(rest);
        let after = name.trim_start_matches(|c: char| c.is_alphanumeric() || c == '_' || c == '$');
        if after.len() == rest.len() {
            return reject(self.at, format!("illegal character {:?}", rest.chars().next().unwrap_or_default()));
        }
        self.at += rest.len() - after.len();
        Ok(TokenKind::Identifier)
    }

    fn number(&mut self) -> TokenKind<'s> {
        let is_hex = matches!(self.rest(), [b'0', b'x' | b'X', ..]);
        loop {
            self.at += match self.rest() {
                [b'e' | b'E', b'+' | b'-', ..] if !is_hex => 2,
                [b'.', b'.', ..] => return TokenKind::Number,
                [byte, ..] if byte.is_ascii_alphanumeric() || matches!(byte, b'_' | b'.') => 1,
                _ => return TokenKind::Number,
            };
        }
    }

    fn attribute(&mut self) -> Parsed<TokenKind<'s>> {
        let start = self.at;
        self.at += 1;
        self.identifier()?;
        let mut depth = 0;
        loop {
            match self.rest().first() {
                Some(b'(') => depth += 1,
                _ if depth == 0 => return reject(start, "expected \"(\" after the name of an attribute"),
                Some(b')') => depth -= 1,
                Some(b'"' | b'\'') => {
                    let hashes = self.source[..self.at].bytes().rev().take_while(|&byte| byte == b'#').count();
                    self.at -= hashes;
                    self.text(hashes)?;
                    continue;
                }
                Some(_) => {}
                None => return reject(start, "attribute is not terminated"),
            }
            self.at += 1;
            if depth == 0 {
                return Ok(TokenKind::Attribute);
            }
        }
    }
}

fn can_end_line(token: &Token<'_>) -> bool {
    !matches!(token.kind, TokenKind::Punctuation) || matches!(token.text, ")" | "]" | "}" | "..." | "_|_" | "?")
}
