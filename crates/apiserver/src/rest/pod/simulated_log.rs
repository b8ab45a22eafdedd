//! The log of a container on a simulated node, which is the text of an annotation.

use super::log_options::LogOptions;
use super::streams::log_response;
use crate::api::response::{Body, Outcome, Response};
use crate::api::simulated::{LOG, PREVIOUS_LOG, annotation};
use crate::registry::Stored;
use crate::rest::Request;
use bytes::Bytes;
use futures_util::{StreamExt, stream};
use http_body_util::StreamBody;
use hyper::body::Frame;
use jiff::Timestamp;
use kinds::read::Read;
use object::{Status, Value};
use std::convert::Infallible;
use store::{Range, Watch};

/// Responds with the log. With `follow`, the response continues while the container runs.
pub(super) async fn respond(
    request: &Request<'_>,
    pod: &Value,
    container: &str,
    options: LogOptions,
) -> Outcome<Response> {
    let run = Run::select(pod, container, options.previous).map_err(Status::bad_request)?;
    let follows = options.follow && run.is_running;
    let mut log = Log::new(pod, container, run, options);
    let first = log.existing();
    if !follows {
        return Ok(log_response(Body::Whole(first)));
    }
    let revision = pod.meta_str("resourceVersion").parse().unwrap_or_default();
    let (store, key) = (&request.registry.store, Range::key(request.key()));
    // An unchanged Pod can be older than the store's history.
    let watch = store.watch(&key, store.compacted().max(revision)).await;
    let watch = watch.map_err(|error| Status::internal(error.to_string()))?;
    let clock = request.registry.clock.clone();
    let later = stream::unfold((log, watch), move |(mut log, mut watch)| {
        let clock = clock.clone();
        async move { Some((log.next(&mut watch, &*clock).await?, (log, watch))) }
    });
    let mut stop = request.registry.shutdown.signal();
    let chunks =
        stream::iter([first]).chain(later).take_until(async move { stop.wait_for(|stop| *stop).await.is_ok() });
    let frames = chunks.map(|chunk| Ok::<_, Infallible>(Frame::data(chunk)));
    Ok(log_response(Body::stream(StreamBody::new(frames))))
}

/// One run of a container.
#[derive(Debug, PartialEq, Eq)]
struct Run {
    started: Timestamp,
    restarts: i64,
    is_running: bool,
}

impl Run {
    /// Returns the run whose log is requested, or the kubelet's error.
    fn select(pod: &Value, container: &str, previous: bool) -> Result<Run, String> {
        let subject = format!("container {container:?} in pod {:?}", pod.name());
        let lists = ["containerStatuses", "initContainerStatuses", "ephemeralContainerStatuses"];
        let mut statuses = lists.iter().flat_map(|list| pod.sub("status").list(list));
        let Some(status) = statuses.find(|status| status.text("name") == container) else {
            // The simulated kubelet writes no status while a Pod starts.
            return Err(format!("{subject} is waiting to start: ContainerCreating"));
        };
        let run = |state: &Value, is_running: bool| {
            Some(Run {
                started: state.text("startedAt").parse().ok()?,
                restarts: status.int("restartCount"),
                is_running,
            })
        };
        let (state, last) = (status.sub("state"), run(status.sub("lastState").sub("terminated"), false));
        if previous {
            return last.ok_or_else(|| format!("previous terminated {subject} not found"));
        }
        let current = run(state.sub("running"), true).or_else(|| run(state.sub("terminated"), false));
        current.or(last).ok_or_else(|| match state.sub("waiting").text("reason") {
            _ if state.has("terminated") => format!("{subject} is terminated"),
            "ErrImagePull" => format!("{subject} is waiting to start: image can't be pulled"),
            "ImagePullBackOff" => format!("{subject} is waiting to start: trying and failing to pull image"),
            reason => format!("{subject} is waiting to start: {reason}"),
        })
    }
}

/// The state of one response.
struct Log {
    container: String,
    run: Run,
    options: LogOptions,
    /// The text that the response has covered so far.
    text: String,
    has_ended: bool,
}

impl Log {
    fn new(pod: &Value, container: &str, run: Run, options: LogOptions) -> Log {
        let text = text(pod, container, options.previous);
        Log { container: container.to_owned(), run, options, text, has_ended: false }
    }

    /// Returns the selected lines of the current text. They all date from the start of the container.
    fn existing(&mut self) -> Bytes {
        let text = self.text.clone();
        let lines: Vec<&str> = text.split_inclusive('\n').collect();
        let skipped = self.options.tail_lines.map_or(0, |tail| lines.len().saturating_sub(tail));
        self.format(lines.into_iter().skip(skipped), self.run.started)
    }

