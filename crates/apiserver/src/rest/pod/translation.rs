//! Translates kubectl's WebSocket protocol for `exec` and `attach` to SPDY, which every node speaks.

use super::spdy::{self, Frame};
use super::spdy_relay::lost_connection;
use crate::api::relay;
use crate::api::response::{Response, plain};
use crate::rest::Request;
use futures_util::{Sink, SinkExt, Stream, StreamExt};
use http::{HeaderMap, HeaderName, HeaderValue, header};
use hyper::upgrade::OnUpgrade;
use hyper_util::rt::TokioIo;
use object::json;
use std::io;
use std::pin::pin;
use std::time::Duration;
use tokio::io::{AsyncRead, AsyncWrite, AsyncWriteExt};
use tokio::time::timeout;
use tokio_tungstenite::WebSocketStream;
use tokio_tungstenite::tungstenite::protocol::frame::coding::CloseCode;
use tokio_tungstenite::tungstenite::protocol::{CloseFrame, Role, WebSocketConfig};
use tokio_tungstenite::tungstenite::{self, Message};

const PROTOCOL: &str = "v5.channel.k8s.io";
/// The channels. The first byte of a message selects one.
const STDIN: u8 = 0;
const STDOUT: u8 = 1;
const STDERR: u8 = 2;
const STATUS: u8 = 3;
const RESIZE: u8 = 4;
/// Closes the channel in the second byte.
const CLOSE: u8 = 255;
/// The longest status that is accepted from a node, in bytes.
const MAX_STATUS: usize = 1 << 20;
/// How long a node may take to accept the streams, and a client to disconnect after the status.
const PATIENCE: Duration = Duration::from_secs(60);

/// A client's request for [`PROTOCOL`].
pub(super) struct Translation {
    client: OnUpgrade,
    accept: HeaderValue,
    /// The IDs and types of the streams that the node expects.
    streams: Vec<(u32, &'static str)>,
}

impl Translation {
    /// Returns `None` for a request that can be relayed as it is.
    pub fn of(request: &Request<'_>) -> Option<Self> {
        let (headers, has) = (&request.parts.headers, |name| request.query.flag(name));
        let is_offered = relay::items(headers, header::SEC_WEBSOCKET_PROTOCOL).any(|name| name == PROTOCOL);
        if !is_offered || request.info.subresource == "portforward" {
            return None;
        }
        let streams = [
            (STDIN, "stdin", has("stdin")),
            (STDOUT, "stdout", has("stdout")),
            (STDERR, "stderr", has("stderr") && !has("tty")),
            (STATUS, "error", true),
            (RESIZE, "resize", has("tty")),
        ];
        Some(Translation {
            client: relay::upgrade(request.parts)?.clone(),
            accept: relay::accept_key(headers.get(header::SEC_WEBSOCKET_KEY)?.to_str().ok()?).parse().ok()?,
            streams: streams
                .into_iter()
                .filter_map(|(channel, kind, is_used)| is_used.then_some((id(channel), kind)))
                .collect(),
        })
    }

    /// Returns the headers of the request to the kubelet.
    pub fn kubelet_headers() -> HeaderMap {
        upgrade_headers("SPDY/3.1", HeaderName::from_static("x-stream-protocol-version"), "v4.channel.k8s.io")
    }

