//! Selectors, regular expressions and lists of allowed or denied values.

use object::selector::Labels;
use object::{Value, map};
use parking_lot::RwLock;
use regexp::Regexp;
use runtime::internal::typed::Raw;
use serde::Deserialize;
use std::collections::HashMap;
use std::sync::LazyLock;

/// The number of compiled expressions at which the cache is cleared.
const MAX_COMPILED: usize = 4096;

/// Compiles a regular expression, or returns it from a cache.
pub fn regex(pattern: &str) -> Result<Regexp, String> {
    static COMPILED: LazyLock<RwLock<HashMap<String, Regexp>>> = LazyLock::new(RwLock::default);
    if let Some(known) = COMPILED.read().get(pattern) {
        return Ok(known.clone());
    }
    let regex = Regexp::new(pattern).map_err(|error| error.to_string())?;
    let mut compiled = COMPILED.write();
    if compiled.len() >= MAX_COMPILED {
        compiled.clear();
    }
    compiled.insert(pattern.to_owned(), regex.clone());
    Ok(regex)
}

/// Returns whether a label selector matches an object. An absent selector matches everything.
pub fn selects(selector: &Value, object: &Value) -> Result<bool, String> {
    Ok(Labels::from_object(selector)?.matches_object(object))
}

/// A label selector, or why it is invalid. The default matches everything.
#[derive(Deserialize)]
#[serde(from = "Raw")]
pub struct Selector(pub Result<Labels, String>);

impl Default for Selector {
    fn default() -> Self {
        Selector(Ok(Labels::default()))
    }
}

impl From<Raw> for Selector {
    fn from(selector: Raw) -> Self {
        Selector(Labels::from_object(&selector))
    }
}

impl Selector {
    pub fn matches(&self, object: &Value) -> Result<bool, String> {
        Ok(self.0.as_ref().map_err(String::clone)?.matches_object(object))
    }
}

/// The allowed names. A list of classes may also have a default and a label selector.
#[derive(Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct Allowed {
    allowed: Option<Vec<String>>,
    allowed_regex: Option<String>,
    pub default: String,
    match_labels: Raw,
    match_expressions: Raw,
}

impl Allowed {
    pub fn names(&self) -> &[String] {
        self.allowed.as_deref().unwrap_or_default()
    }

    pub fn pattern(&self) -> &str {
        self.allowed_regex.as_deref().unwrap_or_default()
    }

    /// Returns whether there is a list or a pattern, even an empty one.
    pub fn restricts_names(&self) -> bool {
        self.allowed.is_some() || self.allowed_regex.is_some()
    }

    pub fn contains(&self, name: &str) -> Result<bool, String> {
        is_listed(self.names(), self.pattern(), name)
    }

    pub fn selector(&self) -> Selector {
        let (labels, expressions) = (self.match_labels.0.clone(), self.match_expressions.0.clone());
        Raw(map! { "matchLabels" => labels, "matchExpressions" => expressions }.into()).into()
    }

    pub fn has_selector(&self) -> bool {
        !self.selector().0.is_ok_and(|labels| labels.is_empty())
    }
}

impl std::fmt::Display for Allowed {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let (exact, pattern) = (self.names().join(", "), self.pattern());
        f.write_str(&alternatives([
            (!exact.is_empty()).then(|| format!("use one from the following list ({exact})")),
            (!pattern.is_empty()).then(|| format!("use one matching the following regex ({pattern})")),
            self.has_selector().then(|| "matching the label selector defined in the Tenant".to_owned()),
        ]))
    }
}

/// The forbidden keys.
#[derive(Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct Denied {
    denied: Vec<String>,
    pub denied_regex: String,
}

impl Denied {
    pub fn contains(&self, key: &str) -> Result<bool, String> {
        is_listed(&self.denied, &self.denied_regex, key)
    }
}

impl std::fmt::Display for Denied {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let (exact, pattern) = (self.denied.join(", "), &self.denied_regex);
        let denied = alternatives([
            (!exact.is_empty()).then(|| format!("one of the following ({exact})")),
            (!pattern.is_empty()).then(|| format!("matching the regex {pattern}")),
        ]);
        write!(f, "Forbidden are {denied}")
    }
}

/// The values that an entry of a rule applies to.
#[derive(Default, Deserialize)]
#[serde(default)]
pub struct Matcher {
    pub exact: Vec<String>,
    pub exp: String,
    pub negate: bool,
    /// For an image, the allowed pull policies.
    pub policy: Vec<String>,
}

impl Matcher {
    pub fn matches(&self, value: &str) -> Result<bool, String> {
        Ok(is_listed(&self.exact, &self.exp, value)? != self.negate)
    }
}

impl std::fmt::Display for Matcher {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let not = if self.negate { "not " } else { "" };
        let parts = [("exact", self.exact.join(", ")), ("exp", self.exp.clone())];
        let parts = parts.iter().filter(|(_, text)| !text.is_empty()).map(|(key, text)| format!("{not}{key}: {text}"));
        f.write_str(&parts.collect::<Vec<_>>().join("; "))
    }
}

fn is_listed(exact: &[String], pattern: &str, value: &str) -> Result<bool, String> {
    Ok(exact.iter().any(|item| item == value) || !pattern.is_empty() && regex(pattern)?.is_match(value))
}

fn alternatives<const N: usize>(parts: [Option<String>; N]) -> String {
    parts.into_iter().flatten().collect::<Vec<_>>().join(" or ")
}

/// Compiles the key pattern of a metadata rule: an anchored expression in which a bare `*` stands for any text.
pub fn key_pattern(key: &str) -> Result<Regexp, String> {
    regex(&format!("^(?:{})$", key.trim().replace(".*", "*").replace('*', ".*")))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn wildcards_match_any_text() {
        for (pattern, value, expected) in [
            ("*", "", true),
            ("*Set", "DaemonSet", true),
            ("a*b*c", "a-b-c", true),
            ("a*a", "a", false),
            ("a", "ab", false),
        ] {
            assert_eq!(object::internal::wildcard::matches(pattern, value), expected, "{pattern} {value}");
            assert_eq!(key_pattern(pattern).unwrap().is_match(value), expected, "{pattern} {value}");
        }
    }
}
