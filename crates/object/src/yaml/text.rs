//! Scans the text of plain, quoted and block scalars.

use super::cursor::{Cursor, is_blank, is_break};

/// The white space between two words of a scalar.
#[derive(Default)]
struct Gap<'t> {
    blanks: &'t str,
    breaks: String,
}

impl<'t> Gap<'t> {
    /// Consumes white space. A tab must not stand in the first `indent` columns of a continuation line.
    fn read(cursor: &mut Cursor<'t>, indent: usize) -> Result<Self, String> {
        let mut gap = Gap { blanks: cursor.take_while(is_blank), breaks: String::new() };
        while let Some(line_break) = cursor.line_break() {
            gap.breaks.push(line_break);
            cursor.take_while(|c| c == ' ');
            if cursor.column < indent && cursor.peek() == Some('\t') {
                return Err(cursor.error("found a tab character that violates indentation"));
            }
            cursor.take_while(is_blank);
        }
        Ok(gap)
    }

    fn folded(&self) -> &str {
        if self.breaks.is_empty() { self.blanks } else { fold(&self.breaks) }
    }
}

/// Turns a single line break into a space, and drops the first of several.
fn fold(breaks: &str) -> &str {
    if breaks == "\n" { " " } else { breaks.strip_prefix('\n').unwrap_or(breaks) }
}

/// Scans a plain scalar whose continuation lines start at column `indent` or later. Also returns whether the cursor
/// ended up on a later line than the last word.
pub(super) fn plain(cursor: &mut Cursor<'_>, indent: usize, in_flow: bool) -> Result<(String, bool), String> {
    let (mut out, mut gap) = (String::new(), Gap::default());
    while !cursor.at_document_marker() && cursor.peek() != Some('#') {
        let rest = cursor.rest;
        let end = rest.char_indices().find(|&(at, c)| match c {
            ':' => rest[at + 1..].chars().next().is_none_or(|next| is_blank(next) || is_break(next)),
            ',' | '?' | '[' | ']' | '{' | '}' => in_flow,
            _ => is_blank(c) || is_break(c),
        });
        let word = cursor.take(end.map_or(rest.len(), |(at, _)| at));
        if word.is_empty() {
            break;
        }
        out.extend([gap.folded(), word]);
        gap = Gap::read(cursor, indent)?;
        if !in_flow && cursor.column < indent {
            break;
        }
    }
    Ok((out, !gap.breaks.is_empty()))
}

/// Scans a scalar in single or double quotes. Its continuation lines need no indentation.
pub(super) fn quoted(cursor: &mut Cursor<'_>) -> Result<String, String> {
    let quote = cursor.take(1);
    let (double, mut out) = (quote == "\"", String::new());
    loop {
        if cursor.at_document_marker() {
            return Err(cursor.error("found unexpected document indicator"));
        }
        let special = |c| is_blank(c) || is_break(c) || if double { matches!(c, '"' | '\\') } else { c == '\'' };
        out.push_str(cursor.take_while(|c| !special(c)));
        if cursor.rest.is_empty() {
            return Err(cursor.error("found unexpected end of stream"));
        } else if !double && cursor.eat("''") {
            out.push('\'');
        } else if cursor.eat(quote) {
            return Ok(out);
        } else if !cursor.eat("\\") {
            out.push_str(Gap::read(cursor, 0)?.folded());
        } else if cursor.line_break().is_some() {
            out.push_str(&Gap::read(cursor, 0)?.breaks);
        } else {
            out.push(escape(cursor)?);
        }
    }
}

fn escape(cursor: &mut Cursor<'_>) -> Result<char, String> {
    // Go rejects `\/`. It is accepted here because JSON encoders write it.
    const NAMES: &str = "/0abt\tnvfre \"'\\N_LP";
    const VALUES: &str = "/\0\x07\x08\t\t\n\x0b\x0c\r\x1b \"'\\\u{85}\u{a0}\u{2028}\u{2029}";
    let length = match cursor.peek() {
        Some('x') => 2,
        Some('u') => 4,
        Some('U') => 8,
        name => {
            let value = name.and_then(|name| VALUES.chars().nth(NAMES.find(name)?));
            let value = value.ok_or_else(|| cursor.error("found unknown escape character"))?;
            cursor.take(1);
            return Ok(value);
        }
    };
    let digits = cursor.rest.get(1..=length).filter(|digits| digits.bytes().all(|b| b.is_ascii_hexdigit()));
    let digits = digits.ok_or_else(|| cursor.error("did not find expected hexdecimal number"))?;
    cursor.take(1 + length);
    let value = u32::from_str_radix(digits, 16).ok().and_then(char::from_u32);
    value.ok_or_else(|| cursor.error("found invalid Unicode character escape code"))
}

/// Scans a literal (`|`) or folded (`>`) scalar within a collection that starts at column `parent`.
pub(super) fn block(cursor: &mut Cursor<'_>, parent: usize) -> Result<String, String> {
    let folds = cursor.take(1) == ">";
    let (mut chomping, mut indent) = (None, None);
    while let Some(c) = cursor.peek() {
        match c {
            '+' | '-' if chomping.is_none() => chomping = Some(c),
            '0' if indent.is_none() => return Err(cursor.error("found an indentation indicator equal to 0")),
            '1'..='9' if indent.is_none() => indent = c.to_digit(10).map(|digit| parent + digit as usize),
            _ => break,
        }
        cursor.take(1);
    }
    cursor.finish_line()?;
    let (mut out, mut breaks) = (String::new(), String::new());
    let deepest = empty_lines(cursor, indent.unwrap_or(usize::MAX), &mut breaks)?;
    let indent = indent.unwrap_or(deepest.max(parent + 1));
    let (mut after_prose, mut final_break) = (false, None);
    while cursor.column == indent && !cursor.rest.is_empty() {
        let line = cursor.take_while(|c| !is_break(c));
        let is_prose = folds && !line.starts_with(is_blank);
        out.extend([if after_prose && is_prose { fold(&breaks) } else { &breaks }, line]);
        (after_prose, final_break) = (is_prose, cursor.line_break());
        breaks.clear();
        breaks.extend(final_break);
        empty_lines(cursor, indent, &mut breaks)?;
    }
    match chomping {
        None => out.extend(final_break),
        Some('+') => out.push_str(&breaks),
        Some(_) => {}
    }
    Ok(out)
}

/// Consumes empty lines and up to `indent` spaces of the next line. Returns the deepest indentation seen.
fn empty_lines(cursor: &mut Cursor<'_>, indent: usize, breaks: &mut String) -> Result<usize, String> {
    let mut deepest = 0;
    loop {
        cursor.take(cursor.rest.bytes().take(indent).take_while(|b| *b == b' ').count());
        deepest = deepest.max(cursor.column);
        if cursor.column < indent && cursor.peek() == Some('\t') {
            return Err(cursor.error("found a tab character where an indentation space is expected"));
        }
        match cursor.line_break() {
            Some(line_break) => breaks.push(line_break),
            None => return Ok(deepest),
        }
    }
}
