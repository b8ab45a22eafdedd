//! The patterns of `--ignore`.

use super::Id;
use crate::Error;
use pattern::Pattern;
use serde::{Deserialize, Serialize};
use std::str::FromStr;

/// Objects or fields that are left out of a comparison, written as `KIND[/[NAMESPACE/]NAME][:FIELD]`.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(try_from = "String", into = "String")]
pub struct Ignore {
    text: String,
    kind: Pattern,
    namespace: Pattern,
    name: Pattern,
    field: Option<Pattern>,
}

impl Ignore {
    pub(crate) fn selects(&self, id: &Id) -> bool {
        self.kind.matches(&id.kind.to_lowercase())
            && self.namespace.matches(&id.namespace)
            && self.name.matches(&id.name)
    }

    pub(super) fn covers_object(&self) -> bool {
        self.field.is_none()
    }

    /// Returns whether the pattern matches a path. The caller tries its parents, because a key can contain dots.
    pub(super) fn covers_field(&self, path: &str) -> bool {
        self.field.as_ref().is_some_and(|field| field.matches(path))
    }
}

impl FromStr for Ignore {
    type Err = Error;

    fn from_str(text: &str) -> Result<Ignore, Error> {
        let invalid =
            || Error::Expected("KIND[/[NAMESPACE/]NAME][:FIELD], such as Secret/tls-* or '*:status.attempts'");
        let pattern = |text: &str| pattern::parse(text).ok().filter(|_| !matches!(text, "" | ".")).ok_or_else(invalid);
        let (object, field) = text.split_once(':').map_or((text, None), |(object, field)| (object, Some(field)));
        let (kind, namespace, name) = match object.split('/').collect::<Vec<_>>()[..] {
            [kind, ..] if kind.contains('.') => return Err(invalid()),
            [kind] => (kind, "*", "*"),
            [kind, name] => (kind, "*", name),
            [kind, namespace, name] => (kind, namespace, name),
            _ => return Err(invalid()),
        };
        Ok(Ignore {
            text: text.to_owned(),
            kind: pattern(&kind.to_lowercase())?,
            namespace: pattern(namespace)?,
            name: pattern(name)?,
            field: field.map(|field| pattern(&format!(".{}", field.trim_start_matches('.')))).transpose()?,
        })
    }
}

impl TryFrom<String> for Ignore {
    type Error = Error;

    fn try_from(text: String) -> Result<Ignore, Error> {
        text.parse()
    }
}

impl From<Ignore> for String {
    fn from(ignore: Ignore) -> String {
        ignore.text
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_field_covers_its_children_but_not_longer_names() {
        let uuid = "00000000-0000-4000-8000-000000000000";
        let object = serde_json::json!({"metadata": {}, "data": {"app": {"a": uuid}, "app.conf": uuid, "apps": uuid}});
        for (pattern, expected) in [
            ("*:data.app", &[".data.app.conf", ".data.apps"][..]),
            ("*:data.app.conf", &[".data.app.a", ".data.apps"]),
            ("*:data.app.*", &[".data.apps"]),
            ("*:data", &[]),
        ] {
            let rules = crate::state::Rules { ignore: vec![pattern.parse().unwrap()], ..Default::default() };
            let reduced = rules.reduce(object.clone()).unwrap();
            assert_eq!(Vec::from_iter(reduced.fields.keys()), expected, "{pattern}");
            assert_eq!(Vec::from_iter(reduced.digests.keys()), expected, "{pattern}");
        }
    }

    #[test]
    fn a_negated_class_keeps_what_it_names() {
        let ignore: Ignore = "*:status.[^c]*".parse().unwrap();
        assert_eq!([".status.count", ".status.time"].map(|path| ignore.covers_field(path)), [false, true]);
    }

    #[test]
    fn malformed_patterns_are_rejected() {
        for text in ["", "status.count", "Secret:", "Secret/", "a/b/c/d", "Secret/["] {
            assert!(text.parse::<Ignore>().is_err(), "{text}");
        }
    }
}
