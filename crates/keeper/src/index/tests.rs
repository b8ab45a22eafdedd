use super::*;

fn claim(parent: &str) -> Claim {
    let (parent, manager) = (parent.into(), parent.into());
    Claim {
        parent,
        manager,
        created: false,
        is_recorded: false,
        protects: None,
        leaving: None,
        orphans: false,
        orphans_own: false,
        content: 1,
        disturbed: false,
    }
}

#[test]
fn a_shared_object_that_is_deleted_during_a_write_is_not_settled_by_another_parent() {
    let key =
        ObjectKey { group: "".into(), kind: "ConfigMap".into(), namespace: "default".into(), name: "shared".into() };
    let (mut index, now) = (Index::default(), Timestamp::UNIX_EPOCH);
    for parent in ["first", "second"] {
        index.add_claim(key.clone(), "v1".into(), claim(parent));
    }
    index.kinds.values_mut().for_each(|watched| watched.is_live = true);
    let finish = |index: &mut Index, parent, version| {
        index.write_ends(&key, Some(Seen::missing(version)), now);
        index.applied(&key, parent, 1, false);
    };

    index.write_begins(&key);
    index.lost(&key, Some(Seen::missing("11")), now);
    finish(&mut index, "first", "10");
    index.write_begins(&key);
    finish(&mut index, "second", "12");
    assert!(index.is_settled(&key, "second", 1));
    assert!(!index.is_settled(&key, "first", 1));

    index.write_begins(&key);
    finish(&mut index, "first", "13");
    assert!(index.is_settled(&key, "first", 1));
}

#[test]
fn a_parent_protects_an_object_until_its_release_is_complete() {
    let key = ObjectKey { group: "".into(), kind: "Secret".into(), namespace: "default".into(), name: "moved".into() };
    let protecting = |parent| Claim { protects: Some(crate::names::Family::Replications), ..claim(parent) };
    let mut index = Index::default();
    index.add_claim(key.clone(), "v1".into(), Claim { leaving: Some(Timestamp::UNIX_EPOCH), ..protecting("old") });
    index.add_claim(key.clone(), "v1".into(), claim("new"));
    assert_eq!(index.protectors(&key), [Arc::from("old")]);
    assert!(!index.stays_protected(&key));

    index.add_claim(key.clone(), "v1".into(), protecting("new"));
    index.remove_claim(&"old".into(), &key, "old");
    assert_eq!(index.protectors(&key), [Arc::from("new")]);
    assert!(index.stays_protected(&key));
}

#[test]
fn a_write_does_not_settle_a_claim_that_another_parent_has_displaced_meanwhile() {
    let key = ObjectKey { group: "".into(), kind: "Secret".into(), namespace: "default".into(), name: "shared".into() };
    let (mut index, now) = (Index::default(), Timestamp::UNIX_EPOCH);
    index.add_claim(key.clone(), "v1".into(), claim("heir"));
    index.kinds.values_mut().for_each(|watched| watched.is_live = true);
    for is_displaced in [true, false] {
        index.write_begins(&key);
        if is_displaced {
            index.displace_others(&key, "creator", true);
        }
        index.write_ends(&key, Some(Seen::missing("10")), now);
        index.applied(&key, "heir", 1, true);
        assert_eq!(index.is_settled(&key, "heir", 1), !is_displaced);
    }
}
