//! Tokens of service accounts: signed by the server, bound to objects, good for a time.

mod keys;

pub use keys::{KeyError, SigningKey, VerifyingKey};

use super::jose::{self, Token};
use super::{UserInfo, service_account_groups};
use crate::api::codec::Stored;
use crate::api::generated::Clock;
use base64::Engine;
use object::{Map, Value, map};
use parking_lot::Mutex;
use ring::digest::{SHA256, digest};
use ring::rand::SystemRandom;
use ring::signature::{ECDSA_P256_SHA256_FIXED_SIGNING, EcdsaKeyPair};
use rustls_pki_types::PrivateKeyDer;
use std::collections::{BTreeSet, HashMap, HashSet};
use std::sync::Arc;
use store::Store;

/// The issuer of the legacy tokens in Secrets.
const LEGACY_ISSUER: &str = "kubernetes/serviceaccount";
/// The labels of a legacy token's Secret with the day of its last use, and the day on which it was invalidated.
const LAST_USED: &str = "kubernetes.io/legacy-token-last-used";
const INVALID_SINCE: &str = "kubernetes.io/legacy-token-invalid-since";
/// How much clocks may differ, in seconds (upstream's).
const LEEWAY: i64 = 60;
/// The lifetime, in seconds, that marks the token which the ServiceAccount plugin projects into pods.
const PROJECTED_SECONDS: i64 = 3607;
/// The lifetime of such a token when it is extended, in seconds.
const EXTENDED_SECONDS: i64 = 365 * 24 * 3600;
/// How many tokens are remembered whose signature was found good.
const REMEMBERED: usize = 4096;

/// Signs and checks the tokens of a store's service accounts.
pub struct ServiceAccounts {
    store: Arc<dyn Store>,
    clock: Clock,
    issuer: String,
    key: SigningKey,
    options: TokenOptions,
    /// The claims of tokens whose signature is good, by the digest of the token.
    good: Mutex<HashMap<[u8; 32], Arc<Value>>>,
}

/// Optional settings for service account tokens.
#[derive(Debug, Default)]
#[non_exhaustive]
pub struct TokenOptions {
    /// Issuers that are accepted in addition to the one that signs.
    pub other_issuers: Vec<String>,
    /// Keys that are accepted in addition to the signing key.
    pub verifying_keys: Vec<VerifyingKey>,
    /// The maximum lifetime of a requested token, in seconds.
    pub max_seconds: Option<i64>,
    /// Projected pod tokens for only these audiences stay valid for a year. Empty disables the extension.
    pub extended_audiences: Vec<String>,
    /// Accept legacy tokens without checking that their Secret and ServiceAccount still exist.
    pub skip_legacy_lookup: bool,
    /// The key set's URL in the discovery document. The default is this server's.
    pub jwks_uri: Option<String>,
}

/// An object that a token lives and dies with.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Bound {
    /// The name.
    pub name: String,
    /// The uid.
    pub uid: String,
}

/// The claims of a token.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Claims {
    /// The namespace of the ServiceAccount.
    pub namespace: String,
    /// The ServiceAccount.
    pub account: Bound,
    /// The audiences.
    pub audiences: Vec<String>,
    /// How long it is good, in seconds.
    pub seconds: i64,
    /// The pod that it is bound to.
    pub pod: Option<Bound>,
    /// The secret that it is bound to.
    pub secret: Option<Bound>,
    /// The node that it is bound to, or that its pod is on.
    pub node: Option<Bound>,
    /// The token's own id.
    pub id: String,
}

impl ServiceAccounts {
    /// A new key, in PKCS #8 form.
    pub fn new_key() -> Result<Vec<u8>, KeyError> {
        #[allow(clippy::disallowed_methods, reason = "ring accepts no other source, and a key decides no schedule")]
        let made = EcdsaKeyPair::generate_pkcs8(&ECDSA_P256_SHA256_FIXED_SIGNING, &SystemRandom::new());
        made.map(|key| key.as_ref().to_vec()).map_err(|e| KeyError(e.to_string()))
    }

    /// Signs with a key in PKCS #8 form, as `issuer`.
    pub fn new(store: Arc<dyn Store>, clock: Clock, issuer: &str, key: &[u8]) -> Result<Self, KeyError> {
        let key = SigningKey::from_der(&PrivateKeyDer::Pkcs8(key.into()))?;
        Ok(Self::with_options(store, clock, issuer, key, TokenOptions::default()))
    }

