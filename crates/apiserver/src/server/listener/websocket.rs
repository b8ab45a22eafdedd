//! Watches and logs over WebSockets (RFC 6455), for clients such as browsers that cannot read a streamed response. Each
//! event is one message.

use crate::api::relay::{self, TOKEN_PROTOCOL as TOKEN};
use crate::api::response::Messages;
use base64::Engine as _;
use base64::engine::general_purpose::{STANDARD, URL_SAFE_NO_PAD};
use bytes::{Buf, Bytes, BytesMut};
use futures_util::{SinkExt, StreamExt};
use http::request::Parts;
use http::{HeaderMap, HeaderValue, Response, StatusCode, header};
use http_body_util::BodyExt;
use hyper::body::Body;
use hyper::upgrade::OnUpgrade;
use hyper_util::rt::TokioIo;
use tokio::io::AsyncWriteExt;
use tokio_tungstenite::WebSocketStream;
use tokio_tungstenite::tungstenite::protocol::frame::coding::CloseCode;
use tokio_tungstenite::tungstenite::protocol::{CloseFrame, Role, WebSocketConfig};
use tokio_tungstenite::tungstenite::{self, Message};

/// The subprotocols for logs.
const BINARY: &str = "binary.k8s.io";
const BASE64: &str = "base64.binary.k8s.io";
/// The maximum size of a client's message in bytes. The content is ignored.
const LARGEST: usize = 64 * 1024;

impl Messages {
    /// Removes the first message from the buffer, if it is complete.
    fn next(self, buffer: &mut BytesMut) -> Option<Bytes> {
        match self {
            Messages::Chunks => (!buffer.is_empty()).then(|| buffer.split().freeze()),
            Messages::Lines => {
                let end = memchr::memchr(b'\n', buffer)? + 1;
                Some(buffer.split_to(end).freeze())
            }
            Messages::Counted => {
                let length = u32::from_be_bytes(*buffer.first_chunk()?) as usize;
                if buffer.len() - 4 < length {
                    return None;
                }
                buffer.advance(4);
                Some(buffer.split_to(length).freeze())
            }
        }
    }
}

/// A client's request to upgrade to a WebSocket.
#[derive(Debug)]
pub(super) struct UpgradeRequest {
    connection: OnUpgrade,
    accept: HeaderValue,
    protocol: Option<HeaderValue>,
}

impl UpgradeRequest {
    /// Parses the upgrade headers of a request, if it has them.
    pub fn of(parts: &Parts) -> Option<Self> {
        let headers = &parts.headers;
        if !headers.get(header::UPGRADE)?.as_bytes().eq_ignore_ascii_case(b"websocket") || !upgrades(headers) {
            return None;
        }
        let connection = parts.extensions.get::<OnUpgrade>()?.clone();
        let key = headers.get(header::SEC_WEBSOCKET_KEY)?.to_str().ok()?;
        let accept = HeaderValue::try_from(relay::accept_key(key)).ok()?;
        let offered: Vec<&str> = relay::items(headers, header::SEC_WEBSOCKET_PROTOCOL).collect();
        let protocol =
            offered.iter().find(|name| !name.is_empty() && offered.len() == 1 || [BINARY, BASE64].contains(name));
        Some(UpgradeRequest { connection, accept, protocol: protocol.and_then(|name| name.parse().ok()) })
    }

    /// Sends the response body as messages, and returns the handshake response.
    pub fn grant<B>(self, response: Response<B>, messages: Messages) -> Response<Bytes>
    where
        B: Body<Data = Bytes, Error: Send> + Send + 'static,
    {
        let mut head = Response::new(Bytes::new());
        *head.status_mut() = StatusCode::SWITCHING_PROTOCOLS;
        *head.headers_mut() = response.headers().clone();
        let headers = head.headers_mut();
        headers.remove(header::CONTENT_TYPE);
        headers.insert(header::UPGRADE, HeaderValue::from_static("websocket"));
        headers.insert(header::CONNECTION, HeaderValue::from_static("Upgrade"));
        headers.insert(header::SEC_WEBSOCKET_ACCEPT, self.accept);
        let is_base64 = self.protocol.as_ref().is_some_and(|protocol| protocol == BASE64);
        if let Some(protocol) = self.protocol {
            headers.insert(header::SEC_WEBSOCKET_PROTOCOL, protocol);
        }
        tokio::spawn(async move {
            let sent = match self.connection.await {
                Ok(connection) => converse(TokioIo::new(connection), response.into_body(), messages, is_base64).await,
                Err(error) => Err(std::io::Error::other(error).into()),
            };
            if let Err(error) = sent {
                tracing::debug!(%error, "a WebSocket watch failed");
            }
        });
        head
    }
}

