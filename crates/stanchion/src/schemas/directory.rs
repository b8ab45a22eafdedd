//! Writes a snapshot, one file per object.
//!
//! The first line of a file has a checksum of its name and content. A file that a user wrote, edited or copied does
//! not match, and is never replaced or removed.

use super::snapshot::Snapshot;
use check::internal::SAVED_HEADER;
use object::yaml;
use std::collections::BTreeMap;
use std::fs;
use std::io::{self, Write};
use std::path::{Path, PathBuf};

/// Leaves room for a suffix within the 255 bytes of a file name.
const MAX_STEM: usize = 200;

/// Why a directory was not updated.
#[derive(Debug, thiserror::Error)]
pub enum WriteError {
    /// A file is in the way. Nothing has been written.
    #[error("failed to save: {} was edited, or not written by this command; move or delete it", .0.display())]
    Foreign(PathBuf),
    /// The file system returned an error.
    #[error("failed to update {}: {cause}", path.display())]
    Io { path: PathBuf, cause: io::Error },
}

fn updating(path: &Path) -> impl FnOnce(io::Error) -> WriteError {
    move |cause| WriteError::Io { path: path.to_owned(), cause }
}

/// Makes a directory hold a snapshot, and returns the number of outdated files that were removed.
pub fn write(root: &Path, snapshot: &Snapshot) -> Result<usize, WriteError> {
    let mut files = BTreeMap::new();
    for (folder, objects) in &snapshot.objects {
        for ((namespace, name), object) in objects {
            let stem = if namespace.is_empty() { name.clone() } else { format!("{namespace}_{name}") };
            files.insert(format!("{}/{}.yaml", file_name(folder), file_name(&stem)), yaml::to_string(object));
        }
    }
    let is_taken = |name: &&String| root.join(name).symlink_metadata().is_ok() && !is_ours(root, name);
    if let Some(name) = files.keys().find(is_taken) {
        return Err(WriteError::Foreign(root.join(name)));
    }
    fs::create_dir_all(root).map_err(updating(root))?;
    for (name, body) in &files {
        let path = root.join(name);
        replace(&path, &signed(name, body)).map_err(updating(&path))?;
    }
    let mut removed = 0;
    for folder in entries(root)?.iter().filter(|it| snapshot.covers(it) && root.join(it).is_dir()) {
        // An unreadable directory is not one of ours.
        let names = entries(&root.join(folder)).unwrap_or_default().into_iter().map(|file| format!("{folder}/{file}"));
        for name in names.filter(|name| name.ends_with(".yaml") && !files.contains_key(name) && is_ours(root, name)) {
            let path = root.join(name);
            fs::remove_file(&path).map_err(updating(&path))?;
            removed += 1;
        }
    }
    Ok(removed)
}

/// Returns a name that is distinct and harmless on every file system.
fn file_name(name: &str) -> String {
    let is_plain = |c: char| c.is_ascii_lowercase() || c.is_ascii_digit() || matches!(c, '.' | '-' | '_');
    if name.len() <= MAX_STEM && name.chars().all(is_plain) && !name.starts_with('.') {
        return name.to_owned();
    }
    let plain: String = name.chars().filter(|c| is_plain(*c) && *c != '.').take(MAX_STEM).collect();
    format!("{plain}~{:08x}", crc32fast::hash(name.as_bytes()))
}

fn signed(name: &str, body: &str) -> String {
    format!("{SAVED_HEADER}{:08x}\n{body}", crc32fast::hash(format!("{name}\n{body}").as_bytes()))
}

fn is_ours(root: &Path, name: &str) -> bool {
    let path = root.join(name);
    let is_file = path.symlink_metadata().is_ok_and(|metadata| metadata.is_file());
    // Git may have converted the line endings.
    let text = is_file.then(|| fs::read_to_string(path).ok()).flatten().unwrap_or_default().replace("\r\n", "\n");
    text.split_once('\n').is_some_and(|(_, body)| signed(name, body) == text)
}

/// Writes a file completely or not at all.
fn replace(path: &Path, text: &str) -> io::Result<()> {
    path.parent().map_or(Ok(()), fs::create_dir_all)?;
    let temporary = path.with_extension(format!("{}.tmp", std::process::id()));
    let mut file = fs::File::create_new(&temporary)?;
    let written = file.write_all(text.as_bytes()).and_then(|()| fs::rename(&temporary, path));
    if written.is_err() {
        // The first error is the one to report.
        let _ = fs::remove_file(&temporary);
    }
    written
}

fn entries(directory: &Path) -> Result<Vec<String>, WriteError> {
    let names = |entries: fs::ReadDir| entries.map(|entry| Ok(entry?.file_name().to_string_lossy().into())).collect();
    fs::read_dir(directory).and_then(names).map_err(updating(directory))
}
