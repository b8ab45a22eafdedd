//! Field numbers joined with field types, resolved once per message so that encoding needs no lookup by name.

use super::{META, Place, is_special, resolved, tags};
use crate::definitions::{Definition, Type, definitions};
use std::collections::HashMap;
use std::sync::{LazyLock, OnceLock};

/// A protobuf message of a built-in type.
pub(super) struct Message {
    definition: &'static Definition,
    fields: OnceLock<Option<Vec<Field>>>,
}

/// A JSON field and its place in a message.
pub(super) struct Field {
    pub name: &'static str,
    pub tag: u32,
    /// The tags of the embedded messages around the field, outermost first. JSON inlines them.
    pub embedded_in: Vec<u32>,
    /// The position in the encoded message.
    pub order: usize,
    pub kind: Kind,
}

/// The encoding of a value.
pub(super) enum Kind {
    Bool,
    Int,
    Double,
    String,
    Bytes,
    Quantity,
    IntOrString,
    /// A time, truncated to a multiple of this many nanoseconds.
    Time(i32),
    /// JSON text in a message of one field.
    Json,
    SchemaOrBool,
    SchemaOrList,
    ListMeta,
    /// A message without fields.
    Empty,
    Message(&'static Message),
    List(Box<Kind>),
    Map(Box<Kind>),
    Unsupported,
}

impl Message {
    /// Returns the message of the definition with this name.
    pub fn named(name: &str) -> Option<&'static Message> {
        static ALL: LazyLock<HashMap<&str, Message>> = LazyLock::new(|| {
            let message = |definition| Message { definition, fields: OnceLock::new() };
            definitions().iter().map(|definition| (definition.name, message(definition))).collect()
        });
        ALL.get(name)
    }

    /// Returns the fields sorted by name, or `None` if the type has no protobuf form.
    pub fn fields(&self) -> Option<&[Field]> {
        let resolve = || {
            let mut fields = Vec::new();
            self.collect(self.definition.name, &[], &mut fields)?;
            fields.sort_by_key(|field| field.name);
            Some(fields)
        };
        self.fields.get_or_init(resolve).as_deref()
    }

    fn collect(&self, message: &str, embedded_in: &[u32], out: &mut Vec<Field>) -> Option<()> {
        for &(tag, place) in tags(message)? {
            match place {
                Place::Inline(inner) => self.collect(inner, &[embedded_in, &[tag]].concat(), out)?,
                Place::Field(name) => {
                    let Some(field) = self.definition.field(name) else { continue };
                    let embedded_in = embedded_in.to_vec();
                    out.push(Field { name, tag, embedded_in, order: out.len(), kind: Kind::of(&field.schema.ty) });
                }
            }
        }
        Some(())
    }
}

impl Kind {
    fn of(ty: &Type) -> Kind {
        match resolved(ty) {
            Type::Bool => Kind::Bool,
            Type::Int32 | Type::Int64 => Kind::Int,
            Type::Double => Kind::Double,
            Type::String => Kind::String,
            Type::Bytes => Kind::Bytes,
            Type::Quantity => Kind::Quantity,
            Type::IntOrString => Kind::IntOrString,
            Type::DateTime => Kind::Time(1),
            Type::Object => Kind::Empty,
            Type::Any => Kind::Unsupported,
            Type::List(item) => Kind::List(Box::new(Kind::of(&item.ty))),
            Type::Map(value) => Kind::Map(Box::new(Kind::of(&value.ty))),
            Type::Ref(to) if to.name().strip_prefix(META) == Some("ListMeta") => Kind::ListMeta,
            Type::Ref(to) if is_special(to.name()) => match to.name().rsplit('.').next() {
                Some("Time") => Kind::Time(1_000_000_000),
                Some("MicroTime") => Kind::Time(1000),
                Some("RawExtension" | "FieldsV1" | "JSON") => Kind::Json,
                Some("JSONSchemaPropsOrBool") => Kind::SchemaOrBool,
                _ => Kind::SchemaOrList,
            },
            Type::Ref(to) => Message::named(to.name()).map_or(Kind::Unsupported, Kind::Message),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_numbered_type_has_a_layout() {
        let numbered: Vec<_> = definitions().iter().filter(|definition| tags(definition.name).is_some()).collect();
        assert!(numbered.len() > 400);
        for definition in numbered {
            assert!(Message::named(definition.name).unwrap().fields().is_some(), "{}", definition.name);
        }
    }
}
