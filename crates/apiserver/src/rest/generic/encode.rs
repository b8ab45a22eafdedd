//! Encoding objects in the format that the client requested.

use super::indent::Indenter;
use crate::api::codec;
use crate::api::request::{Encoding, Form, PROTOBUF, Shape};
use crate::api::response::{self, Outcome, Response};
use crate::api::table::{self, Include};
use crate::registry::catalogue::Resource;
use crate::registry::{self, Stored, rows};
use crate::rest::Request;
use kinds::protobuf::Encoder;
use object::{Map, Status, Value, json};
use store::{Entry, Revision};

/// A stored object with its resource version, which is omitted if it is 0.
#[derive(Clone, Debug)]
pub(crate) struct Versioned {
    /// The object.
    pub stored: Stored,
    /// Its version.
    pub version: Revision,
}

impl Versioned {
    /// Reads a store entry.
    pub fn of(entry: Entry) -> Outcome<Self> {
        Ok(Versioned { stored: registry::stored(&entry)?, version: entry.mod_revision })
    }
}

/// Returns one object as a response.
pub(crate) async fn object(request: &Request<'_>, code: u16, versioned: &Versioned) -> Outcome<Response> {
    let (form, resource) = (request.form, &request.resource);
    let mut out = Vec::with_capacity(versioned.stored.len_hint());
    match form.shape {
        Shape::MetadataList if resource.is_custom() => return Err(Status::unknown("content is not a list").into()),
        Shape::MetadataList => {
            let kind = &resource.kind;
            let why = format!(
                "you requested PartialObjectMetadataList, but the requested object is not a list (*core.{kind})"
            );
            return Err(crate::api::request::not_acceptable(&why));
        }
        Shape::Full | Shape::Metadata => write_one(request, versioned, &mut out).await?,
        Shape::Table => {
            let include = include(request)?;
            let rows = vec![row(request, versioned, include).await?];
            let mut meta = Map::new();
            if versioned.version != 0 {
                meta.insert("resourceVersion", versioned.version.to_string());
            }
            let columns = resource.strategy.columns();
            let table = table::table(Some(&columns), rows, meta, form.version);
            out.extend_from_slice(json::to_string(&table).as_bytes());
        }
    }
    Ok(match protobuf_encoder(resource, form).and_then(|encoder| encoder.object(&out)) {
        Some(encoded) => response::bytes_of_type(code, PROTOBUF, encoded),
        None => finish(form, code, out),
    })
}

/// Parses the `includeObject` parameter of a table request.
pub(crate) fn include(request: &Request<'_>) -> Outcome<Include> {
    let text = request.text("includeObject");
    Include::parse(text).ok_or_else(|| {
        let text = object::go::quote(text);
        let why = format!(
            "Unable to convert to Table as requested: includeObject: Invalid value: {text}: must be 'Metadata', 'Object', 'None', or empty"
        );
        Status::bad_request(why).into()
    })
}

/// Returns the encoder of single objects, if the response is protobuf and the kind has that form.
pub(crate) fn protobuf_encoder(resource: &Resource, form: Form) -> Option<Encoder> {
    match form.shape {
        _ if form.encoding != Encoding::Protobuf => None,
        Shape::Table => None,
        Shape::Full => Encoder::new(&resource.api_version(), &resource.kind),
        Shape::Metadata | Shape::MetadataList => {
            Encoder::new(&format!("meta.k8s.io/{}", form.version), "PartialObjectMetadata")
        }
    }
}

/// Appends one object, whole or only its metadata, as JSON.
pub(crate) async fn write_one(request: &Request<'_>, versioned: &Versioned, out: &mut Vec<u8>) -> Outcome<()> {
    if registry::is_current(&request.resource, &versioned.stored) {
        write_item(&request.resource, request.form, versioned, out);
        return Ok(());
    }
    let object = external(request, versioned).await?;
    let object = match request.form.shape {
        Shape::Full | Shape::Table => object,
        Shape::Metadata | Shape::MetadataList => table::partial(&object, request.form.version),
    };
    out.extend_from_slice(json::to_string(&object).as_bytes());
    Ok(())
}

