//! Authentication with OpenID Connect ID tokens (`--oidc-*`).

mod key_set;

use self::key_set::{Fetch, KeySet};
use super::UserInfo;
use super::jose::{ALGORITHMS, Token};
use crate::api::generated::Clock;
use crate::api::webhooks::WebhookClient;
use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use object::{Value, go};
use parking_lot::Mutex;
use std::collections::HashMap;
use std::sync::Arc;
use std::time::Duration;

/// How long before its `nbf` a token is accepted, in seconds, as in kube-apiserver.
const LEEWAY: i64 = 60;
/// The timeout of requests to the issuer.
const TIMEOUT: Duration = Duration::from_secs(30);
/// For how many issuers of distributed claims the keys are cached.
const MAX_ISSUERS: usize = 64;

/// The requirements for tokens, and how their claims map to users.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct OidcOptions {
    /// The issuer's HTTPS URL.
    pub issuer: String,
    /// The required audience.
    pub client_id: String,
    /// The claim that names the user; `sub` where it is empty.
    pub username_claim: String,
    /// The prefix of user names. If it is empty and the claim is not `email`, it is the issuer and `#`. `-` means none.
    pub username_prefix: String,
    /// The claim with the groups. Empty if there is none.
    pub groups_claim: String,
    /// The prefix of group names.
    pub groups_prefix: String,
    /// Claims that a token must have, with their values.
    pub required_claims: Vec<(String, String)>,
    /// The authorities of the issuer's certificate, in PEM form; empty for the system's.
    pub authorities: String,
    /// The algorithms that tokens may be signed with; `RS256` where there are none.
    pub algorithms: Vec<String>,
}

/// Checks the tokens of an issuer.
pub struct Oidc {
    options: OidcOptions,
    /// The audiences that are accepted besides the client ID.
    other_audiences: Vec<String>,
    fetch: Fetch,
    clock: Clock,
    keys: Mutex<HashMap<String, Arc<KeySet>>>,
}

impl Oidc {
    /// Checks the options; the error names the flag.
    pub fn new(mut options: OidcOptions, client: Arc<WebhookClient>, clock: Clock) -> Result<Self, String> {
        if !options.issuer.starts_with("https://") {
            return Err(format!("--oidc-issuer-url: {:?} must use the https scheme", options.issuer));
        }
        if options.client_id.is_empty() {
            return Err("--oidc-client-id: must be set together with --oidc-issuer-url".to_owned());
        }
        if options.username_claim.is_empty() {
            options.username_claim = "sub".to_owned();
        }
        if options.algorithms.is_empty() {
            options.algorithms = vec!["RS256".to_owned()];
        }
        if let Some(unknown) = options.algorithms.iter().find(|a| !ALGORITHMS.contains(&a.as_str())) {
            return Err(format!(
                "--oidc-signing-algs: {unknown:?} is not supported; use one of {}",
                ALGORITHMS.join(", ")
            ));
        }
        options.username_prefix = match options.username_prefix.as_str() {
            "" if options.username_claim != "email" => format!("{}#", options.issuer),
            "-" => String::new(),
            prefix => prefix.to_owned(),
        };
        let bundle = STANDARD.encode(&options.authorities);
        let fetch: Fetch = Box::new(move |url, bearer| {
            let (client, bundle) = (client.clone(), bundle.clone());
            Box::pin(async move { client.get_as(&url, &bundle, bearer.as_deref(), TIMEOUT).await })
        });
        Ok(Oidc { options, other_audiences: Vec::new(), fetch, clock, keys: Mutex::default() })
    }

    /// Returns a verifier that accepts further audiences, and reads the discovery document at `discovery` if that is given.
    pub(super) fn extended(self, other_audiences: Vec<String>, discovery: Option<String>) -> Self {
        let (usual, inner) = (key_set::discovery_url(&self.options.issuer), self.fetch);
        let fetch: Fetch =
            Box::new(move |url, bearer| inner(discovery.clone().filter(|_| url == usual).unwrap_or(url), bearer));
        Oidc { other_audiences, fetch, options: self.options, clock: self.clock, keys: self.keys }
    }

    /// Returns the verified claims of a token or why it is rejected; `None` if the token is not from this issuer.
    pub(super) async fn claims(&self, token: &str) -> Option<Result<Value, String>> {
        let token = Token::parse(token).filter(|token| issuer_of(token) == self.options.issuer)?;
        Some(self.verified_claims(token).await)
    }

