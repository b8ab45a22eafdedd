//! Parts of a result that the caller may be unable to read.

use object::{Value, map};

/// A part of a result. One that the caller cannot read is never reported as empty.
#[derive(Clone, Debug, PartialEq)]
pub enum Part<T> {
    /// The content.
    Visible(T),
    /// Why the content is not visible.
    Hidden(String),
}

impl<T> Part<T> {
    /// Converts a forbidden request into a hidden part, and passes other errors on.
    pub(super) fn of(result: client::Result<T>) -> client::Result<Self> {
        match result {
            Err(error) if error.is_forbidden() => Ok(Part::Hidden(error.to_string())),
            other => other.map(Part::Visible),
        }
    }

    /// Returns the content, if it is visible.
    pub fn visible(&self) -> Option<&T> {
        match self {
            Part::Visible(content) => Some(content),
            Part::Hidden(_) => None,
        }
    }

    pub(super) fn map<U>(self, convert: impl FnOnce(T) -> U) -> Part<U> {
        match self {
            Part::Visible(content) => Part::Visible(convert(content)),
            Part::Hidden(reason) => Part::Hidden(reason),
        }
    }

    /// Returns `{visible, reason}` with the content under `key`.
    pub(super) fn to_value(&self, key: &str, convert: impl FnOnce(&T) -> Value) -> Value {
        match self {
            Part::Visible(content) => map! { "visible" => true, "reason" => Value::Null, key => convert(content) },
            Part::Hidden(reason) => map! { "visible" => false, "reason" => reason.as_str(), key => Value::Null },
        }
        .into()
    }
}

impl<T> Part<Vec<T>> {
    /// Returns `{visible, reason, items}`.
    pub(super) fn to_items(&self, convert: impl Fn(&T) -> Value) -> Value {
        self.to_value("items", |items| super::array(items, convert))
    }
}
