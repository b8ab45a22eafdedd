//! Package `encoding/csv`.

use super::{Package, Returned};
use crate::eval::{Atom, Call, Function, Outcome, Term};
use crate::output;

pub(super) const PACKAGE: Package = Package {
    path: "encoding/csv",
    functions: &[Function::new("csv.Decode", 1, decode), Function::new("csv.Encode", 1, encode)],
    constants: &[],
};

fn encode<'a>(c: &Call<'a, '_>) -> Returned<'a> {
    let mut out = String::new();
    for record in c.items(0)? {
        for (index, field) in c.items(record)?.into_iter().enumerate() {
            let text = match c.data(field)? {
                Term::Atom(Atom::String(text)) => text.to_owned(),
                other => output::json::encode(c.evaluator, other)?,
            };
            c.evaluator.reserve(out.len() + 2 * text.len())?;
            let needs_quotes =
                text.contains([',', '"', '\r', '\n']) || text.starts_with(char::is_whitespace) || text == "\\.";
            let quote = if needs_quotes { "\"" } else { "" };
            out.extend([if index == 0 { "" } else { "," }, quote, &text.replace('"', "\"\""), quote]);
        }
        out.push('\n');
    }
    c.ok(out)
}

fn decode<'a>(c: &Call<'a, '_>) -> Returned<'a> {
    let text = c.text(0)?.replace("\r\n", "\n");
    let mut width = None;
    c.list(split(&text, '\n').filter(|line| !line.is_empty()).map(|line| {
        let count = split(line, ',').count();
        if *width.get_or_insert(count) != count {
            return Err(c.error("the records have different numbers of fields"));
        }
        c.list(split(line, ',').map(|field| c.ok(unquote(c, field)?)))
    }))
}

/// Splits at the separators outside quotes.
fn split(text: &str, separator: char) -> impl Iterator<Item = &str> {
    let mut is_quoted = false;
    text.split(move |character| {
        is_quoted ^= character == '"';
        character == separator && !is_quoted
    })
}

fn unquote<'a>(c: &Call<'a, '_>, field: &str) -> Outcome<'a, String> {
    match field.strip_prefix('"').and_then(|rest| rest.strip_suffix('"')) {
        Some(content) if !content.replace("\"\"", "").contains('"') => Ok(content.replace("\"\"", "\"")),
        None if !field.contains('"') => Ok(field.to_owned()),
        _ => Err(c.error(format_args!("misplaced quote in field {field:?}"))),
    }
}
