//! An HTTP/1.1 or HTTP/2 connection on which every unsuccessful response is an error.

use crate::Result;
use bytes::Bytes;
use compat::client::{Request, Target};
use http_body_util::{BodyExt, Full};
use hyper::body::Incoming;
use hyper::client::conn::{http1, http2};
use hyper_util::rt::{TokioExecutor, TokioIo};
use object::Value;
use std::sync::Arc;

#[derive(Clone, Copy, PartialEq)]
pub enum Protocol {
    Http1,
    Http2,
}

pub enum Connection {
    Http1(http1::SendRequest<Full<Bytes>>),
    Http2(http2::SendRequest<Full<Bytes>>),
}

impl Connection {
    pub async fn open(target: &Target, protocol: Protocol) -> Result<Self> {
        if protocol == Protocol::Http1 {
            let (sender, driver) = http1::handshake(TokioIo::new(target.connect().await?)).await?;
            tokio::spawn(driver);
            return Ok(Connection::Http1(sender));
        }
        let mut target = target.clone();
        Arc::make_mut(&mut target.tls).alpn_protocols = vec![b"h2".to_vec()];
        // The window and frame sizes of Go's client.
        let mut builder = http2::Builder::new(TokioExecutor::new());
        builder.initial_stream_window_size(4 << 20).initial_connection_window_size(1 << 30).max_frame_size(1 << 20);
        let (sender, driver) = builder.handshake(TokioIo::new(target.connect().await?)).await?;
        tokio::spawn(driver);
        Ok(Connection::Http2(sender))
    }

    /// Returns the body of the response.
    pub async fn send(&mut self, request: &Request) -> Result<Incoming> {
        let mut builder = hyper::Request::builder().method(request.method.as_str());
        for (name, value) in &request.headers {
            builder = builder.header(name, value);
        }
        let body = Full::from(request.body.clone().unwrap_or_default());
        let response = match self {
            Connection::Http1(sender) => {
                sender.ready().await?;
                sender.send_request(builder.uri(&request.path).header("Host", "127.0.0.1").body(body)?).await?
            }
            Connection::Http2(sender) => {
                sender.send_request(builder.uri(format!("https://127.0.0.1{}", request.path)).body(body)?).await?
            }
        };
        if !response.status().is_success() {
            let text = response.collect().await?.to_bytes();
            return Err(format!("{} {}: {}", request.method, request.path, String::from_utf8_lossy(&text)).into());
        }
        Ok(response.into_body())
    }

    /// Reads the whole response, and returns its first kilobyte or more.
    pub async fn drain(&mut self, request: &Request) -> Result<Vec<u8>> {
        let (mut body, mut head) = (self.send(request).await?, Vec::new());
        while let Some(frame) = body.frame().await {
            if let Some(data) = frame?.data_ref().filter(|_| head.len() < 1024) {
                head.extend_from_slice(data);
            }
        }
        Ok(head)
    }

    /// Creates an object from YAML and returns the response.
    pub async fn create(&mut self, path: &str, yaml: &str) -> Result<Value> {
        let body = self.send(&Request::new("POST", path).body("application/yaml", yaml)).await?;
        Ok(object::json::parse(&body.collect().await?.to_bytes())?)
    }
}
