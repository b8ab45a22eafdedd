//! YAML text as CUE writes it. The text ends up in ConfigMaps and Pod templates, so it has to match byte for byte.
//!
//! The writer in `object::yaml` cannot produce it. Its input, `object::Value`, sorts fields and has neither bytes nor
//! exact decimals. It also reproduces a different Go library, which does not indent lists and quotes other strings, and
//! it does not charge its output to an evaluation's budget.

use crate::eval::{Atom, Evaluator, Outcome, Term};
use crate::number::Number;
use base64::prelude::{BASE64_STANDARD, Engine};

/// Longer keys need the explicit form `? key`.
const MAX_SIMPLE_KEY: usize = 128;

pub fn encode<'a>(evaluator: &Evaluator<'a>, data: Term<'a>) -> Outcome<'a, String> {
    let mut writer = Writer { evaluator, out: String::new() };
    writer.value(data, 0)?;
    Ok(writer.out + "\n")
}

struct Writer<'a, 'e> {
    evaluator: &'e Evaluator<'a>,
    out: String,
}

impl<'a> Writer<'a, '_> {
    fn new_line(&mut self, indent: usize) -> Outcome<'a, ()> {
        self.out.push('\n');
        self.out.extend(std::iter::repeat_n(' ', indent));
        self.evaluator.reserve(self.out.len())
    }

    fn value(&mut self, data: Term<'a>, indent: usize) -> Outcome<'a, ()> {
        match data {
            Term::Struct([]) => self.out.push_str("{}"),
            Term::List([]) => self.out.push_str("[]"),
            Term::Struct(fields) => {
                for (index, &(name, value)) in fields.iter().enumerate() {
                    if index > 0 {
                        self.new_line(indent)?;
                    }
                    self.evaluator.nested(|| self.field(name, value, indent))?;
                }
            }
            Term::List(items) => {
                for (index, &item) in items.iter().enumerate() {
                    if index > 0 {
                        self.new_line(indent)?;
                    }
                    self.out.push_str("- ");
                    self.evaluator.nested(|| self.value(item, indent + 2))?;
                }
            }
            Term::Atom(Atom::String(text)) => self.string(text, indent.max(2))?,
            Term::Atom(Atom::Bytes(bytes)) => self.out.extend(["!!binary ", &BASE64_STANDARD.encode(bytes)]),
            Term::Atom(atom) => self.out.push_str(&atom.to_string().replace('E', "e")),
            _ => self.out.push_str("null"),
        }
        Ok(())
    }

    fn field(&mut self, name: &str, value: Term<'a>, indent: usize) -> Outcome<'a, ()> {
        let is_explicit = name.len() > MAX_SIMPLE_KEY || name.contains('\n');
        self.out.push_str(if is_explicit { "? " } else { "" });
        self.string(name, indent + 2)?;
        if is_explicit {
            self.new_line(indent)?;
        }
        self.out.push(':');
        match value {
            Term::Struct([_, ..]) | Term::List([_, ..]) if !is_explicit => self.new_line(indent + 2)?,
            _ => self.out.push(' '),
        }
        self.value(value, indent + 2)
    }

    fn string(&mut self, text: &str, indent: usize) -> Outcome<'a, ()> {
        self.evaluator.charge(text.len() / 4)?;
        self.evaluator.reserve(self.out.len() + 4 * text.len())?;
        let is_readable = text.chars().all(|c| is_printable(c) || matches!(c, '\n' | '\t'));
        if is_readable && text.contains('\n') && !text.contains(" \n") && !text.ends_with(' ') {
            return self.block(text, indent);
        }
        if !text.chars().all(is_printable) || is_ambiguous(text) {
            self.double_quoted(text);
        } else if has_indicator(text) {
            self.out.extend(["'", &text.replace('\'', "''"), "'"]);
        } else {
            self.out.push_str(text);
        }
        Ok(())
    }

    fn block(&mut self, text: &str, indent: usize) -> Outcome<'a, ()> {
        let (body, chomping) = match text.strip_suffix('\n') {
            Some(body) if body.is_empty() || body.ends_with('\n') => (body, "+"),
            Some(body) => (body, ""),
            None => (text, "-"),
        };
        self.out.extend([if text.starts_with([' ', '\n']) { "|2" } else { "|" }, chomping]);
        for line in body.split('\n') {
            self.new_line(if line.is_empty() { 0 } else { indent })?;
            self.out.push_str(line);
        }
        Ok(())
    }

    fn double_quoted(&mut self, text: &str) {
        self.out.push('"');
        for c in text.chars() {
            let mut escapes =
                "\"\\\0\x07\x08\t\n\x0b\x0c\r\x1b\u{85}\u{2028}\u{2029}".chars().zip("\"\\0abtnvfreNLP".chars());
            match (escapes.find(|escape| escape.0 == c), u32::from(c)) {
                (Some((_, letter)), _) => self.out.extend(['\\', letter]),
                _ if is_printable(c) => self.out.push(c),
                (_, code @ ..0x100) => self.out.push_str(&format!("\\x{code:02X}")),
                (_, code @ ..0x1_0000) => self.out.push_str(&format!("\\u{code:04X}")),
                (_, code) => self.out.push_str(&format!("\\U{code:08X}")),
            }
        }
        self.out.push('"');
    }
}

