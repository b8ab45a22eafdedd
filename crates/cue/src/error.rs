//! Errors as callers see them.

use std::fmt;

/// A failure to compile or evaluate CUE.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Error {
    /// The category of the failure.
    pub kind: ErrorKind,
    /// The path of the failing field, such as `output.spec.replicas`. Empty for the root and for compile errors.
    pub path: String,
    /// The cause, without path and positions.
    pub message: String,
    /// The positions of the expressions involved.
    pub positions: Vec<Position>,
}

/// The category of an [`Error`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ErrorKind {
    /// Invalid syntax, an unknown name or an unknown import.
    Compile,
    /// An error that no additional input can resolve.
    Conflict,
    /// A value that is missing or not concrete. Additional input may resolve it.
    Incomplete,
    /// The evaluation exceeded its [`Budget`](crate::Budget).
    Budget,
}

/// A position in a source file.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Position {
    /// The name under which the file was compiled.
    pub file: String,
    /// The line, starting at 1.
    pub line: usize,
    /// The column in bytes, starting at 1.
    pub column: usize,
}

impl Position {
    pub(crate) fn new(file: &str, source: &str, offset: usize) -> Self {
        let before = &source.as_bytes()[..offset.min(source.len())];
        Position {
            file: file.to_owned(),
            line: 1 + before.iter().filter(|&&byte| byte == b'\n').count(),
            column: 1 + before.iter().rev().take_while(|&&byte| byte != b'\n').count(),
        }
    }
}

impl fmt::Display for Position {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}:{}:{}", self.file, self.line, self.column)
    }
}

impl fmt::Display for Error {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if !self.path.is_empty() {
            write!(f, "{}: ", self.path)?;
        }
        f.write_str(&self.message)?;
        if !self.positions.is_empty() {
            let positions: Vec<_> = self.positions.iter().map(Position::to_string).collect();
            write!(f, " ({})", positions.join(", "))?;
        }
        Ok(())
    }
}

impl std::error::Error for Error {}
