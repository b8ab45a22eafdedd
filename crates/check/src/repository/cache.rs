//! Stores the output of kustomize and Helm under a digest of everything that they were given.

use super::process::{self, RunError};
use crate::input::files;
use crate::inventory::Outputs;
use ring::digest::{Context, SHA256};
use std::collections::BTreeMap;
use std::ffi::{OsStr, OsString};
use std::fs::{self, DirBuilder, File};
use std::io::{self, Write};
use std::os::unix::fs::DirBuilderExt;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::{Mutex, Once, OnceLock};
use std::time::{Duration, SystemTime};

const RETENTION: Duration = Duration::from_secs(14 * 24 * 3600);
/// Larger inputs are not cached. Each directory entry counts as a block, which also ends cycles of links.
const MAX_INPUT: u64 = 256 << 20;
const BLOCK: u64 = 4096;
/// Marks an entry that has the message of a program which needed the network. YAML cannot start with it.
const NEEDS_NETWORK: &[u8] = b"\0";
const DIGEST_LENGTH: usize = 64;

/// The version output of each program. Asking for it takes about as long as a small build.
static VERSIONS: Mutex<BTreeMap<OsString, Option<Vec<u8>>>> = Mutex::new(BTreeMap::new());

/// The cached outputs.
pub(super) struct Cache {
    directory: Option<PathBuf>,
    /// The outputs that are not in the directory. Both revisions of a review share them, or else the random values of an
    /// unchanged chart would differ.
    memory: Option<Outputs>,
    timeout: Duration,
    eviction: Once,
    /// The first failure to store an output.
    pub failure: OnceLock<io::Error>,
}

impl Cache {
    /// Without a directory or a memory, every command runs.
    pub fn new(directory: Option<PathBuf>, memory: Option<Outputs>, timeout: Duration) -> Self {
        Cache { directory, memory, timeout, eviction: Once::new(), failure: OnceLock::new() }
    }

    /// Runs a command without network access, unless its output is known. It must read only the files below `inputs`.
    pub fn run(&self, command: &mut Command, inputs: &Path) -> Result<Vec<u8>, RunError> {
        let key = (self.directory.is_some() || self.memory.is_some()).then(|| self.key(command, inputs)).flatten();
        if let Some(output) = key.as_deref().and_then(|key| self.load(key)) {
            return match output.strip_prefix(NEEDS_NETWORK) {
                Some(message) => Err(RunError::Failed(String::from_utf8_lossy(message).into_owned())),
                None => Ok(output),
            };
        }
        process::disable_network(command);
        let result = process::run(command, self.timeout);
        let output = match &result {
            Ok(output) => output,
            Err(error) if error.needs_network() => &[NEEDS_NETWORK, error.to_string().as_bytes()].concat(),
            Err(_) => return result,
        };
        if let Some(key) = key {
            self.store(key, output);
        }
        result
    }

    fn load(&self, key: &str) -> Option<Vec<u8>> {
        let remembered = self.memory.as_ref().and_then(|memory| memory.lock().ok()?.get(key).cloned());
        remembered.or_else(|| read(&self.directory.as_ref()?.join(key)))
    }

    fn store(&self, key: String, output: &[u8]) {
        if let Some(directory) = &self.directory {
            self.eviction.call_once(|| self.evict());
            let Err(error) = write(&directory.join(&key), &[digest(output).as_bytes(), output].concat()) else {
                return;
            };
            self.failure.get_or_init(|| error);
        }
        if let Some(Ok(mut memory)) = self.memory.as_ref().map(|memory| memory.lock()) {
            memory.insert(key, output.to_vec());
        }
    }

    fn key(&self, command: &Command, inputs: &Path) -> Option<String> {
        let (mut key, mut budget) = (Context::new(&SHA256), MAX_INPUT);
        add(&mut key, &self.version(command.get_program())?);
        for argument in command.get_args() {
            add(&mut key, argument.to_str()?.replace(inputs.to_str()?, "").as_bytes());
        }
        add_tree(&mut key, inputs, &mut budget)?;
        Some(hexadecimal(key.finish().as_ref()))
    }

    /// The program's file does not identify it, because it can be a version manager's script.
    fn version(&self, program: &OsStr) -> Option<Vec<u8>> {
        let flag = (files::name(Path::new(program)) == "kubectl").then_some("--client");
        let query = || process::run(Command::new(program).arg("version").args(flag), self.timeout).ok();
        VERSIONS.lock().ok()?.entry(program.to_owned()).or_insert_with(query).clone()
    }

    fn evict(&self) {
        for entry in self.directory.iter().flat_map(fs::read_dir).flatten().flatten() {
            let name = entry.file_name().into_encoded_bytes();
            let age = entry.metadata().and_then(|it| it.modified()).ok().and_then(|time| time.elapsed().ok());
            if name.len() == DIGEST_LENGTH && name.iter().all(u8::is_ascii_hexdigit) && age > Some(RETENTION) {
                // Another process may have removed it.
                let _ = fs::remove_file(entry.path());
            }
        }
    }
}

/// Returns the SHA-256 digest in hexadecimal.
pub(super) fn digest(bytes: &[u8]) -> String {
    hexadecimal(ring::digest::digest(&SHA256, bytes).as_ref())
}

/// Replaces a file atomically. Only the user can read it, because it may contain Secrets.
pub(super) fn write(path: &Path, content: &[u8]) -> io::Result<()> {
    let directory = path.parent().ok_or(io::ErrorKind::InvalidInput)?;
    DirBuilder::new().recursive(true).mode(0o700).create(directory)?;
    let mut file = tempfile::NamedTempFile::new_in(directory)?;
    file.write_all(content)?;
    Ok(file.persist(path).map(drop)?)
}

/// Returns the output in an entry, unless it is damaged.
fn read(entry: &Path) -> Option<Vec<u8>> {
    let content = fs::read(entry).ok()?;
    let (expected, output) = content.split_at_checked(DIGEST_LENGTH)?;
    // A read-only cache is still useful.
    let _ = File::open(entry).and_then(|file| file.set_modified(SystemTime::now()));
    (digest(output).as_bytes() == expected).then(|| output.to_vec())
}

fn add(key: &mut Context, bytes: &[u8]) {
    key.update(&(bytes.len() as u64).to_le_bytes());
    key.update(bytes);
}

fn add_tree(key: &mut Context, path: &Path, budget: &mut u64) -> Option<()> {
    let metadata = path.metadata().ok()?;
    *budget = budget.checked_sub(metadata.len().max(BLOCK))?;
    key.update(&[metadata.is_file().into()]);
    if metadata.is_file() {
        add(key, &fs::read(path).ok()?);
        return Some(());
    }
    let mut names: Vec<_> = fs::read_dir(path).ok()?.map(|it| Some(it.ok()?.file_name())).collect::<Option<_>>()?;
    names.sort();
    for name in names {
        add(key, name.as_encoded_bytes());
        add_tree(key, &path.join(name), budget)?;
    }
    add(key, b"");
    Some(())
}

fn hexadecimal(bytes: &[u8]) -> String {
    bytes.iter().map(|byte| format!("{byte:02x}")).collect()
}