/// Moves a token from the subprotocols to the `Authorization` header, so that it is not retained or echoed. The token
/// is invalid if it cannot be decoded or, as upstream, if no other subprotocol is offered.
pub(super) fn reveal_token(headers: &mut HeaderMap) {
    if !headers.contains_key(header::UPGRADE) || headers.contains_key(header::AUTHORIZATION) {
        return;
    }
    let Some(protocols) = headers.get(header::SEC_WEBSOCKET_PROTOCOL).and_then(|value| value.to_str().ok()) else {
        return;
    };
    let (tokens, others): (Vec<&str>, Vec<&str>) =
        protocols.split(',').map(str::trim).partition(|protocol| protocol.starts_with(TOKEN));
    let Some(first) = tokens.first() else { return };
    let read = first.strip_prefix(TOKEN).and_then(|text| URL_SAFE_NO_PAD.decode(text).ok());
    let token = read.filter(|_| tokens.len() == 1 && !others.is_empty()).unwrap_or_else(|| TOKEN.into());
    let credentials = HeaderValue::try_from([b"Bearer ", &token[..]].concat());
    let rest = HeaderValue::try_from(others.join(", "));
    if let (Ok(credentials), Ok(rest)) = (credentials, rest) {
        headers.insert(header::AUTHORIZATION, credentials);
        headers.insert(header::SEC_WEBSOCKET_PROTOCOL, rest);
    }
}

fn upgrades(headers: &HeaderMap) -> bool {
    headers.get_all(header::CONNECTION).iter().any(|value| {
        value.to_str().is_ok_and(|v| v.split(',').any(|token| token.trim().eq_ignore_ascii_case("upgrade")))
    })
}

/// Sends the messages of a body until it ends or the client closes the connection.
async fn converse<S, B>(stream: S, body: B, messages: Messages, is_base64: bool) -> tungstenite::Result<()>
where
    S: tokio::io::AsyncRead + tokio::io::AsyncWrite + Unpin,
    B: Body<Data = Bytes>,
{
    let limits = WebSocketConfig::default().max_message_size(Some(LARGEST)).max_frame_size(Some(LARGEST));
    let mut socket = WebSocketStream::from_raw_socket(stream, Role::Server, Some(limits.read_buffer_size(1024))).await;
    let mut body = std::pin::pin!(body);
    let mut pending = BytesMut::new();
    loop {
        tokio::select! {
            frame = body.frame() => {
                let Some(Ok(frame)) = frame else {
                    socket.close(Some(CloseFrame { code: CloseCode::Normal, reason: "".into() })).await?;
                    break;
                };
                pending.extend_from_slice(frame.data_ref().map(|data| &data[..]).unwrap_or_default());
                while let Some(content) = messages.next(&mut pending) {
                    let message = match messages {
                        Messages::Lines => Message::Text(content.try_into()?),
                        Messages::Chunks if is_base64 => Message::text(STANDARD.encode(content)),
                        Messages::Counted | Messages::Chunks => Message::Binary(content),
                    };
                    socket.feed(message).await?;
                }
            }
            // Reading queues the replies to pings and close frames.
            received = socket.next() => match received.transpose()? {
                Some(Message::Close(_)) => continue,
                Some(_) => {}
                None => break,
            },
        }
        socket.flush().await?;
    }
    Ok(socket.get_mut().shutdown().await?)
}

#[cfg(test)]
mod tests {
    use super::*;
    use futures_util::stream;
    use http_body_util::StreamBody;
    use hyper::body::Frame;
    use std::convert::Infallible;
    use tokio::io::AsyncReadExt;

    const TEXT: u8 = 1;
    const CLOSE: u8 = 8;
    const PING: u8 = 9;

    #[test]
    fn the_accept_key_follows_the_standard() {
        assert_eq!(relay::accept_key("dGhlIHNhbXBsZSBub25jZQ=="), "s3pPLMBiTxaQ9kYGzzhZRbK+xOo=");
    }

