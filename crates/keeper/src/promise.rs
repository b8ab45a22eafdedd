//! Remembers that another parent has declared an object with the policy `Orphan` while its deletion waited.
//!
//! That declaration can vanish before it is applied, for example along with its namespace. The object is then orphaned. The
//! record is a suffix of the item's origin, because a CRD from Capsule would prune a new field. An item that is rendered again
//! gets a new origin, and so loses the record.

use compact_str::format_compact;

use crate::item::Item;
use crate::policy::Deletion;

/// The text around the name of the parent. It is stored, so it must not change.
const START: &str = "(kept for ";
const END: char = ')';

/// A parent that declares an object which another is about to delete.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Declarer {
    /// Identifies it, and appears in messages. It must not contain a slash, which ends the position in an origin.
    pub name: String,
    /// The policy with which it declares the object.
    pub deletion: Deletion,
}

/// Splits an origin into the place of the rendering and the name of the parent for which the object is kept.
fn split(origin: &str) -> (&str, Option<&str>) {
    match origin.strip_suffix(END).and_then(|rest| rest.split_once(START)) {
        Some((place, name)) => (place.trim_end(), Some(name)),
        None => (origin, None),
    }
}

/// Returns the name of the parent that has promised to keep the object of an item.
pub(crate) fn promiser(item: &Item) -> Option<&str> {
    split(&item.origin).1
}

/// Updates the record from the current declarers. Only the parent that made a promise can revoke it, by declaring `Remove`.
pub(crate) fn observe(item: &mut Item, declarers: &[Declarer]) {
    let (place, known) = split(&item.origin);
    let is_revoked = |name: &str| declarers.iter().any(|it| it.name == name && it.deletion == Deletion::Remove);
    let first = || declarers.iter().find(|it| it.deletion == Deletion::Orphan).map(|it| it.name.as_str());
    item.origin = match known.filter(|name| !is_revoked(name)).or_else(first) {
        Some(name) => format_compact!("{place} {START}{name}{END}").trim_start().into(),
        None => place.into(),
    };
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_stored_promise_is_read() {
        let stored = object::json::parse(include_bytes!("promise.fixture.json")).unwrap();
        let items = Item::read_all(Some(&stored));
        let names: Vec<_> = items.iter().map(promiser).collect();
        assert_eq!(names, [Some("TenantResource new in solar-a"), Some("GlobalTenantResource new"), None]);
    }

    #[test]
    fn a_promise_lasts_until_its_parent_declares_remove() {
        for (origin, declared, expected) in [
            ("0/raw-0", "", "0/raw-0"),
            ("0/raw-0", "a:Remove", "0/raw-0"),
            ("0/raw-0", "a:Remove b:Orphan", "0/raw-0 (kept for b)"),
            ("", "b:Orphan", "(kept for b)"),
            ("replica (kept for b)", "", "replica (kept for b)"),
            ("replica (kept for b)", "a:Remove", "replica (kept for b)"),
            ("replica (kept for b)", "a:Orphan", "replica (kept for b)"),
            ("replica (kept for b)", "a:Orphan b:Remove", "replica (kept for a)"),
            ("replica (kept for b)", "b:Remove", "replica"),
            ("(kept for b)", "b:Remove", ""),
        ] {
            let declarer = |(name, policy): (&str, &str)| Declarer {
                name: name.to_owned(),
                deletion: if policy == "Orphan" { Deletion::Orphan } else { Deletion::Remove },
            };
            let declarers: Vec<_> = declared.split(' ').filter_map(|it| it.split_once(':')).map(declarer).collect();
            let mut item = Item { origin: origin.into(), ..Item::default() };
            observe(&mut item, &declarers);
            assert_eq!(item.origin, expected, "{origin} with {declared}");
        }
    }
}
