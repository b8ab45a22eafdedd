//! `vela/http`: sends a request.

use std::collections::HashMap;
use std::sync::LazyLock;
use std::time::Duration;
use tokio::time::Instant;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use http::header::CONTENT_TYPE;
use http::{HeaderMap, HeaderName, HeaderValue};
use object::{Map, Value, map};
use parking_lot::Mutex;

use super::{Result, Session, duration, field, items, reference, string};
use crate::api::secret::secret_data;
use crate::egress::Tls;
use crate::egress::http::{Request, send};

/// KubeVela's default.
const TIMEOUT: Duration = Duration::from_secs(3);
const MAX_PERIOD: Duration = Duration::from_secs(24 * 60 * 60);

/// For each rate-limited endpoint: the end of the current period, and the number of requests in it.
static PERIODS: LazyLock<Mutex<HashMap<String, (Instant, i64)>>> = LazyLock::new(Mutex::default);

impl Session<'_, '_, '_> {
    pub(super) async fn request(&self, arguments: &Value) -> Result {
        self.begin_egress()?;
        let options = field(arguments, "request");
        let (method, url) = (arguments.str_at(&["method"]).unwrap_or("GET"), string(arguments, &["url"]));
        if let Some(limiter) = options.get("ratelimiter").or(options.get("rateLimiter")) {
            let endpoint = url.split('?').next().unwrap_or_default();
            admit(format!("{} {method} {endpoint}", self.context.app_namespace), limiter)?;
        }
        let request = Request {
            method: method.parse().map_err(|_| format!("invalid method {method:?}"))?,
            url: url.to_owned(),
            headers: self.headers(options).await?,
            body: string(options, &["body"]).to_owned().into(),
            tls: self.tls(field(arguments, "tls_config")).await?,
        };
        let response = send(request, duration(options, "timeout")?.unwrap_or(TIMEOUT)).await?;
        let text = |bytes: &[u8]| String::from_utf8_lossy(bytes).into_owned();
        let values =
            |name| response.headers().get_all(name).iter().map(|value| text(value.as_bytes())).collect::<Vec<_>>();
        let header: Map = response.headers().keys().map(|name| (capitalized(name.as_str()), values(name))).collect();
        let code = i64::from(response.status().as_u16());
        Ok(map! { "statusCode" => code, "header" => header, "body" => text(response.body()) }.into())
    }

    async fn headers(&self, options: &Value) -> Result<HeaderMap> {
        let mut headers = HeaderMap::new();
        let mut add = |name: &str, value: &[u8]| {
            let header = HeaderName::try_from(name).ok().zip(HeaderValue::from_bytes(value.trim_ascii()).ok());
            let added = header.and_then(|(name, value)| headers.try_insert(name, value).ok());
            added.map(drop).ok_or_else(|| format!("invalid header {name:?}"))
        };
        if let Some(given) = field(options, "header").as_object() {
            given.iter().try_for_each(|(name, value)| add(name, string(value, &[]).as_bytes()))?;
        }
        for source in items(options, &["headersFromSecret"]) {
            let (name, key) = (string(source, &["secret"]), string(source, &["key"]));
            let secret = self.get("", &reference("v1", "Secret", &self.context.app_namespace, name)).await?;
            // The response can repeat the header, or exchange it for a token.
            self.writer.fleet.journal.note_disclosure(self.writer.owner, field(&secret, "data"));
            let value = secret_data(&secret, key).ok_or_else(|| format!("Secret {name} has no key {key:?}"))?;
            add(string(source, &["header"]), &value)?;
        }
        if headers.len() > 100 {
            return Err("a request can have at most 100 headers".into());
        }
        if headers.is_empty() {
            headers.insert(CONTENT_TYPE, HeaderValue::from_static("application/json"));
        }
        Ok(headers)
    }

    async fn tls(&self, config: &Value) -> Result<Tls> {
        let Some(name) = config.str_at(&["secret"]) else { return Ok(Tls::default()) };
        let namespace = config.str_at(&["namespace"]).unwrap_or(&self.context.app_namespace);
        let (namespace, name) = name.split_once('/').unwrap_or((namespace, name));
        let secret = self.get("", &reference("v1", "Secret", namespace, name)).await?;
        // KubeVela expects these values to be base64-encoded twice; plain PEM works too.
        let pem = |key| secret_data(&secret, key).map(|data| STANDARD.decode(data.trim_ascii()).unwrap_or(data));
        Ok(Tls { ca: pem("ca.crt"), identity: pem("client.crt").zip(pem("client.key")), is_insecure: false })
    }
}

fn admit(key: String, limiter: &Value) -> Result<()> {
    let period = duration(limiter, "period")?.ok_or("ratelimiter.period is required")?.min(MAX_PERIOD);
    let limit = field(limiter, "limit").as_int().ok_or("ratelimiter.limit is required")?;
    let (mut periods, now) = (PERIODS.lock(), Instant::now());
    periods.retain(|_, (end, _)| *end > now);
    let (_, count) = periods.entry(key).or_insert((now + period, 0));
    *count += 1;
    if *count > limit { Err("request exceeds the rate limiter".into()) } else { Ok(()) }
}

/// Returns a header name as Go spells it: `Content-Type`.
fn capitalized(name: &str) -> String {
    let previous = "-".chars().chain(name.chars());
    previous.zip(name.chars()).map(|(previous, c)| if previous == '-' { c.to_ascii_uppercase() } else { c }).collect()
}
