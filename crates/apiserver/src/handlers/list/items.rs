//! Encodes the items of a list, from the cache where that saves parsing.

use crate::catalogue::Resource;
use crate::handlers::present::{self, Shown};
use crate::registry::{self, Encodings, Stored, Variant};
use crate::request::{Form, Shape};
use crate::table::{self, Include};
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
        let shown = self.current(entry)?;
        match self.form.shape {
            Shape::Table => self.write_row(entry, &shown, out)?,
            // Items of built-in kinds have no apiVersion and kind.
            Shape::Full if !self.resource.is_custom() => shown.stored.write_untyped(out, shown.version),
            _ => present::write_item(&self.resource, self.form, &shown, out),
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
    fn current(&self, entry: &Entry) -> Option<Shown> {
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
        Some(Shown { stored, version: entry.mod_revision })
    }

    fn write_row(&self, entry: &Entry, shown: &Shown, out: &mut Vec<u8>) -> Option<()> {
        let cells = |now| {
            let object = registry::decode(&self.resource, &Stored::read(entry.value.clone())?, entry.mod_revision);
            Some(json::to_vec(&table::cells(&*self.resource.strategy, &object, now).into()))
        };
        if let Some(template) = self.cached(Variant::Row, entry) {
            table::ages::fill(&template, self.now, out);
        } else if table::ages::can_defer(shown.stored.json()) {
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
            Include::Metadata => present::write_item(&self.resource, self.form, shown, out),
            Include::Object => present::write_current(&self.resource, shown, out),
        }
        out.push(b'}');
        Some(())
    }

    fn cached(&self, variant: Variant, entry: &Entry) -> Option<Bytes> {
        self.cache.get(self.resource.serial, variant, std::slice::from_ref(entry)).pop()?
    }
}
