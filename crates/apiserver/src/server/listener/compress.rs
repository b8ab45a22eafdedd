//! Response compression as upstream does it: gzip at the fastest level, for reads of 128 KiB or more.

use super::WireResponse;
use crate::api::response::Compressible;
use bytes::Bytes;
use flate2::Compression;
use flate2::write::GzEncoder;
use http::{HeaderMap, HeaderValue, Method, Response, header};
use http_body_util::{BodyExt, Either, Full};
use hyper::body::{Body, Frame};
use std::io::Write;
use std::pin::Pin;
use std::task::{Context, Poll, ready};

type BoxError = Box<dyn std::error::Error + Send + Sync>;

/// Smaller responses are not compressed.
const THRESHOLD: u64 = 128 * 1024;

/// Returns whether the client accepts gzip for this request.
pub(super) fn wanted(method: &Method, headers: &HeaderMap) -> bool {
    method == Method::GET
        && headers.get_all(header::ACCEPT_ENCODING).iter().any(|value| {
            value.to_str().is_ok_and(|v| v.split(',').any(|e| e.split(';').next().unwrap_or_default().trim() == "gzip"))
        })
}

/// Compresses a response that is large enough. A stream is compressed only for a `remote` client, because on the
/// loopback interface that costs several times more than sending it.
pub(super) async fn response<B>(response: Response<B>, remote: bool) -> WireResponse<B>
where
    B: Body<Data = Bytes, Error: Into<BoxError>>,
{
    if remote && response.extensions().get::<Compressible>().is_some() {
        let encoder = Some(Box::new(GzEncoder::new(Vec::new(), Compression::fast())));
        let mut response = response.map(|body| Either::Left(Either::Right(Gzip { body: Box::pin(body), encoder })));
        announce(response.headers_mut());
        return response;
    }
    let large = response.body().size_hint().exact().is_some_and(|n| n >= THRESHOLD);
    if !large || response.headers().contains_key(header::CONTENT_ENCODING) {
        return plain(response);
    }
    let (mut parts, body) = response.into_parts();
    let Ok(plain) = body.collect().await else {
        return Response::from_parts(parts, Either::Right(Full::default()));
    };
    let packed = tokio::task::spawn_blocking(move || gzip(plain.to_bytes())).await;
    match packed {
        Ok(Ok(bytes)) => {
            announce(&mut parts.headers);
            Response::from_parts(parts, Either::Right(Full::from(bytes)))
        }
        Ok(Err(plain)) => Response::from_parts(parts, Either::Right(Full::from(plain))),
        Err(_) => Response::from_parts(parts, Either::Right(Full::default())),
    }
}

/// Returns a response unchanged.
pub(super) fn plain<B>(response: Response<B>) -> WireResponse<B> {
    response.map(|body| Either::Left(Either::Left(body)))
}

fn announce(headers: &mut HeaderMap) {
    headers.insert(header::CONTENT_ENCODING, HeaderValue::from_static("gzip"));
    headers.append(header::VARY, HeaderValue::from_static("Accept-Encoding"));
    headers.remove(header::CONTENT_LENGTH);
}

/// A body that is compressed while it is sent.
pub(super) struct Gzip<B> {
    body: Pin<Box<B>>,
    /// `None` after the last chunk.
    encoder: Option<Box<GzEncoder<Vec<u8>>>>,
}

impl<B: Body<Data = Bytes, Error: Into<BoxError>>> Body for Gzip<B> {
    type Data = Bytes;
    type Error = BoxError;

    fn poll_frame(self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<Option<Result<Frame<Bytes>, BoxError>>> {
        let this = self.get_mut();
        while let Some(encoder) = &mut this.encoder {
            let frame = ready!(this.body.as_mut().poll_frame(context)).transpose().map_err(Into::<BoxError>::into)?;
            match &frame {
                Some(frame) => encoder.write_all(frame.data_ref().map_or(&[], |data| data))?,
                None => encoder.try_finish()?,
            }
            let packed = std::mem::take(encoder.get_mut());
            if frame.is_none() {
                this.encoder = None;
            }
            if !packed.is_empty() {
                return Poll::Ready(Some(Ok(Frame::data(packed.into()))));
            }
        }
        Poll::Ready(None)
    }
}

/// The compressed bytes, or the plain ones back where compression fails.
fn gzip(plain: Bytes) -> Result<Bytes, Bytes> {
    let mut encoder = GzEncoder::new(Vec::with_capacity(plain.len() / 8), Compression::fast());
    match encoder.write_all(&plain).and_then(|()| encoder.finish()) {
        Ok(packed) => Ok(packed.into()),
        Err(_) => Err(plain),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn a_streamed_list_is_compressed_for_remote_clients_only() {
        let chunks: Vec<String> = (0..50_000).map(|number| format!("item {number},")).collect();
        for remote in [false, true] {
            let frames = chunks.iter().map(|chunk| Ok::<_, BoxError>(Frame::data(Bytes::from(chunk.clone()))));
            let mut list = Response::new(http_body_util::StreamBody::new(futures_util::stream::iter(frames)));
            list.extensions_mut().insert(Compressible);
            let (head, body) = response(list, remote).await.into_parts();
            assert_eq!(head.headers.contains_key(header::CONTENT_ENCODING), remote);
            let body = body.collect().await.unwrap().to_bytes();
            let text = match remote {
                true => std::io::read_to_string(flate2::read::GzDecoder::new(&*body)),
                false => std::io::read_to_string(&*body),
            };
            assert!(text.unwrap() == chunks.concat());
        }
    }
}
