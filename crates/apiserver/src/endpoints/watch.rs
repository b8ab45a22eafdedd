//! Watches: the changes of a collection as they happen.

use crate::api::metrics::InFlight;
use crate::api::request::options::{InitialEvents, ListOptions, parse_version};
use crate::api::request::{Encoding, Form, PROTOBUF, Shape};
use crate::api::response::{self, Body, Failure, Messages, Outcome, Response};
use crate::api::table::{self, Include};
use crate::registry::catalogue::Resource;
use crate::registry::{self, BatchKey, FrameKey, Registry, Selection, Side, Stored, rows};
use crate::rest::Request;
use crate::rest::generic::encode::{self, Versioned};
use base64::Engine;
use bytes::Bytes;
use futures_util::stream;
use http_body_util::StreamBody;
use hyper::body::Frame;
use kinds::protobuf::Encoder;
use object::internal::version::{Behavior, gate_enabled};
use object::{Map, Status, Value, json, map};
use prometheus::IntCounter;
use std::collections::BTreeSet;
use std::convert::Infallible;
use std::future::Future;
use std::pin::Pin;
use std::sync::Arc;
use std::time::Duration;
use store::{Batch, Entry, Event, Key, Range, Revision, WatchError};
use tokio::time::{Instant, Sleep};

/// No watch lasts longer than this many seconds, ten years; clocks cannot count as far as clients can.
const LONGEST: u64 = 10 * 366 * 24 * 60 * 60;
/// The shortest time after which a watch without a timeout ends; the longest is twice that (upstream's
/// `minRequestTimeout`).
const SHORTEST: Duration = Duration::from_secs(1800);
/// How often a watch that wants bookmarks gets one.
const BOOKMARK: Duration = Duration::from_secs(60);
/// How long before its timeout a watch gets its last bookmark.
const LAST_BOOKMARK: Duration = Duration::from_secs(2);
/// How long a watch continues after its CRD has changed or was deleted.
const LAST_EVENTS: Duration = Duration::from_millis(50);
/// The size of the pieces in which the state at the start is sent, in bytes.
const PIECE: usize = 64 * 1024;
/// Marks the bookmark that follows the initial events of a streaming list.
const INITIAL_EVENTS_END: &str = "k8s.io/initial-events-end";
/// Carries an empty list in that bookmark, from which clients of Kubernetes 1.33 build the result.
const LIST_BLUEPRINT: &str = "kubernetes.io/initial-events-list-blueprint";

/// The type of an event.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Type {
    Added,
    Modified,
    Deleted,
}

impl Type {
    fn name(self) -> &'static str {
        match self {
            Type::Added => "ADDED",
            Type::Modified => "MODIFIED",
            Type::Deleted => "DELETED",
        }
    }
}

