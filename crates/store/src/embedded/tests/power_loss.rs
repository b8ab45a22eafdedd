//! Power loss at every disk operation, alone and after an injected error at every operation.
//!
//! The simulated disk records the synced state. A crash image keeps that, a random part of each file's unsynced bytes
//! and a random subset of the unsynced directory changes.

use std::collections::BTreeMap;
use std::ffi::OsString;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::{fs, io};

use bytes::Bytes;
use parking_lot::Mutex;

use crate::embedded::disk::{Disk, DiskFile, OsDisk};
use crate::embedded::recover;
use crate::replica::{Keyspace, Version};
use crate::{Embedded, Expect, Identity, OpenError, Options, Store, Write, WriteError, inspect};

const KEYS: usize = 5;
const SEGMENT_BYTES: u64 = 300;

/// For each key, the values that it may have after a crash.
type Allowed = [Vec<Option<Bytes>>; KEYS];

#[derive(Default)]
struct Random(u64);

impl Random {
    fn below(&mut self, limit: usize) -> usize {
        self.0 = self.0.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1_442_695_040_888_963_407);
        (self.0 >> 33) as usize % limit
    }
}

#[derive(Default)]
struct Inode {
    written: Vec<u8>,
    synced: Vec<u8>,
}

struct Image {
    step: usize,
    files: BTreeMap<OsString, Vec<u8>>,
    allowed: Allowed,
}

#[derive(Default)]
struct Model {
    dir: PathBuf,
    random: Random,
    inodes: Vec<Inode>,
    names: BTreeMap<PathBuf, Option<usize>>,
    synced_names: BTreeMap<PathBuf, Option<usize>>,
    /// Unsynced directory changes. Each is atomic.
    pending: Vec<Vec<(PathBuf, Option<usize>)>>,
    step: usize,
    failing: std::ops::Range<usize>,
    error: Option<io::ErrorKind>,
    crashing: std::ops::Range<usize>,
    allowed: Allowed,
    images: Vec<Image>,
}

impl Model {
    fn step(&mut self) -> io::Result<()> {
        self.step += 1;
        if self.crashing.contains(&self.step) {
            self.crash();
        }
        self.error.filter(|_| self.failing.contains(&self.step)).map_or(Ok(()), |kind| Err(kind.into()))
    }

    fn link(&mut self, change: Vec<(PathBuf, Option<usize>)>) {
        self.names.extend(change.clone());
        self.pending.push(change);
    }

    fn crash(&mut self) {
        let mut names = self.synced_names.clone();
        names.extend(self.pending.iter().filter(|_| self.random.below(2) == 0).flatten().cloned());
        let mut files = BTreeMap::new();
        for (path, inode) in names {
            let Some(Inode { written, synced }) = inode.map(|inode| &self.inodes[inode]) else { continue };
            let tail = written.strip_prefix(&synced[..]).unwrap_or_default();
            let content = match self.random.below(4) {
                0 => written.clone(),
                1 => [synced, &tail[..self.random.below(tail.len() + 1)]].concat(),
                2 => [synced.clone(), vec![0; tail.len()]].concat(),
                _ => synced.clone(),
            };
            files.insert(path.file_name().unwrap().to_owned(), content);
        }
        // The mark is never synced. Its latest version is the one that demands the most.
        files.extend(fs::read(self.dir.join("newest")).map(|mark| ("newest".into(), mark)));
        self.images.push(Image { step: self.step, files, allowed: self.allowed.clone() });
    }
}

#[derive(Clone, Default)]
struct Simulated(Arc<Mutex<Model>>);

struct SimulatedFile {
    disk: Simulated,
    inode: usize,
    file: Box<dyn DiskFile>,
}

impl Disk for Simulated {
    fn create(&self, path: &Path) -> io::Result<Box<dyn DiskFile>> {
        self.remove(path)?;
        let mut model = self.0.lock();
        let inode = model.inodes.len();
        model.inodes.push(Inode::default());
        model.link(vec![(path.to_owned(), Some(inode))]);
        Ok(Box::new(SimulatedFile { disk: self.clone(), inode, file: OsDisk.create(path)? }))
    }

    fn open(&self, path: &Path) -> io::Result<Box<dyn DiskFile>> {
        let inode = self.0.lock().names[path].unwrap();
        Ok(Box::new(SimulatedFile { disk: self.clone(), inode, file: OsDisk.open(path)? }))
    }

    fn rename(&self, from: &Path, to: &Path) -> io::Result<()> {
        let mut model = self.0.lock();
        model.step()?;
        let inode = model.names[from];
        model.link(vec![(from.to_owned(), None), (to.to_owned(), inode)]);
        OsDisk.rename(from, to)
    }

    fn remove(&self, path: &Path) -> io::Result<()> {
        let mut model = self.0.lock();
        model.step()?;
        model.link(vec![(path.to_owned(), None)]);
        OsDisk.remove(path)
    }

    fn sync_dir(&self, _: &Path) -> io::Result<()> {
        let mut model = self.0.lock();
        model.step()?;
        model.synced_names = model.names.clone();
        model.pending.clear();
        Ok(())
    }

    fn allocate(&self, _: &Path, _: u64, _: u64) -> io::Result<()> {
        self.0.lock().step()
    }
}

impl DiskFile for SimulatedFile {
    fn append(&mut self, bytes: &[u8]) -> io::Result<()> {
        let mut model = self.disk.0.lock();
        let result = model.step();
        let bytes = if result.is_ok() { bytes } else { &bytes[..model.random.below(bytes.len() + 1)] };
        model.inodes[self.inode].written.extend(bytes);
        self.file.append(bytes).and(result)
    }

