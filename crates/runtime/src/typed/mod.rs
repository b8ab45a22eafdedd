//! Converts between dynamic objects and the structs that describe them.

mod schema;

pub use schema::compare;

use object::{Map, Value};
use serde::de::value::{BorrowedStrDeserializer, MapAccessDeserializer};
use serde::de::{self, DeserializeSeed, Visitor};
use serde::{Deserialize, Serialize};
use std::fmt;

/// Parses a value. Unknown fields are ignored, and a null field counts as absent.
///
/// # Errors
///
/// A field has the wrong type or value, or a required one is missing.
pub fn read<'a, T: Deserialize<'a>>(value: &'a Value) -> Result<T, Invalid> {
    T::deserialize(Reader(value))
}

/// Returns the dynamic form of a struct, or null if JSON cannot represent it.
pub fn write<T: Serialize + ?Sized>(typed: &T) -> Value {
    serde_json::to_vec(typed).ok().and_then(|text| object::json::parse(&text).ok()).unwrap_or_default()
}

/// Why a value cannot be parsed.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Invalid {
    /// The path of the field, in which each name follows a dot.
    path: String,
    reason: String,
}

impl Invalid {
    fn below(mut self, step: fmt::Arguments<'_>) -> Self {
        self.path = format!("{step}{}", self.path);
        self
    }
}

impl fmt::Display for Invalid {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.path.trim_start_matches('.') {
            "" => f.write_str(&self.reason),
            path => write!(f, "{path}: {}", self.reason),
        }
    }
}

impl std::error::Error for Invalid {}

impl de::Error for Invalid {
    fn custom<T: fmt::Display>(reason: T) -> Self {
        Invalid { path: String::new(), reason: reason.to_string() }
    }
}

/// A field that is passed on without being interpreted.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Raw(pub Value);

impl std::ops::Deref for Raw {
    type Target = Value;

    fn deref(&self) -> &Value {
        &self.0
    }
}

impl Serialize for Raw {
    fn serialize<S: serde::Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        Reader(&self.0).serialize(serializer)
    }
}

impl<'de> Deserialize<'de> for Raw {
    fn deserialize<D: de::Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        serde_json::Value::deserialize(deserializer).map(|value| Raw(from_json(value)))
    }
}

fn from_json(value: serde_json::Value) -> Value {
    use serde_json::Value as Json;
    match value {
        Json::Null => Value::Null,
        Json::Bool(flag) => flag.into(),
        Json::Number(number) => number.as_i64().map_or_else(|| number.as_f64().into(), Value::Int),
        Json::String(text) => text.into(),
        Json::Array(items) => Value::Array(items.into_iter().map(from_json).collect()),
        Json::Object(members) => {
            members.into_iter().map(|(key, value)| (key, from_json(value))).collect::<Map>().into()
        }
    }
}

struct Reader<'a>(&'a Value);

impl Serialize for Reader<'_> {
    fn serialize<S: serde::Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        match self.0 {
            Value::Null => serializer.serialize_unit(),
            Value::Bool(flag) => serializer.serialize_bool(*flag),
            Value::Int(number) => serializer.serialize_i64(*number),
            Value::Float(number) => serializer.serialize_f64(*number),
            Value::String(text) => serializer.serialize_str(text),
            Value::Array(items) => serializer.collect_seq(items.iter().map(Reader)),
            Value::Object(members) => serializer.collect_map(members.iter().map(|(key, value)| (key, Reader(value)))),
        }
    }
}

impl<'de> de::Deserializer<'de> for Reader<'de> {
    type Error = Invalid;

    fn deserialize_any<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Invalid> {
        match self.0 {
            Value::Null => visitor.visit_unit(),
            Value::Bool(flag) => visitor.visit_bool(*flag),
            Value::Int(number) => visitor.visit_i64(*number),
            Value::Float(number) => visitor.visit_f64(*number),
            Value::String(text) => visitor.visit_borrowed_str(text),
            Value::Array(items) => visitor.visit_seq(Items(items.iter().enumerate())),
            Value::Object(members) => visitor.visit_map(Members::new(members.iter())),
        }
    }

    fn deserialize_option<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Invalid> {
        if self.0.is_null() { visitor.visit_none() } else { visitor.visit_some(self) }
    }

    fn deserialize_map<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Invalid> {
        match self.0 {
            Value::Null => visitor.visit_map(Members::new(std::iter::empty::<(&str, &Value)>())),
            Value::Object(members) => visitor.visit_map(Members::new(members.iter().filter(|(_, it)| !it.is_null()))),
            // A derived struct would also accept a list of its fields.
            other => Err(de::Error::invalid_type(de::Unexpected::Other(other.type_name()), &"an object")),
        }
    }

    fn deserialize_struct<V: Visitor<'de>>(
        self,
        _: &'static str,
        _: &'static [&'static str],
        visitor: V,
    ) -> Result<V::Value, Invalid> {
        self.deserialize_map(visitor)
    }

    fn deserialize_newtype_struct<V: Visitor<'de>>(self, _: &'static str, visitor: V) -> Result<V::Value, Invalid> {
        visitor.visit_newtype_struct(self)
    }

    fn deserialize_enum<V: Visitor<'de>>(
        self,
        _: &'static str,
        _: &'static [&'static str],
        visitor: V,
    ) -> Result<V::Value, Invalid> {
        match self.0 {
            Value::String(text) => visitor.visit_enum(BorrowedStrDeserializer::<Invalid>::new(text)),
            Value::Object(members) => visitor.visit_enum(MapAccessDeserializer::new(Members::new(members.iter()))),
            _ => self.deserialize_any(visitor),
        }
    }

    fn deserialize_ignored_any<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Invalid> {
        visitor.visit_unit()
    }

    serde::forward_to_deserialize_any! {
        bool i8 i16 i32 i64 i128 u8 u16 u32 u64 u128 f32 f64 char str string bytes byte_buf unit unit_struct seq tuple
        tuple_struct identifier
    }
}

