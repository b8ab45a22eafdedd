//! The requests of a download. Errors name the document instead of its URL, which may hold a token.

use std::io::Read;

use http::header::{
    ACCEPT, AUTHORIZATION, CONTENT_ENCODING, DATE, ETAG, IF_MODIFIED_SINCE, IF_NONE_MATCH, LAST_MODIFIED,
};
use http::{HeaderMap, HeaderName, HeaderValue, Response, StatusCode};
use url::Url;

use super::error::{Error, Result, date};
use crate::egress::http::{Arrival, Request, download};
use crate::helm::auth::Credentials;

/// The longest `ETag` that is remembered, in bytes.
const MAX_ETAG: usize = 512;

/// A request for a document.
pub(super) struct Fetch<'a> {
    pub request: Request,
    what: &'a str,
    limit: usize,
}

/// A response of any status.
pub(super) struct Fetched<'a> {
    pub response: Response<Vec<u8>>,
    pub arrival: Arrival,
    what: &'a str,
    limit: usize,
}

/// The header that makes a request for a document conditional on a change.
#[derive(Clone)]
pub(super) struct Validator(HeaderName, HeaderValue);

/// Parses the URL in a property.
pub(super) fn parse(url: &str, property: &str) -> Result<Url> {
    Url::parse(url).map_err(|error| Error::Permanent(format!("{property} is not a valid URL: {error}")))
}

impl<'a> Fetch<'a> {
    /// Prepares a GET request for `what`, which may have `limit` bytes.
    pub fn new(url: &Url, credentials: &Credentials, what: &'a str, limit: usize) -> Result<Self> {
        let mut headers = HeaderMap::from_iter([(ACCEPT, HeaderValue::from_static("*/*"))]);
        if let Some(authorization) = &credentials.authorization {
            let invalid = |_| Error::Permanent("the credentials are not a valid header".to_owned());
            headers.insert(AUTHORIZATION, HeaderValue::from_bytes(authorization.as_bytes()).map_err(invalid)?);
        }
        let request = Request { url: url.to_string(), headers, tls: credentials.tls.clone(), ..Request::default() };
        Ok(Fetch { request, what, limit })
    }

    pub fn header(mut self, name: HeaderName, value: &'static str) -> Self {
        self.request.headers.insert(name, HeaderValue::from_static(value));
        self
    }

    pub fn if_changed(mut self, validator: Option<&Validator>) -> Self {
        self.request.headers.extend(validator.cloned().map(|Validator(name, value)| (name, value)));
        self
    }

    pub async fn send(self) -> Result<Fetched<'a>> {
        let Fetch { request, what, limit } = self;
        let (response, arrival) = download(request, limit).await.map_err(|error| Error::of_request(what, &error))?;
        Ok(Fetched { response, arrival, what, limit })
    }
}

impl Fetched<'_> {
    pub fn is_unchanged(&self) -> bool {
        self.response.status() == StatusCode::NOT_MODIFIED
    }

    /// Returns the validator of the document. A time of modification only counts if its second had passed, because
    /// another change in that second would go unnoticed.
    pub fn validator(&self) -> Option<Validator> {
        let headers = self.response.headers();
        // A clone would retain the connection's whole buffer.
        let copy = |name| HeaderValue::from_bytes(headers.get(name)?.as_bytes()).ok();
        if let Some(tag) = copy(ETAG).filter(|tag| tag.len() <= MAX_ETAG) {
            return Some(Validator(IF_NONE_MATCH, tag));
        }
        let has_passed = date(headers, &LAST_MODIFIED)? < date(headers, &DATE)?;
        copy(LAST_MODIFIED).filter(|_| has_passed).map(|time| Validator(IF_MODIFIED_SINCE, time))
    }

    /// Returns the body of a successful response.
    pub fn body(self) -> Result<Vec<u8>> {
        if self.response.status() == StatusCode::OK { Ok(self.response.into_body()) } else { Err(self.error()) }
    }

    /// Returns the error for a response with an unexpected status.
    pub fn error(&self) -> Error {
        let (status, what) = (self.response.status(), self.what);
        let error = match status.as_u16() {
            401 | 403 if self.arrival.has_dropped_credentials => Error::Permanent(format!(
                "failed to download {what}: {status} after a redirect to {}, which gets no credentials",
                self.arrival.url.origin().ascii_serialization()
            )),
            _ => Error::of_response(what, status, self.response.headers()),
        };
        error.through(self.arrival.forwarder.as_ref())
    }

    /// Like [`Fetched::body`], for a request that accepts compression.
    pub fn decoded_body(self) -> Result<Vec<u8>> {
        let is_compressed = self.response.headers().get(CONTENT_ENCODING).is_some_and(|coding| coding == "gzip");
        let (what, limit, body) = (self.what, self.limit, self.body()?);
        if !is_compressed {
            return Ok(body);
        }
        let mut decoded = Vec::new();
        let mut decoder = flate2::read::MultiGzDecoder::new(body.as_slice()).take(limit as u64 + 1);
        match runtime::runner::compute(|| decoder.read_to_end(&mut decoded)) {
            Ok(size) if size <= limit => Ok(decoded),
            Ok(_) => Err(Error::Permanent(format!("{what} is larger than {limit} bytes"))),
            Err(error) => Err(Error::Permanent(format!("failed to decompress {what}: {error}"))),
        }
    }
}