/// Streams the changes of the collection that the path names.
pub(crate) async fn watch(request: &mut Request<'_>) -> Outcome<Response> {
    let options = ListOptions::read(request.query, true)?;
    let resource = request.resource.clone();
    let selection = Selection::new(&resource, &options)?;
    let include = if request.form.shape == Shape::Table { encode::include(request)? } else { Include::None };
    let version = parse_version(&options.version).map_err(Status::unknown)?;
    let prefix = registry::prefix(&resource, &request.info.namespace);
    let named = if request.info.watch_path && !request.info.name.is_empty() {
        Some(request.info.name.as_str())
    } else {
        selection.name().filter(|_| !resource.namespaced || !request.info.namespace.is_empty())
    };
    let encoding = request.form.encoding;
    let initial_events = InitialEvents::read(request.query, &options, version);
    if let Err(failure) = catch_up(request.registry, &options, version, initial_events, &prefix).await {
        let frame = Frame::data(failure_frame(encoding, failure));
        return Ok(stream_response(
            encoding,
            Body::stream(StreamBody::new(stream::iter([Ok::<_, Infallible>(frame)]))),
        ));
    }
    let range = match named {
        Some(name) => Range::key(format!("{prefix}{name}")),
        None => Range::prefix(prefix),
    };
    let store = &request.registry.store;
    let (replica, all) = (store.replica(), store::ListOptions::default());
    let epoch = replica.position().epoch;
    let (mut initial, unverified, after) = if initial_events == InitialEvents::None {
        (Vec::new(), None, if version == 0 { replica.position().revision } else { version })
    } else if let Some(found) = request.registry.indexes.select(replica, &resource, &selection, &range, &all).await {
        (found.entries, Some(found.unverified), found.position.revision)
    } else {
        let page = replica.list(&range, &all).map_err(registry::read_failure)?;
        (page.entries, None, page.revision)
    };
    for entry in initial.iter().filter(|entry| selection.may_match_key(&resource, &entry.key)) {
        registry::stored(entry)?;
    }
    initial.reverse();
    let timeout = options.timeout.map_or_else(default_timeout, |t| Duration::from_secs(t.min(LONGEST)));
    let now = Instant::now();
    let watch = store.watch(&range, after).await.and_then(|watch| {
        if replica.position().epoch != epoch {
            return Err(WatchError::Lagged { delivered: after, oldest: replica.compacted() });
        }
        Ok(request.registry.routers.narrow(watch, store, epoch, &resource, range.clone(), &selection))
    });
    let mut stop = request.registry.shutdown.signal();
    let outdated = outdated(request.registry, &resource);
    let (counted, counter) = request.registry.metrics.watch(resource.labels(), request.info);
    // Boxed: with each event it is moved.
    let mut state = Box::new(Watching {
        registry: request.registry.clone(),
        encoder: encode::protobuf_encoder(&resource, request.form),
        epoch,
        unverified,
        resource,
        form: request.form,
        include,
        selection,
        place: match &range {
            Range::Key(key) | Range::Prefix(key) => key.clone(),
        },
        initial,
        initial_end: (initial_events == InitialEvents::ObjectsAndBookmark).then_some(after),
        watch: None,
        end: Box::pin(tokio::time::sleep_until(now + timeout)),
        bookmark: timeout.checked_sub(LAST_BOOKMARK).filter(|_| options.bookmarks).map(|last| {
            let first = BOOKMARK.min(last);
            Box::pin(tokio::time::sleep_until(now + first))
        }),
        stop: Box::pin(async move {
            let _ = stop.wait_for(|stop| *stop).await;
        }),
        outdated,
        columns_sent: false,
        last: None,
        _counted: counted,
        counter,
    });
    match watch {
        Ok(watch) => state.watch = Some(watch),
        Err(error) => state.last = Some(error_frame(encoding, &error, after)),
    }
    let frames = stream::unfold(state, |mut state| async move {
        let bytes = state.next().await?;
        Some((Ok::<_, Infallible>(Frame::data(bytes)), state))
    });
    Ok(stream_response(encoding, Body::stream(StreamBody::new(frames))))
}

/// Waits until this server has the writes that the start of a watch must include.
async fn catch_up(
    registry: &Registry,
    options: &ListOptions,
    version: Revision,
    initial_events: InitialEvents,
    prefix: &str,
) -> Outcome<()> {
    if options.version.is_empty() && gate_enabled("WatchList") {
        // A read waits for the writes that other servers have acknowledged.
        registry.store.get(prefix, None).await.map_err(registry::read_failure)?;
    } else if initial_events != InitialEvents::None {
        registry.wait_for(version).await?;
    }
    Ok(())
}

fn stream_response(encoding: Encoding, body: Body) -> Response {
    let (content_type, messages) = match encoding {
        Encoding::Protobuf => (format!("{PROTOBUF};stream=watch"), Messages::Counted),
        _ => ("application/json".to_owned(), Messages::Lines),
    };
    let mut response = response::with_body(200, &content_type, body);
    response.extensions_mut().insert(messages);
    response
}

/// Returns a signal that fires when the resource's CRD changes or is deleted. It never fires for a built-in kind.
fn outdated(registry: &Registry, resource: &Resource) -> Signal {
    let Some(definition) = &resource.definition else { return Box::pin(std::future::pending()) };
    let signal = registry.crd_changes.subscribe(&definition.name);
    // The CRD may have changed before the subscription.
    let catalogue = registry.catalogue();
    let now = catalogue.resource(&resource.group, &resource.version, &resource.plural);
    let now = now.and_then(|resource| resource.definition.as_ref());
    if now.is_none_or(|now| now.uid != definition.uid || now.generation != definition.generation) {
        return Box::pin(std::future::ready(()));
    }
    Box::pin(signal.fired())
}

