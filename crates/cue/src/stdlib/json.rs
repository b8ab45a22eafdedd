//! Package `encoding/json`.

use super::predeclared::conforms;
use super::{Package, Returned};
use crate::Kinds;
use crate::eval::{Atom, Call, Function, Outcome, Term};
use crate::number::Number;
use crate::output::json::{characters, encode, reformat};
use object::Value as Json;
use object::json::ordered::Ordered;

pub(super) const PACKAGE: Package = Package {
    path: "encoding/json",
    functions: &[
        Function::new("json.Compact", 1, |c| c.ok(reformat(c.evaluator, valid_text(c)?, None)?)),
        Function::new("json.HTMLEscape", 1, |c| {
            let text = c.text(0)?;
            c.evaluator.reserve(12 * text.len())?;
            let escape = |text: String, special: char| text.replace(special, &format!("\\u{:04x}", u32::from(special)));
            c.ok("<>&\u{2028}\u{2029}".chars().fold(text.to_owned(), escape))
        }),
        Function::new("json.Indent", 3, |c| {
            let text = valid_text(c)?;
            c.ok(reformat(c.evaluator, text, Some((c.string(1)?, c.string(2)?)))? + &text[text.trim_end().len()..])
        }),
        Function::new("json.Marshal", 1, |c| c.ok(encode(c.evaluator, c.ordered_data(0)?)?)),
        Function::new("json.MarshalStream", 1, |c| {
            let lines = c.items(0)?.into_iter().map(|item| Ok(encode(c.evaluator, c.ordered_data(item)?)? + "\n"));
            c.ok(lines.collect::<Outcome<'_, String>>()?)
        }),
        Function::new("json.Unmarshal", 1, |c| decode(c, c.bytes(0)?)),
        Function::new("json.UnmarshalStream", 1, |c| {
            c.list(documents(c.text(0)?).map(|text| decode(c, text.as_bytes())))
        }),
        Function::validator("json.Valid", 1, Kinds::TEXT, |c| c.ok(parse(c, c.bytes(0)?).is_ok())),
        Function::validator("json.Validate", 2, Kinds::TEXT, |c| {
            conforms(c, decode(c, c.bytes(0)?)?, c.node(1)).and(c.ok(true))
        }),
    ],
    constants: &[],
};

fn parse<'a>(c: &Call<'a, '_>, text: &'a [u8]) -> Outcome<'a, Ordered<'a>> {
    let values = text.iter().filter(|byte| matches!(byte, b',' | b'[' | b'{')).count();
    c.evaluator.charge(values)?;
    c.evaluator.reserve(values * 4 * size_of::<Ordered<'_>>())?;
    let mut depth = 0_usize;
    for (_, token, _) in characters(&String::from_utf8_lossy(text)).filter(|character| !character.2) {
        depth = depth.saturating_add_signed(nesting(token));
        c.evaluator.check_nesting(depth)?;
    }
    // The reader recurses without growing the stack.
    stacker::maybe_grow(1 << 20, 4 << 20, || Ordered::parse(text))
        .map_err(|error| c.error(format_args!("invalid JSON: {error}")))
}

fn nesting(token: char) -> isize {
    isize::from(matches!(token, '{' | '[')) - isize::from(matches!(token, '}' | ']'))
}

fn valid_text<'a>(c: &Call<'a, '_>) -> Outcome<'a, &'a str> {
    parse(c, c.bytes(0)?).and(c.text(0))
}

fn decode<'a>(c: &Call<'a, '_>, text: &'a [u8]) -> Returned<'a> {
    convert(c, &parse(c, text)?)
}

fn convert<'a>(c: &Call<'a, '_>, value: &Ordered<'_>) -> Returned<'a> {
    c.evaluator.nested(|| match value {
        Ordered::Object(fields) => {
            c.structure(fields.iter().map(|(name, value)| (c.evaluator.text(name), convert(c, value))))
        }
        Ordered::Array(items) => c.list(items.iter().map(|item| convert(c, item))),
        Ordered::Scalar(Json::Null, _) => Ok(Term::Atom(Atom::Null)),
        Ordered::Scalar(Json::Bool(value), _) => c.ok(*value),
        Ordered::Scalar(Json::String(text), _) => c.ok(c.evaluator.text(text)),
        Ordered::Scalar(_, digits) => c.result(Number::parse(digits).ok_or("number is out of range")),
    })
}

/// Splits a stream into its top-level values.
fn documents(text: &str) -> impl Iterator<Item = &str> {
    let (mut depth, mut start) = (0, 0);
    let ends = characters(text).filter(|character| !character.2).filter_map(move |(at, token, _)| {
        depth += nesting(token);
        (depth == 0 && (nesting(token) < 0 || token.is_ascii_whitespace())).then_some(at + 1)
    });
    ends.chain([text.len()])
        .map(move |end| &text[std::mem::replace(&mut start, end)..end])
        .filter(|text| !text.trim().is_empty())
}
