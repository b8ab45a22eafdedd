//! Authentication by a remote service that responds to TokenReviews.

use super::authorize::ReviewClient;
use super::authorize::webhook::call;
use super::{Found, UserInfo};
use kinds::read::Read;
use object::{Value, json, map};
use parking_lot::Mutex;
use serde::Deserialize;
use std::collections::{BTreeMap, HashMap};
use std::time::Duration;
use tokio::time::Instant;

/// The maximum number of cached responses.
const CACHE_SIZE: usize = 8192;

/// Responses and their times, by the SHA-256 of the review.
type Cache = HashMap<[u8; 32], (Option<Found>, Instant)>;

/// Authenticates tokens with a webhook. A failed call accepts nothing and is not cached.
pub struct TokenWebhook {
    client: Box<dyn ReviewClient>,
    /// The version of TokenReview to send.
    version: String,
    ttl: Duration,
    cache: Mutex<Cache>,
}

impl TokenWebhook {
    /// Creates a webhook whose responses are cached for `ttl`.
    pub fn new(client: impl ReviewClient, version: &str, ttl: Duration) -> Self {
        TokenWebhook { client: Box::new(client), version: version.to_owned(), ttl, cache: Mutex::default() }
    }

    /// Returns the user of a token that is valid for one of the `wanted` audiences. `own` are those of the server.
    pub(super) async fn authenticate(
        &self,
        token: &str,
        wanted: &[String],
        own: &[String],
    ) -> Result<Option<Found>, String> {
        let review = json::to_string(&Value::from(map! {
            "apiVersion" => format!("authentication.k8s.io/{}", self.version), "kind" => "TokenReview",
            "metadata" => crate::api::generated::empty_metadata(),
            "spec" => map! { "token" => token, "audiences" => wanted.to_vec() },
        }));
        let key = super::tokens::digest(&review);
        if let Some((found, _)) = self.cache.lock().get(&key).filter(|(_, since)| since.elapsed() < self.ttl) {
            return Ok(found.clone());
        }
        let response = call(&*self.client, review.into(), "authentication").await?;
        let found = interpret(response.sub("status"), wanted, own)?;
        let mut cache = self.cache.lock();
        if cache.len() >= CACHE_SIZE {
            // Anyone can send unknown tokens, which must not displace those of users.
            let is_useful = |(found, since): &(Option<Found>, Instant)| found.is_some() && since.elapsed() < self.ttl;
            *cache = cache.drain().filter(|(_, entry)| is_useful(entry)).take(CACHE_SIZE / 2).collect();
        }
        cache.insert(key, (found.clone(), Instant::now()));
        Ok(found)
    }
}

/// The status of a TokenReview. As upstream, a field of another type makes the response invalid.
#[derive(Default, Deserialize)]
struct Status {
    authenticated: Option<bool>,
    audiences: Option<Vec<String>>,
    error: Option<String>,
    user: Option<User>,
}

#[derive(Default, Deserialize)]
struct User {
    username: Option<String>,
    uid: Option<String>,
    groups: Option<Vec<String>>,
    extra: Option<BTreeMap<String, Option<Vec<String>>>>,
}

fn interpret(status: &Value, wanted: &[String], own: &[String]) -> Result<Option<Found>, String> {
    let status = serde_json::from_slice::<Option<Status>>(&json::to_vec(status));
    let status = status.map_err(|error| format!("invalid response: {error}"))?.unwrap_or_default();
    // A webhook that names no audience vouches for the server's own.
    let valid = status.audiences.as_deref().filter(|named| !named.is_empty()).unwrap_or(own);
    let audiences: Vec<String> = wanted.iter().filter(|audience| valid.contains(audience)).cloned().collect();
    if status.authenticated != Some(true) {
        return status.error.filter(|error| !error.is_empty()).map_or(Ok(None), Err);
    }
    let user = status.user.unwrap_or_default();
    let user = UserInfo {
        name: user.username.unwrap_or_default(),
        uid: user.uid.unwrap_or_default(),
        groups: user.groups.unwrap_or_default(),
        extra: user.extra.into_iter().flatten().map(|(key, values)| (key, values.unwrap_or_default())).collect(),
    };
    Ok((wanted.is_empty() || !audiences.is_empty()).then_some(Found { user, audiences }))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_token_must_be_authenticated_for_a_wanted_audience() {
        for (status, wanted, expected) in [
            ("{authenticated: true, user: {username: a}}", "server", Ok(Some("a"))),
            ("{authenticated: true, user: {username: a}}", "vault", Ok(None)),
            ("{authenticated: true, user: {username: a}, audiences: [vault]}", "vault", Ok(Some("a"))),
            ("{authenticated: true, user: {username: a}, audiences: [vault]}", "server", Ok(None)),
            ("{user: {username: a}}", "server", Ok(None)),
            ("{error: expired}", "server", Err("expired")),
        ] {
            let found = interpret(
                &object::yaml::parse(status.as_bytes()).unwrap(),
                &[wanted.to_owned()],
                &["server".to_owned()],
            );
            let name =
                found.as_ref().map(|found| found.as_ref().map(|it| it.user.name.as_str())).map_err(String::as_str);
            assert_eq!(name, expected, "{status} for {wanted}");
        }
    }

    #[test]
    fn a_field_of_another_type_makes_a_response_invalid() {
        for field in ["audiences: vault", "audiences: [1]", "user: {username: a, groups: b}"] {
            let status = object::yaml::parse(format!("{{authenticated: true, {field}}}").as_bytes()).unwrap();
            assert!(interpret(&status, &[], &[]).is_err(), "{field}");
        }
    }
}
