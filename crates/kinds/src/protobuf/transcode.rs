//! Converts JSON text to protobuf in one pass, without building the object.
//!
//! Absent fields are not written, because a Go client reads them as empty. A value of the wrong type counts as absent.

use super::MAX_DEPTH;
use super::cursor::Cursor;
use super::layout::{Field, Kind, Message};
use super::wire::Writer;
use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use jiff::Timestamp;
use object::Value;
use object::internal::key::same;
use std::ops::Range;

const SCHEMA: &str = "io.k8s.apiextensions-apiserver.pkg.apis.apiextensions.v1.JSONSchemaProps";

/// The state of one conversion.
pub(super) struct Transcoder<'t> {
    json: Cursor<'t>,
    depth: usize,
    /// The fields written so far for each open message, with their spans in the output.
    written: Vec<(&'static Field, Range<usize>)>,
}

impl<'t> Transcoder<'t> {
    pub fn new(json: &'t [u8]) -> Self {
        Transcoder { json: Cursor(json), depth: 0, written: Vec::with_capacity(32) }
    }

    /// Converts the next JSON object to the content of a message with `fields`.
    pub fn message(&mut self, out: &mut Writer, fields: &'static [Field]) -> Option<()> {
        if self.depth > MAX_DEPTH || self.json.peek()? != b'{' {
            return None;
        }
        self.depth += 1;
        let (first, start) = (self.written.len(), out.len());
        let (mut next, mut next_order, mut in_place) = (0, 0, true);
        while self.json.next_element()? {
            let index = match self.json.plain_string() {
                Some(key) => self.json.colon().map(|()| find(fields, next, key))?,
                None => find(fields, next, &self.json.key()?),
            };
            let Some(index) = index else {
                self.json.raw()?;
                continue;
            };
            next = index + 1;
            let (field, from) = (&fields[index], out.len());
            if matches!(field.kind, Kind::String)
                && let Some(text) = self.json.plain_string()
            {
                out.bytes(field.tag, text);
            } else {
                self.field(out, field)?;
            }
            in_place &= field.order >= next_order && field.embedded_in.is_empty();
            next_order = field.order + 1;
            self.written.push((field, from..out.len()));
        }
        if !in_place {
            rearrange(out, start, &mut self.written[first..]);
        }
        self.written.truncate(first);
        self.depth -= 1;
        Some(())
    }

    fn field(&mut self, out: &mut Writer, field: &'static Field) -> Option<()> {
        match (&field.kind, self.json.peek()?) {
            (Kind::List(item), b'[') => self.items(out, field.tag, item),
            (Kind::Map(value), b'{') => {
                while self.json.next_element()? {
                    out.message(field.tag, |out| {
                        out.bytes(1, &self.json.key()?);
                        self.value(out, 2, value)
                    })?;
                }
                Some(())
            }
            (kind, _) => self.value(out, field.tag, kind),
        }
    }

    fn items(&mut self, out: &mut Writer, tag: u32, kind: &Kind) -> Option<()> {
        while self.json.next_element()? {
            match (kind, self.json.peek()?) {
                (Kind::Message(message), b'{') => out.message(tag, |out| self.message(out, message.fields()?))?,
                _ => self.value(out, tag, kind)?,
            }
        }
        Some(())
    }

    fn value(&mut self, out: &mut Writer, tag: u32, kind: &Kind) -> Option<()> {
        match (kind, self.json.peek()?) {
            (Kind::String, b'"') => out.bytes(tag, &self.json.string()?),
            (Kind::Message(message), b'{') => out.message(tag, |out| self.message(out, message.fields()?))?,
            (Kind::Bytes, b'"') => out.bytes(tag, &STANDARD.decode(self.json.string()?).ok()?),
            (Kind::Json, _) => out.bytes_in(tag, 1, self.json.raw()?),
            // A list in a map is a message with the items in its first field.
            (Kind::List(item), b'[') => out.message(tag, |out| self.items(out, 1, item))?,
            (Kind::SchemaOrBool, first) => out.message(tag, |out| {
                out.varint(1, u64::from(first != b'f'));
                if first == b'{' { self.schema(out, 2) } else { self.json.raw().map(drop) }
            })?,
            (Kind::SchemaOrList, b'[') => out.message(tag, |out| {
                while self.json.next_element()? {
                    match self.json.peek()? {
                        b'"' => out.bytes(2, &self.json.string()?),
                        _ => self.schema(out, 2)?,
                    }
                }
                Some(())
            })?,
            (Kind::SchemaOrList, _) => out.message(tag, |out| self.schema(out, 1))?,
            _ => parsed(out, tag, kind, &self.json.value()?)?,
        }
        Some(())
    }

