//! The client, with the logic that all requests share.

use crate::cache::Monitor;
use crate::cache::progress::Followers;
use crate::connection::Dedicated;
use crate::decode;
use crate::discovery::Discovery;
use crate::error::{self, Error, Result};
use crate::{Api, Resource, Response, Transport, term};
use bytes::{Bytes, BytesMut};
use futures_util::StreamExt;
use http::header::{ACCEPT, CONTENT_TYPE, HeaderName, HeaderValue, USER_AGENT};
use http::{HeaderMap, Method};
use object::{Value, json};
use std::sync::Arc;

/// A client of a server. Clones are cheap, and share the results of discovery.
#[derive(Clone)]
pub struct Client {
    transport: Arc<dyn Transport>,
    headers: Arc<HeaderMap>,
    discovery: Arc<Discovery>,
    followers: Arc<Followers>,
    monitor: Option<Monitor>,
    /// The identity to impersonate cannot be sent, so no request may be.
    invalid_identity: bool,
    is_dedicated: bool,
}

impl std::fmt::Debug for Client {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Client").field("headers", &self.headers).finish_non_exhaustive()
    }
}

/// A request before it is sent.
pub(crate) struct Call<'a> {
    pub(crate) method: Method,
    /// The path with the query.
    pub(crate) target: String,
    pub(crate) accept: &'static str,
    pub(crate) content_type: &'static str,
    pub(crate) body: Option<&'a Value>,
}

pub(crate) const JSON: &str = "application/json";

impl Call<'static> {
    pub(crate) fn get(target: String) -> Self {
        Call { method: Method::GET, target, accept: JSON, content_type: JSON, body: None }
    }
}

impl Client {
    /// A client whose requests this transport carries.
    pub fn new(transport: Arc<dyn Transport>) -> Self {
        let client = Client {
            transport,
            headers: Arc::default(),
            discovery: Arc::default(),
            followers: Arc::default(),
            monitor: None,
            invalid_identity: false,
            is_dedicated: false,
        };
        client.with_user_agent(concat!("stanchion/", env!("CARGO_PKG_VERSION")))
    }

    /// Returns the client with another user agent. The part before the first `/` is the default field manager.
    #[must_use]
    pub fn with_user_agent(&self, agent: &str) -> Client {
        let mut headers = (*self.headers).clone();
        if let Ok(agent) = HeaderValue::from_bytes(agent.as_bytes()) {
            headers.insert(USER_AGENT, agent);
        }
        Client { headers: Arc::new(headers), ..self.clone() }
    }

    /// A client that acts as somebody else. The sender must be allowed to.
    #[must_use]
    pub fn acting_as(&self, user: &str, groups: &[&str]) -> Client {
        let mut headers = (*self.headers).clone();
        headers.remove("impersonate-group");
        let mut invalid_identity = false;
        headers.remove("impersonate-user");
        for (header, name) in
            groups.iter().map(|group| ("impersonate-group", *group)).chain([("impersonate-user", user)])
        {
            match HeaderValue::from_bytes(name.as_bytes()) {
                Ok(name) => _ = headers.append(HeaderName::from_static(header), name),
                Err(_) => invalid_identity = true,
            }
        }
        // Servers ignore a blank user, and would grant the request the sender's own permissions.
        invalid_identity |= user.trim().is_empty();
        Client { headers: Arc::new(headers), invalid_identity, ..self.clone() }
    }

    /// Returns a client whose caches a monitor supervises.
    #[must_use]
    pub fn with_monitor(&self, monitor: Monitor) -> Client {
        Client { monitor: Some(monitor), ..self.clone() }
    }

    /// Returns the monitor of this client's caches.
    pub fn monitor(&self) -> Option<&Monitor> {
        self.monitor.as_ref()
    }

    /// Returns the caches that were opened through this client and its clones.
    pub(crate) fn followers(&self) -> &Followers {
        &self.followers
    }

    /// Returns a client whose requests pass through a wrapper, such as a rate limiter.
    #[must_use]
    pub fn wrap_transport(&self, wrap: impl FnOnce(Arc<dyn Transport>) -> Arc<dyn Transport>) -> Client {
        Client { transport: wrap(self.transport.clone()), ..self.clone() }
    }

    /// Returns a client whose requests use a connection that other requests cannot congest.
    pub(crate) fn dedicated(&self) -> Client {
        Client { is_dedicated: true, ..self.clone() }
    }

    /// The requests about one resource.
    pub fn api(&self, resource: &Resource) -> Api {
        Api { client: self.clone(), resource: resource.clone() }
    }

    /// Returns the resource of a kind from discovery, or `None` if it is not served. Only positive results are cached.
    pub async fn resource_of(&self, api_version: &str, kind: &str) -> Result<Option<Resource>> {
        self.discovery.find(self, api_version, kind).await
    }