    #[test]
    fn a_subprotocol_token_becomes_the_authorization_header() {
        let encoded = |token: &str| format!("{TOKEN}{}", URL_SAFE_NO_PAD.encode(token));
        let wrong = format!("Bearer {TOKEN}");
        for (protocols, authorization, rest) in [
            (format!("{}, binary.k8s.io", encoded("se/cret")), Some("Bearer se/cret"), "binary.k8s.io"),
            (format!("a,{},b", encoded("x")), Some("Bearer x"), "a, b"),
            (encoded("x"), Some(&*wrong), ""),
            (format!("a,{},{}", encoded("x"), encoded("y")), Some(&*wrong), "a"),
            (format!("a,{TOKEN}?"), Some(&*wrong), "a"),
            ("a, b".to_owned(), None, "a, b"),
        ] {
            let mut headers = HeaderMap::new();
            headers.insert(header::UPGRADE, HeaderValue::from_static("websocket"));
            headers.insert(header::SEC_WEBSOCKET_PROTOCOL, HeaderValue::try_from(&protocols).unwrap());
            reveal_token(&mut headers);
            let text = |name| headers.get(name).map(|value| value.to_str().unwrap());
            assert_eq!(text(header::AUTHORIZATION), authorization, "{protocols}");
            assert_eq!(text(header::SEC_WEBSOCKET_PROTOCOL), Some(rest), "{protocols}");
        }
    }

    #[test]
    fn only_complete_messages_are_extracted() {
        let mut buffer = BytesMut::from("a\nbb\nc");
        let lines: Vec<_> = std::iter::from_fn(|| Messages::Lines.next(&mut buffer)).collect();
        assert_eq!((lines, &buffer[..]), (vec![Bytes::from("a\n"), Bytes::from("bb\n")], &b"c"[..]));
        let mut buffer = BytesMut::from(&[0, 0, 0, 2, b'h', b'i', 0, 0, 0, 1][..]);
        assert_eq!(Messages::Counted.next(&mut buffer), Some(Bytes::from("hi")));
        assert_eq!(Messages::Counted.next(&mut buffer), None);
    }

    fn masked(kind: u8, content: &[u8]) -> Vec<u8> {
        let mut out = vec![128 | kind, 128 | content.len() as u8, 1, 2, 3, 4];
        out.extend(content.iter().zip([1, 2, 3, 4].iter().cycle()).map(|(byte, key)| byte ^ key));
        out
    }

    #[tokio::test]
    async fn unmasked_and_oversized_frames_end_the_connection() {
        for frame in [&[0x81, 1, b'x'][..], &[0x81, 255, 0, 0, 0, 0, 1, 0, 0, 0, 1, 2, 3, 4]] {
            let (mut client, server) = tokio::io::duplex(1024);
            client.write_all(frame).await.unwrap();
            let body = StreamBody::new(stream::pending::<Result<Frame<Bytes>, Infallible>>());
            assert!(converse(server, body, Messages::Lines, false).await.is_err(), "{frame:?}");
        }
    }

    #[tokio::test]
    async fn events_become_messages_until_the_body_ends() {
        let (mut client, server) = tokio::io::duplex(1024);
        let pieces = ["one\ntw", "o\n"].map(|piece| Ok::<_, Infallible>(Frame::data(Bytes::from(piece))));
        let body = StreamBody::new(stream::iter(pieces));
        let conversation = tokio::spawn(converse(server, body, Messages::Lines, false));
        let mut seen = Vec::new();
        client.read_to_end(&mut seen).await.unwrap();
        assert_eq!(seen, [&b"\x81\x04one\n"[..], b"\x81\x04two\n", b"\x88\x02\x03\xe8"].concat());
        conversation.await.unwrap().unwrap();
    }

    #[tokio::test]
    async fn clients_get_replies_and_may_close() {
        let (mut client, server) = tokio::io::duplex(1024);
        let body = StreamBody::new(stream::pending::<Result<Frame<Bytes>, Infallible>>());
        let conversation = tokio::spawn(converse(server, body, Messages::Lines, false));
        client
            .write_all(&[masked(PING, b"?"), masked(TEXT, b"nobody listens"), masked(CLOSE, b"")].concat())
            .await
            .unwrap();
        let mut seen = Vec::new();
        client.read_to_end(&mut seen).await.unwrap();
        assert_eq!(seen, b"\x8a\x01?\x88\x00");
        conversation.await.unwrap().unwrap();
    }
}