fn is_printable(c: char) -> bool {
    matches!(c, ' '..='~' | '\u{a0}'..='\u{fffd}') && !matches!(c, '\u{2028}' | '\u{2029}' | '\u{feff}')
}

fn has_indicator(text: &str) -> bool {
    text.starts_with(|c| " #,[]{}&*!|>'\"%@`".contains(c))
        || ["- ", "? ", "---", "..."].iter().any(|prefix| text.starts_with(prefix))
        || matches!(text, "-" | "?")
        || text.ends_with([' ', ':'])
        || text.contains(": ")
        || text.contains(" #")
}

/// Returns whether some YAML reader would not take the unquoted text for a string.
fn is_ambiguous(text: &str) -> bool {
    const WORDS: &str = " ~ y Y n N t T f F yes Yes YES no No NO on On ON off Off OFF true True TRUE false False FALSE \
                         null Null NULL .Nan";
    let is_time_part = |part: &str| !part.is_empty() && part.chars().all(|c| c.is_ascii_digit() || "-+:. ".contains(c));
    let time = text.strip_suffix(['z', 'Z']).unwrap_or(text);
    let is_time = match time.split_once(['t', 'T']) {
        Some((date, time)) => is_time_part(date) && is_time_part(time),
        None => is_time_part(time) && time.get(1..time.len() - 1).is_some_and(|inner| inner.contains(['-', ':'])),
    };
    is_time
        || WORDS.split(' ').any(|word| word == text)
        || is_non_finite(text)
        || (text.len() > 1 && text.bytes().all(|byte| byte.is_ascii_digit()))
        || plain_number(text).is_some_and(|number| number.to_f64().is_finite())
}

pub fn is_non_finite(text: &str) -> bool {
    matches!(text.strip_prefix(['+', '-']).unwrap_or(text), ".inf" | ".Inf" | ".INF")
        || matches!(text, ".nan" | ".NaN" | ".NAN")
}

/// Returns the number that an unquoted YAML scalar stands for.
pub fn plain_number(text: &str) -> Option<Number> {
    let (sign, digits) = text.split_at(usize::from(text.starts_with(['+', '-'])));
    if !digits.starts_with(|c: char| c.is_ascii_digit() || c == '.') || digits.contains(['K', 'M', 'G', 'T', 'P']) {
        return None;
    }
    let digits = digits.replace('_', "");
    let is_octal = digits.starts_with('0') && digits.bytes().all(|byte| byte.is_ascii_digit());
    Number::parse(&format!("{sign}{}{digits}", if is_octal { "0o" } else { "" }))
}
