//! Locking, inspection and salvage.

use super::*;
use crate::{Doubt, Identity, Inspection, inspect};

fn inspected(dir: &TempDir) -> Inspection {
    inspect(dir.path(), &Identity, &|key, value| value == format!("value of {key}").as_bytes()).unwrap()
}

fn write(n: usize) -> Write {
    Write::put(format!("/k/{n:03}"), Expect::Any, format!("value of /k/{n:03}"))
}

/// Returns a closed store with `count` keys in the snapshot, `count` in one commit, and `count` in a commit each.
async fn filled(count: usize) -> TempDir {
    let dir = tempfile::tempdir().unwrap();
    let store = open(&dir).unwrap();
    store.write_all((0..count).map(write).collect()).await;
    store.reencode().await.unwrap();
    store.write_all((count..2 * count).map(write).collect()).await;
    for n in 2 * count..3 * count {
        store.write(write(n)).await.unwrap();
    }
    dir
}

fn overwrite_last(path: &Path, text: &str) {
    let mut bytes = fs::read(path).unwrap();
    let at = bytes.windows(text.len()).rposition(|window| window == text.as_bytes()).unwrap();
    bytes[at - 4..at + text.len()].fill(0xff);
    fs::write(path, bytes).unwrap();
}

#[tokio::test]
async fn any_flipped_bit_is_reported_and_corrected() {
    let dir = filled(2).await;
    let intact = inspected(&dir);
    assert_eq!((intact.entries.len(), intact.findings.len()), (6, 0));
    for path in [file(&dir, "snapshot"), file(&dir, "log")] {
        let whole = fs::read(&path).unwrap();
        for at in 0..whole.len() {
            let mut bytes = whole.clone();
            bytes[at] ^= 1 << (at % 8);
            fs::write(&path, &bytes).unwrap();
            let found = inspected(&dir);
            assert_eq!(found.damage().map(|finding| &finding.path), Some(&path), "byte {at}");
            assert_eq!(found.entries, intact.entries, "byte {at}");
            assert_eq!(fs::read(&path).unwrap(), bytes);
        }
        fs::write(&path, whole).unwrap();
    }
}

#[tokio::test]
async fn a_destroyed_record_costs_only_its_own_key() {
    for (name, key, unverified) in [("snapshot", "/k/004", 9), ("log", "/k/014", 9), ("log", "/k/024", 0)] {
        let dir = filled(10).await;
        overwrite_last(&file(&dir, name), &format!("value of {key}"));
        let found = inspected(&dir);
        assert_eq!((found.entries.len(), found.revision), (29, 31), "{key}");
        assert_eq!((found.doubts[key], found.doubts.len()), (Doubt::Lost, 1 + unverified));
    }
}

#[tokio::test]
async fn a_lost_update_is_reported_with_its_revision() {
    let dir = filled(1).await;
    open(&dir).unwrap().write_all(vec![write(0)]).await;
    open(&dir).unwrap().write_all(vec![write(1)]).await;
    overwrite_last(&file(&dir, "log"), "value of /k/000");
    let found = inspected(&dir);
    assert_eq!((found.doubts["/k/000"], found.entries[0].mod_revision), (Doubt::Outdated, 2));
    assert_eq!(found.lost_revisions, [std::ops::RangeInclusive::new(5, 5)]);
}

#[tokio::test]
async fn missing_files_are_reported() {
    for (name, left) in [("snapshot", 4), ("log", 2)] {
        let dir = filled(2).await;
        fs::remove_file(file(&dir, name)).unwrap();
        let found = inspected(&dir);
        assert_eq!((found.damage().is_some(), found.entries.len()), (true, left));
    }
}

#[tokio::test]
async fn deleting_the_lock_file_does_not_admit_a_second_writer() {
    let dir = tempfile::tempdir().unwrap();
    let _store = open(&dir).unwrap();
    fs::remove_file(dir.path().join("lock")).unwrap();
    assert!(matches!(open(&dir), Err(OpenError::Locked { .. })));
}

#[tokio::test]
async fn a_repeated_revision_is_damage_and_both_writes_are_salvaged() {
    let (dir, other) = (five_keys().await, tempfile::tempdir().unwrap());
    put(&open(&other).unwrap(), "z").await.unwrap();
    let [first, second] = [&dir, &other].map(|dir| fs::read(file(dir, "log")).unwrap());
    fs::write(file(&dir, "log"), [&first, &second[20..]].concat()).unwrap();
    assert!(open(&dir).unwrap_err().to_string().contains("a revision is repeated"));
    assert_eq!(inspected(&dir).entries.len(), 6);
}

#[tokio::test]
async fn the_dropped_end_of_the_log_is_kept() {
    let dir = five_keys().await;
    let log = file(&dir, "log");
    fs::write(&log, [&fs::read(&log).unwrap()[..], b"unreadable end"].concat()).unwrap();
    assert_eq!(keys(&open(&dir).unwrap()).await.len(), 5);
    assert_eq!(fs::read(file(&dir, "dropped")).unwrap(), b"unreadable end");
}

#[tokio::test]
async fn a_last_record_of_an_unknown_kind_fails_verification_as_it_fails_the_start() {
    let dir = filled(1).await;
    let (log, length, body) = (file(&dir, "log"), 1_u32.to_le_bytes(), [0x7f]);
    let checksum = crate::embedded::frame::checksum(length, &body).to_le_bytes();
    fs::write(&log, [&fs::read(&log).unwrap()[..], &length, &checksum, &body].concat()).unwrap();
    assert!(inspected(&dir).damage().is_some());
    assert!(open(&dir).is_err());
}
