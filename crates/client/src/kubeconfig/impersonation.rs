//! The identity that requests impersonate.

use super::ConfigError;
use http::{HeaderMap, HeaderName, HeaderValue};
use percent_encoding::{NON_ALPHANUMERIC, utf8_percent_encode};
use std::collections::BTreeMap;

/// A kubeconfig's `as`, `as-uid`, `as-groups` and `as-user-extra`. The default disables impersonation.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Impersonation {
    /// The user name.
    pub user: String,
    /// The user's UID.
    pub uid: String,
    /// The user's groups.
    pub groups: Vec<String>,
    /// Extra attributes, such as scopes.
    pub extra: BTreeMap<String, Vec<String>>,
}

impl Impersonation {
    /// Returns the request headers. An identity that cannot be sent is an error: omitting it would grant the
    /// permissions of the underlying credential.
    pub fn headers(&self) -> Result<HeaderMap, ConfigError> {
        if self.user.is_empty() && *self != Self::default() {
            return Err(ConfigError::invalid("impersonating groups, a UID or extra attributes requires a user (as)"));
        }
        let single = [("user", &self.user), ("uid", &self.uid)].into_iter().filter(|(_, value)| !value.is_empty());
        let fixed = single.chain(self.groups.iter().map(|group| ("group", group)));
        let extra = self.extra.iter().flat_map(|(key, values)| {
            values.iter().map(move |value| (format!("extra-{}", utf8_percent_encode(key, NON_ALPHANUMERIC)), value))
        });
        let header = |(name, value): (String, &String)| {
            let header = HeaderName::try_from(format!("impersonate-{name}"))
                .ok()
                .zip(HeaderValue::from_bytes(value.as_bytes()).ok());
            let header = header.filter(|_| name != "user" || !value.trim().is_empty());
            header.ok_or_else(|| ConfigError::Invalid(format!("cannot impersonate {name} {value:?}")))
        };
        fixed.map(|(name, value)| (name.to_owned(), value)).chain(extra).map(header).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_need_not_be_ascii() {
        let identity =
            Impersonation { user: "zoë".into(), groups: vec!["équipe".into()], ..Impersonation::default() };
        let headers = identity.headers().unwrap();
        assert_eq!(headers["impersonate-user"].as_bytes(), "zoë".as_bytes());
        assert_eq!(headers["impersonate-group"].as_bytes(), "équipe".as_bytes());
    }
}