    /// Returns the user of a token or why it is rejected; `None` if the token is not from this issuer.
    pub async fn authenticate(&self, token: &str) -> Option<Result<UserInfo, String>> {
        Some(self.claims(token).await?.and_then(|claims| self.identify(&claims)))
    }

    async fn verified_claims(&self, token: Token<'_>) -> Result<Value, String> {
        self.verify(&token).await.map_err(|error| format!("oidc: verify token: {error}"))?;
        let mut claims = token.claims;
        self.resolve_groups(&mut claims)
            .await
            .map_err(|error| format!("oidc: could not expand distributed claims: {error}"))?;
        Ok(claims)
    }

    fn identify(&self, claims: &Value) -> Result<UserInfo, String> {
        let mut user = self.user(claims)?;
        add_credential_id(claims, &mut user);
        self.options.required_claims.iter().try_for_each(|(claim, wanted)| require(claims, claim, wanted))?;
        Ok(user)
    }

    /// Validates the standard claims and then the signature, which may take a request to the issuer.
    async fn verify(&self, token: &Token<'_>) -> Result<(), String> {
        self.validate(&token.claims)?;
        if !self.options.algorithms.iter().any(|allowed| allowed == token.algorithm()) {
            return Err(format!(
                "oidc: id token signed with unsupported algorithm, got {}",
                go::quote(token.algorithm())
            ));
        }
        let issuer = issuer_of(token);
        let keys = {
            let mut all = self.keys.lock();
            if all.len() > MAX_ISSUERS {
                all.retain(|issuer, _| *issuer == self.options.issuer);
            }
            all.entry(issuer.to_owned()).or_default().clone()
        };
        keys.verify(token, issuer, &self.fetch).await.map_err(|error| format!("failed to verify signature: {error}"))
    }

    fn validate(&self, claims: &Value) -> Result<(), String> {
        let malformed = |claim: &str| format!("oidc: failed to unmarshal claims: {claim} has the wrong type");
        let audiences = strings(claims.get("aud")).ok_or_else(|| malformed("aud"))?;
        if !self.other_audiences.iter().chain([&self.options.client_id]).any(|own| audiences.contains(&own.as_str())) {
            let audiences: Vec<String> = audiences.into_iter().map(go::quote).collect();
            return Err(format!(
                "oidc: expected audience {} got [{}]",
                go::quote(&self.options.client_id),
                audiences.join(" ")
            ));
        }
        let time = |claim: &str| {
            claims.get(claim).filter(|time| !time.is_null()).map_or(Some(0), seconds).ok_or_else(|| malformed(claim))
        };
        time("iat")?;
        let now = (self.clock)().as_second();
        if time("exp")? <= now {
            return Err("oidc: token is expired".to_owned());
        }
        if time("nbf")? > now + LEEWAY {
            return Err("oidc: current time is before the nbf (not before) time".to_owned());
        }
        Ok(())
    }

    /// Fetches the groups claim if the verified `claims` only name an endpoint for it (OpenID Connect Core, section 5.6.2).
    async fn resolve_groups(&self, claims: &mut Value) -> Result<(), String> {
        let claim = self.options.groups_claim.as_str();
        if claim.is_empty() || claims.get(claim).is_some() {
            return Ok(());
        }
        let Some(name) = claims.str_at(&["_claim_names", claim]) else { return Ok(()) };
        let source =
            claims.at(&["_claim_sources", name]).ok_or_else(|| format!("the claim source {name:?} does not exist"))?;
        let field = |name| source.str_at(&[name]).filter(|text| !text.is_empty()).map(str::to_owned);
        let Some(endpoint) = field("endpoint") else { return Ok(()) };
        let response = (self.fetch)(endpoint, field("access_token")).await?;
        let token = std::str::from_utf8(response.trim_ascii())
            .ok()
            .and_then(Token::parse)
            .ok_or("the response is not a JWT")?;
        self.verify(&token).await?;
        let groups = token.claims.get(claim).ok_or_else(|| format!("the response has no claim {claim:?}"))?;
        claims.set_at(&[claim], groups.clone());
        Ok(())
    }

    /// The user that claims name.
    fn user(&self, claims: &Value) -> Result<UserInfo, String> {
        let options = &self.options;
        let name = username(claims, &options.username_claim)?;
        let groups = strings(claims.get(&options.groups_claim).filter(|_| !options.groups_claim.is_empty()))
            .ok_or_else(|| self.bad_groups())?;
        let groups = groups.into_iter().map(|g| format!("{}{g}", options.groups_prefix)).collect();
        Ok(UserInfo { name: format!("{}{name}", options.username_prefix), groups, ..UserInfo::default() })
    }

