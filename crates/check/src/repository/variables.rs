//! Variables of the form `${NAME}`, as Flux substitutes them after a build.

use crate::input::{Manifest, is_crd};
use crate::unknown::{self, Unknowns};
use object::{Value, yaml};
use std::collections::BTreeMap;

const SWITCH: &str = "kustomize.toolkit.fluxcd.io/substitute";
const MAX_NESTING: usize = 16;

/// Values by name. `None` is a variable that is set to an unknown value, so that its default does not apply.
pub(super) type Variables = BTreeMap<String, Option<String>>;

/// The variables of a Flux Kustomization.
pub(super) struct PostBuild {
    pub variables: Variables,
    /// Whether all their sources are among the files, so that no other variable is set.
    pub is_complete: bool,
}

/// Returns whether Flux accepts the name of a variable.
pub fn is_variable_name(name: &str) -> bool {
    !name.is_empty() && name_length(name) == name.len()
}

fn name_length(text: &str) -> usize {
    let is_part = |(index, c): &(usize, u8)| c.is_ascii_alphabetic() || *c == b'_' || *index > 0 && c.is_ascii_digit();
    text.bytes().enumerate().take_while(is_part).count()
}

/// Substitutes in the object's YAML text, like Flux. A value that looks like a number therefore becomes one.
pub(super) fn substitute(
    manifest: &mut Manifest,
    PostBuild { variables, is_complete }: &PostBuild,
) -> Result<(), String> {
    let text = if is_disabled(&manifest.value) { String::new() } else { yaml::to_string_unfolded(&manifest.value) };
    if text.contains('$') {
        let text = Expansion { variables, unknowns: &mut manifest.unknowns }.text(&text, 0);
        if !is_complete {
            manifest.unknowns.unset.clear();
        }
        manifest.value = yaml::parse(text.as_bytes())?;
    }
    Ok(())
}

/// Substitutes in an object that is not known to pass through Flux. This leaves scripts alone, and changes the type of
/// a field only for a variable that the user set.
pub(super) fn substitute_cautiously(manifest: &mut Manifest, variables: &Variables) {
    if is_disabled(&manifest.value) || is_crd(&manifest.value) {
        return;
    }
    let mut expansion = Expansion { variables, unknowns: &mut manifest.unknowns };
    unknown::rewrite(&mut manifest.value, &mut |text| {
        if !text.contains("${") || text.contains('\n') {
            return None;
        }
        let expanded = expansion.text(text, 0);
        expansion.unknowns.is_unexpected |= unknown::has_placeholder(&expanded);
        let is_set = text.strip_prefix("${").is_some_and(|rest| variables.contains_key(&rest[..name_length(rest)]));
        Some(match yaml::parse(expanded.as_bytes()) {
            Ok(value @ (Value::Int(_) | Value::Float(_) | Value::Bool(_))) if is_set => value,
            Ok(Value::Int(_) | Value::Float(_) | Value::Bool(_)) => {
                expansion.unknowns.is_unexpected = true;
                expansion.unknowns.placeholder(text).into()
            }
            _ => expanded.into(),
        })
    });
}

fn is_disabled(object: &Value) -> bool {
    [object.label(SWITCH), object.annotation(SWITCH)].contains(&Some("disabled"))
}

struct Expansion<'a> {
    variables: &'a Variables,
    unknowns: &'a mut Unknowns,
}

impl Expansion<'_> {
    fn text(&mut self, mut rest: &str, depth: usize) -> String {
        let mut out = String::new();
        while let Some((before, after)) = rest.split_once('$') {
            out += before;
            if let Some(body) = braced(after).filter(|body| name_length(body) > 0) {
                out += &self.expression(body, depth);
                rest = &after[body.len() + 2..];
            } else {
                out.push('$');
                // `$$` is an escaped dollar sign.
                rest = after.strip_prefix('$').unwrap_or(after);
            }
        }
        out + rest
    }

    /// Evaluates the text between the braces. The result of a string function, such as `${NAME##*/}`, is unknown.
    fn expression(&mut self, body: &str, depth: usize) -> String {
        let (name, operation) = body.split_at(name_length(body));
        let default = [":=", ":-", "=", "-"].iter().find_map(|operator| operation.strip_prefix(operator));
        match (self.variables.get(name).map(Option::as_deref), default) {
            (None | Some(Some("")), Some(default)) if depth < MAX_NESTING => self.text(default, depth + 1),
            (Some(Some(value)), _) if operation.is_empty() || default.is_some() => value.replace('\n', ""),
            (value, _) => {
                self.unknowns.unset.extend(value.is_none().then(|| name.to_owned()));
                self.unknowns.placeholder(&format!("${{{body}}}"))
            }
        }
    }
}

/// Returns the text between the opening brace at the start and its closing brace, which must be on the same line.
fn braced(text: &str) -> Option<&str> {
    const MAX_LENGTH: usize = 4096;
    let (inner, mut depth, mut previous) = (text.strip_prefix('{')?, 1_usize, 0);
    let end = inner.bytes().take(MAX_LENGTH).take_while(|byte| *byte != b'\n').position(|byte| {
        match (std::mem::replace(&mut previous, byte), byte) {
            (b'$', b'{') => depth += 1,
            (_, b'}') => depth -= 1,
            _ => {}
        }
        depth == 0
    })?;
    inner.get(..end)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn expressions_are_expanded() {
        let variables = [("A", Some("a")), ("EMPTY", Some("")), ("SECRET", None)];
        let variables = variables.map(|(name, value)| (name.to_owned(), value.map(str::to_owned))).into();
        for (text, expected) in [
            ("${A}-${A:=x}", "a-a"),
            ("${B:=5Gi} ${B-x} ${EMPTY:-y}", "5Gi x y"),
            ("${B:=${C:=${A}}}!", "a!"),
            ("$A $${A} $$ ${} ${1} ${A", "$A ${A} $ ${} ${1} ${A"),
            ("${B} ${SECRET:=x} ${A##*/}", "? ? ?"),
        ] {
            let expanded = Expansion { variables: &variables, unknowns: &mut Unknowns::default() }.text(text, 0);
            let words: Vec<_> =
                expanded.split(' ').map(|w| if unknown::has_placeholder(w) { "?" } else { w }).collect();
            assert_eq!(words.join(" "), expected, "{text}");
        }
    }
}
