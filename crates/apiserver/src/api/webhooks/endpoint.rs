//! A webhook at a fixed URL that is called with the server's own credentials, instead of one that an API object
//! configures.

use super::client::{Call, Fault, Target};
use super::transport::Transport;
use super::{ClientConfig, WebhookClient};
use bytes::Bytes;
use http::{HeaderValue, Uri};
use object::go;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::Instant;

/// A webhook's URL and TLS configuration.
pub struct Endpoint {
    client: Arc<WebhookClient>,
    transport: Transport,
    config: ClientConfig,
    uri: Uri,
}

impl Endpoint {
    /// A URL that is reached with this client's side of TLS.
    ///
    /// # Errors
    ///
    /// If it is none, or not of https.
    pub fn new(client: Arc<WebhookClient>, url: &str, tls: Arc<rustls::ClientConfig>) -> Result<Self, String> {
        let uri: Uri = url.parse().map_err(|e| format!("parse {}: {e}", go::quote(url)))?;
        if uri.scheme_str() != Some("https") {
            return Err(format!("{} is not an https URL", go::quote(url)));
        }
        let config = ClientConfig { target: Target::Url(url.to_owned()), bundle: String::new() };
        Ok(Endpoint { client, transport: Transport::new(tls), config, uri })
    }

    /// Creates an endpoint for an `http` URL, which is called without TLS.
    pub fn plain(client: Arc<WebhookClient>, uri: Uri) -> Self {
        let config = ClientConfig { target: Target::Url(uri.to_string()), bundle: String::new() };
        Endpoint { client, transport: Transport::plain(), config, uri }
    }

    /// Posts JSON and returns the status code. The `Authorization` header is sent only to the URL's own host.
    ///
    /// # Errors
    ///
    /// A human-readable message if there was no response.
    pub async fn post(
        &self,
        authorization: Option<&HeaderValue>,
        body: Bytes,
        timeout: Duration,
    ) -> Result<u16, String> {
        self.exchange(authorization, body, timeout).await.map(|(code, _)| code)
    }

    /// Like [`Endpoint::post`], but also returns the response body.
    pub async fn exchange(
        &self,
        authorization: Option<&HeaderValue>,
        body: Bytes,
        timeout: Duration,
    ) -> Result<(u16, Bytes), String> {
        let call = Call {
            transport: &self.transport,
            resolver: self.client.resolver(),
            deadline: Instant::now() + timeout,
            authorization: authorization.zip(self.uri.authority()),
        };
        let reply = call.post(&self.config, self.uri.clone(), body).await.map_err(|fault| match fault {
            Fault::Request(why) | Fault::Body(why) => why,
            Fault::Deadline => "context deadline exceeded".to_owned(),
        });
        reply
            .map(|reply| (reply.status.as_u16(), reply.body))
            .map_err(|why| format!("Post {}: {why}", go::quote(&self.uri.to_string())))
    }
}