/// Appends an object that is served as it is stored, whole or only its metadata.
pub(crate) fn write_item(resource: &Resource, form: Form, versioned: &Versioned, out: &mut Vec<u8>) {
    if form.shape == Shape::Full {
        return write_current(resource, versioned, out);
    }
    out.extend_from_slice(b"{\"kind\":\"PartialObjectMetadata\",\"apiVersion\":\"meta.k8s.io/");
    out.extend_from_slice(form.version.as_bytes());
    out.extend_from_slice(b"\",\"metadata\":");
    versioned.stored.write_metadata(out, versioned.version);
    out.push(b'}');
}

/// Appends an object that is served as it is stored.
pub(crate) fn write_current(resource: &Resource, versioned: &Versioned, out: &mut Vec<u8>) {
    if versioned.stored.is_of(&resource.group, &resource.version) {
        versioned.stored.write(out, versioned.version);
    } else {
        versioned.stored.write_as(out, versioned.version, &resource.api_version());
    }
}

/// Returns the object in the external form of the request's version.
pub(crate) async fn external(request: &Request<'_>, versioned: &Versioned) -> Outcome<Value> {
    let mut object = request.registry.load(&request.resource, &versioned.stored, versioned.version).await?;
    request.resource.strategy.present(&mut object);
    Ok(object)
}

/// Returns the object as a row of a table.
async fn row(request: &Request<'_>, versioned: &Versioned, include: Include) -> Outcome<Value> {
    let strategy = &*request.resource.strategy;
    let worked = request.registry.load(&request.resource, &versioned.stored, versioned.version).await?;
    let mut sent = worked.clone();
    strategy.present(&mut sent);
    Ok(rows::row(strategy, &worked, &sent, include, request.form.version, request.now))
}

/// Returns a JSON document as a response in the requested encoding.
pub(crate) fn finish(form: Form, code: u16, json_text: Vec<u8>) -> Response {
    match form.encoding {
        Encoding::Yaml => {
            let value = json::parse(&json_text).unwrap_or_default();
            response::bytes_of_type(code, "application/yaml", object::yaml::to_string(&value))
        }
        Encoding::Json if form.pretty => response::json_bytes(code, Indenter::default().indent(&json_text)),
        Encoding::Json => response::json_bytes(code, json_text),
        Encoding::Protobuf => {
            let object = json::parse(&json_text).ok();
            match object.and_then(|object| kinds::protobuf::write(&object)) {
                Some(bytes) => response::bytes_of_type(code, PROTOBUF, bytes),
                // A kind without a protobuf encoding falls back to JSON.
                None => response::json_bytes(code, json_text),
            }
        }
    }
}

/// Returns a `Status` as a response in the requested encoding.
pub(crate) fn status(form: Form, status: &Status) -> Response {
    match form.encoding {
        Encoding::Json if !form.pretty => response::of_status(status),
        _ => response::with_retry(finish(form, status.code, json::to_vec(&status.to_value())), status),
    }
}

/// The metadata of a list.
#[derive(Clone, Debug, Default)]
pub(crate) struct ListMeta {
    /// The version of the list.
    pub version: Revision,
    /// The token of the next page. Empty on the last page.
    pub continues: String,
    /// The number of objects on later pages, if it is known.
    pub remaining: Option<u64>,
}

impl ListMeta {
    /// Appends it as JSON. Custom resources always have a `continue`.
    pub fn write(&self, out: &mut Vec<u8>, always_continue: bool) {
        out.push(b'{');
        if always_continue || !self.continues.is_empty() {
            out.extend_from_slice(b"\"continue\":\"");
            out.extend_from_slice(self.continues.as_bytes());
            out.extend_from_slice(b"\",");
        }
        if let Some(remaining) = self.remaining {
            out.extend_from_slice(b"\"remainingItemCount\":");
            codec::push_number(out, remaining);
            out.push(b',');
        }
        out.extend_from_slice(b"\"resourceVersion\":\"");
        codec::push_number(out, self.version);
        out.extend_from_slice(b"\"}");
    }

    /// Returns the metadata as a map.
    pub fn to_map(&self) -> Map {
        let mut out = Map::new();
        if !self.continues.is_empty() {
            out.insert("continue", self.continues.as_str());
        }
        if let Some(remaining) = self.remaining {
            out.insert("remainingItemCount", remaining as i64);
        }
        out.insert("resourceVersion", self.version.to_string());
        out
    }
}