struct Items<'a>(std::iter::Enumerate<std::slice::Iter<'a, Value>>);

impl<'de> de::SeqAccess<'de> for Items<'de> {
    type Error = Invalid;

    fn next_element_seed<S: DeserializeSeed<'de>>(&mut self, seed: S) -> Result<Option<S::Value>, Invalid> {
        let Some((i, item)) = self.0.next() else { return Ok(None) };
        seed.deserialize(Reader(item)).map(Some).map_err(|error| error.below(format_args!("[{i}]")))
    }
}

struct Members<'a, I> {
    rest: I,
    current: Option<(&'a str, &'a Value)>,
}

impl<I> Members<'_, I> {
    fn new(rest: I) -> Self {
        Members { rest, current: None }
    }
}

impl<'de, I: Iterator<Item = (&'de str, &'de Value)>> de::MapAccess<'de> for Members<'de, I> {
    type Error = Invalid;

    fn next_key_seed<S: DeserializeSeed<'de>>(&mut self, seed: S) -> Result<Option<S::Value>, Invalid> {
        self.current = self.rest.next();
        self.current.map(|(key, _)| seed.deserialize(BorrowedStrDeserializer::<Invalid>::new(key))).transpose()
    }

    fn next_value_seed<S: DeserializeSeed<'de>>(&mut self, seed: S) -> Result<S::Value, Invalid> {
        let Some((key, value)) = self.current.take() else { return Err(de::Error::custom("a value has no key")) };
        seed.deserialize(Reader(value)).map_err(|error| error.below(format_args!(".{key}")))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[derive(Debug, Default, PartialEq, Serialize, Deserialize)]
    #[serde(default)]
    struct Node {
        size: i64,
        children: Vec<Node>,
        data: Raw,
    }

    fn parse(text: &str) -> Value {
        object::yaml::parse(text.as_bytes()).unwrap()
    }

    #[test]
    fn a_struct_survives_its_dynamic_form() {
        let node: Node =
            read(&parse("{size: null, other: 1, children: [{size: 2}], data: {a: [1, 1.5, null]}}")).unwrap();
        assert_eq!((node.size, node.children[0].size, &*node.data), (0, 2, &parse("a: [1, 1.5, null]")));
        assert_eq!(read(&write(&node)), Ok(node));
    }

    #[test]
    fn an_error_names_the_field() {
        for (text, expected) in [
            ("children: [{}, {size: x}]", "children[1].size: invalid type: string \"x\", expected i64"),
            ("children: [[1]]", "children[0]: invalid type: array, expected an object"),
        ] {
            assert_eq!(read::<Node>(&parse(text)).unwrap_err().to_string(), expected);
        }
    }

    #[test]
    fn a_struct_is_compared_with_its_schema() {
        #[derive(Deserialize)]
        struct Sample {
            #[serde(rename = "sizes")]
            _sizes: Vec<i64>,
            #[serde(rename = "mode")]
            _mode: Option<Mode>,
            #[serde(rename = "misspelt")]
            _misspelt: bool,
        }
        #[derive(Deserialize)]
        enum Mode {
            On,
        }
        let schema = "{type: object, properties: {sizes: {type: array, items: {type: string}}, other: {type: string},
            mode: {type: string, enum: ['On', 'Off']}}}";
        let expected = [
            "misspelt is not in the schema",
            "mode has other values",
            "other is not read",
            "sizes[] is not of type integer",
        ];
        assert_eq!(compare::<Sample>(&parse(schema)), expected);
    }
}