/// Between half an hour and an hour, so that the watches of a client do not all end together.
fn default_timeout() -> Duration {
    let mut random = [0u8; 2];
    // Without randomness they end together.
    let _ = getrandom::fill(&mut random);
    let share = f64::from(u16::from_le_bytes(random)) / f64::from(u16::MAX);
    SHORTEST.mul_f64(1.0 + share)
}

/// Ready at a moment.
type Signal = Pin<Box<dyn Future<Output = ()> + Send>>;

/// A running watch.
struct Watching {
    /// Counts it as open.
    _counted: InFlight,
    /// Counts its events.
    counter: Option<IntCounter>,
    registry: Arc<Registry>,
    resource: Arc<Resource>,
    form: Form,
    include: Include,
    selection: Selection,
    /// The watched key or key prefix.
    place: Key,
    /// The state at the start that is still to be sent, the last object first.
    initial: Vec<Entry>,
    /// The revision of the initial objects, while the bookmark that ends a streaming list is still to be sent.
    initial_end: Option<Revision>,
    /// The initial objects that may not match the selector; `None` stands for all of them.
    unverified: Option<BTreeSet<Key>>,
    /// The replica's epoch, to which the revisions of events refer.
    epoch: u64,
    encoder: Option<Encoder>,
    /// None once the watch is over.
    watch: Option<store::Watch>,
    end: Pin<Box<Sleep>>,
    bookmark: Option<Pin<Box<Sleep>>>,
    stop: Signal,
    outdated: Signal,
    columns_sent: bool,
    /// The final frame.
    last: Option<Bytes>,
}

/// The event that woke a watch.
enum EventData {
    Deletion,
    Bookmark,
    Outdated,
    Events(Result<Batch, WatchError>),
}

impl Watching {
    /// Returns the next chunk, or `None` at the end.
    async fn next(&mut self) -> Option<Bytes> {
        while !self.initial.is_empty() {
            let piece = self.state_piece().await;
            if !piece.is_empty() {
                return Some(piece);
            }
        }
        // The list is only complete if the watch is still running.
        if let Some(revision) = self.initial_end.take().filter(|_| self.watch.is_some()) {
            return Some(self.initial_end_frame(revision));
        }
        loop {
            let Some(watch) = &mut self.watch else { return self.last.take() };
            let bookmark = async {
                match &mut self.bookmark {
                    Some(sleep) => sleep.await,
                    None => std::future::pending().await,
                }
            };
            let happened = tokio::select! {
                biased;
                () = &mut self.stop => EventData::Deletion,
                batch = watch.next() => EventData::Events(batch),
                () = &mut self.end => EventData::Deletion,
                () = &mut self.outdated => EventData::Outdated,
                () = bookmark => EventData::Bookmark,
            };
            match happened {
                EventData::Deletion => {
                    self.watch = None;
                    return None;
                }
                EventData::Bookmark => {
                    let revision = watch.delivered();
                    if let Some(sleep) = &mut self.bookmark {
                        sleep.as_mut().reset(Instant::now() + BOOKMARK);
                    }
                    return Some(self.bookmark_frame(revision));
                }
                EventData::Outdated => {
                    // Earlier events are still delivered.
                    self.outdated = Box::pin(std::future::pending());
                    self.end.as_mut().reset(Instant::now() + LAST_EVENTS);
                }
                EventData::Events(Err(error)) => {
                    let delivered = watch.delivered();
                    self.watch = None;
                    self.last = (!matches!(error, WatchError::Closed))
                        .then(|| error_frame(self.form.encoding, &error, delivered));
                }
                EventData::Events(Ok(batch)) => {
                    if let Some(bytes) = self.shared_batch(&batch) {
                        self.count(batch.events.len());
                        return Some(bytes);
                    }
                    let mut frames = self.frames(&batch).await;
                    self.count(frames.len());
                    match frames.len() {
                        0 => {}
                        1 => return frames.pop(),
                        _ => return Some(frames.concat().into()),
                    }
                }
            }
        }
    }

    /// Encodes the events of a batch. An event that cannot be served ends the watch with an error, so that the client
    /// neither misses it nor takes it as a deletion.
    async fn frames(&mut self, batch: &Batch) -> Vec<Bytes> {
        let mut frames = Vec::with_capacity(batch.events.len());
        for event in batch.events.iter() {
            match self.event(event).await {
                Ok(frame) => frames.extend(frame),
                Err(failure) => {
                    self.fail(failure);
                    break;
                }
            }
        }
        frames
    }