    /// Signs with `key` as `issuer`, and also accepts the issuers and keys in `options`.
    pub fn with_options(
        store: Arc<dyn Store>,
        clock: Clock,
        issuer: &str,
        key: SigningKey,
        mut options: TokenOptions,
    ) -> Self {
        let mut seen = HashSet::new();
        options.verifying_keys.insert(0, key.public.clone());
        options.verifying_keys.retain(|key| seen.insert(key.id.clone()));
        ServiceAccounts { store, clock, issuer: issuer.to_owned(), key, options, good: Mutex::default() }
    }

    /// Returns the maximum lifetime of a requested token, in seconds.
    pub(crate) fn max_seconds(&self) -> Option<i64> {
        self.options.max_seconds
    }

    /// Signs a token.
    pub fn sign(&self, claims: &Claims) -> Result<String, KeyError> {
        let now = (self.clock)().as_second();
        let bound = |b: &Bound| map! { "name" => b.name.as_str(), "uid" => b.uid.as_str() };
        let mut own = map! { "namespace" => claims.namespace.as_str(), "serviceaccount" => bound(&claims.account) };
        for (key, object) in [("pod", &claims.pod), ("secret", &claims.secret), ("node", &claims.node)] {
            if let Some(object) = object {
                own.insert(key, bound(object));
            }
        }
        let mut seconds = claims.seconds;
        let is_projected = claims.pod.is_some() && seconds == PROJECTED_SECONDS && !claims.audiences.is_empty();
        if is_projected && claims.audiences.iter().all(|audience| self.options.extended_audiences.contains(audience)) {
            own.insert("warnafter", now + seconds);
            seconds = EXTENDED_SECONDS;
        }
        let audiences = claims.audiences.iter().map(|a| Value::from(a.as_str())).collect();
        let body = Value::Object(map! {
            "aud" => Value::Array(audiences),
            "exp" => now.saturating_add(seconds),
            "iat" => now,
            "iss" => self.issuer.as_str(),
            "jti" => claims.id.as_str(),
            "kubernetes.io" => own,
            "nbf" => now,
            "sub" => format!("system:serviceaccount:{}:{}", claims.namespace, claims.account.name),
        });
        self.seal(&body)
    }

    /// Signs the legacy token of a Secret. It is valid while the Secret and the ServiceAccount exist.
    pub fn sign_legacy(&self, namespace: &str, account: &Bound, secret: &str) -> Result<String, KeyError> {
        self.seal(&Value::Object(map! {
            "iss" => LEGACY_ISSUER,
            "kubernetes.io/serviceaccount/namespace" => namespace,
            "kubernetes.io/serviceaccount/secret.name" => secret,
            "kubernetes.io/serviceaccount/service-account.name" => account.name.as_str(),
            "kubernetes.io/serviceaccount/service-account.uid" => account.uid.as_str(),
            "sub" => format!("system:serviceaccount:{namespace}:{}", account.name),
        }))
    }

    /// A signed token with these claims.
    fn seal(&self, body: &Value) -> Result<String, KeyError> {
        jose::encode(self.key.public.algorithm, &self.key.public.id, body, |message| self.key.sign(message))
    }

    /// Returns the user and audiences of a token, an error if it is invalid, or `None` if it has another issuer.
    /// `wanted` are the requested audiences. `own` are the server's, which apply to a token without any.
    pub async fn authenticate(
        &self,
        token: &str,
        wanted: &[String],
        own: &[String],
    ) -> Option<Result<(UserInfo, Vec<String>), String>> {
        let claims = match self.read(token)? {
            Ok(claims) => claims,
            Err(error) => return Some(Err(error)),
        };
        if claims.str_at(&["iss"]) == Some(LEGACY_ISSUER) {
            return Some(self.validate_legacy_claims(&claims, token, wanted, own).await);
        }
        Some(self.validate_claims(&claims, wanted).await)
    }

    /// The claims of a token that this server signed.
    fn read(&self, token: &str) -> Option<Result<Arc<Value>, String>> {
        let mut key = [0; 32];
        key.copy_from_slice(digest(&SHA256, token.as_bytes()).as_ref());
        if let Some(claims) = self.good.lock().get(&key) {
            return Some(Ok(claims.clone()));
        }
        let token = Token::parse(token)?;
        let issuer = token.claims.str_at(&["iss"])?;
        if issuer != self.issuer && issuer != LEGACY_ISSUER && !self.options.other_issuers.iter().any(|i| i == issuer) {
            return None;
        }
        if !self.options.verifying_keys.iter().any(|key| key.verifies(&token)) {
            return Some(Err("failed to verify signature".to_owned()));
        }
        let claims = Arc::new(token.claims);
        let mut good = self.good.lock();
        if good.len() >= REMEMBERED {
            good.clear();
        }
        good.insert(key, claims.clone());
        Some(Ok(claims))
    }