    fn schema(&mut self, out: &mut Writer, tag: u32) -> Option<()> {
        out.message(tag, |out| self.message(out, Message::named(SCHEMA)?.fields()?))
    }
}

/// Returns the index of a field. Keys are usually sorted, as the fields are, so the search starts at `next`.
#[inline]
fn find(fields: &[Field], next: usize, key: &[u8]) -> Option<usize> {
    let (earlier, later) = fields.split_at_checked(next)?;
    let is_named = |field: &Field| same(field.name, key);
    later.iter().position(is_named).map(|index| next + index).or_else(|| earlier.iter().position(is_named))
}

/// Puts the fields of the message at `start` in Go's order, and wraps those of embedded messages.
fn rearrange(out: &mut Writer, start: usize, written: &mut [(&Field, Range<usize>)]) {
    let end = out.len();
    written.sort_unstable_by_key(|(field, _)| field.order);
    if written.iter().all(|(field, _)| field.embedded_in.is_empty()) {
        written.iter().for_each(|(_, span)| out.repeat(span.clone()));
    } else {
        append(out, written, 0);
    }
    out.remove(start..end);
}

fn append(out: &mut Writer, written: &[(&Field, Range<usize>)], level: usize) -> Option<()> {
    for group in written.chunk_by(|a, b| a.0.embedded_in.get(level) == b.0.embedded_in.get(level)) {
        match group[0].0.embedded_in.get(level) {
            Some(tag) => out.message(*tag, |out| append(out, group, level + 1))?,
            None => group.iter().for_each(|(_, span)| out.repeat(span.clone())),
        }
    }
    Some(())
}

/// Writes a small value from its parsed form.
pub(super) fn parsed(out: &mut Writer, tag: u32, kind: &Kind, value: &Value) -> Option<()> {
    match (kind, value) {
        (Kind::Bool, Value::Bool(flag)) => out.varint(tag, u64::from(*flag)),
        (Kind::Int, Value::Int(number)) => out.varint(tag, *number as u64),
        (Kind::Double, Value::Float(number)) => out.fixed64(tag, number.to_bits()),
        (Kind::Double, Value::Int(number)) => out.fixed64(tag, (*number as f64).to_bits()),
        (Kind::Quantity, Value::String(text)) => out.bytes_in(tag, 1, text.as_bytes()),
        (Kind::Quantity, Value::Int(number)) => out.bytes_in(tag, 1, number.to_string().as_bytes()),
        (Kind::Empty, Value::Object(_)) => out.header(tag, 0),
        (Kind::IntOrString, _) => out.message(tag, |out| {
            out.varint(1, u64::from(value.as_str().is_some()));
            out.varint(2, value.as_int().unwrap_or(0) as u64);
            out.bytes(3, value.as_str().unwrap_or_default().as_bytes());
            Some(())
        })?,
        // A null time is an empty message.
        (Kind::Time(unit), _) => out.message(tag, |out| {
            if let Some(time) = value.as_str().and_then(|text| text.parse::<Timestamp>().ok()) {
                out.varint(1, time.as_second() as u64);
                out.varint(2, (time.subsec_nanosecond() / unit * unit) as u64);
            }
            Some(())
        })?,
        // kube-apiserver writes these strings even when they are empty, so a Status is identical to its own.
        (Kind::ListMeta, _) => out.message(tag, |out| {
            for (tag, key) in [(1, "selfLink"), (2, "resourceVersion"), (3, "continue")] {
                out.bytes(tag, value.str_at(&[key]).unwrap_or_default().as_bytes());
            }
            if let Some(remaining) = value.get("remainingItemCount").and_then(Value::as_int) {
                out.varint(4, remaining as u64);
            }
            Some(())
        })?,
        _ => {}
    }
    Some(())
}
