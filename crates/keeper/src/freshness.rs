//! Uses the watches to determine whether a copy of an object is still current, so that it need not be read again.

use crate::identity::Identity;
use crate::keeper::Keeper;

impl Keeper {
    /// Returns whether no later state of an object is known than the copy with `resource_version`.
    ///
    /// The object must have been claimed before the copy was read. Call this after the write has begun, so that every
    /// later event is compared with the copy.
    #[doc(hidden)]
    pub fn is_current(&self, id: &Identity, resource_version: &str) -> bool {
        resource_version.parse().is_ok_and(|version| self.shared.index.lock().is_current(&id.object(), version))
    }

    /// Returns whether an object exists, has not drifted, and is watched.
    #[doc(hidden)]
    pub fn is_intact(&self, id: &Identity) -> bool {
        self.shared.index.lock().is_intact(&id.object())
    }

    /// Returns whether `resource_version` is the state in which an object was last found to be correct.
    #[doc(hidden)]
    pub fn is_verified_at(&self, id: &Identity, resource_version: &str) -> bool {
        let clean = self.shared.index.lock().clean_version(&id.object());
        clean.is_some() && clean == resource_version.parse().ok()
    }

    /// Reports the claimed objects of a parent as drifted if they are missing, until the parent claims them again.
    #[doc(hidden)]
    pub fn expect(&self, parent: &str) {
        self.shared.index.lock().expect(parent);
    }

    /// Returns whether an object is [expected](Keeper::expect).
    #[doc(hidden)]
    pub fn is_expected(&self, id: &Identity) -> bool {
        self.shared.index.lock().is_expected(&id.object())
    }

    /// Returns whether every managed kind has been listed and is watched.
    #[doc(hidden)]
    pub fn is_watching(&self) -> bool {
        self.shared.index.lock().is_all_live()
    }
}

#[cfg(test)]
mod tests {
    use jiff::Timestamp;

    use super::*;
    use crate::seen::Seen;
    use crate::{Kind, Options};

    fn claimed() -> (Keeper, Identity) {
        let id = Identity { kind: Kind::new("v1", "ConfigMap"), namespace: "n".into(), name: "a".into() };
        let keeper = Keeper::new(Options::default());
        assert!(!keeper.is_current(&id, "5"));
        keeper.claim_objects("parent", [&id]);
        (keeper, id)
    }

    #[test]
    fn a_copy_is_current_until_a_later_change_or_deletion_is_reported() {
        let (keeper, id) = claimed();
        let current = || ["4", "5", "7", "text"].map(|version| keeper.is_current(&id, version));
        assert_eq!(current(), [true, true, true, false]);
        keeper.shared.index.lock().saw(&id.object(), Seen::missing("5"), Timestamp::UNIX_EPOCH);
        assert_eq!(current(), [false, true, true, false]);
        keeper.shared.index.lock().lost(&id.object(), Some(Seen::missing("6")), Timestamp::UNIX_EPOCH);
        assert_eq!(current(), [false, false, true, false]);
    }

    #[test]
    fn only_an_expected_object_drifts_by_missing_from_the_first_list() {
        for is_expected in [false, true] {
            let (keeper, id) = claimed();
            if is_expected {
                keeper.expect("parent");
            }
            let mut index = keeper.shared.index.lock();
            index.list_begins(&id.kind);
            index.list_ends(&id.kind, "9", Timestamp::UNIX_EPOCH);
            assert_eq!(index.next_drift().is_some(), is_expected);
        }
    }
}
