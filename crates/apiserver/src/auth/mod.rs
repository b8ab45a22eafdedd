//! Authentication with client certificates and tokens, impersonation, and authorization.

pub(crate) mod authorize;
pub(crate) mod bootstrap_token;
mod certificate;
mod certificate_request;
pub(crate) mod configuration;
mod followed;
pub mod impersonation;
mod issued_certificates;
mod jose;
pub(crate) mod node;
mod oidc;
pub(crate) mod rbac;
pub(crate) mod request;
mod service_accounts;
pub(crate) mod token_webhook;
mod tokens;

pub(crate) use certificate::requested_subject;
pub use certificate::{Certified, Subject, user_of_certificate};
pub use certificate_request::{check_request, request_der};
pub(crate) use issued_certificates::check_certificates;
pub use oidc::{Oidc, OidcOptions};
pub use service_accounts::{Bound, Claims, KeyError, ServiceAccounts, SigningKey, TokenOptions, VerifyingKey};
pub use tokens::{StaticTokens, TokenFileError};

use std::collections::BTreeMap;
use std::sync::Arc;

/// The name of a user that gave no credentials.
pub const ANONYMOUS: &str = "system:anonymous";
/// The group of users that gave credentials.
pub const AUTHENTICATED: &str = "system:authenticated";
/// The group of users that gave none.
pub const UNAUTHENTICATED: &str = "system:unauthenticated";
/// The group that may do everything.
pub const MASTERS: &str = "system:masters";

/// The groups of a service account in a namespace.
pub fn service_account_groups(namespace: &str) -> Vec<String> {
    vec!["system:serviceaccounts".to_owned(), format!("system:serviceaccounts:{namespace}")]
}

/// The user behind a request.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct UserInfo {
    /// The name.
    pub name: String,
    /// A name that stays when the user is renamed; often empty.
    pub uid: String,
    /// The groups, `system:authenticated` included.
    pub groups: Vec<String>,
    /// Additional attributes from the authenticator, such as a credential ID.
    pub extra: BTreeMap<String, Vec<String>>,
}

impl UserInfo {
    /// Returns the user of a request without credentials.
    pub fn anonymous() -> Self {
        UserInfo { name: ANONYMOUS.to_owned(), groups: vec![UNAUTHENTICATED.to_owned()], ..UserInfo::default() }
    }

    /// The server itself.
    pub(crate) fn server() -> Self {
        let groups = vec![MASTERS.to_owned(), AUTHENTICATED.to_owned()];
        UserInfo { name: "system:apiserver".to_owned(), groups, ..UserInfo::default() }
    }

    /// The user as Go prints one: `&{NAME UID [GROUPS] map[EXTRA]}`.
    pub(crate) fn go_text(&self) -> String {
        let extra: Vec<String> =
            self.extra.iter().map(|(key, values)| format!("{key}:[{}]", values.join(" "))).collect();
        format!("&{{{} {} [{}] map[{}]}}", self.name, self.uid, self.groups.join(" "), extra.join(" "))
    }

    /// Whether the user is in `group`.
    pub fn in_group(&self, group: &str) -> bool {
        self.groups.iter().any(|g| g == group)
    }

    /// The user as one that gave credentials.
    pub fn authenticated(mut self) -> Self {
        if !self.in_group(AUTHENTICATED) {
            self.groups.push(AUTHENTICATED.to_owned());
        }
        self
    }
}

/// All tokens that the server accepts.
#[derive(Debug, Default)]
pub struct Tokens {
    /// The tokens of `--token-auth-file`.
    pub fixed: StaticTokens,
    /// Those of service accounts.
    pub accounts: Option<ServiceAccounts>,
    /// Those of an OpenID Connect issuer.
    pub oidc: Option<Oidc>,
    /// The audiences that the server itself is.
    pub audiences: Vec<String>,
}

/// The user of a token.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Found {
    /// The user.
    pub user: UserInfo,
    /// The requested audiences for which the token is valid.
    pub audiences: Vec<String>,
}

impl Tokens {
    /// Returns the user of a token, or why it is invalid. Empty `audiences` mean the server's own.
    pub async fn authenticate(&self, token: &str, audiences: &[String]) -> Result<Found, String> {
        let wanted = if audiences.is_empty() { &self.audiences } else { audiences };
        // Static tokens, bootstrap tokens and those of JWT issuers are valid only for the server.
        let shared = self.shared(wanted);
        let is_for_server = wanted.is_empty() || !shared.is_empty();
        let mut user = self.fixed.find(token);
        if user.is_none()
            && let Some(store) = self.fixed.bootstrap_store()
            && let Some((id, secret)) = bootstrap_token::split(token)
        {
            // The reason is only logged, because a TokenReview would show which tokens exist.
            let found = Box::pin(bootstrap_token::authenticate(store, id, secret)).await;
            user = found.inspect_err(|why| log_rejection(&format!("bootstrap token {id}: {why}"))).ok();
        }
        if let Some(user) = user {
            return if is_for_server { Ok(Found { user, audiences: shared }) } else { Err(INVALID.to_owned()) };
        }
        let mut errors = vec![INVALID.to_owned()];
        if let Some(accounts) = &self.accounts {
            match accounts.authenticate(token, wanted, &self.audiences).await {
                Some(Ok((user, audiences))) => return Ok(Found { user, audiences }),
                Some(Err(why)) => errors.push(why),
                None => {}
            }
        }
        if let Some(oidc) = self.oidc.as_ref().filter(|_| is_for_server) {
            // Boxed to keep the future of other requests small.
            match Box::pin(oidc.authenticate(token)).await {
                Some(Ok(user)) => return Ok(Found { user, audiences: shared }),
                Some(Err(why)) => errors.push(why),
                None => {}
            }
        }
        if let Some(configuration) = self.fixed.configuration().filter(|_| is_for_server) {
            match Box::pin(configuration.authenticate(token)).await {
                Some(Ok(user)) => return Ok(Found { user, audiences: shared }),
                Some(Err(why)) => errors.push(why),
                None => {}
            }
        }
        if let Some(webhook) = self.fixed.webhook() {
            match Box::pin(webhook.authenticate(token, wanted, &self.audiences)).await {
                Ok(Some(found)) => return Ok(found),
                Ok(None) => {}
                Err(why) => errors.push(why),
            }
        }
        Err(object::field::aggregate(&errors))
    }

