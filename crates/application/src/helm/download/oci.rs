//! Pulls a chart from an OCI registry.
//!
//! `oci-spec` and `http-auth` parse the references, manifests and challenges. The requests are ours, because a complete
//! client resolves names and follows redirects itself, out of reach of the egress rules.

use std::sync::Arc;

use http::header::{ACCEPT, CONTENT_TYPE, LINK, WWW_AUTHENTICATE};
use http::{HeaderMap, Method, StatusCode};
use object::{Value, json};
use oci_spec::distribution::Reference;
use oci_spec::image::ImageManifest;
use url::{Url, form_urlencoded};

use super::error::{Error, Result};
use super::fetch::{self, Fetch, Fetched};
use super::{Download, MAX_ARCHIVE, index};
use crate::api::spec::list;
use crate::helm::archive::Chart;
use crate::helm::auth::Credentials;
use crate::helm::sha256;

const MANIFESTS: &str =
    "application/vnd.oci.image.manifest.v1+json, application/vnd.docker.distribution.manifest.v2+json";
const CHART_LAYERS: [&str; 2] = ["application/vnd.cncf.helm.chart.content.v1.tar+gzip", "application/tar+gzip"];
const MAX_DOCUMENT: usize = 4 << 20;
const MAX_TAG_PAGES: usize = 1000;
const MAX_TAGS: usize = 200_000;

impl Download<'_> {
    /// Returns the chart at `HOST/PATH`, which may end in a tag or a digest.
    pub(super) async fn pull(&mut self, reference: &str, version: &str, login: &Credentials) -> Result<Arc<Chart>> {
        let Address { host, repository, pinned } = Address::parse(reference)?;
        let scheme = if login.is_plain_http { "http" } else { "https" };
        let base = fetch::parse(&format!("{scheme}://{host}/v2/{repository}/"), "chart.source")?;
        let mut registry = Registry { base, scope: format!("repository:{repository}:pull"), login, token: None };
        if let Some(digest) = self.digest {
            // The tag may have moved since, and need not be the chart's version.
            let digest = format!("sha256:{digest}");
            return self.blob(&mut registry, &digest, &format!("layer {digest} of chart {host}/{repository}")).await;
        }
        // A tag cannot contain a plus sign.
        let tag = version.replace('+', "_");
        let tag = match pinned {
            Some(pinned) if !pinned.contains(':') && !["", "latest", &pinned].contains(&tag.as_str()) => {
                return Err(Error::Permanent(format!("chart.source has tag {pinned}, but chart.version is {version}")));
            }
            Some(pinned) => pinned,
            None if is_exact(&tag) => tag,
            None => registry.select(version).await?,
        };
        let (what, url) = (format!("chart {host}/{repository}:{tag}"), registry.url("manifests", &tag));
        let known = self.known.manifest.as_ref();
        if let Some((digest, chart)) =
            known.and_then(|(manifest, archive)| Some((manifest, self.scope.chart(archive)?)))
        {
            // Docker Hub does not count this request as a pull.
            let head = registry.send(Method::HEAD, &url, MANIFESTS, &what, MAX_DOCUMENT).await?;
            let (status, headers) = (head.response.status(), head.response.headers());
            if status == StatusCode::OK && headers.get("docker-content-digest").is_some_and(|it| it == digest) {
                return Ok(chart);
            }
            if let outage @ Error::Outage { .. } = head.error() {
                return Err(outage);
            }
        }
        let manifest = registry.send(Method::GET, &url, MANIFESTS, &what, MAX_DOCUMENT).await?.body()?;
        if tag.contains(':') {
            verify(&manifest, &tag, &what)?;
        }
        let layer = layer(&manifest).ok_or_else(|| Error::Permanent(format!("{what} is not a Helm chart")))?;
        let chart = self.blob(&mut registry, &layer, &what).await?;
        self.known.manifest = Some((format!("sha256:{}", sha256(&manifest)), chart.digest.clone()));
        Ok(chart)
    }

    /// Returns the chart in the layer with a digest.
    async fn blob(&self, registry: &mut Registry<'_>, digest: &str, what: &str) -> Result<Arc<Chart>> {
        if let Some(chart) = self.scope.chart(digest.trim_start_matches("sha256:")) {
            return Ok(chart);
        }
        let url = registry.url("blobs", digest);
        let archive = registry.send(Method::GET, &url, "*/*", what, MAX_ARCHIVE).await?.body()?;
        verify(&archive, digest, what)?;
        self.store(archive)
    }
}

/// Returns the digest of the archive in a manifest.
fn layer(manifest: &[u8]) -> Option<String> {
    let manifest = ImageManifest::from_reader(manifest).ok()?;
    let layer = manifest.layers().iter().find(|layer| CHART_LAYERS.contains(&layer.media_type().as_ref()))?;
    Some(layer.digest().to_string())
}

fn verify(content: &[u8], digest: &str, what: &str) -> Result<()> {
    match digest.strip_prefix("sha256:") == Some(&sha256(content)) {
        true => Ok(()),
        false => Err(Error::Permanent(format!("the content of {what} does not match its digest"))),
    }
}

