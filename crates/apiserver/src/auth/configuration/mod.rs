//! The AuthenticationConfiguration of `--authentication-config`: JWT issuers, and rules for anonymous requests.

mod expression;
pub(crate) mod file;
mod mapping;
mod variables;

use super::jose::ALGORITHMS;
use super::{Oidc, OidcOptions, UserInfo};
use crate::api::generated::Clock;
use crate::api::webhooks::WebhookClient;
use file::{Anonymous, File, Issuer};
use mapping::Mapping;
use std::collections::HashSet;
use std::sync::Arc;

/// A validated configuration.
pub struct Configuration {
    issuers: Vec<Entry>,
    anonymous: Option<Anonymous>,
}

/// An entry of `jwt`.
struct Entry {
    /// The issuer and the groups claim, which determine the verifier.
    source: (Issuer, String),
    verifier: Arc<Oidc>,
    mapping: Mapping,
}

/// An error in a configuration.
#[derive(Debug, thiserror::Error)]
#[error("{field}: {why}")]
pub struct Invalid {
    field: String,
    why: String,
}

impl Invalid {
    fn new(field: &str, why: impl Into<String>) -> Self {
        Invalid { field: field.to_owned(), why: why.into() }
    }

    fn within(self, parent: &str) -> Self {
        Invalid { field: format!("{parent}.{}", self.field), ..self }
    }
}

impl Configuration {
    /// Validates a file and compiles its expressions. `reserved` are the issuers of service account tokens.
    pub fn new(file: File, reserved: &[String], client: &Arc<WebhookClient>, clock: &Clock) -> Result<Self, Invalid> {
        if file.anonymous.as_ref().is_some_and(|it| !it.enabled && !it.conditions.is_empty()) {
            return Err(Invalid::new(
                "anonymous.conditions",
                "enabled should be set to true when conditions are defined",
            ));
        }
        let mut taken: HashSet<String> = reserved.iter().cloned().collect();
        let mut issuers = Vec::new();
        for (index, jwt) in file.jwt.into_iter().enumerate() {
            let at = |error: Invalid| error.within(&format!("jwt[{index}]"));
            if !taken.insert(jwt.issuer.url.clone()) {
                return Err(at(Invalid::new(
                    "issuer.url",
                    "another entry or --service-account-issuer has this issuer",
                )));
            }
            let mapping = Mapping::new(&jwt).map_err(at)?;
            let source = (jwt.issuer.clone(), jwt.claim_mappings.groups.claim.clone());
            let verifier = verifier(jwt.issuer, jwt.claim_mappings.groups.claim, client, clock);
            let verifier = Arc::new(verifier.map_err(|error| at(error.within("issuer")))?);
            issuers.push(Entry { source, verifier, mapping });
        }
        Ok(Configuration { issuers, anonymous: file.anonymous })
    }

    /// Prepares to replace `previous`. An unchanged issuer keeps its cached keys, because it may be unreachable now.
    pub(super) fn take_over(&mut self, previous: &Configuration) -> Result<(), Invalid> {
        if previous.anonymous.is_some() && self.anonymous.is_none() {
            return Err(Invalid::new("anonymous", "removing this field requires a restart"));
        }
        for entry in &mut self.issuers {
            if let Some(known) = previous.issuers.iter().find(|known| known.source == entry.source) {
                entry.verifier = known.verifier.clone();
            }
        }
        Ok(())
    }

    /// Returns the user of a token or why it is rejected; `None` if the token is from none of the issuers.
    pub(super) async fn authenticate(&self, token: &str) -> Option<Result<UserInfo, String>> {
        for Entry { verifier, mapping, .. } in &self.issuers {
            if let Some(claims) = verifier.claims(token).await {
                return Some(claims.and_then(|claims| mapping.user(&claims)));
            }
        }
        None
    }

