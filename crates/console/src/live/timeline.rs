//! Follows a trace that a server may still be writing.

use super::Output;
use crate::error::{Error, Result};
use crate::traces::{Trace, additions_json};
use std::sync::Arc;
use std::time::Duration;
use tokio::time::{Instant, sleep};
use trace::analysis::timeline::Timeline;

/// How often the sizes of the files are checked.
const POLL: Duration = Duration::from_millis(100);

pub(super) async fn follow(trace: Arc<Trace>, output: &Output) {
    let (mut seen, mut sent) = (None, None);
    loop {
        let start = Instant::now();
        let fingerprint = blocking(&trace, |trace| Ok(trace.fingerprint())).await;
        if seen.as_ref() != Some(&fingerprint) {
            seen = Some(fingerprint);
            if let Err(error) = send_changes(&trace, &mut sent, output).await {
                output.error(&error).await;
            }
        }
        // Reading a large trace takes at most half of the time.
        sleep(POLL.max(start.elapsed())).await;
    }
}

async fn send_changes(trace: &Arc<Trace>, sent: &mut Option<Arc<Timeline>>, output: &Output) -> Result<()> {
    let timeline = blocking(trace, Trace::reload).await?;
    let earlier = sent.replace(timeline.clone()).filter(|earlier| timeline.extends(earlier));
    let reset = earlier.is_none();
    let additions = additions_json(&timeline, &earlier.unwrap_or_default());
    output.send_json(&format!(r#""reset":{reset},"append":{additions}"#)).await;
    let report = blocking(trace, Trace::report).await?;
    output.send_json(&format!(r#""report":{report}"#)).await;
    Ok(())
}

async fn blocking<T: Send + 'static>(trace: &Arc<Trace>, read: fn(&Trace) -> Result<T>) -> Result<T> {
    let trace = trace.clone();
    let outcome = tokio::task::spawn_blocking(move || read(&trace)).await;
    outcome.map_err(|error| Error::new(500, format!("failed to read the trace: {error}")))?
}