    /// Validates the lifetime and audience of claims, and that their bound objects exist.
    async fn validate_claims(&self, claims: &Value, wanted: &[String]) -> Result<(UserInfo, Vec<String>), String> {
        let own: Vec<&str> = match claims.get("aud") {
            Some(Value::Array(items)) => items.iter().filter_map(Value::as_str).collect(),
            Some(Value::String(one)) => vec![one.as_str()],
            _ => Vec::new(),
        };
        let shared = shared_audiences(&own, wanted)?;
        let now = (self.clock)().as_second();
        let time = |key: &str| claims.get(key).and_then(Value::as_int);
        if time("exp").is_none_or(|end| now - LEEWAY > end) {
            return Err("service account token has expired".to_owned());
        }
        if time("nbf").is_some_and(|start| now + LEEWAY < start) {
            return Err("service account token is not valid yet".to_owned());
        }
        let text = |path: &[&str]| claims.str_at(path).unwrap_or_default().to_owned();
        let namespace = text(&["kubernetes.io", "namespace"]);
        let of = |kind: &str| {
            claims.at(&["kubernetes.io", kind])?;
            let part = |key: &str| text(&["kubernetes.io", kind, key]);
            Some(Bound { name: part("name"), uid: part("uid") })
        };
        let account = of("serviceaccount").ok_or("service account token does not name a service account")?;
        match self.find("serviceaccounts", &namespace, &account.name).await {
            None => return Err(format!("serviceaccounts {} not found", object::go::quote(&account.name))),
            Some(uid) if uid != account.uid => {
                return Err(format!("service account UID ({uid}) does not match claim ({})", account.uid));
            }
            Some(_) => {}
        }
        for (kind, plural, place, word) in [
            ("secret", "secrets", namespace.as_str(), "secret"),
            ("pod", "pods", namespace.as_str(), "pod"),
            ("node", "nodes", "", "node"),
        ] {
            let Some(bound) = of(kind) else { continue };
            // A pod's token names its node, but stays valid without it.
            if kind == "node" && of("pod").is_some() {
                continue;
            }
            match self.find(plural, place, &bound.name).await {
                None => return Err("service account token has been invalidated".to_owned()),
                Some(uid) if uid != bound.uid => {
                    let claim = &bound.uid;
                    return Err(format!(
                        "{word} UID ({uid}) does not match service account {word} ref claim ({claim})"
                    ));
                }
                Some(_) => {}
            }
        }
        let mut user = UserInfo {
            name: format!("system:serviceaccount:{namespace}:{}", account.name),
            uid: account.uid,
            groups: service_account_groups(&namespace),
            ..UserInfo::default()
        };
        let mut extra = |key: &str, value: String| {
            user.extra.insert(format!("authentication.kubernetes.io/{key}"), vec![value]);
        };
        for (kind, bound) in [("pod", of("pod")), ("node", of("node"))] {
            if let Some(bound) = bound {
                extra(&format!("{kind}-name"), bound.name);
                extra(&format!("{kind}-uid"), bound.uid);
            }
        }
        let id = text(&["jti"]);
        if !id.is_empty() {
            extra("credential-id", format!("JTI={id}"));
        }
        Ok((user, shared))
    }

