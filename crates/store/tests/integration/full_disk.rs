//! A disk that is really full: a small file system of its own.

#![cfg(target_os = "linux")]

use std::path::Path;
use std::process::Command;

use bytes::Bytes;
use store::{Embedded, Expect, ListOptions, Options, Range, Store, Write, WriteError};

struct Mount(tempfile::TempDir);

impl Mount {
    fn new(megabytes: u32) -> Self {
        let dir = tempfile::tempdir().unwrap();
        let mut mount = Command::new("mount");
        mount.args(["-t", "tmpfs", "-o", &format!("size={megabytes}m"), "tmpfs"]).arg(dir.path());
        assert!(mount.status().unwrap().success(), "failed to mount a tmpfs");
        Self(dir)
    }

    fn path(&self) -> &Path {
        self.0.path()
    }
}

impl Drop for Mount {
    fn drop(&mut self) {
        let _ = Command::new("umount").arg(self.0.path()).status();
    }
}

async fn contents(store: &Embedded) -> Vec<(String, Bytes)> {
    let page = store.list(&Range::prefix(""), ListOptions::default()).await.unwrap();
    page.entries.into_iter().map(|entry| (entry.key.to_string(), entry.value)).collect()
}

#[tokio::test]
#[ignore = "needs permission to mount a tmpfs"]
async fn a_full_disk_loses_nothing_and_recovers() {
    let disk = Mount::new(64);
    let dir = disk.path().join("store");
    let options = Options { history_bytes: 1 << 20, ..Options::default() };
    let store = Embedded::open(&dir, options.clone()).unwrap();
    let value = Bytes::from(vec![b'x'; 100_000]);
    let mut written = 0;
    let error = loop {
        match store.write(Write::put(format!("{written:04}"), Expect::Absent, value.clone())).await {
            Ok(_) => written += 1,
            Err(error) => break error,
        }
        assert!(written < 2000);
    };
    assert!(written > 300, "{written}");
    assert_eq!(error.to_string(), format!("no space left in {}", dir.display()));
    for _ in 0..20 {
        let write = Write::put("more", Expect::Absent, value.clone());
        assert!(matches!(store.write(write).await, Err(WriteError::NoSpace { .. })));
    }
    let before = contents(&store).await;
    assert_eq!(before.len(), written);
    drop(store);

    // It opens on the full disk, too, and reads.
    let store = Embedded::open(&dir, options.clone()).unwrap();
    assert_eq!(contents(&store).await, before);
    assert!(matches!(
        store.write(Write::put("more", Expect::Absent, value.clone())).await,
        Err(WriteError::NoSpace { .. })
    ));

    // More space: it goes on.
    let larger = Command::new("mount").args(["-o", "remount,size=128m"]).arg(disk.path()).status().unwrap();
    assert!(larger.success());
    store.write(Write::put("more", Expect::Absent, value.clone())).await.unwrap();
    // Writing the same keys over and over needs room for the log again and again: the old log goes in time.
    for round in 0..500 {
        let write = Write::put("again", Expect::Any, value.clone());
        store.write(write).await.unwrap_or_else(|error| panic!("{round}: {error}"));
    }
    drop(store);
    let store = Embedded::open(&dir, options).unwrap();
    assert_eq!(contents(&store).await.len(), written + 2);
}

fn put(key: usize, bytes: usize) -> Write {
    Write::put(format!("{key:05}"), Expect::Any, vec![b'x'; bytes])
}

#[tokio::test]
#[ignore = "needs permission to mount a tmpfs"]
async fn obsolete_versions_never_fill_the_disk() {
    let disk = Mount::new(10);
    let store = Embedded::open(disk.path(), Options::default()).unwrap();
    for round in 0..100 {
        store.write(put(0, 500_000)).await.unwrap();
        store.write(put(round + 1, 100)).await.unwrap();
    }
    let before = contents(&store).await;
    drop(store);
    assert_eq!(contents(&Embedded::open(disk.path(), Options::default()).unwrap()).await, before);
}

#[tokio::test]
#[ignore = "needs permission to mount a tmpfs"]
async fn deletes_free_a_disk_that_is_full_to_the_last_block() {
    let disk = Mount::new(16);
    let store = Embedded::open(disk.path(), Options::default()).unwrap();
    let mut count = 0;
    for bytes in [50_000, 100] {
        while store.write(put(count, bytes)).await.is_ok() {
            count += 1;
        }
    }
    drop(store);
    std::fs::write(disk.path().join("other"), vec![1; 16 << 20]).unwrap_err();
    let store = Embedded::open(disk.path(), Options::default()).unwrap();
    assert!(store.out_of_space().unwrap().starts_with("no space left in "));
    // These updates add up to more than the headroom, like lease renewals over time.
    for _ in 0..100 {
        store.write(put(0, 50_000)).await.unwrap();
    }
    let delete = |key: usize| Write::delete(format!("{key:05}"), Expect::Any);
    let mixed = store.write_all(vec![put(count, 900_000), delete(0)]).await;
    assert!(matches!(mixed[..], [Err(WriteError::NoSpace { .. }), Ok(_)]), "{mixed:?}");
    for key in 1..60 {
        store.write(delete(key)).await.unwrap();
    }
    store.tick().await;
    assert_eq!(store.out_of_space(), None);
    store.write(put(count, 900_000)).await.unwrap();
    drop(store);
    assert_eq!(Embedded::open(disk.path(), Options::default()).unwrap().stats().keys, count as u64 - 59);
}

#[tokio::test]
#[ignore = "needs permission to mount a tmpfs"]
async fn space_that_another_program_frees_is_noticed_without_a_write() {
    let disk = Mount::new(8);
    let store = Embedded::open(disk.path(), Options::default()).unwrap();
    std::fs::write(disk.path().join("other"), vec![1; 8 << 20]).unwrap_err();
    let mut count = 0;
    while store.write(put(count, 100_000)).await.is_ok() {
        count += 1;
    }
    store.tick().await;
    assert!(store.out_of_space().is_some());
    std::fs::remove_file(disk.path().join("other")).unwrap();
    store.tick().await;
    assert_eq!(store.out_of_space(), None);
}
