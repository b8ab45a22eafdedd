//! Objects, lists and watch events in the Kubernetes protobuf envelope.

use super::layout::{Field, Kind, Message};
use super::transcode::{Transcoder, parsed};
use super::wire::Writer;
use super::{MAGIC, META, definition_of};
use object::{Value, json};
use std::sync::OnceLock;

/// The end of every envelope: an empty content encoding and content type.
pub const TRAILER: &[u8] = b"\x1a\0\x22\0";

/// Encodes an object, a list, a `Status` or partial metadata, as [`read`](super::read) reads it. Returns `None` for
/// kinds without a protobuf form, such as custom resources and tables.
pub fn write(object: &Value) -> Option<Vec<u8>> {
    let (api_version, kind) = (object.str_at(&["apiVersion"])?, object.str_at(&["kind"])?);
    if kind != "PartialObjectMetadataList" {
        return Encoder::new(api_version, kind)?.object(&json::to_vec(object));
    }
    let encoder = Encoder::new(api_version, "PartialObjectMetadata")?;
    let items = object.get("items").and_then(Value::as_array).unwrap_or_default();
    let items = items.iter().map(|item| encoder.list_item(&json::to_vec(item))).collect::<Option<Vec<_>>>()?.concat();
    let head = encoder.list_head(object.get("metadata").unwrap_or(&Value::Null), items.len())?;
    Some([&head, &items, TRAILER].concat())
}

/// Encodes a watch event: its length, its type, and the object as [`write()`] encodes it.
pub fn write_event(ty: &str, object: &Value) -> Option<Vec<u8>> {
    frame(ty, &write(object)?)
}

/// Encodes objects of one kind from JSON text without white space. Methods return `None` for any other input.
#[derive(Clone)]
pub struct Encoder {
    api_version: String,
    kind: String,
    fields: &'static [Field],
}

impl Encoder {
    /// Returns `None` if the kind has no protobuf form.
    pub fn new(api_version: &str, kind: &str) -> Option<Self> {
        let fields = match (api_version.split_once('/').unwrap_or(("", api_version)), kind) {
            (("meta.k8s.io", _), "PartialObjectMetadata") => partial_fields(),
            ((group, version), _) => Message::named(definition_of(group, version, kind)?.name)?.fields()?,
        };
        Some(Encoder { api_version: api_version.to_owned(), kind: kind.to_owned(), fields })
    }

    /// Encodes one object with its envelope.
    pub fn object(&self, json: &[u8]) -> Option<Vec<u8>> {
        let mut out = self.content(self.envelope(&self.kind)?, json)?;
        out.extend_from_slice(TRAILER);
        Some(out)
    }

    /// Encodes a watch event of type `ty`.
    pub fn event(&self, ty: &str, json: &[u8]) -> Option<Vec<u8>> {
        frame(ty, &self.object(json)?)
    }

    /// Encodes the start of a list whose items take `items_size` bytes. The items and [`TRAILER`] follow it.
    pub fn list_head(&self, metadata: &Value, items_size: usize) -> Option<Vec<u8>> {
        let mut list_meta = Writer::new(&[]);
        parsed(&mut list_meta, 1, &Kind::ListMeta, metadata)?;
        let mut out = self.envelope(&format!("{}List", self.kind))?;
        out.header(2, list_meta.len() + items_size);
        Some([out.finish(), list_meta.finish()].concat())
    }

    /// Encodes one item of a list.
    pub fn list_item(&self, json: &[u8]) -> Option<Vec<u8>> {
        self.content(Writer::new(&[]), json)
    }

    /// Appends the object as field 2, which holds both the content of an envelope and the items of a list.
    fn content(&self, mut out: Writer, json: &[u8]) -> Option<Vec<u8>> {
        // Reordering fields needs room for a second copy.
        out.reserve(2 * json.len());
        out.message(2, |out| Transcoder::new(json).message(out, self.fields))?;
        Some(out.finish())
    }

    fn envelope(&self, kind: &str) -> Option<Writer> {
        let mut out = Writer::new(MAGIC);
        out.message(1, |out| {
            out.bytes(1, self.api_version.as_bytes());
            out.bytes(2, kind.as_bytes());
            Some(())
        })?;
        Some(out)
    }
}

/// Returns the layout of `PartialObjectMetadata`, which has no published definition.
fn partial_fields() -> &'static [Field] {
    static FIELDS: OnceLock<[Field; 1]> = OnceLock::new();
    FIELDS.get_or_init(|| {
        let kind = Message::named(&format!("{META}ObjectMeta")).map_or(Kind::Unsupported, Kind::Message);
        [Field { name: "metadata", tag: 1, embedded_in: Vec::new(), order: 0, kind }]
    })
}

fn frame(ty: &str, object: &[u8]) -> Option<Vec<u8>> {
    let mut out = Writer::new(&[0; 4]);
    out.bytes(1, ty.as_bytes());
    out.bytes_in(2, 1, object);
    let mut frame = out.finish();
    let length = u32::try_from(frame.len() - 4).ok()?;
    frame.first_chunk_mut::<4>()?.copy_from_slice(&length.to_be_bytes());
    Some(frame)
}
