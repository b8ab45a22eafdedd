//! Watch streams that are late or expire. Each frame of a watch has whole events, so both work on frames.

use crate::api::response::Body;
use bytes::Bytes;
use futures_util::stream;
use http_body_util::{BodyExt, StreamBody};
use hyper::body::Frame;
use std::collections::VecDeque;
use std::time::Duration;
use tokio::time::{Instant, sleep_until};

/// The number of frames that a late watch reads ahead. Beyond that, it falls further behind.
const MAX_QUEUED: usize = 4096;

/// Delivers each frame `delay` after it was produced.
pub(super) fn late(body: Body, delay: Duration) -> Body {
    let queue = VecDeque::<(Instant, Frame<Bytes>)>::new();
    let frames = stream::unfold((body, queue, false), move |(mut body, mut queue, mut has_ended)| async move {
        loop {
            let due = queue.front().map(|(due, _)| *due);
            tokio::select! {
                biased;
                () = sleep_until(due.unwrap_or_else(Instant::now)), if due.is_some() => {
                    let (_, frame) = queue.pop_front()?;
                    return Some((Ok(frame), (body, queue, has_ended)));
                }
                frame = body.frame(), if !has_ended && queue.len() < MAX_QUEUED => match frame {
                    Some(Ok(frame)) => queue.push_back((Instant::now() + delay, frame)),
                    None => has_ended = true,
                },
                else => return None,
            }
        }
    });
    Body::stream(StreamBody::new(frames))
}

/// Ends a watch after `lifetime` with the frame that `error` returns.
pub(super) fn expiring(body: Body, lifetime: Duration, error: impl FnOnce() -> Bytes + Send + 'static) -> Body {
    let end = Instant::now() + lifetime;
    let frames = stream::unfold(Some((body, error)), move |state| async move {
        let (mut body, error) = state?;
        if Instant::now() < end
            && let Ok(frame) = tokio::time::timeout_at(end, body.frame()).await
        {
            return Some((frame?, Some((body, error))));
        }
        Some((Ok(Frame::data(error())), None))
    });
    Body::stream(StreamBody::new(frames))
}

#[cfg(test)]
mod tests {
    use super::*;
    use futures_util::StreamExt;
    use http_body_util::BodyStream;

    /// Returns a body that produces the frames `1`, `2` and `3`, one per second.
    fn ticks() -> Body {
        Body::stream(StreamBody::new(stream::iter(["1", "2", "3"]).then(|text| async move {
            tokio::time::sleep(Duration::from_secs(1)).await;
            Ok(Frame::data(Bytes::from(text)))
        })))
    }

    async fn arrivals(body: Body) -> Vec<String> {
        let start = Instant::now();
        let data = BodyStream::new(body).map(|frame| frame.unwrap().into_data().unwrap());
        data.map(|data| format!("{} at {:?}", String::from_utf8_lossy(&data), start.elapsed())).collect().await
    }

    #[tokio::test(start_paused = true)]
    async fn the_delay_does_not_accumulate() {
        assert_eq!(arrivals(late(ticks(), Duration::from_secs(10))).await, ["1 at 11s", "2 at 12s", "3 at 13s"]);
    }

    #[tokio::test(start_paused = true)]
    async fn events_are_delivered_until_the_watch_expires() {
        let body = expiring(ticks(), Duration::from_millis(1500), || "gone".into());
        assert_eq!(arrivals(body).await, ["1 at 1s", "gone at 1.5s"]);
    }
}
