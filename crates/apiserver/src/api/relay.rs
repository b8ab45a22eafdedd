//! Relays a request to another server: headers, streamed responses and protocol upgrades.

use super::response::{Body, Completion, Failure, Relayed, Response};
use super::shutdown::Shutdown;
use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use bytes::Bytes;
use futures_util::{StreamExt, stream};
use http::header::{self, HeaderMap, HeaderValue};
use http::request::Parts;
use http_body_util::{BodyExt, StreamBody};
use hyper::body::Incoming;
use hyper::upgrade::{OnUpgrade, Upgraded};
use hyper_util::rt::TokioIo;
use ring::digest::{SHA1_FOR_LEGACY_USE_ONLY, digest};
use std::pin::pin;
use std::time::Duration;
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt, ReadHalf, WriteHalf};

/// The prefix of the WebSocket subprotocol in which a browser, which cannot set other headers, sends its token.
pub(crate) const TOKEN_PROTOCOL: &str = "base64url.bearer.authorization.k8s.io.";
/// Headers that apply to a single connection (RFC 9110, section 7.6.1).
const HOP_BY_HOP: [&str; 7] =
    ["connection", "keep-alive", "proxy-authorization", "proxy-connection", "te", "transfer-encoding", "upgrade"];
/// How long the output of a tunnel may continue after the client has ended its input.
const LINGER: Duration = Duration::from_secs(60);

/// Returns the client's connection, if it requests a protocol upgrade.
pub(crate) fn upgrade(parts: &Parts) -> Option<&OnUpgrade> {
    parts.extensions.get().filter(|_| parts.headers.contains_key(header::UPGRADE))
}

/// Returns the `Sec-WebSocket-Accept` for a client's key (RFC 6455, section 4.2.2).
pub(crate) fn accept_key(key: &str) -> String {
    STANDARD.encode(digest(&SHA1_FOR_LEGACY_USE_ONLY, format!("{key}258EAFA5-E914-47DA-95CA-C5AB0DC85B11").as_bytes()))
}

/// Returns the headers to forward, without the client's credentials and any identity that it claims.
pub(crate) fn request_headers(parts: &Parts) -> HeaderMap {
    let mut headers = end_to_end(&parts.headers);
    for name in parts.headers.keys().map(|name| name.as_str()) {
        let is_identity = name == "authorization" || name.starts_with("x-remote-") || name.starts_with("impersonate-");
        if is_identity || matches!(name, "host" | "accept-encoding" | "content-length" | "expect") {
            headers.remove(name);
        }
    }
    headers.remove(header::SEC_WEBSOCKET_PROTOCOL);
    let offered = items(&parts.headers, header::SEC_WEBSOCKET_PROTOCOL);
    let protocols: Vec<&str> = offered.filter(|protocol| !protocol.starts_with(TOKEN_PROTOCOL)).collect();
    if let Some(protocols) = HeaderValue::try_from(protocols.join(", ")).ok().filter(|value| !value.is_empty()) {
        headers.insert(header::SEC_WEBSOCKET_PROTOCOL, protocols);
    }
    if let Some(protocol) = upgrade(parts).and(parts.headers.get(header::UPGRADE)) {
        headers.insert(header::UPGRADE, protocol.clone());
        headers.insert(header::CONNECTION, HeaderValue::from_static("Upgrade"));
    }
    headers
}

/// Returns the comma-separated items in all values of a header.
pub(crate) fn items(headers: &HeaderMap, name: header::HeaderName) -> impl Iterator<Item = &str> {
    let values = headers.get_all(name).into_iter().filter_map(|value| value.to_str().ok());
    values.flat_map(|value| value.split(',')).map(str::trim)
}

/// Returns the error for a redirect. A client that followed it could send its credentials wherever the backend points.
pub(crate) fn forbidden_redirect() -> Failure {
    Failure::Text(502, "the backend attempted to redirect this request, which is not permitted".to_owned())
}

/// Streams a backend's response, and calls `on_end` when its body is fully read. If the backend fails or this server
/// shuts down, the client sees a broken response.
pub(crate) fn response(
    response: http::Response<Incoming>,
    shutdown: &Shutdown,
    on_end: impl FnOnce() + Send + 'static,
) -> Response {
    let ((head, body), completion) = (response.into_parts(), Completion::default());
    if hyper::body::Body::is_end_stream(&body) {
        completion.complete();
    }
    let state = (body, Some(on_end), completion.clone());
    let frames = stream::unfold(state, |(mut body, mut on_end, completion)| async move {
        let frame = body.frame().await.transpose().ok()?;
        // A body of known length is not polled again after its last frame.
        if let Some(on_end) = on_end.take_if(|_| frame.is_none() || hyper::body::Body::is_end_stream(&body)) {
            completion.complete();
            on_end();
        }
        Some((Ok(frame?), (body, on_end, completion)))
    });
    let mut stop = shutdown.signal();
    let frames = frames.take_until(async move { stop.wait_for(|stop| *stop).await.is_ok() });
    let mut response = Response::new(Body::stream(StreamBody::new(frames)));
    (*response.status_mut(), *response.headers_mut()) = (head.status, end_to_end(&head.headers));
    response.extensions_mut().insert(completion);
    response.extensions_mut().insert(Relayed);
    response
}

/// Connects a client to a backend that has responded with 101, and returns that response.
pub(crate) fn tunnel(client: OnUpgrade, response: http::Response<Incoming>) -> Response {
    let is_websocket = items(response.headers(), header::UPGRADE).any(|name| name.eq_ignore_ascii_case("websocket"));
    tunnel_with(client, response, move |backend, client| copy(backend, client, is_websocket.then(Frames::default)))
}

