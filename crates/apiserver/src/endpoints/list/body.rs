//! The body of a list. A large list is encoded while it is sent, in every encoding.

use super::ListResult;
use super::items::{Items, Measured};
use crate::api::request::{Encoding, Form, PROTOBUF, Shape};
use crate::api::response::{self, Body, Compressible, Outcome, Response};
use crate::api::table::{self, Include};
use crate::registry;
use crate::registry::catalogue::Resource;
use crate::rest::Request;
use crate::rest::generic::encode::{self, ListMeta};
use crate::rest::generic::indent::Indenter;
use bytes::Bytes;
use hyper::body::Frame;
use kinds::protobuf::{Encoder, TRAILER};
use object::{Map, Value, json, yaml};
use std::convert::Infallible;
use std::pin::Pin;
use std::task::{Context, Poll};
use std::vec::IntoIter;
use store::Entry;

/// A list of more bytes than this is streamed.
const STREAMED: usize = 512 * 1024;
/// The size of a streamed chunk. With its HTTP framing, it fills one write of the TLS layer.
const CHUNK: usize = 64 * 1024 - 64;

/// Responds with a list in the requested form.
pub(crate) async fn respond_with(request: &Request<'_>, listed: ListResult) -> Outcome<Response> {
    let ListResult { mut entries, meta } = listed;
    let (form, resource) = (request.form, &request.resource);
    let include = if form.shape == Shape::Table { encode::include(request)? } else { Include::None };
    let cache = request.registry.encodings.clone();
    let items = Items { cache, resource: resource.clone(), form, include, now: request.now };
    if let Some(encoder) = encode::protobuf_encoder(resource, form)
        && let Some((measured, size)) = items.measure(&encoder, &entries).await
        && let Some(buffer) = encoder.list_head(&meta.to_map().into(), size)
    {
        let rest = Rest::Protobuf(encoder, measured.into_iter());
        return Ok(Listing { buffer, rest, tail: TRAILER.to_vec(), items, indenter: None }.respond(PROTOBUF, size));
    }
    // Once the response has begun, an error can no longer be reported.
    let size = entries.iter().map(|entry| Ok(registry::stored(entry)?.len_hint())).sum::<Outcome<usize>>()?;
    if form.shape == Shape::Table && resource.strategy.is_ranked() {
        let rank = |stored| resource.strategy.rank(&registry::decode(resource, &stored, 0));
        entries.sort_by_cached_key(|entry| registry::stored(entry).map_or(0, rank));
    }
    let (buffer, tail) = json_frame(resource, form, &meta, entries.is_empty());
    if entries.is_empty() {
        return Ok(encode::finish(form, 200, [buffer, tail].concat()));
    }
    if form.encoding == Encoding::Yaml {
        let (buffer, tail) = yaml_frame(&[buffer, tail].concat(), form);
        let listing = Listing { buffer, rest: Rest::Yaml(entries.into_iter()), tail, items, indenter: None };
        return Ok(listing.respond("application/yaml", size));
    }
    let (rest, indenter) = (Rest::Json(entries.into_iter()), form.pretty.then(Indenter::default));
    Ok(Listing { buffer, rest, tail, items, indenter }.respond("application/json", size))
}

/// Returns the JSON before and after the items.
fn json_frame(resource: &Resource, form: Form, meta: &ListMeta, empty: bool) -> (Vec<u8>, Vec<u8>) {
    if form.shape == Shape::Table {
        let mut table = table::table(Some(&resource.strategy.columns()), Vec::new(), meta.to_map(), form.version);
        if !empty {
            table.set_at(&["rows"], Value::Array(Vec::new()));
        }
        // The rows are the last field.
        let mut head = json::to_vec(&table);
        let tail = head.split_off(head.len() - "]}".len());
        return (head, tail);
    }
    let full = form.shape == Shape::Full;
    let (kind, api_version) = match full {
        true => (resource.list_kind.as_str(), resource.api_version()),
        false => ("PartialObjectMetadataList", format!("meta.k8s.io/{}", form.version)),
    };
    let mut head = format!("{{\"kind\":\"{kind}\",\"apiVersion\":\"{api_version}\",\"metadata\":").into_bytes();
    meta.write(&mut head, full && resource.is_custom());
    // Go writes a nil slice as null.
    if empty && !full {
        return (head, b",\"items\":null}".to_vec());
    }
    head.extend_from_slice(b",\"items\":[");
    (head, b"]}".to_vec())
}

