//! The record in the metadata of a PersistentVolume. A backup restores it, even if statuses and UIDs are lost.

use super::manifest::Manifest;
use jiff::Timestamp;
pub(super) use keeper::internal::prune::ORIGINAL_POLICY;
use object::{Map, Value, map};
use std::time::Duration;

/// The label of each volume that has a record.
pub(super) const MANAGED: &str = "retention.stanchion.dev/managed";
/// The annotation with which an administrator exempts a bound volume.
pub(super) const DISABLED: &str = "retention.stanchion.dev/disabled";
/// The annotation with the copies of Secrets, which have their own controller.
pub(super) const SECRETS: &str = "retention.stanchion.dev/secrets";
const DURATION: &str = "retention.stanchion.dev/duration";
const TENANT: &str = "retention.stanchion.dev/tenant";
const CLAIM: &str = "retention.stanchion.dev/claim";
const EXPIRES: &str = "retention.stanchion.dev/expires";
const RELEASED_BY: &str = "retention.stanchion.dev/released-by";

/// The manager's record of a volume that it retains.
#[derive(Clone, Debug, PartialEq)]
pub(super) struct Record {
    pub original_policy: Policy,
    /// The value of `--retain-volumes` while the volume was bound.
    pub duration: Duration,
    /// The tenant of the claim's namespace, if it had one.
    pub tenant: Option<String>,
    pub claim: Manifest,
    pub deadline: Option<Deadline>,
}

/// The end of the retention of a released volume.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Deadline {
    pub expires: Timestamp,
    /// The UID of the deleted claim. If the volume names another one, it was used again, and gets a new deadline.
    pub released_by: String,
}

/// A reclaim policy.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Policy {
    Retain,
    Delete,
    Recycle,
}

/// A field of a volume that cannot be parsed.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{0} is missing or invalid")]
pub(super) struct InvalidField(pub &'static str);

impl Record {
    /// Parses the record of a volume, if it has one.
    pub fn read(volume: &Value) -> Result<Option<Record>, InvalidField> {
        if volume.annotation(ORIGINAL_POLICY).is_none() {
            return Ok(None);
        }
        let deadline = match volume.annotation(EXPIRES) {
            None => None,
            Some(_) => Some(Deadline {
                expires: parse(volume, EXPIRES, |text| text.parse().ok())?,
                released_by: volume.annotation(RELEASED_BY).unwrap_or_default().to_owned(),
            }),
        };
        let tenant = volume.annotation(TENANT).ok_or(InvalidField(TENANT))?;
        Ok(Some(Record {
            original_policy: parse(volume, ORIGINAL_POLICY, Policy::parse)?,
            duration: parse(volume, DURATION, |text| object::duration::positive(text).ok())?,
            tenant: (!tenant.is_empty()).then(|| tenant.to_owned()),
            claim: parse(volume, CLAIM, Manifest::parse)?,
            deadline,
        }))
    }

    /// Returns the merge patch that stores the record and sets the policy `Retain`.
    pub fn storing_patch(&self) -> Value {
        let deadline = self.deadline.as_ref();
        let annotations = map! {
            ORIGINAL_POLICY => self.original_policy.name(),
            DURATION => object::duration::to_text(self.duration),
            TENANT => self.tenant.as_deref().unwrap_or_default(),
            CLAIM => self.claim.to_json(),
            EXPIRES => deadline.map(|deadline| deadline.expires.to_string()),
            RELEASED_BY => deadline.map(|deadline| deadline.released_by.as_str()),
        };
        patch("true".into(), annotations, Policy::Retain)
    }

    /// Returns the merge patch that removes a record and sets a policy.
    pub fn removing_patch(policy: Policy) -> Value {
        let keys = [ORIGINAL_POLICY, DURATION, TENANT, CLAIM, EXPIRES, RELEASED_BY, SECRETS];
        patch(Value::Null, keys.into_iter().map(|key| (key, Value::Null)).collect(), policy)
    }
}

impl Policy {
    pub fn parse(text: &str) -> Option<Policy> {
        [Policy::Retain, Policy::Delete, Policy::Recycle].into_iter().find(|policy| policy.name() == text)
    }

    pub fn name(self) -> &'static str {
        match self {
            Policy::Retain => "Retain",
            Policy::Delete => "Delete",
            Policy::Recycle => "Recycle",
        }
    }
}

fn parse<T>(volume: &Value, key: &'static str, parser: impl Fn(&str) -> Option<T>) -> Result<T, InvalidField> {
    volume.annotation(key).and_then(parser).ok_or(InvalidField(key))
}

fn patch(label: Value, annotations: Map, policy: Policy) -> Value {
    let metadata = map! { "labels" => map! { MANAGED => label }, "annotations" => annotations };
    let spec = map! { "persistentVolumeReclaimPolicy" => policy.name() };
    map! { "metadata" => metadata, "spec" => spec }.into()
}

/// Returns a released volume as release 0.5 stores it.
#[cfg(test)]
pub(super) fn fixture() -> Value {
    object::json::parse(include_bytes!("record.fixture.json")).unwrap()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_stored_format_is_read_and_written() {
        let volume = fixture();
        let record = Record::read(&volume).unwrap().unwrap();
        assert_eq!(record.original_policy, Policy::Delete);
        assert_eq!(record.duration, Duration::from_secs(7 * 86_400));
        assert_eq!(record.tenant.as_deref(), Some("solar"));
        assert_eq!((record.claim.namespace(), record.claim.name()), ("solar-a", "data"));
        assert_eq!(record.deadline.as_ref().unwrap().expires.to_string(), "2030-01-09T00:00:00Z");
        let path = ["metadata", "annotations"];
        assert_eq!(record.storing_patch().at(&path), volume.at(&path));
    }

    #[test]
    fn a_damaged_record_is_an_error() {
        for key in [ORIGINAL_POLICY, DURATION, CLAIM, EXPIRES] {
            for text in ["", "soon", "{}"] {
                let mut volume = fixture();
                volume.set_at(&["metadata", "annotations", key], text.into());
                assert_eq!(Record::read(&volume), Err(InvalidField(key)), "{text}");
            }
        }
        let mut volume = fixture();
        volume.remove_at(&["metadata", "annotations", TENANT]);
        assert_eq!(Record::read(&volume), Err(InvalidField(TENANT)));
    }
}