    /// Returns whether the configuration lets a request without credentials have a path.
    pub(super) fn admits_anonymous(&self, path: &str) -> bool {
        self.anonymous.as_ref().is_none_or(|Anonymous { enabled, conditions }| {
            *enabled && (conditions.is_empty() || conditions.iter().any(|condition| condition.path == path))
        })
    }
}

fn verifier(issuer: Issuer, groups_claim: String, client: &Arc<WebhookClient>, clock: &Clock) -> Result<Oidc, Invalid> {
    check_url("url", &issuer.url)?;
    let discovery = Some(issuer.discovery_url).filter(|url| !url.is_empty());
    if let Some(url) = &discovery {
        check_url("discoveryURL", url)?;
        if url.trim_end_matches('/') == issuer.url.trim_end_matches('/') {
            return Err(Invalid::new("discoveryURL", "must be different from url"));
        }
    }
    let distinct: HashSet<&String> = issuer.audiences.iter().filter(|audience| !audience.is_empty()).collect();
    let Some((first, others)) = issuer.audiences.split_first().filter(|_| distinct.len() == issuer.audiences.len())
    else {
        return Err(Invalid::new("audiences", "at least one audience is required, and none may be empty or repeated"));
    };
    if issuer.audience_match_policy != "MatchAny" && !(issuer.audience_match_policy.is_empty() && others.is_empty()) {
        return Err(Invalid::new("audienceMatchPolicy", "must be MatchAny, or empty for a single audience"));
    }
    if !issuer.certificate_authority.is_empty() {
        let trust = tls_trust::Trust::from_pem(issuer.certificate_authority.as_bytes());
        trust.map_err(|error| Invalid::new("certificateAuthority", error.to_string()))?;
    }
    let options = OidcOptions {
        issuer: issuer.url,
        client_id: first.clone(),
        groups_claim,
        authorities: issuer.certificate_authority,
        algorithms: ALGORITHMS.map(str::to_owned).into(),
        ..OidcOptions::default()
    };
    let verifier = Oidc::new(options, client.clone(), clock.clone()).map_err(|why| Invalid::new("url", why))?;
    Ok(verifier.extended(others.to_vec(), discovery))
}

fn check_url(field: &str, text: &str) -> Result<(), Invalid> {
    let is_plain = |url: &url::Url| {
        url.scheme() == "https"
            && url.username().is_empty()
            && url.password().or(url.query()).or(url.fragment()).is_none()
    };
    let valid = url::Url::parse(text).ok().filter(is_plain);
    valid
        .map(drop)
        .ok_or_else(|| Invalid::new(field, "must be an https URL without credentials, a query or a fragment"))
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    fn configuration(audience: &str, anonymous: Option<bool>) -> Configuration {
        let issuer = json!({"url": "https://id.example.com", "audiences": [audience]});
        let jwt = json!({"issuer": issuer, "claimMappings": {"username": {"claim": "sub", "prefix": ""}}});
        let file = json!({"jwt": [jwt], "anonymous": anonymous.map(|enabled| json!({"enabled": enabled}))});
        let client = Arc::new(WebhookClient::new(Arc::new(store::Embedded::in_memory(store::Options::default()))));
        let clock: Clock = Arc::new(|| jiff::Timestamp::UNIX_EPOCH);
        Configuration::new(serde_json::from_value(file).unwrap(), &[], &client, &clock).unwrap()
    }

    #[tokio::test]
    async fn a_reload_keeps_cached_keys_and_the_limits_of_anonymous_requests() {
        let previous = configuration("a", Some(false));
        assert!(configuration("a", None).take_over(&previous).is_err());
        for (audience, keeps_keys) in [("a", true), ("b", false)] {
            let mut next = configuration(audience, Some(true));
            next.take_over(&previous).unwrap();
            assert_eq!(Arc::ptr_eq(&next.issuers[0].verifier, &previous.issuers[0].verifier), keeps_keys);
        }
    }
}
