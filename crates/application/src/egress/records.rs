//! Reads a TLS stream one record at a time, as Go does.
//!
//! Some proxies write an error page when the server closes its end of a tunnel. rustls would discard the last response
//! if it read that page together with it.

use std::io;
use std::pin::Pin;
use std::task::{Context, Poll, ready};

use tokio::io::{AsyncRead, ReadBuf};

/// The size of a record's header, which ends with the length of its body.
const HEADER: usize = 5;

/// A reader whose reads never cross the end of a record.
pub(super) struct Records<R> {
    inner: R,
    /// The part of the next header that has been read.
    header: Vec<u8>,
    /// The unread bytes of the current record's body.
    left: usize,
}

impl<R> Records<R> {
    pub fn new(inner: R) -> Self {
        Records { inner, header: Vec::new(), left: 0 }
    }
}

impl<R: AsyncRead + Unpin> AsyncRead for Records<R> {
    fn poll_read(self: Pin<&mut Self>, context: &mut Context<'_>, buffer: &mut ReadBuf<'_>) -> Poll<io::Result<()>> {
        let Records { inner, header, left } = self.get_mut();
        let wanted = if *left > 0 { *left } else { HEADER - header.len() }.min(buffer.remaining());
        let mut part = ReadBuf::new(buffer.initialize_unfilled_to(wanted));
        ready!(Pin::new(inner).poll_read(context, &mut part))?;
        let count = part.filled().len();
        if *left > 0 {
            *left -= count;
        } else {
            header.extend(part.filled());
        }
        if let [_, _, _, high, low] = header[..] {
            *left = u16::from_be_bytes([high, low]).into();
            header.clear();
        }
        buffer.advance(count);
        Poll::Ready(Ok(()))
    }
}

#[cfg(test)]
mod tests {
    use tokio::io::AsyncReadExt;

    use super::*;

    #[tokio::test]
    async fn the_bytes_after_a_record_need_another_read() {
        let mut records = Records::new(&b"\x17\x03\x03\x00\x02abHTTP/1.0 502"[..]);
        for expected in [&b"\x17\x03\x03\x00\x02"[..], b"ab", b"HTTP/"] {
            let mut buffer = [0; 64];
            let count = records.read(&mut buffer).await.unwrap();
            assert_eq!(&buffer[..count], expected);
        }
    }
}
