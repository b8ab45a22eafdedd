//! The way from a scenario to its server.

use crate::client::{Client, Request, Response, Target};
use std::pin::Pin;
use std::sync::Arc;

type Exchange = Arc<dyn Fn(Request) -> Pin<Box<dyn Future<Output = Response> + Send>> + Send + Sync>;

/// The server on which scenarios are replayed.
#[derive(Clone)]
pub enum Endpoint {
    /// A server behind a socket.
    Network(Target),
    /// A function that serves requests, so that the clock can be paused.
    InProcess(Exchange),
}

pub(crate) enum Connection {
    Network(Client),
    InProcess(Exchange),
}

impl Endpoint {
    pub(super) fn connect(&self) -> Connection {
        match self {
            Endpoint::Network(target) => Connection::Network(Client::new(target.clone())),
            Endpoint::InProcess(exchange) => Connection::InProcess(exchange.clone()),
        }
    }
}

impl Connection {
    pub(super) async fn send(&mut self, request: &Request) -> Result<Response, String> {
        match self {
            Connection::Network(client) => client.send(request).await,
            Connection::InProcess(exchange) => Ok(exchange(request.clone()).await),
        }
    }
}
