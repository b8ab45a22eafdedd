//! Selectors, regular expressions and lists of allowed or denied values.

use kinds::read::Read;
use object::Value;
use object::selector::Labels;
use parking_lot::RwLock;
use regexp::Regexp;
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

/// Returns whether a value holds a label selector with at least one requirement.
pub fn has_selector(value: &Value) -> bool {
    !value.members("matchLabels").is_empty() || !value.list("matchExpressions").is_empty()
}

/// Returns whether `{allowed, allowedRegex}` matches a value.
pub fn is_allowed(list: &Value, value: &str) -> Result<bool, String> {
    is_listed(list.list("allowed"), list.text("allowedRegex"), value)
}

/// Returns whether `{denied, deniedRegex}` matches a value.
pub fn is_denied(list: &Value, value: &str) -> Result<bool, String> {
    is_listed(list.list("denied"), list.text("deniedRegex"), value)
}

/// Returns whether `{exact, exp, negate}` matches a value.
pub fn matches(matcher: &Value, value: &str) -> Result<bool, String> {
    Ok(is_listed(matcher.list("exact"), matcher.text("exp"), value)? != matcher.flag("negate"))
}

fn is_listed(exact: &[Value], pattern: &str, value: &str) -> Result<bool, String> {
    Ok(exact.iter().any(|item| item.as_str() == Some(value)) || !pattern.is_empty() && regex(pattern)?.is_match(value))
}

/// Describes `{exact, exp, negate}` for a message.
pub fn describe(matcher: &Value) -> String {
    let not = if matcher.flag("negate") { "not " } else { "" };
    let parts = [("exact", matcher.strings("exact").join(", ")), ("exp", matcher.text("exp").to_owned())];
    let parts = parts.iter().filter(|(_, text)| !text.is_empty()).map(|(key, text)| format!("{not}{key}: {text}"));
    parts.collect::<Vec<_>>().join("; ")
}

/// Describes `{allowed, allowedRegex}` and an inline label selector for a message.
pub fn describe_allowed(list: &Value) -> String {
    let (exact, pattern) = (list.strings("allowed").join(", "), list.text("allowedRegex"));
    alternatives([
        (!exact.is_empty()).then(|| format!("use one from the following list ({exact})")),
        (!pattern.is_empty()).then(|| format!("use one matching the following regex ({pattern})")),
        has_selector(list).then(|| "matching the label selector defined in the Tenant".to_owned()),
    ])
}

/// Describes `{denied, deniedRegex}` for a message.
pub fn describe_denied(list: &Value) -> String {
    let (exact, pattern) = (list.strings("denied").join(", "), list.text("deniedRegex"));
    let denied = alternatives([
        (!exact.is_empty()).then(|| format!("one of the following ({exact})")),
        (!pattern.is_empty()).then(|| format!("matching the regex {pattern}")),
    ]);
    format!("Forbidden are {denied}")
}

fn alternatives<const N: usize>(parts: [Option<String>; N]) -> String {
    parts.into_iter().flatten().collect::<Vec<_>>().join(" or ")
}

/// Returns whether a pattern in which `*` stands for any text matches a value.
pub fn glob(pattern: &str, value: &str) -> bool {
    let Some((prefix, rest)) = pattern.split_once('*') else { return pattern == value };
    let (middle, suffix) = rest.rsplit_once('*').unwrap_or(("", rest));
    let inner = value.strip_prefix(prefix).and_then(|value| value.strip_suffix(suffix));
    inner.and_then(|inner| middle.split('*').try_fold(inner, |text, part| Some(text.split_once(part)?.1))).is_some()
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
            assert_eq!(glob(pattern, value), expected, "{pattern} {value}");
            assert_eq!(key_pattern(pattern).unwrap().is_match(value), expected, "{pattern} {value}");
        }
    }
}
