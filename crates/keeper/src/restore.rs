//! Recognizes a parent that a backup tool has restored, so that it does not replace records that are restored after it.
//!
//! A backup tool skips an object that exists. A parent whose records cannot be derived again, such as a generated password or the
//! outcome of a Job, therefore has its UID in an annotation. Only a restore changes the UID and retains that annotation.

use std::time::Duration;

use jiff::{SignedDuration, Timestamp};
use object::Value;

/// The time after its creation at which a restored parent continues without its records, because a backup may lack them.
const PATIENCE: SignedDuration = SignedDuration::from_mins(2);

/// A restore that may still be in progress.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Restore<'a> {
    /// The end of the wait.
    pub until: Timestamp,
    /// The time until then.
    pub left: Duration,
    /// The names of the records that the parent had.
    pub records: Vec<&'a str>,
}

/// Returns the value of the annotation for a parent with some records.
pub fn mark(parent: &Value, records: &[&str]) -> String {
    [&[client::cache::key(parent).as_str(), parent.meta_str("uid")], records].concat().join(" ")
}

/// Returns the restore that an annotation of a parent shows. A copy under another name has no records to wait for.
pub fn pending<'a>(parent: &'a Value, annotation: &str, now: Timestamp) -> Option<Restore<'a>> {
    pending_under_any_name(parent, annotation, now).filter(|_| is_marked(parent, annotation))
}

/// Like [`pending`], for a namespace, whose contents a backup tool can restore under another name.
pub fn pending_under_any_name<'a>(parent: &'a Value, annotation: &str, now: Timestamp) -> Option<Restore<'a>> {
    let mut words = parent.annotation(annotation)?.split(' ').skip(1);
    let until = parent.meta_str("creationTimestamp").parse::<Timestamp>().ok()?.checked_add(PATIENCE).ok()?;
    let is_pending = words.next()? != parent.meta_str("uid") && now < until;
    is_pending.then(|| Restore { until, left: until.duration_since(now).unsigned_abs(), records: words.collect() })
}

/// Returns whether a parent has the annotation with its own name.
pub fn is_marked(parent: &Value, annotation: &str) -> bool {
    parent.annotation(annotation).and_then(|mark| mark.split(' ').next()) == Some(&client::cache::key(parent))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_same_name_with_a_new_uid_waits_and_only_for_two_minutes() {
        let stored = "team/shop 7c1f shop-v2 shop-v2-team";
        for (name, uid, seconds, expected) in [
            ("shop", "0a", 119, Some(1)),
            ("shop", "0a", 120, None),
            ("shop", "7c1f", 0, None),
            ("copy", "0a", 0, None),
        ] {
            let created = Timestamp::UNIX_EPOCH;
            let metadata = format!("namespace: team, name: {name}, uid: '{uid}', creationTimestamp: '{created}'");
            let parent = format!("{{metadata: {{{metadata}, annotations: {{records: {stored}}}}}}}");
            let parent = object::yaml::parse(parent.as_bytes()).unwrap();
            let restore = pending(&parent, "records", Timestamp::from_second(seconds).unwrap());
            assert_eq!(restore.as_ref().map(|it| it.left.as_secs()), expected, "{name} {uid} {seconds}");
            assert!(restore.is_none_or(|it| it.records == ["shop-v2", "shop-v2-team"]));
            assert_eq!(mark(&parent, &["shop-v2", "shop-v2-team"]) == stored, uid == "7c1f");
        }
    }
}
