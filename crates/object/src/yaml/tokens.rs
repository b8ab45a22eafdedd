//! Splits YAML text into tokens, turning indentation into explicit start and end tokens.
//!
//! The accepted language is that of Go's yaml package, which is more lenient than the YAML specification: for example,
//! the continuation lines of brackets and quotes need no indentation.

use super::cursor::{Cursor, is_blank, is_break};
use super::scalar::ScalarStyle;
use super::text;
use std::collections::VecDeque;

/// How many characters a key without `?` may have.
const MAX_KEY: usize = 1024;

#[derive(Debug, PartialEq, Eq)]
pub(super) enum Token<'t> {
    Directive(&'t str),
    DocumentStart,
    DocumentEnd,
    BlockSequence,
    BlockMapping,
    BlockEnd,
    /// One of `- ? : , [ ] { }`. A `?` is also inserted before every implicit key.
    Sign(char),
    Alias(&'t str),
    Anchor(&'t str),
    Tag(&'t str),
    Scalar(String, ScalarStyle),
    End,
}

/// A token that turns out to start a key if a `:` follows on the same line.
struct Candidate<'t> {
    start: Cursor<'t>,
    /// The number of tokens before it.
    index: usize,
    flow_depth: usize,
    /// Whether it stands where only a key can.
    required: bool,
}

pub(super) struct Tokens<'t> {
    cursor: Cursor<'t>,
    /// Scanned tokens with their lines. They are held back while a key may still have to be inserted before them.
    queue: VecDeque<(Token<'t>, usize)>,
    delivered: usize,
    /// At most one for each flow depth, oldest first.
    candidates: VecDeque<Candidate<'t>>,
    /// The columns of the open block collections.
    indents: Vec<usize>,
    flow_depth: usize,
    key_allowed: bool,
}

impl<'t> Tokens<'t> {
    /// Starts scanning a text whose first line has the number `line`, counted from 0.
    pub fn new(text: &'t str, line: usize) -> Self {
        let (queue, candidates, indents) = Default::default();
        let cursor = Cursor { rest: text, line, column: 0 };
        Tokens { cursor, queue, delivered: 0, candidates, indents, flow_depth: 0, key_allowed: true }
    }

    /// Returns the next token and its line without consuming it.
    pub fn peek(&mut self) -> Result<(&Token<'t>, usize), String> {
        while self.queue.is_empty() || self.candidates.front().is_some_and(|key| key.index == self.delivered) {
            self.scan()?;
            self.expire_candidates()?;
        }
        Ok(self.queue.front().map_or((&Token::End, 0), |(token, line)| (token, *line)))
    }

    /// Consumes the token that [`Tokens::peek`] returned.
    pub fn advance(&mut self) -> Token<'t> {
        self.delivered += 1;
        self.queue.pop_front().map_or(Token::End, |(token, _)| token)
    }

    fn scan(&mut self) -> Result<(), String> {
        self.skip_space();
        self.close_blocks(self.cursor.column + 1);
        let (start, in_flow) = (self.cursor, self.flow_depth > 0);
        let token = match start.peek() {
            None => {
                self.cursor.line += usize::from(std::mem::take(&mut self.cursor.column) > 0);
                self.end_document()?;
                self.candidates.clear();
                self.queue.push_back((Token::End, self.cursor.line));
                return Ok(());
            }
            Some('%') if start.column == 0 => {
                self.end_document()?;
                let directive = self.cursor.take_while(|c| !is_break(c));
                // A directive ends the document, so a stray `%` must not pass for one.
                match directive.split(is_blank).next() {
                    Some("%YAML" | "%TAG") => Token::Directive(directive),
                    Some("%") => return Err(start.error("could not find expected directive name")),
                    _ => return Err(start.error("found unknown directive name")),
                }
            }
            _ if start.at_document_marker() => {
                self.end_document()?;
                if self.cursor.take(3) == "---" { Token::DocumentStart } else { Token::DocumentEnd }
            }
            Some(sign @ ('[' | ']' | '{' | '}' | ',')) => self.sign(sign)?,
            Some(sign @ ('-' | '?' | ':')) if start.is_space_at(1) || in_flow && sign != '-' => self.sign(sign)?,
            Some('|' | '>') if !in_flow => {
                self.drop_candidate()?;
                self.key_allowed = true;
                let parent = self.indents.last().copied().unwrap_or(0);
                Token::Scalar(text::block(&mut self.cursor, parent)?, ScalarStyle::Quoted)
            }
            Some('|' | '>' | '%' | '@' | '`' | '\t') => {
                return Err(start.error("found character that cannot start any token"));
            }
            Some(first) => self.content(first)?,
        };
        self.queue.push_back((token, start.line));
        Ok(())
    }

    fn skip_space(&mut self) {
        loop {
            let tabs = self.flow_depth > 0 || !self.key_allowed;
            self.cursor.take_while(|c| c == ' ' || tabs && c == '\t');
            self.cursor.skip_comment();
            if self.cursor.line_break().is_none() {
                return;
            }
            self.key_allowed |= self.flow_depth == 0;
        }
    }

    fn sign(&mut self, sign: char) -> Result<Token<'t>, String> {
        self.expire_candidates()?;
        let in_block = self.flow_depth == 0;
        self.key_allowed = match sign {
            '[' | '{' => {
                self.add_candidate()?;
                self.flow_depth += 1;
                true
            }
            ']' | '}' | ',' => {
                self.drop_candidate()?;
                self.flow_depth = self.flow_depth.saturating_sub(usize::from(sign != ','));
                sign == ','
            }
            ':' if let Some(key) = self.take_candidate() => {
                let at = key.index.saturating_sub(self.delivered).min(self.queue.len());
                self.queue.insert(at, (Token::Sign('?'), key.start.line));
                self.open_block(Token::BlockMapping, key.start, at);
                false
            }
            _ => {
                let (what, block) = match sign {
                    '-' => ("block sequence entries", Token::BlockSequence),
                    '?' => ("mapping keys", Token::BlockMapping),
                    _ => ("mapping values", Token::BlockMapping),
                };
                if in_block && !self.key_allowed {
                    return Err(self.cursor.error(&format!("{what} are not allowed in this context")));
                }
                self.open_block(block, self.cursor, self.queue.len());
                self.drop_candidate()?;
                in_block || sign == '-'
            }
        };
        self.cursor.take(1);
        Ok(Token::Sign(sign))
    }

    /// Scans an anchor, an alias, a tag, or a plain or quoted scalar.
    fn content(&mut self, first: char) -> Result<Token<'t>, String> {
        self.add_candidate()?;
        self.key_allowed = false;
        let cursor = &mut self.cursor;
        let is_word = |c: char| c.is_ascii_alphanumeric() || matches!(c, '-' | '_');
        match first {
            '&' | '*' => {
                cursor.take(1);
                let name = cursor.take_while(is_word);
                if name.is_empty() || !(cursor.is_space_at(0) || cursor.rest.starts_with(|c| "?:,]}%@`".contains(c))) {
                    return Err(cursor.error("did not find expected alphabetic or numeric character"));
                }
                Ok(if first == '&' { Token::Anchor(name) } else { Token::Alias(name) })
            }
            '!' => {
                let tag = cursor.take_while(|c| !is_blank(c) && !is_break(c));
                let uri = tag.strip_prefix("!<").and_then(|rest| rest.strip_suffix('>')).unwrap_or(tag);
                if !uri.chars().all(|c| is_word(c) || ";/?:@&=+$,.!~*'()[]%".contains(c)) {
                    return Err(cursor.error("did not find expected whitespace or line break"));
                }
                if matches!(uri, "" | "!!") {
                    return Err(cursor.error("did not find expected tag URI"));
                }
                Ok(Token::Tag(uri))
            }
            '"' | '\'' => Ok(Token::Scalar(text::quoted(cursor)?, ScalarStyle::Quoted)),
            _ => {
                let indent = self.indents.last().map_or(0, |column| column + 1);
                let (text, on_new_line) = text::plain(cursor, indent, self.flow_depth > 0)?;
                self.key_allowed = on_new_line;
                Ok(Token::Scalar(text, ScalarStyle::Plain))
            }
        }
    }

    /// Inserts `token` into the queue at `at` if `start` is indented further than the innermost block collection.
    fn open_block(&mut self, token: Token<'t>, start: Cursor<'t>, at: usize) {
        if self.flow_depth == 0 && self.indents.last().is_none_or(|column| *column < start.column) {
            self.indents.push(start.column);
            self.queue.insert(at, (token, start.line));
        }
    }

    /// Ends the block collections that start at `column` or further right.
    fn close_blocks(&mut self, column: usize) {
        while self.flow_depth == 0 && self.indents.pop_if(|open| *open >= column).is_some() {
            self.queue.push_back((Token::BlockEnd, self.cursor.line));
        }
    }

    fn end_document(&mut self) -> Result<(), String> {
        self.close_blocks(0);
        self.key_allowed = false;
        self.drop_candidate()
    }

    fn add_candidate(&mut self) -> Result<(), String> {
        if self.key_allowed {
            self.drop_candidate()?;
            let (start, flow_depth) = (self.cursor, self.flow_depth);
            let required = flow_depth == 0 && self.indents.last() == Some(&start.column);
            let index = self.delivered + self.queue.len();
            self.candidates.push_back(Candidate { start, index, flow_depth, required });
        }
        Ok(())
    }

    fn take_candidate(&mut self) -> Option<Candidate<'t>> {
        self.candidates.pop_back_if(|key| key.flow_depth == self.flow_depth)
    }

    fn drop_candidate(&mut self) -> Result<(), String> {
        self.take_candidate().map_or(Ok(()), |key| self.reject_required(&key))
    }

    fn expire_candidates(&mut self) -> Result<(), String> {
        let Cursor { line, column, .. } = self.cursor;
        let stale = |key: &mut Candidate<'_>| key.start.line < line || key.start.column + MAX_KEY < column;
        while let Some(key) = self.candidates.pop_front_if(stale) {
            self.reject_required(&key)?;
        }
        Ok(())
    }

    fn reject_required(&self, key: &Candidate<'_>) -> Result<(), String> {
        if key.required { Err(self.cursor.error("could not find expected ':'")) } else { Ok(()) }
    }
}