    /// Validates a legacy token: the Secret must contain it, and the ServiceAccount must exist.
    async fn validate_legacy_claims(
        &self,
        claims: &Value,
        token: &str,
        wanted: &[String],
        own: &[String],
    ) -> Result<(UserInfo, Vec<String>), String> {
        let own: Vec<&str> = own.iter().map(String::as_str).collect();
        let shared = shared_audiences(&own, wanted)?;
        let claim = |key: &str| {
            let text = claims.str_at(&[&format!("kubernetes.io/serviceaccount/{key}")]).unwrap_or_default();
            if text.is_empty() { Err(format!("{key} claim is missing")) } else { Ok(text) }
        };
        let (namespace, secret) = (claim("namespace")?, claim("secret.name")?);
        let (name, uid) = (claim("service-account.name")?, claim("service-account.uid")?);
        let user = UserInfo {
            name: format!("system:serviceaccount:{namespace}:{name}"),
            uid: uid.to_owned(),
            groups: service_account_groups(namespace),
            ..UserInfo::default()
        };
        if self.options.skip_legacy_lookup {
            return Ok((user, shared));
        }
        let key = format!("/registry/secrets/{namespace}/{secret}");
        let entry = self.store.get(&key, None).await.ok().flatten();
        let stored = entry.and_then(|entry| Some((Stored::read(entry.value)?, entry.mod_revision)));
        let held = stored.map(|(stored, revision)| (stored.value(0), stored.fingerprint(), revision));
        let held = held.filter(|(secret, ..)| secret.meta_str("deletionTimestamp").is_empty());
        let (mut held, fingerprint, revision) = held.ok_or("service account token has been invalidated")?;
        let text = held.str_at(&["data", "token"]).unwrap_or_default();
        if base64::engine::general_purpose::STANDARD.decode(text).is_ok_and(|held| held != token.as_bytes()) {
            return Err("service account token does not match server's copy".to_owned());
        }
        match self.find("serviceaccounts", namespace, name).await {
            None => return Err(format!("serviceaccounts {} not found", object::go::quote(name))),
            Some(own) if own != uid => return Err(format!("service account UID ({own}) does not match claim ({uid})")),
            Some(_) => {}
        }
        // The cleaner of kube-controller-manager invalidates a token that has no record of a recent use.
        let today = (self.clock)().strftime("%Y-%m-%d").to_string();
        if held.label(LAST_USED).is_none_or(|day| day < today.as_str()) {
            held.set_at(&["metadata", "labels", LAST_USED], today.into());
            let value = Stored::new(&held, fingerprint).raw().clone();
            let (store, write) = (self.store.clone(), store::Write::put(key, store::Expect::Revision(revision), value));
            // After a failure, the next use of the token tries again.
            tokio::spawn(async move { store.write(write).await });
        }
        if held.label(INVALID_SINCE).is_some_and(|day| !day.is_empty()) {
            return Err(format!(
                "the token in secret {namespace}/{secret} for service account {namespace}/{name} has been marked invalid; \
                use the TokenRequest API, or remove the label {INVALID_SINCE} to allow it again"
            ));
        }
        Ok((user, shared))
    }

    /// Returns the UID of an object, unless it is missing or has been terminating for longer than the clock skew
    /// allowance.
    async fn find(&self, plural: &str, namespace: &str, name: &str) -> Option<String> {
        let place = if namespace.is_empty() { String::new() } else { format!("{namespace}/") };
        let entry = self.store.get(&format!("/registry/{plural}/{place}{name}"), None).await.ok()??;
        let meta = Stored::read(entry.value)?.metadata();
        let deleted = meta.get("deletionTimestamp").and_then(Value::as_str);
        if let Some(deleted) = deleted.and_then(|t| t.parse::<jiff::Timestamp>().ok())
            && (self.clock)().as_second() - LEEWAY > deleted.as_second()
        {
            return None;
        }
        meta.get("uid").and_then(Value::as_str).map(str::to_owned)
    }

    /// `/openid/v1/jwks`: the key that others check tokens with.
    pub fn key_set(&self) -> Value {
        map! { "keys" => self.options.verifying_keys.iter().map(VerifyingKey::to_jwk).collect::<Vec<_>>() }.into()
    }

    /// `/.well-known/openid-configuration`; `address` is where clients reach the server.
    pub fn discovery(&self, address: &str) -> Value {
        let one = |text: &str| Value::Array(vec![Value::from(text)]);
        let mut out = Map::new();
        out.insert("issuer", self.issuer.as_str());
        out.insert(
            "jwks_uri",
            self.options.jwks_uri.clone().unwrap_or_else(|| format!("https://{address}/openid/v1/jwks")),
        );
        out.insert("response_types_supported", one("id_token"));
        out.insert("subject_types_supported", one("public"));
        let algorithms: BTreeSet<_> = self.options.verifying_keys.iter().map(|key| key.algorithm).collect();
        out.insert("id_token_signing_alg_values_supported", Vec::from_iter(algorithms));
        Value::Object(out)
    }
}