/// Returns whether a tag is a complete version number.
fn is_exact(tag: &str) -> bool {
    let core = tag.trim_start_matches('v').split(['-', '_']).next().unwrap_or_default();
    core.split('.').map(|part| part.parse::<u64>().is_ok()).eq([true; 3])
}

/// The parts of a reference.
#[derive(Debug, PartialEq)]
struct Address<'a> {
    host: &'a str,
    repository: String,
    /// The digest, or else the tag.
    pinned: Option<String>,
}

impl<'a> Address<'a> {
    fn parse(reference: &'a str) -> Result<Self> {
        let invalid = |cause: &str| Error::Permanent(format!("chart.source must be oci://HOST/PATH: {cause}"));
        let (host, path) = reference.split_once('/').ok_or_else(|| invalid("it has no path"))?;
        if host.is_empty() || host.contains(['@', '?', '#', '\\']) {
            return Err(invalid("the host is invalid"));
        }
        // The parser applies Docker's defaults, which Helm does not: Docker Hub for a host without a dot, and `latest`.
        let parsed = format!("localhost/{}", path.replace('+', "_")).parse::<Reference>();
        let parsed = parsed.map_err(|error| invalid(&error.to_string()))?;
        Ok(Address {
            host: if host == "docker.io" { "registry-1.docker.io" } else { host },
            repository: parsed.repository().to_owned(),
            pinned: parsed.digest().or(parsed.tag()).filter(|_| path.contains(':')).map(str::to_owned),
        })
    }
}

/// One repository in a registry.
struct Registry<'a> {
    base: Url,
    /// The access that a token needs.
    scope: String,
    login: &'a Credentials,
    /// The credentials that the token service has issued.
    token: Option<Credentials>,
}

impl Registry<'_> {
    fn url(&self, kind: &str, name: &str) -> Url {
        let mut url = self.base.clone();
        if let Ok(mut segments) = url.path_segments_mut() {
            segments.pop_if_empty().extend([kind, name]);
        }
        url
    }

    /// Returns the tag for a range of versions. As in Helm, a range only selects complete version numbers.
    async fn select(&mut self, range: &str) -> Result<String> {
        let (mut versions, mut page) = (Vec::<String>::new(), self.url("tags", "list"));
        for _ in 0..MAX_TAG_PAGES {
            let what = "the chart's list of tags";
            let fetched = self.send(Method::GET, &page, "application/json", what, MAX_DOCUMENT).await?;
            let next = next_page(fetched.response.headers(), &fetched.arrival.url);
            let listed = json::parse(&fetched.body()?).unwrap_or_default();
            let tags = list(&listed, &["tags"]).iter().filter_map(Value::as_str).filter(|tag| tag.len() <= 128);
            let tags = tags.filter(|tag| is_exact(tag) || *tag == range);
            versions.extend(tags.map(|tag| tag.replace('_', "+")));
            match next {
                Some(_) if versions.len() > MAX_TAGS => break,
                Some(next) => page = next,
                None => {
                    let versions: Vec<&str> = versions.iter().map(String::as_str).collect();
                    let found = index::select(&versions, &range.replace('_', "+")).map(|it| it.replace('+', "_"));
                    let missing = || format!("version {range:?} of the chart not found in the registry");
                    return found.ok_or_else(|| Error::Missing(missing()));
                }
            }
        }
        Err(Error::Permanent("the chart has too many tags; specify an exact version".to_owned()))
    }

    /// Sends a request, and repeats it with a token if the registry requires one.
    async fn send<'w>(
        &mut self,
        method: Method,
        url: &Url,
        accept: &'static str,
        what: &'w str,
        limit: usize,
    ) -> Result<Fetched<'w>> {
        let request = |url: &Url, credentials: &Credentials| -> Result<Fetch<'w>> {
            let mut fetch = Fetch::new(url, credentials, what, limit)?.header(ACCEPT, accept);
            fetch.request.method = method.clone();
            Ok(fetch)
        };
        let anonymous = self.login.anonymous();
        let is_own = |url: &Url| url.origin() == self.base.origin();
        let credentials = if is_own(url) { self.token.as_ref().unwrap_or(self.login) } else { &anonymous };
        let fetched = request(url, credentials)?.send().await?;
        let challenge = Challenge::parse(fetched.response.headers());
        let Some(challenge) = challenge.filter(|_| fetched.response.status() == StatusCode::UNAUTHORIZED) else {
            return Ok(fetched);
        };
        let url = fetched.arrival.url;
        if !is_own(&url) {
            // The target of a redirect must not be able to direct the login to a token service of its choice.
            return request(&url, &challenge.answer(&self.scope, &anonymous).await?)?.send().await;
        }
        let token = challenge.answer(&self.scope, self.login).await?;
        request(&url, self.token.insert(token))?.send().await
    }
}

/// Returns the URL of the next page of a list.
fn next_page(headers: &HeaderMap, current: &Url) -> Option<Url> {
    let links = headers.get_all(LINK).iter().filter_map(|header| header.to_str().ok());
    let mut links = links.flat_map(|header| header.split('<')).filter_map(|link| link.split_once('>'));
    let (target, _) = links.find(|(_, parameters)| parameters.contains("next") || !parameters.contains("rel="))?;
    current.join(target).ok()
}