/// Returns the YAML before and after the items, given the JSON of the list without them.
fn yaml_frame(list: &[u8], form: Form) -> (Vec<u8>, Vec<u8>) {
    let items = if form.shape == Shape::Table { "rows" } else { "items" };
    let list = json::parse(list).unwrap_or_default();
    let (mut head, mut tail) = (String::new(), String::new());
    for (key, value) in list.as_object().into_iter().flat_map(Map::iter).filter(|(key, _)| *key != items) {
        let side = if key < items { &mut head } else { &mut tail };
        side.push_str(&yaml::to_string(&Map::from_iter([(key, value.clone())]).into()));
    }
    (format!("{head}{items}:\n").into_bytes(), tail.into_bytes())
}

/// The items that are not encoded yet.
enum Rest {
    Json(IntoIter<Entry>),
    Yaml(IntoIter<Entry>),
    Protobuf(Encoder, IntoIter<Measured>),
}

struct Listing {
    /// Encoded, but not sent yet.
    buffer: Vec<u8>,
    rest: Rest,
    tail: Vec<u8>,
    items: Items,
    indenter: Option<Indenter>,
}

impl Listing {
    /// Streams the list unless it is small. Defaults that a schema gained can make it much larger than `estimate`.
    fn respond(mut self, content_type: &str, estimate: usize) -> Response {
        if estimate <= STREAMED {
            self.buffer.reserve(estimate + estimate / 8);
            self.fill(STREAMED);
            if self.buffer.len() < STREAMED {
                return response::bytes_of_type(200, content_type, self.take(Vec::new()));
            }
        }
        let mut response = response::with_body(200, content_type, Body::stream(self));
        response.extensions_mut().insert(Compressible);
        response
    }

    /// Encodes until the buffer has `size` bytes or the list is complete.
    fn fill(&mut self, size: usize) {
        while self.buffer.len() < size {
            if self.write_next().is_none() {
                return self.buffer.append(&mut self.tail);
            }
        }
    }

    /// Appends the next item. Returns `None` after the last one: [`respond_with`] has checked that each can be encoded.
    fn write_next(&mut self) -> Option<()> {
        match &mut self.rest {
            Rest::Json(entries) => {
                self.items.write_json(&entries.next()?, &mut self.buffer)?;
                if entries.len() > 0 {
                    self.buffer.push(b',');
                }
            }
            Rest::Yaml(entries) => {
                let mut text = Vec::new();
                self.items.write_json(&entries.next()?, &mut text)?;
                let item = json::parse(&text).unwrap_or_default();
                self.buffer.extend_from_slice(yaml::to_string(&Value::Array(vec![item])).as_bytes());
            }
            Rest::Protobuf(encoder, items) => match items.next()? {
                Measured::Cached(encoded) => self.buffer.extend_from_slice(&encoded),
                Measured::Deferred(entry) => self.buffer.extend(self.items.protobuf(encoder, &entry)?),
            },
        }
        Some(())
    }

    /// Returns the buffer as it is sent, and continues with `next`.
    fn take(&mut self, next: Vec<u8>) -> Bytes {
        let chunk = std::mem::replace(&mut self.buffer, next);
        match &mut self.indenter {
            Some(indenter) => indenter.indent(&chunk).into(),
            None => chunk.into(),
        }
    }
}

impl hyper::body::Body for Listing {
    type Data = Bytes;
    type Error = Infallible;

    fn poll_frame(mut self: Pin<&mut Self>, _: &mut Context<'_>) -> Poll<Option<Result<Frame<Bytes>, Infallible>>> {
        self.fill(CHUNK);
        let mut next = Vec::new();
        if self.buffer.len() >= CHUNK {
            next.reserve(CHUNK + CHUNK / 4);
            let whole = self.buffer.len() / CHUNK * CHUNK;
            next.extend_from_slice(&self.buffer[whole..]);
            self.buffer.truncate(whole);
        }
        let chunk = self.take(next);
        Poll::Ready((!chunk.is_empty()).then(|| Ok(Frame::data(chunk))))
    }
}
