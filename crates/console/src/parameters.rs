//! Reads the JSON parameters of an operation.

use crate::error::{Error, Result};
use object::Value;

/// The parameters of an operation.
#[derive(Clone, Copy)]
pub(crate) struct Parameters<'a>(pub &'a Value);

/// The namespace and the name of an Application or a permit.
#[derive(Clone, Debug)]
pub(crate) struct Target {
    pub namespace: String,
    pub name: String,
}

impl<'a> Parameters<'a> {
    /// Returns a string, unless it is missing or empty.
    pub fn optional(self, name: &str) -> Result<Option<String>> {
        match self.0.get(name).filter(|value| !value.is_null()).map(Value::as_str) {
            None | Some(Some("")) => Ok(None),
            Some(Some(text)) => Ok(Some(text.to_owned())),
            Some(None) => Err(invalid(name, "a string")),
        }
    }

    pub fn required(self, name: &str) -> Result<String> {
        self.optional(name)?.ok_or_else(|| invalid(name, "a string"))
    }

    pub fn count(self, name: &str) -> Result<usize> {
        let count = self.0.get(name).and_then(|value| usize::try_from(value.as_int()?).ok());
        count.ok_or_else(|| invalid(name, "a number that is not negative"))
    }

    pub fn list<T>(self, name: &str, item: impl Fn(&'a Value) -> Option<T>) -> Result<Vec<T>> {
        let items = self.0.get(name).and_then(Value::as_array);
        items.and_then(|items| items.iter().map(item).collect()).ok_or_else(|| invalid(name, "a list"))
    }

    pub fn nested(self, name: &str) -> Result<Parameters<'a>> {
        let value = self.0.get(name).filter(|value| value.as_object().is_some());
        value.map(Parameters).ok_or_else(|| invalid(name, "an object"))
    }

    pub fn target(self) -> Result<Target> {
        Ok(Target { namespace: self.required("namespace")?, name: self.required("name")? })
    }
}

fn invalid(name: &str, expected: &str) -> Error {
    Error::new(400, format!("the parameter \"{name}\" must be {expected}"))
}

pub(crate) fn unknown_operation(name: &str) -> Error {
    Error::new(404, format!("unknown operation \"{name}\""))
}
