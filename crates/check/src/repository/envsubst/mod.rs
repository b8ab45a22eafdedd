//! Expands `${NAME}` and its string functions with the results and the errors of Flux's `envsubst` package.

mod parse;

use super::wildcard::Wildcard;
use crate::unknown::{self, Unknowns};
use parse::{Expression, Node};
use std::collections::BTreeMap;

const MAX_LENGTH: usize = 16 << 20;

/// Values by name. `None` is a variable that is set to an unknown value, so that its default does not apply.
pub(super) type Variables = BTreeMap<String, Option<String>>;

/// Why an expression is invalid. All but the last two messages are Flux's.
#[derive(Debug, thiserror::Error)]
pub(super) enum Error {
    #[error("bad substitution")]
    Substitution,
    #[error("missing closing brace")]
    Brace,
    #[error("unable to parse variable name")]
    Name,
    #[error("unable to parse substitution within function")]
    Argument,
    #[error("slice bounds out of range")]
    Bounds,
    #[error("expressions are nested too deeply")]
    Nesting,
    #[error("the result is too large")]
    Length,
}

/// Expands a text. An expression whose variable is unknown or not set becomes a placeholder, and the names that are
/// not set are added to `unknowns`. An error comes with text that starts with the faulty expression.
pub(super) fn expand<'t>(
    text: &'t str,
    variables: &Variables,
    unknowns: &mut Unknowns,
) -> Result<String, (Error, &'t str)> {
    parse::parse(text)?.into_iter().map(|node| evaluate(node, variables, unknowns)).collect()
}

fn evaluate<'t>(node: Node<'t>, variables: &Variables, unknowns: &mut Unknowns) -> Result<String, (Error, &'t str)> {
    let Expression { written, name, operator, arguments } = match node {
        Node::Text(text) => return Ok(text),
        Node::Expression(expression) => expression,
    };
    let arguments: Vec<String> =
        arguments.into_iter().map(|node| evaluate(node, variables, unknowns)).collect::<Result<_, _>>()?;
    // Unlike a shell, Flux also treats `:?` and `:+` as defaults.
    let is_default = matches!(operator.as_bytes(), [b':', _] | [b'=']);
    match variables.get(name).map(|value| value.as_ref().map(|value| value.replace('\n', ""))) {
        None if is_default => Ok(arguments.concat()),
        Some(Some(value)) if is_default => Ok(if value.is_empty() { arguments.concat() } else { value }),
        Some(Some(value)) if !arguments.iter().any(|argument| unknown::has_placeholder(argument)) => {
            apply(operator, &value, &arguments).map_err(|error| (error, written))
        }
        // Two uses of one expression differ if their defaults do, as in `${CLAIM:=${APP}}`.
        Some(None) if is_default => {
            let default = unknowns.restore(&arguments.concat());
            Ok(unknowns.placeholder(&format!("${{{name}{operator}{default}}}")))
        }
        value => {
            if value.is_none() && !unknowns.unset.iter().any(|known| known == name) {
                unknowns.unset.push(name.to_owned());
            }
            Ok(unknowns.placeholder(written))
        }
    }
}

fn apply(operator: &str, value: &str, arguments: &[String]) -> Result<String, Error> {
    let reversed = |text: &str| text.chars().rev().collect::<String>();
    let (first, others) = value.split_at(value.chars().next().map_or(0, char::len_utf8));
    Ok(match (operator, arguments) {
        (",", _) => first.to_lowercase() + others,
        ("^", _) => first.to_uppercase() + others,
        (",,", _) => value.to_lowercase(),
        ("^^", _) => value.to_uppercase(),
        ("#", []) => value.len().to_string(),
        ("#" | "##", [pattern]) => without_prefix(value, pattern, operator == "##"),
        // Flux reverses the pattern too, including its brackets.
        ("%" | "%%", [pattern]) => reversed(&without_prefix(&reversed(value), &reversed(pattern), operator == "%%")),
        (":", _) => substring(value, arguments)?,
        ("//", [_, new]) if value.len().saturating_mul(new.len()) > MAX_LENGTH => return Err(Error::Length),
        ("//", [old, new @ ..]) => value.replace(old, &new.concat()),
        ("/", [old, new @ ..]) => value.replacen(old, &new.concat(), 1),
        ("/#", [old, new]) => value.strip_prefix(old).map_or(value.to_owned(), |rest| format!("{new}{rest}")),
        ("/%", [old, new]) => value.strip_suffix(old).map_or(value.to_owned(), |rest| format!("{rest}{new}")),
        _ => value.to_owned(),
    })
}