    /// Returns the resource of a kind in the most preferred version that serves it. Always queries the server.
    #[doc(hidden)]
    pub async fn preferred_resource(&self, group: &str, kind: &str) -> Result<Option<Resource>> {
        self.discovery.preferred(self, group, kind).await
    }

    /// Gets a path of the server, such as `/version`.
    pub async fn get_path(&self, target: &str) -> Result<Value> {
        self.value(Call::get(target.to_owned())).await
    }

    /// Sends another program's request with this client's identity. Of its headers, only `Accept` and `Content-Type` are
    /// kept. A response of any code is returned as it is.
    #[doc(hidden)]
    pub async fn forward(&self, mut request: http::Request<Bytes>) -> Result<Response> {
        self.check_identity()?;
        term::check(request.method())?;
        let given = std::mem::replace(request.headers_mut(), (*self.headers).clone());
        for name in [ACCEPT, CONTENT_TYPE] {
            if let Some(value) = given.get(&name) {
                request.headers_mut().insert(name, value.clone());
            }
        }
        self.transport.send(request).await
    }

    fn check_identity(&self) -> Result<()> {
        if self.invalid_identity {
            return Err(Error::Content("the user or group to impersonate is not a valid name".to_owned()));
        }
        Ok(())
    }

    /// Sends a request and decodes the response. A failure status is an error.
    pub(crate) async fn value(&self, call: Call<'_>) -> Result<Value> {
        let body = self.bytes(call).await?;
        json::parse(&body).map_err(|e| Error::Content(e.to_string()))
    }

    /// Sends a request whose response is a list.
    pub(crate) async fn list(&self, call: Call<'_>) -> Result<Value> {
        decode::envelope(&self.bytes(call).await?, 2).map_err(|e| Error::Content(e.to_string()))
    }

    pub(crate) async fn bytes(&self, call: Call<'_>) -> Result<Bytes> {
        collect(self.send(call).await?).await
    }

    /// Sends a request. A response code of 400 or more is an error.
    pub(crate) async fn send(&self, call: Call<'_>) -> Result<Response> {
        self.check_identity()?;
        call.body.map(decode::check_readable).transpose()?;
        let body = call.body.map(|body| Bytes::from(json::to_vec(body))).unwrap_or_default();
        let mut request = http::Request::builder()
            .method(call.method)
            .uri(call.target)
            .body(body)
            .map_err(|e| Error::Content(e.to_string()))?;
        *request.headers_mut() = (*self.headers).clone();
        request.headers_mut().insert(ACCEPT, HeaderValue::from_static(call.accept));
        if call.body.is_some() {
            request.headers_mut().insert(CONTENT_TYPE, HeaderValue::from_static(call.content_type));
        }
        if self.is_dedicated {
            request.extensions_mut().insert(Dedicated);
        }
        let uri = request.uri().clone();
        term::check(request.method())?;
        let response = self.transport.send(request).await?;
        let code = response.status().as_u16();
        if code < 400 {
            return Ok(response);
        }
        let body = collect(response).await?;
        let error = Error::from(error::status_of_body(code, &body));
        if error.is_unserved() {
            self.discovery.forget(uri.path());
        }
        Err(error)
    }
}

/// The whole body.
async fn collect(response: Response) -> Result<Bytes> {
    let mut stream = response.into_body();
    let Some(first) = stream.next().await.transpose()? else { return Ok(Bytes::new()) };
    let Some(second) = stream.next().await.transpose()? else { return Ok(first) };
    let mut all = BytesMut::from(first);
    all.extend_from_slice(&second);
    while let Some(piece) = stream.next().await.transpose()? {
        all.extend_from_slice(&piece);
    }
    Ok(all.freeze())
}

#[cfg(test)]
mod tests {
    use super::*;

    struct Accepting;

    impl Transport for Accepting {
        fn send(&self, _: http::Request<Bytes>) -> crate::BoxFuture<'_, Result<Response>> {
            Box::pin(async { Ok(http::Response::new(crate::whole("{}"))) })
        }
    }

    #[test]
    fn a_user_agent_need_not_be_ascii() {
        let client = Client::new(Arc::new(Accepting)).with_user_agent("opérateur/1");
        assert_eq!(client.headers[USER_AGENT].as_bytes(), "opérateur/1".as_bytes());
    }

    #[tokio::test]
    async fn an_invalid_identity_never_falls_back_to_the_sender() {
        let client = Client::new(Arc::new(Accepting));
        for (user, group, is_sent) in [("zoë", "g", true), ("a\nb", "g", false), (" ", "g", false), ("a", "\n", false)]
        {
            assert_eq!(client.acting_as(user, &[group]).get_path("/").await.is_ok(), is_sent, "{user:?} {group:?}");
        }
    }
}
