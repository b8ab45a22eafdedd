//! Package `encoding/yaml`. Unlike Kubernetes, CUE reads `yes` and `on` as strings, and keeps the order of fields.

use super::{Package, Returned};
use crate::Kinds;
use crate::eval::{Atom, Call, Evaluator, Function, Node, Outcome, Term};
use crate::number::Number;
use crate::output::yaml::{encode, is_non_finite, plain_number};
use base64::prelude::{BASE64_STANDARD, Engine};
use saphyr_parser::{Event, Parser, ScalarStyle, StrInput, Tag};
use std::collections::{HashMap, HashSet};

pub(super) const PACKAGE: Package = Package {
    path: "encoding/yaml",
    functions: &[
        Function::new("yaml.Marshal", 1, |c| c.ok(encode(c.evaluator, c.ordered_data(0)?)?)),
        Function::new("yaml.MarshalStream", 1, |c| {
            let documents = c.items(0)?.into_iter().map(|item| {
                let text = encode(c.evaluator, c.ordered_data(item)?)?;
                c.evaluator.charge_memory(text.len()).map(|()| text)
            });
            c.ok(documents.collect::<Outcome<'_, Vec<_>>>()?.join("---\n"))
        }),
        Function::new("yaml.Unmarshal", 1, |c| match documents(c)?[..] {
            [document] => Ok(document),
            _ => Err(c.error("expected a single YAML document")),
        }),
        Function::new("yaml.UnmarshalStream", 1, |c| c.list(documents(c)?)),
        Function::validator("yaml.Validate", 2, Kinds::TEXT, |c| validate(c, Evaluator::validate_concrete)),
        Function::validator("yaml.ValidatePartial", 2, Kinds::TEXT, |c| validate(c, Evaluator::validate)),
    ],
    constants: &[],
};

fn validate<'a>(c: &Call<'a, '_>, check: fn(&Evaluator<'a>, &'a Node<'a>) -> Outcome<'a, ()>) -> Returned<'a> {
    for document in documents(c)? {
        check(c.evaluator, c.unify([document, c.arguments[1].into()]))?;
    }
    c.ok(true)
}

fn documents<'a>(c: &Call<'a, '_>) -> Outcome<'a, Vec<Term<'a>>> {
    let text = c.text(0)?;
    c.evaluator.charge(text.len())?;
    // The scanner may buffer the tokens of a whole flow collection.
    c.evaluator.reserve(64 * text.len())?;
    let documents = Reader { call: c, parser: Parser::new_from_str(text), anchors: HashMap::new() }.values()?;
    Ok(if documents.is_empty() { vec![Term::Atom(Atom::Null)] } else { documents })
}

struct Reader<'a, 'c> {
    call: &'c Call<'a, 'c>,
    parser: Parser<'a, StrInput<'a>>,
    anchors: HashMap<usize, Term<'a>>,
}

impl<'a> Reader<'a, '_> {
    /// Reads values up to the end of the current collection or of the stream.
    fn values(&mut self) -> Outcome<'a, Vec<Term<'a>>> {
        let (c, mut values) = (self.call, Vec::new());
        while let Some(event) = self.parser.next() {
            let (value, anchor) = match event.map_err(|error| c.error(format_args!("invalid YAML: {error}")))?.0 {
                Event::Scalar(text, style, anchor, tag) => (scalar(c, &text, style, tag.as_deref())?, anchor),
                Event::SequenceStart(anchor, _) => (c.list(c.evaluator.nested(|| self.values())?)?, anchor),
                Event::MappingStart(anchor, _) => (mapping(c, &c.evaluator.nested(|| self.values())?)?, anchor),
                Event::Alias(anchor) => {
                    (*self.anchors.get(&anchor).ok_or_else(|| c.error("an anchor contains itself"))?, 0)
                }
                Event::SequenceEnd | Event::MappingEnd | Event::StreamEnd => break,
                _ => continue,
            };
            if anchor != 0 {
                self.anchors.insert(anchor, value);
            }
            values.push(value);
        }
        Ok(values)
    }
}

fn scalar<'a>(c: &Call<'a, '_>, text: &str, style: ScalarStyle, tag: Option<&Tag>) -> Returned<'a> {
    match (tag.map(|tag| tag.suffix.as_str()), text) {
        (Some("binary"), _) => c.result(BASE64_STANDARD.decode(text.replace(char::is_whitespace, ""))),
        (Some("str" | "timestamp"), _) => c.ok(c.evaluator.text(text)),
        (None, _) if style != ScalarStyle::Plain => c.ok(c.evaluator.text(text)),
        (None | Some("null"), "" | "~" | "null" | "Null" | "NULL") => Ok(Term::Atom(Atom::Null)),
        (None | Some("bool"), "true" | "True" | "TRUE") => c.ok(true),
        (None | Some("bool"), "false" | "False" | "FALSE") => c.ok(false),
        _ if is_non_finite(text) => Err(c.error(format_args!("{text} is not a finite number"))),
        (tag, _) => match (tag, plain_number(text)) {
            (None | Some("int"), Some(number)) => c.ok(number),
            (Some("float"), Some(number)) => c.ok(Number { is_int: false, ..number }),
            (None, None) => c.ok(c.evaluator.text(text)),
            (Some(tag), _) => Err(c.error(format_args!("cannot decode {text:?} as !{tag}"))),
        },
    }
}

/// Builds a struct from alternating keys and values. Of a merged field and an explicit one, the later wins.
fn mapping<'a>(c: &Call<'a, '_>, entries: &[Term<'a>]) -> Returned<'a> {
    let mut fields = Vec::new();
    let mut has_merge = false;
    for [key, value] in entries.as_chunks().0 {
        match *key {
            Term::Atom(Atom::String("<<")) => {
                has_merge = true;
                for source in if let Term::List(all) = *value { all } else { std::slice::from_ref(value) }.iter().rev()
                {
                    let Term::Struct(merged) = *source else { return Err(c.error("only mappings can be merged")) };
                    c.evaluator.charge_memory(size_of_val(merged))?;
                    fields.extend_from_slice(merged);
                }
            }
            Term::Atom(Atom::String(name)) => fields.push((name, *value)),
            Term::Atom(atom) => fields.push((c.evaluator.text(&atom.to_string()), *value)),
            _ => return Err(c.error("a key must be a scalar")),
        }
    }
    if !has_merge {
        return c.structure(fields);
    }
    c.evaluator.charge(fields.iter().map(|field| 1 + field.0.len() / 16).sum())?;
    let (last, mut seen): (HashMap<_, _>, _) = (fields.iter().copied().collect(), HashSet::new());
    c.structure(fields.iter().filter(|field| seen.insert(field.0)).map(|field| (field.0, last[field.0])))
}