    /// Ends the watch with an error event.
    fn fail(&mut self, failure: Failure) {
        self.initial.clear();
        self.watch = None;
        self.last = Some(failure_frame(self.form.encoding, failure));
    }

    fn count(&self, events: usize) {
        if let Some(counter) = &self.counter {
            counter.inc_by(events as u64);
        }
    }

    /// Encodes the next initial objects. An object that cannot be served ends the watch with an error, because the
    /// client would otherwise take it as deleted.
    async fn state_piece(&mut self) -> Bytes {
        let mut out = Vec::new();
        while out.len() < PIECE {
            let Some(entry) = self.initial.pop() else { break };
            if let Err(failure) = self.write_initial(&entry, &mut out).await {
                self.fail(failure);
            }
        }
        if self.initial.is_empty() {
            self.initial = Vec::new();
            self.unverified = None;
        }
        out.into()
    }

    /// Appends the event of an initial object, if the watch selects it.
    async fn write_initial(&mut self, entry: &Entry, out: &mut Vec<u8>) -> Outcome<()> {
        let value =
            self.registry.converted_value(&self.resource, &entry.key, entry.mod_revision, entry.value.clone()).await?;
        let stored = Stored::read(value).ok_or_else(|| registry::unreadable(&entry.key))?;
        let is_unverified = self.unverified.as_ref().is_none_or(|keys| keys.contains(&entry.key));
        if is_unverified && !self.selection.matches(&self.resource, &entry.key, &stored) {
            return Ok(());
        }
        out.extend(self.frame(Type::Added, &Versioned { stored, version: entry.mod_revision }).await?);
        self.count(1);
        Ok(())
    }

    /// Returns the frame of an event, or `None` if the watch does not select it.
    async fn event(&mut self, event: &Event) -> Outcome<Option<Bytes>> {
        if !self.selection.may_match_key(&self.resource, &event.key) {
            return Ok(None);
        }
        let new = self.state(event, Side::After).await?;
        let needs_old = event.value.is_none() || !self.selection.is_all();
        let old = if needs_old { self.state(event, Side::Before).await? } else { None };
        let fields = &self.registry.routers.fields;
        let matches = |side, stored: &Option<Stored>| {
            let Some(stored) = stored else { return false };
            self.selection.matches_with(fields.reader(&self.resource, self.epoch, event, side, stored))
        };
        let was = if self.selection.is_all() { event.previous.is_some() } else { matches(Side::Before, &old) };
        let (ty, stored) = match (was, matches(Side::After, &new)) {
            (false, true) => (Type::Added, new),
            (true, true) => (Type::Modified, new),
            (true, false) => (Type::Deleted, old),
            (false, false) => return Ok(None),
        };
        let Some(stored) = stored else { return Ok(None) };
        let versioned = Versioned { stored, version: event.revision };
        if self.form.shape == Shape::Table || !registry::is_current(&self.resource, &versioned.stored) {
            return Ok(Some(self.frame(ty, &versioned).await?.into()));
        }
        let key = (self.frame_key(event, ty as u8), self.epoch, event.key.clone());
        Ok(Some(self.registry.frames.get(key, || self.current_frame(ty, &versioned))))
    }

    /// Returns the object before or after an event, in the resource's version. `None` if it did not exist.
    async fn state(&mut self, event: &Event, side: Side) -> Outcome<Option<Stored>> {
        let (value, suffix) = match side {
            // The previous state has its own key in the conversion cache.
            Side::Before => (&event.previous, "\0"),
            Side::After => (&event.value, ""),
        };
        let Some(value) = value else { return Ok(None) };
        // 410 makes every client list again, which fails for as long as the object is unreadable.
        let read = |value: &Bytes| {
            Stored::read(value.clone()).ok_or_else(|| Status::expired(registry::why_unreadable(&event.key, value)))
        };
        let stored = read(value)?;
        if !self.resource.definition.as_ref().is_some_and(|definition| definition.converts) {
            return Ok(Some(stored));
        }
        let key = format!("{}{suffix}", event.key);
        let converted = self.registry.converted_value(&self.resource, &key, event.revision, value.clone()).await?;
        Ok(Some(read(&converted)?))
    }