    fn bad_groups(&self) -> String {
        let claim = go::quote(&self.options.groups_claim);
        format!("oidc: parse groups claim {claim}: must be a string or a list of strings")
    }
}

/// Returns the value of the claim that names the user. An email address must not be marked as unverified.
pub(super) fn username<'c>(claims: &'c Value, claim: &str) -> Result<&'c str, String> {
    let name = claims.get(claim).and_then(Value::as_str);
    let name = name.ok_or_else(|| format!("oidc: parse username claims {}: claim not present", go::quote(claim)))?;
    match claims.get("email_verified").filter(|_| claim == "email") {
        None | Some(Value::Bool(true)) if name.is_empty() => Err("oidc: the username is empty".to_owned()),
        None | Some(Value::Bool(true)) => Ok(name),
        Some(Value::Bool(false)) => Err("oidc: email not verified".to_owned()),
        Some(_) => Err("oidc: parse 'email_verified' claim: must be a boolean".to_owned()),
    }
}

/// Checks that a claim is a string with a value.
pub(super) fn require(claims: &Value, claim: &str, wanted: &str) -> Result<(), String> {
    match claims.str_at(&[claim]) {
        None => Err(format!("oidc: required claim {claim} not present in ID token")),
        Some(found) if found == wanted => Ok(()),
        Some(found) => {
            Err(format!("oidc: required claim {claim} value does not match. Got = {found}, want = {wanted}"))
        }
    }
}

pub(super) fn add_credential_id(claims: &Value, user: &mut UserInfo) {
    if let Some(id) = claims.str_at(&["jti"]).filter(|id| !id.is_empty()) {
        user.extra.insert("authentication.kubernetes.io/credential-id".to_owned(), vec![format!("JTI={id}")]);
    }
}

fn issuer_of<'t>(token: &'t Token<'_>) -> &'t str {
    match token.claims.str_at(&["iss"]).unwrap_or_default() {
        // Google omits the scheme in some tokens.
        "accounts.google.com" => "https://accounts.google.com",
        issuer => issuer,
    }
}

/// Reads a claim that is absent, a string or a list of strings.
pub(super) fn strings(claim: Option<&Value>) -> Option<Vec<&str>> {
    match claim {
        None | Some(Value::Null) => Some(Vec::new()),
        Some(Value::Array(items)) => items.iter().map(Value::as_str).collect(),
        Some(other) => Some(vec![other.as_str()?]),
    }
}

/// Reads a time claim: a number, which some issuers put in a string.
fn seconds(claim: &Value) -> Option<i64> {
    match claim {
        Value::Int(seconds) => Some(*seconds),
        Value::Float(seconds) => Some(*seconds as i64),
        other => {
            other.as_str()?.parse::<f64>().ok().filter(|seconds| seconds.is_finite()).map(|seconds| seconds as i64)
        }
    }
}

impl std::fmt::Debug for Oidc {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Oidc").field("issuer", &self.options.issuer).finish_non_exhaustive()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use base64::engine::general_purpose::URL_SAFE_NO_PAD as BASE64;
    use object::json;
    use ring::rand::SystemRandom;
    use ring::signature::{ECDSA_P256_SHA256_FIXED_SIGNING, EcdsaKeyPair, KeyPair};

    const ISSUER: &str = "https://id.example.com";

    struct Issuer(EcdsaKeyPair);

    impl Issuer {
        fn new() -> Self {
            let random = SystemRandom::new();
            let pkcs8 = EcdsaKeyPair::generate_pkcs8(&ECDSA_P256_SHA256_FIXED_SIGNING, &random).unwrap();
            Issuer(EcdsaKeyPair::from_pkcs8(&ECDSA_P256_SHA256_FIXED_SIGNING, pkcs8.as_ref(), &random).unwrap())
        }