fn without_prefix(value: &str, pattern: &str, is_greedy: bool) -> String {
    let (bytes, pattern) = (value.as_bytes(), Wildcard::parse(pattern));
    let mut lengths =
        (1..=bytes.len()).filter(|length| pattern.as_ref().is_some_and(|it| it.matches(&bytes[..*length])));
    let length = if is_greedy { lengths.next_back() } else { lengths.next() };
    String::from_utf8_lossy(&bytes[length.unwrap_or(0)..]).into_owned()
}

/// Returns the bytes at an offset, with an optional length. A negative offset counts from the end.
fn substring(value: &str, arguments: &[String]) -> Result<String, Error> {
    let numbers: Result<Vec<i64>, _> = arguments.iter().map(|text| text.parse()).collect();
    let Ok([offset, length @ ..]) = numbers.as_deref() else { return Ok(value.to_owned()) };
    let size = value.len() as i64;
    let start = if *offset < 0 { (size + offset).max(0) } else { *offset };
    let end = length.first().map_or(size, |length| start.saturating_add(*length).min(size));
    let end = usize::try_from(end).map_err(|_| Error::Bounds)?;
    let part = value.as_bytes().get(start.min(size) as usize..end).ok_or(Error::Bounds)?;
    Ok(String::from_utf8_lossy(part).into_owned())
}

#[cfg(test)]
mod tests {
    use super::*;
    use object::json;

    /// `compat/envsubst/generate.py` describes the recording. `STANCHION_ENVSUBST_CASES` names another one.
    #[test]
    fn results_and_errors_equal_those_of_flux() {
        let sample = concat!(env!("CARGO_MANIFEST_DIR"), "/../../compat/envsubst/recorded.jsonl");
        let text = std::fs::read_to_string(std::env::var("STANCHION_ENVSUBST_CASES").unwrap_or(sample.into())).unwrap();
        let lines: Vec<_> = text.lines().map(|line| json::parse(line.as_bytes()).unwrap()).collect();
        let variables = lines[0].as_object().unwrap().iter();
        let variables = variables.map(|(name, value)| (name.to_owned(), value.as_str().map(str::to_owned))).collect();
        assert!(lines.len() > 500);
        let mut differences = Vec::new();
        for case in &lines[1..] {
            let mut unknowns = Unknowns::default();
            let result = expand(case.str_at(&["input"]).unwrap(), &variables, &mut unknowns);
            let (key, actual) = match (unknowns.unset.first(), result) {
                (Some(name), _) => ("error", format!("variable not set (strict mode): {name:?}")),
                (None, Err((error, _))) => ("error", error.to_string()),
                (None, Ok(output)) => ("output", output),
            };
            differences.extend((Some(&*actual) != case.str_at(&[key])).then(|| (json::to_string(case), actual)));
        }
        assert_eq!(differences, []);
    }

    #[test]
    fn a_doubled_operator_removes_the_longest_match() {
        let variables = [("A".to_owned(), Some("a.b.c".to_owned()))].into();
        let expanded = expand("${A#*.} ${A##*.} ${A%.*} ${A%%.*}", &variables, &mut Unknowns::default());
        assert_eq!(expanded.ok().as_deref(), Some("b.c c a.b a"));
    }

    #[test]
    fn an_unknown_value_has_no_default_and_nesting_is_bounded() {
        let (variables, mut unknowns) = ([("SECRET".to_owned(), None)].into(), Unknowns::default());
        assert!(unknown::has_placeholder(&expand("${SECRET:=x}", &variables, &mut unknowns).unwrap()));
        assert!(unknowns.unset.is_empty());
        assert!(matches!(expand(&"${A:=".repeat(100_000), &variables, &mut unknowns), Err((Error::Nesting, _))));
    }
}