/// A registry's demand for a token.
#[derive(Debug, PartialEq)]
struct Challenge {
    realm: String,
    service: Option<String>,
    scope: Option<String>,
}

impl Challenge {
    fn parse(headers: &HeaderMap) -> Option<Self> {
        let headers = headers.get_all(WWW_AUTHENTICATE).iter().filter_map(|header| header.to_str().ok());
        let mut challenges = headers.flat_map(|header| http_auth::ChallengeParser::new(header).map_while(|it| it.ok()));
        let bearer = challenges.find(|challenge| challenge.scheme.eq_ignore_ascii_case("bearer"))?;
        let parameter = |name: &str| {
            let found = bearer.params.iter().find(|(key, _)| key.eq_ignore_ascii_case(name));
            found.map(|(_, value)| value.to_unescaped()).filter(|value| !value.is_empty())
        };
        Some(Challenge { realm: parameter("realm")?, service: parameter("service"), scope: parameter("scope") })
    }

    /// Gets a token for the challenge's scope and the one that is `needed`.
    async fn answer(&self, needed: &str, login: &Credentials) -> Result<Credentials> {
        let mut url = fetch::parse(&self.realm, "the address of the registry's token service")?;
        if url.scheme() != "https" && !login.is_plain_http {
            return Err(Error::Permanent("the registry's token service does not use HTTPS".to_owned()));
        }
        let what = "a token for the registry";
        let (scope, service) = (self.scope.as_deref().unwrap_or(needed), self.service.iter().map(|it| ("service", it)));
        let request = match &login.identity_token {
            Some(token) => {
                let form = [("grant_type", "refresh_token"), ("refresh_token", token), ("client_id", "stanchion")];
                let mut body = form_urlencoded::Serializer::new(String::new());
                let mut fetch = Fetch::new(&url, &login.anonymous(), what, MAX_DOCUMENT)?;
                fetch.request.method = Method::POST;
                fetch.request.body =
                    body.extend_pairs(form).extend_pairs(service).append_pair("scope", scope).finish().into();
                fetch.header(CONTENT_TYPE, "application/x-www-form-urlencoded")
            }
            None => {
                url.query_pairs_mut().extend_pairs(service).extend_pairs(scope.split(' ').map(|it| ("scope", it)));
                Fetch::new(&url, login, what, MAX_DOCUMENT)?
            }
        };
        let issued = json::parse(&request.send().await?.body()?).unwrap_or_default();
        let token = ["access_token", "token"].iter().find_map(|key| issued.str_at(&[key]).filter(|it| !it.is_empty()));
        let token =
            token.ok_or_else(|| Error::Permanent("the registry's token service returned no token".to_owned()))?;
        Ok(Credentials { authorization: Some(format!("Bearer {token}")), ..login.anonymous() })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn references_have_an_optional_tag_or_digest() {
        let digest = format!("sha256:{}", "a".repeat(64));
        for (reference, host, repository, pinned) in [
            ("r:5000/a/b", "r:5000", "a/b", None),
            ("[::1]/a", "[::1]", "a", None),
            ("docker.io/a:1.0+b", "registry-1.docker.io", "a", Some("1.0_b")),
            (&format!("r/a:1.0@{digest}"), "r", "a", Some(&digest)),
        ] {
            let expected = Address { host, repository: repository.to_owned(), pinned: pinned.map(str::to_owned) };
            assert_eq!(Address::parse(reference), Ok(expected));
        }
        for reference in ["r", "/a", "r/../a", "r/a?b", "u:p@r/a", "r/a@sha256:ab"] {
            assert!(Address::parse(reference).is_err(), "{reference}");
        }
        assert_eq!(["1.2.3", "v1.2.3-rc.1", "1.2", "1.2.x", ""].map(is_exact), [true, true, false, false, false]);
    }

    #[test]
    fn a_challenge_names_the_token_service() {
        let parse = |text: &str| Challenge::parse(&HeaderMap::from_iter([(WWW_AUTHENTICATE, text.parse().unwrap())]));
        let challenge = parse(r#"Basic realm="r", Bearer realm="https://auth",service=r,scope="a:pull,push""#);
        let (service, scope) = (Some("r".to_owned()), Some("a:pull,push".to_owned()));
        assert_eq!(challenge, Some(Challenge { realm: "https://auth".to_owned(), service, scope }));
        assert_eq!(parse(r#"Basic realm="r""#), None);
    }

    #[test]
    fn only_the_next_link_is_followed() {
        let current = Url::parse("https://r/v2/a/tags/list").unwrap();
        let next = |text: &str| next_page(&HeaderMap::from_iter([(LINK, text.parse().unwrap())]), &current);
        let found = next(r#"</first>; rel="prev", <?last=a%2Cb>; rel="next""#).unwrap();
        assert_eq!(found.as_str(), "https://r/v2/a/tags/list?last=a%2Cb");
        assert_eq!(next(r#"</first>; rel="prev""#), None);
    }
}