        fn key(&self) -> Value {
            let point = self.0.public_key().as_ref();
            let half = |from: usize| BASE64.encode(&point[from..from + 32]);
            let text =
                format!(r#"{{"kty":"EC","crv":"P-256","kid":"k","use":"sig","x":"{}","y":"{}"}}"#, half(1), half(33));
            json::parse(text.as_bytes()).unwrap()
        }

        fn sign(&self, algorithm: &str, claims: &str) -> String {
            let head = format!(r#"{{"alg":"{algorithm}","kid":"k"}}"#);
            let text = format!("{}.{}", BASE64.encode(head), BASE64.encode(claims));
            let signature = self.0.sign(&SystemRandom::new(), text.as_bytes()).unwrap();
            format!("{text}.{}", BASE64.encode(signature))
        }
    }

    async fn oidc(issuer: &Issuer, options: OidcOptions) -> Oidc {
        let store = Arc::new(store::Embedded::in_memory(store::Options::default()));
        let clock: Clock = Arc::new(|| jiff::Timestamp::from_second(1000).unwrap());
        let options = OidcOptions {
            issuer: ISSUER.to_owned(),
            client_id: "me".to_owned(),
            algorithms: vec!["ES256".to_owned()],
            ..options
        };
        let oidc = Oidc::new(options, Arc::new(WebhookClient::new(store)), clock).unwrap();
        Oidc { fetch: serving(issuer, String::new()), ..oidc }
    }

    /// Serves discovery, the issuer's key and a distributed claim, without a network.
    fn serving(issuer: &Issuer, groups: String) -> Fetch {
        let keys = format!(r#"{{"keys":[{}]}}"#, json::to_string(&issuer.key()));
        Box::new(move |url, bearer| {
            let body = match (url.as_str(), bearer.as_deref()) {
                ("keys", None) => keys.clone(),
                ("groups", Some("secret")) => groups.clone(),
                _ => format!(r#"{{"issuer":"{ISSUER}","jwks_uri":"keys"}}"#),
            };
            Box::pin(async { Ok(body.into()) })
        })
    }

    #[tokio::test(start_paused = true)]
    async fn a_slow_issuer_delays_only_unknown_keys_and_a_new_key_works_immediately() {
        use futures_util::FutureExt;
        let (old, new) = (Issuer::new(), Issuer::new());
        let [known, unknown] = [&old, &new].map(|issuer| issuer.sign("ES256", &claims("")));
        let mut oidc = oidc(&old, OidcOptions::default()).await;
        oidc.authenticate(&known).await.unwrap().unwrap();
        oidc.fetch = Box::new(|_, _| Box::pin(std::future::pending()));
        let mut waiting = Box::pin(oidc.authenticate(&unknown));
        assert!(tokio::time::timeout(Duration::from_millis(600), &mut waiting).await.is_err());
        assert!(matches!(oidc.authenticate(&known).now_or_never(), Some(Some(Ok(_)))));
        drop(waiting);
        oidc.fetch = serving(&new, String::new());
        oidc.authenticate(&unknown).await.unwrap().unwrap();
        oidc.authenticate(&known).await.unwrap().unwrap_err();
    }

    #[tokio::test(start_paused = true)]
    async fn distributed_groups_are_fetched_and_verified() {
        let issuer = Issuer::new();
        let mut oidc = oidc(&issuer, OidcOptions { groups_claim: "g".to_owned(), ..OidcOptions::default() }).await;
        let source =
            r#","_claim_names":{"g":"s"},"_claim_sources":{"s":{"endpoint":"groups","access_token":"secret"}}"#;
        for (signer, expected) in [(&issuer, Some(vec!["a".to_owned()])), (&Issuer::new(), None)] {
            oidc.fetch = serving(&issuer, signer.sign("ES256", &claims(r#","g":["a"]"#)));
            let user = oidc.authenticate(&issuer.sign("ES256", &claims(source))).await.unwrap();
            assert_eq!(user.ok().map(|user| user.groups), expected);
        }
    }

    #[tokio::test]
    async fn times_may_be_strings_and_jti_identifies_the_credential() {
        let issuer = Issuer::new();
        let token = issuer.sign("ES256", &claims(r#","nbf":"1060","jti":"j""#).replace("2000", r#""2000""#));
        let user = oidc(&issuer, OidcOptions::default()).await.authenticate(&token).await.unwrap().unwrap();
        assert_eq!(user.extra["authentication.kubernetes.io/credential-id"], ["JTI=j"]);
    }

    #[tokio::test]
    async fn a_review_accepts_a_token_only_for_the_servers_audiences() {
        let issuer = Issuer::new();
        let oidc = Some(oidc(&issuer, OidcOptions::default()).await);
        let tokens = crate::auth::Tokens { oidc, audiences: vec!["server".to_owned()], ..Default::default() };
        let token = issuer.sign("ES256", &claims(""));
        for (audience, expected) in [("server", true), ("vault", false), ("me", false)] {
            assert_eq!(tokens.authenticate(&token, &[audience.to_owned()]).await.is_ok(), expected, "{audience}");
        }
    }

    fn claims(more: &str) -> String {
        format!(r#"{{"iss":"{ISSUER}","aud":["me","you"],"exp":2000,"sub":"s"{more}}}"#)
    }

    #[tokio::test]
    async fn a_token_names_its_user() {
        let issuer = Issuer::new();
        let plain = oidc(&issuer, OidcOptions::default()).await;
        let user = plain.authenticate(&issuer.sign("ES256", &claims(""))).await.unwrap().unwrap();
        assert_eq!(user.name, "https://id.example.com#s");
        let options = OidcOptions {
            username_claim: "email".to_owned(),
            groups_claim: "groups".to_owned(),
            groups_prefix: "oidc:".to_owned(),
            required_claims: vec![("hd".to_owned(), "x.io".to_owned())],
            ..OidcOptions::default()
        };
        let mapped = oidc(&issuer, options).await;
        let ask = |more: &str| {
            let token = issuer.sign("ES256", &claims(more));
            let mapped = &mapped;
            async move { mapped.authenticate(&token).await.unwrap() }
        };
        let user = ask(r#","email":"a@x.io","email_verified":true,"groups":["g","h"],"hd":"x.io""#).await.unwrap();
        assert_eq!((user.name.as_str(), user.groups), ("a@x.io", vec!["oidc:g".to_owned(), "oidc:h".to_owned()]));
        for (more, why) in [
            (r#","email":"a@x.io","email_verified":false,"hd":"x.io""#, "oidc: email not verified"),
            (r#","email":"a@x.io""#, "oidc: required claim hd not present in ID token"),
            (
                r#","email":"a@x.io","hd":"y.io""#,
                "oidc: required claim hd value does not match. Got = y.io, want = x.io",
            ),
            (r#","hd":"x.io""#, "oidc: parse username claims \"email\": claim not present"),
        ] {
            assert_eq!(ask(more).await.unwrap_err(), why);
        }
    }

    #[tokio::test]
    async fn forged_and_foreign_tokens_are_rejected() {
        let issuer = Issuer::new();
        let oidc = oidc(&issuer, OidcOptions::default()).await;
        let good = issuer.sign("ES256", &claims(""));
        let parts: Vec<&str> = good.split('.').collect();
        let none = format!("{}.{}.", BASE64.encode(r#"{"alg":"none"}"#), parts[1]);
        let hmac = issuer.sign("HS256", &claims(""));
        let changed = format!("{}.{}.{}", parts[0], BASE64.encode(claims(r#","groups":["system:masters"]"#)), parts[2]);
        for token in
            [none, hmac, changed, Issuer::new().sign("ES256", &claims("")), format!("{}.{}.", parts[0], parts[1])]
        {
            let error = oidc.authenticate(&token).await.unwrap().unwrap_err();
            assert!(error.starts_with("oidc: verify token"), "{error}");
        }
        for (claims, why) in [
            (
                format!(r#"{{"iss":"{ISSUER}","aud":"you","exp":2000,"sub":"s"}}"#),
                "expected audience \"me\" got [\"you\"]",
            ),
            (format!(r#"{{"iss":"{ISSUER}","aud":"me","exp":999,"sub":"s"}}"#), "token is expired"),
            (format!(r#"{{"iss":"{ISSUER}","aud":"me","sub":"s"}}"#), "token is expired"),
            (format!(r#"{{"iss":"{ISSUER}","aud":"me","exp":2000,"nbf":1061,"sub":"s"}}"#), "before the nbf"),
        ] {
            let error = oidc.authenticate(&issuer.sign("ES256", &claims)).await.unwrap().unwrap_err();
            assert!(error.contains(why), "{error}");
        }
        assert_eq!(oidc.authenticate(&issuer.sign("ES256", r#"{"iss":"https://other"}"#)).await, None);
        assert_eq!(oidc.authenticate("x").await, None);
    }

    #[test]
    fn options_are_checked() {
        let store = Arc::new(store::Embedded::in_memory(store::Options::default()));
        let client = Arc::new(WebhookClient::new(store));
        for (issuer, id, algorithm, why) in [
            ("http://x", "me", "RS256", "https scheme"),
            ("https://x", "", "RS256", "--oidc-client-id"),
            ("https://x", "me", "none", "--oidc-signing-algs"),
        ] {
            let options = OidcOptions {
                issuer: issuer.to_owned(),
                client_id: id.to_owned(),
                algorithms: vec![algorithm.to_owned()],
                ..OidcOptions::default()
            };
            let error = Oidc::new(options, client.clone(), Arc::new(jiff::Timestamp::now)).unwrap_err();
            assert!(error.contains(why), "{error}");
        }
    }
}
