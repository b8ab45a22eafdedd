//! Encoders for exported data, as [`Evaluator::data`] returns it.

pub mod json;
pub mod yaml;

use crate::eval::{Atom, Evaluator, Outcome, Place, Term};
use base64::prelude::{BASE64_STANDARD, Engine};
use object::Value as Json;

/// Converts data to a dynamic JSON value.
pub fn object<'a>(evaluator: &Evaluator<'a>, data: Term<'a>, place: Place<'a>) -> Outcome<'a, Json> {
    let child = |name: &str, data: Term<'a>| {
        let content = if let Term::Atom(atom) = data { atom.bytes().map_or(0, <[u8]>::len) } else { 0 };
        evaluator.charge_memory(2 * size_of::<Json>() + name.len() + content)?;
        evaluator.nested(|| object(evaluator, data, place))
    };
    Ok(match data {
        Term::Struct(fields) => {
            let fields = fields.iter().map(|&(name, value)| Ok((name, child(name, value)?)));
            Json::Object(fields.collect::<Outcome<'a, _>>()?)
        }
        Term::List(items) => Json::Array(items.iter().map(|&item| child("", item)).collect::<Outcome<'a, _>>()?),
        Term::Atom(Atom::Bool(value)) => value.into(),
        Term::Atom(Atom::Int(value)) => value.into(),
        Term::Atom(Atom::String(text)) => text.into(),
        Term::Atom(Atom::Bytes(bytes)) => BASE64_STANDARD.encode(bytes).into(),
        Term::Atom(Atom::Number(number)) => match number.to_f64() {
            value if value.is_finite() => value.into(),
            _ => return Err(evaluator.conflict(place, format_args!("number {number} does not fit a 64-bit float"))),
        },
        _ => Json::Null,
    })
}