    /// Returns the cache key of an event's frame, for the type `ty` if it is given.
    fn frame_key(&self, event: &Event, ty: u8) -> FrameKey {
        let form = ty | (self.form.shape as u8) << 2 | u8::from(self.form.version != "v1") << 5;
        let form = form | u8::from(self.form.encoding == Encoding::Protobuf) << 6;
        FrameKey { revision: event.revision, serial: self.resource.serial, form }
    }

    /// Encodes several events as one chunk that all watchers of the same events share. Returns `None` if the events
    /// need conversion or filtering.
    fn shared_batch(&self, batch: &Batch) -> Option<Bytes> {
        let [first, .., last] = &*batch.events else { return None };
        let converts = self.resource.definition.as_ref().is_some_and(|d| d.converts);
        if converts || !self.selection.is_all() || self.form.shape == Shape::Table {
            return None;
        }
        let key = BatchKey { first: self.frame_key(first, 0), last: last.revision, prefix: self.place.clone() };
        // Empty where an event needs more work.
        let bytes = self.registry.batches.get((key, self.epoch), || {
            let mut out = Vec::new();
            for event in batch.events.iter() {
                let (ty, value) = match (&event.previous, &event.value) {
                    (None, Some(new)) => (Type::Added, new),
                    (Some(_), Some(new)) => (Type::Modified, new),
                    (Some(old), None) => (Type::Deleted, old),
                    (None, None) => continue,
                };
                let stored = Stored::read(value.clone()).filter(|s| registry::is_current(&self.resource, s));
                let Some(stored) = stored else { return Vec::new() };
                self.write_frame(ty, &Versioned { stored, version: event.revision }, &mut out);
            }
            out
        });
        (!bytes.is_empty()).then_some(bytes)
    }

    /// The frame of an object that is served as it is stored.
    fn current_frame(&self, ty: Type, versioned: &Versioned) -> Vec<u8> {
        let mut out = Vec::with_capacity(versioned.stored.len_hint() + 64);
        self.write_frame(ty, versioned, &mut out);
        out
    }

    fn write_frame(&self, ty: Type, versioned: &Versioned, out: &mut Vec<u8>) {
        if self.form.encoding == Encoding::Protobuf {
            let mut text = Vec::with_capacity(versioned.stored.len_hint());
            encode::write_item(&self.resource, self.form, versioned, &mut text);
            let frame = self.encoder.as_ref().and_then(|encoder| encoder.event(ty.name(), &text));
            out.extend(frame.unwrap_or_else(unencodable_frame));
            return;
        }
        open(out, ty.name());
        encode::write_item(&self.resource, self.form, versioned, out);
        out.extend_from_slice(b"}\n");
    }

    /// Returns the frame of an object.
    async fn frame(&mut self, ty: Type, versioned: &Versioned) -> Outcome<Vec<u8>> {
        if self.form.shape != Shape::Table && registry::is_current(&self.resource, &versioned.stored) {
            return Ok(self.current_frame(ty, versioned));
        }
        let strategy = &*self.resource.strategy;
        let worked = self.registry.load(&self.resource, &versioned.stored, versioned.version).await?;
        let mut sent = worked.clone();
        strategy.present(&mut sent);
        let object = match self.form.shape {
            Shape::Full => sent,
            Shape::Metadata | Shape::MetadataList => table::partial(&sent, self.form.version),
            Shape::Table => {
                let now = (self.registry.clock)();
                let row = rows::row(strategy, &worked, &sent, self.include, self.form.version, now);
                let columns = (!std::mem::replace(&mut self.columns_sent, true)).then(|| strategy.columns());
                let meta = map! { "resourceVersion" => versioned.version.to_string() };
                table::table(columns.as_deref(), vec![row], meta, self.form.version)
            }
        };
        Ok(value_frame(self.form.encoding, ty.name(), &object))
    }

    fn bookmark_frame(&self, revision: Revision) -> Bytes {
        let meta = self.bookmark_metadata(revision);
        let object = match self.form.shape {
            Shape::Table => table::table(None, Vec::new(), meta, self.form.version),
            _ => self.bare_object("", meta),
        };
        value_frame(self.form.encoding, "BOOKMARK", &object).into()
    }

