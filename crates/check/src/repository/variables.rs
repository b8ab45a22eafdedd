//! Variables of the form `${NAME}`, as Flux substitutes them after a build.

use super::envsubst::{self, Variables};
use crate::field;
use crate::finding::{Diagnostic, Severity};
use crate::input::{Manifest, is_crd};
use crate::unknown::{self};
use object::{Value, yaml};

const SWITCH: &str = "kustomize.toolkit.fluxcd.io/substitute";

/// The variables of a Flux Kustomization.
pub(super) struct PostBuild {
    pub variables: Variables,
    /// Whether all their sources are among the files, so that no other variable is set.
    pub is_complete: bool,
    /// False if all sources are optional and may be absent, in which case Flux substitutes nothing.
    pub is_certain: bool,
}

impl PostBuild {
    /// Takes the user's values for the variables that have an unknown value, or that an unknown source may set. The known
    /// values stay, because each Kustomization has its own.
    pub fn fill_gaps(&mut self, given: &Variables, may_have_other_sources: bool) {
        for (name, value) in given {
            if may_have_other_sources || !self.is_complete || self.variables.contains_key(name) {
                let known = self.variables.entry(name.clone()).or_default();
                *known = known.take().or(value.clone());
            }
        }
    }

    /// Gives an unknown value to each variable in an object that only a missing source can set, so that no default applies.
    pub fn doubt_defaults(&mut self, object: &Value) {
        if self.is_complete {
            return;
        }
        let text = object::json::to_string(object);
        for rest in text.split("${").skip(1) {
            self.variables.entry(rest[..name_length(rest)].to_owned()).or_default();
        }
    }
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
/// Returns each variable that is certainly not set, with a field that uses it.
pub(super) fn substitute(manifest: &mut Manifest, post_build: &PostBuild) -> Result<Vec<(String, String)>, Diagnostic> {
    let text = if is_disabled(&manifest.value) { String::new() } else { yaml::to_string_unfolded(&manifest.value) };
    if !text.contains('$') {
        return Ok(Vec::new());
    }
    let field_with = |part: &str| {
        let mut leaves = field::leaves("", &manifest.value).into_iter();
        leaves
            .rfind(|(_, value)| value.as_str().is_some_and(|it| it.contains(part)))
            .map(|(path, _)| path)
            .unwrap_or_default()
    };
    let is_secret = manifest.kind() == "Secret";
    let expanded =
        envsubst::expand(&text, &post_build.variables, &mut manifest.unknowns).map_err(|(error, rest)| {
            let expression = format!("{:.60}", rest.split_inclusive(['}', '\n']).next().unwrap_or_default().trim_end());
            let shown = if is_secret { "an expression" } else { &expression };
            let message = format!("Flux cannot substitute {shown}: {error}; write $${{ for a literal ${{");
            Diagnostic::new(Severity::Error, &field_with(&expression), message)
        })?;
    if !post_build.is_complete {
        manifest.unknowns.unset.clear();
    }
    let unset = manifest.unknowns.unset.iter().map(|name| (name.clone(), field_with(&format!("${{{name}")))).collect();
    manifest.value = yaml::parse(expanded.as_bytes()).map_err(|cause| {
        let cause = crate::secrets::mask_input(&cause, &expanded, "");
        Diagnostic::new(
            Severity::Error,
            "",
            format!("the object is not valid YAML after substituting variables: {cause}"),
        )
    })?;
    Ok(unset)
}

/// Substitutes in an object that is not known to pass through Flux. This leaves scripts alone, and changes the type of
/// a field only for a variable that the user set.
pub(super) fn substitute_cautiously(manifest: &mut Manifest, variables: &Variables) {
    if is_disabled(&manifest.value) || is_crd(&manifest.value) {
        return;
    }
    let unknowns = &mut manifest.unknowns;
    unknown::rewrite(&mut manifest.value, &mut |text| {
        if !text.contains("${") || text.contains('\n') {
            return None;
        }
        let has_name = text.split("${").skip(1).any(|rest| name_length(rest) > 0 && rest.contains('}'));
        let expanded = match has_name.then(|| envsubst::expand(text, variables, unknowns))? {
            Ok(expanded) => expanded,
            // Another tool may accept the expression.
            Err(_) => unknowns.placeholder(text),
        };
        unknowns.is_unexpected |= unknown::has_placeholder(&expanded);
        let is_set = text.strip_prefix("${").is_some_and(|rest| variables.contains_key(&rest[..name_length(rest)]));
        Some(match yaml::parse(expanded.as_bytes()) {
            Ok(value @ (Value::Int(_) | Value::Float(_) | Value::Bool(_))) if is_set => value,
            Ok(Value::Int(_) | Value::Float(_) | Value::Bool(_)) => {
                unknowns.is_unexpected = true;
                unknowns.placeholder(text).into()
            }
            // Flux parses the result, which removes the quotes of a default such as `${NAME:-"text"}`.
            Ok(value @ Value::String(_)) if text.starts_with("${") && expanded.starts_with(['"', '\'']) => value,
            _ => expanded.into(),
        })
    });
}

fn is_disabled(object: &Value) -> bool {
    [object.label(SWITCH), object.annotation(SWITCH)].contains(&Some("disabled"))
}
