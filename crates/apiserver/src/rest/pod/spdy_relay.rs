//! Relays the output of `exec` and `attach` to a SPDY client, and makes a lost connection an error.
//!
//! client-go treats an error stream that ends without a status as success. With kube-apiserver, which only copies bytes,
//! a restart of the kubelet or of the server therefore looks like exit code 0.

use super::spdy::{self, Frame, RawFrame};
use crate::api::relay;
use http::{HeaderMap, HeaderName};
use object::{Status, json};
use std::io;
use tokio::io::{AsyncRead, AsyncWrite, AsyncWriteExt};

/// The ID of the error stream, which client-go opens first.
const ERROR_STREAM: u32 = 1;
/// Begins the error stream. JSON allows it before a status, but alone it is invalid, so the client fails without one.
const STATUS_PREFIX: &[u8] = b" ";
const PROTOCOLS: HeaderName = HeaderName::from_static("x-stream-protocol-version");

/// Returns whether a request has client-go's list of protocols. Another client may open its streams in another order.
pub(super) fn is_client_go(headers: &HeaderMap) -> bool {
    let offered: Vec<&str> = relay::items(headers, PROTOCOLS).collect();
    offered.ends_with(&["v4.channel.k8s.io", "v3.channel.k8s.io", "v2.channel.k8s.io", "channel.k8s.io"])
}

/// Returns whether a node's response selects a protocol in which every command ends with a status.
pub(super) fn ends_with_status(headers: &HeaderMap) -> bool {
    let protocol = headers.get(PROTOCOLS).and_then(|value| value.to_str().ok());
    matches!(protocol, Some("v4.channel.k8s.io" | "v5.channel.k8s.io"))
}

/// Returns the status of a command whose node has disconnected, in JSON.
pub(super) fn lost_connection() -> Vec<u8> {
    json::to_vec(&Status::unknown("lost the connection to the node before the command ended").to_value())
}

/// Forwards the node's frames until either side ends, and then closes the client's connection.
pub(super) async fn send_output(node: impl AsyncRead + Unpin, mut client: impl AsyncWrite + Unpin, is_client_go: bool) {
    if forward(node, &mut client, is_client_go).await.is_ok() {
        let _ = client.shutdown().await;
    }
}

/// Forwards only complete frames, so that a status can follow wherever the connection breaks. A node that ends in order
/// resets every stream, so nothing is added then, even for a client that opens its streams in another order.
async fn forward(
    mut node: impl AsyncRead + Unpin,
    client: &mut (impl AsyncWrite + Unpin),
    is_client_go: bool,
) -> io::Result<()> {
    let mut has_ended = false;
    while let Ok(frame) = RawFrame::read(&mut node).await {
        client.write_all(&frame.to_bytes()).await?;
        match frame.parse() {
            Frame::Reply { stream: ERROR_STREAM } if is_client_go => {
                client.write_all(&spdy::data(ERROR_STREAM, STATUS_PREFIX)).await?;
            }
            Frame::Data { stream: ERROR_STREAM, .. } => has_ended = true,
            _ => {}
        }
        client.flush().await?;
    }
    if !has_ended {
        client.write_all(&spdy::data(ERROR_STREAM, &lost_connection())).await?;
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn one_status_arrives_wherever_the_connection_breaks() {
        let (output, lost) = (spdy::data(3, b"output"), spdy::data(ERROR_STREAM, &lost_connection()));
        let sent = [output.clone(), spdy::data(ERROR_STREAM, br#"{"status":"Success"}"#)].concat();
        for cut in 0..=sent.len() {
            let mut received = Vec::new();
            send_output(&sent[..cut], &mut received, true).await;
            let expected = match cut {
                _ if cut < output.len() => lost.clone(),
                _ if cut < sent.len() => [output.clone(), lost.clone()].concat(),
                _ => sent.clone(),
            };
            assert_eq!(received, expected, "after {cut} bytes");
        }
    }
}
