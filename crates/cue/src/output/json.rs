//! JSON text with ordered fields and exact numbers.

use crate::eval::{Atom, Evaluator, Outcome, Term};
use base64::prelude::{BASE64_STANDARD, Engine};

pub fn encode<'a>(evaluator: &Evaluator<'a>, data: Term<'a>) -> Outcome<'a, String> {
    let mut out = String::new();
    write(evaluator, &mut out, data)?;
    Ok(out)
}

fn write<'a>(evaluator: &Evaluator<'a>, out: &mut String, data: Term<'a>) -> Outcome<'a, ()> {
    match data {
        Term::Struct(fields) => {
            out.push('{');
            for (index, &(name, value)) in fields.iter().enumerate() {
                out.push_str(if index == 0 { "" } else { "," });
                write_string(evaluator, out, name)?;
                out.push(':');
                evaluator.nested(|| write(evaluator, out, value))?;
            }
            out.push('}');
        }
        Term::List(items) => {
            out.push('[');
            for (index, &item) in items.iter().enumerate() {
                out.push_str(if index == 0 { "" } else { "," });
                evaluator.nested(|| write(evaluator, out, item))?;
            }
            out.push(']');
        }
        Term::Atom(Atom::String(text)) => write_string(evaluator, out, text)?,
        Term::Atom(Atom::Bytes(bytes)) => write_string(evaluator, out, &BASE64_STANDARD.encode(bytes))?,
        Term::Atom(atom) => out.push_str(&atom.to_string()),
        _ => out.push_str("null"),
    }
    Ok(())
}

/// Writes a string. Unlike the API server, CUE does not escape `<`, `>` and `&`.
fn write_string<'a>(evaluator: &Evaluator<'a>, out: &mut String, text: &str) -> Outcome<'a, ()> {
    evaluator.charge(text.len() / 4)?;
    evaluator.reserve(out.len() + 6 * text.len())?;
    out.push('"');
    for c in text.chars() {
        match c {
            '"' | '\\' => out.extend(['\\', c]),
            '\n' => out.push_str("\\n"),
            '\r' => out.push_str("\\r"),
            '\t' => out.push_str("\\t"),
            '\u{8}' => out.push_str("\\b"),
            '\u{c}' => out.push_str("\\f"),
            ..' ' | '\u{2028}' | '\u{2029}' => out.push_str(&format!("\\u{:04x}", u32::from(c))),
            _ => out.push(c),
        }
    }
    out.push('"');
    Ok(())
}

/// Returns each character of JSON text with its offset, and whether it is part of a string.
pub fn characters(text: &str) -> impl Iterator<Item = (usize, char, bool)> {
    let (mut in_string, mut is_escaped) = (false, false);
    text.char_indices().map(move |(at, c)| {
        let was_in_string = in_string;
        in_string ^= c == '"' && !is_escaped;
        is_escaped = c == '\\' && !is_escaped;
        (at, c, in_string || was_in_string)
    })
}

/// Rewrites the white space of valid JSON: with a line prefix and an indent, or without any.
pub fn reformat<'a>(evaluator: &Evaluator<'a>, text: &str, layout: Option<(&str, &str)>) -> Outcome<'a, String> {
    let (mut out, mut depth, mut previous) = (String::new(), 0_usize, ' ');
    for (_, c, in_string) in characters(text).filter(|&(_, c, in_string)| in_string || !c.is_whitespace()) {
        let token = if in_string { '"' } else { c };
        let (has_opened, closes) = (matches!(previous, '{' | '['), matches!(token, '}' | ']'));
        depth = (depth + usize::from(has_opened)).saturating_sub(usize::from(closes));
        match layout {
            Some((prefix, indent)) if previous == ',' || has_opened != closes => {
                evaluator.reserve(out.len() + prefix.len() + depth * indent.len())?;
                out.extend(["\n", prefix, &indent.repeat(depth)]);
            }
            Some(_) if previous == ':' => out.push(' '),
            _ => {}
        }
        out.push(c);
        previous = token;
    }
    Ok(out)
}