/// Returns the requested audiences that the token has, or an error if there are none.
fn shared_audiences(own: &[&str], wanted: &[String]) -> Result<Vec<String>, String> {
    let shared: Vec<String> = own.iter().filter(|a| wanted.iter().any(|w| w == *a)).map(|a| (*a).to_owned()).collect();
    if shared.is_empty() {
        let list = |items: &[&str]| items.iter().map(|a| object::go::quote(a)).collect::<Vec<_>>().join(" ");
        let wanted: Vec<&str> = wanted.iter().map(String::as_str).collect();
        return Err(format!("token audiences [{}] is invalid for the target audiences [{}]", list(own), list(&wanted)));
    }
    Ok(shared)
}

impl std::fmt::Debug for ServiceAccounts {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("ServiceAccounts").field("issuer", &self.issuer).finish_non_exhaustive()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use base64::engine::general_purpose::URL_SAFE_NO_PAD as BASE64;
    use object::json;
    use std::sync::atomic::{AtomicI64, Ordering};
    use store::{Embedded, Expect, Options, Write};

    const ISSUER: &str = "https://kubernetes.default.svc";

    struct Fixture {
        accounts: ServiceAccounts,
        store: Arc<dyn Store>,
        time: Arc<AtomicI64>,
    }

    async fn fixture() -> Fixture {
        let store: Arc<dyn Store> = Arc::new(Embedded::in_memory(Options::default()));
        put(&store, "serviceaccounts/n/s", "u1").await;
        put(&store, "pods/n/p", "u2").await;
        let time = Arc::new(AtomicI64::new(1000));
        let told = time.clone();
        let clock: Clock =
            Arc::new(move || jiff::Timestamp::from_second(told.load(Ordering::Relaxed)).unwrap_or_default());
        let key = ServiceAccounts::new_key().unwrap();
        let accounts = ServiceAccounts::new(store.clone(), clock, ISSUER, &key).unwrap();
        Fixture { accounts, store, time }
    }