    fn sync(&mut self) -> io::Result<()> {
        let mut model = self.disk.0.lock();
        let result = model.step();
        // A sync that reports an error may still have written the data.
        if result.is_ok() || model.random.below(2) == 0 {
            let inode = &mut model.inodes[self.inode];
            inode.synced = inode.written.clone();
        }
        result
    }

    fn truncate(&mut self, len: u64) -> io::Result<()> {
        let mut model = self.disk.0.lock();
        model.step()?;
        model.inodes[self.inode].written.truncate(len as usize);
        self.file.truncate(len)
    }
}

impl Image {
    /// Returns a directory with the image's files, and a disk that never waits for the real one.
    fn mount(&self) -> (tempfile::TempDir, Simulated) {
        let (dir, disk) = (tempfile::tempdir().unwrap(), Simulated::default());
        for (name, content) in &self.files {
            disk.create(&dir.path().join(name)).unwrap().append(content).unwrap();
        }
        (dir, disk)
    }

    fn check(&self, context: &str) {
        let context = format!("{context}, power loss at step {}", self.step);
        let (dir, disk) = self.mount();
        let inspected = inspect(dir.path(), &Identity, &|_, _| false).unwrap_or_default();
        assert_eq!(inspected.damage(), None, "{context}");
        let opened = recover::open(Arc::new(disk), dir.path(), SEGMENT_BYTES, Arc::new(Identity));
        let space = opened.unwrap_or_else(|error| panic!("{context}: {error}")).space;
        for (key, allowed) in self.allowed.iter().enumerate() {
            let value = space.version(&key.to_string()).map(|version| version.value.clone());
            assert!(allowed.contains(&value), "{context}: key {key} is {value:?}, expected one of {allowed:?}");
        }
        assert_eq!(
            inspected.entries,
            space.list(&crate::Range::prefix(""), &Default::default()).unwrap().entries,
            "{context}"
        );
    }
}

/// Runs puts, deletes, snapshots, a checkpoint and a restart, and checks every crash image. Returns the number of steps.
async fn run(seed: u64, model: Model) -> usize {
    let seed = test_seed::vary(seed);
    let context = format!("seed {seed}, {:?} at steps {:?}", model.error, model.failing);
    let dir = tempfile::tempdir().unwrap();
    let (random, allowed) = (Random(seed + model.failing.end as u64), std::array::from_fn(|_| vec![None]));
    let disk = Simulated(Arc::new(Mutex::new(Model { dir: dir.path().to_owned(), random, allowed, ..model })));
    let options = Options { segment_bytes: SEGMENT_BYTES, ..Options::default() };
    let open = || Embedded::open_on(Arc::new(disk.clone()), dir.path(), options.clone(), Arc::new(Identity));
    let mut random = Random(seed);
    let mut acknowledged = 0;
    for session in 0..2 {
        let store = (0..4).find_map(|_| open().ok()).unwrap_or_else(|| panic!("{context}: {:?}", open()));
        for round in 0..12 {
            let key = random.below(KEYS);
            let value = (random.below(5) > 0).then(|| Bytes::from(format!("{session}-{round:0120}")));
            disk.0.lock().allowed[key].push(value.clone());
            let write = match value.clone() {
                Some(value) => Write::put(key.to_string(), Expect::Any, value),
                None => Write::delete(key.to_string(), Expect::Any),
            };
            match store.write(write).await {
                Ok(_) => {
                    acknowledged += 1;
                    disk.0.lock().allowed[key] = vec![value];
                }
                Err(WriteError::Uncertain(_)) => {}
                Err(_) => drop(disk.0.lock().allowed[key].pop()),
            }
            match (session, round) {
                (0, 8) => store.compact(store.revision() - 1).await,
                (1, 6) => drop(store.reencode().await),
                _ => {}
            }
        }
    }
    assert!(acknowledged >= 12, "{context}: writes did not resume");
    let mut model = disk.0.lock();
    model.crash();
    model.images.iter().for_each(|image| image.check(&context));
    model.step
}

#[tokio::test]
async fn power_loss_at_any_step_loses_no_acknowledged_write() {
    for seed in 0..5 {
        assert!(run(seed, Model { crashing: 0..usize::MAX, ..Model::default() }).await > 80);
    }
}

#[tokio::test]
async fn power_loss_after_an_error_at_any_step_loses_no_acknowledged_write() {
    for (seed, error, count) in
        [(1, io::ErrorKind::Other, 1), (2, io::ErrorKind::Other, 2), (3, io::ErrorKind::StorageFull, 3)]
    {
        for step in 1..=run(seed, Model::default()).await {
            let (failing, crashing) = (step..step + count, step + 1..step + 9);
            run(seed, Model { failing, error: Some(error), crashing, ..Model::default() }).await;
        }
    }
}

#[test]
fn an_interrupted_import_is_rejected_and_can_be_repeated() {
    let content = || Keyspace::new(9, vec![("a".into(), Version::after(None, 5, "x".into(), None))]);
    let dir = tempfile::tempdir().unwrap();
    let disk = Simulated(Arc::new(Mutex::new(Model {
        dir: dir.path().to_owned(),
        crashing: 0..usize::MAX,
        ..Model::default()
    })));
    recover::make(&disk, dir.path(), content(), &Identity).unwrap();
    let mut rejected = 0;
    for image in disk.0.lock().images.iter().filter(|image| !image.files.is_empty()) {
        let (dir, disk) = image.mount();
        if let Err(error) = super::open(&dir) {
            assert!(matches!(error, OpenError::PartialImport { .. }), "{error}");
            recover::make(&disk, dir.path(), content(), &Identity).unwrap();
            rejected += 1;
        }
        assert_eq!(super::open(&dir).unwrap().stats().keys, 1);
    }
    assert!(rejected > 5);
}
