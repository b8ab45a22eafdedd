//! A position in YAML text, and the character classes that the scanner needs.

/// A position in the text. Lines and columns count from 0.
#[derive(Clone, Copy)]
pub(super) struct Cursor<'t> {
    pub rest: &'t str,
    pub line: usize,
    pub column: usize,
}

pub(super) fn is_blank(c: char) -> bool {
    matches!(c, ' ' | '\t')
}

/// YAML 1.1 has three Unicode line breaks in addition to CR and LF.
pub(super) fn is_break(c: char) -> bool {
    matches!(c, '\n' | '\r' | '\u{85}' | '\u{2028}' | '\u{2029}')
}

impl<'t> Cursor<'t> {
    pub fn peek(&self) -> Option<char> {
        self.rest.chars().next()
    }

    /// Returns whether the text ends, or has white space, `offset` characters ahead.
    pub fn is_space_at(&self, offset: usize) -> bool {
        self.rest.chars().nth(offset).is_none_or(|c| is_blank(c) || is_break(c))
    }

    /// Returns whether a `---` or `...` line starts here.
    pub fn at_document_marker(&self) -> bool {
        self.column == 0 && (self.rest.starts_with("---") || self.rest.starts_with("...")) && self.is_space_at(3)
    }

    /// Consumes `length` bytes that contain no line break.
    pub fn take(&mut self, length: usize) -> &'t str {
        let (taken, rest) = self.rest.split_at_checked(length).unwrap_or((self.rest, ""));
        self.rest = rest;
        self.column += taken.chars().count();
        taken
    }

    pub fn take_while(&mut self, wanted: impl Fn(char) -> bool) -> &'t str {
        self.take(self.rest.find(|c| !wanted(c)).unwrap_or(self.rest.len()))
    }

    /// Consumes `prefix` if the text continues with it.
    pub fn eat(&mut self, prefix: &str) -> bool {
        self.rest.starts_with(prefix) && !self.take(prefix.len()).is_empty()
    }

    /// Consumes a line break and returns its normalized form.
    pub fn line_break(&mut self) -> Option<char> {
        let c = self.peek().filter(|c| is_break(*c))?;
        if !self.eat("\r\n") {
            self.take(c.len_utf8());
        }
        (self.line, self.column) = (self.line + 1, 0);
        Some(if matches!(c, '\u{2028}' | '\u{2029}') { c } else { '\n' })
    }

    pub fn skip_comment(&mut self) {
        if self.peek() == Some('#') {
            self.take_while(|c| !is_break(c));
        }
    }

    /// Consumes the rest of a line that may hold only a comment.
    pub fn finish_line(&mut self) -> Result<(), String> {
        self.take_while(is_blank);
        self.skip_comment();
        if self.line_break().is_none() && !self.rest.is_empty() {
            return Err(self.error("did not find expected comment or line break"));
        }
        Ok(())
    }

    /// Formats a scanner error. Go omits the number of the first line.
    pub fn error(&self, problem: &str) -> String {
        match self.line {
            0 => format!("yaml: {problem}"),
            line => format!("yaml: line {}: {problem}", line + 1),
        }
    }
}