    /// Returns the requested audiences that are the server's own. Tokens without audiences are valid for these.
    fn shared(&self, wanted: &[String]) -> Vec<String> {
        wanted.iter().filter(|a| self.audiences.contains(a)).cloned().collect()
    }
}

/// Upstream's message for an unknown token.
const INVALID: &str = "invalid bearer token";

/// Finds the user behind a request.
#[derive(Debug, Default)]
pub struct Authenticator {
    /// The tokens that are accepted.
    pub tokens: Arc<Tokens>,
    /// Whether requests without credentials are accepted as `system:anonymous`.
    pub anonymous: bool,
}

impl Authenticator {
    /// Like [`Authenticator::authenticate`], and also applies the rules of an authentication configuration for anonymous
    /// requests, which depend on the path.
    pub(crate) async fn authenticate_request(
        &self,
        certified: Option<&UserInfo>,
        parts: &http::request::Parts,
    ) -> Option<UserInfo> {
        let user = self.authenticate(certified, &parts.headers).await?;
        let is_closed = || self.tokens.fixed.configuration().is_some_and(|it| !it.admits_anonymous(parts.uri.path()));
        let has_token = parts.headers.get(http::header::AUTHORIZATION).and_then(bearer).is_some();
        (has_token || certified.is_some() || !is_closed()).then_some(user)
    }

    /// Returns the user, or `None` if the credentials are invalid, or are missing while anonymous requests are
    /// disabled.
    ///
    /// `certified` is the user of the connection's client certificate. As upstream, it takes precedence over a token.
    pub async fn authenticate(&self, certified: Option<&UserInfo>, headers: &http::HeaderMap) -> Option<UserInfo> {
        if let Some(user) = certified {
            return Some(user.clone());
        }
        match headers.get(http::header::AUTHORIZATION).map(bearer) {
            Some(Some(token)) => match self.tokens.authenticate(token, &[]).await {
                // As upstream, an issuer can withhold the permissions of authenticated users.
                Ok(Found { user, .. }) if user.name == ANONYMOUS || user.in_group(UNAUTHENTICATED) => Some(user),
                Ok(found) => Some(found.user.authenticated()),
                Err(why) => {
                    log_rejection(&why);
                    None
                }
            },
            _ => self.anonymous.then(UserInfo::anonymous),
        }
    }
}

/// Logs why a token was rejected. Anyone can cause this, so only a few rejections per second are warnings.
fn log_rejection(reason: &str) {
    const WARNINGS_PER_SECOND: u64 = 10;
    static WINDOW: parking_lot::Mutex<(i64, u64)> = parking_lot::Mutex::new((0, 0));
    let now = clock::now().as_second();
    let count = {
        let mut window = WINDOW.lock();
        *window = (now, if window.0 == now { window.1 + 1 } else { 1 });
        window.1
    };
    let reason = &reason[..reason.floor_char_boundary(1024)];
    if count <= WARNINGS_PER_SECOND {
        tracing::warn!(reason, "rejected a bearer token");
    } else {
        tracing::debug!(reason, "rejected a bearer token");
    }
}

/// The token of `Authorization: Bearer TOKEN`; other schemes and an empty token are no credentials.
fn bearer(value: &http::HeaderValue) -> Option<&str> {
    let mut words = value.to_str().ok()?.trim().split(' ');
    let scheme = words.next()?;
    let token = words.next()?;
    (scheme.eq_ignore_ascii_case("bearer") && !token.is_empty()).then_some(token)
}

#[cfg(test)]
mod tests {
    use super::*;
    use http::{HeaderMap, HeaderValue, header::AUTHORIZATION};

    fn with_header(value: &'static str) -> HeaderMap {
        HeaderMap::from_iter([(AUTHORIZATION, HeaderValue::from_static(value))])
    }

    #[tokio::test]
    async fn only_valid_tokens_authenticate() {
        let tokens = StaticTokens::parse("secret,alice,u1,\"dev,ops\"\n", "tokens.csv").unwrap();
        let tokens = Tokens { fixed: tokens, ..Tokens::default() };
        let authenticator = Authenticator { tokens: Arc::new(tokens), anonymous: true };
        let alice = authenticator.authenticate(None, &with_header("Bearer secret")).await.unwrap();
        assert_eq!((alice.name.as_str(), alice.uid.as_str()), ("alice", "u1"));
        assert_eq!(alice.groups, ["dev", "ops", AUTHENTICATED]);
        assert_eq!(authenticator.authenticate(None, &with_header("Bearer wrong")).await, None);
        assert_eq!(authenticator.authenticate(None, &HeaderMap::new()).await, Some(UserInfo::anonymous()));
        assert_eq!(authenticator.authenticate(None, &with_header("Basic x")).await, Some(UserInfo::anonymous()));
    }

    #[tokio::test]
    async fn credentials_are_required_without_anonymous_access() {
        assert_eq!(Authenticator::default().authenticate(None, &HeaderMap::new()).await, None);
    }
}
