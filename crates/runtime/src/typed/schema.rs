//! Compares a struct with an OpenAPI schema, by deserializing a blank sample in which every field is present.

use super::Invalid;
use object::Value;
use serde::de::value::{MapDeserializer, SeqDeserializer, StrDeserializer};
use serde::de::{self, DeserializeOwned, IntoDeserializer, Visitor};
use std::cell::RefCell;
use std::collections::BTreeSet;

/// Returns the differences between the fields of `T` and those of a schema, in order. `T` must not be recursive.
pub fn compare<T: DeserializeOwned>(schema: &Value) -> Vec<String> {
    let differences = RefCell::default();
    let error = T::deserialize(Sample { schema: Some(schema), path: String::new(), differences: &differences }).err();
    let mut differences: BTreeSet<String> = differences.into_inner();
    differences.extend(error.map(|error| format!("a blank sample is rejected: {error}")));
    differences.into_iter().collect()
}

struct Sample<'a> {
    /// `None` below a field that the schema does not describe.
    schema: Option<&'a Value>,
    path: String,
    differences: &'a RefCell<BTreeSet<String>>,
}

impl<'a> Sample<'a> {
    fn child(&self, step: &str, path: &[&str]) -> Sample<'a> {
        let schema = self.schema.and_then(|schema| schema.at(path));
        Sample { schema, path: format!("{}{step}", self.path), differences: self.differences }
    }

    fn report(&self, difference: &str) {
        self.differences.borrow_mut().insert(format!("{} {difference}", self.path.trim_start_matches('.')));
    }

    fn expect(&self, expected: &str) {
        if self.schema.and_then(|schema| schema.str_at(&["type"])).is_some_and(|actual| actual != expected) {
            self.report(&format!("is not of type {expected}"));
        }
    }
}

impl IntoDeserializer<'_, Invalid> for Sample<'_> {
    type Deserializer = Self;

    fn into_deserializer(self) -> Self {
        self
    }
}

macro_rules! scalars {
    ($($type:literal $visit:ident($blank:expr): $($method:ident)+;)+) => {$($(
        fn $method<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Invalid> {
            self.expect($type);
            visitor.$visit($blank)
        }
    )+)+};
}

impl<'de> de::Deserializer<'de> for Sample<'_> {
    type Error = Invalid;

    scalars! {
        "boolean" visit_bool(false): deserialize_bool;
        "integer" visit_i64(0): deserialize_i32 deserialize_i64 deserialize_u16 deserialize_u32 deserialize_u64;
        "number" visit_f64(0.0): deserialize_f64;
        "string" visit_str(""): deserialize_str deserialize_string;
    }

    fn deserialize_any<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Invalid> {
        visitor.visit_unit()
    }

    fn deserialize_option<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Invalid> {
        visitor.visit_some(self)
    }

    fn deserialize_newtype_struct<V: Visitor<'de>>(self, _: &'static str, visitor: V) -> Result<V::Value, Invalid> {
        visitor.visit_newtype_struct(self)
    }

    fn deserialize_seq<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Invalid> {
        self.expect("array");
        visitor.visit_seq(SeqDeserializer::<_, Invalid>::new([self.child("[]", &["items"])].into_iter()))
    }

    fn deserialize_map<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Invalid> {
        self.expect("object");
        let entry = ("key", self.child(".*", &["additionalProperties"]));
        visitor.visit_map(MapDeserializer::<_, Invalid>::new([entry].into_iter()))
    }

    fn deserialize_struct<V: Visitor<'de>>(
        self,
        _: &'static str,
        fields: &'static [&'static str],
        visitor: V,
    ) -> Result<V::Value, Invalid> {
        self.expect("object");
        let field = |name: &str| self.child(&format!(".{name}"), &["properties", name]);
        if let Some(properties) = self.schema.and_then(|schema| schema.get("properties")?.as_object()) {
            properties.keys().filter(|name| !fields.contains(name)).for_each(|name| field(name).report("is not read"));
            let unknown = fields.iter().filter(|name| !properties.contains_key(name));
            unknown.for_each(|name| field(name).report("is not in the schema"));
        }
        visitor.visit_map(MapDeserializer::<_, Invalid>::new(fields.iter().map(|name| (*name, field(name)))))
    }

    fn deserialize_enum<V: Visitor<'de>>(
        self,
        _: &'static str,
        variants: &'static [&'static str],
        visitor: V,
    ) -> Result<V::Value, Invalid> {
        self.expect("string");
        let values = self.schema.and_then(|schema| schema.get("enum")?.as_array()).unwrap_or_default();
        if values.iter().filter_map(Value::as_str).any(|value| !variants.contains(&value)) {
            self.report("has other values");
        }
        visitor.visit_enum(StrDeserializer::<Invalid>::new(variants.first().copied().unwrap_or_default()))
    }

    serde::forward_to_deserialize_any! {
        i8 i16 i128 u8 u128 f32 char bytes byte_buf unit unit_struct tuple tuple_struct identifier ignored_any
    }
}