    /// Starts to translate, and returns the response that completes the client's handshake.
    pub fn start(self, node: OnUpgrade) -> Response {
        let mut response = plain(101, "");
        *response.headers_mut() = upgrade_headers("websocket", header::SEC_WEBSOCKET_PROTOCOL, PROTOCOL);
        response.headers_mut().insert(header::SEC_WEBSOCKET_ACCEPT, self.accept);
        response.extensions_mut().insert(crate::api::response::Relayed);
        tokio::spawn(async move {
            if let Ok((client, node)) = tokio::try_join!(self.client, node) {
                translate(TokioIo::new(client), TokioIo::new(node), &self.streams).await;
            }
        });
        response
    }
}

async fn translate<S: AsyncRead + AsyncWrite + Unpin>(client: S, mut node: S, streams: &[(u32, &str)]) {
    let config = WebSocketConfig::default().max_message_size(Some(spdy::MAX_PAYLOAD));
    let (mut to_client, from_client) =
        WebSocketStream::from_raw_socket(client, Role::Server, Some(config)).await.split();
    let is_open = matches!(timeout(PATIENCE, open(&mut node, streams)).await, Ok(Ok(())));
    let (from_node, to_node) = tokio::io::split(node);
    let output = async {
        let mut status = if is_open { send_output(from_node, &mut to_client, streams).await? } else { Vec::new() };
        if json::parse(&status).is_err() {
            status = lost_connection();
        }
        to_client.send(message(STATUS, &status)).await?;
        to_client.send(Message::Close(Some(CloseFrame { code: CloseCode::Normal, reason: "".into() }))).await
    };
    let mut input = pin!(send_input(from_client, to_node));
    tokio::select! {
        () = &mut input => {}
        // Closing a socket with unread input would discard the output that is still in transit.
        // A slow client may not have read the end of the output yet, so it closes the connection itself.
        _ = output => { let _ = input.await; }
    }
}

/// Opens the streams and waits for the replies, because a node discards input that arrives before them.
async fn open(node: &mut (impl AsyncRead + AsyncWrite + Unpin), streams: &[(u32, &str)]) -> io::Result<()> {
    node.write_all(&spdy::open(streams)?).await?;
    node.flush().await?;
    let mut replies = 0;
    while replies < streams.len() {
        match spdy::read(node).await? {
            Frame::Reply { .. } => replies += 1,
            Frame::Data { .. } => return Err(io::ErrorKind::ConnectionRefused.into()),
            Frame::Other => {}
        }
    }
    Ok(())
}

/// Forwards input until the client disconnects. Input that the node no longer accepts is discarded.
async fn send_input(
    mut client: impl Stream<Item = tungstenite::Result<Message>> + Unpin,
    mut node: impl AsyncWrite + Unpin,
) {
    let mut is_writable = true;
    while let Some(Ok(message)) = client.next().await {
        let frame = match message {
            Message::Ping(_) => spdy::ping(),
            Message::Binary(_) | Message::Text(_) => match &message.into_data()[..] {
                [channel @ (STDIN | RESIZE), payload @ ..] => spdy::data(id(*channel), payload),
                [CLOSE, STDIN] => spdy::close(id(STDIN)),
                _ => continue,
            },
            _ => continue,
        };
        is_writable = is_writable && node.write_all(&frame).await.is_ok() && node.flush().await.is_ok();
    }
}

/// Forwards output until its streams or the connection end. Returns as much of the command's status as has arrived.
async fn send_output(
    mut node: impl AsyncRead + Unpin,
    client: &mut (impl Sink<Message, Error = tungstenite::Error> + Unpin),
    streams: &[(u32, &str)],
) -> tungstenite::Result<Vec<u8>> {
    let (mut open, mut status) = (vec![STDOUT, STDERR, STATUS], Vec::new());
    open.retain(|channel| streams.iter().any(|(stream, _)| *stream == id(*channel)));
    while !open.is_empty() && status.len() < MAX_STATUS {
        let Ok(frame) = spdy::read(&mut node).await else { break };
        let Frame::Data { stream, payload, is_last } = frame else { continue };
        match open.iter().copied().find(|channel| id(*channel) == stream) {
            Some(STATUS) => status.extend(payload),
            Some(channel) if !payload.is_empty() => client.send(message(channel, &payload)).await?,
            _ => {}
        }
        open.retain(|channel| !is_last || id(*channel) != stream);
    }
    Ok(status)
}

/// Returns the ID of a channel's stream.
fn id(channel: u8) -> u32 {
    2 * u32::from(channel) + 1
}

fn message(channel: u8, payload: &[u8]) -> Message {
    Message::binary([&[channel][..], payload].concat())
}

fn upgrade_headers(transport: &'static str, name: HeaderName, protocol: &'static str) -> HeaderMap {
    let headers = [(header::CONNECTION, "Upgrade"), (header::UPGRADE, transport), (name, protocol)];
    headers.into_iter().map(|(name, value)| (name, HeaderValue::from_static(value))).collect()
}
