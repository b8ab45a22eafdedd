//! Encodes the items of a list, from the cache where that saves parsing.

use crate::api::request::{Form, Shape};
use crate::api::table::{self, Include};
use crate::registry::catalogue::Resource;
use crate::registry::{self, Encodings, Stored, Variant, rows};
use crate::rest::generic::encode::{self, Versioned};
use bytes::Bytes;
use jiff::Timestamp;
use kinds::protobuf::Encoder;
use object::json;
use std::sync::Arc;
use store::Entry;

/// The encoder of one list. Its entries must need no conversion webhook; methods return `None` for unreadable ones.
pub(super) struct Items {
    pub cache: Arc<Encodings>,
    pub resource: Arc<Resource>,
    pub form: Form,
    pub include: Include,
    pub now: Timestamp,
}

/// An item of a protobuf list, whose size has to be known before the first item is sent.
pub(super) enum Measured {
    Cached(Bytes),
    /// The cache is full, so the item is encoded again when it is sent.
    Deferred(Box<Entry>),
}

impl Items {
    /// Appends an item as JSON.
    pub fn write_json(&self, entry: &Entry, out: &mut Vec<u8>) -> Option<()> {
        let versioned = self.current(entry)?;
        match self.form.shape {
            Shape::Table => self.write_row(entry, &versioned, out)?,
            // Items of built-in kinds have no apiVersion and kind.
            Shape::Full if !self.resource.is_custom() => versioned.stored.write_untyped(out, versioned.version),
            _ => encode::write_item(&self.resource, self.form, &versioned, out),
        }
        Some(())
    }

    /// Encodes an item as protobuf.
    pub fn protobuf(&self, encoder: &Encoder, entry: &Entry) -> Option<Vec<u8>> {
        let mut json = Vec::with_capacity(entry.value.len() + 64);
        self.write_json(entry, &mut json)?;
        encoder.list_item(&json)
    }

    /// Returns the items of a protobuf list and their total size.
    pub async fn measure(&self, encoder: &Encoder, entries: &[Entry]) -> Option<(Vec<Measured>, usize)> {
        let variant = if self.form.shape == Shape::Full { Variant::Protobuf } else { Variant::MetadataProtobuf };
        let (mut items, mut size) = (Vec::with_capacity(entries.len()), 0);
        // Chunks keep the cache's lock short.
        for chunk in entries.chunks(512) {
            for (entry, mut cached) in chunk.iter().zip(self.cache.get(self.resource.serial, variant, chunk)) {
                size += match &cached {
                    Some(encoded) => encoded.len(),
                    None => {
                        tokio::task::coop::consume_budget().await;
                        let encoded = self.protobuf(encoder, entry)?;
                        cached = self.cache.insert(self.resource.serial, variant, entry, &encoded);
                        encoded.len()
                    }
                };
                items.push(cached.map_or_else(|| Measured::Deferred(Box::new(entry.clone())), Measured::Cached));
            }
        }
        Some((items, size))
    }

    /// Returns an object as the resource's current schema presents it.
    fn current(&self, entry: &Entry) -> Option<Versioned> {
        let mut stored = Stored::read(entry.value.clone())?;
        if !registry::is_current(&self.resource, &stored) {
            stored = Stored::read(self.cached(Variant::Refreshed, entry).unwrap_or_else(|| {
                let mut object = registry::decode(&self.resource, &stored, 0);
                self.resource.strategy.present(&mut object);
                let refreshed = Stored::new(&object, 0).raw().clone();
                self.cache.insert(self.resource.serial, Variant::Refreshed, entry, &refreshed);
                refreshed
            }))?;
        }
        Some(Versioned { stored, version: entry.mod_revision })
    }

    fn write_row(&self, entry: &Entry, versioned: &Versioned, out: &mut Vec<u8>) -> Option<()> {
        let cells = |now| {
            let object = registry::decode(&self.resource, &Stored::read(entry.value.clone())?, entry.mod_revision);
            Some(json::to_vec(&rows::cells(&*self.resource.strategy, &object, now).into()))
        };
        if let Some(template) = self.cached(Variant::Row, entry) {
            table::ages::fill(&template, self.now, out);
        } else if table::ages::can_defer(versioned.stored.json()) {
            let template = cells(kinds::table::DEFERRED)?;
            self.cache.insert(self.resource.serial, Variant::Row, entry, &template);
            table::ages::fill(&template, self.now, out);
        } else {
            out.extend(cells(self.now)?);
        }
        // Replaces the closing brace.
        out.pop();
        out.extend_from_slice(b",\"object\":");
        match self.include {
            Include::None => out.extend_from_slice(b"null"),
            Include::Metadata => encode::write_item(&self.resource, self.form, versioned, out),
            Include::Object => encode::write_current(&self.resource, versioned, out),
        }
        out.push(b'}');
        Some(())
    }

    fn cached(&self, variant: Variant, entry: &Entry) -> Option<Bytes> {
        self.cache.get(self.resource.serial, variant, std::slice::from_ref(entry)).pop()?
    }
}
