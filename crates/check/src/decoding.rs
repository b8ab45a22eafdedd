//! Finds the fields that make an object undecodable.
//!
//! The server reports only the first such value, without list indices and often without any path. So it is sent
//! ever smaller parts of the object, until single fields remain.

use crate::field;
use crate::finding::{Diagnostic, Severity};
use object::{Map, Value, map};

/// The most requests for one object. Beyond it, an error is attributed to the enclosing field.
const MAX_PROBES: usize = 5_000;

/// Returns whether a message of the server is about a value that it cannot decode.
pub(crate) fn is_decoding_error(message: &str) -> bool {
    message.contains(" cannot be handled as a ")
}

/// Returns a message, preceded by its field if it is a decoding error. Other messages name their field themselves.
pub(crate) fn with_field(field: &str, message: &str) -> String {
    let lacks_field = !field.is_empty() && is_decoding_error(message) && !message.starts_with("rendered ");
    if lacks_field { format!("{field}: {message}") } else { message.to_owned() }
}

/// Returns an error for each undecodable field. `decode` returns the server's decoding error for an object.
pub(crate) fn locate(object: &Value, decode: impl Fn(&Value) -> Option<String>) -> Vec<Diagnostic> {
    let mut search = Search { object, decode: &decode, keys: Vec::new(), probes: 0, found: Vec::new() };
    search.visit("", object);
    search.found
}

struct Search<'a> {
    object: &'a Value,
    decode: &'a dyn Fn(&Value) -> Option<String>,
    /// The keys that lead to the visited value; `None` for an item of a list.
    keys: Vec<Option<&'a str>>,
    probes: usize,
    found: Vec<Diagnostic>,
}

impl<'a> Search<'a> {
    fn visit(&mut self, path: &str, value: &'a Value) {
        let Some(message) = self.probe(value) else { return };
        let known = self.found.len();
        // If even an empty map or list is rejected, its content is not the cause.
        match value {
            Value::Object(fields) if self.probe(&Map::new().into()).is_none() => {
                fields.iter().for_each(|(key, value)| self.descend(Some(key), &field::child(path, key), value));
            }
            Value::Array(items) if self.probe(&Value::Array(Vec::new())).is_none() => {
                items.iter().zip(0..).for_each(|(item, index)| self.descend(None, &format!("{path}[{index}]"), item));
            }
            _ => {}
        }
        if self.found.len() == known {
            self.found.push(Diagnostic::new(Severity::Error, path, message));
        }
    }

    fn descend(&mut self, key: Option<&'a str>, path: &str, value: &'a Value) {
        self.keys.push(key);
        self.visit(path, value);
        self.keys.pop();
    }

    /// Decodes an object that has nothing but its type and `value`.
    fn probe(&mut self, value: &Value) -> Option<String> {
        self.probes += 1;
        if self.probes > MAX_PROBES {
            return None;
        }
        let mut part = self.keys.iter().rfold(value.clone(), |inner, key| match key {
            Some(key) => map! { *key => inner }.into(),
            None => Value::Array(vec![inner]),
        });
        for key in ["apiVersion", "kind"] {
            part.set_at(&[key], self.object.get(key).cloned().unwrap_or_default());
        }
        (self.decode)(&part)
    }
}