    /// Waits for changes of the Pod, and returns the new lines. Returns `None` at the end of the log.
    async fn next(&mut self, watch: &mut Watch, clock: &(dyn Fn() -> Timestamp + Send + Sync)) -> Option<Bytes> {
        let mut output: Vec<u8> = Vec::new();
        while output.is_empty() && !self.has_ended {
            for event in watch.next().await.ok()?.events.iter() {
                match event.value.clone().and_then(Stored::read).filter(|_| !self.has_ended) {
                    Some(pod) => output.extend(self.update(&pod.value(0), clock())),
                    None => self.has_ended = true,
                }
            }
        }
        (!output.is_empty()).then(|| output.into())
    }

    /// Returns the lines that were appended, or all lines if the text was replaced.
    fn update(&mut self, pod: &Value, now: Timestamp) -> Bytes {
        self.has_ended = Run::select(pod, &self.container, false).ok().as_ref() != Some(&self.run);
        let new = text(pod, &self.container, false);
        let old = std::mem::replace(&mut self.text, new.clone());
        self.format(new.strip_prefix(&old).unwrap_or(&new).split_inclusive('\n'), now)
    }

    fn format<'t>(&mut self, lines: impl Iterator<Item = &'t str>, time: Timestamp) -> Bytes {
        if self.options.since.is_some_and(|since| time < since) {
            return Bytes::new();
        }
        let prefix = if self.options.timestamps { format!("{time:.9} ") } else { String::new() };
        let mut output = lines.flat_map(|line| [prefix.as_str(), line]).collect::<String>().into_bytes();
        if let Some(left) = &mut self.options.limit_bytes {
            output.truncate(*left);
            *left -= output.len();
            self.has_ended |= *left == 0;
        }
        output.into()
    }
}

/// Returns the annotation's text as complete lines.
fn text(pod: &Value, container: &str, previous: bool) -> String {
    let text =
        annotation(pod, PREVIOUS_LOG, container).filter(|_| previous).or_else(|| annotation(pod, LOG, container));
    let text = text.unwrap_or_default();
    if text.is_empty() || text.ends_with('\n') { text.to_owned() } else { format!("{text}\n") }
}

#[cfg(test)]
mod tests {
    use super::*;

    const RUNNING: &str = "state: {running: {startedAt: '1970-01-01T00:00:09Z'}}";
    const CRASHED: &str = "lastState: {terminated: {startedAt: '1970-01-01T00:00:01Z'}}";

    fn pod(log: &str, status: &str) -> Value {
        let text = format!(
            "{{metadata: {{name: p, annotations: {{@log: other, @log.c: {log:?}, @previous-log: panic}}}},
              status: {{containerStatuses: [{{name: c, {status}}}]}}}}"
        );
        object::yaml::parse(text.replace('@', "simulated.stanchion.dev/").as_bytes()).unwrap()
    }

    fn open(pod: &Value, options: LogOptions) -> Result<Log, String> {
        Ok(Log::new(pod, "c", Run::select(pod, "c", options.previous)?, options))
    }

    #[test]
    fn options_select_the_lines() {
        let all = LogOptions::default;
        for (options, expected) in [
            (all(), "a\nb\n"),
            (LogOptions { previous: true, ..all() }, "panic\n"),
            (LogOptions { tail_lines: Some(0), ..all() }, ""),
            (LogOptions { tail_lines: Some(9), limit_bytes: Some(3), ..all() }, "a\nb"),
            (LogOptions { tail_lines: Some(1), timestamps: true, ..all() }, "1970-01-01T00:00:09.000000000Z b\n"),
            (LogOptions { since: Timestamp::from_second(10).ok(), ..all() }, ""),
        ] {
            assert_eq!(open(&pod("a\nb", &format!("{RUNNING}, {CRASHED}")), options).unwrap().existing(), expected);
        }
    }

    #[test]
    fn a_container_that_never_ran_has_no_log() {
        for (status, previous, expected) in [
            (RUNNING, true, r#"previous terminated container "c" in pod "p" not found"#),
            ("state: {waiting: {reason: PodInitializing}}", false, "is waiting to start: PodInitializing"),
            ("state: {waiting: {reason: ImagePullBackOff}}", false, "trying and failing to pull image"),
            ("state: {terminated: {exitCode: 137}}", false, "is terminated"),
        ] {
            let error = Run::select(&pod("", status), "c", previous).unwrap_err();
            assert!(error.ends_with(expected), "{error}");
        }
    }

    #[test]
    fn following_returns_new_lines_until_the_container_exits() {
        let mut log = open(&pod("a", RUNNING), LogOptions::default()).unwrap();
        for (text, status, expected, has_ended) in
            [("a", RUNNING, "", false), ("a\nb", RUNNING, "b\n", false), ("z", CRASHED, "z\n", true)]
        {
            assert_eq!(log.update(&pod(text, status), Timestamp::UNIX_EPOCH), expected);
            assert_eq!(log.has_ended, has_ended);
        }
    }
}