/// Like [`tunnel`], but `output` forwards the backend's data to the client.
pub(crate) fn tunnel_with<F: Future<Output = ()> + Send + 'static>(
    client: OnUpgrade,
    mut response: http::Response<Incoming>,
    output: impl FnOnce(ReadHalf<TokioIo<Upgraded>>, WriteHalf<TokioIo<Upgraded>>) -> F + Send + 'static,
) -> Response {
    let backend = hyper::upgrade::on(&mut response);
    tokio::spawn(async move {
        if let Ok((client, backend)) = tokio::try_join!(client, backend) {
            splice(TokioIo::new(client), TokioIo::new(backend), output).await;
        }
    });
    response.extensions_mut().insert(Relayed);
    response.map(|_| Body::Whole(Bytes::new()))
}

/// Copies in both directions. Unlike in `copy_bidirectional`, a failure of one does not discard the data of the other:
/// a command can exit without reading its input, and its output and exit code must still arrive.
async fn splice<S: AsyncRead + AsyncWrite, F: Future<Output = ()>>(
    client: S,
    backend: S,
    output: impl FnOnce(ReadHalf<S>, WriteHalf<S>) -> F,
) {
    let ((from_client, to_client), (from_backend, to_backend)) = (tokio::io::split(client), tokio::io::split(backend));
    let mut input = pin!(async {
        let mut from_client = from_client;
        copy(&mut from_client, to_backend, None).await;
        // Closing a socket with unread input resets it, which discards the output that is still in transit.
        copy(from_client, tokio::io::sink(), None).await;
    });
    let mut output = pin!(output(from_backend, to_client));
    tokio::select! {
        () = &mut input => drop(tokio::time::timeout(LINGER, output).await),
        // A slow client may not have read the end of the output yet, so it closes the connection itself.
        () = &mut output => input.await,
    }
}

/// Copies until either side ends or fails, and then closes the writer.
async fn copy(mut reader: impl AsyncRead + Unpin, mut writer: impl AsyncWrite + Unpin, mut frames: Option<Frames>) {
    let mut buffer = vec![0; 16 * 1024];
    while let Ok(count @ 1..) = reader.read(&mut buffer).await {
        let mut rest = &buffer[..count];
        while !rest.is_empty() {
            let (piece, after) = rest.split_at(frames.as_mut().map_or(rest.len(), |frames| frames.advance(rest)));
            if writer.write_all(piece).await.is_err() || writer.flush().await.is_err() {
                return;
            }
            rest = after;
        }
    }
    let _ = writer.shutdown().await;
}

/// Finds the ends of a server's WebSocket frames, so that no two share a TLS record. The Python client polls its socket
/// before each frame, and would not notice one that it has already decrypted.
#[derive(Default)]
struct Frames {
    header: Vec<u8>,
    payload_left: u64,
}

impl Frames {
    /// Consumes the bytes at the start of `data` that belong to the current frame, and returns their number.
    fn advance(&mut self, data: &[u8]) -> usize {
        let mut rest = data;
        while let (0, [byte, after @ ..]) = (self.payload_left, rest) {
            self.header.push(*byte);
            rest = after;
            self.payload_left = match self.header[..] {
                [_, length @ 0..126] => length.into(),
                [_, 126, high, low] => u16::from_be_bytes([high, low]).into(),
                [_, _, ref length @ ..] if let Ok(length) = length.try_into() => u64::from_be_bytes(length),
                _ => continue,
            };
            self.header.clear();
            break;
        }
        let payload = self.payload_left.min(rest.len() as u64);
        self.payload_left -= payload;
        data.len() - rest.len() + payload as usize
    }
}

fn end_to_end(headers: &HeaderMap) -> HeaderMap {
    let mut kept = headers.clone();
    for name in items(headers, header::CONNECTION).chain(HOP_BY_HOP) {
        kept.remove(name);
    }
    kept
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn frame_ends_are_found_across_reads() {
        let data = [
            &[0x82, 0][..],
            &[0x82, 1, 9],
            &[0x82, 126, 0, 2, 9, 9],
            &[0x82, 127, 0, 0, 0, 0, 0, 0, 0, 1, 9],
            &[0x88, 0],
        ]
        .concat();
        for cut in 1..data.len() {
            let (mut frames, mut position, mut ends) = (Frames::default(), 0, std::collections::BTreeSet::new());
            while position < data.len() {
                position += frames.advance(if position < cut { &data[position..cut] } else { &data[position..] });
                ends.insert(position);
            }
            assert_eq!(ends, [2, 5, 11, 22, 24, cut].into());
        }
    }

    #[tokio::test(start_paused = true)]
    async fn output_arrives_although_the_backend_has_stopped_reading() {
        let ((mut client, near), (mut backend, far)) = (tokio::io::duplex(16), tokio::io::duplex(100_000));
        backend.write_all(&[7; 50_000]).await.unwrap();
        drop(backend);
        let tunnel = tokio::spawn(splice(near, far, |backend, client| copy(backend, client, None)));
        client.write_all(&[1; 1000]).await.unwrap();
        assert_eq!(client.read_to_end(&mut Vec::new()).await.unwrap(), 50_000);
        tokio::time::sleep(LINGER * 2).await;
        assert!(!tunnel.is_finished(), "only the client knows when it has read everything");
        drop(client);
        tunnel.await.unwrap();
    }
}
