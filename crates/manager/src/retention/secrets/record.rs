//! The stored format of the copies.

use crate::retention::record::InvalidField;
pub(super) use crate::retention::record::SECRETS;
use jiff::Timestamp;
use object::{Value, json, map};

/// The copy of one Secret. A Secret that is created again has another UID, and does not replace it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(in crate::retention) struct Saved {
    pub name: String,
    pub uid: String,
    /// The resource version that was copied.
    pub version: String,
    /// The tenant of its namespace, or an empty string.
    pub tenant: String,
    /// The sealed manifest, unless the annotation had no room for it.
    pub sealed: Option<String>,
    /// The time at which a bound volume drops the copy, if the Secret has been deleted.
    pub expires: Option<Timestamp>,
}

/// Parses the copies of a volume, the oldest first.
pub(in crate::retention) fn read(volume: &Value) -> Result<Vec<Saved>, InvalidField> {
    let Some(text) = volume.annotation(SECRETS) else { return Ok(Vec::new()) };
    let entries = json::parse(text.as_bytes()).map_err(|_| InvalidField(SECRETS))?;
    entries.as_array().and_then(|entries| entries.iter().map(Saved::read).collect()).ok_or(InvalidField(SECRETS))
}

/// Returns the value of the annotation, or `None` without copies.
pub(super) fn annotation(copies: &[Saved]) -> Option<String> {
    (!copies.is_empty()).then(|| json::to_string(&Vec::from_iter(copies.iter().map(Saved::to_value)).into()))
}

impl Saved {
    fn read(entry: &Value) -> Option<Saved> {
        let text = |field| entry.str_at(&[field]).map(str::to_owned);
        Some(Saved {
            name: text("name")?,
            uid: text("uid")?,
            version: text("resourceVersion")?,
            tenant: text("tenant")?,
            sealed: text("sealed"),
            expires: text("expires").map(|time| time.parse()).transpose().ok()?,
        })
    }

    fn to_value(&self) -> Value {
        let entry = map! {
            "name" => self.name.as_str(),
            "uid" => self.uid.as_str(),
            "resourceVersion" => self.version.as_str(),
            "tenant" => self.tenant.as_str(),
            "sealed" => self.sealed.as_deref(),
            "expires" => self.expires.map(|time| time.to_string()),
        };
        entry.into()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn volume(text: &str) -> Value {
        map! { "metadata" => map! { "annotations" => map! { SECRETS => text } } }.into()
    }

    #[test]
    fn the_format_of_release_0_5_opens_only_for_its_tenant() {
        let text = include_str!("record.fixture.json").trim();
        let copies = read(&volume(text)).unwrap();
        assert_eq!(annotation(&copies).unwrap(), text);
        let key = confidential::SealingKey::new(&[7; 32]);
        let sealed = copies[0].sealed.as_deref().into();
        assert_eq!(key.unseal_retained("solar", &sealed).unwrap().str_at(&["data", "value"]), Some("Zmlyc3Q="));
        assert!(key.unseal_retained("wind", &sealed).is_err());
    }

    #[test]
    fn a_damaged_annotation_is_not_taken_for_an_empty_one() {
        for text in ["", "{}", "[1]", r#"[{"name": "password"}]"#] {
            assert_eq!(read(&volume(text)), Err(InvalidField(SECRETS)), "{text}");
        }
    }
}
