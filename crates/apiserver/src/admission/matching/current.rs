//! The objects of a request while steps change one of them, each seeing them in its version.

use super::{Matching, Place};
use crate::api::response::Outcome;
use object::{Status, Value, go};
use std::borrow::Cow;

/// The objects of a request, in the version that the last webhook or policy saw.
pub(crate) struct Current<'a> {
    own: Place,
    /// The version.
    pub place: Place,
    /// The new object. `None` for a delete.
    pub object: Option<Value>,
    /// The old object. `None` for a create.
    pub old: Option<Cow<'a, Value>>,
    /// `old` before any conversion.
    original: Option<&'a Value>,
    /// Whether the object has been mutated.
    pub changed: bool,
}

impl<'a> Current<'a> {
    /// The objects as they were sent.
    pub fn new(matching: &Matching<'a>, object: Option<&Value>) -> Self {
        let original = matching.attributes.old;
        let own = matching.place();
        let (object, old) = (object.cloned(), original.map(Cow::Borrowed));
        Current { place: own.clone(), own, object, old, original, changed: false }
    }

    /// Converts the object back to the request's version, and returns whether it was mutated.
    pub async fn finish(mut self, matching: &Matching<'_>, object: Option<&mut Value>) -> Outcome<bool> {
        if !self.changed {
            return Ok(false);
        }
        let own = self.own.clone();
        self.bring_to(matching, &own).await?;
        if let (Some(object), Some(new)) = (object, self.object) {
            check_version(&new, &own)?;
            *object = new;
        }
        Ok(true)
    }

    /// Converts the objects to another version.
    pub async fn bring_to(&mut self, matching: &Matching<'_>, place: &Place) -> Outcome<()> {
        if self.place.kind == place.kind {
            self.place = place.clone();
            return Ok(());
        }
        if let Some(object) = self.object.take() {
            self.object = Some(matching.convert(object, &self.place, place).await?);
        }
        if let Some(original) = self.original {
            self.old = Some(Cow::Owned(matching.convert(original.clone(), &matching.place(), place).await?));
        }
        self.place = place.clone();
        Ok(())
    }
}

/// An error if an object left its version.
fn check_version(object: &Value, place: &Place) -> Outcome<()> {
    let text = |key: &str| object.str_at(&[key]).unwrap_or_default();
    let wanted = place.api_version();
    if text("apiVersion") == wanted {
        return Ok(());
    }
    let (version, kind) = (text("apiVersion"), text("kind"));
    let why =
        format!("{version}, Kind={kind} is unstructured and is not suitable for converting to {}", go::quote(&wanted));
    Err(Status::unknown(why).into())
}
