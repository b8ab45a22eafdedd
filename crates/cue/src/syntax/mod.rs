//! From source text to a syntax tree.

pub mod ast;
mod lexer;
pub mod outline;
pub mod parser;
mod text;

use crate::{Error, ErrorKind, Position};

/// The limit for the depth of a syntax tree.
const MAX_NESTING: usize = 500;

/// A compile error at a byte offset.
pub struct SyntaxError {
    at: usize,
    message: String,
}

pub type Parsed<T> = Result<T, SyntaxError>;

impl SyntaxError {
    pub fn locate(self, name: &str, source: &str) -> Error {
        let positions = vec![Position::new(name, source, self.at)];
        Error { kind: ErrorKind::Compile, path: String::new(), message: self.message, positions }
    }
}

pub fn reject<T>(at: usize, message: impl Into<String>) -> Parsed<T> {
    Err(SyntaxError { at, message: message.into() })
}

/// Returns the content of a string or bytes literal without interpolations.
pub fn unquote(literal: &str) -> Option<String> {
    let hashes = literal.find(|c| c != '#').filter(|&at| literal[at..].starts_with(['"', '\'']))?;
    // At the nesting limit, the lexer rejects interpolations without reading them.
    let mut lexer = lexer::Lexer { source: literal, at: 0, nesting: MAX_NESTING };
    let text = lexer.text(hashes).ok().filter(|_| lexer.rest().is_empty())?;
    String::from_utf8(text.fragments.concat()).ok()
}
