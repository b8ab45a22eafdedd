//! The socket of a connection.

use super::progress::STALL_TIMEOUT;
use std::io::{self, IoSlice, Write};
use std::os::fd::AsFd;
use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::task::{Context, Poll, ready};
use std::time::Duration;
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio::net::TcpStream;
use tokio::time::{Instant, Sleep, sleep};

/// How often a blocked socket is tested for room. The kernel reports it only once much of the buffer is free, which can
/// take a slow reader longer than [`STALL_TIMEOUT`].
const PROBE_INTERVAL: Duration = Duration::from_secs(2);

/// A TCP stream that writes a single buffer with `send`, which is cheaper than `writev`. TLS always passes a list of
/// records, and most responses and events have only one. A write fails if the peer accepts nothing for [`STALL_TIMEOUT`].
pub(super) struct Socket {
    stream: TcpStream,
    blocked: Option<Blocked>,
    /// Whether the current response is relayed, and so exempt from the timeout.
    is_patient: Arc<AtomicBool>,
}

/// A write that waits for the peer.
struct Blocked {
    last_progress: Instant,
    probe: Pin<Box<Sleep>>,
}

impl Socket {
    pub fn new(stream: TcpStream) -> Self {
        // This ends a relayed stream whose client has lost power.
        _ = socket2::SockRef::from(&stream).set_tcp_keepalive(&socket2::TcpKeepalive::new().with_time(STALL_TIMEOUT));
        Socket { stream, blocked: None, is_patient: Arc::default() }
    }

    /// Returns the switch that suspends the timeout.
    pub fn patience(&self) -> Arc<AtomicBool> {
        self.is_patient.clone()
    }

    fn stream(self: Pin<&mut Self>) -> Pin<&mut TcpStream> {
        Pin::new(&mut self.get_mut().stream)
    }

    /// Waits while the socket is not reported writable, and writes whatever fits at each probe.
    fn poll_blocked(&mut self, context: &mut Context<'_>, pieces: &[IoSlice<'_>]) -> Poll<io::Result<usize>> {
        let new = || Blocked { last_progress: Instant::now(), probe: Box::pin(sleep(PROBE_INTERVAL)) };
        let blocked = self.blocked.get_or_insert_with(new);
        loop {
            ready!(blocked.probe.as_mut().poll(context));
            // Tokio makes no system call until the socket is reported writable, so this uses a duplicate.
            let duplicate = self.stream.as_fd().try_clone_to_owned().map(std::net::TcpStream::from);
            if let Ok(written) = duplicate.and_then(|mut duplicate| duplicate.write_vectored(pieces)) {
                // The probe stays due until the buffer is full again.
                blocked.last_progress = Instant::now();
                return Poll::Ready(Ok(written));
            }
            if blocked.last_progress.elapsed() >= STALL_TIMEOUT && !self.is_patient.load(Ordering::Relaxed) {
                return Poll::Ready(Err(io::Error::new(io::ErrorKind::TimedOut, "the client stopped reading")));
            }
            blocked.probe.as_mut().reset(Instant::now() + PROBE_INTERVAL);
        }
    }
}

impl AsyncRead for Socket {
    fn poll_read(self: Pin<&mut Self>, context: &mut Context<'_>, buffer: &mut ReadBuf<'_>) -> Poll<io::Result<()>> {
        self.stream().poll_read(context, buffer)
    }
}

impl AsyncWrite for Socket {
    fn poll_write(self: Pin<&mut Self>, context: &mut Context<'_>, bytes: &[u8]) -> Poll<io::Result<usize>> {
        self.poll_write_vectored(context, &[IoSlice::new(bytes)])
    }

    fn poll_write_vectored(
        self: Pin<&mut Self>,
        context: &mut Context<'_>,
        pieces: &[IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        let mut filled = pieces.iter().filter(|piece| !piece.is_empty());
        let this = self.get_mut();
        let written = match (filled.next(), filled.next()) {
            (Some(only), None) => Pin::new(&mut this.stream).poll_write(context, only),
            _ => Pin::new(&mut this.stream).poll_write_vectored(context, pieces),
        };
        if written.is_pending() {
            return this.poll_blocked(context, pieces);
        }
        this.blocked = None;
        written
    }

    fn is_write_vectored(&self) -> bool {
        self.stream.is_write_vectored()
    }

    fn poll_flush(self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        self.stream().poll_flush(context)
    }

    fn poll_shutdown(self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        self.stream().poll_shutdown(context)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use tokio::io::{AsyncReadExt, AsyncWriteExt};
    use tokio::net::TcpListener;

    #[tokio::test]
    async fn pieces_arrive_in_order() {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let mut client = TcpStream::connect(listener.local_addr().unwrap()).await.unwrap();
        let mut socket = Socket::new(listener.accept().await.unwrap().0);
        for pieces in [&[&b"one"[..]][..], &[b"", b"two", b""], &[b"three", b"four"], &[b""], &[]] {
            let slices: Vec<IoSlice<'_>> = pieces.iter().map(|piece| IoSlice::new(piece)).collect();
            let whole: usize = pieces.iter().map(|piece| piece.len()).sum();
            assert_eq!(socket.write_vectored(&slices).await.unwrap(), whole);
        }
        socket.shutdown().await.unwrap();
        let mut received = String::new();
        client.read_to_string(&mut received).await.unwrap();
        assert_eq!(received, "onetwothreefour");
    }

    #[tokio::test(start_paused = true)]
    async fn a_write_fails_only_after_the_peer_stops_reading() {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let mut client = std::net::TcpStream::connect(listener.local_addr().unwrap()).unwrap();
        client.set_nonblocking(true).unwrap();
        let mut socket = Socket::new(listener.accept().await.unwrap().0);
        let writer = tokio::spawn(async move { tokio::io::copy(&mut tokio::io::repeat(0), &mut socket).await });
        for _ in 0..30 {
            sleep(STALL_TIMEOUT / 10).await;
            let _ = io::Read::read(&mut client, &mut vec![0; 64 * 1024]);
            assert!(!writer.is_finished());
        }
        assert_eq!(writer.await.unwrap().unwrap_err().kind(), io::ErrorKind::TimedOut);
    }
}
