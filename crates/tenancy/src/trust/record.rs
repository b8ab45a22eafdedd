//! The stored form of trust: cluster-scoped TrustRecords, which only the manager writes. Performs no I/O.
//!
//! | Name | Meaning |
//! |---|---|
//! | The UID of an object | Its entries are the trusted versions of that object |
//! | `namespace-NAME` | The namespace is or was a tenant's |
//! | `upgrade-GROUP` | The objects that an earlier release left in this API group have been trusted |

use super::content::Content;
use crate::api::TRUST_RECORDS;
use crate::api::ledger::ObjectRef;
use crate::api::metadata::Uid;
use crate::api::trust::{RecordSpec, StoredEntry};
use client::Resource;
use jiff::{SignedDuration, Timestamp};
use object::{Value, map};
use runtime::internal::typed;
use runtime::status::rfc3339;

pub(crate) const NAMESPACE_PREFIX: &str = "namespace-";
pub(crate) const UPGRADE_PREFIX: &str = "upgrade-";
/// The time for which an entry is retained although the stored object does not match it. Admission adds the entry before
/// the write is stored.
pub(crate) const GRACE: SignedDuration = SignedDuration::from_mins(5);

/// The reason why a version is trusted.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Basis {
    /// An administrator or a controller wrote it.
    Written,
    /// An administrator reviewed it.
    Reviewed,
    /// It was not confined when the manager first recorded trust.
    Upgrade,
    /// It existed when its namespace joined a tenant.
    Joined,
}

impl Basis {
    const ALL: [Basis; 4] = [Basis::Written, Basis::Reviewed, Basis::Upgrade, Basis::Joined];

    pub fn name(self) -> &'static str {
        match self {
            Basis::Written => "Written",
            Basis::Reviewed => "Reviewed",
            Basis::Upgrade => "Upgrade",
            Basis::Joined => "Joined",
        }
    }
}

/// One trusted version.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Entry {
    pub content: Content,
    pub basis: Basis,
    /// The user who wrote or reviewed it, if that is known.
    pub user: String,
    pub time: Timestamp,
}

impl Entry {
    /// Returns the entries of a record. One that cannot be read grants nothing.
    pub fn all(record: Option<&Value>) -> Vec<Entry> {
        record.into_iter().flat_map(|record| RecordSpec::of(record).entries).filter_map(Entry::read).collect()
    }

    /// Returns whether the write that it was added for may still be under way.
    pub fn is_recent(&self, now: Timestamp) -> bool {
        now.duration_since(self.time) < GRACE
    }

    fn read(StoredEntry { key, digest, generation, basis, user, time }: StoredEntry) -> Option<Self> {
        let basis = Basis::ALL.into_iter().find(|it| it.name() == basis)?;
        Some(Entry { content: Content { key, digest, generation: generation? }, basis, user, time: time.parse().ok()? })
    }

    fn to_stored(&self) -> StoredEntry {
        let Entry { content: Content { key, digest, generation }, basis, user, time } = self.clone();
        let (generation, basis) = (Some(generation), basis.name().to_owned());
        StoredEntry { key, digest, generation, basis, user, time: rfc3339(time) }
    }
}

/// Returns the entry for some content.
pub(crate) fn find<'a>(entries: &'a [Entry], content: &Content) -> Option<&'a Entry> {
    entries.iter().find(|entry| entry.content == *content)
}

/// Returns the entries for `current` content and the recent ones. Of a key whose current value is not trusted, the last
/// entry stays too, so that an administrator can restore that value.
pub(crate) fn without_outdated(entries: &[Entry], current: &[Content], now: Timestamp) -> Vec<Entry> {
    let is_restorable = |entry: &Entry| {
        let key = &entry.content.key;
        let mut values = current.iter().filter(|content| content.key == *key).peekable();
        !key.is_empty()
            && values.peek().is_some()
            && values.all(|content| find(entries, content).is_none())
            && entries.iter().rfind(|other| other.content.key == *key) == Some(entry)
    };
    let is_kept = |entry: &&Entry| current.contains(&entry.content) || entry.is_recent(now) || is_restorable(entry);
    entries.iter().filter(is_kept).cloned().collect()
}

/// Returns a record without entries.
pub(crate) fn new(name: &str, subject: Option<(&Resource, &Value)>) -> Value {
    let mut record = Value::from(map! {
        "apiVersion" => TRUST_RECORDS.api_version(), "kind" => &*TRUST_RECORDS.kind, "metadata" => map! { "name" => name },
    });
    if let Some((resource, object)) = subject {
        let [kind, namespace, name, uid] =
            [&*resource.kind, object.namespace(), object.name(), object.uid()].map(str::to_owned);
        let subject = ObjectRef { api_version: resource.api_version(), kind, namespace, name, uid };
        record.set_at(&["spec", "subject"], typed::write(&subject));
    }
    record
}

pub(crate) fn with_entries(mut record: Value, entries: &[Entry]) -> Value {
    record.set_at(&["spec", "entries"], typed::write(&entries.iter().map(Entry::to_stored).collect::<Vec<_>>()));
    record
}

pub(crate) fn name_of_namespace(namespace: &str) -> String {
    format!("{NAMESPACE_PREFIX}{namespace}")
}

/// Returns whether a record is about an object, and not about a predecessor with the same name.
pub(crate) fn is_about(record: &Value, object: &Value) -> bool {
    RecordSpec::of(record).subject.uid == object.uid()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::api::TENANT_RESOURCES;
    use crate::trust::content::contents;
    use kinds::read::Read;

    #[test]
    fn outdated_entries_are_dropped_unless_they_can_be_restored() {
        let content = |text: &str| Content {
            key: text.trim_end_matches(char::is_numeric).into(),
            digest: text.into(),
            generation: 0,
        };
        let entry = |text| Entry {
            content: content(text),
            basis: Basis::Written,
            user: String::new(),
            time: Timestamp::UNIX_EPOCH,
        };
        for (recorded, current, age, expected) in [
            ("1 2", "2", 60, "1 2"),
            ("1 2", "2", 600, "2"),
            ("1 2", "3", 600, ""),
            ("a1 a2 b1", "a3", 600, "a2"),
            ("a1 a2", "a1", 600, "a1"),
        ] {
            let entries: Vec<Entry> = recorded.split(' ').map(entry).collect();
            let kept = without_outdated(&entries, &[content(current)], Timestamp::from_second(age).unwrap());
            assert_eq!(kept.iter().map(|it| it.content.digest.as_str()).collect::<Vec<_>>().join(" "), expected);
        }
    }

    #[test]
    fn the_stored_format_is_read_and_written_unchanged() {
        let fixture = object::yaml::parse(include_bytes!("record.fixture.yaml")).unwrap();
        let (object, record) = (fixture.sub("object"), fixture.sub("record"));
        let entries = Entry::all(Some(record));
        let content = contents(&TENANT_RESOURCES, object).remove(0);
        assert_eq!(find(&entries, &content).map(|it| (it.basis, it.user.as_str())), Some((Basis::Written, "admin")));
        assert_eq!(&with_entries(new(object.uid(), Some((&TENANT_RESOURCES, object))), &entries), record);
    }
}