    /// Returns the bookmark that ends a streaming list. In a table, a row carries the annotation.
    fn initial_end_frame(&mut self, revision: Revision) -> Bytes {
        let mut annotations = map! { INITIAL_EVENTS_END => "true" };
        if !Behavior::StreamingListWithoutBlueprint.is_active() && self.form.shape != Shape::Table {
            annotations.insert(LIST_BLUEPRINT, self.list_blueprint());
        }
        let mut meta = self.bookmark_metadata(revision);
        meta.insert("annotations", annotations);
        let mut object = self.bare_object("", meta);
        if self.form.shape == Shape::Table {
            let (strategy, version) = (&*self.resource.strategy, self.form.version);
            let include = if matches!(self.include, Include::None) { Include::Metadata } else { self.include };
            let row = rows::row(strategy, &object, &object, include, version, (self.registry.clock)());
            let columns = (!std::mem::replace(&mut self.columns_sent, true)).then(|| strategy.columns());
            let meta = map! { "resourceVersion" => revision.to_string() };
            object = table::table(columns.as_deref(), vec![row], meta, version);
        }
        value_frame(self.form.encoding, "BOOKMARK", &object).into()
    }

    /// Returns an empty list in the encoding of the watch, as base64.
    fn list_blueprint(&self) -> String {
        let mut list = self.bare_object("List", Map::new());
        if self.form.shape == Shape::Full {
            list.set_at(&["kind"], self.resource.list_kind.as_str().into());
        }
        list.set_at(&["items"], Value::Array(Vec::new()));
        let encoded = match self.form.encoding {
            Encoding::Protobuf => kinds::protobuf::write(&list).unwrap_or_default(),
            _ => json::to_vec(&list),
        };
        base64::engine::general_purpose::STANDARD.encode(encoded)
    }

    fn bookmark_metadata(&self, revision: Revision) -> Map {
        let mut meta = map! { "resourceVersion" => revision.to_string() };
        if !self.resource.is_custom() && !Behavior::OmitZeroCreationTimestamp.is_active() {
            meta.insert("creationTimestamp", Value::Null);
        }
        meta
    }

    /// Returns an object that has only a type and metadata. `suffix` is appended to its kind.
    fn bare_object(&self, suffix: &str, meta: Map) -> Value {
        let (kind, api_version) = match self.form.shape {
            Shape::Full | Shape::Table => (self.resource.kind.as_str(), self.resource.api_version()),
            _ => ("PartialObjectMetadata", format!("meta.k8s.io/{}", self.form.version)),
        };
        Value::Object(map! { "kind" => format!("{kind}{suffix}"), "apiVersion" => api_version, "metadata" => meta })
    }
}

fn open(out: &mut Vec<u8>, ty: &str) {
    out.extend_from_slice(b"{\"type\":\"");
    out.extend_from_slice(ty.as_bytes());
    out.extend_from_slice(b"\",\"object\":");
}

fn value_frame(encoding: Encoding, ty: &str, object: &Value) -> Vec<u8> {
    if encoding == Encoding::Protobuf {
        return kinds::protobuf::write_event(ty, object).unwrap_or_else(unencodable_frame);
    }
    let mut out = Vec::with_capacity(512);
    open(&mut out, ty);
    out.extend_from_slice(json::to_string(object).as_bytes());
    out.extend_from_slice(b"}\n");
    out
}

fn unencodable_frame() -> Vec<u8> {
    let status = Status::internal("failed to encode an object as protobuf");
    kinds::protobuf::write_event("ERROR", &status.to_value()).unwrap_or_default()
}

/// Returns the error event for a failure.
pub(crate) fn failure_frame(encoding: Encoding, failure: Failure) -> Bytes {
    let status = match failure {
        Failure::Status(status) => *status,
        _ => Status::internal("failed to read a watched object"),
    };
    value_frame(encoding, "ERROR", &status.to_value()).into()
}

/// Returns the error event that ends a watch.
fn error_frame(encoding: Encoding, error: &WatchError, at: Revision) -> Bytes {
    let status = match error {
        WatchError::Compacted { requested, oldest } => {
            Status::expired(format!("too old resource version: {requested} ({oldest})"))
        }
        WatchError::Lagged { oldest, .. } => Status::expired(format!("too old resource version: {at} ({oldest})")),
        error => Status::internal(error),
    };
    value_frame(encoding, "ERROR", &status.to_value()).into()
}