    async fn put(store: &Arc<dyn Store>, place: &str, uid: &str) {
        let object = json::parse(format!(r#"{{"metadata":{{"uid":"{uid}"}}}}"#).as_bytes()).unwrap();
        let value = Stored::new(&object, 1).raw().clone();
        store.write(Write::put(format!("/registry/{place}"), Expect::Any, value)).await.unwrap();
    }

    fn claims() -> Claims {
        let bound = |name: &str, uid: &str| Bound { name: name.to_owned(), uid: uid.to_owned() };
        Claims {
            namespace: "n".to_owned(),
            account: bound("s", "u1"),
            audiences: vec!["a".to_owned(), "b".to_owned()],
            seconds: 600,
            pod: Some(bound("p", "u2")),
            secret: None,
            node: None,
            id: "j".to_owned(),
        }
    }

    async fn ask(fixture: &Fixture, token: &str) -> Option<Result<(UserInfo, Vec<String>), String>> {
        fixture.accounts.authenticate(token, &["b".to_owned(), "c".to_owned()], &["b".to_owned()]).await
    }

    #[tokio::test]
    async fn a_token_names_its_account() {
        let f = fixture().await;
        let token = f.accounts.sign(&claims()).unwrap();
        let (user, audiences) = ask(&f, &token).await.unwrap().unwrap();
        assert_eq!((user.name.as_str(), user.uid.as_str()), ("system:serviceaccount:n:s", "u1"));
        assert_eq!(user.groups, ["system:serviceaccounts", "system:serviceaccounts:n"]);
        assert_eq!(user.extra.get("authentication.kubernetes.io/pod-name").unwrap(), &["p"]);
        assert_eq!(user.extra.get("authentication.kubernetes.io/credential-id").unwrap(), &["JTI=j"]);
        assert_eq!(audiences, ["b"]);
    }

    #[tokio::test]
    async fn forged_tokens_are_rejected() {
        let f = fixture().await;
        let token = f.accounts.sign(&claims()).unwrap();
        let parts: Vec<&str> = token.split('.').collect();
        let other = fixture().await.accounts.sign(&claims()).unwrap();
        let unsigned = BASE64.encode(r#"{"alg":"none"}"#);
        let changed = BASE64.encode(
            json::to_string(&json::parse(&BASE64.decode(parts[1]).unwrap()).unwrap()).replace("\"s\"", "\"t\""),
        );
        for forged in [
            other,
            format!("{}.{}.", parts[0], parts[1]),
            format!("{unsigned}.{}.", parts[1]),
            format!("{}.{changed}.{}", parts[0], parts[2]),
        ] {
            assert_eq!(ask(&f, &forged).await, Some(Err("failed to verify signature".to_owned())), "{forged}");
        }
        for none in ["", "x", "a.b", "a.b.c", "..", &format!("{}.{}.x", parts[0], BASE64.encode("{\"iss\":\"me\"}"))] {
            assert_eq!(ask(&f, none).await, None, "{none}");
        }
    }

    #[tokio::test]
    async fn only_projected_tokens_for_this_server_are_extended() {
        for (seconds, audiences, valid) in [(3607, "a,b", true), (3600, "a,b", false), (3607, "b", false)] {
            let mut f = fixture().await;
            f.accounts.options.extended_audiences = audiences.split(',').map(str::to_owned).collect();
            let token = f.accounts.sign(&Claims { seconds, ..claims() }).unwrap();
            f.time.store(EXTENDED_SECONDS, Ordering::Relaxed);
            assert_eq!(ask(&f, &token).await.unwrap().is_ok(), valid, "{seconds} {audiences}");
        }
    }

    #[tokio::test]
    async fn legacy_tokens_need_no_secret_without_lookup() {
        let mut f = fixture().await;
        f.accounts.options.skip_legacy_lookup = true;
        let token = f.accounts.sign_legacy("n", &claims().account, "missing").unwrap();
        assert!(ask(&f, &token).await.unwrap().is_ok());
    }

    #[tokio::test]
    async fn tokens_end() {
        let f = fixture().await;
        let token = f.accounts.sign(&claims()).unwrap();
        f.time.store(1000 + 600 + LEEWAY, Ordering::Relaxed);
        assert!(ask(&f, &token).await.unwrap().is_ok());
        f.time.store(1000 + 601 + LEEWAY, Ordering::Relaxed);
        assert_eq!(ask(&f, &token).await, Some(Err("service account token has expired".to_owned())));
        f.time.store(900, Ordering::Relaxed);
        assert_eq!(ask(&f, &token).await, Some(Err("service account token is not valid yet".to_owned())));
    }

    #[tokio::test]
    async fn tokens_expire_with_their_bound_objects() {
        let f = fixture().await;
        let token = f.accounts.sign(&claims()).unwrap();
        put(&f.store, "pods/n/p", "u3").await;
        let why = "pod UID (u3) does not match service account pod ref claim (u2)";
        assert_eq!(ask(&f, &token).await, Some(Err(why.to_owned())));
        f.store.write(Write::delete("/registry/pods/n/p", Expect::Any)).await.unwrap();
        assert_eq!(ask(&f, &token).await, Some(Err("service account token has been invalidated".to_owned())));
        put(&f.store, "serviceaccounts/n/s", "u9").await;
        let why = "service account UID (u9) does not match claim (u1)";
        assert_eq!(ask(&f, &token).await, Some(Err(why.to_owned())));
    }

    #[tokio::test]
    async fn tokens_of_secrets_live_in_their_secret() {
        let f = fixture().await;
        let account = Bound { name: "s".to_owned(), uid: "u1".to_owned() };
        let token = f.accounts.sign_legacy("n", &account, "key").unwrap();
        assert_eq!(ask(&f, &token).await, Some(Err("service account token has been invalidated".to_owned())));
        let secret = map! { "data" => map! { "token" => base64::engine::general_purpose::STANDARD.encode(&token) } };
        let value = Stored::new(&Value::Object(secret), 1).raw().clone();
        f.store.write(Write::put("/registry/secrets/n/key", Expect::Any, value)).await.unwrap();
        let (user, audiences) = ask(&f, &token).await.unwrap().unwrap();
        assert_eq!((user.name.as_str(), audiences[0].as_str()), ("system:serviceaccount:n:s", "b"));
        put(&f.store, "serviceaccounts/n/s", "u9").await;
        let why = "service account UID (u9) does not match claim (u1)";
        assert_eq!(ask(&f, &token).await, Some(Err(why.to_owned())));
    }

    #[tokio::test]
    async fn other_audiences_are_rejected() {
        let f = fixture().await;
        let token = f.accounts.sign(&claims()).unwrap();
        let why = "token audiences [\"a\" \"b\"] is invalid for the target audiences [\"x\"]";
        assert_eq!(f.accounts.authenticate(&token, &["x".to_owned()], &[]).await, Some(Err(why.to_owned())));
    }
}
