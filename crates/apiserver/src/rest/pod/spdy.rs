//! The part of a SPDY/3.1 client that `exec` and `attach` need. Nodes use no flow control, and their headers carry
//! nothing of interest, so none is decompressed.

use flate2::Compression;
use flate2::write::ZlibEncoder;
use std::io::{self, Write};
use tokio::io::{AsyncRead, AsyncReadExt};

/// The largest payload of a frame, in bytes.
pub(super) const MAX_PAYLOAD: usize = 0xff_ffff;
/// The first words of control frames, which hold the version and the type. That of a data frame is its stream's ID.
const SYN_STREAM: u32 = 0x8003_0001;
const SYN_REPLY: u32 = 0x8003_0002;
const RST_STREAM: u32 = 0x8003_0003;
const PING: u32 = 0x8003_0006;
/// The flag of a stream's last frame, in the second word.
const FIN: u32 = 1 << 24;

/// A frame from the server.
pub(super) enum Frame {
    /// The server has accepted a stream.
    Reply {
        stream: u32,
    },
    /// A reset is an empty last frame.
    Data {
        stream: u32,
        payload: Vec<u8>,
        is_last: bool,
    },
    Other,
}

pub(super) async fn read(reader: &mut (impl AsyncRead + Unpin)) -> io::Result<Frame> {
    Ok(RawFrame::read(reader).await?.parse())
}

/// A complete frame as it was received.
pub(super) struct RawFrame {
    first: u32,
    second: u32,
    payload: Vec<u8>,
}

impl RawFrame {
    pub async fn read(reader: &mut (impl AsyncRead + Unpin)) -> io::Result<Self> {
        let (first, second) = (reader.read_u32().await?, reader.read_u32().await?);
        let mut payload = vec![0; second as usize & MAX_PAYLOAD];
        reader.read_exact(&mut payload).await?;
        Ok(RawFrame { first, second, payload })
    }

    pub fn to_bytes(&self) -> Vec<u8> {
        frame(self.first, self.second, &self.payload)
    }

    pub fn parse(self) -> Frame {
        let RawFrame { first, second, payload } = self;
        match (first, payload.first_chunk().copied().map(u32::from_be_bytes)) {
            (SYN_REPLY, Some(stream)) => Frame::Reply { stream },
            (RST_STREAM, Some(stream)) => Frame::Data { stream, payload: Vec::new(), is_last: true },
            (0..0x8000_0000, _) => Frame::Data { stream: first, payload, is_last: second & FIN != 0 },
            _ => Frame::Other,
        }
    }
}

/// Returns the frames that open all streams of a connection. Each has an odd, increasing ID and a `streamtype`.
pub(super) fn open(streams: &[(u32, &str)]) -> io::Result<Vec<u8>> {
    let (mut frames, mut headers) = (Vec::new(), ZlibEncoder::new(Vec::new(), Compression::none()));
    for (stream, kind) in streams {
        headers.write_all(&1u32.to_be_bytes())?;
        for text in ["streamtype", kind] {
            headers.write_all(&(text.len() as u32).to_be_bytes())?;
            headers.write_all(text.as_bytes())?;
        }
        headers.flush()?;
        let block = std::mem::take(headers.get_mut());
        frames.extend(frame(SYN_STREAM, 0, &[&stream.to_be_bytes()[..], &[0; 6], &block].concat()));
    }
    Ok(frames)
}

pub(super) fn data(stream: u32, payload: &[u8]) -> Vec<u8> {
    frame(stream, 0, payload)
}

pub(super) fn close(stream: u32) -> Vec<u8> {
    frame(stream, FIN, &[])
}

pub(super) fn ping() -> Vec<u8> {
    frame(PING, 0, &1u32.to_be_bytes())
}

fn frame(first: u32, flags: u32, payload: &[u8]) -> Vec<u8> {
    [&first.to_be_bytes()[..], &(flags | payload.len() as u32).to_be_bytes(), payload].concat()
}
