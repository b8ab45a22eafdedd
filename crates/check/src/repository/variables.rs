//! Variables of the form `${NAME}`, as Flux substitutes them after a build.

use super::envsubst::{self, Variables};
use super::fields::text;
use super::references;
use crate::credentials::is_named_in;
use crate::field;
use crate::finding::{Diagnostic, Severity};
use crate::input::{Manifest, is_crd};
use crate::secrets::{MASK, secret_of};
use crate::unknown::{self, Unknowns};
use object::{Value, yaml};
use std::collections::BTreeSet;

const SWITCH: &str = "kustomize.toolkit.fluxcd.io/substitute";

/// The variables that apply to an object.
#[derive(Default)]
pub(super) struct Scope {
    pub values: Variables,
    /// The names of those that are, or stand for, the keys of Secrets.
    pub secrets: BTreeSet<String>,
}

impl Scope {
    /// Returns the user's variables. One is secret if its name denotes a credential, or a secret key among `written`.
    pub fn given<'m>(values: Variables, written: impl Iterator<Item = &'m Manifest>) -> Self {
        let mut secrets = BTreeSet::from_iter(values.keys().filter(|name| is_named_in(name)).cloned());
        for manifest in written.filter(|it| ["ConfigMap", "Secret"].contains(&it.kind()) && !values.is_empty()) {
            let hidden =
                references::data(&manifest.value).filter(|(_, text)| manifest.kind() == "Secret" || text.is_none());
            secrets.extend(hidden.filter(|(key, _)| values.contains_key(*key)).map(|(key, _)| key.to_owned()));
        }
        Scope { values, secrets }
    }

    /// Returns a Secret with the known values of the secret variables, if there are any.
    pub fn secret(&self) -> Option<Value> {
        let known = self.secrets.iter().filter_map(|name| self.values.get(name)?.as_deref());
        let values = Vec::from_iter(known.map(Value::from));
        (!values.is_empty()).then(|| secret_of(values.into()))
    }

    /// Masks the secret parts of an object's [`names`] in reports. `written` has them before the substitution.
    fn mask_names(&self, manifest: &mut Manifest, written: [String; 3]) {
        for (written, name) in written.iter().zip(names(manifest)) {
            let is_used = |secret: &String| written.contains(&format!("${{{secret}"));
            // An unknown value is shown as its expression.
            if !self
                .secrets
                .iter()
                .any(|secret| is_used(secret) && self.values.get(secret).is_some_and(Option::is_some))
            {
                continue;
            }
            let mut public = self.values.clone();
            public.extend(self.secrets.iter().map(|secret| (secret.clone(), None)));
            let shown = envsubst::expand(written, &public, &mut Unknowns::default());
            let shown = shown.map_or(MASK.to_owned(), |text| unknown::replace_placeholders(&text, MASK));
            manifest.unknowns.conceal(&name, &shown);
        }
    }
}

/// Returns the names by which a report identifies an object and the cluster to which it deploys.
fn names(Manifest { value: object, .. }: &Manifest) -> [String; 3] {
    [object.name(), object.namespace(), text(object, &["spec", "kubeConfig", "secretRef", "name"])].map(str::to_owned)
}

/// The variables of a Flux Kustomization.
pub(super) struct PostBuild {
    pub scope: Scope,
    /// Whether one of their Secrets is not among the files.
    pub lacks_secret: bool,
    /// Whether all their sources are among the files, so that no other variable is set.
    pub is_complete: bool,
    /// False if all sources are optional and may be absent, in which case Flux substitutes nothing.
    pub is_certain: bool,
}

impl PostBuild {
    /// Takes the user's values for the variables that have an unknown value, or that an unknown source may set. The known
    /// values stay, because each Kustomization has its own.
    pub fn fill_gaps(&mut self, given: &Scope, may_have_other_sources: bool) {
        for (name, value) in &given.values {
            if may_have_other_sources || !self.is_complete || self.scope.values.contains_key(name) {
                let known = self.scope.values.entry(name.clone()).or_default();
                if known.is_none() && (self.lacks_secret || given.secrets.contains(name)) {
                    self.scope.secrets.insert(name.clone());
                }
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
            self.scope.values.entry(rest[..name_length(rest)].to_owned()).or_default();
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
    let is_secret = manifest.kind() == "Secret" || crate::credentials::like_variables(&manifest.value).is_some();
    let expanded =
        envsubst::expand(&text, &post_build.scope.values, &mut manifest.unknowns).map_err(|(error, rest)| {
            let expression = format!("{:.60}", rest.split_inclusive(['}', '\n']).next().unwrap_or_default().trim_end());
            let shown = if is_secret { "an expression" } else { &expression };
            let message = format!("Flux cannot substitute {shown}: {error}; write $${{ for a literal ${{");
            Diagnostic::new(Severity::Error, &field_with(&expression), message)
        })?;
    if !post_build.is_complete {
        manifest.unknowns.unset.clear();
    }
    let unset = manifest.unknowns.unset.iter().map(|name| (name.clone(), field_with(&format!("${{{name}")))).collect();
    let written = names(manifest);
    manifest.value = yaml::parse(expanded.as_bytes()).map_err(|cause| {
        let cause = crate::secrets::mask_input(&cause, &expanded, "");
        Diagnostic::new(
            Severity::Error,
            "",
            format!("the object is not valid YAML after substituting variables: {cause}"),
        )
    })?;
    post_build.scope.mask_names(manifest, written);
    Ok(unset)
}

/// Substitutes in an object that is not known to pass through Flux. This leaves scripts alone, and changes the type of
/// a field only for a variable that the user set.
pub(super) fn substitute_cautiously(manifest: &mut Manifest, scope: &Scope) {
    if is_disabled(&manifest.value) || is_crd(&manifest.value) {
        return;
    }
    let written = names(manifest);
    let variables = &scope.values;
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
    scope.mask_names(manifest, written);
}

fn is_disabled(object: &Value) -> bool {
    [object.label(SWITCH), object.annotation(SWITCH)].contains(&Some("disabled"))
}
